/* bench/cluster/crew.c - a thread pool for the calls that block. See cluster.h. */
#include "bench/cluster/cluster.h"
#include "base/clock.h"
#include <string.h>
#include <time.h>

/* The number of concurrent calls. In a huge cluster, each join takes seconds. */
enum { CREW = 64, CREW_HUGE = 512, CREW_STACK_BYTES = 256 * 1024 };

static struct crew {
    pthread_mutex_t lock; /* of all that follows */
    pthread_cond_t wanted;
    bool (*job)(uint32_t slot);
    uint32_t first, count, next, done;
    uint64_t begin_ns, step_ns;
    bool has_failed;
} crew = {.lock = PTHREAD_MUTEX_INITIALIZER, .wanted = PTHREAD_COND_INITIALIZER};

/* The sleep is relative, because the clock may lag behind the kernel's: see slowed_clock.h. */
static void sleep_until(uint64_t at_ns) {
    for (uint64_t now_ns = clock_monotonic_ns(); now_ns < at_ns; now_ns = clock_monotonic_ns()) {
        const struct timespec left = {.tv_sec = (time_t)((at_ns - now_ns) / NS_PER_S),
                                      .tv_nsec = (long)((at_ns - now_ns) % NS_PER_S)};
        (void)nanosleep(&left, NULL);
    }
}

/* The threads stay for the whole run: a daemon dies with the thread that forked it. */
static void *crew_work(void *unused) {
    pthread_mutex_lock(&crew.lock);
    for (;;) {
        while (crew.next == crew.count) {
            pthread_cond_wait(&crew.wanted, &crew.lock);
        }
        const uint32_t index = crew.next++;
        bool (*const job)(uint32_t slot) = crew.job;
        const uint32_t slot = crew.first + index;
        const uint64_t at_ns = crew.begin_ns + index * crew.step_ns;
        pthread_mutex_unlock(&crew.lock);
        sleep_until(at_ns);
        const bool is_good = job(slot);
        pthread_mutex_lock(&crew.lock);
        crew.has_failed |= !is_good;
        crew.done++;
    }
    return unused;
}

bool crew_open(void) {
    pthread_t thread;
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, CREW_STACK_BYTES);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    const uint32_t count = cluster.options.has_seed_runtime ? CREW_HUGE : CREW;
    int error = 0;
    for (uint32_t i = 0; i < count && error == 0; i++) {
        error = pthread_create(&thread, &attributes, crew_work, NULL);
    }
    pthread_attr_destroy(&attributes);
    return error == 0 || complain("threads", count, strerror(error));
}

bool crew_is_done(void) {
    pthread_mutex_lock(&crew.lock);
    const bool is_done = crew.done == crew.count;
    pthread_mutex_unlock(&crew.lock);
    return is_done;
}

void crew_start(bool (*job)(uint32_t slot), uint32_t first, uint32_t count, double over_s) {
    pthread_mutex_lock(&crew.lock);
    crew.job = job;
    crew.first = first;
    crew.count = count;
    crew.next = crew.done = 0;
    crew.begin_ns = clock_monotonic_ns();
    crew.step_ns = count > 0 ? (uint64_t)(over_s * (double)NS_PER_S) / count : 0;
    crew.has_failed = false;
    pthread_cond_broadcast(&crew.wanted);
    pthread_mutex_unlock(&crew.lock);
}

bool crew_has_failed(void) {
    return crew.has_failed;
}
