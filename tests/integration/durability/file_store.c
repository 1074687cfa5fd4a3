/* tests/integration/durability/file_store.c - a minimal three-replica store whose data survives a
 * restart. It follows "With quorums" in docs/ring.md as released in fd04e62, and uses only the API
 * of that release, so it also shows that an existing application is safe without source changes.
 *
 * Usage: file_store FILE MEMBERS KEEP_MS, with henge's settings in the environment.
 *
 * Keys are the numbers below KEYS. FILE is an array with a 32-bit value for each key; 0 means that
 * the key is not stored, and the higher value wins. Commands are lines on standard input:
 *
 *     set KEY VALUE   prints "KEY all" if every owner has stored it, "KEY quorum" if enough have,
 *                     or "KEY failed"
 *     info            prints "members:N settled:0|1 weight:N rings:N"
 *     owned           prints the keys that this member owns
 *     weight N        sets the weight, saves it in data_dir, and prints "ok"
 *     drain           hands off the keys, leaves and exits */
#include <fcntl.h>
#include <henge/henge.h>
#include <henge/messenger.h>
#include <henge/transfers.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { KEYS = 1024, REPLICAS = 3, QUORUM = 2, FETCHES = 64, TIMEOUT_MS = 2000, TICK_MS = 50 };
enum { CURRENT, NEXT, RINGS };

#define REQUIRE(condition) ((condition) ? (void)0 : fail(#condition))

struct pair {
    uint32_t key, value;
};

struct request {
    uint64_t rings;
    uint64_t after, until; /* the range to read, unless this is a write */
    struct pair write;     /* a value of 0 means that this is a read */
};

struct reply {
    uint32_t has_range;
    struct pair pairs[KEYS];
};

struct write {
    uint32_t key, pending, acknowledged[RINGS];
    bool is_partial;
};

/* One pass over the sources of a transfer. It starts over if it ends without enough of them. */
struct fetch {
    uint64_t id;
    bool is_used, is_waiting;
    uint32_t asked_count, complete_count;
    struct source {
        uint32_t slot;
        bool was_read;
    } asked[4 * HENGE_ROUTE_OWNERS_MAX];
};

/* The context of a request. */
struct call {
    struct write *write; /* NULL for a read */
    bool owns[RINGS];
    uint64_t fetch_id;
};

static struct henge_node *node;
static struct henge_reader *reader;
static struct henge_messenger *messenger;
static struct henge_transfers *transfers;
static uint32_t *values;
static uint64_t hashes[KEYS];
static size_t members_count;
static struct fetch fetches[FETCHES];
static bool is_done;

[[noreturn]] static void fail(const char *condition) {
    fprintf(stderr, "file_store: failed: %s\n", condition);
    _exit(1);
}

static uint64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static bool is_in_range(uint32_t key, uint64_t after, uint64_t until) {
    return after == until || hashes[key] - after - 1 < until - after;
}

static void put(struct pair pair) {
    REQUIRE(pair.key < KEYS);
    values[pair.key] = pair.value > values[pair.key] ? pair.value : values[pair.key];
}

/* What the newest view says about this member and one key. */
struct place {
    uint64_t rings;
    size_t ring_members;
    struct henge_member self; /* without its strings */
    struct henge_route route;
};

static struct place place_of(uint32_t key) {
    const struct henge_view *view;
    struct place place = {0};
    henge_reader_begin(reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    place.rings = 3 * henge_ring_fingerprint(ring) +
                  henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT));
    place.ring_members = henge_ring_members_count(ring);
    REQUIRE(henge_members_by_slot(view, henge_view_self(view), &place.self) == HENGE_OK);
    if (henge_view_route(view, hashes[key], REPLICAS, &place.route) != HENGE_OK) {
        place.route.owners_count = place.route.pending_count = 0;
    }
    henge_reader_end(reader);
    return place;
}

static bool send_request(uint32_t slot, const struct request *request, struct call call) {
    struct call *context = malloc(sizeof(*context));
    REQUIRE(context != NULL);
    *context = call;
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = slot,
                                          .timeout_ms = TIMEOUT_MS,
                                          .payload = request,
                                          .payload_bytes = sizeof(*request),
                                          .context = context};
    if (henge_request(messenger, &message, NULL) != HENGE_OK) {
        free(context);
        return false;
    }
    return true; /* The messenger holds the context. NOLINT(clang-analyzer-unix.Malloc) */
}

/* Rule 2: a member with other rings rejects the request. A source serves whatever it stores. */
static void serve(const struct henge_message_event *event) {
    static struct reply reply;
    const struct request *request = event->payload;
    size_t count = 0;
    if (event->payload_bytes != sizeof(*request) || request->rings != place_of(0).rings) {
        (void)!henge_reject(messenger, event->id);
        return;
    }
    put(request->write);
    for (uint32_t key = 0; key < KEYS && request->write.value == 0; key++) {
        if (values[key] != 0 && is_in_range(key, request->after, request->until)) {
            reply.pairs[count++] = (struct pair){key, values[key]};
        }
    }
    reply.has_range = henge_transfers_has(transfers, request->after, request->until);
    (void)!henge_reply(messenger, event->id, &reply,
                       offsetof(struct reply, pairs) + count * sizeof(struct pair));
}

/* --- Writes --- */

static void write_answered(const struct call *call, bool is_stored) {
    struct write *write = call->write;
    write->acknowledged[CURRENT] += is_stored && call->owns[CURRENT];
    write->acknowledged[NEXT] += is_stored && call->owns[NEXT];
    write->is_partial |= !is_stored;
    if (--write->pending == 0) {
        const bool has_quorums =
            write->acknowledged[CURRENT] >= QUORUM && write->acknowledged[NEXT] >= QUORUM;
        printf("%u %s\n", write->key,
               !has_quorums        ? "failed"
               : write->is_partial ? "quorum"
                                   : "all");
    }
}

static void write_to(const struct place *place, uint32_t slot, struct pair pair, struct call call) {
    const struct request request = {.rings = place->rings, .write = pair};
    if (slot == place->self.slot) {
        put(pair);
        write_answered(&call, true);
    } else if (!send_request(slot, &request, call)) {
        write_answered(&call, false);
    }
}

/* Rule 1: a write goes to the owners and the pending members. Rule 5: only in a majority. */
static void write_start(struct pair pair) {
    static struct write writes[KEYS];
    REQUIRE(pair.key < KEYS && writes[pair.key].pending == 0);
    const struct place place = place_of(pair.key);
    const struct henge_route *route = &place.route;
    struct write *write = &writes[pair.key];
    if (2 * place.ring_members <= members_count) {
        printf("%u failed\n", pair.key);
        return;
    }
    *write = (struct write){.key = pair.key, .pending = route->owners_count + route->pending_count};
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const bool stays = (route->owners[i].flags & HENGE_OWNER_LEAVING) == 0;
        write_to(&place, route->owners[i].slot, pair,
                 (struct call){.write = write, .owns = {true, stays}});
    }
    for (uint32_t i = 0; i < route->pending_count; i++) {
        write_to(&place, route->pending[i].slot, pair,
                 (struct call){.write = write, .owns = {false, true}});
    }
}

/* --- Transfers --- */

static struct fetch *fetch_find(uint64_t id) {
    for (int i = 0; i < FETCHES; i++) {
        if (fetches[i].is_used && fetches[i].id == id) {
            return &fetches[i];
        }
    }
    return NULL;
}

static const struct source *source_find(const struct fetch *fetch, uint32_t slot) {
    for (uint32_t i = 0; i < fetch->asked_count; i++) {
        if (fetch->asked[i].slot == slot) {
            return &fetch->asked[i];
        }
    }
    return NULL;
}

/* Rule 3: reads the sources in order until two that have the range were read. Otherwise all of them
 * must be read, and none may be down. */
static void fetch_continue(struct fetch *fetch) {
    struct henge_transfer_event event;
    if (henge_transfers_find(transfers, fetch->id, &event) != HENGE_OK) {
        fetch->is_used = false;
        return;
    }
    const struct request request = {place_of(0).rings, event.after, event.until, {0, 0}};
    bool has_read_all = event.sources_down == 0;
    for (uint32_t i = 0; i < event.sources_count && fetch->complete_count < QUORUM; i++) {
        const struct source *source = source_find(fetch, event.sources[i]);
        has_read_all &= source != NULL && source->was_read;
        if (source == NULL && fetch->asked_count < sizeof(fetch->asked) / sizeof(*source)) {
            fetch->asked[fetch->asked_count++] = (struct source){.slot = event.sources[i]};
            if (send_request(event.sources[i], &request, (struct call){.fetch_id = fetch->id})) {
                return;
            }
        }
    }
    if (fetch->complete_count >= QUORUM || has_read_all) {
        REQUIRE(henge_transfers_arrived(transfers, fetch->id) != HENGE_NO_MEMORY);
        fetch->is_used = false;
    } else {
        *fetch = (struct fetch){.id = fetch->id, .is_used = true, .is_waiting = true};
    }
}

static void fetch_answered(uint64_t id, const struct henge_message_event *event) {
    struct fetch *fetch = fetch_find(id);
    if (fetch == NULL) {
        return;
    }
    if (event->status == HENGE_OK) {
        const struct reply *reply = event->payload;
        const size_t bytes = event->payload_bytes - offsetof(struct reply, pairs);
        for (size_t i = 0; i < bytes / sizeof(struct pair); i++) {
            put(reply->pairs[i]);
        }
        fetch->asked[fetch->asked_count - 1].was_read = true;
        fetch->complete_count += reply->has_range;
    }
    fetch_continue(fetch);
}

static void fetch_start(uint64_t id) {
    struct fetch *fetch = fetches;
    for (; fetch->is_used; fetch++) {
        REQUIRE(fetch + 1 < fetches + FETCHES);
    }
    *fetch = (struct fetch){.id = id, .is_used = true};
    fetch_continue(fetch);
}

/* Returns whether there was an event. */
static bool take_transfer_events(void) {
    struct henge_transfer_event event;
    bool had_event = false;
    for (; henge_transfers_next(transfers, &event) == HENGE_OK; had_event = true) {
        struct fetch *fetch = fetch_find(event.id);
        if (event.type == HENGE_TRANSFER_FETCH) {
            fetch_start(event.id);
        } else if (event.type == HENGE_TRANSFER_CANCELLED && fetch != NULL) {
            fetch->is_used = false;
        }
        for (uint32_t key = 0; key < KEYS && event.type == HENGE_TRANSFER_DELETE; key++) {
            values[key] = is_in_range(key, event.after, event.until) ? 0 : values[key];
        }
        is_done |= event.type == HENGE_TRANSFER_DRAINED;
    }
    return had_event;
}

/* --- The event loop --- */

/* Returns whether there was an event. */
static bool take_messages(void) {
    struct henge_message_event event;
    bool had_event = false;
    for (; henge_messenger_next(messenger, &event) == HENGE_OK; had_event = true) {
        if (event.type == HENGE_REQUEST_RECEIVED) {
            serve(&event);
        } else if (event.type == HENGE_REQUEST_ENDED) {
            struct call *call = event.context;
            if (call->write != NULL) {
                write_answered(call, event.status == HENGE_OK);
            } else {
                fetch_answered(call->fetch_id, &event);
            }
            free(call);
        }
    }
    return had_event;
}

static void run_command(const char *line) {
    const struct place place = place_of(0);
    char *end;
    const uint32_t number = (uint32_t)strtoul(line + strcspn(line, " "), &end, 10);
    if (strncmp(line, "set ", 4) == 0) {
        write_start((struct pair){number, (uint32_t)strtoul(end, NULL, 10)});
    } else if (strcmp(line, "info") == 0) {
        printf("members:%zu settled:%d weight:%u rings:%" PRIu64 "\n", place.ring_members,
               place.self.ring_state == HENGE_RING_ACTIVE &&
                   henge_transfers_waits_for(transfers, NULL, 0) == 0,
               place.self.weight, place.rings);
    } else if (strcmp(line, "owned") == 0) {
        for (uint32_t key = 0; key < KEYS; key++) {
            const struct henge_route route = place_of(key).route;
            if (henge_route_has(&route, place.self.slot)) {
                printf("%u ", key);
            }
        }
        putchar('\n');
    } else if (strncmp(line, "weight ", 7) == 0) {
        REQUIRE(henge_node_set_weight(node, number) == HENGE_OK);
        REQUIRE(henge_node_keep_ring_settings(node) == HENGE_OK);
        puts("ok");
    } else {
        REQUIRE(strcmp(line, "drain") == 0);
        REQUIRE(henge_node_set_ring_state(node, HENGE_RING_DRAINING) == HENGE_OK);
    }
}

static void read_commands(void) {
    static char line[64];
    static size_t size;
    char input[4096];
    const ssize_t count = read(STDIN_FILENO, input, sizeof(input));
    is_done |= count <= 0;
    for (ssize_t i = 0; i < count; i++) {
        REQUIRE(size < sizeof(line));
        line[size++] = input[i];
        if (input[i] == '\n') {
            line[size - 1] = '\0';
            size = 0;
            run_command(line);
        }
    }
}

static void tick(void) {
    REQUIRE(henge_node_maintain(node) == HENGE_OK);
    for (int i = 0; i < FETCHES; i++) {
        if (fetches[i].is_used && fetches[i].is_waiting) {
            fetches[i].is_waiting = false;
            fetch_continue(&fetches[i]);
        }
    }
}

static void run(void) {
    struct pollfd fds[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                           {.fd = henge_messenger_fd(messenger), .events = POLLIN},
                           {.fd = henge_transfers_fd(transfers), .events = POLLIN}};
    for (uint64_t tick_ns = 0; !is_done;) {
        const uint64_t now = now_ns();
        uint64_t messenger_ns, transfers_ns;
        if (now >= tick_ns) {
            tick_ns = now + TICK_MS * UINT64_C(1000000);
            tick();
        }
        REQUIRE(henge_transfers_poll(transfers, now, &transfers_ns) == HENGE_OK);
        bool is_busy = take_transfer_events();
        REQUIRE(henge_messenger_poll(messenger, now, &messenger_ns) == HENGE_OK);
        is_busy |= take_messages() || messenger_ns <= now || transfers_ns <= now;
        fflush(stdout);
        if (poll(fds, 3, is_busy ? 0 : TICK_MS) > 0 && fds[0].revents != 0) {
            read_commands();
        }
    }
}

int main(int argc, char **argv) {
    REQUIRE(argc == 4);
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_INFO, .write = henge_log_to_stderr};
    const struct henge_runtime_options runtime = {.size_bytes = sizeof(runtime), .log = &log};
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .replicas = REPLICAS,
                                                    .fetches_max = FETCHES,
                                                    .settle_ms = 200,
                                                    .keep_ms =
                                                        (uint32_t)strtoul(argv[3], NULL, 10)};
    struct henge_config config;
    char reason[HENGE_REASON_BYTES] = "";
    const int fd = open(argv[1], O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    REQUIRE(fd >= 0 && ftruncate(fd, KEYS * sizeof(*values)) == 0);
    values = mmap(NULL, KEYS * sizeof(*values), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    REQUIRE(values != MAP_FAILED);
    members_count = strtoul(argv[2], NULL, 10);
    for (uint32_t key = 0; key < KEYS; key++) {
        hashes[key] = henge_ring_hash(&key, sizeof(key));
    }
    henge_config_init(&config, HENGE_PRESET_LAN);
    REQUIRE(henge_config_load_environment(&config, NULL, 0) == HENGE_OK);
    config.ring_await_data = 1;
    /* The first member of a cold start finds no seed, and keeps trying in the background. */
    const enum henge_status status =
        henge_open(&config, &runtime, 1000, &node, reason, sizeof(reason));
    if (status != HENGE_OK && status != HENGE_TIMEOUT) {
        fail(reason);
    }
    REQUIRE(henge_reader_create(node, "store", &reader) == HENGE_OK);
    REQUIRE(henge_messenger_create(node, NULL, &messenger) == HENGE_OK);
    REQUIRE(henge_transfers_create(node, &options, &transfers) == HENGE_OK);
    run();
    henge_transfers_destroy(transfers);
    henge_messenger_destroy(messenger);
    henge_reader_destroy(reader);
    henge_close(node, 1000);
    return 0;
}
