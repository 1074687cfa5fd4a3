/* henge/stats.h - metrics of a node and its runtime.
 *
 *     struct henge_stats stats = {.size_bytes = sizeof(stats)};
 *     if (henge_stats_get(node, &stats) == HENGE_OK) {
 *         printf("%u members are alive\n", stats.members_alive);
 *     }
 *
 * Any thread may read the stats, without blocking other threads. Each field is valid on its own,
 * but the struct as a whole is not an atomic snapshot. */
#ifndef HENGE_STATS_H
#define HENGE_STATS_H

#include <henge/node.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Upper bounds of the histogram buckets, from 0.1 ms to 10 s. */
#define HENGE_DURATION_BOUNDS_US                                                                   \
    100, 250, 500, 1000, 2500, 5000, 10000, 25000, 50000, 100000, 250000, 500000, 1000000,         \
        2500000, 5000000, 10000000
enum { HENGE_DURATION_BUCKETS = 17 }; /* the last bucket has no upper bound */

/* A latency histogram. Each sample is counted only in the first bucket whose bound it does not
 * exceed, so the counts are not cumulative. */
struct henge_durations {
    uint64_t counts[HENGE_DURATION_BUCKETS];
    uint64_t sum_ns;
};

/* Counters start at 0 when the node or the runtime is created. */
struct henge_stats {
    size_t size_bytes; /* set by the caller */

    /* Node: membership and convergence. */
    uint64_t view_number;
    uint64_t ring_version;
    uint64_t ring_fingerprint;
    uint64_t view_fingerprint;
    uint32_t members_alive, members_suspect, members_dead, members_left;
    uint32_t agreement_permille; /* share of recently heard peers with the same members and ring */
    uint32_t health;             /* local health score: 0 (good) .. 8 */
    uint64_t generation;
    uint32_t version;
    uint32_t is_joined;         /* 1: has joined, or knows other members; 0 until a first join has
                                   the member list, and after a leave, eviction or name conflict */
    uint32_t is_partitioned;    /* 1: the condition isolated or no_majority is active */
    uint32_t has_name_conflict; /* 1: permanently stopped, because another process has its name */

    /* Node: packets. */
    uint64_t packets_received, packets_sent, bytes_received, bytes_sent;
    uint64_t packets_forged;         /* failed authentication: wrong key or label, or corrupt */
    uint64_t packets_malformed;      /* authenticated, but not a valid message */
    uint64_t packets_unknown;        /* from a newer version; skipped in whole or in part */
    uint64_t packets_misdirected;    /* addressed to another generation or another node */
    uint64_t packets_dropped_quota;  /* the gossip or detector role had no receive buffers left */
    uint64_t packets_dropped_send;   /* no buffer, socket full, or destination outside `networks` */
    uint64_t packets_dropped_kernel; /* the socket's receive queue was full */
    uint64_t streams_opened, streams_accepted, streams_failed;

    /* Node: failure detection and gossip. */
    uint64_t probes_sent, probes_failed, probes_indirect, acks_sent, nacks_received;
    uint64_t accusations;     /* suspicions raised by this node */
    uint64_t verdicts;        /* members that this node declared DEAD */
    uint64_t refutations;     /* suspicions that this node refuted by raising its version */
    uint64_t pauses;          /* times this node detected that it had been paused */
    uint64_t strains;         /* times this node was lagging, flooded or dropping packets */
    uint64_t probes_streamed; /* answered only over a stream: that path loses datagrams */
    uint64_t probes_refused;  /* port closed, so indirect probing started immediately */
    uint64_t relays_dropped;  /* indirect probe requests dropped as excessive or too late */
    uint64_t gossip_updates_sent, gossip_updates_received, gossip_updates_news;
    uint64_t syncs_started, syncs_records_received; /* anti-entropy exchanges */
    uint64_t updates_refused; /* would have exceeded the member table or metadata limit */
    uint64_t evictions;       /* evictions requested on this node */
    uint64_t leaves_refused;  /* leave reports that lacked proof from the member itself */
    uint64_t members_refused; /* the member table was full: raise members_max on every node */
    uint64_t rings_put_off;   /* ring builds deferred for other nodes in this process */
    uint64_t rings_refused;   /* ring builds skipped because ring.points_max was exceeded */
    uint64_t events_lost;     /* dropped because a subscription's queue was full */

    /* Runtime. */
    uint64_t views_published, views_reclaimed, views_delayed; /* delayed: see henge_view_pin */
    uint64_t oldest_section_ms;     /* age of the oldest section that holds a replaced view */
    char oldest_section_reader[32]; /* its reader's name; "(pinned)" if a pin holds the view */
    uint64_t memory_bytes[8];       /* indexed by enum henge_memory_tag */
    uint64_t receive_stalls;        /* times no receive buffer was available */
    uint64_t streams_refused;       /* too many streams were open */
    uint64_t turns_io, turns_gossip, turns_detector; /* event loop iterations */
    uint64_t wakes;                                  /* system calls that woke a sleeping thread */

    /* Node, continued. A library that predates a field reports it as 0. */
    uint32_t is_ring_pending;        /* 1: the ring lags a membership change; see henge/reader.h */
    uint32_t is_evicted;             /* 1: evicted by an operator and not yet told to rejoin */
    uint64_t ring_installed_version; /* version of the installed ring, or 0 if there is none */
    uint64_t round_trips;            /* number of probe round trips measured */
    uint64_t round_trips_us;         /* their total; divide the two deltas for an interval's mean */
    struct henge_durations round_trip;
    /* Time from a change until this node and a peer that it hears from agree on the members,
     * accurate to 1 ms. */
    struct henge_durations convergence;
    /* Time from a membership change until readers can see it, and until the ring reflects it.
     * Changes that are published together count as one sample, measured from the first. */
    struct henge_durations members_publication, ring_publication;
    /* packets_forged, broken down by reason: */
    uint64_t packets_refused_foreign;   /* not a henge packet */
    uint64_t packets_refused_format;    /* unknown packet format */
    uint64_t packets_refused_plaintext; /* the sender has no cluster key */
    uint64_t packets_refused_encrypted; /* this node has no cluster key */
    uint64_t packets_refused_key;       /* the sender uses a different cluster key */
    uint64_t packets_refused_tag;       /* different label, or corrupt */
    uint64_t packets_refused_network;   /* source outside `networks`; not in packets_forged */
    /* Authenticated packets: */
    uint64_t packets_refused_replay;      /* a duplicate, or too old */
    uint64_t packets_refused_old_version; /* they lack replay protection */
    uint64_t packets_unprotected;         /* always 0 */
    uint64_t packets_challenged; /* named no receiver (such as a JOIN), so was challenged */
    /* Members that are dead and have neither returned nor been evicted. Unlike members_dead, this
     * includes those that views no longer list. Exported as henge_members_dead. */
    uint64_t members_down;
    uint64_t name_challenges; /* messages from another process that claims this node's name */

    /* A managed topology (henge/topology.h). The last four need a struct henge_topology. */
    uint64_t topology_epoch; /* 0: gossip mode */
    uint64_t topology_members, topology_members_down, topology_members_catching_up;
    uint64_t topology_changes_pending; /* in progress or queued */
    uint64_t topology_is_held;
    uint64_t topology_progress_percent;   /* of the change in progress */
    uint64_t topology_store_health;       /* enum henge_store_health */
    uint64_t topology_members_unrecorded; /* as in struct henge_topology_status */
    uint64_t topology_unavailable_ppm;    /* keys without a usable primary or quorum */

    /* The node's replica, sampled once a second: see struct henge_replica_stats. */
    uint64_t replica_shards; /* 0: it has none */
    uint64_t replica_operations_done, replica_operations_not_executed;
    uint64_t replica_operations_in_doubt, replica_operations_rejected;
    uint64_t replica_operations_forwarded, replica_write_rounds, replica_read_rounds;
    uint64_t replica_barrier_rounds, replica_rounds_failed, replica_writes_missed, replica_syncs;
    uint64_t replica_sync_ms, replica_storage_errors, replica_fetches_running;
    uint64_t replica_records_fetched, replica_stream_bytes_sent, replica_stream_bytes_received;
    uint64_t replica_stream_bytes_per_s, replica_repair_passes, replica_repair_failures;
    uint64_t replica_records_repaired, replica_tombstones_collected, replica_memory_bytes;
    uint64_t replica_leased_reads;
    uint64_t replica_damage_reports, replica_ranges_damaged, replica_ranges_unrecoverable;
    uint64_t replica_records_verified;
    /* As in struct henge_space; 0 if unknown. */
    uint64_t replica_disk_capacity_bytes, replica_disk_free_bytes, replica_stored_bytes;
    uint64_t replica_storages_unverified;
    uint64_t replica_clock_offset_ms;
    uint64_t replica_keys_unsettled, replica_drops_pending, replica_scans_pending;
    uint64_t replica_garbage_lag_ms, replica_shards_limiting_writes, replica_tombstone_wait_ms;
    uint64_t members_not_serving, is_serving; /* see henge_node_set_serving */
    uint64_t replica_peer_lag_seconds;
    uint64_t topology_lag_seconds, topology_lag_keys; /* of this member; see henge_roster_member */
    /* The transfers of the whole cluster (henge/transfers.h). If no live member has any,
     * transfers_members is 0, and the other fields have no meaning. */
    uint64_t transfers_members, transfers_members_incomplete;
    uint64_t transfers_progress_percent, transfers_is_blocked;
    /* The dead holder if they are blocked, and otherwise the owner that has the least of its data,
     * or "". It is for display only, since it can be garbled while it changes. */
    char transfers_waiting_for[HENGE_NAME_BYTES];

    uint64_t replies_refused; /* calls of henge_reply and its variants that returned HENGE_FULL */

    /* The pages that this node's copiers (henge/copier.h) have moved. The rate is of both
     * directions, over the last second. */
    uint64_t transfers_received_bytes, transfers_sent_bytes, transfers_bytes_per_s;
    uint64_t transfers_is_paused;
};

/* Fills in as many fields as fit in stats_out->size_bytes, and zeroes any that this library does
 * not know. Returns HENGE_INVALID if size_bytes is not set. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_stats_get(const struct henge_node *node,
                                                                struct henge_stats *stats_out);

enum henge_metric_type {
    HENGE_METRIC_COUNTER,
    HENGE_METRIC_GAUGE,
    HENGE_METRIC_FLAG,     /* 0 or 1: a gauge in Prometheus, a boolean in JSON */
    HENGE_METRIC_HISTOGRAM /* the field is a struct henge_durations */
};

/* Describes one metric, so that an application can export the stats to any monitoring system. The
 * library owns the struct, and later versions may append fields to it. */
struct henge_metric {
    const char *name;     /* in henge_stats_prometheus, or NULL if it does not appear there */
    const char *json_key; /* in `henge info --json`, or NULL if it does not appear there */
    const char *help;
    const char *label;       /* a label in addition to "node", or NULL */
    const char *label_value; /* consecutive metrics with the same name differ in this value */
    enum henge_metric_type type;
    uint16_t offset, bytes; /* the field of struct henge_stats; 0 bytes: it has none */
};

/* Returns the metric at `index`, or NULL past the last one. Any thread. [wait-free] */
HENGE_PUBLIC const struct henge_metric *henge_metric_at(size_t index);

/* Returns the value of the metric's field, in the unit of that field. Returns 0 for a histogram,
 * and for a field that lies beyond stats->size_bytes. Any thread. [wait-free] */
HENGE_PUBLIC uint64_t henge_metric_value(const struct henge_metric *metric,
                                         const struct henge_stats *stats);

/* Formats the stats as a NUL-terminated string in the Prometheus text exposition format (0.0.4),
 * and sets *bytes_out to its length without the NUL. Metric names start with henge_, and counter
 * names end in _total. Values that cannot be meaningfully summed or averaged are omitted.
 *
 * A 64 KiB buffer holds everything. A smaller one omits what does not fit, starting with
 * henge_transfers_*, henge_replica_* and the inactive conditions; 36 KiB holds all the rest.
 * Returns HENGE_FULL if not even the basic metrics, which need at most 16 KiB, fit.
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_stats_prometheus(const struct henge_node *node, char *text_out, size_t text_bytes,
                       size_t *bytes_out);

#ifdef __cplusplus
}
#endif
#endif
