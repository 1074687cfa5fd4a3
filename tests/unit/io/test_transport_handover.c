/* tests/unit/io/test_transport_handover.c - transports for streams only, the caller's own wake
 * descriptor, and connections that go from one transport to another. */
#include "tests/unit/io/transport_cases.h"
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

static void wake(int descriptor) {
    const uint64_t one = 1;
    cr_assert(write(descriptor, &one, sizeof(one)) == sizeof(one));
}

static uint32_t open_for_streams(struct world *world) {
    const struct henge_address local = world_address(world_loopback());
    uint32_t endpoint = UINT32_MAX;
    cr_assert_eq(endpoint_open_streams(world->transport, &local, 0, &endpoint), HENGE_OK);
    endpoint_attach(world->transport, endpoint);
    return endpoint;
}

/* One endpoint that listens, one without sockets, and a connection between them. */
struct connection {
    struct world *world;
    uint32_t client_endpoint;
    uint32_t server_endpoint;
    struct henge_address server_bound;
    struct world_stream *client;
    struct world_stream *server;
};

static struct connection connection_create(enum henge_transport kind) {
    struct transport_settings settings = world_settings(kind);
    struct connection made = {.world = world_create(&settings)};
    made.server_endpoint = world_endpoint(made.world, world_loopback(), &made.server_bound);
    made.client_endpoint = open_for_streams(made.world);
    const uint32_t id = world_connect(made.world, made.client_endpoint, &made.server_bound);
    cr_assert_neq(id, TRANSPORT_NO_STREAM);
    made.client = world_stream(made.world, id);
    WORLD_UNTIL(made.world, made.client->is_connect_over && made.world->accepted_count == 1);
    cr_assert_eq(made.client->connect_error, 0);
    made.server = world_accepted(made.world, made.server_endpoint, 0);
    return made;
}

CASE(endpoints_without_sockets_are_limited_too) {
    struct transport_settings settings = world_settings(kind);
    settings.endpoints_max = 1;
    struct world *world = world_create(&settings);
    const struct henge_address local = world_address(world_loopback()), none = {0};
    uint32_t endpoint, other;
    cr_expect_eq(endpoint_open_streams(world->transport, &none, 0, &endpoint), HENGE_INVALID);
    cr_assert_eq(endpoint_open_streams(world->transport, &local, 0, &endpoint), HENGE_OK);
    cr_expect_eq(endpoint_open_streams(world->transport, &local, 0, &other), HENGE_FULL);
    endpoint_discard(world->transport, endpoint);
    cr_expect_eq(endpoint_open_streams(world->transport, &local, 0, &endpoint), HENGE_OK);
    world_destroy(world);
}

/* The thread that goes on with a stream: it sleeps until it is given one. */
struct successor {
    enum henge_transport kind;
    int wake_descriptor;
    _Atomic int descriptor; /* -1: none yet */
    struct henge_address peer;
    uint64_t bytes; /* to read and to write */
};

static void *go_on(void *argument) {
    struct successor *successor = argument;
    const struct transport_settings settings = {.kind = successor->kind,
                                                .endpoints_max = 1,
                                                .streams_max = 4,
                                                .receive_buffers = 1,
                                                .sends_max = 1,
                                                .has_wake_descriptor = true,
                                                .wake_descriptor = successor->wake_descriptor};
    struct world *world = world_create(&settings);
    const uint32_t endpoint = open_for_streams(world);
    int descriptor;
    while ((descriptor = atomic_load(&successor->descriptor)) < 0) {
        (void)world_poll(world, TIME_NEVER);
    }
    world->reads_streams = true;
    world->writes_bytes = successor->bytes;
    struct world_stream *stream = world_attach(world, endpoint, &successor->peer, descriptor);
    cr_assert_not_null(stream);
    WORLD_UNTIL(world, stream->read == successor->bytes && stream->written == successor->bytes);
    stream_close(world->transport, stream->id);
    WORLD_UNTIL(world, stream->closed == 1);
    world_destroy(world);
    return NULL;
}

/* What the peer had sent before is not lost. */
static void hand_over(enum henge_transport from, enum henge_transport to) {
    enum { BYTES = 1 << 20, BEFORE = 1000 };
    struct connection one = connection_create(from);
    struct successor successor = {.kind = to,
                                  .wake_descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
                                  .descriptor = -1,
                                  .peer = one.server->peer,
                                  .bytes = BYTES};
    pthread_t thread;
    cr_assert_eq(pthread_create(&thread, NULL, go_on, &successor), 0);
    world_write(one.world, one.client, BEFORE);
    WORLD_UNTIL(one.world, one.client->written == BEFORE);
    const int descriptor = stream_detach(one.world->transport, one.server->id);
    cr_assert_geq(descriptor, 0);
    cr_expect_eq(stream_detach(one.world->transport, one.server->id), -1, "it is gone");
    atomic_store(&successor.descriptor, descriptor);
    wake(successor.wake_descriptor);
    one.world->reads_streams = true;
    world_read(one.world, one.client);
    world_write(one.world, one.client, BYTES - BEFORE);
    WORLD_UNTIL(one.world, one.client->has_ended);
    cr_expect_eq(one.client->read, BYTES);
    cr_expect_eq(one.client->read_error, 0);
    cr_expect_eq(one.server->closed, 0, "a detached stream has no on_closed");
    cr_assert_eq(pthread_join(thread, NULL), 0);
    (void)close(successor.wake_descriptor);
    world_destroy(one.world);
}

SOCKET_CASE(a_stream_goes_on_in_another_thread) {
    hand_over(kind, HENGE_TRANSPORT_EPOLL);
    needs_io_uring();
    hand_over(kind, HENGE_TRANSPORT_IO_URING);
}

CASE(only_open_streams_can_be_detached) {
    struct connection one = connection_create(kind);
    struct world *world = one.world;
    if (kind == HENGE_TRANSPORT_MEMORY) {
        cr_expect_eq(stream_detach(world->transport, one.server->id), -1, "it has no socket");
    }
    const uint32_t connecting = world_connect(world, one.client_endpoint, &one.server_bound);
    cr_expect_eq(stream_detach(world->transport, connecting), -1);
    stream_close(world->transport, one.server->id);
    cr_expect_eq(stream_detach(world->transport, one.server->id), -1);
    WORLD_UNTIL(world, one.server->closed == 1);
    cr_expect_eq(stream_detach(world->transport, one.server->id), -1);
    cr_expect_eq(stream_detach(world->transport, TRANSPORT_NO_STREAM), -1);
    world_destroy(world);
}

CASE(a_socket_that_is_refused_stays_the_callers) {
    struct transport_settings settings = world_settings(kind);
    settings.streams_max = 1;
    settings.endpoints_max = 1;
    struct world *world = world_create(&settings);
    const uint32_t endpoint = open_for_streams(world);
    const struct henge_address peer = world_address("127.0.0.1:1");
    int pairs[2][2];
    char byte;
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pairs[i]), 0);
    }
    struct world_stream *first = world_attach(world, endpoint, &peer, pairs[0][0]);
    cr_expect_eq(first != NULL, kind != HENGE_TRANSPORT_MEMORY);
    cr_expect_null(world_attach(world, endpoint, &peer, pairs[1][0]), "there is room for one");
    endpoint_close(world->transport, endpoint);
    cr_expect_null(world_attach(world, endpoint, &peer, pairs[1][0]), "the endpoint is closing");
    WORLD_UNTIL(world, world->endpoints_closed[endpoint] == 1);
    cr_assert_eq(write(pairs[1][0], "a", 1), 1);
    cr_assert_eq(read(pairs[1][1], &byte, 1), 1);
    if (first != NULL) {
        cr_expect_eq(first->closed, 1);
        cr_expect_eq(read(pairs[0][1], &byte, 1), 0, "closed with its endpoint");
        pairs[0][0] = -1;
    }
    world_destroy(world);
    for (int i = 0; i < 4; i++) {
        (void)close(pairs[i / 2][i % 2]);
    }
}

static void *wake_later(void *argument) {
    (void)usleep(50 * 1000);
    wake(*(const int *)argument);
    return NULL;
}

/* Without the wake these turns never end, and Criterion's time limit does it. The counter is never
 * read, and yet later turns sleep. */
CASE(the_callers_descriptor_ends_a_turn) {
    const int flags[] = {EFD_CLOEXEC, EFD_CLOEXEC | EFD_NONBLOCK};
    for (size_t i = 0; i < 2; i++) {
        int descriptor = eventfd(0, flags[i]);
        struct transport_settings settings = world_settings(kind);
        settings.has_wake_descriptor = true;
        settings.wake_descriptor = descriptor;
        struct world *world = world_create(&settings);
        for (int round = 0; round < 3; round++) {
            pthread_t thread;
            cr_assert_eq(pthread_create(&thread, NULL, wake_later, &descriptor), 0);
            (void)world_poll(world, TIME_NEVER);
            cr_assert_eq(pthread_join(thread, NULL), 0);
            (void)world_poll(world, 0);
            wake(descriptor);
            (void)world_poll(world, TIME_NEVER);
        }
        const uint64_t end = clock_monotonic_ns() + 100 * NS_PER_MS;
        uint32_t turns = 0;
        for (; clock_monotonic_ns() < end; turns++) {
            (void)world_poll(world, 10 * NS_PER_MS);
        }
        cr_expect_leq(turns, 20, "%u turns", turns);
        world_destroy(world);
        wake(descriptor); /* it is still the caller's */
        (void)close(descriptor);
    }
}

/* io_uring's completions interrupt the thread's other system calls, unless they are deferred. */
SOCKET_CASE(an_external_loop_is_not_interrupted) {
    struct transport_settings settings = world_settings(kind);
    settings.has_external_loop = true;
    settings.has_wake_descriptor = true;
    settings.wake_descriptor = eventfd(0, EFD_CLOEXEC);
    struct world *world = world_create(&settings);
    const int loop = epoll_create1(EPOLL_CLOEXEC);
    struct epoll_event event = {.events = EPOLLIN};
    cr_assert_eq(epoll_ctl(loop, EPOLL_CTL_ADD, transport_descriptor(world->transport), &event), 0);
    /* The teardown of the kernel probe's ring also interrupts the thread, so allow retries. */
    int ready = 0;
    for (int round = 0; round < 10 && ready != 1; round++) {
        pthread_t thread;
        world_settle(world);
        (void)transport_due(world->transport);
        cr_assert_eq(pthread_create(&thread, NULL, wake_later, &settings.wake_descriptor), 0);
        ready = epoll_wait(loop, &event, 1, -1);
        cr_assert_eq(pthread_join(thread, NULL), 0);
    }
    cr_expect_eq(ready, 1);
    (void)close(loop);
    world_destroy(world);
    (void)close(settings.wake_descriptor);
}

CASE(a_wake_descriptor_that_is_not_open_is_refused) {
    struct transport_settings settings = world_settings(kind);
    settings.has_wake_descriptor = true;
    settings.wake_descriptor = -1;
    struct memory memory;
    struct transport *transport = NULL;
    char reason[200] = "";
    memory_init(&memory, NULL);
    cr_expect_eq(transport_create(&settings, &memory, &transport, reason, sizeof(reason)),
                 HENGE_INVALID);
    cr_expect_not_null(strstr(reason, "wake_descriptor"), "%s", reason);
}
