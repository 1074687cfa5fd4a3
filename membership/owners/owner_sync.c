/* owner_sync.c - see owner_sync.h. */
#include "membership/owners/owner_sync.h"
#include "base/mutant.h"
#include "membership/protocol/exchange/snapshot.h"
#include "membership/state/dead_owners.h"

enum { ASK_PERIODS = 2 };

/* Of a peer's list, relative to this node's. */
enum list_rank { RANK_OLDER, RANK_EQUAL, RANK_NEWER };

struct owner_pull {
    struct compared peer;
    enum list_rank rank;
    struct map unlisted; /* this node's dead owners that the peer has not sent, by name hash */
};

/* Nodes that lose their majority together notice it at different times, hence this margin. */
static uint64_t settling_ms(const struct node_state *state) {
    return SETTLING_PERIODS * state->settings.probe_period_ns / NS_PER_MS;
}

/* A cluster that was founded after the other list's last confirmation has never known that list. A
 * list of unknown age may be more recent than any but the present majority's. */
static bool supersedes(const struct node_state *state, struct list_age list,
                       struct list_age other) {
    const uint64_t margin_ms = settling_ms(state);
    if (other.confirmed_ms == UINT64_MAX) {
        return list.confirmed_ms == 0;
    }
    return other.confirmed_ms > list.confirmed_ms &&
           other.confirmed_ms - list.confirmed_ms > margin_ms &&
           list.founded_ms + margin_ms >= other.confirmed_ms;
}

static enum list_rank rank_of(const struct node_state *state, struct list_age peer) {
    const struct list_age own = dead_owners_age(state);
    if (supersedes(state, peer, own)) {
        return RANK_NEWER;
    }
    return supersedes(state, own, peer) ? RANK_OLDER : RANK_EQUAL;
}

void owner_sync_deinit(struct owner_sync *sync, const struct node_state *state) {
    if (sync->pull != NULL) {
        map_deinit(&sync->pull->unlisted);
        memory_release(state->memory, sync->pull, sizeof(*sync->pull), HENGE_MEMORY_MEMBER);
        sync->pull = NULL;
    }
}

void owner_sync_follow_majority(struct owner_list *list, const struct node_state *state,
                                uint64_t majority_ns, uint64_t delay_ns) {
    if (majority_ns == TIME_NEVER) {
        list->authority_ns = TIME_NEVER;
    } else if (state->owners->authority_ns == TIME_NEVER ||
               state->owners->authority_ns < majority_ns) {
        /* A list with a history only has to be united with those of the returning members. */
        const uint64_t settling_ns = SETTLING_PERIODS * state->settings.probe_period_ns;
        list->authority_ns =
            majority_ns + (state->owners->confirmed_ms != 0 ? settling_ns : delay_ns);
    }
    if (state->owners->authority_ns <= state->now_ns) {
        list->confirmed_ms = node_state_wall_ms(state);
        list->founded_ms = time_earlier(state->owners->founded_ms, state->owners->confirmed_ms);
    }
}

/* This node's list includes all of a peer's, and so is at least as recent. */
static void note_match(struct owner_sync *sync, struct owner_list *list, struct node_state *state,
                       struct list_age peer) {
    const uint64_t now_ms = node_state_wall_ms(state);
    sync->due_ns = TIME_NEVER;
    if (peer.confirmed_ms < now_ms && peer.founded_ms < now_ms) {
        list->confirmed_ms = time_later(state->owners->confirmed_ms, now_ms - peer.confirmed_ms);
        list->founded_ms = time_earlier(state->owners->founded_ms, now_ms - peer.founded_ms);
    }
    if (peer.confirmed_ms == 0 && state->owners->authority_ns != TIME_NEVER) {
        list->authority_ns = time_earlier(state->owners->authority_ns, state->now_ns);
    }
}

static bool begin_pull(struct owner_sync *sync, struct node_state *state, struct pulls *pulls,
                       const struct member *peer, const struct compared *compared) {
    sync->pull = memory_alloc(state->memory, sizeof(*sync->pull), HENGE_MEMORY_MEMBER);
    if (sync->pull == NULL) {
        return false;
    }
    *sync->pull = (struct owner_pull){*compared, rank_of(state, compared->list_age),
                                      map_of(state->memory, HENGE_MEMORY_MEMBER)};
    for (uint32_t index = 0, slot; (slot = dead_owners_next(state, &index)) != NO_SLOT;) {
        if (!map_set(&sync->pull->unlisted, member_at(state, slot)->record->name_hash, slot)) {
            return false;
        }
    }
    return pull_by_stream(pulls, state, PULL_FOR_DEATHS, &peer->record->address,
                          member_generation(peer), BUCKETS_ALL);
}

void owner_sync_compared(struct owner_sync *sync, struct owner_list *list, struct node_state *state,
                         struct pulls *pulls, uint32_t slot, const struct compared *compared) {
    if (!node_state_keeps_dead_owners(state) || !compared->lists_dead_owners ||
        sync->pull != NULL || MUTANT(DEAD_OWNERS_NOT_PULLED)) {
        return;
    }
    if (compared->dead_owners == dead_owners_digest(state)) {
        note_match(sync, list, state, compared->list_age);
    } else if (sync->next_pull_ns <= state->now_ns) {
        sync->next_pull_ns =
            state->now_ns + node_state_scaled_ns(state, state->settings.probe_period_ns);
        if (!begin_pull(sync, state, pulls, member_at(state, slot), compared)) {
            owner_sync_deinit(sync, state); /* the next comparison retries */
        }
    }
}

bool owner_sync_receive(struct owner_sync *sync, const struct node_state *state,
                        const struct pulls *pulls, const struct update *update,
                        const struct incoming_message *incoming) {
    if (!node_state_keeps_dead_owners(state) || update->encoded == NULL) {
        return true;
    }
    const bool is_pulled =
        sync->pull != NULL && pull_is_answer(pulls, state, PULL_FOR_DEATHS, incoming);
    if (is_pulled) {
        (void)map_remove(&sync->pull->unlisted, update->name_hash);
    }
    if (update->liveness.status != HENGE_DEAD ||
        table_find(&state->table, update->name_hash) != NO_SLOT) {
        return true;
    }
    if (MUTANT(DEAD_OWNERS_NOT_PULLED)) {
        return false;
    }
    /* A node without a list of its own needs the owners for its first ring. */
    return is_pulled ? sync->pull->rank != RANK_OLDER
                     : sync->due_ns != TIME_NEVER && state->owners->confirmed_ms == 0;
}

static bool is_unlisted(const struct owner_pull *pull, const struct node_state *state,
                        uint32_t slot) {
    return map_find(&pull->unlisted, member_at(state, slot)->record->name_hash) != NULL;
}

/* A table may be an old snapshot, whose later changes come as datagrams. So only the digest proves
 * that the peer lacks the owners that it has not sent. */
static bool is_exact_copy(const struct owner_pull *pull, const struct node_state *state) {
    uint64_t digest = 0;
    for (uint32_t index = 0, slot; (slot = dead_owners_next(state, &index)) != NO_SLOT;) {
        digest += is_unlisted(pull, state, slot) ? 0 : dead_owner_hash(state, slot);
    }
    return digest == pull->peer.dead_owners;
}

/* True if the owner has started since this node's list was last confirmed. A peer that lacks it has
 * probably never known it, instead of having forgotten it. A saved list may be of any age. */
static bool is_recent_addition(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    return member->version != VERSION_OF_RESTORED && !member->is_removed &&
           member_generation(member) + settling_ms(state) > state->owners->confirmed_ms;
}

static void finish_pull(struct owner_sync *sync, struct owner_list *list, struct node_state *state,
                        owner_drop_function *drop, void *context) {
    const struct owner_pull *pull = sync->pull;
    if (pull->rank != RANK_NEWER) {
        sync->due_ns = TIME_NEVER;
    } else if (is_exact_copy(pull, state)) {
        for (uint32_t index = 0, slot; (slot = dead_owners_next(state, &index)) != NO_SLOT;) {
            if (is_unlisted(pull, state, slot) && !is_recent_addition(state, slot)) {
                drop(context, slot);
            }
        }
        note_match(sync, list, state, pull->peer.list_age);
    }
}

void owner_sync_step(struct owner_sync *sync, struct owner_list *list, struct node_state *state,
                     const struct pulls *pulls, const struct comparison *comparison,
                     owner_drop_function *drop, void *context) {
    if (owner_sync_deadline(sync, state, pulls) > state->now_ns) {
        return;
    }
    uint32_t slot;
    if (sync->pull != NULL) {
        if (pulls->streams[PULL_FOR_DEATHS].is_complete) {
            finish_pull(sync, list, state, drop, context);
        }
        owner_sync_deinit(sync, state);
    } else if (table_pick(&state->table, &state->random, &slot, 1) == 1) {
        comparison_ask(comparison, state, slot);
        sync->due_ns = state->now_ns +
                       node_state_scaled_ns(state, ASK_PERIODS * state->settings.probe_period_ns);
    }
}

uint64_t owner_sync_deadline(const struct owner_sync *sync, const struct node_state *state,
                             const struct pulls *pulls) {
    if (sync->pull != NULL) {
        const struct pull *pull = &pulls->streams[PULL_FOR_DEATHS];
        return pull->is_active ? pull->timeout_ns : 0;
    }
    return node_state_keeps_dead_owners(state) && state->table.live_count > 0 ? sync->due_ns
                                                                              : TIME_NEVER;
}
