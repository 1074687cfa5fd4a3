/* bench/messenger/forwarding.h - the parts of `henge bench forwarding`.
 *
 *   forwarding.c           the parent process: starts each run, measures it, and reports
 *   forwarding_member.c    a member process and its threads' event loops
 *   forwarding_henge.c     a thread's channel, over a messenger
 *   forwarding_sockets.c   the same over plain sockets
 *   forwarding_calls.c     counts system calls */
#ifndef BENCH_MESSENGER_FORWARDING_H
#define BENCH_MESSENGER_FORWARDING_H

#include "henge/henge.h"
#include <pthread.h>
#include <stdatomic.h>

enum { MEMBERS = 3, THREADS_MAX = 8, IN_FLIGHT_MAX = 64, LATENCIES_MAX = 4096 };

enum carrier { CARRIER_SOCKETS, CARRIER_PLAIN, CARRIER_ENCRYPTED, CARRIERS };

struct payload {
    uint64_t sent_ns; /* 0 unless the request is timed */
    uint8_t filler[56];
};

/* Written by one thread of a member, and read by the parent. */
struct tally {
    alignas(64) _Atomic uint64_t completed;
    _Atomic uint64_t calls;
    uint64_t timed; /* the last LATENCIES_MAX of these are kept */
    uint32_t latencies_ns[LATENCIES_MAX];
};

enum phase { PHASE_WARMING, PHASE_MEASURING, PHASE_ENDING };

/* In memory that all processes share. They pass the barrier once for each of the two clusters, and
 * then in each run: when it is posted, when all of its channels listen, when it is to end, and when
 * it has ended. */
struct board {
    pthread_barrier_t barrier;
    char seeds[CARRIERS][HENGE_ADDRESS_TEXT_BYTES];
    enum carrier carrier;
    const struct channel_calls *calls; /* the carrier's */
    uint32_t threads;
    uint32_t in_flight;
    _Atomic enum phase phase;
    uint16_t ports[MEMBERS][THREADS_MAX];
    struct tally tallies[MEMBERS][THREADS_MAX];
};

struct worker {
    alignas(64) pthread_t thread;
    struct board *board;
    struct tally *tally;
    struct henge_node *node;
    uint32_t member, index;
    const uint32_t *slots; /* by member */
    int epoll;
    uint32_t in_flight;
    uint64_t next_key, sent;
    void *channel;
};

/* The calls of a worker's event loop. Any failure ends the process. */
struct channel_calls {
    void (*open)(struct worker *worker);
    void (*request)(struct worker *worker, uint32_t slot, uint32_t thread,
                    const struct payload *payload);
    /* Sends what is queued, and returns the timeout for epoll_wait. */
    int (*flush)(struct worker *worker);
    /* Takes the data of the epoll events, echoes requests, and passes replies to worker_replied. */
    void (*receive)(struct worker *worker, void *const *ready, int count);
    void (*close)(struct worker *worker);
};

extern const struct channel_calls socket_calls, messenger_calls;

enum { SLEEP_MS_MAX = 1000 };

/* Takes part in every run, until the parent exits. */
[[noreturn]] void member_run(struct board *board, uint32_t member);
void worker_watch(const struct worker *worker, int descriptor, void *data);
void worker_replied(struct worker *worker, const struct payload *payload);
/* Ends the process if the condition is false, unless the run is ending. */
void worker_require(const struct worker *worker, bool holds, const char *what);
[[noreturn]] void fail(const char *what);

static inline void require(bool holds, const char *what) {
    if (!holds) {
        fail(what);
    }
}

/* The system calls that this thread has made for messaging. */
uint64_t calls_made(void);

#endif
