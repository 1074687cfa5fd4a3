/* base/random.h - a seeded pseudorandom number generator (xoshiro256**, Blackman and Vigna 2018).
 *
 * There is no global generator. Each module has its own, so that one seed reproduces a whole
 * simulation. A generator belongs to one thread. Do not use it for encryption keys or nonces. */
#ifndef BASE_RANDOM_H
#define BASE_RANDOM_H

#include <stddef.h>
#include <stdint.h>

struct random {
    uint64_t state[4];
};

struct random random_of_seed(uint64_t seed); /* any seed, including 0 */
uint64_t random_u64(struct random *random);
/* Returns a uniform value in 0..limit-1. The limit must not be 0. */
uint64_t random_below(struct random *random, uint64_t limit);
/* A Fisher-Yates shuffle. */
void random_shuffle_u32(struct random *random, uint32_t *items, size_t count);
/* Gets random bytes from the operating system, for seeds and IDs. Returns 0 on failure. */
int random_from_system(void *bytes_out, size_t size);

#endif
