/* services/transfers/peer_table.c - see peer_table.h. */
#include "services/transfers/peer_table.h"
#include "base/hash.h"
#include <stdio.h>

struct peer_table peer_table_of(struct memory *memory) {
    return (struct peer_table){.memory = memory, .by_id = map_of(memory, HENGE_MEMORY_CORE)};
}

void peer_table_deinit(struct peer_table *peers) {
    while (peers->count > 0) {
        peer_table_remove(peers, peers->count - 1);
    }
    memory_release(peers->memory, peers->all, peers->capacity * sizeof(struct store_peer *),
                   HENGE_MEMORY_CORE);
    memory_release(peers->memory, peers->bits, peers->bits_capacity * sizeof(*peers->bits),
                   HENGE_MEMORY_CORE);
    map_deinit(&peers->by_id);
}

struct store_peer *peer_table_find(const struct peer_table *peers, uint64_t id) {
    const uint32_t *index = map_find(&peers->by_id, id);
    return index == NULL ? NULL : peers->all[*index];
}

struct store_peer *peer_table_get(struct peer_table *peers, const char *name) {
    const uint64_t id = hash64_text(name);
    struct store_peer *peer = peer_table_find(peers, id);
    if (peer != NULL || !map_reserve(&peers->by_id) ||
        !memory_grow_array(peers->memory, &peers->all, &peers->capacity, peers->count, UINT32_MAX,
                           sizeof(struct store_peer *), HENGE_MEMORY_CORE) ||
        !memory_grow_array(peers->memory, &peers->bits, &peers->bits_capacity,
                           peers->count / PEERS_PER_WORD, UINT32_MAX, sizeof(*peers->bits),
                           HENGE_MEMORY_CORE)) {
        return peer;
    }
    peer = memory_alloc_zeroed(peers->memory, sizeof(*peer), HENGE_MEMORY_CORE);
    if (peer != NULL) {
        peer->id = id;
        (void)snprintf(peer->name, sizeof(peer->name), "%s", name);
        (void)map_set(&peers->by_id, id, peers->count);
        peer->index = peers->count++;
        peers->all[peer->index] = peer;
        peer_table_touch(peers, peer);
    }
    return peer;
}

void peer_table_touch(struct peer_table *peers, const struct store_peer *peer) {
    peers->bits[peer->index / PEERS_PER_WORD].busy |= UINT64_C(1) << peer->index % PEERS_PER_WORD;
}

void peer_table_touch_all(struct peer_table *peers) {
    for (uint32_t i = 0; i < peers->count; i++) {
        peer_table_touch(peers, peers->all[i]);
    }
}

void peer_table_rest(struct peer_table *peers, const struct store_peer *peer, bool is_lagging) {
    struct peer_bits *word = &peers->bits[peer->index / PEERS_PER_WORD];
    const uint64_t bit = UINT64_C(1) << peer->index % PEERS_PER_WORD;
    word->busy &= ~bit;
    word->lagging = is_lagging ? word->lagging | bit : word->lagging & ~bit;
}

static struct store_peer *find_from(const struct peer_table *peers, uint32_t index, bool is_busy) {
    for (; index < peers->count; index += PEERS_PER_WORD - index % PEERS_PER_WORD) {
        const struct peer_bits *word = &peers->bits[index / PEERS_PER_WORD];
        const uint64_t bits =
            (is_busy ? word->busy : word->lagging & ~word->busy) >> index % PEERS_PER_WORD;
        if (bits != 0) {
            return peers->all[index + (uint32_t)__builtin_ctzll(bits)];
        }
    }
    return NULL;
}

struct store_peer *peer_table_busy_from(const struct peer_table *peers, uint32_t index) {
    return find_from(peers, index, true);
}

struct store_peer *peer_table_lagging_from(const struct peer_table *peers, uint32_t index) {
    return find_from(peers, index, false);
}

bool peer_table_has_missing(const struct peer_table *peers) {
    FOR_EACH_BUSY_PEER(peer, peers) {
        if (peer_is_missing(peer)) {
            return true;
        }
    }
    return false;
}

bool peer_table_add_holds(struct peer_table *peers, struct store_peer *peer, struct range range) {
    if (!peer->is_listed_holder) {
        peer->is_listed_holder = true;
        peer->next_holder = peers->holders;
        peers->holders = peer;
    }
    return ranges_add(&peer->holds, peers->memory, range);
}

bool peer_table_remove_holds(struct peer_table *peers, struct store_peer *peer,
                             struct range range) {
    return ranges_remove(&peer->holds, peers->memory, range);
}

void peer_table_clear_holds(struct peer_table *peers, struct store_peer *peer) {
    ranges_clear(&peer->holds, peers->memory);
}

void peer_table_prune_holders(struct peer_table *peers) {
    for (struct store_peer **place = &peers->holders; *place != NULL;) {
        if ((*place)->holds.count == 0) {
            (*place)->is_listed_holder = false;
            *place = (*place)->next_holder;
        } else {
            place = &(*place)->next_holder;
        }
    }
}

void peer_table_cut(const struct peer_table *peers, struct range *range) {
    for (const struct store_peer *peer = peers->holders; peer != NULL; peer = peer->next_holder) {
        (void)ranges_cut(&peer->holds, range);
    }
}

bool owners_have(const struct owner_peers *owners, const struct store_peer *peer) {
    for (uint32_t i = 0; i < owners->count; i++) {
        if (owners->all[i] == peer) {
            return true;
        }
    }
    return false;
}

struct holder_walk holder_walk_of(const struct peer_table *peers, const struct owner_peers *owners,
                                  struct range range) {
    return (struct holder_walk){.owners = owners, .range = range, .listed = peers->holders};
}

const struct store_peer *holder_walk_next(struct holder_walk *walk) {
    while (walk->index < walk->owners->count) {
        const struct store_peer *peer = walk->owners->all[walk->index++];
        if (!peer->is_out && !peer_is_void(peer)) {
            return peer;
        }
    }
    while (walk->listed != NULL) {
        const struct store_peer *peer = walk->listed;
        walk->listed = peer->next_holder;
        if (ranges_overlap(&peer->holds, walk->range) && !owners_have(walk->owners, peer) &&
            !peer_is_void(peer)) {
            return peer;
        }
    }
    return NULL;
}

void peer_table_remove(struct peer_table *peers, uint32_t index) {
    struct store_peer *peer = peers->all[index];
    struct store_peer *last = peers->all[--peers->count];
    peer_table_touch(peers, peer);
    peer_table_rest(peers, last, false);
    last->index = index;
    peers->all[index] = last;
    *map_find(&peers->by_id, last->id) = index;
    (void)map_remove(&peers->by_id, peer->id);
    source_forget_offers(&peer->source, peers->memory);
    ranges_clear(&peer->holds, peers->memory);
    if (peer->is_listed_holder) {
        peer_table_prune_holders(peers);
    }
    ranges_clear(&peer->debt, peers->memory);
    ranges_clear(&peer->unasked, peers->memory);
    ranges_clear(&peer->confirmed, peers->memory);
    ranges_clear(&peer->disk.lapsed, peers->memory);
    ranges_clear(&peer->testimony.doubts, peers->memory);
    memory_release(peers->memory, peer, sizeof(*peer), HENGE_MEMORY_CORE);
}
