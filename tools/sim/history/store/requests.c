/* tools/sim/history/store/requests.c - see requests.h. */
#include "tools/sim/history/store/requests.h"
#include "base/hash.h"

/* The owners and pending owners of a key that serve requests. */
struct replicas {
    uint32_t count;
    struct replica {
        struct engine *engine;
        bool is_current, is_next;
    } all[2 * STORE_REPLICAS];
};

static bool serves(const struct engine *engine) {
    return engine_is_open(engine) && henge_transfers_sees_majority(engine->transfers);
}

static struct replicas replicas_of(const struct engine *via, uint32_t key) {
    struct replicas found = {.count = 0};
    const struct henge_view *view;
    struct henge_route route;
    henge_reader_begin(via->machine->reader, &view);
    const bool has_route =
        serves(via) && henge_view_route(view, key_hash(key), STORE_REPLICAS, &route) == HENGE_OK;
    for (uint32_t i = 0; has_route && i < route.owners_count + route.pending_count; i++) {
        const bool is_current = i < route.owners_count;
        const uint32_t slot =
            is_current ? route.owners[i].slot : route.pending[i - route.owners_count].slot;
        struct engine *engine = engine_reach(via, view, slot);
        if (serves(engine)) {
            found.all[found.count++] = (struct replica){
                .engine = engine,
                .is_current = is_current,
                .is_next = !is_current || (route.owners[i].flags & HENGE_OWNER_LEAVING) == 0};
        }
    }
    henge_reader_end(via->machine->reader);
    return found;
}

static uint64_t rings_of(const struct engine *engine) {
    const struct henge_view *view;
    henge_reader_begin(engine->machine->reader, &view);
    const uint64_t rings =
        hash64_pair(henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT)),
                    henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT)));
    henge_reader_end(engine->machine->reader);
    return rings;
}

bool request_write(const struct engine *via, uint32_t key, uint64_t bit, uint32_t lost) {
    const struct replicas replicas = replicas_of(via, key);
    uint32_t current = 0, next = 0;
    for (uint32_t i = 0; i < replicas.count; i++) {
        const struct replica *replica = &replicas.all[i];
        if (i != lost && rings_of(replica->engine) == rings_of(via)) {
            replica->engine->values[key] |= bit;
            current += replica->is_current;
            next += replica->is_next;
        }
    }
    return current >= STORE_QUORUM && next >= STORE_QUORUM;
}

bool request_read(const struct engine *via, uint32_t key, uint64_t *value_out) {
    const struct replicas replicas = replicas_of(via, key);
    uint64_t answers[STORE_REPLICAS];
    uint32_t count = 0;
    *value_out = UINT64_MAX;
    for (uint32_t i = 0; i < replicas.count; i++) {
        const struct engine *engine = replicas.all[i].engine;
        if (replicas.all[i].is_current && rings_of(engine) == rings_of(via) &&
            engine_has(engine, key)) {
            for (uint32_t other = 0; other < count; other++) {
                *value_out &= answers[other] | engine->values[key];
            }
            answers[count++] = engine->values[key];
        }
    }
    return count >= STORE_QUORUM;
}

bool request_has_quorum(const struct engine *via, uint32_t key) {
    const struct replicas replicas = replicas_of(via, key);
    uint32_t current = 0, next = 0;
    for (uint32_t i = 0; i < replicas.count; i++) {
        current += replicas.all[i].is_current && engine_has(replicas.all[i].engine, key);
        next += replicas.all[i].is_next;
    }
    return current >= STORE_QUORUM && next >= STORE_QUORUM;
}
