/* tools/sim/fleet/requests.c - see requests.h. */
#include "tools/sim/fleet/requests.h"
#include <inttypes.h>
#include <string.h>

/* The owners and pending owners of a key that serve requests. */
struct replicas {
    uint32_t count;
    struct replica {
        struct engine *engine;
        bool is_current, is_next;
    } all[2 * HENGE_ROUTE_OWNERS_MAX];
};

static uint64_t hash_of(const struct engine *engine, uint32_t key) {
    return engine->options.keys->hashes[key];
}

static uint32_t quorum_of(const struct engine *engine) {
    return (engine->options.keys->replicas / 2) + 1;
}

/* Puts one of the transfers' questions for worker threads. */
static bool ask(const struct engine *engine, uint32_t key,
                typeof(henge_transfers_view_has) *question) {
    const struct henge_view *view;
    const uint64_t hash = hash_of(engine, key);
    henge_reader_begin(engine->machine->reader, &view);
    const bool answer = question(engine->transfers, view, hash - 1, hash);
    henge_reader_end(engine->machine->reader);
    return answer;
}

static struct replicas replicas_of(const struct engine *via, uint32_t key) {
    struct replicas found = {.count = 0};
    const struct henge_view *view;
    struct henge_route route;
    henge_reader_begin(via->machine->reader, &view);
    /* As in the example, a member coordinates requests whatever the state of its own disk. */
    const bool has_route =
        engine_answers(via) && henge_transfers_sees_majority(via->transfers) &&
        henge_view_route(view, hash_of(via, key), via->options.keys->replicas, &route) == HENGE_OK;
    for (uint32_t i = 0; has_route && i < route.owners_count + route.pending_count; i++) {
        const bool is_current = i < route.owners_count;
        const uint32_t slot =
            is_current ? route.owners[i].slot : route.pending[i - route.owners_count].slot;
        struct engine *engine = engine_reach(via, view, slot);
        if (engine_serves(engine)) {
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
    const uint64_t rings = henge_view_rings_fingerprint(view, nullptr);
    henge_reader_end(engine->machine->reader);
    return rings;
}

bool request_write(const struct engine *via, uint32_t key, struct row change, uint32_t lost) {
    const struct replicas replicas = replicas_of(via, key);
    uint32_t current = 0, next = 0;
    for (uint32_t i = 0; i < replicas.count; i++) {
        const struct replica *replica = &replicas.all[i];
        if ((lost >> i & 1) == 0 && !replica->engine->is_hung &&
            rings_of(replica->engine) == rings_of(via)) {
            engine_merge(replica->engine, key, change);
            current += replica->is_current && ask(replica->engine, key, henge_transfers_view_has);
            next += replica->is_next;
        }
    }
    return current >= quorum_of(via) && next >= quorum_of(via);
}

/* A current owner answers only where it is complete, and a pending one always does. */
static struct replicas answering(const struct engine *via, uint32_t key) {
    const struct replicas replicas = replicas_of(via, key);
    const uint64_t rings = replicas.count > 0 ? rings_of(via) : 0;
    struct replicas found = {.count = 0};
    for (uint32_t i = 0; i < replicas.count; i++) {
        const struct replica *replica = &replicas.all[i];
        if (rings_of(replica->engine) == rings &&
            (!replica->is_current || ask(replica->engine, key, henge_transfers_view_has))) {
            found.all[found.count++] = *replica;
        }
    }
    return found;
}

bool request_read(const struct engine *via, uint32_t key, struct answer *answer_out) {
    const struct replicas replicas = answering(via, key);
    bool has_quorum = false;
    *answer_out = (struct answer){.always = UINT64_MAX};
    for (uint32_t subset = 1; subset < 1U << replicas.count; subset++) {
        struct row merged = {0};
        uint32_t current = 0, next = 0;
        for (uint32_t i = 0; i < replicas.count; i++) {
            if ((subset >> i & 1) != 0) {
                row_merge(&merged, replicas.all[i].engine->rows[key]);
                current += replicas.all[i].is_current;
                next += replicas.all[i].is_next;
            }
        }
        if (current >= quorum_of(via) && next >= quorum_of(via)) {
            has_quorum = true;
            answer_out->always &= merged.records;
            answer_out->sometimes |= merged.records;
        }
    }
    return has_quorum;
}

const struct engine *request_replica(const struct engine *via, uint32_t key, uint32_t position) {
    const struct replicas replicas = replicas_of(via, key);
    return position < replicas.count ? replicas.all[position].engine : nullptr;
}

bool request_is_settled(const struct engine *via, uint32_t key) {
    return ask(via, key, henge_transfers_view_is_settled);
}

uint64_t request_collect(const struct engine *via, uint32_t key, bool guesses) {
    const uint64_t tombstones = via->rows[key].tombstones;
    if (tombstones == 0 || !(guesses || request_is_settled(via, key))) {
        return 0;
    }
    const struct replicas replicas = replicas_of(via, key);
    bool is_confirmed = replicas.count == via->options.keys->replicas;
    for (uint32_t i = 0; i < replicas.count; i++) {
        const struct replica *replica = &replicas.all[i];
        is_confirmed &= replica->is_current && replica->is_next && !replica->engine->is_hung &&
                        rings_of(replica->engine) == rings_of(via);
    }
    for (uint32_t i = 0; i < replicas.count && is_confirmed; i++) {
        struct row *row = &replicas.all[i].engine->rows[key];
        row->records &= ~tombstones;
        row->tombstones &= ~tombstones;
    }
    return is_confirmed ? tombstones : 0;
}

bool request_has_quorum(const struct engine *via, uint32_t key) {
    const struct replicas replicas = replicas_of(via, key);
    uint32_t current = 0, next = 0;
    for (uint32_t i = 0; i < replicas.count; i++) {
        if (!replicas.all[i].engine->is_hung) {
            current += replicas.all[i].is_current && engine_has(replicas.all[i].engine, key);
            next += replicas.all[i].is_next;
        }
    }
    return current >= quorum_of(via) && next >= quorum_of(via);
}

void request_explain(const struct engine *via, uint32_t key, char *text, size_t bytes) {
    const struct replicas replicas = replicas_of(via, key);
    for (uint32_t i = 0; i < replicas.count; i++) {
        const struct engine *engine = replicas.all[i].engine;
        const size_t used = strlen(text);
        snprintf(text + used, bytes - used, "; %s %s %#" PRIx64, engine->machine->name,
                 rings_of(engine) != rings_of(via) ? "has other rings, and"
                 : !replicas.all[i].is_current     ? "is pending with"
                 : engine_has(engine, key)         ? "is complete with"
                                                   : "is incomplete with",
                 engine->rows[key].records);
    }
}
