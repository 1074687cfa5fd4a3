/* tests/unit/transfers/test_calls.c - henge/transfers.h call by call. */
#include "base/clock.h"
#include "tests/support/hooked_allocator.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CASE_LIMIT_S = 120, WAIT_S = 60 };

static struct henge_transfers *transfers_of(struct henge_node *node, const char *role) {
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .settle_ms = 10,
                                                    .keep_ms = 10,
                                                    .role = role,
                                                    .is_empty = true};
    struct henge_transfers *transfers;
    cr_assert_eq(henge_transfers_create(node, &options, &transfers), HENGE_OK);
    return transfers;
}

static enum henge_ring_state state_of(struct henge_node *node) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member self;
    cr_assert_eq(henge_reader_create(node, "state", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    cr_assert_eq(henge_members_by_slot(view, henge_view_self(view), &self), HENGE_OK);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return self.ring_state;
}

/* Polls once. All that is to be fetched has arrived at once. Returns the last event's type. */
static int turn(struct henge_transfers *transfers) {
    struct henge_transfer_event event;
    uint64_t next_ns;
    int last = -1;
    cr_assert_eq(henge_transfers_poll(transfers, clock_monotonic_ns(), &next_ns), HENGE_OK);
    while (henge_transfers_next(transfers, &event) == HENGE_OK) {
        last = (int)event.type;
        if (event.type == HENGE_TRANSFER_FETCH) {
            cr_assert_eq(henge_transfers_arrived(transfers, event.id), HENGE_OK);
            cr_assert_eq(henge_transfers_arrived(transfers, event.id), HENGE_NOT_FOUND);
            cr_assert_eq(henge_transfers_find(transfers, event.id, &event), HENGE_NOT_FOUND);
        }
    }
    return last;
}

/* A join and a drain, with threads and the system's clock. */
Test(transfers_calls, a_member_joins_and_another_leaves, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 3);
    config.ring_await_data = 1;
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_transfers *of_a = transfers_of(a, NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    struct henge_transfers *of_b = transfers_of(b, NULL);
    const uint64_t end_ns = clock_monotonic_ns() + WAIT_S * NS_PER_S;
    cr_expect_eq(state_of(b), HENGE_RING_JOINING);
    while (state_of(a) != HENGE_RING_ACTIVE || state_of(b) != HENGE_RING_ACTIVE) {
        struct pollfd wait[] = {{.fd = henge_transfers_fd(of_a), .events = POLLIN},
                                {.fd = henge_transfers_fd(of_b), .events = POLLIN}};
        cr_assert_lt(clock_monotonic_ns(), end_ns, "they do not become active");
        turn(of_a);
        turn(of_b);
        poll(wait, 2, 10);
    }
    cr_expect(henge_transfers_has(of_b, 0, 0));
    cr_assert_eq(henge_node_force_drain(a), HENGE_OK);
    while (turn(of_a) != HENGE_TRANSFER_DRAINED) {
        cr_assert_lt(clock_monotonic_ns(), end_ns, "the drain does not end");
        turn(of_b);
        nodes_sleep_ms(10);
    }
    henge_transfers_destroy(of_a);
    henge_transfers_destroy(of_b);
    henge_runtime_destroy(runtime);
}

/* With threads, so the count of published rings is written in the background. */
Test(transfers_calls, a_ring_is_recorded_on_disk_before_any_poll, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 3);
    char directory[] = "/tmp/henge-tally-XXXXXX", pattern[64];
    uint32_t counts[2] = {0, 0};
    glob_t files;
    cr_assert(mkdtemp(directory) != NULL);
    (void)snprintf(config.data_dir, sizeof(config.data_dir), "%s", directory);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_transfers *transfers = transfers_of(node, NULL);
    turn(transfers);
    (void)snprintf(pattern, sizeof(pattern), "%s/*.rings", directory);
    cr_assert_eq(glob(pattern, 0, NULL, &files), 0);
    const int fd = open(files.gl_pathv[0], O_RDONLY);
    globfree(&files);
    cr_assert_eq(henge_node_set_weight(node, 2), HENGE_OK);
    for (int ms = 0; counts[0] <= counts[1]; ms++) {
        cr_assert_lt(ms, WAIT_S * 1000, "the ring is not recorded");
        nodes_sleep_ms(1);
        cr_assert_eq(pread(fd, counts, sizeof(counts), 0), sizeof(counts));
    }
    henge_transfers_destroy(transfers);
    cr_assert_eq(pread(fd, counts, sizeof(counts), 0), sizeof(counts));
    cr_expect_geq(counts[1], counts[0], "the state file covers it now");
    close(fd);
    henge_runtime_destroy(runtime);
    (void)snprintf(pattern, sizeof(pattern), "%s/*", directory);
    cr_assert_eq(glob(pattern, 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        (void)unlink(files.gl_pathv[i]);
    }
    globfree(&files);
    (void)rmdir(directory);
}

Test(transfers_calls, begin_with_an_active_member, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_transfers *transfers = transfers_of(node, NULL);
    struct henge_transfer_event event;
    uint64_t next_ns;
    cr_assert_eq(henge_transfers_next(transfers, &event), HENGE_EMPTY, "not polled yet");
    do {
        cr_assert_eq(henge_transfers_poll(transfers, clock_monotonic_ns(), &next_ns), HENGE_OK);
    } while (henge_transfers_next(transfers, &event) == HENGE_EMPTY);
    cr_expect_eq(event.type, HENGE_TRANSFER_FETCH);
    cr_expect(event.is_owned);
    cr_expect_eq(event.sources_count + event.sources_down, 0);
    cr_expect_eq(henge_transfers_waits_for(transfers, NULL, 0), 1);
    cr_expect_eq(state_of(node), HENGE_RING_ACTIVE);
    henge_transfers_destroy(transfers);
    henge_runtime_destroy(runtime);
}

/* With one replica nobody else owns the keys now. The other member may have owned them before. */
Test(transfers_calls, former_owners_are_sources, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = nodes_config("a", 1);
    const struct henge_transfers_options options = {
        .size_bytes = sizeof(options), .replicas = 1, .settle_ms = 10, .is_empty = true};
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    nodes_start(runtime, &config, "b", a);
    struct henge_transfers *transfers;
    struct henge_transfer_event event;
    uint64_t next_ns;
    cr_assert_eq(henge_transfers_create(a, &options, &transfers), HENGE_OK);
    do {
        cr_assert_eq(henge_transfers_poll(transfers, clock_monotonic_ns(), &next_ns), HENGE_OK);
    } while (henge_transfers_next(transfers, &event) == HENGE_EMPTY);
    cr_expect_eq(event.type, HENGE_TRANSFER_FETCH);
    cr_expect_eq(event.sources_count + event.sources_down, 1);
    henge_transfers_destroy(transfers);
    henge_runtime_destroy(runtime);
}

Test(transfers_calls, refuse_what_cannot_work, .timeout = CASE_LIMIT_S) {
    const struct henge_transfers_options wrong[] = {{.replicas = 9},
                                                    {.fetches_max = 1025},
                                                    {.settle_ms = 600001},
                                                    {.keep_ms = 86400001},
                                                    {.role = "unknown"}};
    struct henge_config config = nodes_config("a", 1);
    char value[HENGE_METADATA_BYTES - 20];
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_transfers *transfers;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        struct henge_transfers_options options = wrong[i];
        options.size_bytes = sizeof(options);
        options.is_empty = true;
        cr_expect_eq(henge_transfers_create(node, &options, &transfers), HENGE_INVALID);
    }
    memset(value, 'x', sizeof(value) - 1);
    value[sizeof(value) - 1] = '\0';
    cr_assert_eq(henge_node_set_metadata(node, "large", value), HENGE_OK);
    const struct henge_transfers_options valid = {.size_bytes = sizeof(valid), .is_empty = true};
    cr_expect_eq(henge_transfers_create(node, &valid, &transfers), HENGE_FULL);
    henge_runtime_destroy(runtime);
}

Test(transfers_calls, have_ended_in_a_forked_child, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_transfers *transfers = transfers_of(node, NULL);
    int code = 1;
    const pid_t child = fork();
    if (child == 0) {
        uint64_t next_ns;
        _exit(henge_transfers_poll(transfers, clock_monotonic_ns(), &next_ns) != HENGE_STOPPED);
    }
    cr_assert_eq(waitpid(child, &code, 0), child);
    cr_expect_eq(code, 0);
    henge_transfers_destroy(transfers);
    henge_runtime_destroy(runtime);
}

/* --- Without memory --- */

static thread_local bool has_no_memory; /* only this thread */

static bool should_fail(size_t bytes, enum henge_memory_tag tag) {
    (void)bytes;
    (void)tag;
    return has_no_memory;
}

static const struct henge_allocator allocator = HOOKED_ALLOCATOR(.should_fail = should_fail);

Test(transfers_calls, try_again_when_there_was_no_memory, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = nodes_config("a", 1);
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator};
    struct henge_runtime *runtime;
    uint64_t next_ns = 0;
    cr_assert_eq(henge_runtime_create(&config, &options, &runtime, NULL, 0), HENGE_OK);
    cr_assert_eq(henge_runtime_start(runtime), HENGE_OK);
    struct henge_transfers *transfers =
        transfers_of(nodes_start(runtime, &config, "a", NULL), NULL);
    has_no_memory = true;
    cr_expect_eq(henge_transfers_poll(transfers, NS_PER_S, &next_ns), HENGE_NO_MEMORY);
    has_no_memory = false;
    cr_expect_gt(next_ns, NS_PER_S);
    cr_expect_eq(henge_transfers_poll(transfers, next_ns, &next_ns), HENGE_OK);
    henge_transfers_destroy(transfers);
    henge_runtime_destroy(runtime);
}

/* --- In simulated time --- */

struct simulation {
    uint64_t now_ns;
    char line[256]; /* the last of the log */
    uint32_t lines;
};

static uint64_t wall_ms(void *context) {
    const struct simulation *simulation = context;
    return UINT64_C(1000000000000) + simulation->now_ns / NS_PER_MS;
}

static void keep_line(void *context, enum henge_log_level level, const char *line) {
    struct simulation *simulation = context;
    (void)level;
    if (strstr(line, "cannot leave yet") != NULL) {
        (void)snprintf(simulation->line, sizeof(simulation->line), "%s", line);
        simulation->lines++;
    }
}

static struct henge_runtime *simulate(struct simulation *simulation,
                                      const struct henge_config *config) {
    const struct henge_clock clock = {.size_bytes = sizeof(clock),
                                      .context = simulation,
                                      .wall_ms = wall_ms,
                                      .is_simulated = true};
    const struct henge_log log = {.size_bytes = sizeof(log),
                                  .context = simulation,
                                  .level = HENGE_LOG_WARN,
                                  .write = keep_line};
    const struct henge_runtime_options options = {
        .size_bytes = sizeof(options), .clock = &clock, .log = &log};
    struct henge_runtime *runtime;
    uint64_t next_ns;
    *simulation = (struct simulation){.now_ns = NS_PER_S};
    cr_assert_eq(henge_runtime_create(config, &options, &runtime, NULL, 0), HENGE_OK);
    cr_assert_eq(henge_runtime_start(runtime), HENGE_OK);
    cr_assert_eq(henge_runtime_poll(runtime, simulation->now_ns, &next_ns), HENGE_OK);
    return runtime;
}

/* All that is to be fetched has arrived at once. Returns whether the member was told that it is
 * drained. */
static bool run(struct simulation *simulation, struct henge_runtime *runtime,
                struct henge_transfers *transfers, unsigned seconds) {
    struct henge_transfer_event event;
    bool is_drained = false;
    for (unsigned i = 0; i < 10 * seconds; i++) {
        uint64_t next_ns = 0;
        simulation->now_ns += NS_PER_S / 10;
        while (next_ns <= simulation->now_ns) {
            cr_assert_eq(henge_runtime_poll(runtime, simulation->now_ns, &next_ns), HENGE_OK);
        }
        cr_assert_eq(henge_transfers_poll(transfers, simulation->now_ns, &next_ns), HENGE_OK);
        while (henge_transfers_next(transfers, &event) == HENGE_OK) {
            is_drained |= event.type == HENGE_TRANSFER_DRAINED;
            cr_assert(event.type != HENGE_TRANSFER_FETCH ||
                      henge_transfers_arrived(transfers, event.id) == HENGE_OK);
        }
    }
    return is_drained;
}

/* Returns whether the first member was told that it is drained. */
static bool run_both(struct simulation *simulation, struct henge_runtime *runtime,
                     struct henge_transfers *first, struct henge_transfers *second,
                     unsigned seconds) {
    bool is_drained = false;
    for (unsigned i = 0; i < seconds; i++) {
        is_drained |= run(simulation, runtime, first, 1);
        run(simulation, runtime, second, 1);
    }
    return is_drained;
}

/* The other one does not answer for its data. A ring that changes does not put the line off. */
Test(transfers_calls, a_drain_that_hangs_names_the_others, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = nodes_config("a", 0);
    struct simulation simulation;
    struct henge_runtime *runtime = simulate(&simulation, &config);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *silent = nodes_start(runtime, &config, "silent", a);
    struct henge_transfers *transfers = transfers_of(a, NULL);
    cr_assert_eq(henge_node_force_drain(a), HENGE_OK);
    cr_expect_not(run(&simulation, runtime, transfers, 50));
    cr_assert_eq(henge_node_set_weight(silent, 2), HENGE_OK);
    cr_expect_not(run(&simulation, runtime, transfers, 100));
    cr_expect_eq(simulation.lines, 2, "once a minute");
    cr_expect(strstr(simulation.line, "silent") != NULL, "%s", simulation.line);
    henge_transfers_destroy(transfers);
    henge_runtime_destroy(runtime);
}

Test(transfers_calls, the_last_member_cannot_drain_and_says_so, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = nodes_config("a", 0);
    struct simulation simulation;
    struct henge_runtime *runtime = simulate(&simulation, &config);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_transfers *transfers = transfers_of(a, NULL);
    cr_assert_eq(henge_node_force_drain(a), HENGE_OK);
    cr_expect_not(run(&simulation, runtime, transfers, 90));
    cr_expect_eq(simulation.lines, 1);
    cr_expect(strstr(simulation.line, "too few members") != NULL, "%s", simulation.line);
    henge_transfers_destroy(transfers);
    henge_runtime_destroy(runtime);
}

Test(transfers_calls, a_member_that_will_own_nothing_need_not_wait, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 0);
    struct simulation simulation;
    struct henge_runtime *runtime = simulate(&simulation, &config);
    const struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    config.ring_await_data = 1;
    config.weight = 0;
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    struct henge_transfers *transfers = transfers_of(b, NULL);
    cr_expect_eq(state_of(b), HENGE_RING_JOINING);
    run(&simulation, runtime, transfers, 10);
    cr_expect_eq(state_of(b), HENGE_RING_ACTIVE);
    henge_transfers_destroy(transfers);
    henge_runtime_destroy(runtime);
}

/* It has missed what was written meanwhile, although the ring is the same as before. */
Test(transfers_calls, a_member_that_left_and_joined_again_has_nothing, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = nodes_config("a", 0);
    struct simulation simulation;
    char text[HENGE_ADDRESS_TEXT_BYTES];
    uint64_t next_ns;
    struct henge_runtime *runtime = simulate(&simulation, &config);
    const struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    struct henge_transfers *transfers = transfers_of(b, NULL);
    const struct henge_address address = henge_node_address(a);
    const char *seeds[] = {henge_address_format(&address, text)};
    run(&simulation, runtime, transfers, 10);
    cr_assert(henge_transfers_has(transfers, 0, 0));
    cr_assert_eq(henge_node_leave(b, 1000), HENGE_OK);
    cr_assert_eq(henge_node_join(b, seeds, 1, 1000), HENGE_OK);
    cr_assert_eq(henge_transfers_poll(transfers, simulation.now_ns + 1, &next_ns), HENGE_OK);
    cr_expect_not(henge_transfers_has(transfers, 0, 0));
    run(&simulation, runtime, transfers, 10);
    cr_expect(henge_transfers_has(transfers, 0, 0));
    henge_transfers_destroy(transfers);
    henge_runtime_destroy(runtime);
}

static void install(struct henge_node *node, uint64_t version,
                    const struct henge_ring_member *members, size_t count) {
    char reason[HENGE_REASON_BYTES] = "";
    cr_assert_eq(henge_node_install_ring(node, version, members, count, reason, sizeof(reason)),
                 HENGE_OK, "%s", reason);
}

/* The program installs the next version when nobody is waited for. */
Test(transfers_calls, follow_an_installed_ring, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = nodes_config("a", 0);
    struct simulation simulation;
    struct henge_ring_member members[] = {{.size_bytes = sizeof(members[0]),
                                           .name = "b",
                                           .vnodes = 8,
                                           .weight = 1,
                                           .ring_state = HENGE_RING_JOINING},
                                          {.size_bytes = sizeof(members[0]),
                                           .name = "a",
                                           .vnodes = 8,
                                           .weight = 1,
                                           .ring_state = HENGE_RING_ACTIVE}};
    struct henge_runtime *runtime = simulate(&simulation, &config);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    struct henge_transfers *of_a = transfers_of(a, NULL);
    struct henge_transfers *of_b = transfers_of(b, NULL);
    install(a, 1, members, 2);
    cr_expect_eq(henge_transfers_waits_for(of_a, NULL, 0), 2);
    run_both(&simulation, runtime, of_a, of_b, 5);
    cr_expect_eq(henge_transfers_waits_for(of_a, NULL, 0), 0);
    cr_expect(henge_transfers_has(of_b, 0, 0));
    members[0].ring_state = HENGE_RING_ACTIVE;
    install(a, 2, members, 2);
    cr_assert_eq(henge_node_set_ring_state(a, HENGE_RING_DRAINING), HENGE_OK);
    cr_expect_not(run_both(&simulation, runtime, of_a, of_b, 40), "it still owns keys");
    cr_expect_eq(simulation.lines, 1);
    cr_expect(strstr(simulation.line, "install one without it") != NULL, "%s", simulation.line);
    install(a, 3, members, 1);
    cr_expect(run_both(&simulation, runtime, of_a, of_b, 5));
    henge_transfers_destroy(of_a);
    henge_transfers_destroy(of_b);
    henge_runtime_destroy(runtime);
}

Test(transfers_calls, members_of_other_roles_are_not_waited_for, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 0);
    struct simulation simulation;
    (void)snprintf(config.ring_roles, sizeof(config.ring_roles), "storage");
    struct henge_runtime *runtime = simulate(&simulation, &config);
    const struct henge_node *proxy = nodes_start(runtime, &config, "proxy", NULL);
    (void)snprintf(config.role, sizeof(config.role), "storage");
    struct henge_node *a = nodes_start(runtime, &config, "a", proxy);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    struct henge_transfers *of_a = transfers_of(a, "storage");
    struct henge_transfers *of_b = transfers_of(b, "storage");
    cr_assert_eq(henge_node_set_ring_state(a, HENGE_RING_DRAINING), HENGE_OK);
    cr_expect_not(run(&simulation, runtime, of_a, 10), "the other one has not arrived");
    for (int i = 0; i < 100 && henge_transfers_waits_for(of_a, NULL, 0) > 0; i++) {
        struct henge_transfer_event event;
        run(&simulation, runtime, of_a, 1);
        uint64_t next_ns;
        cr_assert_eq(henge_transfers_poll(of_b, simulation.now_ns, &next_ns), HENGE_OK);
        while (henge_transfers_next(of_b, &event) == HENGE_OK) {
            cr_assert(event.type != HENGE_TRANSFER_FETCH ||
                      henge_transfers_arrived(of_b, event.id) == HENGE_OK);
        }
    }
    cr_expect_eq(henge_transfers_waits_for(of_a, NULL, 0), 0);
    henge_transfers_destroy(of_a);
    henge_transfers_destroy(of_b);
    henge_runtime_destroy(runtime);
}
