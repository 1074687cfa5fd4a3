/* core/threads/waker.h - puts a thread to sleep without losing a wake-up.
 *
 *     the thread that sleeps                           a thread that gives it work
 *     waker_announce: state = SLEEPING, then a fence   push to a queue
 *     check every queue once more                      waker_wake: a fence, then load the state;
 *     sleep, if all are empty                          if it is SLEEPING: set WOKEN, and wake it
 *
 * Both fences are in the single total order of seq_cst operations. If the announcement comes first,
 * the other thread sees SLEEPING and wakes the sleeper. If the push comes first, the second check
 * finds it. With only release and acquire, the store of SLEEPING could sit in the store buffer
 * while the queues are read. Both sides would then see the old state, and the thread would sleep
 * with work in its queue.
 *
 * The I/O thread sleeps in its transport, and the others on a futex. A wake-up costs one system
 * call, or none while the consumer is awake. */
#ifndef CORE_THREADS_WAKER_H
#define CORE_THREADS_WAKER_H

#include "core/node/counters.h"
#include <stdatomic.h>
#include <stdint.h>

struct transport;

struct waker {
    alignas(64) _Atomic uint32_t state;
    struct transport *transport; /* NULL: futex */
    counter wakes;               /* racy between producers: a statistic */
};

void waker_init(struct waker *waker, struct transport *transport);
/* Consumer. */
void waker_announce(struct waker *waker);
void waker_awake(struct waker *waker);
/* Only for threads that sleep on a futex. Returns on a wake-up, at the deadline, or spuriously. */
void waker_sleep(struct waker *waker, uint64_t timeout_ns);
/* Any thread. */
void waker_wake(struct waker *waker);
/* Any thread. A hint that the consumer was woken but has not run yet. */
bool waker_is_woken(struct waker *waker);
/* Any thread. A hint that the consumer sleeps, and that no other thread has woken it. */
bool waker_is_asleep(struct waker *waker);

/* A plain futex, for callers that wait for a result. Waits while *word == expected. */
void futex_wait(_Atomic uint32_t *word, uint32_t expected, uint64_t timeout_ns);
void futex_wake_all(_Atomic uint32_t *word);

#endif
