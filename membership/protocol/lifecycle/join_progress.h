/* join_progress.h - tracks whether a joining node still lacks members of a cluster that it has
 * reached.
 *
 * Knowing a seed is not the same as having joined: the member list may be stuck behind a closed TCP
 * port, or on a path that drops large packets. The list is complete when a whole table has been
 * applied, or when anti-entropy has made this node's table equal to a member's. Gossip thread
 * only. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_JOIN_PROGRESS_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_JOIN_PROGRESS_H

#include "henge/address.h"
#include <stdint.h>

struct node_state;

enum {
    JOIN_STALLED_PERIODS = 10,
    /* Older evidence is ignored, since the cluster may have shrunk or gone. Longer than a stalled
     * pull. */
    JOIN_EVIDENCE_S = 45
};

struct join_progress {
    uint64_t since_ns, heard_ns, expected_ns;
    struct henge_address source;
    uint16_t expected; /* the cluster size according to a seed, or 0 if unknown */
    bool is_incomplete;
};

/* Call this when a seed with this many members has admitted the node without sending all of
 * them. */
void join_progress_admitted(struct join_progress *progress, const struct node_state *state,
                            const struct henge_address *seed, uint32_t members);
/* Call this when a member has sent something other than a reply to the join, before applying the
 * message. */
void join_progress_contacted(struct join_progress *progress, const struct node_state *state,
                             const struct henge_address *member);
/* The cluster size according to a recent reply, or 0 if there is none. */
uint32_t join_progress_expected(const struct join_progress *progress,
                                const struct node_state *state);
/* True unless a seed has recently reported more members than the table holds. */
bool join_progress_has_enough(const struct join_progress *progress, const struct node_state *state);
bool join_progress_is_incomplete(const struct join_progress *progress,
                                 const struct node_state *state);
/* True if members have been missing for longer than a normal join takes. */
bool join_progress_is_stalled(const struct join_progress *progress, const struct node_state *state);

#endif
