/* bench/cluster/ranks/clocks.c - see clocks.h. */
#include "bench/cluster/ranks/clocks.h"
#include "base/clock.h"
#include "bench/cluster/ranks/protocol.h"
#include "bench/cluster/ranks/rpc.h"
#include <time.h>

enum {
    FIRST_PINGS = 32,
    PINGS = 3, /* the first one finds the worker asleep */
    PERIOD_S = 2,
    DRIFT_ONE_IN = 10000 /* two clocks are assumed to diverge by at most 100 ppm */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* protects the estimates */
static struct estimate {
    uint64_t offset_ns; /* ours minus the worker's, modulo 2^64 */
    uint64_t error_ns, taken_ns;
    uint64_t worst_error_ns; /* of the estimates that this one has replaced */
} estimates[RANKS_MAX];

/* One for each worker, so that a silent worker does not stop the others' heartbeats. */
static pthread_t threads[RANKS_MAX];
static sem_t stop;

static uint64_t error_at(const struct estimate *estimate, uint64_t now_ns) {
    return estimate->error_ns + (now_ns - estimate->taken_ns) / DRIFT_ONE_IN;
}

/* Keeps the old estimate if, despite its age, it is better than the new one. */
static void ping(uint32_t rank) {
    struct rpc rpc;
    rpc_start(&rpc, rank, RANK_PING, NULL, 0);
    struct parcel *reply = rpc_wait(&rpc);
    const uint64_t half_trip_ns = (rpc.replied_ns - rpc.sent_ns) / 2;
    struct estimate *estimate = &estimates[rank];
    pthread_mutex_lock(&lock);
    const uint64_t old_error_ns = error_at(estimate, rpc.replied_ns);
    if (estimate->taken_ns == 0 || half_trip_ns < old_error_ns) {
        estimate->offset_ns = rpc.sent_ns + half_trip_ns - *(const uint64_t *)reply->data;
        estimate->error_ns = half_trip_ns;
        estimate->taken_ns = rpc.sent_ns;
        estimate->worst_error_ns = max_of(estimate->worst_error_ns, old_error_ns);
    }
    pthread_mutex_unlock(&lock);
    parcel_destroy(reply);
}

static void *keep_pinging(void *estimate) {
    const uint32_t rank = (uint32_t)((struct estimate *)estimate - estimates);
    for (;;) {
        struct timespec until;
        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec += PERIOD_S;
        if (sem_clockwait(&stop, CLOCK_MONOTONIC, &until) == 0) {
            return NULL;
        }
        for (int i = 0; i < PINGS; i++) {
            ping(rank);
        }
    }
}

bool clocks_open(void) {
    sem_init(&stop, 0, 0);
    for (int i = 0; i < FIRST_PINGS; i++) {
        for (uint32_t rank = 1; rank < cluster.ranks; rank++) {
            ping(rank);
        }
    }
    for (uint32_t rank = 1; rank < cluster.ranks; rank++) {
        estimates[rank].worst_error_ns = 0; /* nothing has been converted yet */
        if (pthread_create(&threads[rank], NULL, keep_pinging, &estimates[rank]) != 0) {
            return false;
        }
    }
    return true;
}

void clocks_close(void) {
    for (uint32_t rank = 1; rank < cluster.ranks; rank++) {
        sem_post(&stop);
    }
    for (uint32_t rank = 1; rank < cluster.ranks; rank++) {
        pthread_join(threads[rank], NULL);
    }
}

uint64_t clocks_to_local_ns(uint32_t rank, uint64_t remote_ns) {
    pthread_mutex_lock(&lock);
    const uint64_t local_ns = remote_ns + estimates[rank].offset_ns;
    pthread_mutex_unlock(&lock);
    return local_ns;
}

uint64_t clocks_error_ns(void) {
    uint64_t error_ns = 0;
    pthread_mutex_lock(&lock);
    for (uint32_t rank = 1; rank < cluster.ranks; rank++) {
        error_ns = max_of(error_ns, estimates[rank].worst_error_ns);
        error_ns = max_of(error_ns, error_at(&estimates[rank], clock_monotonic_ns()));
    }
    pthread_mutex_unlock(&lock);
    return error_ns;
}

/* Retries if the thread was preempted between the readings. */
uint64_t clocks_wall_lead_ns(void) {
    struct timespec wall;
    uint64_t before_ns;
    do {
        before_ns = clock_monotonic_ns();
        clock_gettime(CLOCK_REALTIME, &wall);
    } while (clock_monotonic_ns() - before_ns > 50 * NS_PER_US);
    return (uint64_t)wall.tv_sec * NS_PER_S + (uint64_t)wall.tv_nsec - before_ns;
}
