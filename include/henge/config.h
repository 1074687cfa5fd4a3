/* henge/config.h - the settings of a runtime and a node, as a plain struct addressed by text keys.
 *
 *     struct henge_config config;
 *     char reason[HENGE_REASON_BYTES];
 *     henge_config_init(&config, HENGE_PRESET_LAN);
 *     if (henge_config_load(&config, "henge.conf", reason, sizeof(reason)) != HENGE_OK ||
 *         henge_config_set(&config, "name", "store-1", reason, sizeof(reason)) != HENGE_OK) {
 *         fprintf(stderr, "%s\n", reason);
 *     }
 *
 * A setting has the same key everywhere: `probe.period_ms = 500` in a file, `--probe.period_ms 500`
 * for henged, HENGE_PROBE_PERIOD_MS=500 in the environment, and "probe.period_ms" in
 * henge_config_set. henge_config_describe lists every key and explains when to change it.
 *
 * Parsing is lenient. Keys are case-insensitive, treat '.', '-' and '_' alike, and may have the
 * prefix HENGE_. Whitespace and quotes around a value are stripped; to keep quotes, nest them in
 * another pair. Durations may have units, as in "1m30s". Booleans accept yes/no, true/false, on/off
 * and 1/0.
 *
 * The functions keep no state. Any thread may call them on a struct that no other thread is
 * modifying. */
#ifndef HENGE_CONFIG_H
#define HENGE_CONFIG_H

#include <henge/address.h>
#include <henge/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    HENGE_NAME_BYTES = 64,  /* a member's name: 1..63 of A-Z a-z 0-9 . _ - and a NUL */
    HENGE_LABEL_BYTES = 64, /* role, region, zone, cluster label: 0..63 bytes and a NUL */
    HENGE_RING_ROLES_MAX = 4,
    HENGE_RING_ROLES_BYTES = HENGE_RING_ROLES_MAX * HENGE_LABEL_BYTES,
    HENGE_PATH_BYTES = 256,
    HENGE_ENDPOINT_BYTES = 280, /* "host-name:port" and its NUL */
    HENGE_DEFAULT_PORT = 7946,  /* for an address that is written without a port */
    HENGE_SEEDS_MAX = 16,
    HENGE_METADATA_BYTES = 1024, /* total of key + value + 2 bytes over all pairs */
    HENGE_METADATA_PAIRS_MAX = 64,
    HENGE_NETWORKS_BYTES = 256,
    HENGE_REASON_BYTES = 1024, /* enough for a validation report */
    HENGE_AFFINITY_BYTES = 64,
    HENGE_URL_BYTES = 512
};

/* Protocol timing for a type of network. */
enum henge_preset {
    HENGE_PRESET_LAN = 0, /* one data center: probes every second (default) */
    HENGE_PRESET_WAN,     /* between regions: probes every 2 s, longer timeouts */
    HENGE_PRESET_LOCAL    /* one machine: probes every 200 ms */
};

enum henge_transport {
    HENGE_TRANSPORT_AUTO = 0, /* io_uring if the kernel has the required features, else epoll */
    HENGE_TRANSPORT_IO_URING, /* io_uring, or an error naming the missing feature */
    HENGE_TRANSPORT_EPOLL,
    HENGE_TRANSPORT_MEMORY, /* connects only nodes of the same runtime: for tests and examples */
    HENGE_TRANSPORT_TCP     /* for networks without UDP; all nodes of a cluster must use it */
};

/* Protocol variants. Use the default; the others exist for comparison. All nodes of a cluster
 * should use the same profile. */
enum henge_profile {
    HENGE_PROFILE_HENGE = 0, /* all rules */
    HENGE_PROFILE_LIFEGUARD, /* SWIM with local health, as in memberlist */
    HENGE_PROFILE_CLASSIC    /* plain SWIM */
};

/* How a managed topology assigns keys to members (docs/replication/topology.md). */
enum henge_placement {
    HENGE_PLACEMENT_RING = 0,  /* by the members' tokens, as in gossip mode */
    HENGE_PLACEMENT_PARTITIONS /* by a recorded table of equal partitions */
};

/* When a failed member loses its keys in gossip mode (docs/ownership.md). */
enum henge_ring_policy {
    HENGE_RING_POLICY_CACHE = 0, /* when each node sees it die, after any removal delay */
    HENGE_RING_POLICY_STORAGE    /* late, and only if a majority finds that the rest can bear it */
};

#define HENGE_COPYING_PAUSED UINT32_MAX /* a value of transfers_mb_per_s */

/* All settings. Initialize the struct with henge_config_init, then assign fields or call
 * henge_config_set. It owns no memory and may be copied.
 *
 * Each comment gives the key, the range and the default. Three defaults are those of the lan,
 * wan and local presets. New fields are only ever appended: see henge/henge.h. */
struct henge_config {
    size_t size_bytes; /* sizeof(struct henge_config) of the caller, set by henge_config_init */
    enum henge_preset preset;

    /* Identity and placement. */

    char name[HENGE_NAME_BYTES]; /* name: required, unique in the cluster */
    /* bind: HOST[:PORT] to listen on (127.0.0.1:7946), where HOST is an IP address, an interface or
     * a host name. Port 0 picks a free port. A wildcard takes the address family of `advertise`. */
    char bind[HENGE_ENDPOINT_BYTES];
    /* advertise: HOST[:PORT] at which other members reach this node. Both parts default to those of
     * `bind`. Names in either setting are resolved once, by henge_node_create. */
    char advertise[HENGE_ENDPOINT_BYTES];
    char seeds[HENGE_SEEDS_MAX][HENGE_ENDPOINT_BYTES]; /* join: see henge_config_set */
    size_t seeds_count;
    char role[HENGE_LABEL_BYTES];   /* role: defined by the application */
    char region[HENGE_LABEL_BYTES]; /* region */
    /* zone: the failure domain. Replicas of a key are spread across zones. Zones with the same name
     * count as one, even in different regions. */
    char zone[HENGE_LABEL_BYTES];
    char metadata[HENGE_METADATA_BYTES + 1]; /* meta: "key=value" lines, separated by '\n' */
    /* weight: 0..100 (1). Multiplies vnodes: twice the weight owns twice the keys, 0 owns none. */
    uint32_t weight;
    /* vnodes: 1..1000 (100). Virtual nodes per unit of weight. More of them distribute keys more
     * evenly, but make the ring larger and slower to build. */
    uint32_t vnodes;
    /* data_dir: an existing directory for persistent state: see henge_node_maintain. */
    char data_dir[HENGE_PATH_BYTES];

    /* Security. */

    char label[HENGE_LABEL_BYTES];   /* label: cluster name; nodes with another one are ignored */
    char key_file[HENGE_PATH_BYTES]; /* key_file: the output of `henge keygen` */
    uint8_t key[32];                 /* key: 64 hex digits, instead of key_file */
    uint8_t ring_salt[16];           /* ring_salt: 32 hex digits, together with `key` */
    uint32_t has_key;                /* 1 once `key` is set or key_file is loaded */
    uint32_t insecure;               /* insecure: yes | no; required for a node without a key */

    /* Runtime. */

    enum henge_transport transport; /* transport: auto | io_uring | epoll | memory | tcp */
    /* threads: 0..3 (3). Fewer threads mean fewer wakeups. With three, gossip, failure detection
     * and network I/O cannot delay each other. With 0, the application drives the runtime from its
     * own event loop: see henge_runtime_poll. */
    uint32_t threads;
    char affinity[HENGE_AFFINITY_BYTES]; /* affinity: auto | none | CPUs for io,gossip,detector */
    uint32_t nodes_max;                  /* nodes_max: 1..16384 (16) nodes in this runtime */
    /* members_max: 2..65534 (8192). Set it to about twice the planned cluster size on all nodes. A
     * full table rejects members that other nodes accept. */
    uint32_t members_max;
    uint32_t
        readers_max; /* readers_max: 1..65534 (320) readers across all of the runtime's nodes */
    /* receive_buffers: 64..32768 (1024), a power of two, with a minimum of 16 for each of
     * nodes_max. Raise it if bursts are dropped; it costs memory. */
    uint32_t receive_buffers;
    /* live_views_max: 2..64 (8). The memory for views, as a number of views of the largest
     * possible size. Raise it if `views_blocked` is reported; that raises henge_memory_bound. */
    uint32_t live_views_max;
    uint64_t random_seed; /* random_seed: for reproducible runs; 0 seeds from the system */

    /* Protocol. The defaults depend on the preset. */

    enum henge_profile profile; /* profile: henge | lifeguard | classic (henge) */
    /* probe.period_ms: 10..60000 (1000, 2000, 200). Interval between probes. A lower value detects
     * failures sooner and sends more packets. */
    uint32_t probe_period_ms;
    /* probe.timeout_min_ms: 1..60000 (50, 200, 20).
     * probe.timeout_max_ms: 1..60000 (500, 2000, 100), at most the period.
     * Bounds of the probe timeout, which adapts to the measured round-trip time. Raise the minimum
     * if healthy members often respond late. */
    uint32_t probe_timeout_min_ms;
    uint32_t probe_timeout_max_ms;
    /* probe.indirect: 0..8 (3). Members asked to probe an unresponsive peer. A higher value reduces
     * false positives and sends more packets. */
    uint32_t probe_indirect;
    /* suspicion.max_factor: 1..20 (6). Timeout of an unconfirmed suspicion, as a multiple of the
     * minimum. A lower value detects failures sooner, with more false positives. */
    uint32_t suspicion_max_factor;
    /* gossip.fanout: 1..16 (4). Members that receive each round of gossip. A higher value spreads
     * joins and deaths faster and sends more packets. New metadata normally uses a tree instead. */
    uint32_t gossip_fanout;
    /* gossip.tick_ms: 10..60000 (200, 500, 50). Interval between retransmissions of gossip. A lower
     * value recovers from loss sooner and sends more packets. */
    uint32_t gossip_tick_ms;
    /* gossip.window_ms: 0..1000 (5). How long new gossip waits to be batched. */
    uint32_t gossip_window_ms;
    /* gossip.packets_per_s: 1..100000 (1000). Limit on this node's sustained gossip packet rate.
     * gossip.burst: 1..1024 (32). Packets that may be sent back to back before it applies. */
    uint32_t gossip_packets_per_s;
    uint32_t gossip_burst;
    /* datagram_bytes: 576..1452 (1400). Maximum UDP payload. A higher value needs fewer packets but
     * risks fragmentation. */
    uint32_t datagram_bytes;
    /* tombstone.hours: 1..8760 (24). How long a dead member's generation is remembered, so that
     * stale messages cannot resurrect it. */
    uint32_t tombstone_hours;
    /* dead_shown_s: 1..86400 (120). How long DEAD and LEFT members stay listed. */
    uint32_t dead_shown_s;
    /* ring.removal_delay_ms: 0..86400000 (0). How long a DEAD member keeps its ranges. If it
     * returns in time from a restart, pause or partition, it stays ACTIVE with the same tokens and
     * catches up in place. Its ranges have one fewer live replica meanwhile. The delay does not
     * apply to a leave or an eviction. Use the same value on all nodes. See also ring.policy. */
    uint32_t ring_removal_delay_ms;
    /* ring.rejoin_hold_ms: 0..600000 (5000). How long a member that was wrongly declared DEAD and
     * removed from the ring stays JOINING. It doubles with each recurrence; 0 disables it. */
    uint32_t ring_rejoin_hold_ms;
    /* ring.roles: up to 4 comma-separated roles, each of which gets a dedicated ring: see
     * henge_view_ring_of_role. */
    char ring_roles[HENGE_RING_ROLES_BYTES];
    /* ring.token_choices: 0..16 (0). Candidate tokens that a new member evaluates per virtual node.
     * More of them distribute keys more evenly, but add seconds to a join. 0 means 16 for a new
     * member of a storage cluster, and 1 otherwise: docs/ring.md has the conditions. */
    uint32_t ring_token_choices;
    /* publish.window_ms: 0..60000 (250). The first membership change after an idle period builds a
     * new ring immediately. Later changes are batched until none has arrived for this long.
     * publish.window_max_ms: 0..60000 (2000). Maximum delay of a change during continuous churn.
     * Higher values build fewer rings; lower values publish changes sooner. */
    uint32_t publish_window_ms;
    uint32_t publish_window_max_ms;
    uint32_t unused; /* 0; tail padding in the smallest supported struct */
    /* ring.await_data: yes | no (no). The node starts as JOINING and owns no keys until the
     * application has fetched their data: see henge/transfers.h. */
    uint32_t ring_await_data;
    /* ring.compact: yes | no (no). Omits the lookup tables, so rings take a third of the memory and
     * a lookup becomes a search of 0.1 to 0.2 us. For applications that rarely look up keys. */
    uint32_t ring_compact;
    /* realtime_priority: 0..99 (0). Above 0, henge's threads use SCHED_RR, which keeps probes on
     * time while the application saturates the CPUs. A packet flood can then take a CPU from the
     * application. Requires CAP_SYS_NICE or RLIMIT_RTPRIO; a denial is logged. */
    uint32_t realtime_priority;
    uint32_t reserved; /* 0 */
    /* require_replay_protection: yes | no (no). Has no effect, because replay protection is
     * always required. */
    uint32_t require_replay_protection;
    /* rejoin_after_eviction: yes | no (no). A running node that learns of its eviction rejoins as a
     * new generation and logs who evicted it. Only dead members then stay evicted. */
    uint32_t rejoin_after_eviction;

    /* Gray failures: see henge/health.h. */

    /* health.slow_percent: 0..100 (50). health.failing_percent: 0..100 (0). Share of its virtual
     * nodes that this node keeps while the application reports it as slow or failing. At 100, no
     * keys move. */
    uint32_t health_slow_percent;
    uint32_t health_failing_percent;
    /* health.members_percent: 0..50 (25). Maximum share of members that may shed keys concurrently;
     * one always may. A higher value puts more load on the healthy members. */
    uint32_t health_members_percent;
    /* health.slow_ms: 0..60000 (100, 1000, 100). Probe latency above which this node considers a
     * member slow. Keep it above the longest normal round trip; 0 disables it. */
    uint32_t health_slow_ms;

    /* The limits that dominate henge_memory_bound. Use the same values on all nodes. */

    /* ring.points_max: 1000..16777216 (16777216). The ring stops updating while the sum of
     * vnodes * weight over all members exceeds this. */
    uint32_t ring_points_max;
    /* ring.installed_bytes_max: 1024..33554432 (33554432). Larger installed rings are rejected.
     * Each member takes 10 bytes plus its strings and token choices. It also limits the record of a
     * managed topology, which needs 2 KB plus about 100 bytes per member. */
    uint32_t ring_installed_bytes_max;

    /* verify_verdicts: yes | no (no). Treats a claim that a live member is dead or evicted as a
     * suspicion, and waits for the refutation. If all nodes enable this and rejoin_after_eviction,
     * no member can take keys from another by lying about it. A process that is replaced at the
     * same address is then declared dead only after a suspicion. */
    uint32_t verify_verdicts;
    /* networks: up to 8, as in "10.0.0.0/8, fd00::/8"; empty allows all. The node neither sends to
     * nor accepts packets from any other address, whatever a member advertises. */
    char networks[HENGE_NETWORKS_BYTES];
    /* verify_members: yes | no (no). This node queries a live member before declaring it gone or
     * accepting a new record for it, so an attacker with the cluster key cannot impersonate it.
     * Implies verify_verdicts and rejoin_after_eviction. Each update then costs its member one
     * query from every other, and failures are detected 1.5 probe periods later. `bind` must be a
     * specific address that is not link-local. */
    uint32_t verify_members;
    /* exchange_keys: yes | no (yes). If disabled, this node neither sends nor accepts cluster keys,
     * so each call in henge/keys.h must be made on every node. */
    uint32_t exchange_keys;
    /* probe.skipped_periods: 0..3 (0). Idle periods after each probe. Raise it when thousands of
     * nodes share a few CPUs: 1 roughly halves their idle cost. Each skipped period delays failure
     * detection by one period on average. Timeouts and suspicions are unaffected. */
    uint32_t probe_skipped_periods;

    /* Managed topology. The application passes these settings to henge_topology_configure and
     * henge_topology_create (henge/topology.h), as henged does. Gossip mode also uses
     * topology.replicas and topology.init_members. */

    /* topology.store: a URL for henge_store_open, or "none" to take part without access to the
     * store. Empty (the default) does not take part. It must not contain credentials. */
    char topology_store[HENGE_URL_BYTES];
    /* topology.ca_file, topology.cert_file, topology.key_file, topology.password_file: see struct
     * henge_store_credentials. */
    char topology_ca_file[HENGE_PATH_BYTES];
    char topology_cert_file[HENGE_PATH_BYTES];
    char topology_key_file[HENGE_PATH_BYTES];
    char topology_password_file[HENGE_PATH_BYTES];
    /* topology.out_after_s: 0..2592000 (600). How long a member may be down before its ranges are
     * re-replicated. 0 means only on request, which is an out_after_ms of UINT32_MAX. */
    uint32_t topology_out_after_s;
    /* topology.replicas: 1..8 (3), fixed at initialization. In gossip mode, the fewest owners that
     * removals leave, and the owners per key that stop checks assume if there are no transfers. */
    uint32_t topology_replicas;
    /* topology.init_members: 0..65534 (0). Initializes the topology, or a store with transfers,
     * once it has this many members. 0 waits for `henge topology init` or `henge init`. */
    uint32_t topology_init_members;
    uint32_t topology_reserved; /* 0 */
    /* topology.stall_ms: 0..600000 (3000). How long the application or its disk may make no
     * progress before the member reports a fault (henge/watchdog.h); at least 2000 applies. 0 turns
     * the detection of gray failures off. */
    uint32_t topology_stall_ms;
    /* topology.lease_ms: 0..1000 (0). The duration of the read leases that this member's replica
     * (henge/replica.h) requests and grants. 0 turns them off. */
    uint32_t topology_lease_ms;
    /* topology.placement: ring | partitions (ring). It applies at initialization. */
    enum henge_placement topology_placement;
    uint32_t topology_placement_reserved; /* 0 */
    /* topology.steps: yes | no (yes). Partitions move in small steps, provided that all live
     * members allow it. */
    uint32_t topology_steps;
    /* topology.reuse_names: yes | no (no). On a coordinator: a member that an operator has removed
     * joins again if it starts with an empty data_dir. */
    uint32_t topology_reuse_names;
    /* suspicion.tolerance_ms: 0..600000 (0). A member that is silent for no longer than this is
     * suspected, but is not declared dead and keeps its ranges. It does not apply to a process that
     * is known to have exited. Three probe periods are always tolerated. */
    uint32_t suspicion_tolerance_ms;
    /* ring.even_zones: yes | no (no). A token ring spreads the owners of a key evenly over the
     * zones, such as 2-2-1 instead of 3-1-1. It must be the same on all nodes: docs/ring.md. */
    uint32_t ring_even_zones;
    /* health.serving: yes | no (yes). The initial value for henge_node_set_serving. */
    uint32_t health_serving;
    /* health.stall_ms: 0..600000 (0). The node is not serving while one of its watchdogs
     * (henge/watchdog.h) has been stalled for this long. 0 turns that off. */
    uint32_t health_stall_ms;
    /* view_file: where the node publishes its view for other processes: see henge/follower.h. */
    char view_file[HENGE_PATH_BYTES];
    /* health.dead_warning_s: 0..2592000 (3600). How long a dead member that no longer counts toward
     * the majority keeps members_down raised. 0: until it is evicted. */
    uint32_t health_dead_warning_s;
    uint32_t health_dead_warning_reserved; /* 0 */
    /* probe.reachability: yes | no (yes). Lookups that choose one owner skip those that do not
     * answer this node directly. */
    uint32_t probe_reachability;
    uint32_t probe_reachability_reserved; /* 0 */
    /* accept_label: a second label that is accepted while the cluster changes its label. "none"
     * stands for the empty label. See docs/operating/daemon.md. */
    char accept_label[HENGE_LABEL_BYTES];
    /* ring.policy: cache | storage (cache). With storage, suspicion.tolerance_ms defaults to 20000,
     * ring.removal_delay_ms to 600000 and ring.rejoin_hold_ms to 0. Any other value that you assign
     * to those fields overrides that. To keep a default of cache, use henge_config_set. */
    enum henge_ring_policy ring_policy;
    /* Private: which of those three henge_config_set has set, and which the policy has. */
    uint16_t ring_policy_overridden, ring_policy_applied;
    /* ring.placement_version: 0..1000000000 (0). With the storage policy, a node keeps the zone,
     * region and tokens in its data_dir, unless this number is higher than at its last start. See
     * docs/lifecycle.md. */
    uint32_t ring_placement_version;
    /* ring.forget_dead_ms: after how long a dead owner stops counting toward the majority, even on
     * the minority side of a partition (0: never). For caches only. See docs/majority.md. */
    uint32_t ring_forget_dead_ms;
    /* transfers.mb_per_s: unlimited | paused | 1..1000000 (unlimited). Limits what each copier
     * (henge/copier.h) receives, and what it sends. The field is 0 for unlimited, and
     * HENGE_COPYING_PAUSED for paused. */
    uint32_t transfers_mb_per_s;
    uint32_t transfers_reserved; /* 0 */
};

/* Fills `config` with the defaults of a preset. Any thread. [non-blocking]
 *
 * The macro passes the size of the caller's struct to henge_config_init_sized, so the
 * application works with both older and newer libraries. A language binding, which cannot use the
 * macro, calls henge_config_init_sized itself. The function without a size is deprecated: it covers
 * only the fields up to publish_window_max_ms, so the later settings cannot be changed. */
HENGE_PUBLIC void henge_config_init(struct henge_config *config, enum henge_preset preset);
HENGE_PUBLIC void henge_config_init_sized(struct henge_config *config, size_t size_bytes,
                                          enum henge_preset preset);
#define henge_config_init(config, preset)                                                          \
    henge_config_init_sized((config), sizeof(struct henge_config), (preset))

/* Parses and applies one setting. On HENGE_INVALID the config is unchanged, and reason_out,
 * which may be NULL, holds the error truncated to reason_bytes.
 *
 * Some keys do more than replace a value:
 *
 *   preset    Resets all protocol settings to the preset's defaults.
 *   ring.policy
 *             Changes the defaults of three settings, but not their explicit values.
 *   join      Appends seeds, separated by commas, semicolons or whitespace. A seed is HOST[:PORT],
 *             which stands for every address of the host, or a source that is consulted whenever
 *             seeds are needed: "srv:_henge._udp.example.org" (DNS SRV records),
 *             "file:/etc/henge/seeds" or "exec:/usr/local/bin/seeds" (what the program prints
 *             within 10 s). Files and programs list HOST[:PORT], and '#' starts a comment.
 *   meta      Adds pairs or replaces those with the same key. Separate pairs with newlines or
 *             commas, as in `rack=r1, disk=ssd`. A comma that is not followed by a pair belongs to
 *             the value. Quote ambiguous values: note="a, b=c".
 *   key_file  Reads the file immediately. It must be private: see henge/secrets.h.
 *
 * Any thread. [non-blocking, except for key_file] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_config_set(struct henge_config *config,
                                                                 const char *key, const char *value,
                                                                 char *reason_out,
                                                                 size_t reason_bytes);

/* Loads settings from a text file of at most 16 KiB, in UTF-8 or, with a byte-order mark, UTF-16.
 *
 *     # a comment
 *     name = store-1          # `name: store-1` also works
 *     join = 10.0.0.1, 10.0.0.2:7000
 *
 * A '#' starts a comment at the beginning of a line or after whitespace, unless it is quoted.
 * `preset` is applied first, wherever it appears. A relative key_file is looked up in the
 * working directory and then next to the config file. A file that sets a secret must be private.
 *
 * Returns HENGE_INVALID if some lines are invalid; reason_out lists them by number, and the
 * valid lines are still applied. Returns HENGE_NOT_FOUND if the file cannot be opened and
 * HENGE_SYSTEM if it cannot be read. Any thread. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_config_load(struct henge_config *config,
                                                                  const char *path,
                                                                  char *reason_out,
                                                                  size_t reason_bytes);

/* A callback that sees each setting of a file before henge does. `key` is lowercase with
 * underscores, and `value` has been stripped of surrounding whitespace and quotes. It returns:
 *
 *   HENGE_OK         the application has consumed the setting
 *   HENGE_NOT_FOUND  the setting does not belong to the application
 *   HENGE_INVALID    it does, but the value is invalid; write the error to reason_out */
typedef enum henge_status (*henge_config_take)(void *context, const char *key, const char *value,
                                               char *reason_out, size_t reason_bytes);

/* Like henge_config_load, for an application that keeps its own settings in the same file. Calls
 * `take` with `context` for each setting. One that it consumes never counts as a secret. */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_config_load_with(struct henge_config *config, const char *path, henge_config_take take,
                       void *context, char *reason_out, size_t reason_bytes);

/* Returns the key that most resembles a misspelled one, or NULL if none is close. An exact match
 * is returned as is. Candidates are henge's keys and own_keys, an optional NULL-terminated list
 * of the application's keys. Any thread. [non-blocking] */
HENGE_PUBLIC const char *henge_config_suggest(const char *key, const char *const *own_keys);

/* Applies every HENGE_<KEY> environment variable that names a setting, starting with `preset`,
 * and ignores all others. Returns HENGE_INVALID if some values are invalid; reason_out lists
 * them, and the valid ones are still applied. Any thread, provided that no thread is modifying
 * the environment. [non-blocking, except for key_file] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_config_load_environment(struct henge_config *config, char *reason_out, size_t reason_bytes);

/* Validates the settings individually and against each other. On HENGE_INVALID, reason_out has
 * one line per invalid or missing setting. A node without a cluster key must set `insecure =
 * yes`. To check the settings against the host as well, use henge_node_check. Any thread.
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_config_validate(const struct henge_config *config, char *reason_out, size_t reason_bytes);

/* Returns the IP address of `bind` combined with `port`, for an application that listens next to
 * henge. (henge_node_address is the advertised address, which may belong to another machine.)
 * Returns HENGE_INVALID if `bind` is malformed or cannot be resolved. Any thread. [non-blocking,
 * unless `bind` is a host name] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_config_address(const struct henge_config *config, uint16_t port,
                     struct henge_address *address_out);

/* Parses a duration such as "250ms", "1.5s" or "1m30s". The units are d, h, m (or min), s (or sec)
 * and ms, in decreasing order. Returns HENGE_INVALID if a number has no unit or is not a whole
 * number of milliseconds. Any thread. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_duration_parse(const char *text,
                                                                     uint64_t *ms_out);

/* Describes one setting. The strings are static. */
struct henge_config_key {
    const char *key;         /* "probe.period_ms" */
    const char *value_form;  /* "10..60000", "auto | io_uring | epoll | memory | tcp", ... */
    const char *description; /* what it does, when to change it, and the cost */
};
/* Returns the description at `index`, or NULL past the last one. The order is fixed. Any thread.
 * [wait-free] */
HENGE_PUBLIC const struct henge_config_key *henge_config_describe(size_t index);

/* Returns true if henge_node_reconfigure can change this setting on a running node. Any thread.
 * [wait-free] */
HENGE_PUBLIC bool henge_config_can_change(const char *key);

/* Returns the number of the last line of a config file that sets `key`, or 0 if there is none or
 * the file cannot be read. Any thread. [may block] */
HENGE_PUBLIC unsigned henge_config_find_line(const char *path, const char *key);

/* Formats a setting as text that henge_config_set accepts. A secret yields only "set" or
 * "unset". Returns HENGE_NOT_FOUND for an unknown key and HENGE_FULL if value_bytes is too
 * small. Any thread. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_config_get(const struct henge_config *config,
                                                                 const char *key, char *value_out,
                                                                 size_t value_bytes);

#ifdef __cplusplus
}
#endif
#endif
