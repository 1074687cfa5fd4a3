/* membership/rules/limits.h - the limits of gossip and membership, with their reasons. The
 * detector's are in detector/. */
#ifndef MEMBERSHIP_RULES_LIMITS_H
#define MEMBERSHIP_RULES_LIMITS_H

#include "base/clock.h"
#include "henge/config.h"

enum {
    /* Suspicions. One reporter starts a suspicion, and up to three more confirm it (Lifeguard's
     * k). */
    CONFIRMATIONS_MAX = 3,
    REPORTERS_MAX = CONFIRMATIONS_MAX + 1,

    /* Partitions. A reachable member refutes a suspicion or a DEAD within SILENT_PERIODS. After a
     * partition or a restart, all members that are running find each other within
     * SETTLING_PERIODS. */
    SILENT_PERIODS = 2,
    SETTLING_PERIODS = 20,

    /* An unhealthy or isolated node stays out of the ring for at most this long. */
    QUARANTINE_PERIODS = 60,

    /* Gossip. A node sends an update at most TRANSMISSIONS_MAX - 1 times. The computed limit is
     * 20.0 at fanout 16 (dissemination_bound.c). */
    LAMBDA = 4,
    TRANSMISSIONS_MAX = 24,
    REPEAT_WINDOWS = 10, /* before the first retransmission, so that the first wave has finished */
    /* An update that need not reach every member is no longer retransmitted after this many
     * duplicates. */
    FEEDBACK_ENOUGH = 3,
    REPEAT_PACKETS_MAX = 4, /* retransmitted to one peer at a time; beyond that it gets a SYNC */
    FANOUT_MAX = 16,
    MESSAGE_UPDATES_MAX = 60,   /* 24-byte updates that fill the largest message */
    TOMBSTONE_UPDATES_MAX = 16, /* queued updates about members that are not in the table */
    REPLY_PACKETS_PER_S = 1000, /* replies have a separate token bucket */
    REPLY_PACKETS_BURST = 256,

    /* Application broadcasts. A member that sends a burst of BROADCASTS_BURST, and BROADCASTS_PER_S
     * after that, has fewer than half of BROADCASTS_MAX in flight. */
    BROADCAST_BYTES_MAX = 512,
    BROADCASTS_MAX = 64,
    BROADCASTS_PER_S = 8,
    BROADCASTS_BURST = 16,

    /* The tree (tree.h). Its fanout stays below the default of gossip.burst. A request is repeated
     * three times per hop (HOPS_PER_PERIOD), and a head starts a batch half as often. */
    TREE_FANOUT_MAX = 24,
    TREE_REPEATS_PER_HOP = 3,
    TREE_BATCH_REPEATS = 2,
    TREE_ZONES_MAX = 64, /* a cluster with more of them gossips its records */
    TREE_JOBS_MAX = 256, /* in progress; beyond that, a node declines to be a delegate */
    TREE_DELIVERY_PERIODS = 2,

    TOMBSTONES_MAX = 65536,
    TOMBSTONES_FIRST = 4,

    /* Anti-entropy. */
    SYNC_BUCKETS = 64,
    SYNC_PERIODS_RANDOM = 30,
    SYNCS_PER_S = 1,
    SYNCS_BURST = 8,
    SYNC_FULL_MEMBERS = 32,
    RECORDS_DATAGRAMS_MAX = 4,
    /* Records per datagram, at 130 bytes each including their liveness. */
    RECORDS_DATAGRAM_TYPICAL = 10,
    STREAM_PAYLOADS_MAX = 8,  /* snapshots and repairs that are being sent over streams */
    PEER_REPORTS_MAX = 64,    /* peers whose fingerprints count for agreement_permille */
    PEER_REPORT_PERIODS = 10, /* a report older than this does not count */
    /* The largest message: the largest packet of io/, less its encryption overhead. */
    MESSAGE_BYTES_MAX = 1448,
    /* The largest overhead that a message adds around a record, which is that of a JOIN_REPLY. */
    RECORD_MESSAGE_BYTES = 80,

    /* Installed rings: ring_spread.h. */
    RING_TICKS = 6, /* gossip ticks for which a new ring is advertised */
    RING_PERIODS_RANDOM = 10,
    RING_BYTES_MAX = 32 << 20, /* 65534 members with the longest labels take 26 MB */

    /* The mean interval at which an idle node advertises its topology record. */
    TOPOLOGY_IDLE_PERIODS = 2,

    /* Join, leave, healing. */
    SEEDS_MAX = HENGE_SEEDS_MAX,
    JOINS_PER_S = 1000, /* beyond this, a seed redirects to members that may know less */
    JOINS_BURST = 4096,
    /* New members are gossiped up to this burst size and rate. Beyond that they form a join burst
     * (lazy_push.h). The rate falls in proportion once the cluster exceeds JOIN_BURST_CLUSTER. */
    JOIN_BURST_MEMBERS = 32,
    JOIN_BURST_PER_S = 32,
    JOIN_BURST_CLUSTER = 1000,
    /* After a reply in a burst, a joiner contacts only its seeds for this long. */
    JOIN_BURST_SEED_PERIODS = 4,
    /* Join burst timers are multiplied by this while the process is overloaded. */
    OVERLOAD_FACTOR = 8,
    LEAVE_ACKS_WANTED = 3,
    LEAVE_ACKS_MAX = 16,
    FORMER_ADDRESSES_MAX = 64,
    NOTICES_PER_S = 20,
    NOTICES_BURST = 64,
    /* Pending return notices. When more members return together, a new notice replaces a random
     * one. Many other nodes notify the same members then. */
    RETURN_NOTICES_MAX = 256,
    LOSER_NOTIFIERS = 3, /* members cluster-wide that notify a process that it has lost its name */
    CORRECTIONS_MAX = 8, /* peers that reported this node dead and get the refutation directly */
};

#define JOIN_RETRY_NS NS_PER_S
/* The minimum wait after a failed pull. The maximum is four times as long. */
#define JOIN_PULL_RETRY_NS (50 * NS_PER_MS)
#define CONTACT_ALONE_MAX_NS (10 * NS_PER_S)
/* The interval between full table exchanges, in profiles that use them (memberlist's LAN value). */
#define SYNC_FULL_NS (30 * NS_PER_S)
#define STREAM_PAYLOAD_SHARED_NS (5 * NS_PER_S)
#define GENERATION_ADOPT_NS NS_PER_S
#define RETRY_NS (10 * NS_PER_MS) /* after the outbox or the observer's queue was full */
#define GENERATION_AHEAD_MAX_MS (UINT64_C(365) * 24 * 3600 * 1000)

/* The highest liveness or payload version. A node that reaches it starts a new generation. */
#define VERSION_MAX (UINT32_C(1) << 31)

/* The version of a LEFT, the last update of a generation. It is above any version that the detector
 * may have used without gossip knowing, and below VERSION_MAX, the version of an eviction. */
#define VERSION_OF_LEAVE (VERSION_MAX - 1)

/* The dissemination bound assumes one trip through the network and the receiver's queues of a
 * twentieth of the probe period. That gives 50 ms for the LAN preset, 100 ms for WAN and 10 ms
 * within one machine. */
enum { HOPS_PER_PERIOD = 20 };

#define NO_SLOT UINT32_MAX

#endif
