/* bench/cluster/scenario/injector_datagrams.c - faults of datagrams. See injector.h.
 *
 * The sender drops a datagram, and the receiver delays it. A user's process has no injector, so
 * the local node also drops what arrives from it, and delays that by the whole round trip. */
#include "bench/cluster/scenario/injector.h"
#include "bench/cluster/scenario/observer.h"
#include "bench/cluster/scenario/plan.h"
#include "tools/sim/engine/sampling.h"
#include "tools/sim/scenario/scenario.h"
#include <string.h>

enum { RELEASE_BATCH = 32 }; /* per poll, so that a backlog does not exceed the receive quotas */

/* The kind of a queued event. Its `item` is a buffer, and `host` is the endpoint's generation. */
enum arrival { ARRIVAL_DATAGRAM, ARRIVAL_REFUSAL };

thread_local struct injector *polling_injector;

struct link injector_link(const struct injector *injector, uint32_t endpoint,
                          const struct henge_address *peer) {
    struct link link = {0};
    faults_lock();
    const uint32_t local = faults_host_at(&injector->transport->endpoints[endpoint].address);
    if (local != SIM_NOBODY) {
        const uint32_t remote = faults_host_at(peer);
        link = (struct link){.out = faults_path(local, remote),
                             .in = faults_path(remote, local),
                             .is_down = !faults_is_up(local),
                             .is_receiving_held = !faults_is_receiving(local),
                             .is_peer_outside = remote == SIM_NOBODY || plan_is_server(remote),
                             .is_peer_deaf = faults_has(remote, SIM_DEAF)};
    }
    faults_unlock();
    return link;
}

static bool is_dropped(struct injector *injector, const struct path *path) {
    return path->is_cut || sample_chance(&injector->random, path->loss_ppm);
}

bool injector_send(struct transport *transport, uint32_t endpoint) {
    struct injector *injector = injector_of(transport);
    struct buffer_queue passing = {0};
    struct buffer *buffer;
    while ((buffer = proactor_next_unsent(transport, endpoint)) != NULL) {
        const struct link link = injector_link(injector, endpoint, &buffer->peer);
        if (link.is_down || is_dropped(injector, &link.out)) {
            proactor_sent(transport, buffer, 0);
        } else {
            buffer_queue_append(&passing, buffer);
        }
    }
    transport->endpoints[endpoint].unsent = passing;
    return injector->inner->endpoint_send(transport, endpoint);
}

void injector_recycle(struct transport *transport, struct buffer *buffer) {
    struct injector *injector = injector_of(transport);
    if (buffer->pool == &injector->copies) {
        buffer_give(buffer);
    } else {
        injector->inner->recycle(transport, buffer);
    }
}

/* Returns the queued buffer, for the caller to fill, or NULL if there is none left. */
static struct buffer *delay(struct injector *injector, enum arrival kind, uint32_t endpoint,
                            const struct henge_address *peer, uint64_t delay_ns) {
    struct buffer *copy = buffer_take(&injector->copies);
    if (copy == NULL) {
        observer_record((struct observation){.kind = OBSERVED_OVERFLOW});
        return NULL;
    }
    copy->endpoint = endpoint;
    copy->peer = *peer;
    /* The poll's timestamp may predate the datagram, which would shorten its delay. */
    const uint64_t due_ns =
        delay_ns > 0 ? clock_monotonic_ns() + delay_ns : injector->transport->now_ns;
    const struct event event = {.time_ns = due_ns,
                                .item = copy,
                                .host = injector->endpoints[endpoint].generation,
                                .kind = kind};
    event_queue_push(&injector->delayed, &event);
    return copy;
}

void injector_on_datagram(void *context, struct buffer *buffer) {
    struct injector *injector = polling_injector;
    const struct link link = injector_link(injector, buffer->endpoint, &buffer->peer);
    if (link.is_down || (link.is_peer_outside && is_dropped(injector, &link.in))) {
        injector_recycle(injector->transport, buffer);
        return;
    }
    const uint64_t jitter_ns =
        sample_exponential(&injector->random, plan_scenario()->settings.network.delay_random_ns);
    const uint64_t delay_ns =
        link.in.delay_ns + (link.is_peer_outside ? link.out.delay_ns : 0) + jitter_ns;
    if (delay_ns == 0 && !link.is_receiving_held) {
        injector->sink.on_datagram(context, buffer);
        return;
    }
    struct buffer *copy =
        delay(injector, ARRIVAL_DATAGRAM, buffer->endpoint, &buffer->peer, delay_ns);
    if (copy != NULL) {
        memcpy(copy->packet, buffer->packet, buffer->packet_bytes);
        copy->packet_bytes = buffer->packet_bytes;
        copy->link = buffer->link;
        copy->has_local = false;
    }
    injector_recycle(injector->transport, buffer);
}

/* The ICMP message has to make the way back too. */
void injector_on_refused(void *context, uint32_t endpoint, const struct henge_address *peer) {
    struct injector *injector = polling_injector;
    const struct link link = injector_link(injector, endpoint, peer);
    (void)context;
    if (!is_dropped(injector, &link.in)) {
        (void)delay(injector, ARRIVAL_REFUSAL, endpoint, peer,
                    link.out.delay_ns + link.in.delay_ns);
    }
}

/* Returns true if the event was delivered. */
static bool arrive(struct injector *injector, const struct event *event) {
    struct buffer *buffer = event->item;
    struct injected_endpoint *endpoint = &injector->endpoints[buffer->endpoint];
    if (event->host != endpoint->generation) {
        buffer_give(buffer);
        return false;
    }
    const struct link link = injector_link(injector, buffer->endpoint, &buffer->peer);
    if (link.is_down || endpoint->held >= plan_scenario()->settings.inbox_packets) {
        buffer_give(buffer);
        return false;
    }
    if (link.is_receiving_held) {
        endpoint->held++;
        event_queue_push(&injector->held, event);
        return false;
    }
    if (event->kind == ARRIVAL_REFUSAL) {
        injector->sink.on_refused(injector->sink.context, buffer->endpoint, &buffer->peer);
        buffer_give(buffer);
    } else {
        buffer->received_ns = injector->transport->now_ns;
        injector->sink.on_datagram(injector->sink.context, buffer);
    }
    return true;
}

/* After a change of the faults, the held datagrams arrive again, in their original order. */
static void recheck_held(struct injector *injector) {
    const uint64_t version = faults_version();
    while (version != injector->faults_version && injector->held.count > 0) {
        const struct event event = event_queue_pop(&injector->held);
        const struct buffer *buffer = event.item;
        injector->endpoints[buffer->endpoint].held--;
        event_queue_push(&injector->delayed, &event);
    }
    injector->faults_version = version;
}

void injector_datagrams_step(struct injector *injector) {
    struct transport *transport = injector->transport;
    uint32_t delivered = 0;
    recheck_held(injector);
    while (delivered < RELEASE_BATCH && event_queue_time(&injector->delayed) <= transport->now_ns) {
        const struct event event = event_queue_pop(&injector->delayed);
        delivered += arrive(injector, &event);
    }
    transport->delivered += delivered;
    transport->is_behind |= event_queue_time(&injector->delayed) <= transport->now_ns;
}
