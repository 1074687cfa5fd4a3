/* replication/lib/topology/coordinator/changes/suspension.c - undoes a change that leaves keys
 * without a quorum, or for which a receiver has run out of disk space.
 *
 * That is always safe, because every write of the change has reached a majority of the current
 * owners. Unlike an abort, it keeps the intent: members' requests are granted again, and those of
 * an operator return to the queue. They start once quorums_check_starting and space_check_gainers
 * allow it. A hold does not apply, because no current owner loses a range.
 *
 * A change is suspended two seconds after the down mark or the report of a gray failure. Joiners
 * that are down are withdrawn first and, if that is not enough, the rest is undone too. A switch
 * cannot be undone, so new owners that fail in the few seconds before it, too late to be noticed,
 * cost keys their quorum like any others. */
#include "replication/lib/topology/coordinator/changes/suspension.h"
#include "base/clock.h"
#include "replication/lib/topology/coordinator/changes/next_ring.h"
#include "replication/lib/topology/coordinator/changes/stages.h"
#include "replication/lib/topology/coordinator/checks/disk_space.h"
#include "replication/lib/topology/coordinator/checks/quorums.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include "replication/lib/topology/coordinator/draft/batch.h"
#include "replication/lib/topology/coordinator/draft/limits.h"
#include <string.h>

/* Undoing a change discards its progress, so this grace period lets a member restart quickly
 * without triggering that. */
#define GRACE_NS (2 * NS_PER_S)

/* How much is undone. The first scope that passes check_running is used. */
enum scope {
    SCOPE_DOWN_JOINERS = 0,
    SCOPE_ALL_BUT_REPAIRS, /* members that are down are still taken out or replaced */
    SCOPE_ALL
};

/* Returns the member that a replacement pairs with this one, or NULL. */
static const struct topology_member *counterpart_of(const struct topology_record *record,
                                                    const struct topology_member *member) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *other = &record->members[i];
        const struct topology_member *joiner = member->weight == 0 ? member : other;
        const struct topology_member *leaver = member->weight == 0 ? other : member;
        if (joiner->weight == 0 && joiner->next_weight != 0 && leaver->weight != 0 &&
            leaver->next_weight == 0 && strcmp(joiner->token_name, leaver->token_name) == 0) {
            return other;
        }
    }
    return NULL;
}

static bool is_in_scope(enum scope scope, const struct topology_member *member,
                        const struct topology_member *counterpart) {
    const struct topology_member *leaver = member->weight == 0 ? counterpart : member;
    if (scope == SCOPE_DOWN_JOINERS) {
        return leaver == NULL && member->status == TOPOLOGY_DOWN;
    }
    return scope == SCOPE_ALL || leaver == NULL || leaver->next_weight != 0 ||
           leaver->status != TOPOLOGY_DOWN;
}

/* Inserts an operator's change before those that were requested later. */
static void requeue(struct draft *draft, struct topology_queued change, bool has_capacity) {
    struct topology_record *record = &draft->record;
    if (!has_capacity || record->queue_count == TOPOLOGY_QUEUE_MAX) {
        draft_note(draft, "dropped from the queue", queued_label(&change));
        return;
    }
    memmove(record->queue + 1, record->queue, record->queue_count++ * sizeof(*record->queue));
    change.batch = record->epoch;
    record->queue[0] = change;
}

static void undo(struct draft *draft, struct topology_member *member,
                 const struct topology_member *counterpart, bool has_capacity) {
    struct topology_queued change = {.name = member->name, .new_name = ""};
    const bool awaits_removal =
        member_is_lost(member) && member_is_excluded(member); /* the policy repeats that */
    draft_note(draft, "suspended", member->name);
    if (member->weight == 0) {
        member->asked_weight = counterpart == NULL ? 0 : member->asked_weight;
    } else if (counterpart != NULL) {
        change.kind = HENGE_CHANGE_REPLACE;
        change.new_name = counterpart->name;
    } else if (member_is_excluded(member)) {
        change.kind = awaits_removal ? 0 : HENGE_CHANGE_DRAIN;
    } else if (member->next_weight == member->asked_weight) {
        member->asked_weight = member->weight;
    } else if (member->next_weight != 0) {
        change.kind = HENGE_CHANGE_WEIGHT;
        change.weight = member->next_weight;
    }
    if (change_moves_data(change.kind)) {
        requeue(draft, change, has_capacity);
    }
    moves_change_role(draft, member, awaits_removal ? ROLE_REWEIGHT : ROLE_ADMIT, member->weight);
}

static enum henge_status check_running(const struct draft *draft) {
    const enum henge_status status = quorums_check_running(draft);
    return status == HENGE_OK ? space_check_gainers(draft, SPACE_RUNNING) : status;
}

/* Keeps the result only if it passes check_running. Otherwise returns HENGE_BUSY or
 * HENGE_REFUSED. */
static enum henge_status try_scope(struct draft *draft, enum scope scope, bool has_capacity) {
    struct draft trial;
    if (!draft_fork(draft, &trial)) {
        return HENGE_NO_MEMORY;
    }
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        const struct topology_member *member = &draft->record.members[i];
        if (member->weight != member->next_weight) {
            const struct topology_member *counterpart = counterpart_of(&draft->record, member);
            if (is_in_scope(scope, member, counterpart)) {
                undo(&trial, &trial.record.members[i], counterpart, has_capacity);
            }
        }
    }
    /* A record without partitions would lose its key hash. */
    if (scope != SCOPE_DOWN_JOINERS && topology_record_is_converting(&trial.record) &&
        trial.record.hash_id == 0) {
        draft_note(&trial, "suspended", "partition");
        requeue(
            &trial,
            (struct topology_queued){.kind = HENGE_CHANGE_PARTITION, .name = "", .new_name = ""},
            has_capacity);
        assignment_revert(&trial);
        trial.has_moved = true;
    }
    enum henge_status status = has_capacity ? limits_check(&trial) : HENGE_OK;
    if (status == HENGE_OK) {
        status = moves_spare_owners(&trial.record) < 0 ? HENGE_BUSY : check_running(&trial);
    }
    draft_conclude(draft, &trial, status == HENGE_OK);
    return status;
}

bool suspension_is_due(struct policy *policy, const struct draft *draft, bool is_harmful) {
    policy->outage_ns =
        is_harmful ? time_earlier(policy->outage_ns, draft->situation->now_ns) : TIME_NEVER;
    return is_harmful && draft_is_due(draft, policy->outage_ns + GRACE_NS);
}

enum henge_status suspension_advance(struct policy *policy, struct draft *draft) {
    enum henge_status status = check_running(draft);
    if (!suspension_is_due(policy, draft, status == HENGE_BUSY)) {
        return status == HENGE_BUSY ? HENGE_OK : status;
    }
    for (enum scope scope = 0; scope <= SCOPE_ALL && status == HENGE_BUSY; scope++) {
        status = try_scope(draft, scope, true);
        status = status == HENGE_REFUSED ? try_scope(draft, scope, false) : status;
    }
    return status == HENGE_OK ? stages_publish(draft) : status;
}
