# Three kv members in three zones on one machine, for development. Clients connect to 127.0.0.1:6379
# with the password that the first run generates, and the status page is at http://127.0.0.1:7980/.
#
#     docker build -f replication/examples/kv/deploy/Dockerfile -t kv .
#     docker compose -f replication/examples/kv/deploy/compose.yaml up -d
#     docker compose -f replication/examples/kv/deploy/compose.yaml exec kv1 henge status
#     docker compose -f replication/examples/kv/deploy/compose.yaml exec kv1 cat /etc/kv/password
name: kv

x-member: &member
  image: kv
  pull_policy: never
  environment:
    KV_PORT: "6379"
    KV_PASSWORD_FILE: /etc/kv/password
    KV_SIGTERM: stop
    HENGE_BIND: eth0:7946
    HENGE_HTTP: 0.0.0.0:7980
    HENGE_JOIN: kv1:7946,kv2:7946,kv3:7946
    HENGE_KEY_FILE: /etc/kv/cluster.key
    HENGE_DATA_DIR: /var/lib/kv
    HENGE_CONTROL: /var/lib/kv/kv.sock
    HENGE_TOPOLOGY_STORE: file:///etc/kv/topology # a file suffices on one machine
    HENGE_TOPOLOGY_INIT_MEMBERS: "3"
    HENGE_TOPOLOGY_PLACEMENT: partitions
    HENGE_TOPOLOGY_REUSE_NAMES: "yes"
  depends_on: {keygen: {condition: service_completed_successfully}}
  stop_grace_period: 2m # to hand over the primaries and write a checkpoint
  read_only: true
  cap_drop: [ALL]
  restart: on-failure

services:
  keygen:
    image: kv
    pull_policy: never
    command:
      - sh
      - -ec
      - |
        umask 077
        test -e /etc/kv/cluster.key || henge keygen /etc/kv/cluster.key
        test -s /etc/kv/password || head -c 24 /dev/urandom | basenc --base16 >/etc/kv/password
    volumes: ["shared:/etc/kv"]
  kv1:
    <<: *member
    hostname: kv1
    command: [kv, --zone, a]
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:7980:7980"]
    volumes: ["shared:/etc/kv", "kv1:/var/lib/kv"]
  kv2: {<<: *member, hostname: kv2, command: [kv, --zone, b], volumes: ["shared:/etc/kv", "kv2:/var/lib/kv"]}
  kv3: {<<: *member, hostname: kv3, command: [kv, --zone, c], volumes: ["shared:/etc/kv", "kv3:/var/lib/kv"]}

volumes: {shared: {}, kv1: {}, kv2: {}, kv3: {}}
