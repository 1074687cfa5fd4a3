/* replication/lib/topology/coordinator/decisions/operator_requests.c - validates, queues and plans
 * the changes that an operator asks for. */
#include "replication/lib/topology/coordinator/decisions/operator_requests.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/coordinator/changes/next_ring.h"
#include "replication/lib/topology/coordinator/changes/stages.h"
#include "replication/lib/topology/coordinator/checks/disk_space.h"
#include "replication/lib/topology/coordinator/checks/quorums.h"
#include "replication/lib/topology/coordinator/checks/recovery.h"
#include "replication/lib/topology/coordinator/checks/step_support.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include "replication/lib/topology/coordinator/draft/batch.h"
#include "replication/lib/topology/coordinator/draft/limits.h"
#include "replication/lib/topology/coordinator/failover/liveness.h"
#include "replication/lib/topology/coordinator/rings/ring_pair.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { WEIGHT_MAX = 100, NAMES_BYTES = 2 * HENGE_NAME_BYTES, CHANGES_MAX = 65536 };

/* --- Validation --- */

static bool is_name(const char *text) {
    static const char allowed[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    const size_t size = text == NULL ? 0 : strspn(text, allowed);
    return size > 0 && size < HENGE_NAME_BYTES && text[size] == '\0';
}

static bool names_a_member(unsigned kind) {
    return (change_moves_data(kind) && kind != HENGE_CHANGE_PARTITION) || kind == HENGE_CHANGE_LOST;
}

static const char *change_problem(const struct henge_change *change, size_t count) {
    if ((unsigned)change->kind > HENGE_CHANGE_REBALANCE) {
        return "its kind is unknown";
    }
    if (change->kind == HENGE_CHANGE_INIT && count > 1) {
        return "INIT cannot be combined with other changes";
    }
    if (change->kind == HENGE_CHANGE_REBALANCE && count > 1) {
        return "REBALANCE cannot be combined with other changes";
    }
    const bool names_empty = change->kind == HENGE_CHANGE_LOST && change->name != NULL &&
                             strcmp(change->name, HENGE_EMPTY_MEMBERS) == 0;
    if (names_a_member(change->kind) && !names_empty && !is_name(change->name)) {
        return "a member's name is 1 to 63 letters, digits, dots, underscores or hyphens";
    }
    if (change->kind == HENGE_CHANGE_REPLACE &&
        (!is_name(change->new_name) || strcmp(change->name, change->new_name) == 0)) {
        return "a replacement needs a valid name that differs from the old member's";
    }
    return change->kind == HENGE_CHANGE_WEIGHT && change->weight > WEIGHT_MAX
               ? "a weight is 0 to 100"
               : NULL;
}

enum henge_status request_copy_make(struct memory *memory,
                                    const struct coordinator_changes *changes,
                                    struct request_copy *copy_out,
                                    char reason_out[HENGE_REASON_BYTES]) {
    const size_t count = changes->count;
    if (changes->all == NULL || count == 0 || count > CHANGES_MAX) {
        (void)snprintf(reason_out, HENGE_REASON_BYTES, "a request has 1 to %d changes",
                       CHANGES_MAX);
        return HENGE_INVALID;
    }
    for (size_t i = 0; i < count; i++) {
        const char *problem = change_problem(&changes->all[i], count);
        if (problem != NULL) {
            (void)snprintf(reason_out, HENGE_REASON_BYTES, "change %zu is invalid: %s", i + 1,
                           problem);
            return HENGE_INVALID;
        }
    }
    const size_t bytes = count * (sizeof(struct topology_queued) + NAMES_BYTES);
    struct topology_queued *all = memory_alloc_zeroed(memory, bytes, HENGE_MEMORY_RING);
    if (all == NULL) {
        (void)snprintf(reason_out, HENGE_REASON_BYTES, "out of memory");
        return HENGE_NO_MEMORY;
    }
    for (size_t i = 0; i < count; i++) {
        const struct henge_change *change = &changes->all[i];
        char *names = (char *)(all + count) + i * NAMES_BYTES;
        (void)snprintf(names, HENGE_NAME_BYTES, "%s",
                       names_a_member(change->kind) ? change->name : "");
        (void)snprintf(names + HENGE_NAME_BYTES, HENGE_NAME_BYTES, "%s",
                       change->kind == HENGE_CHANGE_REPLACE ? change->new_name : "");
        all[i] = (struct topology_queued){
            .kind = (uint8_t)change->kind,
            .weight = change->kind == HENGE_CHANGE_WEIGHT ? (uint16_t)change->weight : 0,
            .name = names,
            .new_name = names + HENGE_NAME_BYTES};
    }
    *copy_out = (struct request_copy){
        .batch = {.all = all, .count = (uint32_t)count}, .block = all, .block_bytes = bytes};
    return HENGE_OK;
}

void request_copy_release(struct memory *memory, struct request_copy *copy) {
    memory_release(memory, copy->block, copy->block_bytes, HENGE_MEMORY_RING);
    *copy = (struct request_copy){0};
}

enum henge_status requests_check_base(const struct draft *draft, struct batch batch,
                                      uint64_t if_epoch) {
    const uint64_t epoch = draft->base == NULL ? 0 : draft->base->epoch;
    const bool is_init = batch_has(batch, HENGE_CHANGE_INIT, NULL);
    if (if_epoch != 0 && if_epoch != epoch) {
        return draft_refuse(draft, HENGE_STALE,
                            "the current epoch is %" PRIu64 ", not %" PRIu64
                            "; review the topology and try again",
                            epoch, if_epoch);
    }
    if (is_init && epoch != 0) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "the topology is already initialized, and is at epoch %" PRIu64, epoch);
    }
    if (epoch == 0 && batch_has(batch, HENGE_CHANGE_RECOVER, NULL)) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "this member has no managed topology to recover; run the command on "
                            "one that has. Only a new cluster needs `henge topology init`");
    }
    if (!is_init && epoch == 0) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "the cluster has no managed topology; run `henge topology init` first");
    }
    return HENGE_OK;
}

/* --- The queue --- */

static struct batch queued_batch(const struct topology_record *record, uint32_t first) {
    uint32_t end = first;
    while (end < record->queue_count && record->queue[end].batch == record->queue[first].batch) {
        end++;
    }
    return (struct batch){.all = record->queue + first, .count = end - first};
}

/* Returns HENGE_BUSY if the batch `starts_now` and would not fit, or would leave keys without a
 * quorum. */
static enum henge_status apply_checked(struct draft *draft, struct batch batch, bool starts_now) {
    enum henge_status status = moves_apply(draft, batch);
    status = status == HENGE_OK ? limits_check(draft) : status;
    status =
        status == HENGE_OK && starts_now ? space_check_gainers(draft, SPACE_REQUESTED) : status;
    return status == HENGE_OK && starts_now ? quorums_check_starting(draft) : status;
}

/* Applies a batch atomically. */
static enum henge_status try_batch(struct draft *draft, struct batch batch, bool starts_now) {
    struct draft trial;
    if (!draft_fork(draft, &trial)) {
        return HENGE_NO_MEMORY;
    }
    const enum henge_status status = apply_checked(&trial, batch, starts_now);
    draft_release(&trial);
    return status == HENGE_OK ? moves_apply(draft, batch) : status;
}

enum henge_status requests_dequeue(struct draft *draft) {
    struct topology_record *record = &draft->record;
    for (uint32_t at = 0; at < record->queue_count;) {
        const struct batch batch = queued_batch(record, at);
        const bool is_next = !change_has_next_ring(record) && at == 0;
        if (!is_next && !stages_is_preempted(draft, batch)) {
            at += batch.count;
            continue;
        }
        const enum henge_status status = try_batch(draft, batch, true);
        if (status == HENGE_NO_MEMORY) {
            return status;
        }
        /* A batch that is tried ahead of the queue may fail only because it depends on an earlier
         * one. */
        if (status == HENGE_BUSY || (status != HENGE_OK && !is_next)) {
            at += batch.count;
            continue;
        }
        for (uint32_t i = 0; i < batch.count && status != HENGE_OK; i++) {
            draft_note(draft, "dropped from the queue", queued_label(&batch.all[i]));
        }
        record->queue_count -= batch.count;
        memmove(record->queue + at, record->queue + at + batch.count,
                (record->queue_count - at) * sizeof(*record->queue));
        break;
    }
    return HENGE_OK;
}

static enum henge_status enqueue(struct draft *draft, struct batch batch) {
    struct topology_record *record = &draft->record;
    for (uint32_t i = 0; i < batch.count; i++) {
        if (!change_moves_data(batch.all[i].kind)) {
            continue;
        }
        if (record->queue_count == TOPOLOGY_QUEUE_MAX) {
            return draft_refuse(draft, HENGE_REFUSED,
                                "at most %d changes can be queued; wait for the earlier ones",
                                TOPOLOGY_QUEUE_MAX);
        }
        record->queue[record->queue_count] = batch.all[i];
        record->queue[record->queue_count++].batch = record->epoch;
        draft_note(draft, "queued", queued_label(&batch.all[i]));
    }
    return HENGE_OK;
}

/* --- Plans --- */

/* Like assignment_resolve, but for the end of the whole change instead of its current step. */
static bool resolve_goal(const struct draft *draft, struct topology_record *record_out) {
    *record_out = draft->record;
    return (change_runs_in_steps(&draft->record)
                ? assignment_target(draft, &record_out->tables[HENGE_RING_NEXT])
                : assignment_resolve(draft, record_out)) == HENGE_OK;
}

static void count_moves(struct ring_pair *pair, struct henge_topology_plan *plan) {
    uint8_t is_receiver[(HENGE_NO_SLOT + 1) / 8] = {0};
    struct henge_ring_move move;
    while (henge_ring_diff_next(&pair->moves, &move) == HENGE_OK) {
        const double share =
            move.after == move.until ? 1 : (double)(move.until - move.after) / 0x1p64;
        plan->ranges += move.gained != 0;
        for (uint32_t i = 0; i < move.new_count; i++) {
            const uint16_t slot = move.new_slots[i];
            if ((move.gained >> i & 1) != 0) {
                plan->copies += share;
                plan->receivers += (is_receiver[slot / 8] >> slot % 8 & 1) == 0;
                is_receiver[slot / 8] |= (uint8_t)(1u << slot % 8);
            }
        }
    }
}

static enum henge_status measure(const struct draft *before, const struct topology_record *to,
                                 struct henge_topology_plan *plan) {
    struct ring_pair pair;
    struct topology_record from;
    if (!resolve_goal(before, &from) ||
        !ring_pair_between(&pair, before->situation->survey, &from, HENGE_RING_NEXT, to)) {
        return HENGE_NO_MEMORY;
    }
    count_moves(&pair, plan);
    ring_pair_release(&pair);
    return HENGE_OK;
}

/* An abort that has published a step moves back what earlier steps have moved. */
static enum henge_status measure_abort(const struct draft *draft,
                                       struct henge_topology_plan *plan) {
    struct ring_pair pair;
    struct topology_record goal;
    if (!change_runs_in_steps(&draft->record) || draft_keeps_change(draft)) {
        return HENGE_OK;
    }
    if (!resolve_goal(draft, &goal) || !ring_pair_of(&pair, draft->situation->survey, &goal)) {
        return HENGE_NO_MEMORY;
    }
    count_moves(&pair, plan);
    ring_pair_release(&pair);
    return HENGE_OK;
}

/* Makes the draft look as it will once the change in progress and the queue have run. The table
 * of partitions is planned once for the whole queue, so it is an estimate. */
static enum henge_status fast_forward(struct draft *draft) {
    struct topology_record *record = &draft->record;
    struct topology_record resolved;
    if (!resolve_goal(draft, &resolved)) {
        return HENGE_NO_MEMORY;
    }
    record->tables[HENGE_RING_CURRENT] = record->tables[HENGE_RING_NEXT] =
        resolved.tables[HENGE_RING_NEXT];
    record->steps = (struct topology_steps){0};
    draft->is_forecast = true;
    for (uint32_t at = 0;;) {
        for (uint32_t i = 0; i < record->members_count; i++) {
            member_change_role(&record->members[i], ROLE_SWITCH, 0);
        }
        record->change_epoch = 0;
        if (at == record->queue_count) {
            draft->is_forecast = false;
            return record->is_partitioned && at > 0 ? assignment_settle(draft) : HENGE_OK;
        }
        const struct batch batch = queued_batch(record, at);
        if (try_batch(draft, batch, false) == HENGE_NO_MEMORY) {
            return HENGE_NO_MEMORY;
        }
        at += batch.count;
    }
}

/* Tries the batch on the ring to which it will be applied. Returns HENGE_BUSY as apply_checked
 * does. */
static enum henge_status dry_run(const struct draft *draft, struct batch batch, bool must_wait,
                                 struct henge_topology_plan *plan_out) {
    struct draft before, after;
    if (!draft_fork(draft, &before)) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = HENGE_NO_MEMORY;
    if ((!must_wait || fast_forward(&before) == HENGE_OK) && draft_fork(&before, &after)) {
        status = apply_checked(&after, batch, !must_wait);
        if (status == HENGE_OK && plan_out != NULL) {
            struct topology_record goal;
            status =
                resolve_goal(&after, &goal) ? measure(&before, &goal, plan_out) : HENGE_NO_MEMORY;
        }
        draft_release(&after);
    }
    draft_release(&before);
    return status;
}

/* --- Requests --- */

/* After a fork, members may have used the same epoch numbers for other work. New numbers make them
 * recompute their ranges, and void the progress that they have reported. */
static void recover(struct draft *draft) {
    struct topology_record *record = &draft->record;
    draft->is_recovery = true;
    record->steps.is_paused = false; /* a restored cluster has to settle */
    record->rings_epoch = record->epoch;
    record->change_epoch = change_has_next_ring(record) ? record->epoch : 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (record->members[i].status == TOPOLOGY_CATCHING_UP) {
            member_change_status(&record->members[i], TOPOLOGY_CATCHING_UP, record->epoch, 0);
        }
    }
    draft_note(draft, "recover", NULL);
}

/* Only records the request. automatic_changes.c starts the moves when every owner can take part. */
static enum henge_status request_rebalance(struct draft *draft,
                                           struct henge_topology_plan *plan_out) {
    struct topology_record *record = &draft->record;
    const char *problem = NULL;
    if (!record->is_partitioned) {
        problem =
            "only partitions can be rebalanced; convert the ring with `henge topology partition`";
    } else if (change_is_in_progress(record) || record->queue_count > 0) {
        problem = "a change is in progress or queued; try again when it has ended";
    } else if (record->steps.is_uneven && !record->steps.is_requested) {
        problem =
            "a rebalance is already due; it starts once every owner is up and has the space, and no hold is set";
    } else if (record->tables[HENGE_RING_CURRENT].width < record->replicas) {
        problem = "there is nothing to rebalance, because every member owns all keys";
    }
    if (problem != NULL) {
        return draft_refuse(draft, HENGE_REFUSED, "%s", problem);
    }
    struct henge_topology_plan unreported = {0};
    struct henge_topology_plan *plan = plan_out != NULL ? plan_out : &unreported;
    struct topology_record goal = *record;
    record->steps.is_uneven = record->steps.is_requested = true;
    enum henge_status status = assignment_target(draft, &goal.tables[HENGE_RING_NEXT]);
    status = status == HENGE_OK ? space_check_target(draft, &goal.tables[HENGE_RING_NEXT]) : status;
    status = status == HENGE_OK ? measure(draft, &goal, plan) : status;
    /* Every plan reorders some owners, which by itself would change primaries for no benefit. */
    if (plan->ranges == 0) {
        record->steps = (struct topology_steps){0};
    }
    draft_note(draft, plan->ranges == 0 ? "rebalance unneeded" : "rebalance requested", NULL);
    return status == HENGE_BUSY ? HENGE_REFUSED : status;
}

static enum henge_status apply_control(struct draft *draft, const struct topology_queued *change,
                                       struct henge_topology_plan *plan_out) {
    switch ((enum henge_change_kind)change->kind) {
    case HENGE_CHANGE_ABORT: {
        const enum henge_status status = stages_abort(draft);
        return status == HENGE_OK && plan_out != NULL ? measure_abort(draft, plan_out) : status;
    }
    case HENGE_CHANGE_LOST:
        return liveness_declare_lost(draft, change->name);
    case HENGE_CHANGE_RECOVER:
        recover(draft);
        return HENGE_OK;
    case HENGE_CHANGE_PAUSE:
        stages_pause(draft);
        return HENGE_OK;
    case HENGE_CHANGE_REBALANCE:
        return request_rebalance(draft, plan_out);
    case HENGE_CHANGE_HOLD:
    case HENGE_CHANGE_RELEASE:
        draft->record.is_held = change->kind == HENGE_CHANGE_HOLD;
        draft->record.steps.is_paused &= draft->record.is_held;
        draft_note(draft, draft->record.is_held ? "hold" : "release", NULL);
        return HENGE_OK;
    case HENGE_CHANGE_INIT: /* requests_check_base has refused it */
    case HENGE_CHANGE_JOIN: /* these are for moves_apply */
    case HENGE_CHANGE_DRAIN:
    case HENGE_CHANGE_WEIGHT:
    case HENGE_CHANGE_OUT:
    case HENGE_CHANGE_REPLACE:
    case HENGE_CHANGE_PARTITION:
        break;
    }
    return draft_refuse(draft, HENGE_INVALID, "a change of kind %u is not supported here",
                        (unsigned)change->kind);
}

enum henge_status requests_apply(struct draft *draft, struct batch batch,
                                 struct henge_topology_plan *plan_out) {
    bool has_moves = false;
    const bool has_lost = batch_has(batch, HENGE_CHANGE_LOST, NULL);
    if (has_lost && !batch_has(batch, HENGE_CHANGE_RECOVER, NULL)) {
        liveness_record_restarts(draft);
    }
    for (uint32_t i = 0; i < batch.count; i++) {
        const bool moves = change_moves_data(batch.all[i].kind);
        const enum henge_status status =
            moves ? HENGE_OK : apply_control(draft, &batch.all[i], plan_out);
        if (status != HENGE_OK) {
            return status;
        }
        has_moves |= moves;
    }
    if (batch.count == 1 && batch.all[0].kind == HENGE_CHANGE_RELEASE) {
        draft->kind = TOPOLOGY_EPOCH_RELEASE;
    }
    if (has_lost) {
        liveness_adopt_last_copies(draft);
    }
    const enum henge_status checked = draft->is_recovery ? restore_check_recovery(draft) : HENGE_OK;
    if (checked != HENGE_OK || !has_moves) {
        return checked;
    }
    if (!watches_find_gainers(draft->situation->watches, draft->situation->survey, draft->base)) {
        return HENGE_NO_MEMORY;
    }
    bool must_wait = change_is_in_progress(&draft->record) ? !stages_is_preempted(draft, batch)
                                                           : draft->record.queue_count > 0;
    draft->situation->lacks_space = false;
    enum henge_status status = dry_run(draft, batch, must_wait, plan_out);
    /* Unlike a quorum, space does not return by itself, so the operator should know now. */
    if (status == HENGE_BUSY && draft->situation->lacks_space) {
        return HENGE_REFUSED;
    }
    if (status == HENGE_BUSY) {
        must_wait = true;
        status = dry_run(draft, batch, must_wait, plan_out);
    }
    if (status == HENGE_OK) {
        status = must_wait ? enqueue(draft, batch) : moves_apply(draft, batch);
    }
    return status == HENGE_OK ? stages_publish(draft) : status;
}
