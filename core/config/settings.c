/* core/config/settings.c - the table: one row for each setting. See setting.h. */
#include "core/config/setting.h"
#include <stdio.h>
#include <string.h>

#define FIELD(field)                                                                               \
    .offset = offsetof(struct henge_config, field),                                                \
    .bytes = sizeof(((struct henge_config *)0)->field)

/* A setting's default. PRESET gives the protocol defaults for lan, wan and local, which setting
 * `preset` reapplies. */
#define UNSET .text = NULL
#define STRING(string) .text = string
#define ALWAYS(number) .numbers = {number, number, number}
#define PRESET(lan, wan, local) .numbers = {lan, wan, local}, .follows_preset = true
/* Wraps the default of a setting that henge_node_reconfigure can change. Do not use it for settings
 * that all nodes must share, or that size the memory allocated at startup. */
#define CHANGES(default_) default_, .can_change = true

/* The help says what a setting does, then when to raise or lower it and what that costs. `values`
 * is for people, but a choice takes its words from there: "auto | none" are the values 0 and 1. */
#define SETTING(name, field, of_type, values, default_, help)                                      \
    { .shown = {name, values, help}, .type = &type_##of_type, FIELD(field), default_ }
#define NUMBER(name, field, low, high, default_, help)                                             \
    {                                                                                              \
        .shown = {name, #low ".." #high, help}, .type = &type_number, FIELD(field), .min = low,    \
        .max = high, default_                                                                      \
    }
/* A time, counted in `unit` milliseconds. */
#define TIME(name, field, unit, low, high, default_, help)                                         \
    {                                                                                              \
        .shown = {name, #low ".." #high, help}, .type = &type_number, FIELD(field), .min = low,    \
        .max = high, .unit_ms = unit, default_                                                     \
    }

enum { SECOND = 1000, HOUR = 3600 * SECOND };

static const struct setting settings[] = {
    /* First, so that the environment's other settings are applied over its defaults. */
    SETTING("preset", preset, preset, "lan | wan | local", UNSET,
            "Protocol defaults for one data center (lan), several regions (wan) or one "
            "machine (local). wan tolerates higher latency but detects failures later; local "
            "detects them sooner and sends more packets."),

    /* ---- identity and placement ---- */
    SETTING("name", name, name, "1..63 of A-Z a-z 0-9 . _ -", UNSET,
            "Member name, unique in the cluster and stable across restarts. henged defaults "
            "to the host name."),
    SETTING("bind", bind, bind, "address, interface or host name, with optional :PORT",
            STRING("127.0.0.1:7946"),
            "Address to listen on for UDP and TCP, such as 10.0.0.1, eth0 or [::]:7000. The "
            "port defaults to 7946, and 0 picks a free one. The default is reachable only "
            "from this host."),
    SETTING("advertise", advertise, advertise, "like bind, or empty", UNSET,
            "Address at which other members reach this node, if it differs from bind. "
            "Required behind NAT and with a wildcard bind. The port defaults to that of bind."),
    SETTING("networks", networks, networks, "up to 8, such as 10.0.0.0/8, or empty", UNSET,
            "Networks that members may be in. The node neither sends to nor accepts packets "
            "from any other address, whatever a member advertises. Empty allows all."),
    SETTING("join", seeds, seeds, "HOST[:PORT], comma separated, at most 16", CHANGES(UNSET),
            "Seeds used to join the cluster and to heal partitions; two or three stable "
            "members are enough. srv:NAME, file:/PATH and exec:/PATH discover them through "
            "DNS, a file or a program. Repeated values accumulate."),
    SETTING("role", role, label, "0..63 bytes", UNSET,
            "Application-defined role of this node, visible to all members."),
    SETTING("region", region, label, "0..63 bytes", UNSET,
            "Region or data center of this node, visible to all members. Placement ignores it: "
            "replicas are spread by zone alone."),
    SETTING("zone", zone, label, "0..63 bytes", UNSET,
            "Failure domain, such as a rack. Replicas of a key are spread across zones. Zone "
            "names must be unique across regions."),
    SETTING("meta", metadata, metadata, "key=value", UNSET,
            "Metadata visible to all members. Repeated values accumulate, and a repeated key "
            "replaces the earlier value. Keep it small, because every member stores it."),
    NUMBER("weight", weight, 0, 100, ALWAYS(1),
           "Relative share of the keys: weight 2 owns twice as many as weight 1, and 0 owns "
           "none. Raise it on larger machines. It multiplies vnodes, and a change moves "
           "keys."),
    NUMBER("vnodes", vnodes, 1, 1000, ALWAYS(100),
           "Virtual nodes per unit of weight. Raise it for a more even key distribution; "
           "each costs 31 bytes in every ring."),
    SETTING("data_dir", data_dir, path, "path, or empty", UNSET,
            "Existing directory for state that survives a restart: generation, ring tokens, "
            "peers, and any drain or weight change. Without it, a restarted node knows only "
            "its seeds."),

    /* ---- security ---- */
    SETTING("label", label, label, "0..63 bytes", UNSET,
            "Cluster name. Nodes with different labels ignore each other."),
    SETTING("accept_label", accept_label, label, "0..63 bytes", UNSET,
            "A second label to accept, or `none` for nodes without a label. Set it only while "
            "changing the label by rolling restarts. Meanwhile, each received packet is "
            "authenticated twice, and the cluster key cannot be rotated."),
    SETTING("key_file", key_file, key_file, "path", UNSET,
            "File with the cluster key and ring salt, created by `henge keygen`. It is read "
            "as soon as it is set, and must not be accessible to other users."),
    SETTING("key", key, secret, "64 hexadecimal digits", UNSET,
            "The cluster key itself. Prefer key_file, because other users may be able to see "
            "a process's arguments and environment. A config file that sets it must not be "
            "accessible to them."),
    SETTING("ring_salt", ring_salt, secret, "32 hexadecimal digits", UNSET,
            "Secret mixed into every ring token, so that outsiders cannot target one member "
            "with load. Use it together with key; it must be the same on all nodes."),
    SETTING("insecure", insecure, yes_no, "yes | no", ALWAYS(0),
            "Disables encryption and authentication; required to run without a cluster key. "
            "Anyone who can reach the port can then modify the cluster."),
    SETTING("require_replay_protection", require_replay_protection, yes_no, "yes | no", ALWAYS(0),
            "Has no effect, because replay protection is always required."),
    SETTING("rejoin_after_eviction", rejoin_after_eviction, yes_no, "yes | no", CHANGES(ALWAYS(0)),
            "A running node that is evicted rejoins automatically and logs who evicted it. "
            "Enable it so that no member can keep a healthy one out; to remove a node, you "
            "must then stop it or make it leave."),
    SETTING("verify_verdicts", verify_verdicts, yes_no, "yes | no", CHANGES(ALWAYS(0)),
            "Treats another member's claim that a live member is dead or evicted as a "
            "suspicion, which can be refuted. Enable it to guard against malicious members; "
            "some failures are then detected later."),
    SETTING("verify_members", verify_members, yes_no, "yes | no", ALWAYS(0),
            "Confirms deaths and record updates with the member concerned. Enable it to guard "
            "against a stolen cluster key (see SECURITY.md); failures and updates then "
            "propagate more slowly. Implies verify_verdicts and rejoin_after_eviction."),
    SETTING("exchange_keys", exchange_keys, yes_no, "yes | no", ALWAYS(1),
            "Propagates cluster key changes between members. Disable it so that a stolen key "
            "cannot be used to read or replace the others; each rotation step must then be "
            "run on every node."),

    /* ---- runtime ---- */
    SETTING("transport", transport, choice, "auto | io_uring | epoll | memory | tcp",
            ALWAYS(HENGE_TRANSPORT_AUTO),
            "I/O backend. auto uses io_uring if the kernel supports it, and epoll otherwise. "
            "Use tcp, on every node, where UDP is unavailable. memory connects only nodes "
            "within one process. Messengers use epoll instead of io_uring, as does auto with "
            "threads = 0, under Valgrind, or in a build without liburing."),
    NUMBER("threads", threads, 0, 3, ALWAYS(3),
           "Threads for I/O, gossip and failure detection. Raise it to keep probes on time "
           "under heavy gossip; 1 causes the fewest wakeups. 0 is for applications that call "
           "henge_runtime_poll."),
    SETTING("affinity", affinity, affinity, "auto | none | CPU list, one per thread",
            STRING("auto"),
            "CPUs for the I/O, gossip and detector threads, in that order. auto pins all "
            "threads to one CPU if there are fewer than four, and avoids the CPUs of pinned "
            "threads if the caller is one; none leaves scheduling to the kernel."),
    NUMBER("realtime_priority", realtime_priority, 0, 99, ALWAYS(0),
           "Real-time priority of henge's threads; 0 disables it. Set it to 1 if saturated "
           "CPUs delay probes. A packet flood can then starve other work. Requires "
           "CAP_SYS_NICE or LimitRTPRIO."),
    NUMBER("nodes_max", nodes_max, 1, 16384, ALWAYS(16),
           "Maximum number of nodes in one runtime. Raise it to host many nodes in one "
           "process; above 64 it also allocates more receive buffers."),
    NUMBER("members_max", members_max, 2, 65534, ALWAYS(8192),
           "Capacity of the member table. Set it to twice the planned cluster size on all "
           "nodes, because a full table rejects members that others accept. Raising it "
           "raises the bound on memory use."),
    NUMBER("readers_max", readers_max, 1, 65534, ALWAYS(320),
           "Maximum number of reader handles across all nodes of the runtime. Raise it if "
           "more threads look up keys, since each needs its own; every handle costs a little "
           "memory."),
    {.shown = {"receive_buffers", "64..32768, a power of two",
               "Datagrams buffered in this process, with a minimum of 16 for each of nodes_max. "
               "Raise it if bursts are dropped; each buffer costs memory."},
     .type = &type_power_of_two,
     FIELD(receive_buffers),
     .min = 64,
     .max = 32768,
     ALWAYS(1024)},
    NUMBER("live_views_max", live_views_max, 2, 64, ALWAYS(8),
           "Memory for views, as a number of views of the largest possible size. Far more views of "
           "typical size fit. Once pins and stalled readers hold all of it, no new view is "
           "published. Raise it if views_blocked is reported; that raises the memory bound."),
    {.shown = {"random_seed", "0..18446744073709551615",
               "Makes random choices reproducible, for tests. 0 seeds from the operating system."},
     .type = &type_number,
     FIELD(random_seed),
     .max = UINT64_MAX},

    /* ---- the protocol ---- */
    SETTING("profile", profile, choice, "henge | lifeguard | classic", ALWAYS(HENGE_PROFILE_HENGE),
            "Protocol variant: henge, Lifeguard or classic SWIM. Change it only for "
            "comparisons, and use the same on all nodes."),
    TIME("probe.period_ms", probe_period_ms, 1, 10, 60000, PRESET(1000, 2000, 200),
         "Interval between failure detector probes. Lower it to detect failures sooner; "
         "packet rate and CPU use grow in proportion."),
    TIME("probe.timeout_min_ms", probe_timeout_min_ms, 1, 1, 60000, PRESET(50, 200, 20),
         "Lower bound of the adaptive timeout for a direct probe. Raise it if hosts pause "
         "briefly; indirect probes then start later."),
    TIME("probe.timeout_max_ms", probe_timeout_max_ms, 1, 1, 60000, PRESET(500, 2000, 100),
         "Upper bound of the adaptive timeout for a direct probe, at most probe.period_ms. "
         "Raise it for high-latency links; less of the period then remains for indirect "
         "probes."),
    NUMBER("probe.indirect", probe_indirect, 0, 8, PRESET(3, 3, 3),
           "Number of members asked to probe an unresponsive peer. Raise it to reduce false "
           "positives on lossy links; each failed probe then costs more packets."),
    NUMBER("probe.skipped_periods", probe_skipped_periods, 0, 3, PRESET(0, 0, 0),
           "Idle periods after each probe. Raise it when thousands of nodes share a few "
           "CPUs; each one delays failure detection by one period on average."),
    SETTING("probe.reachability", probe_reachability, yes_no, "yes | no", CHANGES(ALWAYS(1)),
            "Routes around live owners that do not answer this node directly, and warns about "
            "them. Turn it off if the network passes the application's port between some members "
            "but not henge's; requests across a broken link then keep failing."),
    NUMBER("suspicion.max_factor", suspicion_max_factor, 1, 20, CHANGES(PRESET(6, 6, 6)),
           "Timeout of an unconfirmed suspicion, as a multiple of the minimum. Raise it so "
           "that one faulty node causes fewer false positives; failures that few members "
           "observe are then declared later."),
    TIME("suspicion.tolerance_ms", suspicion_tolerance_ms, 1, 0, 600000, CHANGES(ALWAYS(0)),
         "How long a member may stall without being declared dead; three probe periods are always "
         "tolerated. Raise it on all nodes if processes pause for longer. A failed host is then "
         "declared dead later, and a member with heavy packet loss stays in the ring. "
         "ring.policy = storage makes the default 20000."),
    NUMBER("gossip.fanout", gossip_fanout, 1, 16, CHANGES(PRESET(4, 4, 4)),
           "Number of members that receive each round of gossip. Raise it to spread joins, "
           "suspicions and deaths faster, at the cost of more packets. New metadata normally goes "
           "down a tree instead."),
    TIME("gossip.tick_ms", gossip_tick_ms, 1, 10, 60000, CHANGES(PRESET(200, 500, 50)),
         "Interval between retransmissions of gossip. Lower it to recover from packet "
         "loss sooner; bursts of changes then cost more packets."),
    TIME("gossip.window_ms", gossip_window_ms, 1, 0, 1000, CHANGES(PRESET(5, 5, 5)),
         "Time for which new gossip waits to be batched. Raise it to send "
         "fewer packets; every hop is delayed by as much."),
    NUMBER("gossip.packets_per_s", gossip_packets_per_s, 1, 100000,
           CHANGES(PRESET(1000, 1000, 1000)),
           "Limit on this node's sustained gossip packet rate. Raise it if changes occur "
           "faster than they spread, at the cost of bandwidth; lower it to protect a slow "
           "link."),
    NUMBER("gossip.burst", gossip_burst, 1, 1024, CHANGES(PRESET(32, 32, 32)),
           "Gossip packets that may be sent back to back before gossip.packets_per_s "
           "applies. Lower it if switches drop bursts; large batches of updates then spread "
           "more slowly. Below 25, new metadata is gossiped instead of going down a tree, which "
           "takes five times the packets."),
    NUMBER("datagram_bytes", datagram_bytes, 576, 1452, PRESET(1400, 1400, 1400),
           "Maximum UDP payload. Lower it where tunnels reduce the MTU, because fragments "
           "are often lost; this costs more packets and leaves less space for metadata."),
    TIME("tombstone.hours", tombstone_hours, HOUR, 1, 8760, CHANGES(PRESET(24, 24, 24)),
         "How long dead and departed members are remembered, so that stale updates cannot "
         "resurrect them. Raise it above the longest expected partition or pause; each "
         "tombstone costs a little memory."),
    TIME("dead_shown_s", dead_shown_s, SECOND, 1, 86400, CHANGES(PRESET(120, 120, 120)),
         "How long DEAD and LEFT members remain in listings. Raise it to give operators "
         "more time to see them; they occupy the member table meanwhile."),
    SETTING("ring.policy", ring_policy, choice, "cache | storage",
            CHANGES(ALWAYS(HENGE_RING_POLICY_CACHE)),
            "When a failed member loses its keys in gossip mode. Use storage, on all nodes, if "
            "moving keys means copying data: it tolerates stalls of 20 s, and only a majority "
            "removes a dead member, after ten minutes. Keys have fewer live replicas meanwhile."),
    TIME("ring.removal_delay_ms", ring_removal_delay_ms, 1, 0, 86400000, CHANGES(PRESET(0, 0, 0)),
         "How long a DEAD member keeps its ranges, so that it can return and catch up in "
         "place. Raise it above the duration of a reboot, on all nodes, to avoid moving "
         "data; its ranges have one fewer live replica meanwhile. Does not apply to a "
         "graceful leave. ring.policy = storage makes the default 600000."),
    TIME(
        "ring.forget_dead_ms", ring_forget_dead_ms, 1, 0, 2592000000, CHANGES(ALWAYS(0)),
        "How long a dead owner counts toward the majority; 0 means until it is replaced or "
        "evicted. Set it on all nodes of a cache, for example to 10m, so that the cluster recovers "
        "without an operator after losing half of its servers. Both sides of a longer partition "
        "then have a majority. Ignored with ring.policy = storage, a removal delay, "
        "ring.await_data or transfers."),
    TIME("ring.rejoin_hold_ms", ring_rejoin_hold_ms, 1, 0, 600000,
         CHANGES(PRESET(5000, 5000, 5000)),
         "How long a member that was wrongly declared DEAD and removed from the ring stays "
         "JOINING; doubles with each recurrence. Raise it if links flap; such members then "
         "regain their keys later. 0 disables it, and is the default with ring.policy = storage."),
    SETTING("ring.roles", ring_roles, roles, "up to 4 roles, comma separated", UNSET,
            "Roles that each get a dedicated ring of their members, in addition to the ring "
            "of all members. Each ring costs memory and build time."),
    NUMBER("ring.token_choices", ring_token_choices, 0, 16, PRESET(0, 0, 0),
           "Candidate positions that a joining member evaluates for each virtual node. Raise "
           "it for a more even key distribution; joining then takes longer. 0 means 16 in gossip "
           "mode with ring.policy = storage, ring.await_data, an unused data_dir and transfers "
           "that were created empty, and otherwise 1."),
    SETTING("ring.even_zones", ring_even_zones, yes_no, "yes | no", ALWAYS(0),
            "Spreads the owners of a key evenly over the zones of a token ring. Enable it in a new "
            "cluster with more replicas than zones. Nodes whose values differ cannot join each "
            "other, and it is fixed once a managed topology exists."),
    SETTING("ring.await_data", ring_await_data, yes_no, "yes | no", ALWAYS(0),
            "The node owns no keys until the application has fetched their data or the node "
            "is activated. Enable it for applications that store data."),
    SETTING("transfers.mb_per_s", transfers_mb_per_s, rate, "unlimited | paused | 1..1000000",
            CHANGES(ALWAYS(0)),
            "Limit on the data that this member receives when keys move, and on the data that it "
            "sends, in megabytes per second for each store. Lower it if copying slows requests "
            "down; joins and drains then take longer, and lost copies are restored later. Applies "
            "to applications that use henge's copier."),
    NUMBER("ring.placement_version", ring_placement_version, 0, 1000000000, ALWAYS(0),
           "With ring.policy = storage, a restarted member keeps its zone, region, vnodes and "
           "ring.even_zones, and refuses another ring_salt. Raise this number to adopt the "
           "configured values at the next start. That moves keys; see 'henge ring plan'."),
    SETTING("ring.compact", ring_compact, yes_no, "yes | no", ALWAYS(0),
            "Builds rings without lookup tables. Enable it if lookups are rare: rings take a "
            "third of the memory, and lookups take ten times as long."),
    NUMBER("ring.points_max", ring_points_max, 1000, 16777216, ALWAYS(16777216),
           "Maximum number of virtual nodes across all members; above it, the ring stops "
           "updating. Lower it, on all nodes, to bound the memory that other members can "
           "make this node use."),
    NUMBER(
        "ring.installed_bytes_max", ring_installed_bytes_max, 1024, 33554432, ALWAYS(33554432),
        "Maximum size of an installed ring, in which each member takes 10 bytes plus its "
        "strings. Lower it, on all nodes, to bound memory; larger rings are rejected. "
        "It also limits the record of a managed topology, which needs 2 KB plus about 100 bytes per member."),
    SETTING("view_file", view_file, path, "path, or empty", UNSET,
            "File in which the node publishes its view, preferably on a tmpfs. Set it so that "
            "other processes on this host can route without being members; it costs one thread."),
    TIME("publish.window_ms", publish_window_ms, 1, 0, 60000, CHANGES(PRESET(250, 250, 250)),
         "How long membership changes are batched before a new ring is built. Raise it to "
         "build fewer rings; readers then see changes later."),
    TIME("publish.window_max_ms", publish_window_max_ms, 1, 0, 60000,
         CHANGES(PRESET(2000, 2000, 2000)),
         "Maximum time that a change waits for a new ring during continuous churn. Raise "
         "it if every ring change moves data; the ring then lags further behind "
         "membership. A failure or a heal that is still in progress can take longer."),

    /* ---- gray failures ---- */
    NUMBER("health.slow_percent", health_slow_percent, 0, 100, CHANGES(ALWAYS(50)),
           "Share of its keys that this node keeps while it reports itself as slow. Lower it "
           "to shed more load, at the cost of moving keys. 0 removes it from the ring; 100 "
           "moves nothing."),
    NUMBER("health.failing_percent", health_failing_percent, 0, 100, CHANGES(ALWAYS(0)),
           "Share of its keys that this node keeps while it reports itself as failing. Raise "
           "it to move fewer keys, at the cost of more requests to a failing node. 0 removes "
           "it from the ring."),
    NUMBER("health.members_percent", health_members_percent, 0, 50, CHANGES(ALWAYS(25)),
           "Maximum share of members that may shed keys concurrently because they are "
           "degraded; one always may. Raise it if the healthy members can absorb more load."),
    TIME("health.slow_ms", health_slow_ms, 1, 0, 60000, PRESET(100, 1000, 100),
         "Probe latency above which this node considers a member slow; a member that many "
         "consider slow is reported. A replica keeps its primaries while its delay is below this. "
         "Raise it above the longest normal round trip; milder "
         "slowdowns then go unnoticed. 0 disables the report."),
    SETTING("health.serving", health_serving, yes_no, "yes | no", ALWAYS(1),
            "Whether this node accepts requests from the start. Turn it off if data must be "
            "loaded first. The node then owns its keys, but routes skip it until the application "
            "or 'henge set-serving yes' reports that it is ready."),
    TIME("health.stall_ms", health_stall_ms, 1, 0, 600000, ALWAYS(0),
         "How long a watchdog of the application may see no progress before routes skip this "
         "node. Set it above the longest normal pause, and to at least 2000 with a replica; "
         "requests go to a hung application for that long. 0 turns it off."),
    TIME("health.dead_warning_s", health_dead_warning_s, SECOND, 0, 2592000, CHANGES(ALWAYS(3600)),
         "How long a dead member raises members_down if it owned no keys or has been replaced. "
         "Lower it if such members come and go routinely; their crashes are then easier to miss. "
         "0 warns until the member is evicted."),

    /* ---- managed topology ---- */
    SETTING(
        "topology.store", topology_store, store_url, "URL, none, or empty", UNSET,
        "Compare-and-swap store of a managed topology: etcd://HOST:PORT[,...][/KEY], etcds:// "
        "for TLS, kubernetes:///[NAMESPACE/]NAME or file:///PATH. Set it on at least three "
        "members, and none on every other member that owns keys. henged stores no data, so give it weight 0 in a cluster that does."),
    SETTING("topology.ca_file", topology_ca_file, path, "path, or empty", UNSET,
            "CA certificates that verify the topology store. Set it if they are not those of the "
            "system or of the pod's service account."),
    SETTING("topology.cert_file", topology_cert_file, path, "path, or empty", UNSET,
            "Client certificate for the topology store, in PEM format."),
    SETTING("topology.key_file", topology_key_file, path, "path, or empty", UNSET,
            "Private key of topology.cert_file. It must not be accessible to other users."),
    SETTING("topology.password_file", topology_password_file, path, "path, or empty", UNSET,
            "File with USER:PASSWORD for etcd, or with a bearer token for Kubernetes. It must "
            "not be accessible to other users."),
    TIME("topology.out_after_s", topology_out_after_s, SECOND, 0, 2592000, ALWAYS(600),
         "How long a member may be down before its ranges are re-replicated. Keep it above the "
         "duration of a reboot; its ranges have one fewer live replica meanwhile. 0 waits for "
         "`henge topology out`."),
    NUMBER("topology.replicas", topology_replicas, 1, 8, ALWAYS(3),
           "Owners per key, fixed when the topology is initialized. Raise it to 5 to tolerate two "
           "failures per key, at the cost of more copies and larger quorums. In gossip mode, "
           "ring.policy = storage assumes at most this many."),
    SETTING("topology.placement", topology_placement, choice, "ring | partitions", UNSET,
            "How keys are assigned to members, chosen when the topology is initialized. Use "
            "partitions for a new cluster: the load is more even, and each member shares keys with "
            "fewer others."),
    SETTING("topology.steps", topology_steps, yes_no, "yes | no", ALWAYS(1),
            "Moves partitions in small steps, if all live members allow it. With no, a joiner owns "
            "nothing until its change ends, so an abort is always immediate, but a restart repeats "
            "the whole copy and repairs wait for the change."),
    SETTING("topology.reuse_names", topology_reuse_names, yes_no, "yes | no", ALWAYS(0),
            "Lets a member that was drained, taken out or replaced join again without `henge "
            "topology in`, if it starts with an empty data_dir. Set it on the members that have "
            "the topology store's URL if new members get the names of old ones, as in a "
            "StatefulSet."),
    NUMBER("topology.init_members", topology_init_members, 0, 65534, ALWAYS(0),
           "Initializes a new topology, or a new store with transfers, once it has this many "
           "members. Set it on all members to the number of servers that you start with, and "
           "remove it afterwards, because that many empty servers would begin a second cluster. "
           "0 waits for `henge topology init` or `henge init`."),
    TIME("topology.stall_ms", topology_stall_ms, 1, 0, 600000, ALWAYS(3000),
         "How long the application, its disk or a connection may make no progress before this "
         "member reports a fault and primaries move; at least 2000 applies. Raise it above the "
         "longest normal pause, at the cost of slower failover. Replicas probe a peer that has "
         "been silent for a thirtieth of it. 0 turns the detection off."),
    TIME("topology.lease_ms", topology_lease_ms, 1, 0, 1000, ALWAYS(0),
         "Duration of read leases, with which a replicated store's primary reads without a round "
         "trip. Use 100, or at least four round-trip times; a failover takes at least this long. A "
         "frozen clock can then cause a stale read. 0 turns leases off."),
};

enum { SETTINGS_COUNT = sizeof(settings) / sizeof(settings[0]) };

static_assert(sizeof(enum henge_preset) == sizeof(uint32_t), "choices are 32-bit fields");
static_assert(sizeof(enum henge_transport) == sizeof(uint32_t), "choices are 32-bit fields");
static_assert(sizeof(enum henge_profile) == sizeof(uint32_t), "choices are 32-bit fields");
static_assert(sizeof(enum henge_ring_policy) == sizeof(uint32_t), "choices are 32-bit fields");
static_assert(sizeof(enum henge_placement) == sizeof(uint32_t), "choices are 32-bit fields");

const struct setting *setting_at(size_t index) {
    return index < SETTINGS_COUNT ? &settings[index] : NULL;
}

const struct setting *setting_find(const char *typed) {
    char folded[CONFIG_KEY_BYTES];
    typed_key_fold(typed, folded);
    for (size_t i = 0; i < SETTINGS_COUNT; i++) {
        if (typed_is_word(folded, settings[i].shown.key)) {
            return &settings[i];
        }
    }
    return NULL;
}

static bool parse_typed(struct henge_config *config, const struct setting *setting, char *typed,
                        struct report *report) {
    char *value = typed_trim(typed);
    if (typed_is_pasted(value)) {
        report_add(report, "%s: the value " TYPED_PASTED, setting->shown.key);
        return false;
    }
    if (!setting->type->parses_quotes) {
        value = typed_unquote(value);
    }
    if (value == NULL) { /* the value is not shown: it may be a secret */
        report_add(report, "%s: the value has no closing quote", setting->shown.key);
        return false;
    }
    return setting->type->parse(config, setting, value, report);
}

bool setting_parse(struct henge_config *config, const struct setting *setting, const char *value,
                   struct report *report) {
    if (setting->offset + setting->bytes > config->size_bytes) {
        report_add(report, "%s: the application was built before this setting existed; rebuild it",
                   setting->shown.key);
        return false;
    }
    char typed[CONFIG_VALUE_BYTES];
    const size_t bytes = strlen(value);
    if (bytes >= sizeof(typed)) {
        report_add(report, "%s: the value is too long (%zu bytes)", setting->shown.key, bytes);
        return false;
    }
    memcpy(typed, value, bytes + 1);
    const bool is_good = parse_typed(config, setting, typed, report);
    explicit_bzero(typed, bytes); /* it may be a key */
    return is_good;
}

/* ---- defaults ---- */

void config_apply_preset(struct henge_config *config, enum henge_preset preset) {
    /* An unknown preset gets the defaults of lan, and henge_config_validate refuses it. */
    const size_t column = (uint32_t)preset < PRESETS_COUNT ? (size_t)preset : HENGE_PRESET_LAN;
    for (size_t i = 0; i < SETTINGS_COUNT; i++) {
        if (settings[i].follows_preset) {
            setting_put_number(config, &settings[i], settings[i].numbers[column]);
        }
    }
    config->preset = preset;
}

void config_defaults(struct henge_config *config, enum henge_preset preset) {
    memset(config, 0, sizeof(*config));
    config->size_bytes = sizeof(*config);
    for (size_t i = 0; i < SETTINGS_COUNT; i++) {
        const struct setting *setting = &settings[i];
        if (setting->text != NULL) {
            snprintf((char *)config + setting->offset, setting->bytes, "%s", setting->text);
        } else if (setting->numbers[0] != 0) {
            setting_put_number(config, setting, setting->numbers[0]);
        }
    }
    config_apply_preset(config, preset);
}
