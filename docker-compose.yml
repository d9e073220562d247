# Three members on one machine, with every gateway:
#
#   docker compose up --build --wait
#   curl http://127.0.0.1:7401/v1/cluster
#
# For trials: the members ask for no token and no secret, and only this machine reaches their ports.
# n1 has the usual port of each protocol, n2 has that port + 1, and so on. See src/manual/containers.md.

x-member: &member
  image: rollcall
  pull_policy: never
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Longer than the 10 s within which a member ends by itself.
  stop_grace_period: 15s
  # Docker's default driver never rotates, and its logs are usually on the disk of the volumes.
  logging: { driver: local }

x-environment: &environment
  ROLLCALL_INSECURE: "yes"
  ROLLCALL_CONSUL_LISTEN: 0.0.0.0:8500
  ROLLCALL_ETCD_LISTEN: 0.0.0.0:2379
  ROLLCALL_NACOS_LISTEN: 0.0.0.0:8848
  ROLLCALL_ZOOKEEPER_LISTEN: 0.0.0.0:2181
  ROLLCALL_XDS_LISTEN: 0.0.0.0:7443
  ROLLCALL_DNS_LISTEN: 0.0.0.0:8600

# These three create the cluster together.
x-founder: &founder
  <<: *environment
  ROLLCALL_MEMBERS: n1=http://n1:7501,n2=http://n2:7501,n3=http://n3:7501

# The members of the profile `five` join as learners. `rollcall members promote` makes them voters.
x-joiner: &joiner
  <<: *environment
  ROLLCALL_JOIN: http://n1:7401

services:
  n1:
    <<: *member
    # Only here, because parallel builds of one tag can fail with "image already exists".
    build:
      context: .
      dockerfile: scripts/docker/Dockerfile
    environment:
      <<: *founder
      ROLLCALL_ID: n1
      ROLLCALL_ADVERTISE: http://127.0.0.1:7401
    ports:
      - "127.0.0.1:7401:7401"
      - "127.0.0.1:8500:8500"
      - "127.0.0.1:2379:2379"
      - "127.0.0.1:8848:8848"
      - "127.0.0.1:9848:9848"
      - "127.0.0.1:2181:2181"
      - "127.0.0.1:7443:7443"
      - "127.0.0.1:8600:8600"
      - "127.0.0.1:8600:8600/udp"
    volumes: ["n1:/data"]
  n2:
    <<: *member
    environment:
      <<: *founder
      ROLLCALL_ID: n2
      ROLLCALL_ADVERTISE: http://127.0.0.1:7402
    ports:
      - "127.0.0.1:7402:7401"
      - "127.0.0.1:8501:8500"
      - "127.0.0.1:2380:2379"
      - "127.0.0.1:8849:8848"
      - "127.0.0.1:9849:9848"
      - "127.0.0.1:2182:2181"
      - "127.0.0.1:7444:7443"
      - "127.0.0.1:8601:8600"
      - "127.0.0.1:8601:8600/udp"
    volumes: ["n2:/data"]
  n3:
    <<: *member
    environment:
      <<: *founder
      ROLLCALL_ID: n3
      ROLLCALL_ADVERTISE: http://127.0.0.1:7403
    ports:
      - "127.0.0.1:7403:7401"
      - "127.0.0.1:8502:8500"
      - "127.0.0.1:2381:2379"
      - "127.0.0.1:8850:8848"
      - "127.0.0.1:9850:9848"
      - "127.0.0.1:2183:2181"
      - "127.0.0.1:7445:7443"
      - "127.0.0.1:8602:8600"
      - "127.0.0.1:8602:8600/udp"
    volumes: ["n3:/data"]
  n4:
    <<: *member
    profiles: [five]
    environment:
      <<: *joiner
      ROLLCALL_ID: n4
      ROLLCALL_ADVERTISE: http://127.0.0.1:7404
      ROLLCALL_PEER_ADVERTISE: http://n4:7501
    ports:
      - "127.0.0.1:7404:7401"
      - "127.0.0.1:8503:8500"
      - "127.0.0.1:2382:2379"
      - "127.0.0.1:8851:8848"
      - "127.0.0.1:9851:9848"
      - "127.0.0.1:2184:2181"
      - "127.0.0.1:7446:7443"
      - "127.0.0.1:8603:8600"
      - "127.0.0.1:8603:8600/udp"
    volumes: ["n4:/data"]
  n5:
    <<: *member
    profiles: [five]
    environment:
      <<: *joiner
      ROLLCALL_ID: n5
      ROLLCALL_ADVERTISE: http://127.0.0.1:7405
      ROLLCALL_PEER_ADVERTISE: http://n5:7501
    ports:
      - "127.0.0.1:7405:7401"
      - "127.0.0.1:8504:8500"
      - "127.0.0.1:2383:2379"
      - "127.0.0.1:8852:8848"
      - "127.0.0.1:9852:9848"
      - "127.0.0.1:2185:2181"
      - "127.0.0.1:7447:7443"
      - "127.0.0.1:8604:8600"
      - "127.0.0.1:8604:8600/udp"
    volumes: ["n5:/data"]

volumes:
  n1: {}
  n2: {}
  n3: {}
  n4: {}
  n5: {}
