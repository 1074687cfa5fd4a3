# Five nodes under a managed topology, which is kept in a three-member etcd. The status page of n1 is
# at http://127.0.0.1:7980/. etcd has no authentication here, so its ports are not published.
#
#     docker build -f packaging/container/Dockerfile -t henge .
#     docker compose -f packaging/container/compose-etcd.yaml up -d
#     docker compose -f packaging/container/compose-etcd.yaml exec n1 henge topology show
name: henge-etcd

x-etcd: &etcd
  build:
    dockerfile_inline: |
      FROM debian:bookworm-slim
      RUN apt-get update && apt-get install -y --no-install-recommends etcd-server
      USER etcd
      VOLUME /var/lib/etcd
  command:
    - sh
    - -c
    - >-
      exec etcd --name $$(hostname) --advertise-client-urls http://$$(hostname):2379
      --initial-advertise-peer-urls http://$$(hostname):2380
  environment:
    ETCD_DATA_DIR: /var/lib/etcd/data
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
    ETCD_AUTO_COMPACTION_MODE: revision # otherwise etcd keeps every epoch
    ETCD_AUTO_COMPACTION_RETENTION: "100"
  read_only: true
  cap_drop: [ALL]
  restart: on-failure

x-node: &node
  image: henge
  pull_policy: never
  environment:
    HENGE_JOIN: n1:7946,n2:7946,n3:7946
    HENGE_TOPOLOGY_STORE: etcd://etcd1:2379,etcd2:2379,etcd3:2379
    HENGE_TOPOLOGY_INIT_MEMBERS: "5"
    HENGE_TOPOLOGY_PLACEMENT: partitions
    HENGE_TOPOLOGY_REUSE_NAMES: "yes"
  depends_on: {keygen: {condition: service_completed_successfully}}
  read_only: true
  cap_drop: [ALL]
  restart: on-failure

services:
  keygen:
    extends: {file: compose.yaml, service: keygen}
  etcd1: {<<: *etcd, hostname: etcd1, volumes: ["etcd1:/var/lib/etcd"]}
  etcd2: {<<: *etcd, hostname: etcd2, volumes: ["etcd2:/var/lib/etcd"]}
  etcd3: {<<: *etcd, hostname: etcd3, volumes: ["etcd3:/var/lib/etcd"]}
  n1:
    <<: *node
    hostname: n1
    command: [--zone, a, --http, "0.0.0.0:7980"]
    ports: ["127.0.0.1:7980:7980"]
    volumes: ["key:/etc/henge:ro", "n1:/var/lib/henge"]
  n2: {<<: *node, hostname: n2, command: [--zone, b], volumes: ["key:/etc/henge:ro", "n2:/var/lib/henge"]}
  n3: {<<: *node, hostname: n3, command: [--zone, c], volumes: ["key:/etc/henge:ro", "n3:/var/lib/henge"]}
  n4: {<<: *node, hostname: n4, command: [--zone, a], volumes: ["key:/etc/henge:ro", "n4:/var/lib/henge"]}
  n5: {<<: *node, hostname: n5, command: [--zone, b], volumes: ["key:/etc/henge:ro", "n5:/var/lib/henge"]}

# Named, so that the record and the nodes' identities survive `docker compose down`.
volumes: {key: {}, etcd1: {}, etcd2: {}, etcd3: {}, n1: {}, n2: {}, n3: {}, n4: {}, n5: {}}
