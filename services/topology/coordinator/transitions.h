/* services/topology/coordinator/transitions.h - all transitions from one epoch to the next.
 *
 * Transitions edit a draft and know nothing of the store. One that fails leaves a reason in the
 * situation and may have edited the draft, which the caller then discards. */
#ifndef SERVICES_TOPOLOGY_COORDINATOR_TRANSITIONS_H
#define SERVICES_TOPOLOGY_COORDINATOR_TRANSITIONS_H

#include "core/record/quorum.h"
#include "services/topology/coordinator/limits.h"
#include "services/topology/coordinator/space_estimate.h"

/* Requested changes, in the form in which the record queues them. */
struct batch {
    const struct topology_queued *all;
    uint32_t count;
};

/* Returns the name under which the history lists a change. */
static inline const char *queued_label(const struct topology_queued *change) {
    return change->kind == HENGE_CHANGE_PARTITION ? "partition" : change->name;
}

/* --- init.c --- */

/* Makes the first epoch from the current ring. The draft has no base. */
enum henge_status init_compose(struct draft *draft, uint64_t cluster_id, uint32_t replicas);

/* --- conversion.c --- */

/* Refuses a first epoch with this current ring if it does not match the owners' data. */
enum henge_status conversion_check(const struct draft *draft, const struct henge_ring *ring);

/* --- checkpoints.c: the epochs that members have synced. The draft has a base. --- */

/* Adds the members' synced epochs to an epoch that is being issued anyway. A checkpoint gets all of
 * them. */
void checkpoints_carry(struct draft *draft, bool is_checkpoint);
/* The same, but makes a draft without changes a checkpoint if one is due. Call it last. */
void checkpoints_update(struct draft *draft);

/* --- liveness.c: down, catching up and up. Moves no ranges. --- */

void liveness_update(struct draft *draft);
/* Call this before declaring members lost. Without enough witnesses (census.h), their empty disks
 * have not been recorded yet. */
void liveness_record_restarts(struct draft *draft);
/* Call this after declaring members lost. If no owner has data any more, the old records of empty
 * members count as their data. */
void liveness_adopt_last_copies(struct draft *draft);
/* Applies a HENGE_CHANGE_LOST. */
enum henge_status liveness_declare_lost(struct draft *draft, const char *name);

/* --- restore.c --- */

/* Refuses a recovery while most owners of some range run on disks that were rolled back. */
enum henge_status restore_check_recovery(const struct draft *draft);

/* --- moves.c: edits of the next ring --- */

bool change_moves_data(unsigned kind);
/* Applies the batch's joins, drains, weights, outs and replacements, without publishing them. */
enum henge_status moves_apply(struct draft *draft, struct batch batch);
/* Adds a live peer that is in neither ring to the next one. */
void moves_join(struct draft *draft, const struct peer *peer);
/* Calls member_change_role, and notes whether the next ring has to be published. */
void moves_change_role(struct draft *draft, struct topology_member *member, enum role_event event,
                       uint16_t weight);
/* How many members may leave the next ring without leaving too few owners; negative if there are
 * too few already. */
int64_t moves_spare_owners(const struct topology_record *record);
/* Returns whether a member must join before a failed one, or all lost ones, can be taken out. */
bool moves_need_a_joiner(const struct topology_record *record);
/* Copies a peer's zone, region, role and tokens, and its run if the entry has none. */
void member_describe(struct topology_member *member, const struct peer *peer);

/* --- quorums.c: whether the next ring costs keys a quorum that the current ring gives them --- */

/* Returns HENGE_BUSY, with a reason, if the next ring costs keys their quorum. May also return
 * HENGE_NO_MEMORY. */
enum henge_status quorums_check_running(const struct draft *draft);
/* The same, but assumes that members which have recently disrupted a change will do so again. */
enum henge_status quorums_check_starting(const struct draft *draft);
/* Sets an enum owner_state for each member: whether it votes, and whether it can be relied on to
 * keep doing so. They differ only if `is_cautious`, as for quorums_check_starting. */
void quorums_member_states(const struct draft *draft, bool is_cautious, uint8_t *voting_out,
                           uint8_t *reliable_out);
/* Returns a new owner whose absence costs this range its quorum, or HENGE_NO_SLOT. */
uint32_t quorums_find_blocker(const struct topology_record *record, const uint8_t *voting,
                              const uint8_t *reliable, const struct owner_list owners[2]);
/* Returns whether some range has too few witnesses to be copied, and so depends on another owner's
 * disk. Also returns true if out of memory. */
bool quorums_lack_witnesses(const struct draft *draft);

/* Finds a member of the record, or HENGE_NO_SLOT. Returns false if out of memory. */
typedef bool ranges_finder(const struct draft *draft, const struct topology_record *record,
                           const void *input, uint32_t *member_out);
/* Building rings is expensive, and every evaluation repeats the same query. So the result is cached
 * by the rings and the input, which must differ between finders. */
bool ranges_find_cached(const struct draft *draft, const void *input, size_t input_bytes,
                        ranges_finder *find, uint32_t *blocker_out);

/* --- space.c: whether the members have the disk space for the next ring --- */

/* If not, returns HENGE_BUSY, and sets the situation's reason and lacks_space. May also return
 * HENGE_NO_MEMORY. */
enum henge_status space_check_gainers(const struct draft *draft, enum space_check check);
/* The same for a rebalance, which changes no weights. */
enum henge_status space_check_target(const struct draft *draft,
                                     const struct topology_table *target);
/* Reports in the same way that this member lacks the space. */
enum henge_status space_refuse(const struct draft *draft, const struct topology_member *member);

/* --- stages.c: publish, then switch or abort. These need watches_find_gainers. --- */

/* Starts a change, or restarts the one in progress, if the next ring has been edited. */
enum henge_status stages_publish(struct draft *draft);
/* Returns true if the member gains ranges, and has not reported their arrival. */
bool stages_awaits(const struct draft *draft, const struct topology_member *member);
/* Returns true if a joiner, whose `peer` may be NULL, runs in another zone than is recorded. */
bool member_is_in_other_zone(const struct topology_member *member, const struct peer *peer);
/* Ends one member's change, or makes the next ring the current one and ends all. */
void stages_switch_member(struct draft *draft, struct topology_member *member);
void stages_end(struct draft *draft);
/* Returns false while a member has yet to receive its new ranges. */
bool stages_switch(struct draft *draft);
enum henge_status stages_abort(struct draft *draft);
/* Sets the hold. If a change runs in steps, also drops the current one and starts no other. */
void stages_pause(struct draft *draft);
/* Returns true if the change in progress is waiting for a member that is down. */
bool stages_is_stalled(const struct draft *draft);
/* Returns true if the batch need not wait, because it amends the change in progress or, if there is
 * none, overtakes the queued batches that cannot start. */
bool stages_is_preempted(const struct draft *draft, struct batch batch);
/* Forgets former members that are gone. */
void stages_prune(struct draft *draft);

/* --- steps.c: a change of partitions, a few at a time --- */

struct step_choice;

struct step_state {
    bool has_moves;
    bool is_running;             /* some receiver is still copying, and is worth waiting for */
    bool is_blocked, is_harmful; /* some move is; see enum row_outlook */
};

struct step_result {
    bool has_switched; /* some partition */
    bool is_last;      /* the table has reached the target */
};

/* Returns false while a member runs a release without steps, or has turned them off. */
bool steps_are_understood(const struct draft *draft);
/* Returns a member whose release does not even out zones, or NULL. */
const struct peer *steps_find_uneven_planner(const struct draft *draft);
/* Returns true if the draft's change runs in steps, or will once it is published. */
bool steps_are_used(const struct draft *draft);
/* Observes the step in progress, in a draft without edits. Returns false if out of memory. */
bool steps_examine(const struct draft *draft, struct step_state *state_out);
/* Ends that step: switches the partitions that have arrived, and drops the other moves. The caller
 * may then edit the next weights, and must call steps_publish or stages_end. Returns false if out
 * of memory. */
bool steps_switch(struct draft *draft, struct step_result *result_out);
/* A change of members takes the place of a requested rebalance, because it plans a new table. */
void steps_supersede_request(struct topology_record *record);
/* Publishes the next step in place of any other, or ends the change if nothing is left to do but
 * moves that are postponed. */
enum henge_status steps_publish(struct draft *draft, struct step_choice *choice_out);

/* --- requests.c: changes that an operator asks for --- */

/* A validated copy of a caller's changes. */
struct request_copy {
    struct batch batch;
    void *block;
    size_t block_bytes;
};

/* Fails with HENGE_INVALID or HENGE_NO_MEMORY. */
enum henge_status request_copy_make(struct memory *memory,
                                    const struct coordinator_changes *changes,
                                    struct request_copy *copy_out,
                                    char reason_out[HENGE_REASON_BYTES]);
void request_copy_release(struct memory *memory, struct request_copy *copy);
/* `name` may be NULL to match any. */
bool batch_has(struct batch batch, enum henge_change_kind kind, const char *name);

/* Applies or queues a batch; the draft has a base. `plan_out` may be NULL. */
enum henge_status requests_apply(struct draft *draft, struct batch batch,
                                 struct henge_topology_plan *plan_out);
/* Applies the first queued batch that may run, without publishing it, or drops it if it has become
 * impossible. */
enum henge_status requests_dequeue(struct draft *draft);
/* Refuses a request for which the record, which may be NULL, is not the expected one. */
enum henge_status requests_check_base(const struct draft *draft, struct batch batch,
                                      uint64_t if_epoch);

/* --- expiry.c --- */

void expiry_enable_if_wanted(struct draft *draft);

/* --- policy.c: the changes that need no operator --- */

struct policy {
    uint32_t out_after_ms; /* UINT32_MAX: never */
    uint64_t asked_ns;     /* since when members' requests have been waiting, or TIME_NEVER */
    uint64_t outage_ns;    /* since when the change in progress has been harmful, or TIME_NEVER */
};

/* suspension.c: undoes as much of the change in progress as it takes to restore all quorums, and
 * to fit on the disks. The draft needs the capacity to queue a change for every member. */
enum henge_status suspension_advance(struct policy *policy, struct draft *draft);
/* Returns true once the change, or its current step, has been harmful for too long. */
bool suspension_is_due(struct policy *policy, const struct draft *draft, bool is_harmful);

/* Takes the next step, if any, of the change in progress, the queue or the members' requests. */
enum henge_status policy_advance(struct policy *policy, struct draft *draft);

#endif
