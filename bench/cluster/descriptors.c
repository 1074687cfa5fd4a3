/* bench/cluster/descriptors.c - fits the nodes' file descriptors under the limit. See cluster.h.
 *
 * RLIMIT_NOFILE limits the size of a descriptor table, which a process's threads normally share.
 * If the nodes need more than one table holds, each runtime gets its own, as if it were a separate
 * process. A dispatcher thread owns the table, and the threads that it starts inherit it. Every
 * call that may use a runtime's descriptors must therefore go through descriptors_call. Reading
 * statistics or views uses none. */
#include "bench/cluster/cluster.h"
#include <errno.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    FILES_PER_NODE = 3, /* UDP, TCP and the event descriptor; a daemon needs fewer */
    STREAMS_MAX = 1024, /* per runtime, and at most one per node */
    FILES_RESERVED = 256,
    STACK_BYTES = 256 * 1024
};

struct call {
    bool (*job)(uint32_t slot);
    uint32_t slot;
    bool result;
    sem_t done;
};

/* A queue of one call. */
static struct dispatcher {
    sem_t vacant, posted;
    struct call *call;
} dispatchers[RUNTIMES_MAX];

static uint32_t dispatchers_count; /* 0: all threads share one table */

static uint64_t hard_limit(void) {
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_max : 0;
}

/* The size of each table, if `runtimes` are spread over `tables`. */
static uint64_t table_size(uint32_t runtimes, uint32_t tables) {
    const uint64_t slots = (nodes_per_rank() + SPARE + tables - 1) / tables;
    const uint64_t streams_max = (uint64_t)STREAMS_MAX * runtimes / tables;
    return slots * FILES_PER_NODE + (slots < streams_max ? slots : streams_max) + FILES_RESERVED;
}

uint32_t descriptors_runtimes_needed(void) {
    uint32_t runtimes = 1;
    while (runtimes < RUNTIMES_MAX && table_size(runtimes, runtimes) > hard_limit()) {
        runtimes++;
    }
    return runtimes;
}

static void semaphore_wait(sem_t *semaphore) {
    while (sem_wait(semaphore) != 0) { /* interrupted by a signal */
    }
}

bool detached_thread_start(void *(*run)(void *), void *argument) {
    pthread_t thread;
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    const int error = pthread_create(&thread, &attributes, run, argument);
    pthread_attr_destroy(&attributes);
    return error == 0;
}

static void *call_run(void *argument) {
    struct call *call = argument;
    call->result = call->job(call->slot);
    sem_post(&call->done);
    return NULL;
}

static struct call *call_take(struct dispatcher *dispatcher) {
    semaphore_wait(&dispatcher->posted);
    struct call *call = dispatcher->call;
    sem_post(&dispatcher->vacant);
    return call;
}

/* The first call is table_detach. The others may block, so each gets a thread if possible. */
static void *dispatch(void *dispatcher) {
    call_run(call_take(dispatcher));
    for (;;) {
        struct call *call = call_take(dispatcher);
        if (!detached_thread_start(call_run, call)) {
            call_run(call);
        }
    }
    return NULL;
}

/* Gives the calling thread a table with only the standard streams. */
static bool table_detach(uint32_t runtime) {
    return close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_UNSHARE) == 0 ||
           complain("raise `ulimit -n`, because there is no descriptor table for runtime", runtime,
                    strerror(errno));
}

bool descriptors_call(bool (*job)(uint32_t slot), uint32_t slot) {
    if (dispatchers_count == 0) {
        return job(slot);
    }
    struct dispatcher *dispatcher = &dispatchers[runtime_of(slot)];
    struct call call = {.job = job, .slot = slot};
    sem_init(&call.done, 0, 0);
    semaphore_wait(&dispatcher->vacant);
    dispatcher->call = &call;
    sem_post(&dispatcher->posted);
    /* NOLINTBEGIN(clang-analyzer-core.StackAddressEscape): the call is not used once it is done */
    semaphore_wait(&call.done);
    sem_destroy(&call.done);
    return call.result;
    /* NOLINTEND(clang-analyzer-core.StackAddressEscape) */
}

static bool dispatchers_start(uint32_t count) {
    dispatchers_count = count;
    for (uint32_t runtime = 0; runtime < count; runtime++) {
        sem_init(&dispatchers[runtime].vacant, 0, 1);
        sem_init(&dispatchers[runtime].posted, 0, 0);
        if (!detached_thread_start(dispatch, &dispatchers[runtime])) {
            return complain("runtime", runtime, "cannot start a thread");
        }
        if (!descriptors_call(table_detach, runtime)) {
            return false;
        }
    }
    return true;
}

bool descriptors_open(void) {
    const uint32_t runtimes = runtimes_shared();
    const struct rlimit limit = {.rlim_cur = hard_limit(), .rlim_max = hard_limit()};
    const uint64_t needed = table_size(runtimes, runtimes);
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0 || needed > limit.rlim_max) {
        fprintf(stderr,
                "henge bench cluster: %u nodes need %llu file descriptors%s, but the limit is "
                "%llu; raise it with `ulimit -n` or use fewer nodes\n",
                cluster.options.nodes, (unsigned long long)needed,
                runtimes > 1 ? " per runtime" : "", (unsigned long long)limit.rlim_max);
        return false;
    }
    return table_size(cluster.options.runtimes, 1) <= limit.rlim_max ||
           dispatchers_start(cluster.options.runtimes);
}
