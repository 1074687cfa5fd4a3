/* tools/sim/history/store/copies.c - see copies.h. */
#include "tools/sim/history/store/copies.h"
#include "base/hash.h"
#include "tools/sim/fleet/requests.h"
#include "tools/sim/history/store/store_state.h"

static uint64_t keys_in(const struct machine *machine, enum henge_ring_which which,
                        const char *name) {
    const struct henge_view *view;
    const uint64_t *hashes = store_of(cluster_on(machine->fleet))->hashes;
    uint64_t keys = 0;
    henge_reader_begin(machine->reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, which);
    const uint32_t slot = henge_ring_slot_of(ring, name);
    for (uint32_t key = 0; key < STORE_KEYS && slot != HENGE_NO_SLOT; key++) {
        struct henge_route route;
        const bool has_owners =
            henge_ring_owners(ring, hashes[key], STORE_REPLICAS, &route) == HENGE_OK;
        for (uint32_t i = 0; has_owners && i < route.owners_count; i++) {
            keys |= (uint64_t)(route.owners[i].slot == slot) << key;
        }
    }
    henge_reader_end(machine->reader);
    return keys;
}

uint64_t keys_of(const struct machine *machine, const char *name) {
    return keys_in(machine, HENGE_RING_CURRENT, name);
}

/* The members on side 0 whose store is open, and whose node has a majority. */
static struct servers majority_of(const struct cluster *cluster) {
    const struct servers side = cluster_side(cluster, 0);
    struct servers majority = {.count = 0};
    for (uint32_t i = 0; i < side.count; i++) {
        const struct machine *machine = &side.all[i]->machine;
        if (engine_is_open(machine->application) && henge_node_has_majority(machine->node)) {
            majority.all[majority.count++] = side.all[i];
        }
    }
    return majority;
}

static uint64_t digest_of_rings(const struct servers *servers) {
    uint64_t digest = 0;
    for (uint32_t i = 0; i < servers->count; i++) {
        const struct machine *machine = &servers->all[i]->machine;
        const struct henge_view *view;
        henge_reader_begin(machine->reader, &view);
        digest =
            hash64_pair(digest, henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT)));
        henge_reader_end(machine->reader);
    }
    return digest;
}

/* Its own ring does not count, since it starts as JOINING there. */
static void track_ownership(struct server *server, const struct servers *majority) {
    uint64_t owned = UINT64_MAX;
    bool is_known = false;
    for (uint32_t i = 0; i < majority->count; i++) {
        if (majority->all[i] != server) {
            owned &= keys_of(&majority->all[i]->machine, server->machine.name);
            is_known = true;
        }
    }
    server->owned_keys = is_known ? owned : server->owned_keys;
    server->kept_keys &= server->owned_keys;
}

static void track_completeness(struct server *server) {
    const uint64_t missing = server->owned_keys & ~server->kept_keys;
    for (uint32_t key = 0; key < STORE_KEYS && missing != 0; key++) {
        if ((missing >> key & 1) != 0 && engine_has(server->machine.application, key)) {
            server->kept_keys |= UINT64_C(1) << key;
        }
    }
}

void copies_track(struct cluster *cluster, uint64_t *rings) {
    const struct servers majority = majority_of(cluster);
    const uint64_t digest = digest_of_rings(&majority);
    for (uint32_t i = 0; i < cluster->servers_count && digest != *rings; i++) {
        if (cluster->servers[i]->fate <= FATE_AWAY) {
            track_ownership(cluster->servers[i], &majority);
        }
    }
    *rings = digest;
    for (uint32_t i = 0; i < majority.count; i++) {
        track_completeness(majority.all[i]);
    }
}

/* A member that was away must learn from a majority that it has been an owner throughout. */
static bool has_witnesses(const struct cluster *cluster, const struct servers *side) {
    uint32_t owners = 0, witnesses = 0;
    for (uint32_t i = 0; i < cluster->servers_count; i++) {
        owners += cluster->servers[i]->fate <= FATE_AWAY && cluster->servers[i]->owned_keys != 0;
    }
    for (uint32_t i = 0; i < side->count; i++) {
        witnesses += side->all[i]->is_witness && side->all[i]->owned_keys != 0;
    }
    return 2 * witnesses > owners;
}

/* Returns the keys of which these servers are a quorum of intact owners in both of via's rings. A
 * pending owner needs no data, but one that is still refilling an empty disk counts as down. */
static uint64_t intact_keys(const struct machine *via, const struct servers *side) {
    struct {
        uint64_t once, twice;
    } current = {}, next = {};
    for (uint32_t i = 0; i < side->count; i++) {
        const struct server *server = side->all[i];
        const uint64_t pending =
            engine_is_accepted(server->machine.application) ? ~server->owned_keys : 0;
        const uint64_t keys =
            keys_in(via, HENGE_RING_NEXT, server->machine.name) & (server->kept_keys | pending);
        current.twice |= current.once & server->kept_keys;
        current.once |= server->kept_keys;
        next.twice |= next.once & keys;
        next.once |= keys;
    }
    return current.twice & next.twice;
}

bool check_readable(struct cluster *cluster, struct detail *detail_out) {
    const struct servers side = cluster_side(cluster, 0), majority = majority_of(cluster);
    for (uint32_t i = 0; i < side.count; i++) {
        if (!engine_is_open(side.all[i]->machine.application) && majority.count > 0) {
            snprintf(detail_out->text, sizeof(detail_out->text), "%s has no open store",
                     side.all[i]->machine.name);
            return false;
        }
    }
    if (majority.count < side.count && cluster_keeps_majority(cluster, 0, 0)) {
        snprintf(detail_out->text, sizeof(detail_out->text), "only %u of %u members can serve",
                 majority.count, side.count);
        return false;
    }
    for (uint32_t i = 0; i < majority.count && has_witnesses(cluster, &side); i++) {
        const struct machine *via = &majority.all[i]->machine;
        const uint64_t intact = intact_keys(via, &side);
        for (uint32_t key = 0; key < STORE_KEYS; key++) {
            struct answer answer;
            if ((intact >> key & 1) != 0 && !request_read(via->application, key, &answer)) {
                snprintf(detail_out->text, sizeof(detail_out->text),
                         "a read of key %u through %s fails", key, via->name);
                request_explain(via->application, key, detail_out->text, sizeof(detail_out->text));
                return false;
            }
        }
    }
    return true;
}

bool check_same_majority(struct cluster *cluster, struct detail *detail_out) {
    for (uint32_t i = 0; i < cluster->fleet.processes_count; i++) {
        const struct machine *machine = cluster->fleet.processes[i];
        const struct engine *engine = machine->application;
        const bool has_majority = henge_node_has_majority(machine->node);
        if (machine->state == MACHINE_RUNNING && engine_is_open(engine) &&
            henge_transfers_sees_majority(engine->transfers) != has_majority) {
            snprintf(detail_out->text, sizeof(detail_out->text), "only the %s of %s has a majority",
                     has_majority ? "node" : "store", machine->name);
            return false;
        }
    }
    return true;
}
