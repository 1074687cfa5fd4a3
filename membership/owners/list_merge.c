/* list_merge.c - see list_merge.h. */
#include "membership/owners/list_merge.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/owners/expiry.h"
#include "membership/state/dead_owners.h"
#include "membership/wire/owners_wire.h"

enum votes { VOTES_KEPT, VOTES_UNITED, VOTES_COPIED };

/* The guessed votes of a list that is still forming yield to any real ones. */
static enum votes votes_of(const struct list_merge *merge) {
    if (merge->rank >= RANK_SENIOR || (merge->rank != RANK_OBSOLETE && merge->list->is_forming)) {
        return MUTANT(VOTES_ALWAYS_UNITED) ? VOTES_UNITED : VOTES_COPIED;
    }
    return merge->rank == RANK_EQUAL && !MUTANT(VOTES_NEVER_UNITED) ? VOTES_UNITED : VOTES_KEPT;
}

static void merge_eviction(const struct list_merge *merge, const struct wire_owner *item) {
    const struct update eviction = {
        .name_hash = item->name_hash,
        .liveness = {item->generation, VERSION_MAX, .status = HENGE_LEFT},
        .has_age = true,
        .age_ms = item->age_ms,
        .proof = {.kind = PROOF_EVICTED, .evictor = item->evictor}};
    merge->host->apply(merge->host->context, &eviction, merge->incoming);
}

/* Missing owners. */

/* Its strings point into the item. */
static struct missing_member entry_of(const struct node_state *state,
                                      const struct wire_owner *item) {
    const uint64_t now_ms = node_state_wall_ms(state);
    const enum missing_kind kind = item->is_awaited ? MISSING_AWAITED : MISSING_DEAD;
    return (struct missing_member){
        .id = {item->name_hash, item->generation},
        .name = item->name,
        .zone = item->zone,
        .role_hash = item->role_hash,
        .since_ns = state->now_ns - item->age_ms * NS_PER_MS,
        .since_ms = now_ms - min_of(now_ms, (uint64_t)item->age_ms),
        .address = item->address,
        .kind = (uint8_t)(item->kind == OWNER_LEFT ? MISSING_LEFT : kind),
        .cause = item->is_awaited ? HENGE_CAUSE_MISSING : HENGE_CAUSE_REPORTED,
        .is_inherited = true,
        .is_uncorroborated = item->is_awaited,
        .has_weight = item->has_weight,
        .is_replaced = item->is_replaced,
        .is_confirmed = item->is_confirmed};
}

/* A replaced owner stops counting when it leaves the ring. With the storage policy, this node may
 * only have lacked its record, or may hold the removal of an earlier generation. */
static bool regains_weight(const struct node_state *state, const struct missing_member *own,
                           const struct missing_member *peer) {
    if (!own->is_replaced || MUTANT(REPLACED_OWNER_REGAINS_WEIGHT)) {
        return true;
    }
    const struct liveness held = merge_held_update(state, own->id.name_hash, false).liveness;
    return peer->is_replaced && node_state_keeps_dead_owners(state) &&
           (!held.is_removed || held.generation < own->id.generation);
}

static void merge_known(const struct list_merge *merge, struct missing_member *entry,
                        const struct missing_member *peer) {
    struct missing_member merged = *entry;
    const bool is_later = peer->id.generation > entry->id.generation;
    if (!is_later && peer->id.generation != entry->id.generation) {
        return;
    }
    merged.role_hash = peer->role_hash != 0 ? peer->role_hash : entry->role_hash;
    merged.is_uncorroborated &= peer->is_uncorroborated;
    if (is_later || (merge->rank == RANK_NEWER && merge->is_comparable)) {
        merged.id = peer->id;
        merged.address = peer->address;
        merged.is_confirmed = peer->is_confirmed;
        merged.is_replaced = peer->is_replaced;
    }
    merged.is_confirmed |= peer->is_confirmed;
    merged.lacks_substitute &= merged.is_replaced;
    if (peer->has_weight && !entry->has_weight && regains_weight(merge->state, &merged, peer)) {
        merged.has_weight = true;
        merged.since_ns = peer->since_ns;
    }
    owner_list_update(merge->list, merge->state, entry, &merged, "a peer lists it so");
    if (peer->is_replaced) {
        replacements_adopt(merge->replacements, merge->list, merge->state, &peer->id);
    }
}

/* An owner is awaited only because a saved list has it, so any other word on it is better. */
static bool is_outdated(const struct missing_member *entry, const struct missing_member *other) {
    return entry->kind == MISSING_AWAITED && other->kind != MISSING_AWAITED &&
           entry->id.generation <= other->id.generation && !MUTANT(AWAITED_OWNER_PREVAILS);
}

static bool merge_missing(const struct list_merge *merge, const struct wire_owner *item) {
    struct node_state *state = merge->state;
    const struct missing_member peer = entry_of(state, item);
    struct missing_member *entry = missing_find(&merge->list->missing, item->name_hash);
    const bool is_in_table = table_find(&state->table, item->name_hash) != NO_SLOT;
    const bool is_superseded = entry != NULL && !is_in_table && is_outdated(entry, &peer);
    /* Only a node that has missed the leave needs to keep the vote for the member's return. */
    if (peer.kind == MISSING_LEFT && !is_superseded &&
        (entry != NULL || votes_of(merge) != VOTES_COPIED)) {
        return true;
    }
    if ((entry != NULL && entry->kind == MISSING_LEFT && is_outdated(&peer, entry)) ||
        expiry_forgets(merge->list, state, &peer)) {
        return true;
    }
    /* The partition must heal even if all nodes that have seen the member have restarted. */
    if (peer.kind != MISSING_LEFT && !is_in_table &&
        item->age_ms * NS_PER_MS < state->settings.tombstone_ns &&
        !MUTANT(LISTED_OWNERS_NOT_SOUGHT)) {
        merge->host->seek(merge->host->context,
                          &(struct former_peer){item->name_hash, item->address});
    }
    if (entry != NULL && entry->kind != MISSING_LEFT && !is_superseded) {
        merge_known(merge, entry, &peer);
        return true;
    }
    return owner_list_add(merge->list, state, &peer, "a peer lists it");
}

/* The peer cannot have dropped a newcomer, or a process that started after this node's list was
 * last confirmed: it has never known them. */
static bool was_dropped(const struct owner_list *list, const struct missing_member *entry) {
    if (entry->kind == MISSING_LEFT || !entry->owns_keys) {
        return false;
    }
    const bool is_recent = list->version.kind == LIST_CONFIRMED && !entry->is_inherited &&
                           entry->id.generation > list->version.confirmed_ms &&
                           !MUTANT(RECENT_OWNERS_DROPPED);
    return (entry->is_confirmed && !is_recent) || list->version.kind == LIST_BLANK ||
           MUTANT(NEWCOMERS_DROPPED);
}

static void drop_unlisted(const struct list_merge *merge, const struct map *listed) {
    struct node_state *state = merge->state;
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&merge->list->missing, &index)) != NULL;) {
        const uint64_t name_hash = entry->id.name_hash;
        const uint32_t *kind = map_find(listed, name_hash);
        if ((kind != NULL && *kind == OWNER_DEAD) || !was_dropped(merge->list, entry)) {
            continue;
        }
        const uint32_t slot = table_find(&state->table, name_hash);
        /* A removal delay that is still running ends by itself. */
        const bool is_forgotten = slot != NO_SLOT && (node_state_keeps_dead_owners(state) ||
                                                      !node_state_is_owner(state, slot));
        owner_list_drop(merge->list, state, entry, "a newer list of the majority lacks it");
        if (is_forgotten) {
            merge->host->forget(merge->host->context, slot);
        }
    }
}

/* Votes. */

static bool is_live_owner(const struct node_state *state, uint32_t slot) {
    return slot != NO_SLOT && member_at(state, slot)->record != NULL &&
           member_at(state, slot)->status < HENGE_DEAD && state->table.slots[slot].owns_keys;
}

static void take_vote(const struct list_merge *merge, uint64_t name_hash) {
    const uint32_t slot = table_find(&merge->state->table, name_hash);
    if (is_live_owner(merge->state, slot)) {
        owner_list_set_vote(merge->list, merge->state, slot, false);
    }
}

static void grant_votes(const struct list_merge *merge, const struct map *listed) {
    struct node_state *state = merge->state;
    for (uint32_t slot = 0; slot < state->table.count && merge->list->newcomers_digest != 0;
         slot++) {
        if (is_live_owner(state, slot) &&
            map_find(listed, member_at(state, slot)->record->name_hash) == NULL) {
            owner_list_set_vote(merge->list, state, slot, true);
        }
    }
}

bool list_merge(const struct list_merge *merge) {
    struct map listed = map_of(merge->state->memory, HENGE_MEMORY_MEMBER);
    struct bytes_reader items = merge->items;
    struct wire_owner item;
    bool is_complete = true;
    while (wire_owner_get(&items, &item)) {
        const bool is_missing = item.kind == OWNER_DEAD || item.kind == OWNER_LEFT;
        if (item.kind == OWNER_EVICTED && !MUTANT(EVICTIONS_NOT_UNITED)) {
            merge_eviction(merge, &item);
        } else if (is_missing && merge->rank != RANK_OBSOLETE) {
            is_complete &=
                merge_missing(merge, &item) && map_set(&listed, item.name_hash, item.kind);
        } else if (item.kind == OWNER_NEWCOMER && votes_of(merge) != VOTES_KEPT) {
            is_complete &= map_set(&listed, item.name_hash, item.kind);
            if (votes_of(merge) == VOTES_COPIED) {
                take_vote(merge, item.name_hash);
            }
        }
    }
    /* An installed or managed ring names its owners itself. */
    if (is_complete && merge->is_comparable && !merge->list->is_placed) {
        if (merge->rank == RANK_NEWER) {
            drop_unlisted(merge, &listed);
        }
        if (votes_of(merge) != VOTES_KEPT) {
            grant_votes(merge, &listed);
        }
        /* The peer has already counted the owners that are new only to this node. */
        if (votes_of(merge) == VOTES_COPIED && !MUTANT(SUBSTITUTES_SURVIVE_COPY)) {
            replacements_reset(merge->replacements, merge->state);
        }
    }
    map_deinit(&listed);
    return is_complete;
}
