/* io/uring/uring_operations.c - tracks the operations in flight, and recovers when the kernel loses
 * completions.
 *
 * The kernel loses them if the completion queue is full and it cannot allocate memory for the
 * overflow. It reports that this has happened, but does not identify the operations. One that
 * never completed would stop an endpoint from receiving, or leak a buffer, so all operations are
 * canceled. Those that still have no completion will never get one, and are completed here with
 * ECANCELED. This can drop datagrams and close streams, which the protocol tolerates. */
#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "io/uring/uring_loop.h"
#include <errno.h>

enum { OPERATION_SHIFT = 56, CANCEL_TRIES = 10 };
#define CANCEL_ALL_MARK (UINT64_C(1) << 63)

/* Per stream: a read, a write or connect, and a cancel. Per endpoint: a receive, an accept and two
 * cancels. Plus two wakeups. */
uint32_t uring_operations_max(const struct transport_settings *settings) {
    return settings->sends_max + 3 * settings->streams_max + 4 * settings->endpoints_max + 2;
}

bool uring_operations_init(struct uring_loop *loop) {
    const uint32_t count = uring_operations_max(&loop->transport.settings);
    loop->operations =
        memory_alloc_array(loop->transport.memory, count, sizeof(uint64_t), HENGE_MEMORY_NET);
    return loop->operations != NULL;
}

void uring_operations_deinit(struct uring_loop *loop) {
    memory_release(loop->transport.memory, loop->operations,
                   uring_operations_max(&loop->transport.settings) * sizeof(uint64_t),
                   HENGE_MEMORY_NET);
}

/* A free entry stores the distance from the following entry to the next free one. Zeroed memory is
 * therefore a complete free list, and is not touched until it is used. */
static uint32_t next_free(const struct uring_loop *loop, uint32_t number) {
    return number + 1 + (uint32_t)loop->operations[number];
}

void uring_tag(struct uring_loop *loop, struct io_uring_sqe *sqe, enum uring_operation operation,
               uint64_t value) {
    const uint32_t number = loop->operation_free;
    ASSERT(value >> OPERATION_SHIFT == 0);
    ASSERT(number < uring_operations_max(&loop->transport.settings));
    loop->operation_free = next_free(loop, number);
    loop->operations[number] = (uint64_t)operation << OPERATION_SHIFT | value;
    io_uring_sqe_set_data64(sqe, number);
    loop->in_flight++;
}

void uring_cancel_all(struct uring_loop *loop, struct io_uring_sqe *sqe) {
    io_uring_prep_cancel64(sqe, 0, IORING_ASYNC_CANCEL_ANY | IORING_ASYNC_CANCEL_ALL);
    io_uring_sqe_set_data64(sqe, CANCEL_ALL_MARK | ++loop->cancels);
    loop->cancelled = 1;
}

enum uring_operation uring_operation_of(struct uring_loop *loop, const struct io_uring_cqe *cqe,
                                        uint64_t *value_out) {
    if ((cqe->user_data & CANCEL_ALL_MARK) != 0) {
        *value_out = cqe->user_data & ~CANCEL_ALL_MARK;
        return URING_CANCEL_ALL;
    }
    uint64_t *operation = &loop->operations[cqe->user_data];
    const uint64_t word = *operation;
    ASSERT(word >> OPERATION_SHIFT != 0);
    if ((cqe->flags & IORING_CQE_F_MORE) == 0) {
        const uint32_t number = (uint32_t)cqe->user_data;
        *operation = loop->operation_free - (number + 1);
        loop->operation_free = number;
        loop->in_flight--;
    }
    *value_out = word & ((UINT64_C(1) << OPERATION_SHIFT) - 1);
    return (enum uring_operation)(word >> OPERATION_SHIFT);
}

/* Returns false if some operation may still be running in the kernel. */
static bool cancel_all(struct uring_loop *loop) {
    for (int i = 0; i < CANCEL_TRIES; i++) {
        struct io_uring_sqe *sqe = uring_entry(loop);
        if (sqe == NULL) {
            return false;
        }
        uring_cancel_all(loop, sqe);
        uring_enter_no_wait(loop);
        uring_reap(loop);
        if (loop->cancelled == 0 || loop->cancelled == -ENOENT) {
            /* Collect any remaining completions from the previous cancel request. */
            uring_enter_no_wait(loop);
            uring_reap(loop);
            return true;
        }
    }
    return false;
}

void uring_recover(struct uring_loop *loop) {
    static const char text[] = "the kernel ran out of memory and dropped io_uring completions; "
                               "closing all streams and restarting receives";
    uint32_t withheld = 0;
    if (log_pace_is_due(&loop->lost_pace, text, loop->transport.now_ns, &withheld)) {
        log_write(loop->transport.settings.log, HENGE_LOG_ERROR, "%s", text);
    }
    if (!cancel_all(loop)) {
        return; /* retried in the next poll */
    }
    const uint32_t count = uring_operations_max(&loop->transport.settings);
    for (uint32_t i = 0; i < count && loop->in_flight > 0; i++) {
        if (loop->operations[i] >> OPERATION_SHIFT != 0) {
            const struct io_uring_cqe lost = {.user_data = i, .res = -ECANCELED};
            uring_dispatch(loop, &lost);
        }
    }
    loop->has_lost = !uring_receive_renew(loop);
}
