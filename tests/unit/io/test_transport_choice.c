/* tests/unit/io/test_transport_choice.c - which transport one gets, what creating costs when memory
 * fails, bad settings; and what only io_uring has: the kernel's refusal, an overflowing queue. */
#include "io/uring/kernel_probe.h"
#include "tests/support/refusal.h"
#include "tests/unit/io/transport_cases.h"
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* From here on io_uring_setup answers `error`, in this process (Criterion's child). */
static void refuse_io_uring(uint32_t error) {
    needs_io_uring();
    cr_assert(system_call_refuse(__NR_io_uring_setup, error));
}

static enum henge_status create_and_name(enum henge_transport kind, char name_out[16], char *reason,
                                         size_t reason_bytes) {
    const struct transport_settings settings = world_settings(kind);
    struct memory memory;
    memory_init(&memory, NULL);
    struct transport *transport = NULL;
    const enum henge_status status =
        transport_create(&settings, &memory, &transport, reason, reason_bytes);
    name_out[0] = '\0';
    if (status == HENGE_OK) {
        (void)strncpy(name_out, transport_name(transport), 15);
        name_out[15] = '\0';
        transport_destroy(transport);
    }
    cr_assert(atomic_load(&memory.held_bytes[HENGE_MEMORY_NET]) == 0);
    return status;
}

Test(transport_choice, each_transport_can_be_chosen_by_name, .timeout = CASE_LIMIT_S) {
    needs_io_uring();
    char name[16];
    char reason[200];
    cr_assert(create_and_name(HENGE_TRANSPORT_IO_URING, name, reason, sizeof(reason)) == HENGE_OK);
    cr_assert(strcmp(name, "io_uring") == 0 && reason[0] == '\0');
    cr_assert(create_and_name(HENGE_TRANSPORT_EPOLL, name, reason, sizeof(reason)) == HENGE_OK);
    cr_assert(strcmp(name, "epoll") == 0 && reason[0] == '\0');
    cr_assert(create_and_name(HENGE_TRANSPORT_MEMORY, name, reason, sizeof(reason)) == HENGE_OK);
    cr_assert(strcmp(name, "memory") == 0 && reason[0] == '\0');
    cr_assert(create_and_name(HENGE_TRANSPORT_AUTO, name, reason, sizeof(reason)) == HENGE_OK);
    cr_assert(strcmp(name, "io_uring") == 0 && reason[0] == '\0');
}

Test(transport_choice, epoll_is_taken_when_the_kernel_refuses_io_uring, .timeout = CASE_LIMIT_S) {
    refuse_io_uring(EPERM);
    char name[16];
    char reason[200] = "";
    cr_assert(create_and_name(HENGE_TRANSPORT_IO_URING, name, reason, sizeof(reason)) ==
              HENGE_UNSUPPORTED);
    cr_assert(strcmp(reason, "io_uring_setup: Operation not permitted (seccomp, container or "
                             "sysctl kernel.io_uring_disabled)") == 0,
              "%s", reason);
    cr_assert(create_and_name(HENGE_TRANSPORT_AUTO, name, reason, sizeof(reason)) == HENGE_OK);
    cr_assert(strcmp(name, "epoll") == 0);
    cr_assert(strstr(reason, "Operation not permitted") != NULL);
    /* A reason that is not wanted, or has no room, is left. */
    cr_assert(create_and_name(HENGE_TRANSPORT_IO_URING, name, NULL, 0) == HENGE_UNSUPPORTED);
    char small[8];
    cr_assert(create_and_name(HENGE_TRANSPORT_IO_URING, name, small, sizeof(small)) ==
              HENGE_UNSUPPORTED);
    cr_assert(strcmp(small, "io_urin") == 0);
}

Test(transport_choice, epoll_is_taken_when_the_kernel_has_no_io_uring, .timeout = CASE_LIMIT_S) {
    refuse_io_uring(ENOSYS);
    char name[16];
    char reason[200] = "";
    cr_assert(create_and_name(HENGE_TRANSPORT_AUTO, name, reason, sizeof(reason)) == HENGE_OK);
    cr_assert(strcmp(name, "epoll") == 0);
    cr_assert(strstr(reason, "kernel without io_uring") != NULL, "%s", reason);
}

Test(transport_choice, bad_settings_are_refused_with_a_reason, .timeout = CASE_LIMIT_S) {
    struct transport_settings bad[6];
    for (size_t i = 0; i < 6; i++) {
        bad[i] = world_settings(HENGE_TRANSPORT_AUTO);
    }
    bad[0].receive_buffers = 48;
    bad[1].receive_buffers = 65536;
    bad[2].endpoints_max = 0;
    bad[3].streams_max = 65536;
    bad[4].sends_max = 0;
    bad[5].kind = (enum henge_transport)17;
    for (size_t i = 0; i < 6; i++) {
        struct memory memory;
        memory_init(&memory, NULL);
        struct transport *transport = NULL;
        char reason[200] = "";
        cr_assert(transport_create(&bad[i], &memory, &transport, reason, sizeof(reason)) ==
                  HENGE_INVALID);
        cr_assert(strlen(reason) > 0);
    }
}

/* Each allocation fails once: an ordinary answer, and nothing is left behind. */
CASE(creation_without_memory_fails_and_leaks_nothing) {
    const uint32_t descriptors = open_descriptors();
    const struct transport_settings settings = world_settings(kind);
    uint32_t failures = 0;
    for (int64_t nth = 0;; nth++) {
        struct memory memory;
        memory_init(&memory, NULL);
        memory_fail_after(&memory, nth);
        struct transport *transport = NULL;
        char reason[200] = "";
        const enum henge_status status =
            transport_create(&settings, &memory, &transport, reason, sizeof(reason));
        if (status == HENGE_OK) {
            transport_destroy(transport);
        } else {
            cr_assert(status == HENGE_NO_MEMORY, "%d: %s", (int)status, reason);
            cr_assert(strlen(reason) > 0);
            failures++;
        }
        cr_assert(atomic_load(&memory.held_bytes[HENGE_MEMORY_NET]) == 0);
        if (status == HENGE_OK) {
            break;
        }
        cr_assert(nth < 100);
    }
    cr_assert(failures >= 2);
    cr_assert(open_descriptors() == descriptors);
}

/* Busy messengers rely on this to let the I/O thread run. */
SOCKET_CASE(a_transport_is_not_quiet_while_a_datagram_waits) {
    struct transport_settings settings = world_settings(kind);
    struct world *world = world_create(&settings);
    struct henge_address bound;
    const uint32_t endpoint = world_endpoint(world, "127.0.0.1:0", &bound);
    const struct sockaddr_in name = {.sin_family = AF_INET,
                                     .sin_port = htons(bound.port),
                                     .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int sender = socket(AF_INET, SOCK_DGRAM, 0);
    world_settle(world);
    const bool can_tell = transport_is_quiet(world->transport);
    cr_assert(sendto(sender, "ping", 4, 0, (const struct sockaddr *)&name, sizeof(name)) == 4);
    for (int ms = 0; transport_is_quiet(world->transport); ms++) {
        cr_assert(ms < 10000);
        usleep(1000);
    }
    WORLD_UNTIL(world, world_arrivals_of(world, endpoint) == 1);
    world_settle(world);
    cr_assert(transport_is_quiet(world->transport) == can_tell);
    (void)close(sender);
    world_destroy(world);
}

/* No descriptor for accept: the endpoint tries again by and by instead of spinning, and works when
 * there are descriptors again. */
SOCKET_CASE(accepting_resumes_when_descriptors_are_free_again) {
    enum { DESCRIPTORS = 100 };
    const struct rlimit limit = {.rlim_cur = DESCRIPTORS, .rlim_max = DESCRIPTORS};
    cr_assert(setrlimit(RLIMIT_NOFILE, &limit) == 0);
    struct transport_settings settings = world_settings(kind);
    struct world *world = world_create(&settings);
    struct henge_address bound;
    const uint32_t a = world_endpoint(world, world_loopback(), &bound);
    world_settle(world);
    world->reads_streams = true;
    const uint32_t id = world_connect(world, a, &bound);
    int taken[DESCRIPTORS];
    uint32_t taken_count = 0;
    while ((taken[taken_count] = dup(STDERR_FILENO)) >= 0) {
        taken_count++;
    }
    cr_assert(world_stream(world, id)->connect_error == 0);
    const uint64_t end = clock_monotonic_ns() + 300 * NS_PER_MS;
    uint32_t turns = 0;
    while (clock_monotonic_ns() < end) {
        (void)world_poll(world, 20 * NS_PER_MS);
        turns++;
    }
    cr_assert(turns < 100, "%u turns", turns);
    cr_assert(world->accepted_count == 0);
    const uint32_t refused = world_connect(world, a, &bound);
    cr_assert(refused != TRANSPORT_NO_STREAM);
    WORLD_UNTIL(world, world_stream(world, refused)->is_connect_over);
    cr_assert(world_stream(world, refused)->connect_error == EMFILE);
    while (taken_count > 0) {
        (void)close(taken[--taken_count]);
    }
    WORLD_UNTIL(world, world->accepted_count == 1);
    world_destroy(world);
}

/* More arrives between two turns than a completion queue holds (for certain in test_io_small): the
 * kernel keeps the rest and ends receives; they are started again, and nothing is lost. */
SOCKET_CASE(an_overflowing_completion_queue_loses_nothing) {
    enum { ENDPOINTS = 100, EACH = 150 };
    struct transport_settings settings = world_settings(kind);
    settings.endpoints_max = ENDPOINTS;
    settings.receive_buffers = 32768;
    struct world *world = world_create(&settings);
    static struct henge_address bound[ENDPOINTS];
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        (void)world_endpoint(world, world_loopback(), &bound[i]);
    }
    world_settle(world);
    for (uint32_t round = 1; round <= 2; round++) {
        for (uint32_t i = 0; i < ENDPOINTS; i++) {
            const int outside = foreign_socket(&bound[i]);
            for (uint32_t j = 0; j < EACH; j++) {
                cr_assert(send(outside, "ab", 2, 0) == 2);
            }
            (void)close(outside);
        }
        WORLD_UNTIL(world, world->arrivals_count == round * ENDPOINTS * EACH);
    }
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        cr_assert(world_arrivals_of(world, i) == 2 * EACH);
    }
    world_destroy(world);
}

struct opener {
    struct transport *transport;
    struct henge_address address;
    enum henge_status status;
};

static void *open_endpoint(void *context) {
    struct opener *opener = context;
    struct henge_address bound;
    uint32_t endpoint;
    opener->status =
        endpoint_open(opener->transport, &opener->address, 0, &endpoint, &bound, NULL, 0);
    return NULL;
}

/* Another thread of the parent is opening an endpoint, and waits for a port that is taken. The
 * child has none of its descriptors, and must not close others that have their numbers. */
static void close_in_child_while_opening(enum henge_transport kind) {
    const struct transport_settings settings = world_settings(kind);
    const struct henge_address any = {.family = 4, .bytes = {127, 0, 0, 1}};
    struct opener opener = {.transport = NULL};
    struct memory memory;
    uint32_t endpoint;
    pthread_t thread;
    int status;
    cr_assert_eq(dup2(STDERR_FILENO, STDIN_FILENO), STDIN_FILENO);
    memory_init(&memory, NULL);
    cr_assert_eq(transport_create(&settings, &memory, &opener.transport, NULL, 0), HENGE_OK);
    cr_assert_eq(endpoint_open(opener.transport, &any, 0, &endpoint, &opener.address, NULL, 0),
                 HENGE_OK);
    cr_assert_eq(pthread_create(&thread, NULL, open_endpoint, &opener), 0);
    usleep(200000);
    const pid_t child = fork();
    if (child == 0) {
        _exit(fcntl(STDIN_FILENO, F_GETFD) < 0);
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_expect_eq(status, 0, "%d: the child's standard input is closed", kind);
    pthread_join(thread, NULL);
    cr_expect_neq(opener.status, HENGE_OK);
    transport_destroy(opener.transport);
}

Test(transport_choice, a_forked_child_closes_only_the_transports_descriptors,
     .timeout = CASE_LIMIT_S) {
    close_in_child_while_opening(HENGE_TRANSPORT_EPOLL);
    needs_io_uring();
    close_in_child_while_opening(HENGE_TRANSPORT_IO_URING);
}
