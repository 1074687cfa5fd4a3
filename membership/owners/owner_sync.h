/* owner_sync.h - makes all nodes list the same dead owners (dead_owners.h).
 *
 * Anti-entropy compares live members only. So a COMPARE, which follows any mismatch of rings, also
 * carries a digest of the dead owners, and a node pulls the table of a peer whose digest differs.
 * It asks for that comparison after it has started or been absent.
 *
 * A peer that lacks an owner may never have known it, or may have forgotten it after an eviction.
 * So each list has an age: the time since it was last known to be the majority's.
 *
 *     The peer's list is    This node
 *     as old, or unrelated  adds the peer's owners to its own
 *     newer                 copies it, and drops the owners that it has forgotten
 *     older                 merges only what concerns its own owners
 *
 * A list is the majority's once its node has settled in a majority or has matched such a list, and
 * until the majority is lost. A new cluster first waits for the removal delay. One node can thus
 * restore the list of a cluster that has restarted blank, but an old data_dir cannot bring back the
 * members that the cluster has dropped since. Wall clocks date the saved lists, and tell a new
 * owner from a forgotten one. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_OWNER_SYNC_H
#define MEMBERSHIP_OWNERS_OWNER_SYNC_H

#include "membership/protocol/dissemination/comparison.h"
#include "membership/protocol/exchange/pull.h"
#include "membership/state/node_state.h"

struct owner_pull;

struct owner_sync {
    uint64_t due_ns;         /* of the next comparison that it asks for, or TIME_NEVER */
    uint64_t next_pull_ns;   /* the earliest time for another pull */
    struct owner_pull *pull; /* NULL unless one is in progress */
};

void owner_sync_deinit(struct owner_sync *sync, const struct node_state *state);
/* Compares lists with random peers from this time on, until one exchange has succeeded. */
static inline void owner_sync_want(struct owner_sync *sync, uint64_t due_ns) {
    sync->due_ns = due_ns;
}

/* Updates owner_list.authority_ns. `majority_ns` is as for owner_removals_step. */
void owner_sync_follow_majority(struct owner_list *list, const struct node_state *state,
                                uint64_t majority_ns, uint64_t delay_ns);
/* The member in `slot` has sent a COMPARE. */
void owner_sync_compared(struct owner_sync *sync, struct owner_list *list, struct node_state *state,
                         struct pulls *pulls, uint32_t slot, const struct compared *compared);
/* Call this for each update from a peer's table. Returns false if it must not be merged. */
bool owner_sync_receive(struct owner_sync *sync, const struct node_state *state,
                        const struct pulls *pulls, const struct update *update,
                        const struct incoming_message *incoming);

/* Removes the listed owner in this slot from the table. */
typedef void owner_drop_function(void *context, uint32_t slot);

void owner_sync_step(struct owner_sync *sync, struct owner_list *list, struct node_state *state,
                     const struct pulls *pulls, const struct comparison *comparison,
                     owner_drop_function *drop, void *context);
uint64_t owner_sync_deadline(const struct owner_sync *sync, const struct node_state *state,
                             const struct pulls *pulls);

#endif
