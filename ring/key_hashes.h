/* ring/key_hashes.h - henge_ring_hash for a group of keys. Any thread.
 *
 * XXH3 has separate code for keys of 4 to 8, 9 to 16 and 17 to 32 bytes. If the sizes vary, its
 * branches are mispredicted, which costs more than the hashing. So the keys are first sorted into
 * those classes, and each class gets its own loop. No function reads beyond a key. */
#ifndef RING_KEY_HASHES_H
#define RING_KEY_HASHES_H

#include "ring/endpoint_lookup.h"

/* `count` is at most GROUP_HASHES. */
void key_hashes(const struct henge_key *keys, size_t count, uint64_t *hashes_out);
#ifdef __x86_64__
/* The same, with four keys of 9 to 16 bytes at a time. With the two lanes of SSE2 or NEON, that
 * would be slower than the scalar 64-bit multiplication. */
void key_hashes_avx2(const struct henge_key *keys, size_t count, uint64_t *hashes_out);
#endif

#endif
