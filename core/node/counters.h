/* core/node/counters.h - counters that other threads may read while their owner updates them.
 *
 * Each counter has a single writer. A reader never sees a torn value, but does not get an atomic
 * snapshot of several counters. */
#ifndef CORE_NODE_COUNTERS_H
#define CORE_NODE_COUNTERS_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

typedef _Atomic uint64_t counter;

static inline void counter_add(counter *count, uint64_t more) {
    uint64_t old = atomic_load_explicit(count, memory_order_relaxed);
    atomic_store_explicit(count, old + more, memory_order_relaxed);
}

static inline void counter_set(counter *count, uint64_t value) {
    atomic_store_explicit(count, value, memory_order_relaxed);
}

static inline uint64_t counter_get(const counter *count) {
    return atomic_load_explicit((counter *)(uintptr_t)count, memory_order_relaxed);
}

/* The same for a struct that contains only uint64_t fields, with one counter per field. */
#define COUNTERS_OF(type) (sizeof(type) / sizeof(uint64_t))

static inline void counters_set(counter *counts, const void *values, size_t bytes) {
    const uint64_t *from = values;
    for (size_t i = 0; i < bytes / sizeof(*from); i++) {
        counter_set(&counts[i], from[i]);
    }
}

static inline void counters_get(const counter *counts, void *values_out, size_t bytes) {
    uint64_t *to = values_out;
    for (size_t i = 0; i < bytes / sizeof(*to); i++) {
        to[i] = counter_get(&counts[i]);
    }
}

#endif
