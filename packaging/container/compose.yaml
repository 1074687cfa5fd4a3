# Five nodes in three zones. The status page of n1 is at http://127.0.0.1:7980/.
#
#     docker build -f packaging/container/Dockerfile -t henge .
#     docker compose -f packaging/container/compose.yaml up -d
#     docker compose -f packaging/container/compose.yaml exec n1 henge status
name: henge

x-node: &node
  image: henge
  pull_policy: never
  environment: {HENGE_JOIN: "n1:7946,n2:7946,n3:7946", HENGE_RING_FORGET_DEAD_MS: 10m}
  volumes: ["key:/etc/henge:ro"]
  depends_on: {keygen: {condition: service_completed_successfully}}
  read_only: true
  cap_drop: [ALL]
  restart: on-failure

services:
  keygen:
    image: henge
    pull_policy: never
    entrypoint: [sh, -c, "test -e /etc/henge/cluster.key || henge keygen /etc/henge/cluster.key"]
    volumes: ["key:/etc/henge"]
  n1:
    <<: *node
    hostname: n1
    command: [--zone, a, --http, "0.0.0.0:7980"]
    ports: ["127.0.0.1:7980:7980"]
  n2: {<<: *node, hostname: n2, command: [--zone, b]}
  n3: {<<: *node, hostname: n3, command: [--zone, c]}
  n4: {<<: *node, hostname: n4, command: [--zone, a]}
  n5: {<<: *node, hostname: n5, command: [--zone, b]}

volumes:
  key:
