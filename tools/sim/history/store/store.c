/* tools/sim/history/store/store.c - see store.h. */
#include "tools/sim/history/store/store.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include "tools/sim/history/cluster/actions.h"
#include "tools/sim/history/judge/judge.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/store/copies.h"
#include "tools/sim/fleet/requests.h"
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

enum {
    TICKS_PER_PERIOD = 4,
    TICKS_PER_WRITE = 2,
    TICKS_PER_DELETE = 4,
    TICKS_PER_COLLECTION = 8,
    WRITES_MAX = 64 * STORE_KEYS,
    /* A write loses one of its messages in half of the cases. */
    LOST_POSITIONS = 2 * STORE_REPLICAS,
    PLACE_POLL_MS = 20,
    ERASE_MS = 20,
    READ_PATIENCE = 60 /* in periods */
};

void store_report(struct store *store, enum finding kind, const char *format, ...) {
    struct detail detail;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(detail.text, sizeof(detail.text), format, arguments);
    va_end(arguments);
    if ((store->cluster->findings.mask & 1U << kind) == 0) {
        judge_report(store->cluster, kind, &detail);
    }
}

/* Owners. */

static uint64_t owners_digest(const struct store *store, const struct henge_ring *ring) {
    uint64_t digest = 0;
    for (uint32_t key = 0; key < STORE_KEYS; key++) {
        struct henge_route route;
        const bool has_owners =
            henge_ring_owners(ring, store->hashes[key], STORE_REPLICAS, &route) == HENGE_OK;
        for (uint32_t i = 0; has_owners && i < route.owners_count; i++) {
            digest = hash64_pair(digest, hash64_text(henge_ring_name(ring, route.owners[i].slot)));
        }
    }
    return digest | 1;
}

void store_pin_owners(struct store *store) {
    const struct machine *machine = &cluster_side(store->cluster, 0).all[0]->machine;
    const struct henge_view *view;
    henge_reader_begin(machine->reader, &view);
    store->pinned_owners = owners_digest(store, henge_view_ring(view, HENGE_RING_CURRENT));
    store->pinned_fingerprint = 0;
    henge_reader_end(machine->reader);
}

void store_unpin_owners(struct store *store) {
    store->pinned_owners = 0;
}

static void judge_owners(struct store *store, const struct machine *machine) {
    const struct henge_view *view;
    henge_reader_begin(machine->reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    if (henge_ring_fingerprint(ring) != store->pinned_fingerprint &&
        owners_digest(store, ring) != store->pinned_owners) {
        store_report(store, FINDING_KEYS_MOVED, "keys have other owners on %s", machine->name);
    }
    store->pinned_fingerprint = henge_ring_fingerprint(ring);
    henge_reader_end(machine->reader);
}

static uint64_t keys_given(const struct store *store, const struct server *server) {
    const struct servers side = cluster_side(store->cluster, 0);
    uint64_t keys = 0;
    for (uint32_t i = 0; i < side.count; i++) {
        if (side.all[i] != server && engine_is_open(engine_of(side.all[i]))) {
            keys |= keys_of(&side.all[i]->machine, server->machine.name);
        }
    }
    return keys;
}

bool store_has_place(const struct store *store, const struct server *server) {
    return keys_given(store, server) != 0;
}

void store_await_place(struct store *store, const struct server *server) {
    const struct engine *engine = engine_of(server);
    const uint64_t arrivals = engine->arrivals;
    const uint64_t patience_ms = (uint64_t)STORE_PATIENCE * store->cluster->shape.period_ms;
    for (uint64_t ms = 0; ms < patience_ms && !store_has_place(store, server);
         ms += PLACE_POLL_MS) {
        cluster_wait_ms(store->cluster, PLACE_POLL_MS);
    }
    const uint64_t keys = keys_given(store, server);
    for (uint32_t key = 0; key < STORE_KEYS; key++) {
        if ((keys >> key & 1) != 0 && (engine->arrivals == arrivals || !engine_has(engine, key))) {
            store_report(store, FINDING_EMPTY_OWNER, "%s owns key %u, but has not fetched it",
                         server->machine.name, key);
        }
    }
}

/* Clients. */

/* With a pending owner, a write that misses two replicas can still have both of its quorums. */
static uint32_t draw_losses(struct store *store) {
    uint32_t lost = 1U << between(&store->random, 0, LOST_POSITIONS - 1);
    if (store->cluster->shape.declarers != NO_QUORUM_STORE && chance(&store->random, 50)) {
        lost |= 1U << STORE_REPLICAS;
    }
    return lost;
}

static void write_next(struct store *store, const struct engine *via, uint32_t lost) {
    const uint32_t key = store->writes_sent % STORE_KEYS;
    const uint64_t bit = UINT64_C(1) << store->writes_sent / STORE_KEYS;
    store->writes_sent++;
    if (request_write(via, key, (struct row){.records = bit}, lost)) {
        store->acknowledged[key] |= bit;
        store->counts.writes++;
    }
}

/* Deletes about a quarter of a key's records, including those whose write has failed. */
static void delete_some(struct store *store, const struct engine *via, uint32_t lost) {
    const uint32_t key = between(&store->random, 0, STORE_KEYS - 1);
    const uint32_t written = (store->writes_sent + STORE_KEYS - 1 - key) / STORE_KEYS;
    uint64_t records = 0;
    for (uint32_t i = 0; i < written; i++) {
        records |= (uint64_t)chance(&store->random, 25) << i;
    }
    store->acknowledged[key] &= ~records; /* even a failed delete may take effect */
    store->given_up[key] &= ~records;
    store->salvaged[key] &= ~records;
    if (records != 0 && request_write(via, key, (struct row){.tombstones = records}, lost)) {
        store->deleted[key] |= records;
        store->counts.deletes++;
    }
}

bool store_seems_idle(const struct store *store) {
    const struct servers side = cluster_side(store->cluster, 0);
    for (uint32_t i = 0; i < side.count; i++) {
        const struct engine *engine = engine_of(side.all[i]);
        if (!engine_is_open(engine) || engine->fetches_count > 0 ||
            henge_transfers_waits_for(engine->transfers, NULL, 0) > 0) {
            return false;
        }
    }
    return true;
}

static void collect(struct store *store, const struct engine *via) {
    const bool guesses = store->may_guess && !application_of(via)->options.declares_quorum &&
                         store_seems_idle(store);
    for (uint32_t key = 0; key < STORE_KEYS && engine_is_open(via); key++) {
        const uint64_t dropped = request_collect(via, key, guesses);
        store->deleted[key] |= dropped;
        store->collected[key] |= dropped;
        store->counts.collections += dropped != 0;
    }
}

static bool read_key(struct store *store, const struct engine *via, uint32_t key) {
    struct answer answer;
    if (!request_read(via, key, &answer)) {
        return false;
    }
    store->counts.reads++;
    const uint64_t missed = store->acknowledged[key] & ~answer.always;
    const uint64_t revived = store->deleted[key] & ~store->revivable[key] & answer.sometimes;
    if ((missed | revived) != 0) {
        char owners[FINDING_DETAIL_BYTES] = "";
        request_explain(via, key, owners, sizeof(owners));
        store_report(store, missed != 0 ? FINDING_STALE_READ : FINDING_KEY_REVIVED,
                     "a read of key %u through %s %s %#" PRIx64 "%s", key, via->machine->name,
                     missed != 0 ? "misses the writes" : "returns the deleted records",
                     missed != 0 ? missed : revived, owners);
    }
    return true;
}

/* Lists the members that could answer for the key, and those that refuse all requests. */
static void report_no_quorum(struct store *store, const struct servers *side, uint32_t key) {
    char text[FINDING_DETAIL_BYTES] = "";
    for (uint32_t i = 0; i < side->count; i++) {
        const struct engine *engine = engine_of(side->all[i]);
        const char *state = !engine_is_open(engine)                             ? "is not open"
                            : !henge_transfers_sees_majority(engine->transfers) ? "sees no majority"
                            : engine_has(engine, key)                           ? "has it"
                                                                                : NULL;
        const size_t used = strlen(text);
        if (state != NULL) {
            snprintf(text + used, sizeof(text) - used, "; %s %s", engine->machine->name, state);
        }
    }
    store_report(store, FINDING_QUORUM_LOST, "no member finds a quorum for key %u%s", key, text);
}

void store_judge_quorums(struct store *store) {
    const struct servers side = cluster_side(store->cluster, 0);
    for (uint32_t key = 0; key < STORE_KEYS && !store->has_outage; key++) {
        bool has_quorum = false;
        for (uint32_t i = 0; i < side.count && !has_quorum; i++) {
            has_quorum = request_has_quorum(engine_of(side.all[i]), key);
        }
        if (!has_quorum) {
            report_no_quorum(store, &side, key);
            return;
        }
    }
}

/* Returns NULL if the process is suspended, or belongs to another store. */
static const struct engine *coordinator_on(struct machine *machine) {
    const bool is_ours = server_on(machine)->fate != FATE_FOREIGN;
    return machine->state == MACHINE_RUNNING && is_ours ? machine->application : NULL;
}

static const struct engine *any_engine(struct store *store) {
    const struct fleet *fleet = &store->cluster->fleet;
    return coordinator_on(fleet->processes[random_below(&store->random, fleet->processes_count)]);
}

static void run_quorum_clients(struct store *store) {
    copies_track(store->cluster, &store->tracked_rings);
    const struct engine *via = any_engine(store);
    if (!engine_answers(via)) {
        return;
    }
    if (store->ticks % TICKS_PER_DELETE == 1) {
        delete_some(store, via, draw_losses(store));
    } else if (store->ticks % TICKS_PER_COLLECTION == 3) {
        collect(store, via);
    }
    /* A copy may be wrongly complete for only a moment. */
    for (uint32_t key = 0; key < STORE_KEYS && store->has_outage; key++) {
        (void)read_key(store, via, key);
    }
}

static void run_clients(struct store *store) {
    const struct fleet *fleet = &store->cluster->fleet;
    struct random *random = &store->random;
    for (uint32_t i = 0; i < fleet->processes_count; i++) {
        struct machine *machine = fleet->processes[i];
        if (!engine_answers(coordinator_on(machine))) {
            continue;
        }
        (void)read_key(store, machine->application, between(random, 0, STORE_KEYS - 1));
        if (store->pinned_owners != 0 && machine->side == 0 &&
            engine_is_open(machine->application)) {
            judge_owners(store, machine);
        }
    }
    if (++store->ticks % TICKS_PER_WRITE == 0 && store->writes_sent < WRITES_MAX) {
        const struct engine *via = any_engine(store);
        if (via != NULL) {
            write_next(store, via, draw_losses(store));
        }
    }
    if (store->cluster->shape.declarers != NO_QUORUM_STORE) {
        run_quorum_clients(store);
    }
    store_judge_quorums(store);
}

void store_give_up(struct store *store) {
    const struct servers side = cluster_side(store->cluster, 0);
    for (uint32_t key = 0; key < STORE_KEYS; key++) {
        struct row left = {0};
        for (uint32_t i = 0; i < side.count; i++) {
            row_merge(&left, engine_of(side.all[i])->rows[key]);
        }
        store->given_up[key] |= store->acknowledged[key] & ~left.records;
        store->acknowledged[key] &= left.records;
        store->deleted[key] &= ~left.records;
    }
}

void store_start_restored(struct store *store, struct server *server, const struct row *rows) {
    cluster_note(store->cluster, "  vouch for the disk of %s", server->machine.name);
    for (uint32_t key = 0; key < STORE_KEYS; key++) {
        store->revivable[key] |= rows[key].records & ~store->acknowledged[key];
        store->salvaged[key] |= rows[key].records & store->given_up[key];
    }
    application_vouch_for_disk(&server->machine);
    server_lose_data(server);
    act_start(store->cluster, server, DISK_KEPT);
}

void store_excuse_old_disk(struct store *store, const struct server *server) {
    for (uint32_t key = 0; key < STORE_KEYS && !store->is_strict; key++) {
        store->revivable[key] |= engine_of(server)->rows[key].records & store->collected[key];
    }
}

bool store_has_capacity(const struct store *store) {
    return store->writes_sent < WRITES_MAX / 2;
}

/* Reviews. */

static bool check_settled(struct cluster *cluster, struct detail *detail_out) {
    const struct servers side = cluster_side(cluster, 0);
    for (uint32_t i = 0; i < side.count; i++) {
        const struct machine *machine = &side.all[i]->machine;
        const struct engine *engine = engine_of(side.all[i]);
        const struct henge_view *view;
        struct henge_member self;
        henge_reader_begin(machine->reader, &view);
        const bool is_active =
            henge_members_by_slot(view, henge_view_self(view), &self) == HENGE_OK &&
            self.ring_state == HENGE_RING_ACTIVE;
        const bool is_changing =
            henge_view_is_ring_pending(view) ||
            henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT)) !=
                henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT));
        henge_reader_end(machine->reader);
        const char *problem = engine->is_refused        ? "has a disk that was refused"
                              : !engine_is_open(engine) ? "has no open store"
                              : !is_active              ? "is not ACTIVE"
                              : is_changing             ? "has a ring that is about to change"
                              : henge_transfers_waits_for(engine->transfers, NULL, 0) > 0
                                  ? "waits for a member"
                                  : NULL;
        if (problem != NULL) {
            snprintf(detail_out->text, sizeof(detail_out->text), "%s %s", machine->name, problem);
            return false;
        }
    }
    return check_tables(cluster, detail_out) && check_rings(cluster, detail_out);
}

void store_settle(struct store *store) {
    (void)judge_require(store->cluster, check_settled, STORE_PATIENCE, FINDING_TRANSFERS_STUCK);
    const struct servers side = cluster_side(store->cluster, 0);
    for (uint32_t i = 0; i < side.count; i++) {
        side.all[i]->is_witness = true;
    }
}

void store_judge_availability(struct store *store) {
    struct cluster *cluster = store->cluster;
    if (store->is_strict && cluster->findings.mask == 0 &&
        judge_require(cluster, check_same_majority, READ_PATIENCE, FINDING_MAJORITIES_DIFFER)) {
        (void)judge_require(cluster, check_readable, READ_PATIENCE, FINDING_KEY_UNREADABLE);
    }
}

void store_review(struct store *store) {
    store_settle(store);
    store_unpin_owners(store);
    store_judge_availability(store);
    store->has_outage = false;
    const struct servers side = cluster_side(store->cluster, 0);
    ASSERT(side.count > 0);
    uint64_t stored[STORE_KEYS] = {0};
    for (uint32_t i = 0; i < side.count; i++) {
        const uint64_t keys = keys_of(&side.all[i]->machine, side.all[i]->machine.name);
        for (uint32_t key = 0; key < STORE_KEYS; key++) {
            stored[key] |= (keys >> key & 1) != 0 ? engine_of(side.all[i])->rows[key].records : 0;
        }
    }
    for (uint32_t key = 0; key < STORE_KEYS; key++) {
        const uint64_t lost = (store->acknowledged[key] | store->salvaged[key]) & ~stored[key];
        store->salvaged[key] = 0;
        if (lost != 0) {
            store_report(store, FINDING_WRITE_LOST, "no owner of key %u has the writes %#" PRIx64,
                         key, lost);
        }
        if (!read_key(store, engine_of(side.all[key % side.count]), key)) {
            store_report(store, FINDING_QUORUM_LOST, "a read of key %u fails when idle", key);
        }
    }
    cluster_note(store->cluster, "read back %" PRIu64 " acknowledged writes", store->counts.writes);
}

/* The fleet's application. */

static void start(struct server *server) {
    struct store *store = store_of(cluster_on(server->machine.fleet));
    const enum declarers declarers = store->cluster->shape.declarers;
    const struct engine_options engine = {.keys = &store->keys,
                                          .seed = random_below(&store->random, UINT32_MAX),
                                          .fetch_ms = store->fetch_ms,
                                          .timeout_percent = declarers != NO_QUORUM_STORE ? 10 : 0,
                                          .erase_ms = ERASE_MS};
    struct application_options options = {.awaits_majority = store->awaits_majority};
    /* A member may gain or lose the option whenever it restarts. */
    options.declares_quorum =
        declarers == DECLARERS_ALL || (declarers == DECLARERS_SOME && chance(&store->random, 70));
    options.opens_early =
        options.declares_quorum && !options.awaits_majority && chance(&store->random, 50);
    application_start(&server->machine, engine, options);
}

static uint64_t poll_process(struct machine *machine) {
    const uint64_t due_ns = application_poll(machine);
    return time_earlier(due_ns, daemon_poll(machine));
}

static uint64_t tick(struct fleet *fleet) {
    const struct cluster *cluster = cluster_on(fleet);
    if (store_of(cluster)->has_clients && fleet->processes_count > 0) {
        run_clients(store_of(cluster));
    }
    return fleet->now_ns + cluster->shape.period_ms * NS_PER_MS / TICKS_PER_PERIOD;
}

void store_init(struct store *store, struct cluster *cluster) {
    *store = (struct store){.cluster = cluster,
                            .random = random_of_seed(random_below(&cluster->random, UINT32_MAX))};
    store->keys = keyspace_spread(store->hashes, STORE_KEYS, STORE_REPLICAS);
    store->is_strict = cluster->shape.declarers == DECLARERS_ALL;
    store->fetch_ms = 20U << between(&store->random, 0, 6);
    cluster->store = store;
    cluster->start_application = start;
    cluster->fleet.options.poll = poll_process;
    cluster->fleet.options.stop = application_stop;
    cluster->fleet.options.tick = tick;
}

void store_initialize(struct store *store, struct server *server) {
    struct cluster *cluster = store->cluster;
    for (uint32_t i = 0; i < STORE_PATIENCE && !engine_is_open(engine_of(server)); i++) {
        cluster_wait(cluster, 1);
    }
    cluster_note(cluster, "  henge init on %s", server->machine.name);
    (void)machine_node(&server->machine); /* so that it is polled */
    if (henge_transfers_initialize(engine_of(server)->transfers) != HENGE_OK) {
        store_report(store, FINDING_TRANSFERS_STUCK, "%s cannot initialize the store",
                     server->machine.name);
    }
}

void store_found(struct store *store) {
    cluster_note(store->cluster, "each step of a fetch takes up to %u ms", store->fetch_ms);
    act_found(store->cluster);
    store_initialize(store, any_member(store->cluster));
    store_settle(store);
    while (store->writes_sent < STORE_KEYS) {
        write_next(store, engine_of(store->cluster->servers[0]), 0);
    }
    store->has_clients = true;
}
