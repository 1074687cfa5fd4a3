/* vote_release.c - see vote_release.h. */
#include "membership/owners/vote_release.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "membership/owners/owners_internal.h"
#include "membership/state/record_marks.h"

static bool is_list_steady(const struct owners *owners) {
    const struct owner_list *list = &owners->list;
    return owners->phase == PHASE_INFORMED && majority_since(owners) != TIME_NEVER &&
           owner_list_includes(list, GROUP_VOTERS, 0) && list->groups[GROUP_OWNERS].suspect == 0 &&
           list->first_proposal_ns == TIME_NEVER && list->replaced == 0 &&
           replacements_pending(&owners->replacements) == 0;
}

/* A newcomer that runs 0.7.0 starts over even if it holds data (replacements_are_complete). */
static bool is_safe_as_newcomer(const struct node_state *state, uint64_t name_hash) {
    const struct record *record = member_at(state, table_find(&state->table, name_hash))->record;
    struct henge_version version;
    return boot_id_version(record_boot_id(record), &version) &&
           (version.major > 0 || version.minor > 7);
}

/* Returns the missing owner with the lowest name hash, provided that all have been removed, and
 * that it may lose its vote. */
static uint64_t first_removed(const struct node_state *state) {
    uint64_t first = 0;
    const struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&state->owners->missing, &index)) != NULL;) {
        const uint64_t name_hash = entry->id.name_hash;
        if (!entry->owns_keys) {
            continue;
        }
        const uint32_t slot = table_find(&state->table, name_hash);
        if (slot == NO_SLOT || !member_at(state, slot)->is_removed) {
            return 0;
        }
        first = first == 0 || name_hash < first ? name_hash : first;
    }
    return first != 0 && is_safe_as_newcomer(state, first) ? first : 0;
}

/* No substitute was pending during the attempt. So if its member counts as replaced now, this node
 * or a peer has released the vote. */
static void end_attempt(struct owners *owners) {
    struct missing_member *entry = missing_find(&owners->list.missing, owners->release.member);
    if (entry != NULL && entry->is_replaced) {
        struct missing_member released = *entry;
        released.lacks_substitute = true;
        owner_list_update(&owners->list, owners->state, entry, &released, "it has no substitute");
    }
    owners->release = (struct vote_release){0};
}

/* Starts another attempt whenever the list has changed. */
static void follow_list(struct owners *owners) {
    const struct node_state *state = owners->state;
    const struct owner_list *list = &owners->list;
    const bool is_possible = list->backs_transfers && list->vacancies > 0 &&
                             node_state_keeps_dead_owners(state) && is_list_steady(owners);
    const uint64_t member = is_possible ? first_removed(state) : 0;
    const uint64_t digest =
        member != 0 ? hash64_pair(list->live_digest, list->missing_digest) | 1 : 0;
    if (digest != owners->release.list) {
        end_attempt(owners);
        /* The wait lets every node save the list. Nodes take turns, so that few have to ask. */
        const uint64_t turn = state->name_hash % (state->table.live_count + 1);
        owners->release =
            (struct vote_release){.list = digest,
                                  .member = member,
                                  .due_ns = state->now_ns + node_state_settling_ns(state) +
                                            turn * state->settings.probe_period_ns / 2,
                                  .agreed = 1};
    }
}

const struct record *vote_release_candidate(const struct owners *owners) {
    const struct node_state *state = owners->state;
    const uint32_t slot =
        owners->release.list != 0 ? table_find(&state->table, owners->release.member) : NO_SLOT;
    return slot != NO_SLOT ? member_at(state, slot)->record : NULL;
}

void vote_release_permit(struct owners *owners, bool is_permitted) {
    owners->release.is_permitted = is_permitted && !MUTANT(RETIRED_MEMBER_VOTES);
}

void vote_release_answered(struct owners *owners, uint64_t sender, const struct list_summary *peer,
                           const struct list_summary *own) {
    struct vote_release *release = &owners->release;
    follow_list(owners);
    if (release->list != 0 && table_find(&owners->state->table, sender) == release->agreed &&
        list_owners_match(peer, own) && peer->has_majority && !peer->is_fetching &&
        !peer->is_forming && sender == release->asked) {
        release->agreed++;
        release->due_ns = owners->state->now_ns;
    }
}

static bool is_live_owner(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    return member->record != NULL && member->status < HENGE_DEAD &&
           state->table.slots[slot].owns_keys;
}

static void release_vote(struct owners *owners) {
    struct missing_member *entry = missing_find(&owners->list.missing, owners->release.member);
    struct missing_member released = *entry;
    released.is_replaced = true;
    owner_list_update(&owners->list, owners->state, entry, &released,
                      "it holds no data, and all servers have the same list");
    end_attempt(owners);
}

void vote_release_step(struct owners *owners) {
    struct node_state *state = owners->state;
    struct vote_release *release = &owners->release;
    follow_list(owners);
    if (vote_release_deadline(owners) > state->now_ns) {
        return;
    }
    release->due_ns = state->now_ns + state->settings.probe_period_ns;
    if (!release->is_permitted) {
        return;
    }
    while (release->agreed < state->table.count && !is_live_owner(state, release->agreed)) {
        release->agreed++;
    }
    if (release->agreed == state->table.count || MUTANT(VOTE_RELEASED_UNASKED)) {
        release_vote(owners);
    } else if (owners->repair.fetch.source == 0) {
        list_fetch_start(&owners->repair.fetch, state, release->agreed, false);
        release->asked = owners->repair.fetch.source;
    }
}

uint64_t vote_release_deadline(const struct owners *owners) {
    return owners->release.list != 0 ? owners->release.due_ns : TIME_NEVER;
}
