/* replication/bench/replica/scan.c - what a page of a scan costs, compared with a get. */
#include "bench/common/report.h"
#include "replication/bench/common/ordered.h"

#include "base/clock.h"
#include <ftw.h>
#include <henge/henge.h>
#include <henge/scan.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MEMBERS = 3, KEY_BYTES = 16, VALUE_BYTES = 100, PAGE_KEYS = 100, ROUNDS_MAX = 99 };
enum { START_MS = 60000, LOAD_WINDOW = 256 };

static const char help[] =
    "usage: bench_scan [--keys N] [--rounds N] [--ms N] [--in-flight N] [--json]\n"
    "Measures gets, and pages of 100 keys from random places in one group of --keys (100000), with\n"
    "values of 100 bytes. Three members on loopback share one thread, and keep their records in\n"
    "memory. The requests come from a member that is not the primary, --in-flight (1) at a time.\n"
    "Rounds (5) of --ms (200) alternate between the kinds.\n";

enum kind { GET, PAGE_OF_KEYS, PAGE_WITH_VALUES, KINDS, PUT = KINDS };

static struct member {
    struct henge_node *node;
    struct henge_replica *replica;
    struct ordered *engine;
} members[MEMBERS];

static struct henge_shard *client;
static size_t keys = 100000, in_flight, completed;
static char directory[] = "/tmp/bench_scan.XXXXXX";

static int remove_entry(const char *path, const struct stat *info, int type, struct FTW *walk) {
    (void)info, (void)type, (void)walk;
    return remove(path);
}

static void remove_directory(void) {
    (void)nftw(directory, remove_entry, 8,
               FTW_DEPTH | FTW_PHYS); /* NOLINT(concurrency-mt-unsafe) */
}

static void require(bool is_ok, const char *problem) {
    if (!is_ok) {
        fprintf(stderr, "bench_scan: %s\n", problem);
        remove_directory();
        _exit(1);
    }
}

static uint64_t one_group(const void *key, size_t key_bytes) {
    (void)key, (void)key_bytes;
    return 1;
}

/* --- Members --- */

static void start(struct member *member, const char *name) {
    char reason[HENGE_REASON_BYTES] = "cannot create a directory";
    char seed[HENGE_ADDRESS_TEXT_BYTES] = "";
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LAN);
    if (member != members) {
        const struct henge_address address = henge_node_address(members->node);
        henge_address_format(&address, seed);
    }
    const char *const settings[][2] = {
        {"name", name}, {"bind", "127.0.0.1:0"}, {"insecure", "yes"}, {"join", seed}};
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        require(henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason)) ==
                    HENGE_OK,
                reason);
    }
    snprintf(config.data_dir, sizeof(config.data_dir), "%.99s/%s", directory, name);
    snprintf(config.topology_store, sizeof(config.topology_store), "file://%.99s/store", directory);
    config.topology_init_members = MEMBERS;
    require(mkdir(config.data_dir, 0700) == 0, "cannot create a directory");
    member->engine = ordered_create();
    const struct henge_storage storage = ordered_storage(member->engine);
    struct henge_topology_store store;
    struct henge_topology_options topology = {.size_bytes = sizeof(topology)};
    const struct henge_replica_options options = {.size_bytes = sizeof(options),
                                                  .storages = &storage,
                                                  .topology = &topology,
                                                  .hash = one_group,
                                                  .hash_id = 1};
    require(henge_open(&config, NULL, START_MS, &member->node, reason, sizeof(reason)) == HENGE_OK,
            reason);
    require(henge_topology_configure(&config, &topology, &store, reason, sizeof(reason)) ==
                HENGE_OK,
            reason);
    require(henge_replica_create(member->node, &options, &member->replica, reason,
                                 sizeof(reason)) == HENGE_OK,
            reason);
}

/* Polls the shards that have work, until a request has completed. */
static void await_completion(void) {
    static uint64_t due_ns[MEMBERS];
    struct pollfd fds[MEMBERS] = {0};
    const size_t before = completed;
    for (bool is_first = true; completed == before; is_first = false) {
        const uint64_t now_ns = clock_monotonic_ns();
        uint64_t next_ns = TIME_NEVER;
        for (size_t i = 0; i < MEMBERS; i++) {
            struct henge_shard *shard = henge_replica_shard(members[i].replica, 0);
            if (fds[i].revents != 0 || due_ns[i] <= now_ns || (is_first && shard == client)) {
                require(henge_shard_poll(shard, now_ns, &due_ns[i]) == HENGE_OK,
                        "a replica has failed");
            }
            fds[i] = (struct pollfd){henge_shard_fd(shard), POLLIN, 0};
            next_ns = time_earlier(next_ns, due_ns[i]);
        }
        (void)poll(fds, MEMBERS, next_ns > now_ns && completed == before ? 1 : 0);
    }
}

static void choose_client(void) {
    struct henge_reader *reader;
    const struct henge_view *view;
    require(henge_reader_create(members->node, "bench", &reader) == HENGE_OK, "no reader is free");
    henge_reader_begin(reader, &view);
    const bool is_primary = henge_view_primary(view, 1, NULL) == henge_view_self(view);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    client = henge_replica_shard(members[is_primary].replica, 0);
}

/* --- Requests --- */

static void note_completion(bool is_ok) {
    require(is_ok, "a request has failed");
    in_flight--;
    completed++;
}

static void executed(void *context, const struct henge_result *result) {
    (void)context;
    note_completion(result->outcome == HENGE_DONE);
}

static void listed(void *context, const struct henge_page *page) {
    (void)context;
    note_completion(page->count == PAGE_KEYS);
}

static void request(enum kind kind, size_t number) {
    static const char value[VALUE_BYTES];
    char key[KEY_BYTES + 16];
    snprintf(key, sizeof(key), "key:%012zu", number);
    const struct henge_operation operation = {.size_bytes = sizeof(operation),
                                              .kind = kind == PUT ? HENGE_OP_PUT : HENGE_OP_GET,
                                              .key = key,
                                              .key_bytes = KEY_BYTES,
                                              .value = value,
                                              .value_bytes = sizeof(value),
                                              .timeout_ms = START_MS,
                                              .done = executed};
    const struct henge_scan scan = {.size_bytes = sizeof(scan),
                                    .kind = HENGE_SCAN_GROUP,
                                    .hash = 1,
                                    .from = key,
                                    .from_bytes = KEY_BYTES,
                                    .wants_values = kind == PAGE_WITH_VALUES,
                                    .keys_max = PAGE_KEYS,
                                    .done = listed};
    require((kind == GET || kind == PUT ? henge_shard_submit(client, &operation)
                                        : henge_shard_scan(client, &scan)) == HENGE_OK,
            "a request was rejected; lower --in-flight");
    in_flight++;
}

static void wait_until_fewer(size_t limit) {
    while (in_flight >= limit) {
        await_completion();
    }
}

/* Returns the microseconds per request. */
static double measure(enum kind kind, size_t window, size_t ms) {
    static size_t number;
    const size_t before = completed;
    const uint64_t began_ns = clock_monotonic_ns();
    do {
        number = (number + 7919) % (keys - PAGE_KEYS + 1);
        request(kind, number);
        wait_until_fewer(window);
    } while (clock_monotonic_ns() < began_ns + ms * NS_PER_MS);
    wait_until_fewer(1);
    return (double)(clock_monotonic_ns() - began_ns) / 1000 / (double)(completed - before);
}

int main(int argc, char **argv) {
    static const char *const names[KINDS] = {"get", "page of 100 keys",
                                             "page of 100 keys with values"};
    static double samples[KINDS][ROUNDS_MAX];
    struct report_row rows[KINDS];
    size_t rounds = 5, ms = 200, window = 1;
    bool json = false;
    const struct report_number numbers[] = {{"keys", &keys, 100000000},
                                            {"rounds", &rounds, ROUNDS_MAX},
                                            {"ms", &ms, 60000},
                                            {"in-flight", &window, 200},
                                            {0}};
    const int code = report_options(argc, argv, "scan", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    require(keys >= PAGE_KEYS, "--keys must be at least 100");
    require(mkdtemp(directory) != NULL, "cannot create a directory in /tmp");
    for (size_t i = 0; i < MEMBERS; i++) {
        start(&members[i], (const char[]){(char)('a' + i), '\0'});
    }
    client = henge_replica_shard(members->replica, 0);
    for (size_t i = 0; i < keys; i++) {
        request(PUT, i);
        wait_until_fewer(i + 1 < keys ? LOAD_WINDOW : 1);
    }
    choose_client();
    for (size_t i = 0; i < rounds * KINDS; i++) {
        samples[i % KINDS][i / KINDS] = measure((enum kind)(i % KINDS), window, ms);
    }
    for (size_t i = 0; i < KINDS; i++) {
        rows[i] = (struct report_row){.name = names[i], .n = keys, .unit = "us"};
        report_set_samples(&rows[i], samples[i], rounds);
        if (i != GET) {
            rows[i].reference = "get";
            rows[i].reference_value = rows[GET].value;
            rows[i].ratio = REPORT_TIMES_AS_LONG;
            rows[i].goal = 10;
        }
    }
    for (size_t i = 0; i < MEMBERS; i++) {
        henge_replica_destroy(members[i].replica);
        henge_close(members[i].node, 0);
        ordered_destroy(members[i].engine);
    }
    remove_directory();
    report_print("scan", "keys", rows, KINDS, json);
    return 0;
}
