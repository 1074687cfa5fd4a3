/* cluster_vote.c - see cluster_vote.h. */
#include "membership/protocol/placement/cluster_vote.h"
#include "membership/protocol/exchange/message_io.h"
#include "membership/state/node_state.h"
#include "membership/wire/ring_wire.h"

enum { JOIN_WAIT_PERIODS = 2, ANSWER_WAIT_HOPS = 4 };

/* Finds or adds a voter. Returns NULL if it is new and there are already `max` voters. */
static struct cluster_voter *voter_of(struct cluster_vote *vote, uint64_t name_hash, uint32_t max) {
    for (uint32_t i = 0; i < vote->count; i++) {
        if (vote->voters[i].name_hash == name_hash) {
            return &vote->voters[i];
        }
    }
    if (vote->count >= max) {
        return NULL;
    }
    vote->voters[vote->count] = (struct cluster_voter){.name_hash = name_hash};
    return &vote->voters[vote->count++];
}

static void end_if_answered(struct cluster_vote *vote, const struct node_state *state) {
    for (uint32_t i = 0; i < vote->count; i++) {
        if (vote->voters[i].is_awaited) {
            return;
        }
    }
    vote->due_ns = state->now_ns;
}

void cluster_vote_note(struct cluster_vote *vote, const struct node_state *state,
                       const struct cluster_voter *voter) {
    if (vote->count == 0) {
        if (voter->cluster_id == 0) {
            return;
        }
        vote->opened_ns = state->now_ns;
    }
    struct cluster_voter *entry =
        voter_of(vote, voter->name_hash, vote->has_asked ? VOTERS_MAX : VOTERS_MAX - VOTERS_ASKED);
    if (entry != NULL) {
        *entry = *voter;
    }
    end_if_answered(vote, state);
}

static void ask(struct cluster_vote *vote, struct node_state *state) {
    uint32_t slots[VOTERS_ASKED];
    const uint32_t count = table_pick(&state->table, &state->random, slots, VOTERS_ASKED);
    for (uint32_t i = 0; i < count; i++) {
        const struct member *member = member_at(state, slots[i]);
        struct cluster_voter *voter = voter_of(vote, member->record->name_hash, VOTERS_MAX);
        if (voter == NULL || voter->cluster_id != 0) {
            continue;
        }
        voter->is_awaited = true;
        struct bytes_writer writer = message_begin(state, MESSAGE_TOPOLOGY);
        if (writer.start != NULL) {
            wire_topology_put(&writer, &(struct wire_ring){.flags = RING_WANTED});
            (void)message_commit(state, &writer, &member->record->address,
                                 member_generation(member));
        }
    }
    vote->has_asked = true;
}

/* Returns NULL on a tie, or if no member holds a record. */
static const struct cluster_voter *find_winner(const struct cluster_vote *vote) {
    const struct cluster_voter *winner = NULL;
    uint32_t most = 0;
    bool is_tied = false;
    for (uint32_t i = 0; i < vote->count; i++) {
        const struct cluster_voter *voter = &vote->voters[i];
        uint32_t votes = 0;
        for (uint32_t j = 0; j < vote->count && voter->cluster_id != 0; j++) {
            votes += vote->voters[j].cluster_id == voter->cluster_id;
        }
        if (votes > most) {
            winner = voter;
            most = votes;
            is_tied = false;
        } else if (winner != NULL && votes == most && voter->cluster_id != winner->cluster_id) {
            is_tied = true;
        }
    }
    return is_tied ? NULL : winner;
}

bool cluster_vote_step(struct cluster_vote *vote, struct node_state *state, bool is_joining,
                       struct cluster_voter *winner_out) {
    const uint64_t period_ns = state->settings.probe_period_ns;
    if (vote->count == 0) {
        return false;
    }
    if (!vote->has_asked) {
        vote->due_ns = vote->opened_ns + JOIN_WAIT_PERIODS * period_ns;
        if (is_joining && state->now_ns < vote->due_ns) {
            return false;
        }
        ask(vote, state);
        vote->due_ns = state->now_ns + ANSWER_WAIT_HOPS * period_ns / HOPS_PER_PERIOD;
        end_if_answered(vote, state);
    }
    if (state->now_ns < vote->due_ns) {
        return false;
    }
    const struct cluster_voter *winner = find_winner(vote);
    if (winner != NULL) {
        *winner_out = *winner;
    }
    vote->count = 0;
    vote->has_asked = false;
    return winner != NULL;
}
