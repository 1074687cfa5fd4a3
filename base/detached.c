/* base/detached.c - see detached.h.
 *
 * Only a join proves that a thread has executed its last instruction, so the threads stay joinable,
 * and each start joins those that have exited. The list has no lock, which a fork could copy in the
 * locked state: a caller takes all entries, and returns those that it has not joined. */
#include "base/detached.h"
#include <dlfcn.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { SETTLE_PAUSES = 20, SETTLE_PAUSE_NS = 1000000 };

struct entry {
    struct entry *next;
    pthread_t thread;
    pid_t process; /* a forked child has the entry, but not the thread */
};

static _Atomic(struct entry *) entries;

/* Release: pairs with the exchange in reap. */
static void push(struct entry *entry) {
    entry->next = atomic_load_explicit(&entries, memory_order_relaxed);
    while (!atomic_compare_exchange_weak_explicit(&entries, &entry->next, entry,
                                                  memory_order_release, memory_order_relaxed)) {
    }
}

/* Returns true if no thread remains. Acquire: pairs with push. */
static bool reap(bool abandons_running) {
    bool is_empty = true;
    struct entry *next = atomic_exchange_explicit(&entries, NULL, memory_order_acquire);
    while (next != NULL) {
        struct entry *entry = next;
        next = entry->next;
        if (entry->process != getpid() || pthread_tryjoin_np(entry->thread, NULL) == 0) {
            free(entry);
        } else if (abandons_running) {
            detached_abandon(entry->thread);
            free(entry);
        } else {
            push(entry);
            is_empty = false;
        }
    }
    return is_empty;
}

bool detached_start(const pthread_attr_t *attributes, void *(*run)(void *), void *argument) {
    sigset_t all, before;
    (void)reap(false);
    struct entry *entry = malloc(sizeof(*entry));
    if (entry == NULL) {
        return false;
    }
    entry->process = getpid();
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const bool is_started = pthread_create(&entry->thread, attributes, run, argument) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (is_started) {
        push(entry);
    } else {
        free(entry);
    }
    return is_started;
}

/* Entries that another thread has taken are missed here, but its object has yet to be closed. */
void detached_settle(void) {
    for (int pauses = 0; !reap(pauses == SETTLE_PAUSES); pauses++) {
        (void)nanosleep(&(struct timespec){.tv_nsec = SETTLE_PAUSE_NS}, NULL);
    }
}

/* The reference that dlopen adds is never released. */
void detached_abandon(pthread_t thread) {
    Dl_info module;
    (void)pthread_detach(thread);
    if (dladdr((const void *)&entries, &module) != 0 &&
        dlopen(module.dli_fname, RTLD_LAZY | RTLD_NOLOAD) == NULL) {
        (void)dlerror(); /* the code is in the executable, which is never unloaded */
    }
}
