# Three nodes on one machine, for trials and for the tests of your programs. They are at
# 127.0.0.1:7101 to 7103, where quorumctl looks by default. They have no TLS, so every user of this
# machine has full access.
#
# Each node has a service that formats its volume, and that leaves a formatted one alone. Node 1
# bootstraps the cluster only if the other two have never joined one. So a node whose volume
# is lost joins the others again.
name: quorum

x-image: &image
  image: ${QUORUM_IMAGE:-quorum:0.11.0}
  # The image comes from `docker load`. A public registry may have another one of this name.
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *image
  restart: unless-stopped
  # After SIGTERM a node transfers its leaderships, for at most 10 s.
  stop_grace_period: 30s
  environment:
    QUORUM_BOOTSTRAP: node1:7101,node2:7101,node3:7101
  healthcheck:
    test: [CMD, quorumctl, status, --timeout=3s]
    interval: 5s
    start_period: 60s

services:
  format1:
    <<: *image
    command: >-
      format --data-dir=/var/lib/quorum --cluster-id=compose --node-id=1
      --founder=1@node1:7101 --found-with=node2:7201,node3:7201
    volumes: ["node1:/var/lib/quorum"]
  node1:
    <<: *node
    command: >-
      serve --insecure --data-dir=/var/lib/quorum --cluster-id=compose --node-id=1
      --listen-address=node1:7101 --http-address=node1:7201
      --bootstrap=node1:7101,node2:7101,node3:7101
    depends_on: {format1: {condition: service_completed_successfully}}
    ports: ["127.0.0.1:7101:7101"]
    volumes: ["node1:/var/lib/quorum"]

  format2:
    <<: *image
    command: >-
      format --data-dir=/var/lib/quorum --cluster-id=compose --node-id=2
      --founder=1@node1:7101 --found-with=node2:7201,node3:7201
    volumes: ["node2:/var/lib/quorum"]
  node2:
    <<: *node
    command: >-
      serve --insecure --data-dir=/var/lib/quorum --cluster-id=compose --node-id=2
      --listen-address=node2:7101 --http-address=node2:7201
      --bootstrap=node1:7101,node2:7101,node3:7101
    depends_on: {format2: {condition: service_completed_successfully}}
    ports: ["127.0.0.1:7102:7101"]
    volumes: ["node2:/var/lib/quorum"]

  format3:
    <<: *image
    command: >-
      format --data-dir=/var/lib/quorum --cluster-id=compose --node-id=3
      --founder=1@node1:7101 --found-with=node2:7201,node3:7201
    volumes: ["node3:/var/lib/quorum"]
  node3:
    <<: *node
    command: >-
      serve --insecure --data-dir=/var/lib/quorum --cluster-id=compose --node-id=3
      --listen-address=node3:7101 --http-address=node3:7201
      --bootstrap=node1:7101,node2:7101,node3:7101
    depends_on: {format3: {condition: service_completed_successfully}}
    ports: ["127.0.0.1:7103:7101"]
    volumes: ["node3:/var/lib/quorum"]

volumes:
  node1:
  node2:
  node3:
