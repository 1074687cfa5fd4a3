/* versions.c - see versions.h. */
#include "membership/owners/versions.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "membership/state/dead_owners.h"

/* A node that has merged a current list has had no break. */
static void note_break(struct list_version *version, const struct node_state *state,
                       uint64_t current_ns) {
    const uint64_t now_ms = node_state_wall_ms(state);
    const uint64_t current_ms = now_ms - min_of(now_ms, (state->now_ns - current_ns) / NS_PER_MS);
    if (version->kind == LIST_CONFIRMED &&
        version->confirmed_ms + node_state_settling_ns(state) / NS_PER_MS < current_ms) {
        version->break_from_ms = version->confirmed_ms;
        version->break_until_ms = current_ms;
        version->break_voters = version->voters;
    }
}

/* 0 stands for never in both. */
static uint32_t seconds_ago(uint64_t now_ms, uint64_t time_ms) {
    const uint64_t seconds = (now_ms - min_of(now_ms, time_ms)) / 1000 + 1;
    return time_ms == 0 ? 0 : (uint32_t)min_of(seconds, (uint64_t)UINT32_MAX);
}

static uint64_t time_ago(uint64_t now_ms, uint32_t seconds) {
    return seconds == 0 ? 0 : now_ms - min_of(now_ms, (seconds - 1) * UINT64_C(1000));
}

void versions_follow_majority(struct owner_list *list, const struct node_state *state,
                              uint64_t majority_ns) {
    if (majority_ns == TIME_NEVER) {
        list->current_ns = TIME_NEVER;
    } else if (list->current_ns == TIME_NEVER || list->majority_ns != majority_ns) {
        list->majority_ns = majority_ns;
        list->current_ns = majority_ns + node_state_settling_ns(state);
    }
    if (node_state_has_current_list(state)) {
        note_break(&list->version, state, list->current_ns);
        list->version.kind = LIST_CONFIRMED;
        list->version.is_approximate = false;
        list->version.confirmed_ms = node_state_wall_ms(state);
        list->version.voters = list->voters_digest;
    }
}

/* Nodes that know their common lineage only approximately must settle on one value. */
static void merge_equal(struct list_version *own, const struct list_version *peer) {
    if (own->is_approximate == peer->is_approximate) {
        own->lineage = min_of(own->lineage, peer->lineage);
    } else if (own->is_approximate) {
        own->lineage = peer->lineage;
        own->is_approximate = false;
    }
    own->kind = peer->kind > own->kind ? peer->kind : own->kind;
    if (peer->confirmed_ms > own->confirmed_ms) {
        own->confirmed_ms = peer->confirmed_ms;
        own->voters = peer->voters != 0 ? peer->voters : own->voters;
    }
    /* The same break comes back slightly later from each peer, and must not drift. */
    if (peer->break_from_ms > own->break_until_ms) {
        own->break_from_ms = peer->break_from_ms;
        own->break_until_ms = peer->break_until_ms;
        own->break_voters = peer->break_voters;
    }
}

void versions_merge(struct owner_list *list, const struct node_state *state,
                    const struct list_summary *peer, enum list_rank rank) {
    const uint64_t now_ms = node_state_wall_ms(state);
    const bool is_confirmed = peer->version.kind == LIST_CONFIRMED;
    struct list_version version = peer->version;
    version.confirmed_ms = is_confirmed ? now_ms - min_of(now_ms, peer->age_ms) : 0;
    version.forgotten_ms = list->version.forgotten_ms;
    version.break_from_ms = time_ago(now_ms, peer->break_from_s);
    version.break_until_ms = time_ago(now_ms, peer->break_until_s);
    if (rank >= RANK_SENIOR) {
        list->version = version;
        if (list->current_ns != TIME_NEVER) {
            list->current_ns = state->now_ns + node_state_settling_ns(state);
        }
    } else if (rank == RANK_EQUAL) {
        merge_equal(&list->version, &version);
    }
    if (rank >= RANK_EQUAL && is_confirmed && peer->age_ms == 0 && list->current_ns != TIME_NEVER) {
        list->current_ns = min_of(list->current_ns, state->now_ns);
    }
    /* A list that still has the forgotten owners has not accepted the forgetting. */
    if (peer->votes == list->newcomers_digest + list->missing_digest) {
        list->version.forgotten_ms = max_of(list->version.forgotten_ms, peer->version.forgotten_ms);
    }
}

/* It is passed on with its age, so that it does not circulate forever. A member that is missing has
 * joined again since. */
bool is_eviction_passed_on(const struct node_state *state, const struct tombstone *tombstone) {
    const struct tombstones *tombstones = &state->tombstones;
    return tombstone->proof.kind == PROOF_EVICTED &&
           tombstone_age_ns(tombstones, tombstone, state->now_ns) < tombstones->retention_ns &&
           missing_find(&state->owners->missing, tombstone->name_hash) == NULL;
}

static uint32_t evictions_digest(const struct node_state *state) {
    uint32_t digest = 0;
    for (uint32_t index = 0; index < state->tombstones.reached; index++) {
        const struct tombstone *tombstone = &state->tombstones.entries[index];
        if (is_eviction_passed_on(state, tombstone)) {
            digest += (uint32_t)hash64_pair(tombstone->name_hash, tombstone->liveness.generation);
        }
    }
    return digest;
}

struct list_summary versions_summarize(const struct node_state *state) {
    const struct owner_list *list = state->owners;
    const bool keeps_records = node_state_keeps_dead_owners(state);
    return (struct list_summary){
        .version = list->version,
        .age_ms = node_state_list_age_ms(state),
        .break_from_s = seconds_ago(node_state_wall_ms(state), list->version.break_from_ms),
        .break_until_s = seconds_ago(node_state_wall_ms(state), list->version.break_until_ms),
        .forget_dead_ms = (uint32_t)(node_state_forget_dead_ns(state) / NS_PER_MS),
        .is_forming = list->is_forming,
        .live = list->live_digest,
        .votes = list->newcomers_digest + list->missing_digest,
        .evictions = evictions_digest(state),
        .records = keeps_records ? (uint32_t)dead_owners_digest(state) : 0,
        .keeps_records = keeps_records};
}
