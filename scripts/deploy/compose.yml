# Five members with TLS and tokens. src/manual/security.md says how to make the files that they read.
#
# One machine is one point of failure. To use several, run one of these services on each, with the names n1 to n5 known to all of
# them and port 7501 open between them.

x-member: &member
  image: rollcall
  build:
    context: ../..
    dockerfile: scripts/docker/Dockerfile
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Longer than the 10 s within which a member ends by itself.
  stop_grace_period: 15s

# The same for all members, which create the cluster together.
x-environment: &environment
  ROLLCALL_MEMBERS: n1=https://n1:7501,n2=https://n2:7501,n3=https://n3:7501,n4=https://n4:7501,n5=https://n5:7501
  ROLLCALL_AUTH_TOKENS_FILE: /etc/rollcall/tokens.json
  ROLLCALL_TLS_CERT_FILE: /etc/rollcall/tls.crt
  ROLLCALL_TLS_KEY_FILE: /etc/rollcall/tls.key
  ROLLCALL_TLS_CA_FILE: /etc/rollcall/ca.crt
  ROLLCALL_PEER_TLS_CERT_FILE: /etc/rollcall/tls.crt
  ROLLCALL_PEER_TLS_KEY_FILE: /etc/rollcall/tls.key
  ROLLCALL_PEER_TLS_CA_FILE: /etc/rollcall/ca.crt
  # For the health check, and for `rollcall` in the container.
  ROLLCALL_SERVER: https://127.0.0.1:7401
  ROLLCALL_CA_FILE: /etc/rollcall/ca.crt

services:
  n1:
    <<: *member
    environment:
      { <<: *environment, ROLLCALL_ID: n1, ROLLCALL_ADVERTISE: "https://${HOST_NAME:-localhost}:7401" }
    ports: ["7401:7401"]
    volumes:
      - n1:/data
      - ./certificates/n1.crt:/etc/rollcall/tls.crt:ro
      - ./certificates/n1.key:/etc/rollcall/tls.key:ro
      - ./certificates/ca.crt:/etc/rollcall/ca.crt:ro
      - ./certificates/tokens.json:/etc/rollcall/tokens.json:ro
  n2:
    <<: *member
    environment:
      { <<: *environment, ROLLCALL_ID: n2, ROLLCALL_ADVERTISE: "https://${HOST_NAME:-localhost}:7402" }
    ports: ["7402:7401"]
    volumes:
      - n2:/data
      - ./certificates/n2.crt:/etc/rollcall/tls.crt:ro
      - ./certificates/n2.key:/etc/rollcall/tls.key:ro
      - ./certificates/ca.crt:/etc/rollcall/ca.crt:ro
      - ./certificates/tokens.json:/etc/rollcall/tokens.json:ro
  n3:
    <<: *member
    environment:
      { <<: *environment, ROLLCALL_ID: n3, ROLLCALL_ADVERTISE: "https://${HOST_NAME:-localhost}:7403" }
    ports: ["7403:7401"]
    volumes:
      - n3:/data
      - ./certificates/n3.crt:/etc/rollcall/tls.crt:ro
      - ./certificates/n3.key:/etc/rollcall/tls.key:ro
      - ./certificates/ca.crt:/etc/rollcall/ca.crt:ro
      - ./certificates/tokens.json:/etc/rollcall/tokens.json:ro
  n4:
    <<: *member
    environment:
      { <<: *environment, ROLLCALL_ID: n4, ROLLCALL_ADVERTISE: "https://${HOST_NAME:-localhost}:7404" }
    ports: ["7404:7401"]
    volumes:
      - n4:/data
      - ./certificates/n4.crt:/etc/rollcall/tls.crt:ro
      - ./certificates/n4.key:/etc/rollcall/tls.key:ro
      - ./certificates/ca.crt:/etc/rollcall/ca.crt:ro
      - ./certificates/tokens.json:/etc/rollcall/tokens.json:ro
  n5:
    <<: *member
    environment:
      { <<: *environment, ROLLCALL_ID: n5, ROLLCALL_ADVERTISE: "https://${HOST_NAME:-localhost}:7405" }
    ports: ["7405:7401"]
    volumes:
      - n5:/data
      - ./certificates/n5.crt:/etc/rollcall/tls.crt:ro
      - ./certificates/n5.key:/etc/rollcall/tls.key:ro
      - ./certificates/ca.crt:/etc/rollcall/ca.crt:ro
      - ./certificates/tokens.json:/etc/rollcall/tokens.json:ro

volumes:
  n1: {}
  n2: {}
  n3: {}
  n4: {}
  n5: {}
