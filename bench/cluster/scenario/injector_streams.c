/* bench/cluster/scenario/injector_streams.c - faults of TCP connections. See injector.h.
 *
 * TCP retransmits, so a fault makes a connection wait instead of losing data. It needs both
 * directions, so a one-way partition stalls it too. Only the side that connects knows both hosts,
 * so it applies the faults of the link, unless it is a user's process.
 *
 * A connection carries one request and its reply. The handshake waits for a round trip, and the
 * first write and the first read each wait for one direction. Later bytes are pipelined. */
#include "bench/cluster/scenario/injector.h"
#include "bench/cluster/scenario/plan.h"
#include "io/transport/socket.h"
#include "tools/sim/engine/sampling.h"
#include <errno.h>

/* Linux's initial and minimum retransmission timeouts. */
#define SYN_RETRY_NS NS_PER_S
#define DATA_RETRY_NS (200 * NS_PER_MS)
#define LOCAL_RETRY_NS (10 * NS_PER_MS)

static struct injected_stream *state_of(struct injector *injector, uint32_t id) {
    struct injected_stream *state = &injector->streams[stream_id_slot(id)];
    if (state->id != id) {
        *state = (struct injected_stream){.id = id};
    }
    return state;
}

static bool is_from_outside(const struct proactor_stream *stream) {
    faults_lock();
    const bool is_outside = plan_has_other_processes() && !faults_knows_machine(&stream->peer);
    faults_unlock();
    return is_outside;
}

/* Returns how long the operation has to wait before it is tried again, or 0 if it may proceed. */
static uint64_t wait_of(struct injector *injector, const struct proactor_stream *stream,
                        enum stream_operation operation) {
    struct injected_stream *state = state_of(injector, stream->id);
    const struct link link = injector_link(injector, stream->endpoint, &stream->peer);
    const bool goes_out = operation != OPERATION_READ;
    const bool comes_in = operation != OPERATION_WRITE;
    if (link.is_down || link.is_receiving_held) {
        return LOCAL_RETRY_NS;
    }
    if (!state->is_outgoing && !is_from_outside(stream)) {
        return 0;
    }
    const uint64_t delay_ns =
        (goes_out ? link.out.delay_ns : 0) + (comes_in ? link.in.delay_ns : 0);
    if (delay_ns > 0 && !(state->delayed & operation)) {
        state->delayed |= operation;
        return delay_ns;
    }
    if (link.out.is_cut || link.in.is_cut || link.is_peer_deaf ||
        (goes_out && sample_chance(&injector->random, link.out.loss_ppm)) ||
        (comes_in && sample_chance(&injector->random, link.in.loss_ppm))) {
        return operation == OPERATION_CONNECT ? SYN_RETRY_NS : DATA_RETRY_NS;
    }
    return 0;
}

/* Schedules a retry and returns its time, or returns 0 if the operation may proceed. */
static uint64_t postpone(struct injector *injector, const struct proactor_stream *stream,
                         enum stream_operation operation) {
    const uint64_t wait_ns = wait_of(injector, stream, operation);
    if (wait_ns == 0) {
        return 0;
    }
    const struct event retry = {
        .time_ns = injector->transport->now_ns + wait_ns, .host = stream->id, .kind = operation};
    event_queue_push(&injector->retries, &retry);
    return retry.time_ns;
}

int32_t injector_stream_try(struct transport *transport, uint32_t slot,
                            enum stream_operation operation) {
    struct injector *injector = injector_of(transport);
    const struct proactor_stream *stream = &transport->streams[slot];
    struct injected_stream *state = state_of(injector, stream->id);
    const bool is_connect = operation == OPERATION_CONNECT && stream->descriptor < 0;
    state->is_outgoing |= is_connect;
    if (is_connect || operation == OPERATION_WRITE) {
        if (transport->now_ns >= state->retry_ns) {
            state->retry_ns = postpone(injector, stream, operation);
        }
        if (state->retry_ns != 0) {
            return -EAGAIN;
        }
    }
    return injector->inner->stream_try(transport, slot, operation);
}

/* A read may have been submitted before the fault, so its result is held instead. */
void injector_on_read(void *context, uint32_t id, int32_t result) {
    struct injector *injector = polling_injector;
    state_of(injector, id)->read_result = result;
    if (postpone(injector, proactor_stream_find(injector->transport, id), OPERATION_READ) == 0) {
        injector->sink.on_read(context, id, result);
    }
}

void injector_streams_step(struct injector *injector) {
    struct transport *transport = injector->transport;
    while (event_queue_time(&injector->retries) <= transport->now_ns) {
        const struct event retry = event_queue_pop(&injector->retries);
        struct proactor_stream *stream = proactor_stream_find(transport, retry.host);
        if (stream == NULL || stream->state == STREAM_CLOSING) {
            continue;
        }
        if (retry.kind == OPERATION_READ) {
            injector_on_read(injector->sink.context, stream->id,
                             state_of(injector, stream->id)->read_result);
        } else {
            proactor_stream_ready(transport, stream);
        }
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*): the names that ld --wrap requires */
typeof(proactor_stream_socket) __real_proactor_stream_socket, __wrap_proactor_stream_socket;

/* Connects from the node's own IP address, by which is_from_outside recognizes it. */
int __wrap_proactor_stream_socket(struct transport *transport, uint32_t slot,
                                  struct sockaddr_storage *name_out, socklen_t *name_bytes_out) {
    const struct proactor_stream *stream = &transport->streams[slot];
    const int error = __real_proactor_stream_socket(transport, slot, name_out, name_bytes_out);
    if (error != 0 || !plan_has_other_processes()) {
        return error;
    }
    return socket_prepare_pooled(stream->descriptor,
                                 &transport->endpoints[stream->endpoint].address);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */
