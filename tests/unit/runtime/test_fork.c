/* A forked child has its parent's runtimes, but not their threads. Its calls return, and whatever
 * it does the parent's node goes on. */
#include "core/background/seed_names.h"
#include "tests/support/held.h"
#include "tests/support/hooked_allocator.h"
#include "tests/support/nodes.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CASE_LIMIT_S = 120 };

struct parent {
    struct henge_node *node;
    struct henge_reader *reader;
    struct henge_events *events;
};

/* The child ends with a test that has failed. */
static pid_t fork_bound(void) {
    const pid_t child = fork();
    if (child == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    }
    return child;
}

/* The number of the first call that did not answer as it should; 0: all did. */
static int child_calls(const struct parent *parent) {
    const char *seeds[] = {"seed.test:7946"};
    const struct henge_view *view;
    struct henge_event event;
    struct henge_node *other;
    struct henge_reader *reader;
    struct henge_config config = nodes_config("child", 3);
    struct henge_runtime *runtime = henge_node_runtime(parent->node);
    henge_reader_begin(parent->reader, &view);
    const bool is_readable = henge_view_number(view) > 0;
    henge_reader_end(parent->reader);
    while (henge_events_next(parent->events, &event) == HENGE_OK) {
    }
    const bool are_good[] = {
        is_readable,
        henge_events_next(parent->events, &event) == HENGE_STOPPED,
        henge_node_join(parent->node, seeds, 1, 60000) == HENGE_STOPPED,
        henge_node_leave(parent->node, 60000) == HENGE_STOPPED,
        henge_node_set_metadata(parent->node, "a", "b") == HENGE_STOPPED,
        henge_node_set_weight(parent->node, 2) == HENGE_STOPPED,
        henge_node_create(runtime, &config, &other, NULL, 0) == HENGE_STOPPED,
        henge_runtime_start(runtime) == HENGE_INVALID,
        henge_reader_create(parent->node, "child", &reader) == HENGE_OK,
    };
    for (int i = 0; i < (int)(sizeof(are_good) / sizeof(are_good[0])); i++) {
        if (!are_good[i]) {
            return i + 1;
        }
    }
    henge_reader_destroy(reader);
    henge_runtime_stop(runtime);
    return 0;
}

static void child_close(const struct parent *parent) {
    henge_events_unsubscribe(parent->events);
    henge_reader_destroy(parent->reader);
    henge_close(parent->node, 60000);
}

/* Two runtimes that talk over real sockets. */
static void try_transport(enum henge_transport transport) {
    struct henge_config config = nodes_config("a", 3);
    config.transport = transport;
    struct henge_runtime *runtimes[2] = {nodes_runtime(&config), nodes_runtime(&config)};
    struct henge_node *other = nodes_start(runtimes[0], &config, "b", NULL);
    struct parent parent = {.node = nodes_start(runtimes[1], &config, "a", other)};
    int calls_code, close_code;
    int ends[2];
    cr_assert_eq(henge_reader_create(parent.node, "parent", &parent.reader), HENGE_OK);
    cr_assert_eq(henge_events_subscribe(parent.node, HENGE_EVENTS_ALL, 16, &parent.events),
                 HENGE_OK);
    const pid_t caller = fork_bound();
    if (caller == 0) {
        _exit(child_calls(&parent));
    }
    cr_assert_eq(waitpid(caller, &calls_code, 0), caller);
    cr_assert_eq(calls_code, 0, "call %d of the child, transport %d", WEXITSTATUS(calls_code),
                 transport);
    /* One that closes and lives on. */
    cr_assert_eq(pipe(ends), 0);
    const pid_t closer = fork_bound();
    if (closer == 0) {
        char byte = 0;
        child_close(&parent);
        (void)!write(ends[1], &byte, 1);
        pause();
        _exit(0);
    }
    char byte;
    cr_assert_eq(read(ends[0], &byte, 1), 1);

    cr_assert_eq(henge_node_set_metadata(parent.node, "after", "fork"), HENGE_OK);
    cr_assert_eq(henge_node_leave(parent.node, NODES_WAIT_MS), HENGE_OK, "it is still heard");
    henge_events_unsubscribe(parent.events);
    henge_reader_destroy(parent.reader);
    const struct henge_address address = henge_node_address(parent.node);
    henge_node_destroy(parent.node);
    henge_address_format(&address, config.bind);
    parent.node =
        nodes_start(runtimes[1], &config, "a", other); /* the child does not hold the port */
    cr_assert(nodes_wait_count(other, HENGE_ALIVE, 2));
    kill(closer, SIGKILL);
    cr_assert_eq(waitpid(closer, &close_code, 0), closer);
    close(ends[0]);
    close(ends[1]);
    henge_runtime_destroy(runtimes[1]);
    henge_runtime_destroy(runtimes[0]);
}

Test(fork, calls_in_the_child_return_and_do_not_disturb_the_parent, .timeout = CASE_LIMIT_S) {
    try_transport(HENGE_TRANSPORT_EPOLL);
    try_transport(HENGE_TRANSPORT_AUTO);
}

/* Takes every descriptor number for itself before it closes the node. */
static int child_with_own_descriptors(struct henge_node *node) {
    int closed = 0;
    for (int fd = STDERR_FILENO + 1; fd < HELD_DESCRIPTORS_MAX; fd++) {
        (void)dup2(STDERR_FILENO, fd);
    }
    henge_close(node, 0);
    for (int fd = STDERR_FILENO + 1; fd < HELD_DESCRIPTORS_MAX; fd++) {
        closed += fcntl(fd, F_GETFD) < 0;
    }
    return closed;
}

Test(fork, a_child_has_no_sockets_and_keeps_its_own_descriptors, .timeout = CASE_LIMIT_S, TIER_CI) {
    const enum henge_transport transports[] = {HENGE_TRANSPORT_AUTO, HENGE_TRANSPORT_EPOLL,
                                               HENGE_TRANSPORT_TCP};
    const int before = held_count();
    for (size_t i = 0; i < sizeof(transports) / sizeof(transports[0]); i++) {
        struct henge_config config = nodes_config("a", 1);
        int status;
        config.transport = transports[i];
        struct henge_runtime *runtime = nodes_runtime(&config);
        struct henge_node *node =
            nodes_start(runtime, &config, "a", nodes_start(runtime, &config, "b", NULL));
        cr_assert_geq(held_count(), before + 4);
        const pid_t child = fork_bound();
        if (child == 0) {
            _exit(held_count() != before ? 255 : child_with_own_descriptors(node));
        }
        cr_assert_eq(waitpid(child, &status, 0), child);
        cr_assert_eq(status, 0, "transport %d: %x", transports[i], (unsigned)status);
        henge_runtime_destroy(runtime);
    }
}

/* This process created the runtime, like a supervisor, and must not share the ring that its killed
 * child has used. */
Test(fork, an_unstarted_copy_of_a_runtime_holds_no_port, .timeout = CASE_LIMIT_S, TIER_CI) {
    struct henge_config config = nodes_config("a", 3);
    struct henge_runtime *runtime;
    struct henge_address address;
    struct henge_node *node;
    int ends[2];
    config.transport = HENGE_TRANSPORT_AUTO;
    cr_assert(pipe(ends) == 0 &&
              henge_runtime_create(&config, NULL, &runtime, NULL, 0) == HENGE_OK);
    const pid_t child = fork_bound();
    if (child == 0) {
        if (henge_runtime_start(runtime) == HENGE_OK) {
            address = henge_node_address(nodes_start(runtime, &config, "a", NULL));
            (void)!write(ends[1], &address, sizeof(address));
        }
        raise(SIGKILL);
    }
    cr_assert(waitpid(child, NULL, 0) == child && close(ends[1]) == 0);
    cr_assert_eq(read(ends[0], &address, sizeof(address)), (ssize_t)sizeof(address));
    henge_address_format(&address, config.bind);
    for (int tries = 0; henge_open(&config, NULL, 0, &node, NULL, 0) != HENGE_OK; tries++) {
        cr_assert_lt(tries, 30);
        nodes_sleep_ms(500);
    }
    henge_close(node, 0);
    henge_runtime_destroy(runtime);
}

/* A host's heap has been used before, so its blocks are not zeroed. */
static void *dirty_alloc(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag) {
    return memset(hooked_alloc(context, bytes, alignment, tag), 1, bytes);
}

/* As a program does that first reads its settings and then becomes a daemon. */
static void start_in_the_child(enum henge_transport transport) {
    struct henge_config config = nodes_config("a", 3);
    struct henge_runtime *runtime;
    int status;
    config.transport = transport;
    struct henge_allocator allocator = HOOKED_ALLOCATOR(NULL, NULL);
    allocator.alloc = dirty_alloc;
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator};
    cr_assert_eq(henge_runtime_create(&config, &options, &runtime, NULL, 0), HENGE_OK);
    const pid_t child = fork_bound();
    if (child == 0) {
        struct henge_runtime *other = nodes_runtime(&config);
        struct henge_node *seed = nodes_start(other, &config, "seed", NULL);
        if (henge_runtime_start(runtime) != HENGE_OK) {
            _exit(1);
        }
        nodes_start(runtime, &config, "a", seed); /* aborts if it does not join */
        henge_runtime_destroy(runtime);
        henge_runtime_destroy(other);
        _exit(0);
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0, "transport %d: %x", transport, (unsigned)status);
    henge_runtime_destroy(runtime);
}

Test(fork, a_runtime_that_has_not_started_can_start_in_the_child, .timeout = CASE_LIMIT_S) {
    start_in_the_child(HENGE_TRANSPORT_EPOLL);
    start_in_the_child(HENGE_TRANSPORT_AUTO);
}

/* As another thread of the parent may have it, which the child does not have. */
Test(fork, an_open_section_of_the_parent_does_not_block_the_child, .timeout = CASE_LIMIT_S) {
    for (int has_stopped = 0; has_stopped < 2; has_stopped++) {
        struct henge_config config = nodes_config("a", 3);
        struct henge_runtime *runtime = nodes_runtime(&config);
        struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
        struct henge_reader *reader;
        const struct henge_view *view;
        int status;
        cr_assert_eq(henge_reader_create(node, "parent", &reader), HENGE_OK);
        if (has_stopped == 1) {
            henge_runtime_stop(runtime);
        }
        henge_reader_begin(reader, &view);
        const pid_t child = fork_bound();
        if (child == 0) {
            signal(SIGALRM, SIG_DFL);
            alarm(CASE_LIMIT_S / 2);
            henge_close(node, 0);
            _exit(0);
        }
        cr_assert_eq(waitpid(child, &status, 0), child);
        cr_assert_eq(status, 0);
        henge_reader_end(reader);
        henge_reader_destroy(reader);
        henge_runtime_destroy(runtime);
    }
}

/* Another thread of the parent is inside of it, with its locks. */
Test(fork, maintenance_in_the_parent_does_not_block_the_child, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 3);
    int status;
    cr_assert_eq(henge_config_set(&config, "join", "localhost:21990", NULL, 0), HENGE_OK);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    for (uint32_t inside = 0; inside < 2; inside++) {
        atomic_store(&node->is_maintained, inside);
        pthread_mutex_lock(&node->seeds->lock);
        const pid_t child = fork_bound();
        if (child == 0) {
            signal(SIGALRM, SIG_DFL);
            alarm(CASE_LIMIT_S / 2);
            _exit(henge_node_maintain(node) == HENGE_STOPPED ? 0 : 1);
        }
        pthread_mutex_unlock(&node->seeds->lock);
        cr_assert_eq(waitpid(child, &status, 0), child);
        cr_expect_eq(status, 0, "%x", (unsigned)status);
    }
    henge_runtime_destroy(runtime);
}

static struct henge_node *forking_node;

static void *withdraw(void *node) {
    return henge_node_set_serving(node, false) == HENGE_OK ? node : NULL;
}

/* Like a handler that takes a lock whose holder is calling henge. */
static void await_a_call(void) {
    pthread_t thread;
    void *result;
    ASSERT(pthread_create(&thread, NULL, withdraw, forking_node) == 0);
    ASSERT(pthread_join(thread, &result) == 0 && result != NULL);
}

Test(fork, a_handler_from_before_the_first_node_may_wait_for_a_call, .timeout = CASE_LIMIT_S) {
    const struct henge_config config = nodes_config("a", 1);
    cr_assert_eq(pthread_atfork(await_a_call, await_a_call, NULL), 0);
    cr_assert_eq(henge_open(&config, NULL, 0, &forking_node, NULL, 0), HENGE_OK);
    const pid_t child = fork_bound();
    if (child == 0) {
        _exit(0);
    }
    cr_assert_eq(waitpid(child, NULL, 0), child);
    henge_close(forking_node, 0);
}
