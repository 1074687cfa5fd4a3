/* bench/messenger/fanout.c - how much memory does a messenger need to talk to a whole cluster?
 *
 * One member, the hub, has its own runtime and a messenger with default options. The other members
 * share a second runtime in this process. In each round the hub sends a request to every member and
 * every member sends one to the hub, all concurrently, over encrypted loopback connections. The
 * first round also opens the connections: two per member.
 *
 * The memory is the peak that the hub's runtime holds under HENGE_MEMORY_NET, minus what it held
 * before the messenger was created. Kernel socket buffers are not included.
 *
 * Exit codes: 0 printed, 1 a request failed or the memory exceeded 64 MiB, 2 usage. */
#include "bench/common/report.h"
#include "base/clock.h"
#include "henge/henge.h"
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

enum {
    MEMBERS_MAX = 4000,
    PAYLOAD_BYTES_MAX = 65536,
    ROUNDS = 5,
    JOIN_BATCH = 50,
    WAIT_MS = 60000,
    GOAL_MIB = 64
};

static const char help[] =
    "usage: bench_fanout [--json] [--members N] [--bytes N]\n"
    "\n"
    "Memory of one messenger that exchanges requests with all other members concurrently.\n"
    "Needs 6 file descriptors per member.\n"
    "\n"
    "  --json       one JSON object instead of the table\n"
    "  --members N  other members, 1..4000 (2000)\n"
    "  --bytes N    payload of each request and reply, 1..65536 (1024)\n"
    "  --help       this text\n";

struct member {
    struct henge_node *node;
    struct henge_messenger *messenger;
    uint32_t hub_slot;    /* in this member's view */
    uint32_t slot_at_hub; /* in the hub's view */
};

static size_t members_count = 2000, payload_bytes = 1024;
static struct member hub, members[MEMBERS_MAX];
static struct henge_runtime *hub_runtime, *members_runtime;
static _Atomic int64_t held_bytes, peak_bytes;
static uint64_t answered, failed;

static void require(enum henge_status status, const char *what) {
    if (status != HENGE_OK) {
        fprintf(stderr, "bench_fanout: %s failed: %s\n", what, henge_status_text(status));
        exit(1);
    }
}

/* The hub's allocator. */

static void account(int64_t bytes, enum henge_memory_tag tag) {
    if (tag == HENGE_MEMORY_NET) {
        const int64_t held = atomic_fetch_add(&held_bytes, bytes) + bytes;
        int64_t peak = atomic_load(&peak_bytes);
        while (held > peak && !atomic_compare_exchange_weak(&peak_bytes, &peak, held)) {
        }
    }
}

static void *counted_alloc(void *context, size_t bytes, size_t alignment,
                           enum henge_memory_tag tag) {
    void *block = NULL;
    (void)context;
    account((int64_t)bytes, tag);
    return posix_memalign(&block, alignment < 16 ? 16 : alignment, bytes) == 0 ? block : NULL;
}

static void *counted_resize(void *context, void *block, size_t old_bytes, size_t new_bytes,
                            size_t alignment, enum henge_memory_tag tag) {
    void *moved = counted_alloc(context, new_bytes, alignment, tag);
    if (moved != NULL && block != NULL) {
        memcpy(moved, block, old_bytes < new_bytes ? old_bytes : new_bytes);
        account(-(int64_t)old_bytes, tag);
        free(block);
    }
    return moved;
}

static void counted_release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    (void)context;
    account(-(int64_t)bytes, tag);
    free(block);
}

/* The cluster. */

static struct henge_config config_of(const char *name) {
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LAN);
    snprintf(config.name, sizeof(config.name), "%s", name);
    snprintf(config.bind, sizeof(config.bind), "127.0.0.1:0");
    config.has_key = 1;
    memset(config.key, 7, sizeof(config.key));
    config.vnodes = 1;
    /* One thread runs all members, so they would otherwise suspect each other. */
    require(henge_config_set(&config, "probe.period_ms", "60000", NULL, 0), "configuration");
    return config;
}

static void members_poll(void) {
    uint64_t next_ns;
    require(henge_runtime_poll(members_runtime, clock_monotonic_ns(), &next_ns), "poll");
}

/* Polls until the node's view lists the member. */
static uint32_t await_slot(struct henge_node *node, const char *name) {
    const uint64_t until_ns = clock_monotonic_ns() + WAIT_MS * NS_PER_MS;
    struct henge_reader *reader;
    struct henge_member member = {0};
    enum henge_status status = HENGE_NOT_FOUND;
    require(henge_reader_create(node, "bench", &reader), "reader creation");
    while (status != HENGE_OK && clock_monotonic_ns() < until_ns) {
        const struct henge_view *view;
        members_poll();
        henge_reader_begin(reader, &view);
        status = henge_members_find(view, name, &member);
        henge_reader_end(reader);
    }
    henge_reader_destroy(reader);
    require(status, "join");
    return member.slot;
}

static void hub_start(void) {
    static const struct henge_allocator allocator = {.size_bytes = sizeof(allocator),
                                                     .alloc = counted_alloc,
                                                     .resize = counted_resize,
                                                     .release = counted_release};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator};
    const struct henge_config config = config_of("hub");
    require(henge_runtime_create(&config, &options, &hub_runtime, NULL, 0), "runtime creation");
    require(henge_runtime_start(hub_runtime), "runtime start");
    require(henge_node_create(hub_runtime, &config, &hub.node, NULL, 0), "node creation");
}

static void members_start(void) {
    struct henge_config config = config_of("members");
    const struct henge_address address = henge_node_address(hub.node);
    char seed[HENGE_ADDRESS_TEXT_BYTES];
    const char *seeds[] = {henge_address_format(&address, seed)};
    config.threads = 0;
    config.nodes_max = (uint32_t)members_count;
    config.readers_max = (uint32_t)members_count + 1;
    require(henge_runtime_create(&config, NULL, &members_runtime, NULL, 0), "runtime creation");
    require(henge_runtime_start(members_runtime), "runtime start");
    for (size_t first = 0; first < members_count; first += JOIN_BATCH) {
        const size_t end = first + JOIN_BATCH < members_count ? first + JOIN_BATCH : members_count;
        for (size_t i = first; i < end; i++) {
            snprintf(config.name, sizeof(config.name), "m%zu", i);
            require(henge_node_create(members_runtime, &config, &members[i].node, NULL, 0),
                    "node creation (is the limit of open files high enough?)");
        }
        for (size_t i = first; i < end; i++) {
            const enum henge_status status = henge_node_join(members[i].node, seeds, 1, 0);
            require(status == HENGE_TIMEOUT ? HENGE_OK : status, "join");
        }
        for (size_t i = first; i < end; i++) {
            members[i].slot_at_hub = await_slot(hub.node, henge_node_name(members[i].node));
        }
    }
    for (size_t i = 0; i < members_count; i++) {
        members[i].hub_slot = await_slot(members[i].node, "hub");
        require(henge_messenger_create(members[i].node, NULL, &members[i].messenger),
                "messenger creation");
    }
}

/* The exchange. */

static void ask(const struct member *member, uint32_t slot) {
    static const uint8_t payload[PAYLOAD_BYTES_MAX];
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = slot,
                                          .timeout_ms = WAIT_MS,
                                          .payload = payload,
                                          .payload_bytes = payload_bytes};
    failed += henge_request(member->messenger, &message, NULL) != HENGE_OK;
}

static void serve(const struct member *member) {
    struct henge_message_event event;
    uint64_t next_ns;
    require(henge_messenger_poll(member->messenger, clock_monotonic_ns(), &next_ns), "poll");
    while (henge_messenger_next(member->messenger, &event) == HENGE_OK) {
        if (event.type == HENGE_REQUEST_RECEIVED) {
            (void)!henge_reply(member->messenger, event.id, event.payload, event.payload_bytes);
        } else if (event.type == HENGE_REQUEST_ENDED) {
            const bool is_good = event.status == HENGE_OK && event.payload_bytes == payload_bytes;
            answered += is_good;
            if (!is_good && failed++ == 0) {
                fprintf(stderr, "bench_fanout: the first failed request, of %s: %s\n",
                        henge_node_name(member->node), henge_status_text(event.status));
            }
        }
    }
}

/* Returns how long it took, in milliseconds. Every request completes by its deadline. */
static double exchange(void) {
    const uint64_t begin_ns = clock_monotonic_ns(), total = answered + failed + 2 * members_count;
    for (size_t i = 0; i < members_count; i++) {
        ask(&hub, members[i].slot_at_hub);
        ask(&members[i], members[i].hub_slot);
    }
    while (answered + failed < total) {
        serve(&hub);
        for (size_t i = 0; i < members_count; i++) {
            serve(&members[i]);
        }
        members_poll();
    }
    return (double)(clock_monotonic_ns() - begin_ns) / (double)NS_PER_MS;
}

static void cluster_stop(void) {
    henge_messenger_destroy(hub.messenger);
    for (size_t i = 0; i < members_count; i++) {
        henge_messenger_destroy(members[i].messenger);
    }
    henge_runtime_destroy(hub_runtime);
    henge_runtime_destroy(members_runtime);
}

static struct report_row row_of(const char *name, double value, const char *unit, double goal) {
    struct report_row row = {.name = name, .n = members_count, .unit = unit, .goal = goal};
    report_set_samples(&row, &value, 1);
    return row;
}

int main(int argc, char **argv) {
    const struct report_number numbers[] = {{"members", &members_count, MEMBERS_MAX},
                                            {"bytes", &payload_bytes, PAYLOAD_BYTES_MAX},
                                            {NULL, NULL, 0}};
    struct rlimit files;
    bool json = false;
    const int exit_code = report_options(argc, argv, "fanout", help, numbers, &json);
    if (exit_code >= 0) {
        return exit_code;
    }
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    hub_start();
    members_start();
    const int64_t before = atomic_load(&held_bytes);
    atomic_store(&peak_bytes, before);
    require(henge_messenger_create(hub.node, NULL, &hub.messenger), "messenger creation");
    const double first_ms = exchange();
    for (int round = 1; round < ROUNDS && failed == 0; round++) {
        (void)exchange();
    }
    const double peak_mib = (double)(atomic_load(&peak_bytes) - before) / (1 << 20);
    const struct report_row rows[] = {
        row_of("requests answered", (double)answered, "requests", 0),
        row_of("requests refused or failed", (double)failed, "requests", 0),
        row_of("first round, with handshakes", first_ms, "ms", 0),
        row_of("peak memory of the messenger", peak_mib, "MiB", GOAL_MIB)};
    report_print("fanout", "members", rows, sizeof(rows) / sizeof(rows[0]), json);
    cluster_stop();
    return failed > 0 || peak_mib > GOAL_MIB;
}
