/* bench/cluster/ranks/rpc.c - see rpc.h. A message's tag is the operation, and its last eight bytes
 * identify the call. */
#include "bench/cluster/ranks/rpc.h"
#include "base/clock.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/ranks/world.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { PAUSE_MIN_US = 50, PAUSE_MAX_US = 2000, SILENCE_MAX_S = 30, ABORT_MAX_S = 5 };

/* For how long the quietest peer has been silent. The polling thread sets it, and the watchdog
 * keeps it counting while that thread is blocked. */
static _Atomic uint64_t silence_s;
static _Atomic bool is_polling;

static struct {
    pthread_mutex_t lock; /* protects all that follows */
    pthread_cond_t changed;
    struct parcel *outbox;
    struct rpc *in_flight;
    uint64_t last_id;
    bool is_stopping;
} shared = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static void post(struct parcel *parcel, uint64_t id) {
    parcel_append(parcel, &id, sizeof(id));
    pthread_mutex_lock(&shared.lock);
    parcel->next = shared.outbox;
    shared.outbox = parcel;
    pthread_mutex_unlock(&shared.lock);
    pthread_cond_signal(&shared.changed);
}

/* rpc_run has excluded the ID from `bytes`. */
static uint64_t id_of(const struct parcel *received) {
    uint64_t id;
    memcpy(&id, (const char *)received->data + received->bytes, sizeof(id));
    return id;
}

void rpc_start(struct rpc *rpc, uint32_t rank, int operation, const void *data, size_t bytes) {
    struct parcel *request = parcel_create(rank, operation);
    parcel_append(request, data, bytes);
    sem_init(&rpc->done, 0, 0);
    rpc->sent_ns = clock_monotonic_ns();
    pthread_mutex_lock(&shared.lock);
    rpc->id = ++shared.last_id;
    rpc->next = shared.in_flight;
    shared.in_flight = rpc;
    pthread_mutex_unlock(&shared.lock);
    post(request, rpc->id);
}

struct parcel *rpc_wait(struct rpc *rpc) {
    while (sem_wait(&rpc->done) != 0) { /* interrupted by a signal */
    }
    sem_destroy(&rpc->done);
    return rpc->reply;
}

struct parcel *rpc_call(uint32_t rank, int operation, const void *data, size_t bytes) {
    struct rpc rpc;
    rpc_start(&rpc, rank, operation, data, bytes);
    return rpc_wait(&rpc);
}

void rpc_broadcast(int operation, const void *data, size_t bytes,
                   void (*take)(void *context, const struct rpc *rpc), void *context) {
    struct rpc rpcs[RANKS_MAX];
    const uint32_t ranks = cluster.ranks;
    for (uint32_t rank = 1; rank < ranks; rank++) {
        rpc_start(&rpcs[rank], rank, operation, data, bytes);
    }
    for (uint32_t rank = 1; rank < ranks; rank++) {
        struct parcel *reply = rpc_wait(&rpcs[rank]);
        if (take != NULL) {
            take(context, &rpcs[rank]);
        }
        parcel_destroy(reply);
    }
}

void rpc_reply(struct parcel *request, struct parcel *reply) {
    post(reply, id_of(request));
    parcel_destroy(request);
}

void rpc_stop(void) {
    pthread_mutex_lock(&shared.lock);
    shared.is_stopping = true;
    pthread_mutex_unlock(&shared.lock);
    pthread_cond_signal(&shared.changed);
}

static void complete(struct parcel *reply) {
    pthread_mutex_lock(&shared.lock);
    struct rpc **link = &shared.in_flight;
    while ((*link)->id != id_of(reply)) {
        link = &(*link)->next;
    }
    struct rpc *rpc = *link;
    *link = rpc->next;
    pthread_mutex_unlock(&shared.lock);
    rpc->reply = reply;
    rpc->replied_ns = clock_monotonic_ns();
    sem_post(&rpc->done);
}

/* Returns whether there was anything to send. */
static bool flush(void) {
    pthread_mutex_lock(&shared.lock);
    struct parcel *parcel = shared.outbox;
    shared.outbox = NULL;
    pthread_mutex_unlock(&shared.lock);
    const bool has_any = parcel != NULL;
    while (parcel != NULL) {
        struct parcel *next = parcel->next;
        world_send(parcel);
        parcel = next;
    }
    return has_any;
}

/* MPI has no descriptor to sleep on, so it is polled. Messages come in bursts, so the pause grows
 * with the time since the last one. Returns false once it is time to stop. */
static bool pause_polling(uint64_t active_ns) {
    const uint64_t now_ns = clock_monotonic_ns();
    uint64_t pause_ns =
        min_of(PAUSE_MIN_US * NS_PER_US + (now_ns - active_ns) / 2, PAUSE_MAX_US * NS_PER_US);
    pthread_mutex_lock(&shared.lock);
    const bool is_idle = shared.outbox == NULL && shared.in_flight == NULL && !world_is_busy();
    const bool is_done = is_idle && shared.is_stopping;
    if (is_idle && cluster.rank == 0) {
        pause_ns = NS_PER_S; /* workers only reply */
    }
    if (shared.outbox == NULL && !is_done) {
        const struct timespec until = {.tv_sec = (time_t)((now_ns + pause_ns) / NS_PER_S),
                                       .tv_nsec = (long)((now_ns + pause_ns) % NS_PER_S)};
        pthread_cond_clockwait(&shared.changed, &shared.lock, CLOCK_MONOTONIC, &until);
    }
    pthread_mutex_unlock(&shared.lock);
    return !is_done;
}

/* mpirun usually ends the job when a rank exits, but can miss that, and never notices a host that
 * hangs or is partitioned. The pings of clocks.c serve as heartbeats. */
static void abort_if_silent(const uint64_t *heard_ns) {
    const uint64_t now_ns = clock_monotonic_ns();
    const uint32_t first = cluster.rank == 0 ? 1 : 0, end = cluster.rank == 0 ? cluster.ranks : 1;
    uint64_t oldest_ns = now_ns;
    for (uint32_t rank = first; rank < end; rank++) {
        oldest_ns = min_of(oldest_ns, heard_ns[rank]);
        if (now_ns - heard_ns[rank] > SILENCE_MAX_S * NS_PER_S) {
            fprintf(stderr,
                    "henge bench cluster: rank %u has not responded to rank %u for %d s; aborting "
                    "the run\n",
                    rank, cluster.rank, SILENCE_MAX_S);
            world_abort();
        }
    }
    silence_s = (now_ns - oldest_ns) / NS_PER_S;
}

/* MPI_Abort waits for the launcher, which may never answer. */
static void *run_watchdog(void *unused) {
    while (is_polling) {
        if (++silence_s > SILENCE_MAX_S + ABORT_MAX_S) {
            fprintf(
                stderr,
                "henge bench cluster: rank %u has lost contact with another rank, and the launcher has not stopped it; exiting\n",
                cluster.rank);
            _Exit(1);
        }
        daemon_sleep_ms(1000);
    }
    return unused;
}

void rpc_run(void (*serve)(struct parcel *request)) {
    uint64_t heard_ns[RANKS_MAX], active_ns = clock_monotonic_ns();
    for (uint32_t rank = 0; rank < RANKS_MAX; rank++) {
        heard_ns[rank] = active_ns;
    }
    is_polling = true;
    if (!detached_thread_start(run_watchdog, NULL)) {
        (void)complain("rank", cluster.rank, "cannot start a thread");
        world_abort();
    }
    do {
        if (flush()) {
            active_ns = clock_monotonic_ns();
        }
        for (struct parcel *parcel; (parcel = world_poll()) != NULL;) {
            heard_ns[parcel->rank] = active_ns = clock_monotonic_ns();
            parcel->bytes -= sizeof(uint64_t);
            (serve != NULL ? serve : complete)(parcel);
        }
        abort_if_silent(heard_ns);
    } while (pause_polling(active_ns));
    is_polling = false;
}
