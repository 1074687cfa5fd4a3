/* io/uring/uring_stream.c - TCP connections, each with up to one read and one write in flight. */
#include "base/assert.h"
#include "io/transport/socket.h"
#include "io/uring/uring_loop.h"
#include <errno.h>

enum { STREAM_OPERATION_SHIFT = 32 }; /* the value is [stream operation][u32 stream ID] */

static void prepare(const struct uring_loop *loop, uint32_t slot, enum stream_operation operation,
                    struct io_uring_sqe *sqe) {
    const struct proactor_stream *stream = &loop->transport.streams[slot];
    const struct sockaddr_storage *name = &loop->streams[slot].name;
    switch (operation) {
    case OPERATION_CONNECT:
        io_uring_prep_connect(sqe, stream->descriptor, (const struct sockaddr *)name,
                              name->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6)
                                                          : sizeof(struct sockaddr_in));
        break;
    case OPERATION_READ:
        io_uring_prep_recv(sqe, stream->descriptor, stream->read_into, stream->read_bytes, 0);
        break;
    case OPERATION_WRITE:
        io_uring_prep_send(sqe, stream->descriptor, stream->write_from, stream->write_bytes,
                           MSG_NOSIGNAL);
        break;
    default:
        ASSERT(operation == OPERATION_CLOSE);
        /* Canceling by descriptor scans all operations in the ring, two per node, whereas canceling
         * by user data is a lookup. Usually only a read remains. */
        if (stream->in_flight == OPERATION_READ) {
            io_uring_prep_cancel64(sqe, loop->streams[slot].read_tag, 0);
        } else {
            io_uring_prep_cancel_fd(sqe, stream->descriptor, IORING_ASYNC_CANCEL_ALL);
        }
    }
}

int32_t uring_stream_try(struct transport *transport, uint32_t slot,
                         enum stream_operation operation) {
    struct uring_loop *loop = uring_loop_of(transport);
    const struct proactor_stream *stream = &transport->streams[slot];
    if (operation == OPERATION_CONNECT && stream->descriptor < 0) {
        socklen_t name_bytes;
        const int error =
            proactor_stream_socket(transport, slot, &loop->streams[slot].name, &name_bytes);
        if (error != 0) {
            return -error;
        }
    }
    struct io_uring_sqe *sqe = uring_entry(loop);
    if (sqe == NULL) {
        return -EAGAIN;
    }
    prepare(loop, slot, operation, sqe);
    uring_tag(loop, sqe, URING_STREAM, (uint64_t)operation << STREAM_OPERATION_SHIFT | stream->id);
    if (operation == OPERATION_READ) {
        loop->streams[slot].read_tag = sqe->user_data;
    }
    return -EINPROGRESS;
}

void uring_stream_completed(struct uring_loop *loop, uint64_t value, int32_t result) {
    struct proactor_stream *stream = proactor_stream_find(&loop->transport, (uint32_t)value);
    ASSERT(stream != NULL); /* a stream outlives its operations */
    proactor_stream_completed(&loop->transport, stream,
                              (enum stream_operation)(value >> STREAM_OPERATION_SHIFT), result);
}

void uring_listener_ready(struct uring_loop *loop, uint32_t id, int32_t result) {
    proactor_endpoint_done(&loop->transport, id);
    if (proactor_endpoint_state(&loop->transport, id) != ENDPOINT_ATTACHED) {
        return;
    }
    const int error =
        result < 0 && result != -ECANCELED ? -result : proactor_accept(&loop->transport, id);
    if (error != 0) {
        uring_endpoint_pause(loop, id, START_ACCEPT, error);
    } else {
        uring_endpoint_mark(loop, id, START_ACCEPT);
    }
}
