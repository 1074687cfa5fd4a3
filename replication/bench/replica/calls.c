/* replication/bench/replica/calls.c - counts the library's calls that allocate or lock. The linker
 * redirects them here (--wrap). */
#include "replication/bench/replica/probes.h"

#include <pthread.h>

thread_local uint64_t probes_allocations, probes_locks;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*,bugprone-macro-parentheses) */
#define WRAP(type, name, parameters, arguments, action)                                            \
    type __real_##name parameters;                                                                 \
    type __wrap_##name parameters;                                                                 \
    type __wrap_##name parameters {                                                                \
        action;                                                                                    \
        return __real_##name arguments;                                                            \
    }

WRAP(void *, malloc, (size_t bytes), (bytes), probes_allocations++)
WRAP(void *, calloc, (size_t count, size_t bytes), (count, bytes), probes_allocations++)
WRAP(void *, realloc, (void *block, size_t bytes), (block, bytes), probes_allocations++)
WRAP(int, posix_memalign, (void **block, size_t alignment, size_t bytes), (block, alignment, bytes),
     probes_allocations++)
WRAP(int, pthread_mutex_lock, (pthread_mutex_t * mutex), (mutex), probes_locks++)
WRAP(int, pthread_mutex_trylock, (pthread_mutex_t * mutex), (mutex), probes_locks++)
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*,bugprone-macro-parentheses) */
