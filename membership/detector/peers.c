/* membership/detector/peers.c - see peers.h. */
#include "membership/detector/peers.h"

#include "base/assert.h"
#include "base/prefetch.h"
#include "henge/members.h"
#include "membership/rules/slot_search.h"
#include <string.h>

enum {
    /* Random draws per requested peer. If they do not yield enough peers, the whole list is
     * scanned. */
    SAMPLE_DRAWS = 8,
    SAMPLE_DRAWN_FROM = 64, /* a shorter list is always scanned */
    DRAWS_AHEAD = 8
};

static const enum henge_memory_tag TAG = HENGE_MEMORY_MEMBER;

/* Prefetches the positions that the next insertions will draw. Insertions come in batches when a
 * snapshot is merged. */
static void prefetch_draws(const struct rotation *rotation, struct random random) {
    for (uint32_t i = 1; i <= DRAWS_AHEAD; i++) {
        prefetch_bytes(&rotation->slots[random_below(&random, (uint64_t)rotation->count + i)], 1);
    }
}

void rotation_insert(struct rotation *rotation, struct random *random, uint32_t slot) {
    uint16_t *slots = rotation->slots;
    if (rotation->count % DRAWS_AHEAD == 0) {
        prefetch_draws(rotation, *random);
    }
    uint32_t position = (uint32_t)random_below(random, (uint64_t)rotation->count + 1);
    uint32_t end = rotation->count++;
    /* Each displaced slot stays on its side of the cursor. The chain ends in the new last
     * position. */
    if (position < rotation->cursor) {
        uint32_t boundary = rotation->cursor++;
        if (boundary != end) {
            slots[end] = slots[boundary];
        }
        slots[boundary] = slots[position];
    } else if (position != end) {
        slots[end] = slots[position];
    }
    slots[position] = (uint16_t)slot;
}

void rotation_remove(struct rotation *rotation, uint32_t slot) {
    uint32_t hole = slot_search(rotation->slots, rotation->count, (uint16_t)slot);
    ASSERT(hole < rotation->count);
    if (hole < rotation->cursor) {
        uint32_t boundary = --rotation->cursor;
        rotation->slots[hole] = rotation->slots[boundary];
        hole = boundary;
    }
    rotation->slots[hole] = rotation->slots[--rotation->count];
}

/* A Fisher-Yates shuffle. */
static void shuffle(struct rotation *rotation, struct random *random) {
    for (uint32_t left = rotation->count; left > 0; left--) {
        uint32_t position = (uint32_t)random_below(random, left);
        uint16_t slot = rotation->slots[position];
        rotation->slots[position] = rotation->slots[left - 1];
        rotation->slots[left - 1] = slot;
    }
}

uint32_t rotation_next(struct rotation *rotation, struct random *random) {
    if (rotation->count == 0) {
        return ROTATION_NONE;
    }
    if (rotation->cursor >= rotation->count) {
        rotation->cursor = 0;
        shuffle(rotation, random);
    }
    return rotation->slots[rotation->cursor++];
}

uint32_t rotation_trade(struct rotation *rotation, uint32_t position) {
    ASSERT(0 < rotation->cursor && rotation->cursor <= position && position < rotation->count);
    const uint16_t slot = rotation->slots[position];
    rotation->slots[position] = rotation->slots[rotation->cursor - 1];
    rotation->slots[rotation->cursor - 1] = slot;
    return slot;
}

void peers_init(struct peers *peers, struct peer_interning *peer_interning, struct memory *memory,
                uint32_t peers_max) {
    *peers =
        (struct peers){.peer_interning = peer_interning,
                       .memory = memory,
                       .capacity_max = peers_max < PEER_SLOTS_MAX ? peers_max + 1 : PEER_SLOTS_MAX};
}

static uint32_t groups_of(uint32_t slots) {
    return (slots + RTT_GROUP_SLOTS - 1) / RTT_GROUP_SLOTS;
}

/* A single allocation holds by_slot, probed.slots and group_numbers, in that order. */
static size_t block_bytes(uint32_t capacity) {
    return capacity * (sizeof(struct peer) + sizeof(uint16_t)) +
           groups_of(capacity) * sizeof(uint16_t);
}

void peers_deinit(struct peers *peers) {
    peers_clear(peers);
    memory_release(peers->memory, peers->by_slot, block_bytes(peers->capacity), TAG);
    memory_release(peers->memory, peers->dead.slots, peers->dead_capacity * sizeof(uint16_t), TAG);
    memory_release(peers->memory, peers->groups, peers->groups_capacity * sizeof(*peers->groups),
                   TAG);
    name_index_deinit(&peers->by_name, peers->memory, TAG);
}

/* Changes nothing on failure. */
static bool grow(struct peers *peers, uint32_t slot) {
    if (slot >= peers->capacity_max) {
        return false;
    }
    const uint32_t before = peers->capacity;
    const uint32_t capacity = slots_capacity(before, slot, peers->capacity_max, peers->expected);
    struct peer *by_slot = memory_alloc_zeroed(peers->memory, block_bytes(capacity), TAG);
    if (by_slot == NULL) {
        return false;
    }
    uint16_t *slots = (uint16_t *)(void *)(by_slot + capacity);
    if (before > 0) {
        memcpy(by_slot, peers->by_slot, before * sizeof(*by_slot));
        memcpy(slots, peers->probed.slots, before * sizeof(*slots));
        memcpy(slots + capacity, peers->group_numbers, groups_of(before) * sizeof(*slots));
    }
    memory_release(peers->memory, peers->by_slot, block_bytes(before), TAG);
    peers->by_slot = by_slot;
    peers->capacity = capacity;
    peers->probed.slots = slots;
    peers->group_numbers = slots + capacity;
    return true;
}

/* Returns NULL if no slot in the group has been measured. */
static struct rtt *rtt_at(const struct peers *peers, uint32_t slot) {
    const uint32_t number = peers->group_numbers[slot / RTT_GROUP_SLOTS];
    return number > 0 ? &peers->groups[number - 1].of_slot[slot % RTT_GROUP_SLOTS] : NULL;
}

static void rtt_clear(struct peers *peers, uint32_t slot) {
    struct rtt *rtt = rtt_at(peers, slot);
    if (rtt != NULL) {
        *rtt = (struct rtt){0};
    }
}

struct rtt peers_rtt(const struct peers *peers, const struct peer *peer) {
    const struct rtt *rtt = rtt_at(peers, peers_slot(peers, peer));
    return rtt != NULL ? *rtt : (struct rtt){0};
}

void peers_rtt_set(struct peers *peers, const struct peer *peer, struct rtt rtt) {
    const uint32_t slot = peers_slot(peers, peer);
    uint16_t *number = &peers->group_numbers[slot / RTT_GROUP_SLOTS];
    if (*number == 0) {
        if (!memory_grow_array(peers->memory, &peers->groups, &peers->groups_capacity,
                               peers->groups_count, groups_of(peers->capacity),
                               sizeof(*peers->groups), TAG)) {
            return;
        }
        *number = (uint16_t)++peers->groups_count;
    }
    peers->groups[*number - 1].of_slot[slot % RTT_GROUP_SLOTS] = rtt;
}

/* Few peers are DEAD, so their list is a separate, smaller allocation. */
static bool reserve_dead(struct peers *peers, uint8_t status) {
    return status != HENGE_DEAD ||
           memory_grow_array(peers->memory, &peers->dead.slots, &peers->dead_capacity,
                             peers->dead.count, peers->capacity_max, sizeof(uint16_t), TAG);
}

bool peers_is_probed(uint8_t status) {
    return status == HENGE_ALIVE || status == HENGE_SUSPECT;
}

static struct rotation *rotation_of(struct peers *peers, uint8_t status) {
    if (peers_is_probed(status)) {
        return &peers->probed;
    }
    return status == HENGE_DEAD ? &peers->dead : NULL;
}

static void move_to(struct peers *peers, struct random *random, uint32_t slot, uint8_t status) {
    const struct peer *peer = peers_at(peers, slot);
    struct rotation *from =
        peer != NULL ? rotation_of(peers, peers_known(peers, peer)->status) : NULL;
    struct rotation *to = rotation_of(peers, status);
    if (from == to) {
        return;
    }
    if (from != NULL) {
        rotation_remove(from, slot);
    }
    if (to != NULL) {
        rotation_insert(to, random, slot);
    }
}

/* Acquires the identity and indexes the slot by name. Returns IDENTITY_NONE if out of memory. */
static uint32_t take(struct peers *peers, uint32_t slot, const struct detector_peer *known) {
    struct peer_interning *interning = peers->peer_interning;
    const uint32_t identity = peer_interning_acquire(interning, known);
    if (identity == IDENTITY_NONE) {
        return IDENTITY_NONE;
    }
    const uint32_t number = interning->all[identity].name_number;
    if (!name_index_reserve(&peers->by_name, &interning->names, number, peers->expected)) {
        peer_interning_release(interning, identity);
        return IDENTITY_NONE;
    }
    peers->by_name.slots[number] = (uint16_t)slot;
    return identity;
}

bool peers_set(struct peers *peers, struct random *random, uint32_t slot,
               const struct detector_peer *known) {
    struct peer *peer = peers_at(peers, slot);
    if (peer != NULL && peers_known(peers, peer)->name_hash != known->name_hash) {
        peers_remove(peers, slot);
    }
    if ((slot >= peers->capacity && !grow(peers, slot)) || !reserve_dead(peers, known->status)) {
        return false;
    }
    const uint32_t identity = take(peers, slot, known);
    if (identity == IDENTITY_NONE) {
        return false;
    }
    move_to(peers, random, slot, known->status);
    peer = &peers->by_slot[slot];
    if (peer->identity != IDENTITY_NONE) {
        if (!peers_is_at(peers, peer, &known->address)) {
            rtt_clear(peers, slot);
        }
        peer_interning_release(peers->peer_interning, peer->identity);
    }
    peer->identity = identity;
    return true;
}

/* Clears a slot, except for the rotations. The name may already have moved to a new slot. */
static void release(struct peers *peers, uint32_t slot) {
    struct peer *peer = &peers->by_slot[slot];
    uint16_t *named = &peers->by_name.slots[peers->peer_interning->all[peer->identity].name_number];
    if (*named == slot) {
        *named = NAME_INDEX_NONE;
    }
    peer_interning_release(peers->peer_interning, peer->identity);
    peer->identity = IDENTITY_NONE;
    rtt_clear(peers, slot);
}

void peers_remove(struct peers *peers, uint32_t slot) {
    const struct peer *peer = peers_at(peers, slot);
    if (peer == NULL) {
        return;
    }
    struct rotation *rotation = rotation_of(peers, peers_known(peers, peer)->status);
    if (rotation != NULL) {
        rotation_remove(rotation, slot);
    }
    release(peers, slot);
}

void peers_clear(struct peers *peers) {
    for (uint32_t slot = 0; slot < peers->capacity; slot++) {
        if (peers_at(peers, slot) != NULL) {
            release(peers, slot);
        }
    }
    peers->probed.count = peers->probed.cursor = peers->dead.count = peers->dead.cursor = 0;
}

struct peer *peers_find(const struct peers *peers, uint64_t name_hash) {
    const uint32_t number = names_find(&peers->peer_interning->names, name_hash);
    return peers_at(peers, name_index_get(&peers->by_name, number));
}

uint32_t peers_slot(const struct peers *peers, const struct peer *peer) {
    return (uint32_t)(peer - peers->by_slot);
}

/* Points to the slot number of this name, or of the next probe target. May return NULL. */
static const uint16_t *slot_place(const struct peers *peers, uint64_t name_hash) {
    if (name_hash == 0) {
        const struct rotation *probed = &peers->probed;
        return probed->cursor < probed->count ? &probed->slots[probed->cursor] : NULL;
    }
    const uint32_t number = names_find(&peers->peer_interning->names, name_hash);
    return number < peers->by_name.capacity ? &peers->by_name.slots[number] : NULL;
}

uint32_t peers_prefetch(const struct peers *peers, uint64_t name_hash, uint32_t stage) {
    const uint16_t *place = slot_place(peers, name_hash);
    if (place == NULL) {
        return ROTATION_NONE;
    }
    if (stage == 0) {
        prefetch_bytes(place, sizeof(*place));
        return ROTATION_NONE;
    }
    const uint32_t slot = *place;
    if (slot >= peers->capacity) {
        return ROTATION_NONE;
    }
    if (stage == 1) {
        prefetch_bytes(&peers->by_slot[slot], sizeof(struct peer));
        prefetch_bytes(&peers->group_numbers[slot / RTT_GROUP_SLOTS], sizeof(uint16_t));
    } else {
        __builtin_prefetch(rtt_at(peers, slot));
        prefetch_bytes(peers_known(peers, &peers->by_slot[slot]), sizeof(struct detector_peer));
    }
    return slot;
}

uint64_t peers_generation(const struct peers *peers, const struct peer *peer) {
    return peers_known(peers, peer)->generation;
}

bool peers_is_at(const struct peers *peers, const struct peer *peer,
                 const struct henge_address *address) {
    return memcmp(&peers_known(peers, peer)->address, address, sizeof(*address)) == 0;
}

static bool is_candidate(const struct peers *peers, uint32_t slot, uint32_t except) {
    return slot != except && peers_known(peers, &peers->by_slot[slot])->status == HENGE_ALIVE;
}

static bool is_among(const uint32_t *slots, uint32_t count, uint32_t slot) {
    for (uint32_t i = 0; i < count; i++) {
        if (slots[i] == slot) {
            return true;
        }
    }
    return false;
}

/* Draws until it has enough distinct candidates or runs out of draws. Returns the number found. */
static uint32_t draw(const struct peers *peers, struct random *random, uint32_t except,
                     uint32_t *slots_out, uint32_t want) {
    uint32_t found = 0;
    for (uint32_t i = 0; i < want * SAMPLE_DRAWS && found < want; i++) {
        uint32_t slot = peers->probed.slots[random_below(random, peers->probed.count)];
        if (is_candidate(peers, slot, except) && !is_among(slots_out, found, slot)) {
            slots_out[found++] = slot;
        }
    }
    return found;
}

/* Reservoir sampling (Vitter 1985, algorithm R) in one pass, so even a single candidate is always
 * found. */
static uint32_t walk(const struct peers *peers, struct random *random, uint32_t except,
                     uint32_t *slots_out, uint32_t want) {
    uint32_t seen = 0;
    for (uint32_t i = 0; i < peers->probed.count; i++) {
        uint32_t slot = peers->probed.slots[i];
        if (!is_candidate(peers, slot, except)) {
            continue;
        }
        uint64_t chosen = seen < want ? seen : random_below(random, (uint64_t)seen + 1);
        if (chosen < want) {
            slots_out[chosen] = slot;
        }
        seen++;
    }
    return seen < want ? seen : want;
}

uint32_t peers_sample_alive(const struct peers *peers, struct random *random, uint32_t except,
                            uint32_t *slots_out, uint32_t want) {
    if (peers->probed.count >= SAMPLE_DRAWN_FROM &&
        draw(peers, random, except, slots_out, want) == want) {
        return want;
    }
    return walk(peers, random, except, slots_out, want);
}
