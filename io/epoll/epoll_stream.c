/* io/epoll/epoll_stream.c - TCP connections. Each operation is attempted first, and waits for an
 * event only if it would block. EPOLLIN stays registered between reads, which saves three system
 * calls per read and costs one when unrequested input arrives. EPOLLOUT does not, because a socket
 * is almost always writable. */
#include "io/epoll/epoll_loop.h"
#include "io/transport/socket.h"
#include <errno.h>

void epoll_listener_event(struct epoll_loop *loop, uint32_t id) {
    const int error = proactor_accept(&loop->transport, id);
    if (error != 0) {
        epoll_pause_listener(loop, id, "accept", error);
    }
}

/* Converts a system call's result for the proactor. If it would block, registers for `event`. */
static int32_t result_of(struct epoll_loop *loop, uint32_t slot, ssize_t result, uint32_t event) {
    if (result >= 0) {
        return (int32_t)result;
    }
    if (errno != EAGAIN && errno != EINTR) {
        return -errno;
    }
    return epoll_watch_stream(loop, slot, loop->stream_events[slot] | event) ? -EAGAIN : -errno;
}

static int32_t connect_begin(struct epoll_loop *loop, uint32_t slot) {
    struct sockaddr_storage name;
    socklen_t name_bytes;
    const int error = proactor_stream_socket(&loop->transport, slot, &name, &name_bytes);
    if (error != 0) {
        return -error;
    }
    if (connect(loop->transport.streams[slot].descriptor, (const struct sockaddr *)&name,
                name_bytes) == 0) {
        return 0;
    }
    if (errno == EINPROGRESS && epoll_watch_stream(loop, slot, EPOLLOUT)) {
        return -EAGAIN; /* retried on the next event */
    }
    /* From connect, EAGAIN means that the kernel is out of resources, and no event would follow. */
    return errno == EAGAIN ? -ENOBUFS : -errno;
}

static int32_t connect_result(struct epoll_loop *loop, uint32_t slot) {
    int error = 0;
    socklen_t error_bytes = sizeof(error);
    if (getsockopt(loop->transport.streams[slot].descriptor, SOL_SOCKET, SO_ERROR, &error,
                   &error_bytes) != 0) {
        error = errno;
    }
    (void)epoll_watch_stream(loop, slot, 0);
    return -error;
}

int32_t epoll_stream_try(struct transport *transport, uint32_t slot,
                         enum stream_operation operation) {
    struct epoll_loop *loop = epoll_loop_of(transport);
    const struct proactor_stream *stream = &transport->streams[slot];
    if (operation == OPERATION_CONNECT) {
        return stream->descriptor < 0 ? connect_begin(loop, slot) : connect_result(loop, slot);
    }
    if (operation == OPERATION_READ) {
        /* If there is input, this iteration's wait will report it. */
        if ((loop->stream_events[slot] & EPOLLIN) != 0 && !loop->is_in_stream_event) {
            return -EAGAIN;
        }
        return result_of(loop, slot,
                         recv(stream->descriptor, stream->read_into, stream->read_bytes, 0),
                         EPOLLIN);
    }
    return result_of(
        loop, slot, send(stream->descriptor, stream->write_from, stream->write_bytes, MSG_NOSIGNAL),
        EPOLLOUT);
}

/* Keeps the events that are still needed, and unregisters those that would go unhandled. */
static void update_watch(struct epoll_loop *loop, const struct proactor_stream *stream,
                         uint32_t events) {
    const uint32_t slot = stream_id_slot(stream->id);
    const bool is_over = (events & (EPOLLHUP | EPOLLERR)) != 0;
    const bool is_read_wanted = (stream->pending & OPERATION_READ) != 0;
    const bool is_write_wanted = (stream->pending & OPERATION_WRITE) != 0;
    uint32_t kept = loop->stream_events[slot] & ~(uint32_t)EPOLLOUT;
    if (!is_read_wanted && (is_over || (events & EPOLLIN) != 0)) {
        kept = 0;
    }
    if (is_write_wanted && !is_over && (events & EPOLLOUT) == 0) {
        kept |= EPOLLOUT;
    }
    (void)epoll_watch_stream(loop, slot, kept);
}

void epoll_stream_event(struct epoll_loop *loop, uint32_t id, uint32_t events) {
    struct proactor_stream *stream = proactor_stream_find(&loop->transport, id);
    if (stream == NULL || stream->state == STREAM_CLOSING) {
        return;
    }
    uint32_t ready = OPERATION_CONNECT;
    if (stream->state == STREAM_OPEN) {
        const bool is_over = (events & (EPOLLHUP | EPOLLERR)) != 0;
        update_watch(loop, stream, events);
        ready = (is_over || (events & EPOLLIN) != 0 ? OPERATION_READ : 0) |
                (is_over || (events & EPOLLOUT) != 0 ? OPERATION_WRITE : 0);
    }
    loop->is_in_stream_event = true;
    proactor_stream_try(&loop->transport, stream, ready);
    loop->is_in_stream_event = false;
}
