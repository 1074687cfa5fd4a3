/* tests/unit/base/test_memory.c - counts of memory, failures for tests, and the program's own
 * allocator. */
#include "base/memory.h"
#include "base/memory_huge.h"
#include "base/shared_bytes.h"
#include <criterion/criterion.h>
#include <sys/mman.h>
#include <string.h>
#include <stdlib.h>
#include <stdio.h>
#include <unistd.h>

static uint64_t held(struct memory *memory, enum henge_memory_tag tag) {
    return atomic_load(&memory->held_bytes[tag]);
}

Test(memory, is_counted_by_tag) {
    struct memory memory;
    memory_init(&memory, NULL);
    void *first = memory_alloc(&memory, 100, HENGE_MEMORY_RING);
    void *second = memory_alloc_aligned(&memory, 50, 4096, HENGE_MEMORY_NET);
    cr_assert_eq((uintptr_t)second % 4096, 0);
    cr_assert_eq(held(&memory, HENGE_MEMORY_RING), 100);
    cr_assert_eq(held(&memory, HENGE_MEMORY_NET), 50);
    first = memory_resize(&memory, first, 100, 30, HENGE_MEMORY_RING);
    cr_assert_eq(held(&memory, HENGE_MEMORY_RING), 30);
    memory_release(&memory, first, 30, HENGE_MEMORY_RING);
    memory_release(&memory, second, 50, HENGE_MEMORY_NET);
    memory_release(&memory, NULL, 50, HENGE_MEMORY_NET);
    for (int tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        cr_assert_eq(held(&memory, (enum henge_memory_tag)tag), 0);
    }
}

Test(memory, resize_keeps_the_contents_and_allocates_for_null) {
    struct memory memory;
    memory_init(&memory, NULL);
    uint8_t *block = memory_resize(&memory, NULL, 0, 10, HENGE_MEMORY_CORE);
    memcpy(block, "0123456789", 10);
    block = memory_resize(&memory, block, 10, 100000, HENGE_MEMORY_CORE);
    cr_assert_arr_eq(block, "0123456789", 10);
    memory_fail_after(&memory, 0);
    cr_assert_null(memory_resize(&memory, block, 100000, 200000, HENGE_MEMORY_CORE));
    cr_assert_arr_eq(block, "0123456789", 10);
    cr_assert_eq(held(&memory, HENGE_MEMORY_CORE), 100000);
    memory_release(&memory, block, 100000, HENGE_MEMORY_CORE);
}

Test(memory, fail_after_n_lets_n_calls_succeed_and_fails_one) {
    for (int64_t allocations = 0; allocations < 5; allocations++) {
        struct memory memory;
        memory_init(&memory, NULL);
        memory_fail_after(&memory, allocations);
        for (int64_t i = 0; i < 8; i++) {
            void *block = memory_alloc(&memory, 16, HENGE_MEMORY_CORE);
            cr_assert_eq(block == NULL, i == allocations, "allocation %d", (int)i);
            memory_release(&memory, block, 16, HENGE_MEMORY_CORE);
        }
        cr_assert_eq(held(&memory, HENGE_MEMORY_CORE), 0);
    }
}

Test(memory, arrays_are_zeroed_and_do_not_overflow) {
    struct memory memory;
    memory_init(&memory, NULL);
    cr_assert_null(memory_alloc_array(&memory, SIZE_MAX / 2, 3, HENGE_MEMORY_CORE));
    uint8_t *zeros = memory_alloc_array(&memory, 100, 7, HENGE_MEMORY_CORE);
    for (size_t i = 0; i < 700; i++) {
        cr_assert_eq(zeros[i], 0);
    }
    memory_release(&memory, zeros, 700, HENGE_MEMORY_CORE);
    void *nothing = memory_alloc_array(&memory, 0, 7, HENGE_MEMORY_CORE);
    cr_assert_not_null(nothing, "a request for 0 bytes gets a block");
    memory_release(&memory, nothing, 0, HENGE_MEMORY_CORE);
    cr_assert_eq(held(&memory, HENGE_MEMORY_CORE), 0);
}

Test(memory, make_room_adds_half_up_to_a_limit_and_zeroes_new_elements) {
    struct memory memory;
    memory_init(&memory, NULL);
    uint32_t capacity = 0, count = 0;
    uint64_t *array = NULL;
    while (memory_grow_array(&memory, &array, &capacity, count, 64, sizeof *array,
                             HENGE_MEMORY_CORE)) {
        cr_assert_lt(count, capacity);
        cr_assert_eq(array[count], 0);
        for (uint32_t i = 0; i < count; i++) {
            cr_assert_eq(array[i], i + 1, "moved with the array");
        }
        array[count] = count + 1;
        count++;
    }
    cr_assert_eq(count, 64);
    cr_assert_eq(capacity, 64);
    cr_assert_eq(array[63], 64, "the failed call changed nothing");
    cr_assert_eq(atomic_load(&memory.held_bytes[HENGE_MEMORY_CORE]), 64 * sizeof *array);
    memory_release(&memory, array, capacity * sizeof *array, HENGE_MEMORY_CORE);
}

Test(memory, make_room_leaves_the_array_alone_without_memory) {
    struct memory memory;
    memory_init(&memory, NULL);
    uint32_t capacity = 0;
    uint64_t *array = NULL;
    memory_fail_after(&memory, 0);
    cr_assert_not(memory_grow_array(&memory, &array, &capacity, 0, 64, 8, HENGE_MEMORY_CORE));
    cr_assert_eq(capacity, 0);
    cr_assert_null(array);
}

struct witness {
    size_t calls, bytes, alignment;
    enum henge_memory_tag tag;
};

static void *witness_alloc(void *context, size_t bytes, size_t alignment,
                           enum henge_memory_tag tag) {
    struct witness *witness = context;
    *witness = (struct witness){witness->calls + 1, bytes, alignment, tag};
    return aligned_alloc(alignment, (bytes + alignment - 1) / alignment * alignment);
}

static void witness_release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    struct witness *witness = context;
    *witness = (struct witness){witness->calls + 1, bytes, 0, tag};
    free(block);
}

Test(memory, is_requested_from_the_given_allocator_with_size_and_tag) {
    struct witness witness = {0};
    struct henge_allocator allocator = {.size_bytes = sizeof(allocator),
                                        .context = &witness,
                                        .alloc = witness_alloc,
                                        .release = witness_release};
    struct memory memory;
    memory_init(&memory, &allocator);
    void *block = memory_alloc_aligned(&memory, 77, 128, HENGE_MEMORY_EVENT);
    cr_assert_eq(witness.calls, 1);
    cr_assert_eq(witness.bytes, 77);
    cr_assert_eq(witness.alignment, 128);
    cr_assert_eq(witness.tag, HENGE_MEMORY_EVENT);
    memory_release(&memory, block, 77, HENGE_MEMORY_EVENT);
    cr_assert_eq(witness.calls, 2);
    cr_assert_eq(witness.bytes, 77);
}

/* How many mappings of this process ask for huge pages. */
static size_t huge_mappings(void) {
    char line[512];
    size_t count = 0;
    FILE *file = fopen("/proc/self/smaps", "re");
    cr_assert_not_null(file);
    while (fgets(line, sizeof(line), file) != NULL) {
        count += strncmp(line, "VmFlags:", 8) == 0 && strstr(line, " hg") != NULL;
    }
    fclose(file);
    return count;
}

enum { BLOCK_BYTES = 8 << 20 };

/* An application's allocator that has a single block. */
static struct arena {
    alignas(1 << 16) char bytes[2 * BLOCK_BYTES];
    char *discarded;
    size_t discarded_bytes;
} arena;

static void *arena_alloc(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag) {
    (void)alignment;
    (void)tag;
    cr_assert_leq(bytes, sizeof(arena.bytes));
    return ((struct arena *)context)->bytes;
}

static void arena_release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    (void)bytes;
    (void)tag;
    cr_assert_eq(block, ((struct arena *)context)->bytes);
}

static void arena_discard(void *context, void *start, size_t bytes) {
    ((struct arena *)context)->discarded = start;
    ((struct arena *)context)->discarded_bytes = bytes;
}

static const struct henge_allocator arena_allocator = {.size_bytes = sizeof(arena_allocator),
                                                       .context = &arena,
                                                       .alloc = arena_alloc,
                                                       .release = arena_release};

/* Discards all but the first and the last byte of a block. Returns how many bytes were lost. */
static size_t discard_with(const struct henge_allocator *allocator) {
    struct memory memory;
    size_t lost = 0;
    memory_init(&memory, allocator);
    char *block = memory_alloc_discardable(&memory, BLOCK_BYTES, 64, HENGE_MEMORY_NET);
    cr_assert(block != NULL && held(&memory, HENGE_MEMORY_NET) == BLOCK_BYTES);
    memset(block, 1, BLOCK_BYTES);
    memory_discard(&memory, block + 1, BLOCK_BYTES - 2);
    for (size_t i = 0; i < BLOCK_BYTES; i++) {
        lost += block[i] != 1;
    }
    memory_release_discardable(&memory, block, BLOCK_BYTES, HENGE_MEMORY_NET);
    cr_assert_eq(held(&memory, HENGE_MEMORY_NET), 0);
    return lost;
}

Test(memory, leaves_the_pages_of_an_allocator_to_that_allocator) {
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    struct henge_allocator allocator = arena_allocator;
    cr_assert_eq(discard_with(NULL), BLOCK_BYTES - 2 * page);
    cr_assert_eq(discard_with(&allocator), 0);
    allocator.discard = arena_discard;
    allocator.size_bytes = offsetof(struct henge_allocator, discard);
    cr_assert(discard_with(&allocator) == 0 && arena.discarded == NULL, "an older application");
    allocator.size_bytes = sizeof(allocator);
    cr_assert_eq(discard_with(&allocator), 0);
    cr_assert_eq(arena.discarded, arena.bytes + page);
    cr_assert_eq(arena.discarded_bytes, BLOCK_BYTES - 2 * page);
}

Test(memory, leaves_no_huge_pages_in_the_memory_of_the_application) {
    const struct henge_allocator *allocators[] = {&arena_allocator, NULL, NULL};
    const size_t before = huge_mappings();
    for (size_t i = 0; i < 3; i++) { /* glibc takes the second large block from its heap */
        struct memory memory;
        memory_init(&memory, allocators[i]);
        struct shared_bytes *shared = shared_bytes_create(&memory, BLOCK_BYTES, HENGE_MEMORY_NET);
        cr_assert_not_null(shared);
        shared->bytes[BLOCK_BYTES - 1] = 1;
        shared_bytes_release(&memory, shared, HENGE_MEMORY_NET);
        cr_assert(held(&memory, HENGE_MEMORY_NET) == 0 && huge_mappings() == before);
    }
}

Test(memory, starts_a_large_table_at_a_huge_page) {
    enum { HUGE_PAGE = 2 << 20 };
    const size_t sizes[] = {100, HUGE_PAGE - 1000, HUGE_PAGE, 2 * HUGE_PAGE + 1};
    const size_t before = huge_mappings();
    for (size_t i = 0; i < sizeof(sizes) / sizeof(*sizes); i++) {
        struct memory memory;
        memory_init(&memory, NULL);
        char *block = memory_alloc_huge(&memory, sizes[i], 64, HENGE_MEMORY_RING);
        cr_assert(block != NULL && (uintptr_t)block % (i == 0 ? 64 : HUGE_PAGE) == 0);
        block[0] = block[sizes[i] - 1] = 1;
        cr_assert(memory.held_bytes[HENGE_MEMORY_RING] >= sizes[i]);
        memory_release_huge(&memory, block, sizes[i], HENGE_MEMORY_RING);
        cr_assert(memory.held_bytes[HENGE_MEMORY_RING] == 0 && huge_mappings() == before);
        memory_fail_after(&memory, 0);
        cr_assert_null(memory_alloc_huge(&memory, sizes[i], 64, HENGE_MEMORY_RING));
    }
}
