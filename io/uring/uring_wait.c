/* io/uring/uring_wait.c - submits operations, and waits for their completions.
 *
 * Linux counts a thread that sleeps in io_uring_enter as blocked on I/O while any of its operations
 * is in flight. A node always has receives in flight, so an idle one would show up as a whole CPU
 * of iowait, and set off disk alerts. IORING_ENTER_NO_IOWAIT prevents that.
 *
 * On a kernel without that flag, the thread sleeps in ppoll on the ring's descriptor instead, at
 * the cost of more system calls. Deferred completions do not reliably wake it there, so such a ring
 * is created without IORING_SETUP_DEFER_TASKRUN. The kernel then posts completions whenever the
 * thread returns to user space, and interrupts any system call in which it sleeps. */
#include "base/assert.h"
#include "base/clock.h"
#include "io/uring/uring_loop.h"
#include <errno.h>
#include <poll.h>

#ifndef IORING_ENTER_NO_IOWAIT
#define IORING_ENTER_NO_IOWAIT (1U << 7)
#endif
#define SENDS_WAIT_NS NS_PER_MS

/* An external event loop never sleeps here, and its epoll_wait must not fail with EINTR for every
 * packet, so its completions stay deferred. */
void uring_wait_choose(struct uring_loop *loop, const struct kernel_features *features) {
    loop->setup_flags = features->setup_flags;
    loop->enter_flags = features->has_no_iowait ? IORING_ENTER_NO_IOWAIT : 0;
    loop->sleeps_in_ppoll = !features->has_no_iowait && !loop->transport.settings.has_external_loop;
    if (loop->sleeps_in_ppoll && (loop->setup_flags & IORING_SETUP_DEFER_TASKRUN) != 0) {
        loop->setup_flags &= ~IORING_SETUP_DEFER_TASKRUN;
        loop->setup_flags |= IORING_SETUP_COOP_TASKRUN;
    }
}

/* Checks the result of io_uring_enter. The listed errors are transient; any other is a bug. */
static void check_enter(struct uring_loop *loop, int result) {
    switch (result) {
    case -EBADR: /* the kernel had no memory for overflowing completions */
        loop->has_lost = true;
        break;
    case -EAGAIN:
    case -EBUSY:
    case -EINTR:
    case -ENOMEM:
    case -ETIME:
        break;
    default:
        /* -EEXIST means that the caller is not the thread that adopted the ring. */
        ASSERT(result >= 0);
    }
}

struct io_uring_sqe *uring_entry(struct uring_loop *loop) {
    struct io_uring_sqe *sqe = io_uring_get_sqe(&loop->ring);
    if (sqe == NULL) {
        check_enter(loop, io_uring_submit(&loop->ring));
        sqe = io_uring_get_sqe(&loop->ring);
        loop->is_full |= sqe == NULL;
    }
    return sqe;
}

/* With IORING_SETUP_TASKRUN_FLAG, shared memory shows whether an enter would yield anything, which
 * saves a polling thread the system call. */
static bool is_quiet(const struct uring_loop *loop) {
    return (loop->setup_flags & IORING_SETUP_TASKRUN_FLAG) != 0 &&
           (io_uring_smp_load_acquire(loop->ring.sq.kflags) &
            (IORING_SQ_TASKRUN | IORING_SQ_CQ_OVERFLOW)) == 0;
}

/* Unless its work is deferred, the kernel may have posted the completion already. */
bool uring_is_quiet(struct transport *transport) {
    const struct uring_loop *loop = uring_loop_of(transport);
    return is_quiet(loop) && io_uring_smp_load_acquire(loop->ring.cq.ktail) ==
                                 io_uring_smp_load_acquire(loop->ring.cq.khead);
}

bool uring_has_kernel_work(const struct uring_loop *loop) {
    return !is_quiet(loop) || io_uring_sq_ready(&loop->ring) > 0;
}

void uring_enter_no_wait(struct uring_loop *loop) {
    check_enter(loop, io_uring_submit_and_get_events(&loop->ring));
}

/* liburing 2.3 cannot pass additional flags to io_uring_enter, and has no function that only
 * publishes the prepared entries. */
static void sleep_in_ring(struct uring_loop *loop, unsigned completions, uint64_t timeout_ns) {
    struct io_uring *ring = &loop->ring;
    const struct __kernel_timespec limit = {.tv_sec = (int64_t)(timeout_ns / NS_PER_S),
                                            .tv_nsec = (long long)(timeout_ns % NS_PER_S)};
    struct io_uring_getevents_arg argument = {.ts =
                                                  timeout_ns == TIME_NEVER ? 0 : (uintptr_t)&limit};
    const unsigned flags = IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG | loop->enter_flags;
    ring->sq.sqe_head = ring->sq.sqe_tail;
    *ring->sq.ktail = ring->sq.sqe_tail; /* the kernel reads it only in this thread's calls */
    check_enter(loop, io_uring_enter2((unsigned)ring->ring_fd, io_uring_sq_ready(ring), completions,
                                      flags, (void *)&argument, sizeof(argument)));
}

static void enter_if_needed(struct uring_loop *loop) {
    if (uring_has_kernel_work(loop)) {
        uring_enter_no_wait(loop);
    }
}

static void sleep_in_ppoll(struct uring_loop *loop, uint64_t timeout_ns) {
    enter_if_needed(loop);
    /* Entries that the kernel did not accept are submitted again in the next poll. */
    if (io_uring_cq_ready(&loop->ring) > 0 || io_uring_sq_ready(&loop->ring) > 0) {
        return;
    }
    const struct timespec limit = {.tv_sec = (time_t)(timeout_ns / NS_PER_S),
                                   .tv_nsec = (long)(timeout_ns % NS_PER_S)};
    struct pollfd ring = {.fd = loop->ring.ring_fd, .events = POLLIN};
    /* A failure only ends the wait early. */
    (void)ppoll(&ring, 1, timeout_ns == TIME_NEVER ? NULL : &limit, NULL);
}

void uring_wait(struct uring_loop *loop, uint64_t timeout_ns) {
    const unsigned sends = loop->sends_prepared;
    loop->sends_prepared = 0;
    if (timeout_ns == 0) {
        enter_if_needed(loop);
        return;
    }
    if (loop->sleeps_in_ppoll) {
        sleep_in_ppoll(loop, timeout_ns);
    } else {
        /* Datagrams are sent during submission, so their completions arrive immediately and should
         * not end the wait. In case a send blocks on a full socket, the wait is capped. */
        const bool is_capped = sends > 0 && timeout_ns > SENDS_WAIT_NS;
        sleep_in_ring(loop, 1 + sends, is_capped ? SENDS_WAIT_NS : timeout_ns);
    }
    loop->transport.now_ns = clock_monotonic_ns();
}
