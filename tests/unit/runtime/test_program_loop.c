/* A runtime without threads (threads = 0): the test's own event loop does its work, over sockets on
 * loopback and in memory. */
#include "base/clock.h"
#include "tests/support/nodes.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <dirent.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CASE_LIMIT_S = 120, KEYS = 100 };

static struct henge_config config_of(enum henge_transport transport) {
    struct henge_config config = nodes_config("a", 0);
    config.transport = transport;
    return config;
}

/* Entries of /proc/self/task. */
static size_t threads_count(void) {
    DIR *tasks = opendir("/proc/self/task");
    size_t count = 0;
    cr_assert_not_null(tasks);
    for (const struct dirent *task = readdir(tasks); task != NULL; task = readdir(tasks)) {
        count += task->d_name[0] != '.';
    }
    closedir(tasks);
    return count;
}

static int milliseconds_until(uint64_t when_ns) {
    const uint64_t now_ns = clock_monotonic_ns();
    if (when_ns <= now_ns) {
        return 0;
    }
    const uint64_t left_ms = (when_ns - now_ns) / NS_PER_MS + 1;
    return left_ms < NODES_WAIT_MS ? (int)left_ms : NODES_WAIT_MS;
}

/* A turn of the program's loop: an epoll descriptor that holds that of the runtime. */
static void turn(struct henge_runtime *runtime, int loop) {
    static uint64_t next_ns;
    struct epoll_event event;
    cr_assert_geq(epoll_wait(loop, &event, 1, milliseconds_until(next_ns)), 0);
    cr_assert_eq(henge_runtime_poll(runtime, clock_monotonic_ns(), &next_ns), HENGE_OK);
}

static int loop_open(const struct henge_runtime *runtime) {
    struct epoll_event event = {.events = EPOLLIN};
    const int loop = epoll_create1(EPOLL_CLOEXEC);
    cr_assert_geq(loop, 0);
    cr_assert_eq(epoll_ctl(loop, EPOLL_CTL_ADD, henge_runtime_fd(runtime), &event), 0);
    return loop;
}

static size_t alive(struct henge_reader *reader) {
    const struct henge_view *view;
    struct henge_member member;
    size_t count = 0;
    henge_reader_begin(reader, &view);
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        count += member.status == HENGE_ALIVE;
    }
    henge_reader_end(reader);
    return count;
}

/* How many members own one of the keys. */
static size_t owners(struct henge_reader *reader) {
    const struct henge_view *view;
    bool owns[KEYS] = {false};
    size_t count = 0;
    henge_reader_begin(reader, &view);
    for (uint32_t key = 0; key < KEYS; key++) {
        const uint32_t slot =
            henge_ring_owner(henge_view_ring(view, HENGE_RING_CURRENT), &key, sizeof(key));
        cr_assert_lt(slot, KEYS);
        count += !owns[slot];
        owns[slot] = true;
    }
    henge_reader_end(reader);
    return count;
}

/* Runs the loop until both the members and the ring of the reader are `count`. */
static void run_until(struct henge_runtime *runtime, int loop, struct henge_reader *reader,
                      size_t count) {
    const uint64_t end_ns = clock_monotonic_ns() + NODES_WAIT_MS * NS_PER_MS;
    while (alive(reader) != count || owners(reader) != count) {
        cr_assert_lt(clock_monotonic_ns(), end_ns, "%zu members, %zu owners instead of %zu",
                     alive(reader), owners(reader), count);
        turn(runtime, loop);
    }
}

static struct henge_reader *reader_of(struct henge_node *node) {
    struct henge_reader *reader = NULL;
    cr_assert_eq(henge_reader_create(node, "test", &reader), HENGE_OK);
    return reader;
}

static enum henge_transport transports[] = {HENGE_TRANSPORT_EPOLL, HENGE_TRANSPORT_AUTO,
                                            HENGE_TRANSPORT_MEMORY};

#define TRANSPORTS (sizeof(transports) / sizeof(transports[0]))

ParameterizedTestParameters(program_loop, two_nodes_share_the_loop_of_the_program) {
    return cr_make_param_array(enum henge_transport, transports, TRANSPORTS);
}

ParameterizedTest(enum henge_transport *transport, program_loop,
                  two_nodes_share_the_loop_of_the_program, .timeout = CASE_LIMIT_S) {
    const size_t threads = threads_count();
    const struct henge_config config = config_of(*transport);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    struct henge_reader *readers[] = {reader_of(a), reader_of(b)};
    const int loop = loop_open(runtime);
    run_until(runtime, loop, readers[0], 2);
    run_until(runtime, loop, readers[1], 2);
    cr_assert_eq(threads_count(), threads);
    cr_assert_eq(henge_node_leave(b, NODES_WAIT_MS), HENGE_OK);
    run_until(runtime, loop, readers[0], 1);
    henge_reader_destroy(readers[0]);
    henge_reader_destroy(readers[1]);
    henge_runtime_destroy(runtime);
    close(loop);
}

/* Without a join that waits: it is begun, and the loop goes on. */
Test(program_loop, a_join_can_be_begun_and_seen_later, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = config_of(HENGE_TRANSPORT_AUTO);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", NULL);
    struct henge_reader *reader = reader_of(b);
    const int loop = loop_open(runtime);
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(a);
    const char *seeds[] = {henge_address_format(&address, text)};
    cr_assert_eq(henge_node_join(b, seeds, 1, 0), HENGE_TIMEOUT);
    run_until(runtime, loop, reader, 2);
    henge_reader_destroy(reader);
    henge_runtime_destroy(runtime);
    close(loop);
}

/* A second runtime of the same thread, and one with threads: a call that waits for one of them does
 * the work of the others. */
Test(program_loop, a_waiting_call_serves_all_runtimes_of_its_thread, .timeout = CASE_LIMIT_S) {
    struct henge_config config = config_of(HENGE_TRANSPORT_AUTO);
    struct henge_runtime *first = nodes_runtime(&config);
    struct henge_runtime *second = nodes_runtime(&config);
    struct henge_node *a = nodes_start(first, &config, "a", NULL);
    (void)nodes_start(second, &config, "b", a);
    config.threads = 3;
    struct henge_runtime *threaded = nodes_runtime(&config);
    struct henge_node *c = nodes_start(threaded, &config, "c", a);
    struct henge_reader *readers[] = {reader_of(a), reader_of(c)};
    const uint64_t end_ns = clock_monotonic_ns() + NODES_WAIT_MS * NS_PER_MS;
    while (alive(readers[0]) != 3 || alive(readers[1]) != 3) {
        uint64_t next_ns;
        cr_assert_lt(clock_monotonic_ns(), end_ns);
        cr_assert_eq(henge_runtime_poll(first, clock_monotonic_ns(), &next_ns), HENGE_OK);
        cr_assert_eq(henge_runtime_poll(second, clock_monotonic_ns(), &next_ns), HENGE_OK);
        nodes_sleep_ms(1);
    }
    uint64_t next_ns;
    cr_assert_eq(henge_runtime_poll(threaded, clock_monotonic_ns(), &next_ns), HENGE_UNSUPPORTED);
    cr_assert_eq(henge_runtime_fd(threaded), -1);
    henge_reader_destroy(readers[0]);
    henge_reader_destroy(readers[1]);
    henge_runtime_destroy(threaded);
    henge_runtime_destroy(second);
    henge_runtime_destroy(first);
}

/* Each of these waits for an answer, on the only thread that can give it. */
Test(program_loop, every_call_can_wait_on_the_thread_of_the_loop, .timeout = CASE_LIMIT_S) {
    struct henge_config config = config_of(HENGE_TRANSPORT_MEMORY);
    char directory[] = "/tmp/henge-loop-XXXXXX";
    char report[HENGE_REASON_BYTES];
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    struct henge_events *events;
    cr_assert_not_null(mkdtemp(directory));
    snprintf(config.data_dir, sizeof(config.data_dir), "%s", directory);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    cr_assert_eq(henge_events_subscribe(b, HENGE_EVENTS_ALL, 16, &events), HENGE_OK);
    cr_assert_eq(henge_node_set_weight(b, 7), HENGE_OK);
    cr_assert_eq(henge_node_set_metadata(b, "shard", "1"), HENGE_OK);
    cr_assert_eq(henge_node_set_ring_state(b, HENGE_RING_DRAINING), HENGE_OK);
    cr_assert_eq(henge_node_keep_ring_settings(b), HENGE_OK);
    cr_assert_eq(henge_node_maintain(b), HENGE_OK);
    cr_assert_eq(henge_node_join_report(b, report, sizeof(report)), HENGE_OK);
    cr_assert_eq(henge_stats_get(b, &stats), HENGE_OK);
    const char *nobody[] = {"127.0.0.1:1"};
    cr_assert_eq(henge_node_join(b, nobody, 1, 50), HENGE_TIMEOUT);
    cr_assert_eq(henge_node_evict(a, "b"), HENGE_OK);
    cr_assert_eq(henge_node_evict(a, "nobody"), HENGE_NOT_FOUND);
    henge_events_unsubscribe(events);
    henge_node_destroy(b);
    cr_assert_eq(henge_node_leave(a, NODES_WAIT_MS), HENGE_OK);
    henge_close(a, 1000);
    cr_assert_eq(henge_node_set_weight(a, 1), HENGE_STOPPED);
    char command[64];
    snprintf(command, sizeof(command), "rm -r %s", directory);
    cr_assert_eq(system(command), 0);
}

struct caller {
    struct henge_node *node;
    int done[2]; /* a pipe: written when the call has returned */
};

static void call_over(const struct caller *caller) {
    cr_assert_eq(write(caller->done[1], "", 1), 1);
}

static void *set_weight(void *context) {
    const struct caller *caller = context;
    cr_assert_eq(henge_node_set_weight(caller->node, 5), HENGE_OK);
    call_over(caller);
    return NULL;
}

static void *destroy(void *context) {
    const struct caller *caller = context;
    henge_node_destroy(caller->node);
    call_over(caller);
    return NULL;
}

/* Polls only when the descriptor is readable, whatever the time, until the call is over. */
static void serve(struct henge_runtime *runtime, struct caller *caller) {
    struct pollfd wait[] = {{.fd = henge_runtime_fd(runtime), .events = POLLIN},
                            {.fd = caller->done[0], .events = POLLIN}};
    pthread_t thread;
    char byte;
    cr_assert_eq(pthread_create(&thread, NULL, set_weight, caller), 0);
    do {
        uint64_t next_ns;
        cr_assert_gt(poll(wait, 2, NODES_WAIT_MS), 0, "the loop was not woken");
        cr_assert_eq(henge_runtime_poll(runtime, clock_monotonic_ns(), &next_ns), HENGE_OK);
    } while (wait[1].revents == 0);
    cr_assert_eq(read(caller->done[0], &byte, 1), 1);
    pthread_join(thread, NULL);
}

ParameterizedTestParameters(program_loop, a_call_of_another_thread_wakes_the_loop) {
    return cr_make_param_array(enum henge_transport, transports, TRANSPORTS);
}

/* Alone, a node has no packets that would wake the loop too. */
ParameterizedTest(enum henge_transport *transport, program_loop,
                  a_call_of_another_thread_wakes_the_loop, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = config_of(*transport);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct caller caller = {.node = nodes_start(runtime, &config, "a", NULL)};
    cr_assert_eq(pipe(caller.done), 0);
    for (int round = 0; round < 100; round++) {
        serve(runtime, &caller);
    }
    henge_runtime_destroy(runtime);
}

/* The descriptor is quiet when there is nothing to do: a loop that trusts it does not spin. */
ParameterizedTestParameters(program_loop, an_idle_runtime_lets_the_loop_sleep) {
    return cr_make_param_array(enum henge_transport, transports, TRANSPORTS);
}

ParameterizedTest(enum henge_transport *transport, program_loop,
                  an_idle_runtime_lets_the_loop_sleep, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = config_of(*transport);
    struct henge_runtime *runtime = nodes_runtime(&config);
    (void)nodes_start(runtime, &config, "a", NULL);
    struct pollfd wait = {.fd = henge_runtime_fd(runtime), .events = POLLIN};
    const uint64_t now_ns = clock_monotonic_ns();
    uint64_t next_ns = 0;
    int polls = 0;
    do {
        cr_assert_lt(polls++, 100, "there is always more to do");
        cr_assert_eq(henge_runtime_poll(runtime, now_ns, &next_ns), HENGE_OK);
    } while (next_ns <= now_ns || poll(&wait, 1, 0) > 0);
    henge_runtime_destroy(runtime);
}

/* While the loop polls, and while its thread waits in a call about the same node. */
Test(program_loop, another_thread_can_destroy_a_node, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = config_of(HENGE_TRANSPORT_MEMORY);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct caller caller = {.node = nodes_start(runtime, &config, "a", NULL)};
    cr_assert_eq(pipe(caller.done), 0);
    for (int round = 0; round < 2; round++) {
        struct pollfd wait = {.fd = caller.done[0], .events = POLLIN};
        pthread_t thread;
        char byte;
        cr_assert_eq(pthread_create(&thread, NULL, destroy, &caller), 0);
        if (round == 1) {
            const char *nobody[] = {"127.0.0.1:1"};
            cr_assert_eq(henge_node_join(caller.node, nobody, 1, NODES_WAIT_MS), HENGE_STOPPED);
        }
        while (poll(&wait, 1, 1) == 0) {
            uint64_t next_ns;
            cr_assert_eq(henge_runtime_poll(runtime, clock_monotonic_ns(), &next_ns), HENGE_OK);
        }
        cr_assert_eq(read(caller.done[0], &byte, 1), 1);
        pthread_join(thread, NULL);
        caller.node = nodes_start(runtime, &config, "a", NULL);
    }
    henge_runtime_destroy(runtime);
}

static bool child_is_stopped(struct henge_runtime *runtime, struct henge_node *node) {
    uint64_t next_ns;
    const bool is_stopped =
        henge_runtime_poll(runtime, clock_monotonic_ns(), &next_ns) == HENGE_STOPPED &&
        henge_node_set_weight(node, 2) == HENGE_STOPPED;
    henge_close(node, 1000);
    return is_stopped;
}

Test(program_loop, a_forked_child_has_no_loop_and_does_not_disturb_it, .timeout = CASE_LIMIT_S) {
    for (size_t i = 0; i < TRANSPORTS; i++) {
        const struct henge_config config = config_of(transports[i]);
        struct henge_runtime *runtime = nodes_runtime(&config);
        struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
        int code = -1;
        const pid_t child = fork();
        if (child == 0) {
            _exit(child_is_stopped(runtime, a) ? 0 : 1);
        }
        cr_assert_eq(waitpid(child, &code, 0), child);
        cr_assert_eq(code, 0);
        (void)nodes_start(runtime, &config, "b", a);
        henge_close(a, 1000);
    }
}

/* A simulated clock, which starts at 1 s and jumps to whatever is due next. */

#define SIMULATED_WALL_MS UINT64_C(1000000000000)
#define SIMULATED_LIMIT_NS (600 * NS_PER_S)

static uint64_t simulated_wall_ms(void *context) {
    const uint64_t *now_ns = context;
    return SIMULATED_WALL_MS + *now_ns / NS_PER_MS;
}

static struct henge_runtime *simulated_runtime(const struct henge_config *config,
                                               uint64_t *now_ns) {
    const struct henge_clock clock = {.size_bytes = sizeof(clock),
                                      .context = now_ns,
                                      .wall_ms = simulated_wall_ms,
                                      .is_simulated = true};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .clock = &clock};
    struct henge_runtime *runtime;
    uint64_t next_ns;
    cr_assert_eq(henge_runtime_create(config, &options, &runtime, NULL, 0), HENGE_OK);
    cr_assert_eq(henge_runtime_start(runtime), HENGE_OK);
    cr_assert_eq(henge_runtime_poll(runtime, *now_ns, &next_ns), HENGE_OK);
    return runtime;
}

Test(program_loop, a_crash_is_detected_in_simulated_time, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = config_of(HENGE_TRANSPORT_MEMORY);
    uint64_t now_ns = NS_PER_S;
    struct henge_runtime *runtime = simulated_runtime(&config, &now_ns);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    struct henge_events *events;
    struct henge_event event = {.type = HENGE_RESYNC};
    cr_assert_eq(henge_events_subscribe(a, 1u << HENGE_MEMBER_FAILED, 16, &events), HENGE_OK);
    henge_node_destroy(b);
    while (henge_events_next(events, &event) == HENGE_EMPTY) {
        uint64_t next_ns;
        cr_assert_lt(now_ns, SIMULATED_LIMIT_NS);
        cr_assert_eq(henge_runtime_poll(runtime, now_ns, &next_ns), HENGE_OK);
        now_ns = next_ns > now_ns ? next_ns : now_ns;
    }
    cr_assert_eq(event.type, HENGE_MEMBER_FAILED);
    cr_assert_str_eq(event.name, "b");
    cr_assert_geq(event.time_ms, SIMULATED_WALL_MS);
    cr_assert_leq(event.time_ms, simulated_wall_ms(&now_ns));
    henge_events_unsubscribe(events);
    henge_runtime_destroy(runtime);
}

/* Whoever waits for a day need not wait. The program's clock is behind then, which does no harm. */
Test(program_loop, simulated_time_jumps_while_a_call_waits, .timeout = CASE_LIMIT_S,
     TIER_CI_SANITIZED_LONG) {
    enum { DAY_S = 24 * 60 * 60 };
    const struct henge_config config = config_of(HENGE_TRANSPORT_MEMORY);
    const char *nobody[] = {"127.0.0.1:1"};
    uint64_t now_ns = NS_PER_S;
    uint64_t next_ns;
    struct henge_runtime *runtime = simulated_runtime(&config, &now_ns);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    cr_assert_eq(henge_node_join(a, nobody, 1, DAY_S * 1000), HENGE_TIMEOUT);
    cr_assert_eq(henge_runtime_poll(runtime, now_ns, &next_ns), HENGE_OK);
    cr_expect_geq(next_ns, (DAY_S + 1) * NS_PER_S);
    cr_expect_lt(next_ns, (DAY_S + 60) * NS_PER_S);
    henge_runtime_destroy(runtime);
}

Test(program_loop, a_simulated_clock_needs_a_program_that_keeps_it) {
    struct henge_config config = config_of(HENGE_TRANSPORT_MEMORY);
    struct henge_clock clock = {.size_bytes = sizeof(clock), .is_simulated = true};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .clock = &clock};
    struct henge_runtime *runtime;
    cr_assert_eq(henge_runtime_create(&config, &options, &runtime, NULL, 0), HENGE_INVALID);
    clock.wall_ms = simulated_wall_ms;
    config.threads = 1;
    cr_assert_eq(henge_runtime_create(&config, &options, &runtime, NULL, 0), HENGE_INVALID);
}
