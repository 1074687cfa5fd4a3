/* bench/ring/lookup_cold.c - lookups interleaved with application work that evicts the ring from
 * the caches: before each lookup, it reads 16 random cache lines of 32 MiB. */
#include "bench/ring/lookup_ways.h"

enum { WORK_LINES = 16 };

/* The processor would begin the next work while it guesses its way through a search, and a search
 * with wrong guesses would look free. */
static inline void finish(void) {
#ifdef __x86_64__
    __asm__ volatile("lfence" : : : "memory");
#endif
}

/* Goes on where the last run ended, or it would find its lines in a cache. */
static uint64_t work(const struct subject *subject) {
    static uint64_t place = 1;
    uint64_t sum = 0;
    for (size_t i = 0; i < WORK_LINES; i++) {
        place = place * UINT64_C(6364136223846793005) + 1442695040888963407;
        sum += subject->work[place >> (64 - WORK_BITS)];
    }
    return sum;
}

#define RUN_COLD(name, ask)                                                                        \
    uint64_t name(const struct subject *subject, size_t lookups) {                                 \
        uint64_t sum = 0;                                                                          \
        for (size_t i = 0; i < lookups; i++) {                                                     \
            const uint64_t hash = subject->hashes[i % HASHES];                                     \
            sum += work(subject);                                                                  \
            finish();                                                                              \
            sum += ask;                                                                            \
            finish();                                                                              \
        }                                                                                          \
        return sum;                                                                                \
    }

RUN_COLD(cold_work, hash)
RUN_COLD(cold_owner_hash, henge_ring_owner_hash(subject->ring, hash))
RUN_COLD(cold_search, search_owner(subject, hash))
RUN_COLD(cold_eytzinger, eytzinger_owner(&subject->peers, hash))
RUN_COLD(cold_maglev, maglev_owner(&subject->peers, hash))
RUN_COLD(cold_jump, jump_owner(&subject->peers, hash))
RUN_COLD(cold_owner, ask_owner(subject, hash))
RUN_COLD(cold_ketama, ask_ketama(subject, hash))
