/* bench/cluster/scenario/injector.c - see injector.h. */
#include "bench/cluster/scenario/injector.h"
#include "base/hash.h"
#include "bench/cluster/scenario/plan.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/scenario/scenario.h"
#include <stdlib.h>

enum { COPIES_MAX = 32768 }; /* an unused buffer costs only address space */

/* A change of the faults does not wake the I/O thread, so it polls while it holds datagrams. */
#define HELD_CHECK_NS (5 * NS_PER_MS)

static uint64_t next_timer(const struct injector *injector) {
    const uint64_t held_ns =
        injector->held.count > 0 ? injector->transport->now_ns + HELD_CHECK_NS : TIME_NEVER;
    const uint64_t queued_ns =
        time_earlier(event_queue_time(&injector->delayed), event_queue_time(&injector->retries));
    return time_earlier(held_ns, queued_ns);
}

static void driver_wait(struct transport *transport, uint64_t timeout_ns) {
    struct injector *injector = injector_of(transport);
    const uint64_t timer_ns = time_later(next_timer(injector), transport->now_ns);
    if (timer_ns != TIME_NEVER) {
        timeout_ns = min_of(timeout_ns, timer_ns - transport->now_ns);
    }
    polling_injector = injector;
    injector->inner->wait(transport, timeout_ns);
    injector_datagrams_step(injector);
    injector_streams_step(injector);
}

static uint64_t driver_due(struct transport *transport) {
    const struct injector *injector = injector_of(transport);
    return time_earlier(injector->inner->due(transport), next_timer(injector));
}

static void on_endpoint_closed(void *context, uint32_t endpoint) {
    polling_injector->endpoints[endpoint].generation++;
    polling_injector->sink.on_endpoint_closed(context, endpoint);
}

static enum henge_status driver_adopt(struct transport *transport) {
    struct injector *injector = injector_of(transport);
    injector->sink = transport->sink;
    transport->sink.on_datagram = injector_on_datagram;
    transport->sink.on_refused = injector_on_refused;
    transport->sink.on_read = injector_on_read;
    transport->sink.on_endpoint_closed = on_endpoint_closed;
    return injector->inner->adopt != NULL ? injector->inner->adopt(transport) : HENGE_OK;
}

static void driver_destroy(struct transport *transport) {
    struct injector *injector = injector_of(transport);
    transport->driver = injector->inner;
    transport->sink = injector->sink;
    transport->driver->destroy(transport);
    buffer_pool_deinit(&injector->copies, &injector->memory);
    free(injector->delayed.events);
    free(injector->held.events);
    free(injector->retries.events);
    free(injector->endpoints);
    free(injector->streams);
    free(injector);
}

static void decorate(struct transport *transport) {
    struct injector *injector = aligned_alloc(alignof(struct injector), sizeof(*injector));
    if (injector == NULL) {
        sim_no_memory();
    }
    *injector = (struct injector){
        .driver = *transport->driver,
        .inner = transport->driver,
        .transport = transport,
        .random = random_of_seed(hash64_pair(plan_scenario()->settings.seed, (uintptr_t)transport)),
        .endpoints = sim_zeroed(transport->settings.endpoints_max, sizeof(*injector->endpoints)),
        .streams = sim_zeroed(transport->settings.streams_max, sizeof(*injector->streams))};
    memory_init(&injector->memory, NULL);
    if (!buffer_pool_init(&injector->copies, &injector->memory, COPIES_MAX, 0)) {
        sim_no_memory();
    }
    injector->driver.adopt = driver_adopt;
    injector->driver.destroy = driver_destroy;
    injector->driver.wait = driver_wait;
    injector->driver.due = driver_due;
    injector->driver.endpoint_send = injector_send;
    injector->driver.recycle = injector_recycle;
    injector->driver.stream_try = injector_stream_try;
    transport->driver = &injector->driver;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*): the names that ld --wrap requires */
typeof(transport_create) __real_transport_create, __wrap_transport_create;

enum henge_status __wrap_transport_create(const struct transport_settings *settings,
                                          struct memory *memory, struct transport **transport_out,
                                          char *reason_out, size_t reason_bytes) {
    const enum henge_status status =
        __real_transport_create(settings, memory, transport_out, reason_out, reason_bytes);
    if (status == HENGE_OK && plan_scenario() != NULL) {
        decorate(*transport_out);
    }
    return status;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */
