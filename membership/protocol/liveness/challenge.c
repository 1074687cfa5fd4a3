/* challenge.c - see challenge.h. */
#include "membership/protocol/liveness/challenge.h"
#include "membership/protocol/exchange/message_io.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"

/* Up to this many members can return without any challenge being left to other nodes. */
enum { RETURNED_UNSHARED = 4 };

void challenges_init(struct challenges *challenges, const struct node_state *state) {
    *challenges = (struct challenges){.by_name = map_of(state->memory, HENGE_MEMORY_MEMBER),
                                      .due_ns = TIME_NEVER};
}

void challenges_deinit(struct challenges *challenges, const struct node_state *state) {
    memory_release(state->memory, challenges->reports,
                   challenges->capacity * sizeof(*challenges->reports), HENGE_MEMORY_MEMBER);
    map_deinit(&challenges->by_name);
    challenges_init(challenges, state);
}

/* Challenges leave half of the bucket to replies, which include this node's own refutations. */
bool challenge_send(struct node_state *state, uint32_t slot, uint32_t version) {
    const struct member *member = member_at(state, slot);
    const struct update suspicion = {
        .name_hash = member->record->name_hash,
        .liveness = {member_generation(member), version, .status = HENGE_SUSPECT}};
    return token_bucket_is_half_full(&state->replies, state->now_ns) &&
           message_send_update_to(state, &suspicion, member) &&
           token_bucket_take(&state->replies, state->now_ns);
}

/* The member's slot, or NO_SLOT if it has refuted the report or is no longer ALIVE anyway. */
static uint32_t subject_of(const struct node_state *state, const struct deferred_report *report) {
    const uint32_t slot = table_find(&state->table, report->name_hash);
    const struct member *member = slot != NO_SLOT ? member_at(state, slot) : NULL;
    return member != NULL && member->status == HENGE_ALIVE &&
                   member_generation(member) == report->generation &&
                   member->version <= report->version
               ? slot
               : NO_SLOT;
}

/* Many nodes may get the same reports. If each challenges in another order, gossip delivers most
 * refutations before they are asked for. */
static uint64_t draw_due_time(const struct challenges *challenges, struct node_state *state) {
    const uint64_t spread_ns = challenges->count * state->replies.interval_ns;
    return state->now_ns + random_below(&state->random, spread_ns);
}

bool challenges_defer(struct challenges *challenges, struct node_state *state,
                      const struct update *update, uint64_t sender) {
    const uint32_t *known = map_find(&challenges->by_name, update->name_hash);
    const uint32_t index = known != NULL ? *known : challenges->count;
    if (known != NULL && subject_of(state, &challenges->reports[index]) != NO_SLOT) {
        return true;
    }
    if (known == NULL) {
        if (!memory_grow_array(state->memory, &challenges->reports, &challenges->capacity, index,
                               TABLE_SLOTS_MAX, sizeof(*challenges->reports),
                               HENGE_MEMORY_MEMBER) ||
            !map_set(&challenges->by_name, update->name_hash, index)) {
            return false;
        }
        challenges->count++;
    }
    challenges->reports[index] = (struct deferred_report){
        .name_hash = update->name_hash,
        .generation = update->liveness.generation,
        .reporter = update->reporters_count > 0 ? update->reporters[0] : sender,
        .due_ns = draw_due_time(challenges, state),
        .version = update->liveness.version};
    challenges->due_ns = time_earlier(challenges->due_ns, challenges->reports[index].due_ns);
    return true;
}

static void drop(struct challenges *challenges, uint32_t index) {
    struct deferred_report *report = &challenges->reports[index];
    (void)map_remove(&challenges->by_name, report->name_hash);
    if (index != --challenges->count) {
        *report = challenges->reports[challenges->count];
        *map_find(&challenges->by_name, report->name_hash) = index;
    }
}

static struct update suspicion_of_report(const struct deferred_report *report) {
    return (struct update){
        .name_hash = report->name_hash,
        .liveness = {report->generation, report->version, .status = HENGE_SUSPECT},
        .reporters_count = 1,
        .reporters = {report->reporter}};
}

/* Each member that has returned hands its table to a few nodes, and one challenge is enough for all
 * of them. So a node's share is inversely proportional to the number of those members. */
static bool leaves_to_others(struct node_state *state, const struct deferred_report *report,
                             uint32_t returned) {
    return report->tries == 0 && returned > RETURNED_UNSHARED &&
           random_below(&state->random, returned) >= RETURNED_UNSHARED;
}

void challenges_step(struct challenges *challenges, struct node_state *state, uint64_t watermark_ns,
                     uint32_t returned,
                     void (*on_unanswered)(void *context, const struct update *suspicion),
                     void *context) {
    if (challenges->due_ns > state->now_ns && !challenges->is_watermark_wanted) {
        return;
    }
    challenges->is_watermark_wanted = false;
    uint64_t due_ns = TIME_NEVER;
    for (uint32_t index = challenges->count; index-- > 0;) {
        struct deferred_report *report = &challenges->reports[index];
        if (report->due_ns > state->now_ns) {
            due_ns = time_earlier(due_ns, report->due_ns);
            continue;
        }
        const uint32_t slot = subject_of(state, report);
        if (slot == NO_SLOT) {
            drop(challenges, index);
        } else if (report->tries == CHALLENGE_TRIES && report->due_ns <= watermark_ns) {
            const struct update suspicion = suspicion_of_report(report);
            drop(challenges, index);
            on_unanswered(context, &suspicion);
        } else if (leaves_to_others(state, report, returned)) {
            report->due_ns = draw_due_time(challenges, state);
            due_ns = time_earlier(due_ns, report->due_ns);
        } else {
            challenges->is_watermark_wanted |= report->tries == CHALLENGE_TRIES;
            if (report->tries < CHALLENGE_TRIES && !node_state_may_repeat(state, slot, 1)) {
                report->due_ns = state->now_ns + suspicion_answer_ns(state);
            } else if (report->tries < CHALLENGE_TRIES &&
                       challenge_send(state, slot, report->version)) {
                report->tries++;
                report->due_ns = state->now_ns + suspicion_answer_ns(state);
            }
            due_ns = time_earlier(due_ns, report->due_ns);
        }
    }
    challenges->due_ns = time_later(due_ns, state->now_ns + RETRY_NS);
    if (challenges->count == 0) {
        challenges_deinit(challenges, state);
    }
}
