/* io/crypto/replay_window.h - accepts each (sender, counter) at most once. A window belongs to one
 * thread.
 *
 * A sender's counter follows its clock, so any one receiver sees only a few of its values, and a
 * bitmap as in RFC 6479 would be almost empty. Instead, the window keeps each sender's highest
 * counter. A packet above it is new, and leaves a gap of unseen counters below it. A reordered
 * packet is new if it falls in one of the most recent gaps:
 *
 *     arrives    highest   gaps
 *     100        100       ..99
 *     180        180       ..99, 101..179
 *     140        180       ..99, 101..139, 141..179
 *     140        rejected
 *
 * Senders are kept in two tables. When the newer one is full, the older one is discarded, so a
 * sender is remembered until at least senders_max others have been seen after it. */
#ifndef IO_CRYPTO_REPLAY_WINDOW_H
#define IO_CRYPTO_REPLAY_WINDOW_H

#include "base/clock.h"
#include "base/memory.h"
#include <stdint.h>

enum { REPLAY_GAPS = 32 };
/* The maximum reordering: how much later the packet that overtakes another may have been sent. */
#define REPLAY_GAP_NS (2 * NS_PER_S)

struct replay_table {
    struct replay_sender *cells; /* open addressing, at most 3/4 full */
    uint32_t capacity, count;
};

struct replay_window {
    struct memory *memory;
    uint64_t seed; /* secret, so that an attacker cannot choose senders that collide */
    uint32_t senders_max;
    uint32_t next_gap;
    struct replay_table newer, older;
    struct replay_gap {
        uint64_t sender;
        uint64_t after, before; /* the counters between these are unseen */
    } gaps[REPLAY_GAPS];
};

enum replay_result { REPLAY_NEW, REPLAY_SEEN, REPLAY_NO_MEMORY };

/* Does not allocate. */
void replay_window_init(struct replay_window *window, struct memory *memory, uint32_t senders_max,
                        uint64_t seed);
void replay_window_deinit(struct replay_window *window);
/* `sender` must not be 0. After REPLAY_NEW, the counter is marked as seen. */
enum replay_result replay_window_take(struct replay_window *window, uint64_t sender,
                                      uint64_t counter);
/* Prefetches what replay_window_take will need for this sender (base/prefetch.h). */
void replay_window_prefetch(const struct replay_window *window, uint64_t sender);
/* The peak memory use of a window. */
uint64_t replay_window_bytes_max(uint32_t senders_max);

#endif
