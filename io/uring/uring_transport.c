/* io/uring/uring_transport.c - the ring itself, which one thread creates and the polling thread
 * then enables and owns.
 *
 * When a ring is closed, the kernel interrupts every thread that has created or entered it, and
 * calls such as recv with a timeout then fail with EINTR. So unless the application runs the loop,
 * a temporary thread creates the rings. Registering with a ring or closing it has no such effect.
 *
 * The completion queue is sized for bursts, not for the worst case. On overflow, the kernel buffers
 * the excess (IORING_FEAT_NODROP), ends multishot receives without an error, and delivers the
 * excess at the next enter. The receives are restarted because F_MORE is missing. */
#include "io/uring/uring_loop.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/parent_only.h"
#include "io/transport/reason.h"
#include "io/transport/socket.h"
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* test_io_small makes these tiny, so that both queues are always full. */
#ifndef URING_SUBMISSIONS
#define URING_SUBMISSIONS 512 /* at most 32 KiB; a busier poll submits more than once */
#endif
#ifndef URING_COMPLETIONS_MAX
#define URING_COMPLETIONS_MAX 8192 /* 128 KiB */
#endif

enum {
    DESTROY_WAITS = 200, /* waits of DESTROY_WAIT_MS for canceled operations to complete */
    DESTROY_WAIT_MS = 10
};

static bool is_callers_wake_missing(const struct uring_loop *loop) {
    return loop->transport.settings.has_wake_descriptor && !loop->is_callers_wake_armed;
}

/* The caller's eventfd may be nonblocking, in which case a read would not wait. It is therefore
 * polled instead, and each write produces a completion. */
static void arm_wakes(struct uring_loop *loop) {
    struct io_uring_sqe *sqe = loop->is_wake_armed ? NULL : uring_entry(loop);
    if (sqe != NULL) {
        io_uring_prep_read(sqe, loop->wake_descriptor, &loop->wake_count, sizeof(loop->wake_count),
                           0);
        uring_tag(loop, sqe, URING_WAKE, 0);
        loop->is_wake_armed = true;
    }
    sqe = is_callers_wake_missing(loop) ? uring_entry(loop) : NULL;
    if (sqe != NULL) {
        io_uring_prep_poll_multishot(sqe, loop->transport.settings.wake_descriptor, POLLIN);
        uring_tag(loop, sqe, URING_CALLERS_WAKE, 0);
        loop->is_callers_wake_armed = true;
    }
}

void uring_dispatch(struct uring_loop *loop, const struct io_uring_cqe *cqe) {
    uint64_t value = 0;
    const enum uring_operation operation = uring_operation_of(loop, cqe, &value);
    switch (operation) {
    case URING_WAKE:
        loop->is_wake_armed = false;
        break;
    case URING_CALLERS_WAKE:
        loop->is_callers_wake_armed = (cqe->flags & IORING_CQE_F_MORE) != 0;
        break;
    case URING_RECEIVE:
        uring_received(loop, (uint32_t)value, cqe);
        break;
    case URING_SEND:
        uring_sent(loop, (struct buffer *)(uintptr_t)value, cqe->res);
        break;
    case URING_ACCEPT:
        uring_listener_ready(loop, (uint32_t)value, cqe->res);
        break;
    case URING_CANCEL_ENDPOINT:
        proactor_endpoint_done(&loop->transport, (uint32_t)value);
        break;
    case URING_STREAM:
        uring_stream_completed(loop, value, cqe->res);
        break;
    case URING_CANCEL_ALL:
        loop->cancelled = value == loop->cancels ? cqe->res : loop->cancelled;
        break;
    }
}

/* Handles only the completions that are available now. Operations started by callbacks wait for the
 * next poll. */
void uring_reap(struct uring_loop *loop) {
    for (uint32_t ready = io_uring_cq_ready(&loop->ring); ready > 0; ready--) {
        struct io_uring_cqe *entry = NULL;
        if (io_uring_peek_cqe(&loop->ring, &entry) != 0) {
            break;
        }
        const struct io_uring_cqe cqe = {
            .user_data = entry->user_data, .res = entry->res, .flags = entry->flags};
        io_uring_cqe_seen(&loop->ring, entry);
        loop->reaped++;
        uring_dispatch(loop, &cqe);
    }
}

static uint64_t shortened(const struct uring_loop *loop, uint64_t timeout_ns) {
    if (loop->has_lost && timeout_ns > RETRY_MS * NS_PER_MS) {
        timeout_ns = RETRY_MS * NS_PER_MS;
    }
    if (loop->retry_at_ns == TIME_NEVER) {
        return timeout_ns;
    }
    const uint64_t now_ns = loop->transport.now_ns;
    const uint64_t until_retry = loop->retry_at_ns > now_ns ? loop->retry_at_ns - now_ns : 0;
    return until_retry < timeout_ns ? until_retry : timeout_ns;
}

/* Without the flag this is a heuristic: a poll that delivered anything may have left more. */
static bool is_behind(const struct uring_loop *loop) {
    const bool has_taskrun_flag = (loop->setup_flags & IORING_SETUP_TASKRUN_FLAG) != 0;
    return (has_taskrun_flag ? uring_has_kernel_work(loop) : loop->reaped > 0) ||
           io_uring_cq_ready(&loop->ring) > 0 || !list_is_empty(&loop->endpoints_stalled) ||
           !list_is_empty(&loop->endpoint_work);
}

/* Requeues the operations that the kernel did not accept, for the next poll. This is rare, so it
 * simply scans everything. */
static void requeue_all(struct uring_loop *loop) {
    struct transport *transport = &loop->transport;
    for (uint32_t i = 0; i < transport->settings.endpoints_max; i++) {
        proactor_endpoint_ready(transport, i);
    }
    for (uint32_t i = 0; i < transport->settings.streams_max;
         i = proactor_next_slot(transport, i)) {
        if (transport->streams[i].state != STREAM_FREE) {
            proactor_stream_ready(transport, &transport->streams[i]);
        }
    }
}

/* Only an io_uring_enter that waits reports EBADR, and a thread that sleeps elsewhere never makes
 * one. The kernel also counts the completions that it drops. */
static void check_dropped(struct uring_loop *loop) {
    const uint32_t dropped = IO_URING_READ_ONCE(*loop->ring.cq.koverflow);
    loop->has_lost |= dropped != loop->dropped;
    loop->dropped = dropped;
}

static void uring_driver_wait(struct transport *transport, uint64_t timeout_ns) {
    struct uring_loop *loop = uring_loop_of(transport);
    loop->reaped = 0;
    uring_endpoints_retry(loop);
    uring_receive_resume(loop);
    uring_receive_trim(loop);
    arm_wakes(loop);
    uring_endpoints_flush(loop);
    const bool has_stalled_receive =
        !list_is_empty(&loop->endpoints_stalled) && loop->provided_free > 0;
    const bool may_sleep =
        !loop->is_full && !has_stalled_receive && io_uring_cq_ready(&loop->ring) == 0;
    uring_wait(loop, may_sleep ? shortened(loop, timeout_ns) : 0);
    uring_reap(loop);
    check_dropped(loop);
    if (loop->has_lost) {
        uring_recover(loop);
    }
    if (loop->is_full) {
        loop->is_full = false;
        requeue_all(loop);
    }
    transport->is_behind = is_behind(loop);
}

static void uring_wake(struct transport *transport) {
    const uint64_t one = 1;
    /* Fails only if the counter is full, in which case the poll wakes anyway. */
    (void)!write(uring_loop_of(transport)->wake_descriptor, &one, sizeof(one));
}

/* With deferred completions, the kernel does not wake pollers of the ring's own descriptor, and may
 * signal this eventfd late: by 20 to 50 ms for stream data on Linux 6.18. External event loops
 * therefore use epoll, unless the configuration selects io_uring explicitly. */
static int uring_descriptor(struct transport *transport) {
    struct uring_loop *loop = uring_loop_of(transport);
    if (loop->signal_descriptor >= 0) {
        return loop->signal_descriptor;
    }
    loop->signal_descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (loop->signal_descriptor >= 0 &&
        io_uring_register((unsigned)loop->ring.ring_fd, IORING_REGISTER_EVENTFD,
                          &loop->signal_descriptor, 1) < 0) {
        close_descriptor(&loop->signal_descriptor);
    }
    return loop->signal_descriptor;
}

/* Clears the eventfd before checking for work, so that any later completion signals it again. */
static uint64_t uring_due(struct transport *transport) {
    struct uring_loop *loop = uring_loop_of(transport);
    uint64_t count;
    (void)!read(loop->signal_descriptor, &count, sizeof(count));
    if (uring_has_kernel_work(loop)) {
        uring_enter_no_wait(loop);
    }
    const bool has_stalled_receive =
        !list_is_empty(&loop->endpoints_stalled) && loop->provided_free > 0;
    if (loop->is_full || !loop->is_wake_armed || is_callers_wake_missing(loop) ||
        has_stalled_receive || !list_is_empty(&loop->endpoint_work) ||
        io_uring_cq_ready(&loop->ring) > 0) {
        return 0;
    }
    const uint64_t left_ns = shortened(loop, TIME_NEVER);
    return left_ns == TIME_NEVER ? TIME_NEVER : transport->now_ns + left_ns;
}

/* Returns false, and keeps the ring, if the process may no longer create one. */
static bool replace_ring(struct uring_loop *loop) {
    struct io_uring ring;
    struct io_uring_params params = {.flags = loop->setup_flags | IORING_SETUP_CQSIZE,
                                     .cq_entries = loop->ring.cq.ring_entries};
    if (io_uring_queue_init_params(loop->ring.sq.ring_entries, &ring, &params) < 0) {
        return false;
    }
    io_uring_queue_exit(&loop->ring);
    loop->ring = ring;
    return true;
}

/* A ring keeps the sockets of its operations open for as long as any process has its descriptor or
 * its mappings. Until now it was inheritable, because a runtime may be started in a forked child.
 * So after a fork, on either side of it, the ring is shared and has to be replaced. Returns 0 or a
 * negative error number. */
static int make_ring_private(struct uring_loop *loop) {
    parent_only_lock();
    const bool is_replaced = loop->forks != parent_only_forks() && replace_ring(loop);
    const bool is_listed = parent_only_add(loop->ring.ring_fd);
    (void)io_uring_ring_dontfork(&loop->ring);
    parent_only_unlock();
    if (!is_listed || (is_replaced && !uring_receive_renew(loop))) {
        return -ENOMEM;
    }
    return is_replaced && loop->signal_descriptor >= 0
               ? io_uring_register_eventfd(&loop->ring, loop->signal_descriptor)
               : 0;
}

static enum henge_status uring_adopt(struct transport *transport) {
    struct uring_loop *loop = uring_loop_of(transport);
    ASSERT(loop->owner == 0);
    int result = make_ring_private(loop);
    if (result == 0) {
        result =
            io_uring_register((unsigned)loop->ring.ring_fd, IORING_REGISTER_ENABLE_RINGS, NULL, 0);
    }
    if (result < 0) {
        log_write(transport->settings.log, HENGE_LOG_ERROR, "io_uring cannot be enabled: errno %d",
                  -result);
        return HENGE_SYSTEM;
    }
    loop->owner = gettid();
    return HENGE_OK;
}

/* Rounds up to a power of two between `least` and `most`. */
static uint32_t entries_for(uint64_t wanted, uint32_t least, uint32_t most) {
    uint32_t entries = least;
    while (entries < wanted && entries < most) {
        entries *= 2;
    }
    return entries;
}

static bool set_up_ring(struct uring_loop *loop, char *reason_out, size_t reason_bytes) {
    struct kernel_features features;
    if (!kernel_probe_io_uring(&features, reason_out, reason_bytes)) {
        return false;
    }
    uring_wait_choose(loop, &features);
    loop->has_send_address = features.has_send_address;
    loop->forks = parent_only_forks();
    const struct transport_settings *settings = &loop->transport.settings;
    const uint32_t operations = uring_operations_max(settings);
    const uint32_t submissions = entries_for(operations, 1, URING_SUBMISSIONS);
    /* One entry per operation, and one per received datagram. The kernel requires at least as many
     * as there are submission entries. */
    const uint32_t completions = entries_for((uint64_t)operations + settings->receive_buffers,
                                             submissions, URING_COMPLETIONS_MAX);
    struct io_uring_params params = {.flags = loop->setup_flags | IORING_SETUP_CQSIZE,
                                     .cq_entries = completions};
    const int result = io_uring_queue_init_params(submissions, &loop->ring, &params);
    if (result < 0) {
        loop->ring.ring_fd = -1;
        reason_write(reason_out, reason_bytes, "io_uring_setup with %u completions: %s",
                     params.cq_entries, error_text(-result));
    }
    return result >= 0;
}

struct ring_setup {
    struct uring_loop *loop;
    char *reason;
    size_t reason_bytes;
    bool is_ready;
};

static void *ring_setup_run(void *argument) {
    struct ring_setup *setup = argument;
    setup->is_ready = set_up_ring(setup->loop, setup->reason, setup->reason_bytes);
    return NULL;
}

/* The thread runs none of the application's callbacks, and blocks all signals. */
static bool set_up_ring_on_thread(struct uring_loop *loop, char *reason_out, size_t reason_bytes) {
    struct ring_setup setup = {.loop = loop, .reason = reason_out, .reason_bytes = reason_bytes};
    pthread_t thread;
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = pthread_create(&thread, NULL, ring_setup_run, &setup);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error != 0) {
        reason_write(reason_out, reason_bytes, "cannot start a thread to set up io_uring: %s",
                     error_text(error));
        return false;
    }
    int cancel_state; /* the thread uses this stack, and joining is a cancellation point */
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    pthread_join(thread, NULL);
    (void)pthread_setcancelstate(cancel_state, NULL);
    return setup.is_ready;
}

static bool allocate_parts(struct uring_loop *loop) {
    struct memory *memory = loop->transport.memory;
    const struct transport_settings *settings = &loop->transport.settings;
    loop->endpoints = memory_alloc_array(memory, settings->endpoints_max,
                                         sizeof(struct uring_endpoint), HENGE_MEMORY_NET);
    loop->streams = memory_alloc_array(memory, settings->streams_max, sizeof(struct uring_stream),
                                       HENGE_MEMORY_NET);
    if (loop->endpoints == NULL || loop->streams == NULL || !uring_operations_init(loop) ||
        !buffer_pool_init(&loop->received, memory, settings->receive_buffers, RECEIVE_HEADROOM)) {
        return false;
    }
    for (uint32_t i = 0; i < settings->endpoints_max; i++) {
        list_init(&loop->endpoints[i].work);
        list_init(&loop->endpoints[i].stalled);
    }
    return true;
}

static enum henge_status uring_create(struct transport *transport, char *reason_out,
                                      size_t reason_bytes) {
    struct uring_loop *loop = uring_loop_of(transport);
    loop->ring.ring_fd = -1;
    loop->wake_descriptor = -1;
    loop->signal_descriptor = -1;
    loop->retry_at_ns = TIME_NEVER;
    list_init(&loop->endpoint_work);
    list_init(&loop->endpoints_stalled);
    if (!allocate_parts(loop)) {
        return HENGE_NO_MEMORY;
    }
    const bool has_ring = transport->settings.has_external_loop
                              ? set_up_ring(loop, reason_out, reason_bytes)
                              : set_up_ring_on_thread(loop, reason_out, reason_bytes);
    if (!has_ring) {
        return HENGE_UNSUPPORTED;
    }
    const enum henge_status status = uring_receive_init(loop);
    if (status != HENGE_OK) {
        reason_write(reason_out, reason_bytes, "provided-buffer ring of %u: %s",
                     transport->settings.receive_buffers, henge_status_text(status));
        return status;
    }
    /* Deliberately blocking: a read of an empty nonblocking eventfd would complete with EAGAIN
     * instead of waiting in the ring. */
    loop->wake_descriptor = eventfd(0, EFD_CLOEXEC);
    if (loop->wake_descriptor < 0) {
        reason_write(reason_out, reason_bytes, "eventfd: %s", error_text(errno));
        return HENGE_SYSTEM;
    }
    return HENGE_OK;
}

/* The owner cancels all operations and waits, so that the kernel does not reference memory that is
 * about to be freed. Another thread cannot do that (SINGLE_ISSUER), but in that case the owner has
 * exited and no operation can run. The kernel cancels the rest when the ring is closed. */
static void cancel_all(struct uring_loop *loop) {
    if (loop->owner != gettid() || loop->in_flight == 0) {
        return;
    }
    struct io_uring_sqe *sqe = uring_entry(loop);
    if (sqe == NULL) {
        return;
    }
    uring_cancel_all(loop, sqe);
    for (int i = 0; i < DESTROY_WAITS && loop->in_flight > 0; i++) {
        uring_wait(loop, DESTROY_WAIT_MS * NS_PER_MS);
        struct io_uring_cqe *cqe = NULL;
        while (io_uring_peek_cqe(&loop->ring, &cqe) == 0) {
            uint64_t value = 0;
            (void)uring_operation_of(loop, cqe, &value); /* it is no longer in flight */
            io_uring_cqe_seen(&loop->ring, cqe);
        }
    }
}

static void uring_destroy(struct transport *transport) {
    struct uring_loop *loop = uring_loop_of(transport);
    struct memory *memory = transport->memory;
    const struct transport_settings *settings = &transport->settings;
    if (loop->ring.ring_fd >= 0) {
        cancel_all(loop);
        parent_only_lock();
        parent_only_remove(loop->ring.ring_fd);
        io_uring_queue_exit(&loop->ring);
        parent_only_unlock();
    }
    close_descriptor(&loop->wake_descriptor);
    close_descriptor(&loop->signal_descriptor);
    proactor_close_all(transport);
    uring_operations_deinit(loop);
    uring_receive_deinit(loop);
    buffer_pool_deinit(&loop->received, memory);
    memory_release(memory, loop->endpoints, settings->endpoints_max * sizeof(struct uring_endpoint),
                   HENGE_MEMORY_NET);
    memory_release(memory, loop->streams, settings->streams_max * sizeof(struct uring_stream),
                   HENGE_MEMORY_NET);
}

const struct proactor_driver uring_driver = {
    .name = "io_uring",
    .sockets = SOCKETS_BLOCKING,
    .bytes = sizeof(struct uring_loop),
    .create = uring_create,
    .destroy = uring_destroy,
    .adopt = uring_adopt,
    .endpoint_open = uring_endpoint_open,
    .endpoint_start = uring_endpoint_start,
    .endpoint_stop = uring_endpoint_stop,
    .endpoint_release = uring_endpoint_release,
    .endpoint_send = uring_endpoint_send,
    .recycle = uring_recycle,
    .stream_try = uring_stream_try,
    .wait = uring_driver_wait,
    .wake = uring_wake,
    .is_quiet = uring_is_quiet,
    .descriptor = uring_descriptor,
    .due = uring_due,
};
