# Three members with TLS, tokens, every gateway and hourly backups. src/manual/containers.md sets them up.
# n1 has the usual port of each protocol, n2 has that port + 1, and so on. DNS has no tokens, so it stays on loopback.
# Set these variables in the file .env, so that every `docker compose` command uses them:
#
#   DNS_READS    the services that anyone who reaches DNS may look up, such as default/services, or services for all. Required
#   HOST_NAME    the name by which clients reach this machine. Default: localhost
#   PUBLISH_ON   the address of this machine at which the ports are published. Default: all
#   BACKUPS      a folder for the backups, writable for user 1000. Default: the volume `backups`
#
# One machine is one point of failure. To use several, run one of these services on each, with the names n1 to n5 known to all of
# them and ports 7401 and 7501 open between them.

x-member: &member
  image: rollcall
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Longer than the 10 s within which a member ends by itself.
  stop_grace_period: 15s
  # Docker's default driver never rotates, and its logs are usually on the disk of the volumes.
  logging: { driver: local }

# A folder, because a container with a single mounted file keeps the old content when that file is replaced.
x-secrets: &secrets
  type: bind
  source: ./certificates/members
  target: /etc/rollcall
  read_only: true
  bind: { create_host_path: false }

x-backups: &backups ${BACKUPS:-backups}:/backups

x-environment: &environment
  ROLLCALL_AUTH_TOKENS_FILE: /etc/rollcall/tokens.json
  ROLLCALL_TLS_CERT_FILE: /etc/rollcall/tls.crt
  ROLLCALL_TLS_KEY_FILE: /etc/rollcall/tls.key
  ROLLCALL_TLS_CA_FILE: /etc/rollcall/ca.crt
  ROLLCALL_PEER_TLS_CERT_FILE: /etc/rollcall/tls.crt
  ROLLCALL_PEER_TLS_KEY_FILE: /etc/rollcall/tls.key
  ROLLCALL_PEER_TLS_CA_FILE: /etc/rollcall/ca.crt
  ROLLCALL_BACKUP_DIR: /backups
  ROLLCALL_CONSUL_LISTEN: 0.0.0.0:8500
  ROLLCALL_ETCD_LISTEN: 0.0.0.0:2379
  ROLLCALL_NACOS_LISTEN: 0.0.0.0:8848
  ROLLCALL_ZOOKEEPER_LISTEN: 0.0.0.0:2181
  ROLLCALL_XDS_LISTEN: 0.0.0.0:7443
  ROLLCALL_DNS_LISTEN: 0.0.0.0:8600
  # A default would either show every namespace, or hide services that a running cluster's clients look up.
  ROLLCALL_DNS_READS: ${DNS_READS:?DNS has no tokens, so say in the file .env what anyone who reaches it may look up. Write DNS_READS=default/services for the namespace default, or DNS_READS=services for all namespaces.}
  # For the health check, and for `rollcall` in the container.
  ROLLCALL_SERVER: https://127.0.0.1:7401
  ROLLCALL_CA_FILE: /etc/rollcall/ca.crt

# These three create the cluster together.
x-founder: &founder
  <<: *environment
  ROLLCALL_MEMBERS: n1=https://n1:7501,n2=https://n2:7501,n3=https://n3:7501

# The members of the profile `five` join as learners. `rollcall members promote` makes them voters.
x-joiner: &joiner
  <<: *environment
  ROLLCALL_JOIN: https://n1:7401
  ROLLCALL_JOIN_TOKEN_FILE: /etc/rollcall/join.token

services:
  n1:
    <<: *member
    # Only here, because parallel builds of one tag can fail with "image already exists".
    build:
      context: ../..
      dockerfile: scripts/docker/Dockerfile
    environment:
      <<: *founder
      ROLLCALL_ID: n1
      ROLLCALL_ADVERTISE: https://${HOST_NAME:-localhost}:7401
    ports:
      - "${PUBLISH_ON:-0.0.0.0}:7401:7401"
      - "${PUBLISH_ON:-0.0.0.0}:8500:8500"
      - "${PUBLISH_ON:-0.0.0.0}:2379:2379"
      - "${PUBLISH_ON:-0.0.0.0}:8848:8848"
      - "${PUBLISH_ON:-0.0.0.0}:9848:9848"
      - "${PUBLISH_ON:-0.0.0.0}:2181:2181"
      - "${PUBLISH_ON:-0.0.0.0}:7443:7443"
      - "127.0.0.1:8600:8600"
      - "127.0.0.1:8600:8600/udp"
    volumes: ["n1:/data", *secrets, *backups]
  n2:
    <<: *member
    environment:
      <<: *founder
      ROLLCALL_ID: n2
      ROLLCALL_ADVERTISE: https://${HOST_NAME:-localhost}:7402
    ports:
      - "${PUBLISH_ON:-0.0.0.0}:7402:7401"
      - "${PUBLISH_ON:-0.0.0.0}:8501:8500"
      - "${PUBLISH_ON:-0.0.0.0}:2380:2379"
      - "${PUBLISH_ON:-0.0.0.0}:8849:8848"
      - "${PUBLISH_ON:-0.0.0.0}:9849:9848"
      - "${PUBLISH_ON:-0.0.0.0}:2182:2181"
      - "${PUBLISH_ON:-0.0.0.0}:7444:7443"
      - "127.0.0.1:8601:8600"
      - "127.0.0.1:8601:8600/udp"
    volumes: ["n2:/data", *secrets, *backups]
  n3:
    <<: *member
    environment:
      <<: *founder
      ROLLCALL_ID: n3
      ROLLCALL_ADVERTISE: https://${HOST_NAME:-localhost}:7403
    ports:
      - "${PUBLISH_ON:-0.0.0.0}:7403:7401"
      - "${PUBLISH_ON:-0.0.0.0}:8502:8500"
      - "${PUBLISH_ON:-0.0.0.0}:2381:2379"
      - "${PUBLISH_ON:-0.0.0.0}:8850:8848"
      - "${PUBLISH_ON:-0.0.0.0}:9850:9848"
      - "${PUBLISH_ON:-0.0.0.0}:2183:2181"
      - "${PUBLISH_ON:-0.0.0.0}:7445:7443"
      - "127.0.0.1:8602:8600"
      - "127.0.0.1:8602:8600/udp"
    volumes: ["n3:/data", *secrets, *backups]
  n4:
    <<: *member
    profiles: [five]
    environment:
      <<: *joiner
      ROLLCALL_ID: n4
      ROLLCALL_ADVERTISE: https://${HOST_NAME:-localhost}:7404
      ROLLCALL_PEER_ADVERTISE: https://n4:7501
    ports:
      - "${PUBLISH_ON:-0.0.0.0}:7404:7401"
      - "${PUBLISH_ON:-0.0.0.0}:8503:8500"
      - "${PUBLISH_ON:-0.0.0.0}:2382:2379"
      - "${PUBLISH_ON:-0.0.0.0}:8851:8848"
      - "${PUBLISH_ON:-0.0.0.0}:9851:9848"
      - "${PUBLISH_ON:-0.0.0.0}:2184:2181"
      - "${PUBLISH_ON:-0.0.0.0}:7446:7443"
      - "127.0.0.1:8603:8600"
      - "127.0.0.1:8603:8600/udp"
    volumes: ["n4:/data", *secrets, *backups]
  n5:
    <<: *member
    profiles: [five]
    environment:
      <<: *joiner
      ROLLCALL_ID: n5
      ROLLCALL_ADVERTISE: https://${HOST_NAME:-localhost}:7405
      ROLLCALL_PEER_ADVERTISE: https://n5:7501
    ports:
      - "${PUBLISH_ON:-0.0.0.0}:7405:7401"
      - "${PUBLISH_ON:-0.0.0.0}:8504:8500"
      - "${PUBLISH_ON:-0.0.0.0}:2383:2379"
      - "${PUBLISH_ON:-0.0.0.0}:8852:8848"
      - "${PUBLISH_ON:-0.0.0.0}:9852:9848"
      - "${PUBLISH_ON:-0.0.0.0}:2185:2181"
      - "${PUBLISH_ON:-0.0.0.0}:7447:7443"
      - "127.0.0.1:8604:8600"
      - "127.0.0.1:8604:8600/udp"
    volumes: ["n5:/data", *secrets, *backups]

volumes:
  n1: {}
  n2: {}
  n3: {}
  n4: {}
  n5: {}
  backups: {}
