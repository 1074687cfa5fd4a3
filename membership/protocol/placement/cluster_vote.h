/* cluster_vote.h - how a node without a topology record chooses a cluster ID.
 *
 * The first record that a node adopts binds it to that cluster permanently, and the member that
 * advertises it may have been started with another cluster's data_dir. The node therefore polls a
 * few random members first, and accepts only the cluster ID that most holders report. Gossip thread
 * only. */
#ifndef MEMBERSHIP_PROTOCOL_PLACEMENT_CLUSTER_VOTE_H
#define MEMBERSHIP_PROTOCOL_PLACEMENT_CLUSTER_VOTE_H

#include "membership/wire/outbox.h"

struct node_state;

enum { VOTERS_ASKED = 5, VOTERS_MAX = 2 * VOTERS_ASKED };

struct cluster_voter {
    uint64_t name_hash;
    uint64_t cluster_id; /* 0 if it has not replied or holds no record */
    struct packet_target target;
    bool is_awaited;
};

/* All zero when no vote is open. */
struct cluster_vote {
    struct cluster_voter voters[VOTERS_MAX];
    uint32_t count;
    bool has_asked;
    uint64_t opened_ns, due_ns;
};

/* Counts what a member has reported. A nonzero cluster ID opens the vote. */
void cluster_vote_note(struct cluster_vote *vote, const struct node_state *state,
                       const struct cluster_voter *voter);
/* True if the vote has just ended with a winner; *winner_out is one of its voters. While the node
 * is joining, it waits briefly for the member list. */
bool cluster_vote_step(struct cluster_vote *vote, struct node_state *state, bool is_joining,
                       struct cluster_voter *winner_out);

static inline uint64_t cluster_vote_deadline(const struct cluster_vote *vote) {
    return vote->count > 0 ? vote->due_ns : UINT64_MAX;
}

#endif
