/* bench/transfers/clients.c - see clients.h. */
#include "bench/transfers/clients.h"
#include "bench/transfers/require.h"

/* A fiftieth of the keys is then requested in each second. */
enum { KEYS_PER_REQUEST = 1000 };

/* The owners and pending owners that accept a request. */
struct replicas {
    uint32_t count;
    struct replica {
        struct engine *engine;
        bool is_complete;
        bool is_current, is_next; /* whether it counts toward the quorum of that ring */
    } all[2 * ENGINE_REPLICAS];
};

struct votes {
    uint32_t current, next;
};

static uint32_t draw(struct clients *clients, uint32_t limit) {
    return (uint32_t)random_below(&clients->random, limit);
}

static void votes_add(struct votes *votes, const struct replica *replica) {
    votes->current += replica->is_current;
    votes->next += replica->is_next;
}

static bool is_quorum(struct votes votes) {
    return votes.current >= ENGINE_QUORUM && votes.next >= ENGINE_QUORUM;
}

static void ask(struct replicas *replicas, struct replica replica, uint64_t hash, uint64_t rings) {
    const struct engine *engine = replica.engine;
    const struct henge_view *view;
    if (!engine_serves(engine)) {
        return;
    }
    henge_reader_begin(engine->reader, &view);
    if (henge_view_rings_fingerprint(view, NULL) == rings) {
        replica.is_complete = henge_transfers_view_has(engine->transfers, view, hash - 1, hash);
        replica.is_current &= replica.is_complete;
        replicas->all[replicas->count++] = replica;
    }
    henge_reader_end(engine->reader);
}

static struct replicas replicas_of(const struct engine *via, uint64_t hash) {
    struct replicas routed = {.count = 0}, accepting = {.count = 0};
    struct henge_route route;
    const struct henge_view *view;
    if (!engine_serves(via)) {
        return accepting;
    }
    henge_reader_begin(via->reader, &view);
    const uint64_t rings = henge_view_rings_fingerprint(view, NULL);
    const bool has_route = henge_view_route(view, hash, ENGINE_REPLICAS, &route) == HENGE_OK;
    for (uint32_t i = 0; has_route && i < route.owners_count; i++) {
        routed.all[routed.count++] =
            (struct replica){.engine = cluster_find_engine(view, route.owners[i].slot),
                             .is_current = true,
                             .is_next = (route.owners[i].flags & HENGE_OWNER_LEAVING) == 0};
    }
    for (uint32_t i = 0; has_route && i < route.pending_count; i++) {
        routed.all[routed.count++] = (struct replica){
            .engine = cluster_find_engine(view, route.pending[i].slot), .is_next = true};
    }
    henge_reader_end(via->reader);
    for (uint32_t i = 0; i < routed.count; i++) {
        ask(&accepting, routed.all[i], hash, rings);
    }
    return accepting;
}

/* A write reaches only as many replicas as it needs, so that a bad fetch shows in a later read. */
static bool write_key(struct clients *clients, const struct replicas *replicas, uint32_t key) {
    const uint32_t first = draw(clients, 2 * ENGINE_REPLICAS);
    struct votes votes = {0};
    clients->last_version++;
    for (uint32_t i = 0; i < replicas->count && !is_quorum(votes); i++) {
        const struct replica *replica = &replicas->all[(first + i) % replicas->count];
        replica->engine->versions[key] = clients->last_version;
        votes_add(&votes, replica);
    }
    if (is_quorum(votes)) {
        clients->acknowledged[key] = clients->last_version;
    }
    return is_quorum(votes);
}

/* Any quorum may answer first, so the outdated answers alone must not form one. */
static bool read_key(struct clients *clients, const struct replicas *replicas, uint32_t key) {
    struct votes all = {0}, outdated = {0};
    for (uint32_t i = 0; i < replicas->count; i++) {
        const struct replica *replica = &replicas->all[i];
        votes_add(&all, replica);
        if ((replica->is_complete ? replica->engine->versions[key] : 0) <
            clients->acknowledged[key]) {
            votes_add(&outdated, replica);
        }
    }
    if (is_quorum(outdated)) {
        fail("a read of key %u misses an acknowledged write", key);
    }
    clients->reads += is_quorum(all);
    return is_quorum(all);
}

/* Returns whether both requests have reached a quorum. */
static bool read_and_write(struct clients *clients, uint32_t key) {
    const struct member *via;
    do {
        via = cluster_member(draw(clients, clients->members + 1));
    } while (via->node == NULL);
    const struct replicas replicas = replicas_of(&via->engine, key_hash(key, clients->keys));
    const bool is_read = read_key(clients, &replicas, key);
    return write_key(clients, &replicas, key) && is_read;
}

void clients_tick(struct clients *clients) {
    for (uint32_t i = 0; i < clients->keys; i += KEYS_PER_REQUEST) {
        (void)read_and_write(clients, draw(clients, clients->keys));
    }
}

void clients_check_all(struct clients *clients) {
    for (uint32_t key = 0; key < clients->keys; key++) {
        if (!read_and_write(clients, key)) {
            fail("key %u has no quorum, although the cluster is stable", key);
        }
    }
}

static bool is_settled(const struct engine *engine, uint64_t hash) {
    const struct henge_view *view;
    henge_reader_begin(engine->reader, &view);
    const bool result = henge_transfers_view_is_settled(engine->transfers, view, hash - 1, hash);
    henge_reader_end(engine->reader);
    return result;
}

bool clients_find_all_settled(const struct clients *clients) {
    for (uint32_t key = 0; key < clients->keys; key++) {
        const uint64_t hash = key_hash(key, clients->keys);
        const struct replicas replicas = replicas_of(&cluster_member(0)->engine, hash);
        if (replicas.count != ENGINE_REPLICAS ||
            !is_settled(replicas.all[key % ENGINE_REPLICAS].engine, hash)) {
            return false;
        }
    }
    return true;
}

struct clients clients_of(const struct cluster_shape *shape) {
    const struct clients clients = {.members = shape->members,
                                    .keys = shape->keys,
                                    .random = random_of_seed(shape->seed),
                                    .acknowledged = calloc(shape->keys + 1, sizeof(uint32_t))};
    require(clients.acknowledged != NULL, "out of memory");
    return clients;
}

void clients_deinit(struct clients *clients) {
    free(clients->acknowledged);
}
