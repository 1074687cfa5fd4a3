/* simulate.c - deterministic simulation testing: a whole cluster on one thread, in simulated time.
 * Build: cc simulate.c $(pkg-config --cflags --libs henge)
 *
 * Usage: simulate [SEED...]
 *
 * Simulates about a minute of cluster time for each seed (default 1). The system under test is a
 * small store in which each key has two owners, and a write is acknowledged once both have it.
 * Every second, each replica pushes its data to the current owners. During the run, one replica
 * crashes, restarts empty and finally leaves. At the end, every request must have completed exactly
 * once, and no acknowledged write may be lost; otherwise the exit code is 1.
 *
 * The seed determines which replica crashes, when it crashes, and what is written. A given seed
 * reproduces the same run in any process, as shown by the hash of all events and messages on the
 * last line of output. */
#include <henge/henge.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NS_PER_MS UINT64_C(1000000)
#define WALL_MS UINT64_C(1600000000000) /* wall-clock time at the start */

enum { REPLICAS = 5, COPIES = 2, KEYS = 100 };
enum { TICK_MS = 10, WRITE_MS = 50, SHARE_MS = 1000, PHASE_MS = 10000 };
enum { WRITES_MAX = 5 * PHASE_MS / WRITE_MS };

struct record {
    uint32_t key;
    uint32_t version; /* the highest version wins */
};

struct replica {
    int number;              /* the node is named "n<number>" */
    struct henge_node *node; /* NULL while the replica is down */
    struct henge_events *events;
    struct henge_messenger *messenger;
    uint32_t versions[KEYS]; /* the store; 0 means that the key is absent */
};

struct write {
    struct record record;
    unsigned open, stored; /* requests in flight; owners that have acknowledged */
};

static struct {
    uint64_t now_ms, random, trace;
    struct henge_config config;
    struct henge_runtime *runtime;
    struct replica replicas[REPLICAS];
    struct write writes[WRITES_MAX];
    uint32_t writes_count;
} sim;

static uint64_t wall_ms(void *context) {
    (void)context;
    return WALL_MS + sim.now_ms;
}

static void require(enum henge_status status, const char *what) {
    if (status != HENGE_OK) {
        fprintf(stderr, "simulate: %s failed: %s\n", what, henge_status_text(status));
        exit(1);
    }
}

/* Checks an asynchronous call, for which HENGE_TIMEOUT means that the operation has started. */
static void require_begun(enum henge_status status, const char *what) {
    require(status == HENGE_TIMEOUT ? HENGE_OK : status, what);
}

static uint32_t draw(uint32_t below) {
    sim.random = henge_ring_hash(&sim.random, sizeof(sim.random));
    return (uint32_t)(sim.random % below);
}

static void trace(const struct replica *replica, uint64_t what, uint64_t detail) {
    const uint64_t step[] = {sim.trace, sim.now_ms, (uint64_t)replica->number, what, detail};
    sim.trace = henge_ring_hash(step, sizeof(step));
}

/* --- The store under test --- */

/* Sends a record to one of its owners. `write` is NULL if no client is waiting for the reply. */
static bool send_record(const struct replica *replica, struct record record, uint32_t owner,
                        struct write *write) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .hash = henge_ring_hash(&record.key, sizeof(record.key)),
                                          .owner = owner,
                                          .owners = COPIES,
                                          .no_redirect = true, /* each owner counts once */
                                          .payload = &record,
                                          .payload_bytes = sizeof(record),
                                          .context = write};
    return henge_request(replica->messenger, &message, NULL) == HENGE_OK;
}

/* All clients write through the first replica, which never fails. */
static void write_something(void) {
    struct write *write = &sim.writes[sim.writes_count++];
    write->record = (struct record){.key = draw(KEYS), .version = sim.writes_count};
    for (uint32_t owner = 0; owner < COPIES; owner++) {
        write->open += send_record(&sim.replicas[0], write->record, owner, write);
    }
}

/* Anti-entropy: pushes every key to its owners, so that they catch up after a ring change. */
static void share(const struct replica *replica) {
    for (uint32_t key = 0; key < KEYS; key++) {
        for (uint32_t owner = 0; owner < COPIES && replica->versions[key] > 0; owner++) {
            const struct record record = {.key = key, .version = replica->versions[key]};
            (void)send_record(replica, record, owner, NULL); /* on failure, retried in a second */
        }
    }
}

static void take_messages(struct replica *replica) {
    struct henge_message_event event;
    while (henge_messenger_next(replica->messenger, &event) == HENGE_OK) {
        struct write *write = event.context;
        trace(replica, event.type, event.id + event.status);
        if (event.type == HENGE_REQUEST_RECEIVED) {
            const struct record *record = event.payload;
            uint32_t *version = &replica->versions[record->key];
            *version = record->version > *version ? record->version : *version;
            require(henge_reply(replica->messenger, event.id, NULL, 0), "reply");
        } else if (event.type == HENGE_REQUEST_ENDED && write != NULL) {
            write->open--;
            write->stored += event.status == HENGE_OK;
        }
    }
}

static void take_events(struct replica *replica) {
    struct henge_event event;
    while (henge_events_next(replica->events, &event) == HENGE_OK) {
        trace(replica, event.type, event.ring_fingerprint);
        printf("%6" PRIu64 " n%d: %s %s\n", event.time_ms - WALL_MS, replica->number,
               henge_event_type_text(event.type), event.name);
    }
}

/* --- The cluster --- */

/* Starts a replica, which joins asynchronously through the first one. */
static void replica_start(struct replica *replica) {
    struct henge_config config = sim.config;
    char text[HENGE_ADDRESS_TEXT_BYTES];
    *replica = (struct replica){.number = (int)(replica - sim.replicas)};
    snprintf(config.name, sizeof(config.name), "n%d", replica->number);
    require(henge_node_create(sim.runtime, &config, &replica->node, NULL, 0), "create");
    require(henge_events_subscribe(replica->node, HENGE_EVENTS_ALL, 256, &replica->events),
            "subscribe");
    require(henge_messenger_create(replica->node, NULL, &replica->messenger), "messenger");
    if (replica != sim.replicas) {
        const struct henge_address address = henge_node_address(sim.replicas[0].node);
        const char *seeds[] = {henge_address_format(&address, text)};
        require_begun(henge_node_join(replica->node, seeds, 1, 0), "join");
    }
}

/* Stops a replica. Unless it has already left, the others see a crash. */
static void replica_end(struct replica *replica) {
    henge_messenger_destroy(replica->messenger);
    henge_events_unsubscribe(replica->events);
    henge_node_destroy(replica->node);
    replica->node = NULL;
}

/* Runs all work that is due now. Messages sent in this tick are delivered in the next. */
static void tick(void) {
    const uint64_t now_ns = sim.now_ms * NS_PER_MS;
    uint64_t next_ns = now_ns;
    for (int i = 0; i < REPLICAS; i++) {
        struct replica *replica = &sim.replicas[i];
        if (replica->node != NULL) {
            require(henge_messenger_poll(replica->messenger, now_ns, &next_ns), "messages");
            take_messages(replica);
            take_events(replica);
            if (sim.now_ms % SHARE_MS == 0) {
                share(replica);
            }
        }
    }
    do {
        require(henge_runtime_poll(sim.runtime, now_ns, &next_ns), "poll");
    } while (next_ns <= now_ns);
}

static void run(uint64_t ms, bool has_clients) {
    for (const uint64_t end_ms = sim.now_ms + ms; sim.now_ms < end_ms; sim.now_ms += TICK_MS) {
        if (has_clients && sim.now_ms % WRITE_MS == 0) {
            write_something();
        }
        tick();
    }
}

static void live(void) {
    struct replica *victim = &sim.replicas[1 + draw(REPLICAS - 1)];
    for (int i = 0; i < REPLICAS; i++) {
        replica_start(&sim.replicas[i]);
    }
    run(PHASE_MS + draw(PHASE_MS), true);
    replica_end(victim);
    run(PHASE_MS, true);
    replica_start(victim);
    run(PHASE_MS, true);
    require_begun(henge_node_leave(victim->node, 0), "leave");
    run(PHASE_MS, true);
    run(PHASE_MS, false);
}

/* Returns whether every current owner has this version of the record or a newer one. */
static bool is_there(const struct henge_view *view, const struct record *record) {
    const uint64_t hash = henge_ring_hash(&record->key, sizeof(record->key));
    struct henge_owners found;
    struct henge_member owner;
    require(henge_view_locate_all(view, hash, COPIES, &found), "owners");
    bool is_there = found.owners_count == COPIES;
    for (uint32_t i = 0; i < found.owners_count; i++) {
        require(henge_members_by_slot(view, found.owners[i].endpoint.slot, &owner), "owner");
        const struct replica *replica = &sim.replicas[owner.name[1] - '0'];
        is_there &= replica->versions[record->key] >= record->version;
    }
    return is_there;
}

/* Checks the store's invariants and prints a summary. */
static bool check(void) {
    struct henge_reader *reader;
    const struct henge_view *view;
    unsigned acknowledged = 0, lost = 0, open = 0;
    require(henge_reader_create(sim.replicas[0].node, "check", &reader), "reader");
    henge_reader_begin(reader, &view);
    for (uint32_t i = 0; i < sim.writes_count; i++) {
        const struct write *write = &sim.writes[i];
        const bool is_acknowledged = write->stored == COPIES;
        acknowledged += is_acknowledged;
        lost += is_acknowledged && !is_there(view, &write->record);
        open += write->open != 0;
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    printf("%u writes, %u acknowledged, %u lost, %u incomplete; trace %016" PRIx64 "\n",
           sim.writes_count, acknowledged, lost, open, sim.trace);
    return lost == 0 && open == 0;
}

static bool simulate(uint64_t seed) {
    const struct henge_clock clock = {
        .size_bytes = sizeof(clock), .wall_ms = wall_ms, .is_simulated = true};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .clock = &clock};
    struct henge_config *config = &sim.config;
    memset(&sim, 0, sizeof(sim));
    sim.now_ms = 1000;
    sim.random = seed;
    henge_config_init(config, HENGE_PRESET_LAN);
    snprintf(config->name, sizeof(config->name), "simulation");
    snprintf(config->bind, sizeof(config->bind), "127.0.0.1:0"); /* in-memory address; no socket */
    config->transport = HENGE_TRANSPORT_MEMORY;
    config->threads = 0;
    config->insecure = true;
    config->random_seed = seed + 1; /* 0 would select a random seed */
    require(henge_runtime_create(config, &options, &sim.runtime, NULL, 0), "runtime");
    require(henge_runtime_start(sim.runtime), "start");
    printf("seed %" PRIu64 "\n", seed);
    tick(); /* sets the clock before the first node is created */
    live();
    const bool is_right = check();
    for (int i = 0; i < REPLICAS; i++) {
        replica_end(&sim.replicas[i]);
    }
    henge_runtime_destroy(sim.runtime);
    return is_right;
}

int main(int argc, char **argv) {
    bool is_right = true;
    for (int i = 1; i < argc; i++) {
        is_right &= simulate(strtoull(argv[i], NULL, 10));
    }
    if (argc == 1) {
        is_right = simulate(1);
    }
    return is_right ? 0 : 1;
}
