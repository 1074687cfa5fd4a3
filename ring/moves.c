/* ring/moves.c - see moves.h. */
#include "ring/moves.h"
#include "base/min_max.h"
#include <string.h>

enum {
    TOKEN_RING_OWNERS = 5, /* more replicas are rare, and each owner adds ranges to compare */
    /* After this many ranges most segments are marked, so the rest are not worth the time. */
    RANGES_MAX = 1 << (MOVES_SEGMENT_BITS - 1)
};

/* Marks the segments that overlap (after, until], which may wrap around. */
static void mark(uint64_t *bits, uint64_t after, uint64_t until) {
    const unsigned shift = 64 - MOVES_SEGMENT_BITS;
    const uint64_t first = (after + 1) >> shift;
    const uint64_t last = (until >> shift) + (after + 1 > until ? 1u << MOVES_SEGMENT_BITS : 0);
    for (uint64_t segment = first; segment <= last; segment++) {
        bits[segment / 64 % MOVES_WORDS] |= UINT64_C(1) << segment % 64;
    }
}

/* The two rings of a view have the same member in each slot. */
static bool have_same_owners(const struct henge_ring_move *range, uint32_t count) {
    const uint32_t found = min_of(range->old_count, count);
    return found == min_of(range->new_count, count) &&
           memcmp(range->old_slots, range->new_slots, found * sizeof(*range->old_slots)) == 0;
}

/* Returns false if it has given up. */
static bool mark_moves(struct ring_moves *moves, const struct henge_ring *current,
                       const struct henge_ring *next) {
    struct henge_ring_diff_cursor cursor;
    struct henge_ring_move range;
    if (henge_ring_diff_begin(current, next, moves->owners, &cursor) != HENGE_OK) {
        return false;
    }
    for (uint32_t left = RANGES_MAX; ring_diff_next_candidate(&cursor, &range);) {
        if (have_same_owners(&range, moves->owners)) {
            continue;
        }
        if (left-- == 0) {
            return false;
        }
        mark(moves->bits[1], range.after, range.until);
        if (!have_same_owners(&range, TABLE_OWNERS)) {
            mark(moves->bits[0], range.after, range.until);
        }
    }
    return true;
}

static struct ring_moves *moves_create(struct memory *memory, const struct henge_ring *current,
                                       const struct henge_ring *next) {
    struct ring_moves *moves = memory_alloc_zeroed(memory, sizeof(*moves), HENGE_MEMORY_RING);
    if (moves == NULL) {
        return NULL;
    }
    moves->from_fingerprint = current->fingerprint;
    moves->owners = next->partitions != 0 ? max_of(next->partition_width, (uint32_t)TABLE_OWNERS)
                                          : TOKEN_RING_OWNERS;
    if (!mark_moves(moves, current, next)) {
        memset(moves->bits, 0xff, sizeof(moves->bits));
    }
    return moves;
}

void ring_moves_attach(struct memory *memory, struct ring_moves **list,
                       const struct henge_ring *current, struct henge_ring *next) {
    /* A compact ring trades lookup speed for memory. */
    if (next->is_compact && next->partitions == 0) {
        return;
    }
    while (*list != NULL && (*list)->from_fingerprint != current->fingerprint) {
        list = &(*list)->next;
    }
    if (*list == NULL) {
        *list = moves_create(memory, current, next);
    }
    next->moves = *list;
    if (next->moves != NULL) {
        next->moves->references++;
    }
}

void ring_moves_detach(struct memory *memory, struct ring_moves **list, struct henge_ring *next) {
    struct ring_moves *moves = next->moves;
    next->moves = NULL;
    if (moves == NULL || --moves->references > 0) {
        return;
    }
    while (*list != moves) {
        list = &(*list)->next;
    }
    *list = moves->next;
    memory_release(memory, moves, sizeof(*moves), HENGE_MEMORY_RING);
}
