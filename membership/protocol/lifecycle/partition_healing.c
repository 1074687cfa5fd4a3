/* partition_healing.c - see partition_healing.h. */
#include "membership/protocol/lifecycle/partition_healing.h"
#include "base/logarithm.h"
#include "base/mutant.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"
#include "membership/state/owner_list.h"
#include <string.h>

/* Startup contacts per former peer. The second covers packet loss. */
enum { STARTUP_ROUNDS = 2 };

void partition_healing_init(struct partition_healing *healing, struct memory *memory) {
    *healing = (struct partition_healing){
        .memory = memory, .due_ns = TIME_NEVER, .startup_ns = TIME_NEVER};
}

void partition_healing_deinit(struct partition_healing *healing) {
    memory_release(healing->memory, healing->former,
                   healing->former_capacity * sizeof(*healing->former), HENGE_MEMORY_MEMBER);
}

static bool is_at(const struct former_peer *peer, const struct henge_address *address) {
    return memcmp(&peer->address, address, sizeof(*address)) == 0;
}

void partition_healing_former_add(struct partition_healing *healing, struct node_state *state,
                                  const struct former_peer *peer) {
    if (peer->address.family == 0) {
        return;
    }
    for (uint32_t i = 0; i < healing->former_count; i++) {
        if (is_at(&healing->former[i].peer, &peer->address)) {
            healing->former[i].peer = *peer;
            return;
        }
    }
    /* When the list is full, the new address replaces a random one, because the latest is not
     * always the most useful. */
    const struct former_entry entry = {.peer = *peer};
    if (memory_grow_array(healing->memory, &healing->former, &healing->former_capacity,
                          healing->former_count, FORMER_ADDRESSES_MAX, sizeof(entry),
                          HENGE_MEMORY_MEMBER)) {
        healing->former[healing->former_count++] = entry;
    } else if (healing->former_count > 0) {
        healing->former[random_below(&state->random, healing->former_count)] = entry;
    }
}

void partition_healing_forget(struct partition_healing *healing, uint64_t name_hash,
                              const struct henge_address *address) {
    for (uint32_t i = healing->former_count; i-- > 0;) {
        const struct former_peer *peer = &healing->former[i].peer;
        if (peer->name_hash == name_hash || (address != NULL && is_at(peer, address))) {
            healing->former[i] = healing->former[--healing->former_count];
        }
    }
}

/* Nothing can show that a peer without a name has moved. It is therefore kept for as long as a
 * tombstone, and beyond that only while it could lead to a missing member. */
static void expire_unnamed(struct partition_healing *healing, const struct node_state *state) {
    if (state->now_ns >= healing->unnamed_expiry_ns && table_size(&state->table) > 1 &&
        state->owners->groups[owner_list_electorate(state->owners)].missing == 0) {
        partition_healing_forget(healing, 0, NULL);
    }
}

void partition_healing_remember(struct partition_healing *healing, struct node_state *state,
                                const struct former_peer *peers, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        if (!is_at(&peers[i], &member_own(state)->record->address)) {
            partition_healing_former_add(healing, state, &peers[i]);
        }
    }
    for (uint32_t i = 0; i < healing->former_count; i++) {
        healing->former[i].startup_left = STARTUP_ROUNDS;
    }
    healing->unnamed_expiry_ns = state->now_ns + state->settings.tombstone_ns;
    if (healing->former_count > 0) {
        /* By then, a seed's table will have shown which of them are alive. */
        healing->startup_ns = state->now_ns + state->settings.probe_period_ns;
    }
}

struct address_list {
    struct former_peer *all;
    uint32_t count, max;
};

static void list_add(struct address_list *list, struct former_peer peer) {
    for (uint32_t i = 0; i < list->count; i++) {
        if (is_at(&list->all[i], &peer.address)) {
            return;
        }
    }
    if (list->count < list->max && peer.address.family != 0) {
        list->all[list->count++] = peer;
    }
}

static struct former_peer peer_of(const struct member *member) {
    return (struct former_peer){member->record->name_hash, member->record->address};
}

/* Adds members until the list has `limit` addresses, sampling at regular intervals if they do not
 * all fit. Slots differ between nodes, so different nodes keep different members. */
static void list_add_members(struct address_list *list, const struct table *table,
                             uint32_t statuses, uint32_t limit) {
    uint64_t available = limit > list->count ? limit - list->count : 0, count = 0, seen = 0;
    for (uint32_t status = HENGE_ALIVE; status <= HENGE_DEAD; status++) {
        count += (statuses & 1u << status) != 0 ? table->statuses[status] : 0;
    }
    count -= (statuses & 1u << table_member(table, 0)->status) != 0; /* this node itself */
    for (uint32_t slot = 1; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record == NULL || (statuses & 1u << member->status) == 0) {
            continue;
        }
        bool is_chosen =
            available >= count || (seen + 1) * available / count > seen * available / count;
        seen++;
        if (is_chosen && list->count < limit) {
            list_add(list, peer_of(member));
        }
    }
}

static void list_add_tombstones(struct address_list *list, const struct tombstones *tombstones,
                                uint32_t limit) {
    for (uint32_t i = 0; i < tombstones->reached && list->count < limit; i++) {
        if (tombstones->entries[i].is_used &&
            tombstones->entries[i].liveness.status == HENGE_DEAD) {
            list_add(list, (struct former_peer){tombstones->entries[i].name_hash,
                                                tombstones->entries[i].address});
        }
    }
}

/* When a whole cluster stops, two members may see each other leave. If both dropped the other's
 * address, they could not find each other again. */
static void list_add_later_leavers(struct address_list *list, const struct node_state *state) {
    const struct table *table = &state->table;
    const uint64_t own_age_ns = table_status_age_ns(table, 0, state->now_ns);
    for (uint32_t slot = 1; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record != NULL && member->status == HENGE_LEFT &&
            table_status_age_ns(table, slot, state->now_ns) <= own_age_ns) {
            list_add(list, peer_of(member));
        }
    }
}

/* Half of the list is for absent members, because live ones can be found without a saved
 * address. */
uint32_t partition_healing_known_addresses(const struct partition_healing *healing,
                                           const struct node_state *state,
                                           struct former_peer *peers_out, uint32_t max) {
    const uint32_t live = 1u << HENGE_ALIVE | 1u << HENGE_SUSPECT;
    struct address_list list = {.all = peers_out, .max = max};
    list_add_members(&list, &state->table, 1u << HENGE_DEAD, max / 4);
    list_add_tombstones(&list, &state->tombstones, max / 4 + max / 8);
    for (uint32_t i = 0; i < healing->former_count && list.count < max / 2; i++) {
        list_add(&list, healing->former[i].peer);
    }
    list_add_members(&list, &state->table, live, max);
    if (member_own(state)->status == HENGE_LEFT) {
        list_add_later_leavers(&list, state);
    }
    for (uint32_t i = 0; i < healing->former_count; i++) {
        list_add(&list, healing->former[i].peer);
    }
    list_add_members(&list, &state->table, 1u << HENGE_DEAD, max);
    return list.count;
}

/* One candidate of a class, chosen by reservoir sampling. */
struct drawn {
    struct healing_contact contact;
    uint64_t seen;
};

static void offer(struct drawn *drawn, struct node_state *state,
                  const struct henge_address *address, const struct update *death) {
    if (random_below(&state->random, ++drawn->seen) == 0) {
        drawn->contact = (struct healing_contact){.address = *address, .death = *death};
    }
}

static void offer_address(struct drawn *drawn, struct node_state *state,
                          const struct henge_address *address) {
    static const struct update no_death;
    if (!table_is_live_address(&state->table, address)) {
        offer(drawn, state, address, &no_death);
    }
}

static void offer_dead(struct drawn *members, struct drawn *forgotten, struct node_state *state) {
    for (uint32_t slot = 0; slot < state->table.count; slot++) {
        const struct member *member = member_at(state, slot);
        if (member->record != NULL && member->status == HENGE_DEAD) {
            const struct update death = merge_update_of(state, slot, false);
            offer(members, state, &member->record->address, &death);
        }
    }
    for (uint32_t i = 0; i < state->tombstones.reached; i++) {
        const struct tombstone *tombstone = &state->tombstones.entries[i];
        if (tombstone->is_used && tombstone->liveness.status == HENGE_DEAD &&
            tombstone->address.family != 0) {
            const struct update death = merge_tombstone_update(state, tombstone);
            offer(forgotten, state, &tombstone->address, &death);
        }
    }
}

/* Chooses a random nonempty class and then a random candidate in it, so that a thousand permanently
 * dead members do not delay contact with a seed. */
static bool choose(const struct partition_healing *healing, struct node_state *state,
                   const struct seeds *seeds, struct healing_contact *out) {
    enum { SEEDS, FORMER, DEAD, FORGOTTEN, CLASSES };
    struct drawn drawn[CLASSES] = {{.seen = 0}};
    uint32_t classes = 0;
    for (uint32_t i = 0; i < seeds->count; i++) {
        offer_address(&drawn[SEEDS], state, &seeds->list[i].address);
    }
    if (!node_state_trusts_only_seeds(state)) {
        for (uint32_t i = 0; i < healing->former_count; i++) {
            offer_address(&drawn[FORMER], state, &healing->former[i].peer.address);
        }
        offer_dead(&drawn[DEAD], &drawn[FORGOTTEN], state);
    }
    for (uint32_t class = 0; class < CLASSES; class ++) {
        if (drawn[class].seen > 0 && random_below(&state->random, ++classes) == 0) {
            *out = drawn[class].contact;
        }
    }
    return classes > 0;
}

static uint64_t draw_interval(struct node_state *state) {
    uint32_t size = MUTANT(CONTACT_BY_EVERYBODY) ? 1 : table_size(&state->table);
    double share = ((double)random_below(&state->random, 1u << 30) + 1) / (1u << 30);
    double interval_ns =
        -logarithm_natural(share) * (double)(size == 0 ? 1 : size) * (double)NS_PER_S;
    if (size <= 1 && interval_ns > (double)CONTACT_ALONE_MAX_NS) {
        return CONTACT_ALONE_MAX_NS;
    }
    return (uint64_t)interval_ns;
}

static uint64_t startup_deadline(const struct partition_healing *healing,
                                 const struct node_state *state) {
    return node_state_trusts_only_seeds(state) ? TIME_NEVER : healing->startup_ns;
}

/* The next former peer to contact at startup. */
static bool next_at_startup(struct partition_healing *healing, struct node_state *state,
                            struct healing_contact *out) {
    if (startup_deadline(healing, state) > state->now_ns) {
        return false;
    }
    healing->startup_ns = TIME_NEVER;
    for (uint32_t left = STARTUP_ROUNDS; left > 0; left--) {
        for (uint32_t i = healing->former_count; i-- > 0;) {
            struct former_entry *entry = &healing->former[i];
            if (entry->startup_left == left) {
                entry->startup_left--;
                *out = (struct healing_contact){.address = entry->peer.address};
                healing->startup_ns = state->now_ns + state->settings.probe_period_ns / 2;
                return true;
            }
        }
    }
    return false;
}

static bool next_at_random(struct partition_healing *healing, struct node_state *state,
                           const struct seeds *seeds, struct healing_contact *out) {
    /* The exponential distribution is memoryless, so redrawing after a size change does not bias
     * it. */
    uint32_t size = table_size(&state->table);
    bool is_outdated = size > 2 * healing->size_drawn || 2 * size < healing->size_drawn;
    if (healing->due_ns == TIME_NEVER || is_outdated) {
        healing->due_ns = state->now_ns + draw_interval(state);
        healing->size_drawn = size;
    }
    if (healing->due_ns > state->now_ns) {
        return false;
    }
    healing->due_ns = state->now_ns + draw_interval(state);
    expire_unnamed(healing, state);
    return choose(healing, state, seeds, out);
}

bool partition_healing_next(struct partition_healing *healing, struct node_state *state,
                            const struct seeds *seeds, struct healing_contact *out) {
    /* A cheap check, which may give a false positive. */
    const bool has_candidates = seeds->count > 0 || healing->former_count > 0 ||
                                state->table.statuses[HENGE_DEAD] > 0 ||
                                state->tombstones.count > 0;
    if (member_own(state)->status == HENGE_LEFT || !has_candidates || MUTANT(CONTACT_NEVER)) {
        healing->due_ns = healing->startup_ns = TIME_NEVER;
        return false;
    }
    return next_at_startup(healing, state, out) || next_at_random(healing, state, seeds, out);
}

void partition_healing_forget_all(struct partition_healing *healing) {
    healing->former_count = 0;
}

uint64_t partition_healing_deadline(const struct partition_healing *healing,
                                    const struct node_state *state) {
    return time_earlier(startup_deadline(healing, state), healing->due_ns);
}
