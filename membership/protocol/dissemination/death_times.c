/* death_times.c - see death_times.h. */
#include "membership/protocol/dissemination/death_times.h"
#include "membership/protocol/exchange/snapshot.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"
#include "membership/state/suspicion.h"

static bool are_needed(const struct node_state *state) {
    return state->settings.removal_delay_ns > 0 && !node_state_keeps_dead_owners(state);
}

/* Ages are withheld for half of the tries only, because all members may be catching up. */
static void tries_set(struct death_times *times, struct node_state *state, uint32_t tries) {
    times->tries_left = (uint8_t)tries;
    state->withholds_ages = tries > DEATH_TIMES_TRIES / 2;
}

void death_times_want(struct death_times *times, struct node_state *state, uint64_t source_name,
                      uint64_t delay_ns) {
    if (!are_needed(state)) {
        return;
    }
    if (times->tries_left == 0) {
        times->due_ns = state->now_ns + delay_ns;
    }
    times->source_name = source_name;
    tries_set(times, state, DEATH_TIMES_TRIES);
    times->is_unsettled = true; /* so that a second member confirms the first answer */
}

static bool is_join_table(const struct node_state *state, const struct pulls *pulls,
                          const struct incoming_message *incoming) {
    return incoming->header.type == MESSAGE_JOIN_REPLY ||
           pull_is_answer(pulls, state, PULL_FOR_JOIN, incoming);
}

/* True if this generation started early enough to have seen a death that this node has not. */
static bool is_senior(const struct node_state *state, uint64_t generation) {
    return generation + suspicion_min_ns(state) / NS_PER_MS < member_generation(member_own(state));
}

void death_times_discovered(struct death_times *times, struct node_state *state,
                            const struct pulls *pulls, uint32_t slot,
                            const struct incoming_message *incoming) {
    if (!are_needed(state) || times->tries_left > 0) {
        return;
    }
    const struct member *member = member_at(state, slot);
    if (member->status < HENGE_DEAD && is_senior(state, member_generation(member)) &&
        !(is_join_table(state, pulls, incoming) &&
          is_senior(state, incoming->header.source_generation))) {
        death_times_want(times, state, member->record->name_hash, 0);
    }
}

void death_times_receive(struct death_times *times, struct node_state *state,
                         const struct pulls *pulls, const struct update *update,
                         const struct incoming_message *incoming) {
    const bool is_asked = pull_is_answer(pulls, state, PULL_FOR_DEATHS, incoming);
    /* The sender is catching up itself. Another member may know the age. */
    if (!update->has_age) {
        times->is_unsettled |= is_asked;
        if (times->tries_left == 0 && is_join_table(state, pulls, incoming)) {
            death_times_want(times, state, 0, state->settings.gossip_tick_ns);
        }
        return;
    }
    if (!is_asked) {
        return;
    }
    const uint32_t slot = table_find(&state->table, update->name_hash);
    if (slot == NO_SLOT ||
        member_generation(member_at(state, slot)) != update->liveness.generation ||
        member_at(state, slot)->version > update->liveness.version) {
        return;
    }
    /* The time of death of a live member can be set only after its suspicion has ended. */
    const uint8_t status = member_at(state, slot)->status;
    times->is_unsettled |=
        status < HENGE_DEAD ||
        (status == HENGE_DEAD && merge_death_age(state, slot, update->age_ms * NS_PER_MS));
    times->confirmed += status == HENGE_DEAD && node_state_is_owner(state, slot);
}

/* False if the source did not know of a death, for example because it has only just started. */
static bool has_confirmed_all(const struct death_times *times, const struct node_state *state) {
    uint32_t owners = 0;
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        const struct member *member = member_at(state, slot);
        owners += member->record != NULL && member->status == HENGE_DEAD &&
                  node_state_is_owner(state, slot);
    }
    return times->confirmed >= owners;
}

/* Returns NO_SLOT if this node is alone. */
static uint32_t source_slot(const struct death_times *times, struct node_state *state) {
    uint32_t slot = table_find(&state->table, times->source_name);
    if (slot != NO_SLOT && slot != 0 && member_at(state, slot)->status < HENGE_DEAD) {
        return slot;
    }
    return table_pick(&state->table, &state->random, &slot, 1) == 1 ? slot : NO_SLOT;
}

void death_times_step(struct death_times *times, struct node_state *state, struct pulls *pulls) {
    if (death_times_deadline(times) > state->now_ns) {
        return;
    }
    times->due_ns = state->now_ns + suspicion_min_ns(state);
    if (pull_is_active(pulls, state, PULL_FOR_DEATHS)) {
        return;
    }
    if (times->is_pulling) {
        const bool is_settled = pulls->streams[PULL_FOR_DEATHS].is_complete &&
                                !times->is_unsettled && has_confirmed_all(times, state);
        times->is_pulling = false;
        tries_set(times, state, is_settled ? 0 : times->tries_left - 1U);
        times->is_unsettled = false;
        times->source_name = 0;
        times->confirmed = 0;
    }
    const uint32_t slot =
        times->tries_left > 0 && are_needed(state) ? source_slot(times, state) : NO_SLOT;
    if (slot == NO_SLOT) {
        tries_set(times, state, 0);
        return;
    }
    const struct member *source_name = member_at(state, slot);
    /* A member that has only just started may not know of a death yet, and an open suspicion may
     * end in one that needs a date. */
    const uint64_t warm_ms = suspicion_max_ns(state, table_size(&state->table)) / NS_PER_MS;
    times->is_unsettled |= member_generation(source_name) + warm_ms > node_state_wall_ms(state) ||
                           state->suspicions.count > 0;
    times->is_pulling = pull_by_stream(pulls, state, PULL_FOR_DEATHS, &source_name->record->address,
                                       member_generation(source_name), BUCKETS_ALL);
    if (!times->is_pulling) { /* another pull from the same member is in progress */
        times->due_ns = state->now_ns + state->settings.gossip_tick_ns;
    }
}

uint64_t death_times_deadline(const struct death_times *times) {
    return times->tries_left > 0 ? times->due_ns : TIME_NEVER;
}
