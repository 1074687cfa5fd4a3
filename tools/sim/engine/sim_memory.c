/* tools/sim/engine/sim_memory.c - see sim_memory.h. */
#include "tools/sim/engine/sim_memory.h"
#include "base/assert.h"
#include "base/sanitizer.h"
#include "tools/sim/engine/sim.h"
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { HEAP_STEP_BYTES = 64 << 20 };

void sim_no_memory(void) {
    fputs("henge-sim: out of memory (this is not a protocol failure); try fewer nodes\n", stderr);
    exit(SIM_EXIT_ERROR);
}

/* Consecutive packets go to different nodes, each with separate tables. With thousands of nodes,
 * nearly every access misses the TLB unless the heap has huge pages. So all blocks come from the
 * heap, which grows in large steps, and each step requests huge pages. */
static void follow_heap(void) {
    static char *start, *end;
    char *now = sbrk(0);
    if (now == end) {
        return;
    }
    if (start == NULL) {
        start = now;
        mallopt(M_MMAP_MAX, 0);
        mallopt(M_TOP_PAD, HEAP_STEP_BYTES);
        mallopt(M_TRIM_THRESHOLD, INT_MAX);
    }
    (void)madvise(start, (size_t)(now - start), MADV_HUGEPAGE); /* the kernel may have none */
    end = now;
}

static void *there(void *block) {
    if (block == NULL) {
        sim_no_memory();
    }
    follow_heap();
    return block;
}

void *sim_zeroed(size_t count, size_t bytes) {
    return there(calloc(count, bytes));
}

void *sim_resized(void *block, size_t bytes) {
    return there(realloc(block, bytes));
}

void *sim_reserve_one(void *array, size_t count, size_t *capacity, size_t size) {
    if (count < *capacity) {
        return array;
    }
    *capacity = *capacity > 0 ? 2 * *capacity : 64;
    return sim_resized(array, *capacity * size);
}

/* Small blocks of one size are pooled. Otherwise each shared record would be next to the node that
 * created it, on a different page, and a pass over a table would miss the TLB for every member.
 * Pools never shrink. They are not used under AddressSanitizer, which must see each block. */
enum { POOL_STEP_BYTES = 64, POOLS_COUNT = 8, POOL_BATCH_BLOCKS = 256 };
static void *pools[POOLS_COUNT]; /* lists of free blocks */

static bool is_pooled(size_t bytes, enum henge_memory_tag tag) {
    return !SANITIZER_ADDRESS && tag == HENGE_MEMORY_MEMBER &&
           bytes / POOL_STEP_BYTES < POOLS_COUNT;
}

static void pool_put(void *block, size_t bytes) {
    *(void **)block = pools[bytes / POOL_STEP_BYTES];
    pools[bytes / POOL_STEP_BYTES] = block;
}

static void *pool_take(size_t bytes) {
    void **pool = &pools[bytes / POOL_STEP_BYTES];
    if (*pool == NULL) {
        const size_t each = (bytes / POOL_STEP_BYTES + 1) * POOL_STEP_BYTES;
        char *blocks = there(aligned_alloc(POOL_STEP_BYTES, each * POOL_BATCH_BLOCKS));
        for (size_t i = POOL_BATCH_BLOCKS; i-- > 0;) {
            pool_put(blocks + i * each, bytes);
        }
    }
    void *block = *pool;
    *pool = *(void **)block;
    return block;
}

static void *take(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag) {
    void *block = NULL;
    (void)context;
    if (is_pooled(bytes, tag)) {
        ASSERT(alignment <= POOL_STEP_BYTES);
        return pool_take(bytes);
    }
    if (alignment <= alignof(max_align_t)) {
        return there(malloc(bytes));
    }
    return there(posix_memalign(&block, alignment, bytes) == 0 ? block : NULL);
}

static void release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    (void)context;
    if (is_pooled(bytes, tag)) {
        pool_put(block, bytes);
    } else {
        free(block);
    }
}

static void *resize(void *context, void *block, size_t old_bytes, size_t new_bytes,
                    size_t alignment, enum henge_memory_tag tag) {
    ASSERT(alignment <= alignof(max_align_t)); /* memory.h resizes no others */
    if (!is_pooled(old_bytes, tag) && !is_pooled(new_bytes, tag)) {
        return sim_resized(block, new_bytes);
    }
    void *moved = take(context, new_bytes, alignment, tag);
    memcpy(moved, block, old_bytes < new_bytes ? old_bytes : new_bytes);
    release(context, block, old_bytes, tag);
    return moved;
}

const struct henge_allocator sim_allocator = {
    .size_bytes = sizeof(sim_allocator), .alloc = take, .resize = resize, .release = release};
