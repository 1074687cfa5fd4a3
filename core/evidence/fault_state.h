/* core/evidence/fault_state.h - the state of core/managed/faults/fault_detector.h. Gossip
 * thread. */
#ifndef CORE_EVIDENCE_FAULT_STATE_H
#define CORE_EVIDENCE_FAULT_STATE_H

#include "core/evidence/evidence.h"
#include "membership/state/record.h"
#include "core/managed/record/fault_report.h"

#define FAULT_SAMPLE_NS (250 * NS_PER_MS) /* the interval while a fault is suspected */
#define TOPOLOGY_POLL_NS NS_PER_S         /* how often a topology asks to be polled */

/* The last REPORT_PEER_SILENT, while it still applies. */
struct silent_peer {
    uint32_t slot; /* 0: none */
    uint32_t version;
    uint64_t generation;
    uint64_t since_ns; /* any later message is a sign of life */
    uint64_t failed_ns;
    bool is_reported;
};

/* An owner that pings this node, although this node cannot probe it. */
struct missed_owner {
    uint64_t name_hash; /* 0: none */
    uint64_t generation;
    uint64_t first_ns, last_ns; /* of its pings */
};
enum { MISSED_OWNERS_MAX = 2 }; /* enough to show that this node is at fault */

struct fault_detector {
    uint64_t sampled_ns;
    uint64_t due_ns;     /* of a sample before the next tick of the conditions; 0: none */
    uint64_t resumed_ns; /* when the gossip thread itself last ran again after a pause */
    uint32_t punctual_polls;
    uint64_t oldest_epoch,
        oldest_ns;          /* of the views that are held, and since when it is outdated */
    uint64_t many_links_ns; /* until when FAULT_MANY_LINKS applies */
    uint64_t absences;      /* membership_absences at the last sample */
    uint64_t operations_ns; /* since when the replica's operations have kept failing; 0: not now */
    /* When has_contact in the link table was last cleared, and last cleared before an answer. */
    uint64_t cleared_ns, contact_ns;
    struct fault_report failing, lagging; /* the links that the last sample found worth reporting */
    uint32_t lossy_peers[FAULT_PEERS_MAX]; /* the IDs behind FAULT_LOSSY_LINKS */
    uint32_t lossy_count;
    bool has_reported_links;    /* some member may be reporting links */
    bool has_partitioned_links; /* some have SYMPTOM_PARTITIONED */
    uint32_t new_suspect;       /* the slot of the last one whose zone is unchecked; 0: none */
    uint64_t zone_check_ns;     /* when the next check of a zone may start */
    struct silent_peer silent;
    struct missed_owner missed[MISSED_OWNERS_MAX];
    struct fault_report report;
    bool is_unpublished; /* the node's metadata has no space for the report */
};

/* core/health/serving.h */
struct serving {
    /* The reasons for not serving. */
    bool is_starting;  /* health.serving = no, and nothing has been reported since */
    bool is_withdrawn; /* by the application or the operator */
    bool is_check_failing;
    bool is_stalled;

    uint64_t check_expiry_ns; /* of a check that has passed, or TIME_NEVER */
    uint64_t sample_ns;       /* when the watchdogs are sampled next; TIME_NEVER: they are not */
};

static inline struct fault_report fault_report_of(const struct record *record) {
    return fault_report_read(record_metadata_get(record, FAULT_REPORT_KEY));
}

#endif
