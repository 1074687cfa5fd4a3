/* membership/detector/detector_types.h - the settings, peers, observer and counters of a detector.
 * The functions are in detector.h. */
#ifndef MEMBERSHIP_DETECTOR_DETECTOR_TYPES_H
#define MEMBERSHIP_DETECTOR_DETECTOR_TYPES_H

#include "henge/address.h"
#include "membership/rules/profile.h"
#include <stdint.h>

struct detector_settings {
    const struct profile *profile; /* NULL selects profile_henge */
    uint64_t name_hash;            /* of this node */
    uint32_t zone;                 /* as in struct detector_peer */
    uint64_t generation;
    uint64_t period_ns;
    uint64_t timeout_min_ns, timeout_max_ns;
    uint64_t slow_ns;  /* for the owner: the threshold for a slow round trip; 0 disables it */
    uint32_t indirect; /* indirect probers to ask when a peer does not reply */
    uint32_t skipped_periods; /* idle periods after each probe */
    uint32_t peers_max;       /* the highest slot number */
    uint32_t slots_expected;  /* slots to preallocate, or 0 if unknown */
    uint64_t random_seed;
};

struct detector_peer {
    struct henge_address address;
    uint32_t zone; /* a hash of its name */
    uint64_t name_hash;
    uint64_t generation;
    uint32_t version;
    uint8_t status;       /* ALIVE and SUSPECT peers are probed, DEAD ones pinged occasionally */
    bool is_path_tracked; /* see paths.h */
};

/* Detector reports. The first three concern one incarnation of the peer in `slot`. */
enum report_kind {
    /* `flag` is set if the peer sends messages but has been failing every probe (reachability.h),
     * and is_port_closed if its host reports that no process is listening. */
    REPORT_PROBE_FAILED,
    REPORT_PEER_ALIVE, /* with a higher generation or version than gossip knows */
    REPORT_NOT_ME,     /* another incarnation answered at the peer's address */
    REPORT_SELF_VERSION,
    REPORT_PAUSED, /* this node was paused for time_ns */
    /* `number` of the last 8 periodic probes have failed. Used to detect isolation. */
    REPORT_PROBES,
    /* `flag` is set if pings reach this node at its advertised address, and clear if none do
     * although other messages arrive. */
    REPORT_REACHABLE,
    /* detector_peer_set ran out of memory, so all peers must be set again. */
    REPORT_PEERS_WANTED,
    /* `flag` is set if probes are answered over streams but no member replies by datagram. */
    REPORT_UDP_BLOCKED,
    /* `number` has the enum path_flags of this generation of the peer in `slot`. `flag` is set
     * if poor local health has made the periodic probes rare. */
    REPORT_PATH,
    REPORT_LINK, /* `number` has the enum link_findings about this node */

    /* The remaining reports may be dropped. */

    /* The peer in `slot`, or an unknown one if that is 0, considers this node dead. Gossip delivers
     * the same information. */
    REPORT_DECLARED_DEAD,
    /* The round-trip time to this peer, `number` ms, is steady but too long for the settings. */
    REPORT_PEER_FAR,
    REPORT_PEER_SLOW, /* the peer replied late (slow_reports.h) */
    /* The fingerprint of the peer's member table. time_ns is its age, and `number` has enum
     * peer_mismatch flags. */
    REPORT_PEER_FINGERPRINT,
    /* This incarnation has failed a check (detector_check_silence). Messages that arrived before
     * time_ns may have been in flight when the check started, so they are no sign of life. */
    REPORT_PEER_SILENT,
    REPORT_PEER_STREAMED, /* the peer has answered a probe only over a stream */
    /* A process has pinged this node over a stream, although its generation is unknown or, with
     * `flag`, this node's probes fail to reach it. `slot` is that of its name or 0, and `number`
     * has the low bits of its name hash. */
    REPORT_UNEXPECTED_PING,
    REPORT_CONGESTED,  /* answers from the zone of the peer in `slot` are late */
    REPORT_ANSWER_LATE /* some answer was late; at most once per period */
};

enum path_flags {
    PATH_UNREACHABLE = 1, /* the peer does not answer this node directly */
    PATH_BROKEN = 2       /* in addition, other members are known to reach it */
};

/* See link_quality.c. */
enum link_findings {
    LINK_LOSSY = 1,        /* the first ping of most probes is lost */
    LINK_STREAMED = 2,     /* in addition, nearly all of those succeed only over a stream */
    LINK_DECLARED_DEAD = 4 /* most members consider this node dead, and cannot reach it */
};

enum peer_mismatch { MISMATCH_RING = 1, MISMATCH_SETTINGS = 2 };

struct detector_report {
    uint8_t kind; /* enum report_kind */
    bool flag;
    bool is_port_closed;
    uint32_t slot;
    uint32_t version;
    uint32_t number;
    uint64_t generation;
    uint64_t fingerprint;
    uint64_t time_ns;
};

struct detector_observer {
    void *context;
    /* Returns false if the queue is full. A later step retries, unless the report may be
     * dropped. */
    bool (*on_report)(void *context, const struct detector_report *report);
    /* A message has arrived directly from a peer. Updates the arrays that readers see. rtt_us is
     * the smoothed round-trip time, or 0 if this message gave no measurement. */
    void (*on_contact)(void *context, uint32_t slot, uint64_t now_ns, uint32_t rtt_us);
    /* A probe's round-trip time was measured. May be NULL. */
    void (*on_round_trip)(void *context, uint32_t slot, uint64_t round_trip_ns);
};

/* All fields must be uint64_t, for core/node/counters.h. */
struct detector_counters {
    uint64_t malformed, misdirected, unknown_type;
    uint64_t probes_sent, probes_failed, probes_indirect;
    uint64_t acks_sent, nacks_received, refutations, pauses, relays_dropped;
    uint64_t refused, strains;
    uint64_t probes_streamed; /* answered only over a stream, so the path is losing datagrams */
    uint64_t hinted_sent, hinted_failed; /* probes after detector_hint */
    uint64_t verifications_sent, verifications_failed;
    /* Not started: no free probe, poor local health, or no longer needed. */
    uint64_t verifications_dropped;
    uint64_t probes_abandoned; /* ended without a result, because this node may be at fault */
    uint64_t answers_late;     /* replies that match no outstanding request */
    uint64_t relays_unknown;   /* requests to probe a peer that this node does not know */
    uint64_t peers_refused;    /* out of memory, or slot > peers_max */
    uint64_t path_pings;       /* messages sent only to test direct paths (paths.h) */
    uint64_t health;           /* 0 (healthy) to 8 */
    uint64_t keeps_pausing;    /* 1: pauses often abandon its probes, so it may miss a failure */
};

/* Who gave a hint (detector_hint): one of henge's own services, or the application. */
enum hint_source { HINT_FROM_SERVICE, HINT_FROM_APPLICATION, HINT_SOURCES };

#endif
