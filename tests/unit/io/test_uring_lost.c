/* What becomes of a node whose kernel has no memory: it loses completions, or takes no submissions.
 * This program stands between io and liburing. It takes completions out of the real queue and
 * counts them, as the kernel does, and a call that waits then returns EBADR. Or it submits nothing
 * and returns EAGAIN. The submission queue has few entries here, so that it is full often. */
#include "base/random.h"
#include "io/uring/uring_loop.h"
#include "tests/unit/io/transport_world.h"
#include <dlfcn.h>
#include <unistd.h>
#include <errno.h>
#include <string.h>

enum { ROUNDS = 300, SENDS = 20, LOST_EVERY = 3, CASE_LIMIT_S = 120 };

static struct random losses;
static bool loses, loses_all;
static uint32_t lost_count;
static bool refuses;
static uint32_t refused_count;

static struct io_uring *tested_ring;

static bool lose(struct io_uring *ring) {
    const uint32_t ready = loses ? io_uring_cq_ready(ring) : 0;
    if (ready == 0 || (!loses_all && random_below(&losses, LOST_EVERY) != 0)) {
        return false;
    }
    const uint32_t lost = loses_all ? ready : 1 + (uint32_t)random_below(&losses, ready);
    io_uring_cq_advance(ring, lost);
    lost_count += lost;
    *ring->cq.koverflow += lost;
    return true;
}

typedef int (*get_events)(struct io_uring *ring);

int io_uring_submit_and_get_events(struct io_uring *ring) {
    static get_events real;
    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "io_uring_submit_and_get_events");
    }
    const int result = real(ring);
    (void)lose(ring);
    return result;
}

/* The type of `argument` depends on the version of liburing, so the linker redirects this call. */
typedef int enter(unsigned fd, unsigned entries, unsigned completions, unsigned flags,
                  void *argument, size_t bytes);
enter __real_io_uring_enter2, __wrap_io_uring_enter2;

int __wrap_io_uring_enter2(unsigned fd, unsigned entries, unsigned completions, unsigned flags,
                           void *argument, size_t bytes) {
    const int result = __real_io_uring_enter2(fd, entries, completions, flags, argument, bytes);
    return lose(tested_ring) ? -EBADR : result;
}

/* io calls it only when the submission queue is full. */
int io_uring_submit(struct io_uring *ring) {
    typedef int (*submit)(struct io_uring * ring);
    static submit real;
    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "io_uring_submit");
    }
    if (refuses) {
        refused_count++;
        return -EAGAIN;
    }
    return real(ring);
}

static struct world *world_of_uring(void) {
    needs_io_uring();
    struct transport_settings settings = world_settings(HENGE_TRANSPORT_IO_URING);
    losses = random_of_seed(42);
    struct world *world = world_create(&settings);
    tested_ring = &uring_loop_of(world->transport)->ring;
    return world;
}

/* Nothing is lost but what was under way, and all of that is told. */
static void check_sound(struct world *world, const uint32_t endpoints[2],
                        const struct henge_address bound[2]) {
    struct uring_loop *loop = uring_loop_of(world->transport);
    loses = false;
    world_settle(world);
    cr_assert_eq(world->pool.free_count, world->pool.count, "a buffer that was sent is not back");
    cr_assert_eq(loop->received.free_count + loop->provided_free, loop->received.count,
                 "a buffer that was received into is lost");
    cr_assert_eq(loop->in_flight, 5, "two receives, two accepts and the wake");
    for (uint32_t i = 0; i < 2; i++) {
        const uint32_t before = world_arrivals_of(world, endpoints[i]);
        cr_assert(world_send(world, endpoints[1 - i], &bound[i], 100, 7));
        WORLD_UNTIL(world, world_arrivals_of(world, endpoints[i]) == before + 1);
        world->reads_streams = true;
        const uint32_t accepted = world->accepted_count;
        const uint32_t id = world_connect(world, endpoints[1 - i], &bound[i]);
        cr_assert_neq(id, TRANSPORT_NO_STREAM);
        WORLD_UNTIL(world,
                    world->accepted_count == accepted + 1 && world_stream(world, id)->is_open);
    }
}

Test(uring_lost, every_send_is_reported_and_receiving_goes_on, .timeout = CASE_LIMIT_S) {
    struct world *world = world_of_uring();
    struct henge_address bound[2];
    uint32_t sent = 0;
    const uint32_t endpoints[] = {world_endpoint(world, world_loopback(), &bound[0]),
                                  world_endpoint(world, world_loopback(), &bound[1])};
    loses = true;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        for (uint32_t i = 0; i < SENDS; i++) {
            sent += world_send(world, endpoints[i % 2], &bound[1 - i % 2], 100 + i, i);
        }
        (void)world_poll(world, NS_PER_MS);
        transport_wake(world->transport);
    }
    cr_assert_gt(lost_count, ROUNDS / 10);
    check_sound(world, endpoints, bound);
    cr_assert_eq(world->sends_done, sent + 2);
    world_destroy(world);
}

Test(uring_lost, every_stream_ends_and_new_ones_are_accepted, .timeout = CASE_LIMIT_S) {
    struct world *world = world_of_uring();
    struct henge_address bound[2];
    const uint32_t endpoints[] = {world_endpoint(world, world_loopback(), &bound[0]),
                                  world_endpoint(world, world_loopback(), &bound[1])};
    world->reads_streams = true;
    world->writes_bytes = 50000;
    loses = true;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        if (round % 10 == 0) {
            (void)world_connect(world, endpoints[round / 10 % 2], &bound[1 - round / 10 % 2]);
        }
        (void)world_poll(world, NS_PER_MS);
        for (uint32_t i = 0; i < WORLD_STREAMS_MAX; i++) {
            if (world->streams[i].is_open && world->streams[i].has_ended) {
                stream_close(world->transport, world->streams[i].id);
            }
        }
    }
    cr_assert_gt(lost_count, ROUNDS / 10);
    loses = false;
    for (uint32_t i = 0; i < WORLD_STREAMS_MAX; i++) {
        if (world->streams[i].is_open) {
            stream_close(world->transport, world->streams[i].id);
        }
    }
    world_settle(world);
    for (uint32_t i = 0; i < WORLD_STREAMS_MAX; i++) {
        cr_assert_not(world->streams[i].is_open, "stream %u", i);
    }
    world->writes_bytes = 0;
    check_sound(world, endpoints, bound);
    world_destroy(world);
}

/* As long as the kernel has no memory at all. */
Test(uring_lost, the_transport_recovers_when_all_completions_were_lost, .timeout = CASE_LIMIT_S) {
    struct world *world = world_of_uring();
    struct henge_address bound[2];
    const uint32_t endpoints[] = {world_endpoint(world, world_loopback(), &bound[0]),
                                  world_endpoint(world, world_loopback(), &bound[1])};
    world_settle(world);
    loses = loses_all = true;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        (void)world_send(world, endpoints[round % 2], &bound[1 - round % 2], 100, round);
        (void)world_poll(world, NS_PER_MS);
    }
    loses_all = false;
    check_sound(world, endpoints, bound);
    world_destroy(world);
}

Test(uring_lost, refused_submissions_are_made_later, .timeout = CASE_LIMIT_S) {
    enum { STREAMS = 10, BYTES = 50000 };
    struct world *world = world_of_uring();
    struct henge_address bound[2];
    const uint32_t endpoints[] = {world_endpoint(world, world_loopback(), &bound[0]),
                                  world_endpoint(world, world_loopback(), &bound[1])};
    uint32_t sent = 0;
    world->reads_streams = true;
    world->writes_bytes = BYTES;
    refuses = true;
    for (uint32_t round = 1; round <= STREAMS; round++) {
        (void)world_connect(world, endpoints[0], &bound[1]);
        for (uint32_t i = 0; i < SENDS; i++) {
            sent += world_send(world, endpoints[i % 2], &bound[1 - i % 2], 100, i);
        }
        WORLD_UNTIL(world, world->sends_done == sent && world->arrivals_count == sent);
    }
    cr_assert_eq(world->sends_failed, 0);
    cr_assert_gt(refused_count, STREAMS);
    for (uint32_t i = 0; i < 2 * STREAMS; i++) {
        WORLD_UNTIL(world, world->streams[i].written == BYTES && world->streams[i].read == BYTES);
        stream_close(world->transport, world->streams[i].id);
    }
    WORLD_UNTIL(world, world->closed_count == 2 * STREAMS);
    endpoint_close(world->transport, endpoints[0]);
    endpoint_close(world->transport, endpoints[1]);
    WORLD_UNTIL(world, world->endpoints_closed[0] == 1 && world->endpoints_closed[1] == 1);
    world_destroy(world);
}

Test(uring_lost, the_kernel_gets_more_buffers_when_it_had_none_left, .timeout = CASE_LIMIT_S) {
    enum { BUFFERS = 1024, SHARE = BUFFERS / 16, BURST = 100, BURSTS = 4 };
    struct transport_settings settings = world_settings(HENGE_TRANSPORT_IO_URING);
    world_destroy(world_of_uring()); /* skips the test without io_uring */
    settings.receive_buffers = BUFFERS;
    struct world *world = world_create(&settings);
    const struct uring_loop *loop = uring_loop_of(world->transport);
    struct henge_address bound;
    (void)world_endpoint(world, world_loopback(), &bound);
    const int sender = foreign_socket(&bound);
    cr_assert_lt(loop->provided_wanted, SHARE / 2);
    for (uint32_t sent = 1; sent <= BURSTS * BURST; sent++) {
        cr_assert_eq(send(sender, "x", 1, 0), 1);
        WORLD_UNTIL(world, sent % BURST != 0 || world->arrivals_count == sent);
    }
    cr_assert_eq(loop->provided_wanted, SHARE);
    close(sender);
    world_destroy(world);
}
