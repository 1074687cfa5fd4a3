/* core/runtime/fault_state.h - the state of core/health/fault_detector.h. Gossip thread. */
#ifndef CORE_RUNTIME_FAULT_STATE_H
#define CORE_RUNTIME_FAULT_STATE_H

#include "core/runtime/evidence.h"
#include "ring/fault_report.h"

/* What the detector knows about one entry of evidence.links. */
struct link_watch {
    uint32_t series;
    uint16_t slot;
    bool is_active;
    bool has_contact; /* another member has answered since the series began */
    bool is_reported;
};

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
    uint64_t operations_ns; /* since when the replica's operations have kept failing; 0: not now */
    struct link_watch links[EVIDENCE_LINKS];
    uint16_t lossy_slots[FAULT_PEERS_MAX]; /* the members behind FAULT_LOSSY_LINKS */
    uint32_t lossy_count;
    struct silent_peer silent;
    struct missed_owner missed[MISSED_OWNERS_MAX];
    struct fault_report report;
    bool is_unpublished; /* the node's metadata has no space for the report */
};

#endif
