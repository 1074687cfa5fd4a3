/* tree_delivery.c - see tree_delivery.h. */
#include "membership/protocol/dissemination/tree_delivery.h"
#include "base/min_max.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/node_state.h"

enum {
    POLL_REPEATS = 4, /* a BUSY member is asked again after at least this many intervals */
    PATIENCE_REPEATS = 2,
    BACKLOG_FACTOR = 4,
    RELAYED_COPIES = 8,
    SILENT_MEMBERS = 3,
    YIELD_COPIES = 4, /* after which a delegate leaves half of its tokens to others */
    WATCH_COPIES = 5, /* unanswered ones, after which a root gives up on its head */
    STUCK_COPIES = 3, /* relayed ones, after which a head reports that it is stuck */
    /* An origin tries this many heads before it becomes one. The first has had a round trip to
     * answer, so the record is late already, and the others get only a few copies. */
    HEADS_MAX = 3,
    LATER_HEAD_COPIES = 3,
    /* A head tries this many roots that decline, and then one that must not. */
    REFUSALS_MAX = 2
};

bool tree_delivery_add(struct node_state *state, struct tree_job *job, struct tree_piece piece,
                       uint64_t target) {
    struct tree_delivery *delivery =
        memory_alloc(state->memory, sizeof(*delivery), HENGE_MEMORY_MEMBER);
    if (delivery == NULL) {
        job->lacked_memory = true;
        return false;
    }
    *delivery = (struct tree_delivery){.piece = piece,
                                       .key = wire_tree_key(job->request.id, piece.range),
                                       .target = target,
                                       .due_ns = state->now_ns};
    list_insert_last(&job->deliveries, &delivery->link);
    return true;
}

void tree_delivery_add_pieces(struct node_state *state, struct tree_job *job,
                              const struct tree_split *split) {
    for (uint32_t i = 0; i < split->count; i++) {
        (void)tree_delivery_add(state, job, split->pieces[i], split->pieces[i].range.first);
    }
    job->asked += split->count;
}

void tree_delivery_free(struct node_state *state, struct tree_delivery *delivery) {
    list_remove(&delivery->link);
    memory_release(state->memory, delivery, sizeof(*delivery), HENGE_MEMORY_MEMBER);
}

/* Timing. */

static struct tree_lane *lane_of(struct tree_scope scope) {
    return &scope.head->lanes[scope.job->lane];
}

static struct window_limits limits_of(struct tree_scope scope) {
    return tree_lane_limits(lane_of(scope), scope.state);
}

static bool crosses_zones(struct tree_scope scope) {
    return scope.job->kind == JOB_BATCH &&
           lane_of(scope)->zone != member_own(scope.state)->record->zone_number;
}

static uint32_t packet_bytes(const struct tree_job *job) {
    return (uint32_t)job->request.updates_bytes + TREE_OVERHEAD_BYTES;
}

static uint64_t haste_ns(struct tree_scope scope) {
    return send_window_haste_ns(&lane_of(scope)->window, limits_of(scope), packet_bytes(scope.job));
}

static uint64_t sample_of(const struct node_state *state, const struct wire_tree *answer) {
    const uint32_t elapsed_us = tree_stamp_us(state) - answer->stamp_us;
    return (elapsed_us - min_of(answer->held_us, elapsed_us)) * NS_PER_US;
}

void tree_sender_note_answer(struct tree_sender *sender, const struct node_state *state,
                             const struct wire_tree *answer, uint64_t member) {
    const uint32_t slot = tree_live_slot(state, member);
    sender->unanswered = 0;
    if (slot != NO_SLOT && table_is_near(&state->table, slot) &&
        (answer->flags & TREE_RELAYED) == 0) {
        const uint64_t sample_ns = sample_of(state, answer);
        sender->near_ns = min_of(sender->last_ns, sample_ns);
        sender->last_ns = sample_ns;
        sender->answered_ns = state->now_ns;
    }
}

uint64_t tree_sender_near_ns(const struct tree_sender *sender, const struct node_state *state) {
    return state->now_ns - sender->answered_ns < state->settings.probe_period_ns ? sender->near_ns
                                                                                 : 0;
}

/* What the job has measured, unless the network has just been slower than that. */
static uint64_t round_trip_ns(struct tree_scope scope) {
    const uint64_t measured_ns = scope.job->request.round_trip_ms * NS_PER_MS;
    return min_of(max_of(measured_ns, tree_sender_near_ns(scope.sender, scope.state)),
                  scope.state->settings.probe_period_ns);
}

void tree_job_note_round_trip(struct tree_job *job, uint64_t round_trip_ns) {
    const uint64_t ms = min_of((round_trip_ns + NS_PER_MS - 1) / NS_PER_MS, (uint64_t)UINT16_MAX);
    job->request.round_trip_ms = (uint16_t)max_of(ms, (uint64_t)job->request.round_trip_ms);
}

/* A network that is slower than the dissemination bound assumes gets no more copies for that. */
static uint64_t interval_ns(struct tree_scope scope) {
    return max_of(tree_interval_ns(scope.state), tree_repeat_ns(round_trip_ns(scope) / 2));
}

/* The time to allow for an answer. Nothing is bypassed any sooner, or a slow network would multiply
 * the copies. A measurement can shorten the two hops of the bound only within a zone, because the
 * queue of a thin link may have grown since. */
static uint64_t patience_ns(struct tree_scope scope) {
    const uint64_t hop_ns = scope.state->settings.probe_period_ns / HOPS_PER_PERIOD;
    const uint64_t measured_ns = round_trip_ns(scope);
    const uint64_t full_ns = max_of(measured_ns, 2 * hop_ns);
    if (crosses_zones(scope)) {
        return max_of(full_ns, send_window_patience_ns(&lane_of(scope)->window, limits_of(scope),
                                                       packet_bytes(scope.job)));
    }
    return measured_ns == 0 || scope.job->kind == JOB_WATCH
               ? full_ns
               : min_of(full_ns, 2 * measured_ns + PATIENCE_REPEATS * interval_ns(scope));
}

static bool is_overdue(struct tree_scope scope, const struct tree_delivery *delivery) {
    return delivery->silent_ns > patience_ns(scope) + interval_ns(scope);
}

/* The wait after a copy. Within a zone, a request is repeated without regard to the round trip,
 * because the bound has no time for one at each level. But a copy to another zone may be in the
 * queue of a thin link, however short the last round trips were. So the head waits in full, and
 * then backs off exponentially unless its window allows haste. */
static uint64_t wait_ns(struct tree_scope scope, const struct tree_delivery *delivery) {
    if (!crosses_zones(scope)) {
        const bool may_cross = scope.job->kind == JOB_WATCH && delivery->copies == 1;
        return interval_ns(scope) + (may_cross ? patience_ns(scope) : 0);
    }
    const uint64_t full_ns =
        max_of(patience_ns(scope) + interval_ns(scope), delivery->silent_ns / 2);
    return delivery->copies == 1 ? full_ns
                                 : min_of(full_ns, max_of(haste_ns(scope), interval_ns(scope)));
}

/* If several members are silent and none has answered, the cause is probably delay or this node's
 * own link. Quick repeats and bypasses would then only multiply the copies, so the waits double. */
static uint64_t backoff_ns(struct tree_scope scope, const struct tree_delivery *delivery) {
    return scope.sender->unanswered >= SILENT_MEMBERS ? delivery->silent_ns : 0;
}

/* Deliveries. */

static void release_copies(struct tree_scope scope, struct tree_delivery *delivery) {
    if (scope.job->kind == JOB_BATCH) {
        send_window_release(&lane_of(scope)->window, delivery->unanswered_bytes);
    }
    delivery->unanswered_bytes = 0;
}

static void restart_silence(struct tree_scope scope, struct tree_delivery *delivery) {
    release_copies(scope, delivery);
    delivery->silent_ns = 0;
    delivery->copies = 0;
}

void tree_delivery_end(struct tree_scope scope, struct tree_delivery *delivery) {
    release_copies(scope, delivery);
    tree_delivery_free(scope.state, delivery);
}

static bool is_alive(const struct node_state *state, uint64_t name_hash) {
    const uint32_t slot = tree_live_slot(state, name_hash);
    return slot != NO_SLOT && member_at(state, slot)->status == HENGE_ALIVE;
}

/* Returns whether the origin is this node or is live, and still has the submitted record. */
static bool is_current(struct tree_scope scope) {
    const uint32_t slot = table_find(&scope.state->table, scope.job->peer);
    return slot != NO_SLOT && member_at(scope.state, slot)->status < HENGE_DEAD &&
           member_at(scope.state, slot)->record->share == scope.job->request.id;
}

/* Each of the next five functions replaces a target that is of no use (tree.h), and returns false
 * if that ends the delivery. */

static bool steer_submission(struct tree_scope scope, struct tree_delivery *delivery,
                             bool has_failed) {
    struct node_state *state = scope.state;
    has_failed |= delivery->refusals > 0 && delivery->copies == LATER_HEAD_COPIES;
    if (delivery->target != state->name_hash &&
        (has_failed || !is_alive(state, delivery->target))) {
        /* A head declines a record if it has a newer one, which has its own submission. */
        if (delivery->progress == DELIVERY_DECLINED && !is_current(scope)) {
            return false;
        }
        delivery->target = ++delivery->refusals < HEADS_MAX
                               ? tree_pick_head(state, delivery->target)
                               : state->name_hash;
        restart_silence(scope, delivery);
    }
    if (delivery->target != state->name_hash) {
        return true;
    }
    /* The head sends whichever record is in the table by now, so the key must never repeat. */
    (void)tree_head_add(scope.head, state, scope.job->peer,
                        &(struct tree_requester){.key = random_u64(&state->random)});
    return false;
}

static bool steer_batch(struct tree_scope scope, struct tree_delivery *delivery, bool has_failed) {
    if (delivery->copies == 1) {
        lane_of(scope)->silent_root = delivery->target;
    }
    if (has_failed || tree_live_slot(scope.state, delivery->target) == NO_SLOT) {
        delivery->target = tree_pick_root(scope.state, lane_of(scope)->zone, delivery->target);
    }
    if (delivery->relayed_copies == STUCK_COPIES - 1 && has_failed) {
        tree_head_stuck(scope.head, scope.state);
    }
    delivery->refusals += delivery->progress == DELIVERY_DECLINED && !MUTANT(DECLINES_UNCOUNTED);
    if (delivery->refusals == REFUSALS_MAX) {
        delivery->piece.members = 0; /* it may be this node's list that is out of date */
    }
    return delivery->target != NO_TARGET && delivery->refusals <= REFUSALS_MAX;
}

static bool steer_delegate(struct tree_scope scope, const struct tree_delivery *delivery,
                           bool has_failed) {
    if (!has_failed && is_alive(scope.state, delivery->target)) {
        return true;
    }
    struct tree_split split;
    if (tree_split(scope.state, delivery->piece.range, &split)) {
        tree_delivery_add_pieces(scope.state, scope.job, &split);
    } else {
        scope.job->lacked_memory = true;
    }
    return false;
}

/* tree_jobs.c takes over from a head that has missed. */
static bool steer_watch(struct tree_scope scope, const struct tree_delivery *delivery) {
    scope.job->has_missed = delivery->progress == DELIVERY_DECLINED ||
                            delivery->copies == WATCH_COPIES ||
                            tree_live_slot(scope.state, delivery->target) == NO_SLOT;
    return !scope.job->has_missed;
}

static bool steer(struct tree_scope scope, struct tree_delivery *delivery) {
    const bool has_failed = delivery->progress == DELIVERY_DECLINED || is_overdue(scope, delivery);
    if (delivery->relayed_copies == RELAYED_COPIES) {
        scope.job->has_missed = true;
        return false;
    }
    if (scope.job->kind == JOB_SUBMISSION) {
        return steer_submission(scope, delivery, has_failed);
    }
    if (scope.job->kind == JOB_WATCH) {
        return steer_watch(scope, delivery);
    }
    if (scope.job->kind == JOB_BATCH) {
        return steer_batch(scope, delivery, has_failed);
    }
    if (delivery->piece.members > 1) {
        return steer_delegate(scope, delivery, has_failed);
    }
    /* A leaf that declines has the records all the same. */
    return delivery->progress != DELIVERY_DECLINED &&
           tree_live_slot(scope.state, delivery->target) != NO_SLOT;
}

/* As in gossip, a congested zone's budget pays for the repeats that cross to it, and for those
 * within it that exceed the usual number of copies. A direct one that fits a window in which
 * answers are prompt adds no more than a new batch would. */
static bool may_repeat(struct tree_scope scope, const struct tree_delivery *delivery,
                       bool is_relayed) {
    if (!is_relayed && scope.job->kind == JOB_BATCH &&
        send_window_is_clear(&lane_of(scope)->window, limits_of(scope), packet_bytes(scope.job))) {
        return true;
    }
    const uint32_t slot = tree_live_slot(scope.state, delivery->target);
    return slot == NO_SLOT || (!is_relayed && !node_state_is_in_other_zone(scope.state, slot)) ||
           node_state_may_repeat(scope.state, slot,
                                 1 + packet_bytes(scope.job) / BUDGET_QUESTION_BYTES);
}

static bool send_copy(struct tree_scope scope, struct tree_delivery *delivery, uint64_t relay) {
    struct node_state *state = scope.state;
    struct wire_tree request = scope.job->request;
    request.range = delivery->piece.range;
    request.members = (uint16_t)delivery->piece.members;
    if (!token_bucket_take(&scope.sender->packets, state->now_ns) ||
        !tree_request(state, request, delivery->target, relay)) {
        return false;
    }
    if (scope.job->kind == JOB_BATCH) {
        delivery->unanswered_bytes += packet_bytes(scope.job);
        send_window_sent(&lane_of(scope)->window, limits_of(scope), packet_bytes(scope.job),
                         state->now_ns);
    }
    return true;
}

/* A detour (tree_targets.h) crosses a link twice, no window limits it, and its target has probably
 * crashed. So a node makes only one per period, unless their answers arrive promptly, and only for
 * a job's last target. Several silent ones point to crashes, or to a fault of this node's own. */
static uint64_t next_relay(struct tree_scope scope, struct tree_delivery *delivery) {
    struct tree_sender *sender = scope.sender;
    const uint64_t now_ns = scope.state->now_ns, proven = sender->proven_relay;
    const bool is_last = delivery->link.next == delivery->link.previous;
    const struct relay_choice choice = {
        .proven = proven != delivery->tried_relay ? proven : NO_TARGET,
        .turn = delivery->relayed_copies++,
        .may_detour = is_last && (sender->detours > 0 || sender->detour_ns <= now_ns)};
    delivery->tried_relay = proven;
    const uint64_t relay = tree_pick_relay(scope.state, delivery->target, choice);
    if (tree_is_detour(scope.state, delivery->target, relay)) {
        sender->detours -= sender->detours > 0;
        sender->detour_ns = now_ns + scope.state->settings.probe_period_ns;
    }
    return relay;
}

/* Returns false if nothing could be sent. */
static bool send_copies(struct tree_scope scope, struct tree_delivery *delivery) {
    struct node_state *state = scope.state;
    const uint64_t relay = is_overdue(scope, delivery) ? next_relay(scope, delivery) : NO_TARGET;
    const bool is_relayed = relay != NO_TARGET && may_repeat(scope, delivery, true) &&
                            send_copy(scope, delivery, relay);
    /* Further direct copies to the same member would add nothing to the bound. */
    const bool has_space = scope.job->kind == JOB_BATCH
                               ? haste_ns(scope) == 0
                               : delivery->copies < gossip_copies(table_size(&state->table), 1);
    if ((has_space || !is_relayed) && !send_copy(scope, delivery, NO_TARGET) && !is_relayed) {
        return false;
    }
    if (delivery->copies++ == 0) {
        delivery->first_stamp_us = tree_stamp_us(state);
        scope.sender->unanswered++;
    } else if (scope.job->kind == JOB_BATCH &&
               delivery->silent_ns > 2 * patience_ns(scope) + interval_ns(scope)) {
        /* One lost round trip may be chance, and a queue shows in others before it overflows. */
        send_window_timed_out(&lane_of(scope)->window);
    }
    return true;
}

/* The more copies a delegate has sent to a member, the more tokens it leaves to other deliveries.
 * Otherwise its repeats to the dead would hold up those that make good a loss. */
static uint64_t tokens_ready_ns(struct tree_scope scope, const struct tree_delivery *delivery) {
    const struct token_bucket *packets = &scope.sender->packets;
    const uint64_t any_ns =
        token_bucket_has(packets, scope.state->now_ns) ? 0 : token_bucket_ready(packets);
    if (scope.job->kind != JOB_RANGE || delivery->copies == 0) {
        return any_ns;
    }
    const uint64_t usable_ns = packets->burst_ns * YIELD_COPIES / (YIELD_COPIES + delivery->copies);
    return time_later(any_ns, packets->full_ns - min_of(packets->full_ns, usable_ns));
}

bool tree_delivery_step(struct tree_scope scope, struct tree_delivery *delivery) {
    const uint64_t now_ns = scope.state->now_ns;
    const uint64_t ready_ns = tokens_ready_ns(scope, delivery);
    if (ready_ns > now_ns) {
        delivery->due_ns = ready_ns;
        return true;
    }
    if ((delivery->copies > 0 || delivery->was_answered) && !may_repeat(scope, delivery, false)) {
        delivery->due_ns = now_ns + POLL_REPEATS * interval_ns(scope);
        return true;
    }
    /* After a full wait, the earlier copies count as lost. */
    if (delivery->wait_ns > patience_ns(scope)) {
        release_copies(scope, delivery);
    }
    if (!steer(scope, delivery)) {
        return false;
    }
    delivery->progress = DELIVERY_UNANSWERED;
    if (!send_copies(scope, delivery)) {
        delivery->due_ns = now_ns + RETRY_NS;
        return true;
    }
    delivery->wait_ns = max_of(wait_ns(scope, delivery), backoff_ns(scope, delivery));
    delivery->silent_ns += delivery->wait_ns;
    delivery->due_ns =
        now_ns + delivery->wait_ns * (scope.sender->has_backlog ? BACKLOG_FACTOR : 1);
    return true;
}

/* Answers. */

static uint64_t measure(struct tree_scope scope, const struct tree_delivery *delivery,
                        const struct wire_tree *answer) {
    const uint64_t sample_ns = sample_of(scope.state, answer);
    tree_job_note_round_trip(scope.job, sample_ns);
    if (scope.job->kind == JOB_BATCH) {
        struct tree_lane *lane = lane_of(scope);
        const struct window_sample sample = {sample_ns, delivery->unanswered_bytes,
                                             lane->is_behind};
        send_window_answered(&lane->window, limits_of(scope), sample, scope.state->now_ns);
    }
    return sample_ns;
}

bool tree_delivery_answered(struct tree_scope scope, struct tree_delivery *delivery,
                            const struct wire_tree *answer, uint64_t sender) {
    const bool is_relayed = (answer->flags & TREE_RELAYED) != 0;
    const uint64_t member = is_relayed ? answer->peer : sender;
    /* A member that has been replaced can still take over, but its refusal is out of date. */
    if (answer->kind >= TREE_DECLINED && member != delivery->target) {
        return false;
    }
    struct tree_job *job = scope.job;
    const uint64_t sample_ns = measure(scope, delivery, answer);
    if (is_relayed && tree_is_detour(scope.state, member, sender) &&
        sample_ns <= scope.state->settings.probe_period_ns / HOPS_PER_PERIOD) {
        scope.sender->detours = RELAYED_COPIES;
    }
    scope.sender->proven_relay = is_relayed ? sender : scope.sender->proven_relay;
    job->prompt += !delivery->was_answered && answer->stamp_us == delivery->first_stamp_us;
    /* If a second head is stuck too, the zone is unreachable, and more heads would only hinder. */
    if (answer->kind == TREE_DONE || (answer->kind == TREE_STUCK && delivery->refusals > 0)) {
        tree_delivery_end(scope, delivery);
        return list_is_empty(&job->deliveries);
    }
    restart_silence(scope, delivery);
    delivery->was_answered = true;
    delivery->target = member;
    delivery->progress = answer->kind == TREE_BUSY ? DELIVERY_BUSY : DELIVERY_DECLINED;
    /* Lists usually differ only while gossip spreads, so the next root is not asked immediately. */
    const uint64_t poll_ns =
        max_of(POLL_REPEATS * interval_ns(scope), scope.state->now_ns - job->started_ns);
    const uint64_t retry_ns =
        job->kind == JOB_BATCH && !MUTANT(DECLINES_UNCOUNTED) ? interval_ns(scope) : 0;
    delivery->due_ns =
        scope.state->now_ns + (delivery->progress == DELIVERY_BUSY ? poll_ns : retry_ns);
    return true;
}
