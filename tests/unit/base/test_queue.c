/* tests/unit/base/test_queue.c - order, limits and wrap-around in one thread. For two threads see
 * tests/stress. */
#include "base/queue.h"
#include "base/random.h"
#include <criterion/criterion.h>
#include <sys/mman.h>
#include <unistd.h>
#include <string.h>

static void fill_element(uint8_t *element, uint32_t bytes, uint64_t number) {
    for (uint32_t i = 0; i < bytes; i++) {
        element[i] = (uint8_t)(number * 31 + i);
    }
}

static void check_queue(uint32_t capacity, uint32_t element_bytes) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct queue *queue = queue_create(&memory, capacity, element_bytes);
    cr_assert_not_null(queue);
    uint8_t element[64], expected[64];
    uint64_t pushed = 0, popped = 0;
    struct random random = random_of_seed(capacity * 100 + element_bytes);
    for (int step = 0; step < 5000; step++) {
        uint64_t waiting = pushed - popped;
        cr_assert_eq(queue_count(queue), waiting);
        cr_assert_eq(queue_free_slots(queue), capacity - 1 - waiting);
        const uint32_t index = (uint32_t)random_below(&random, waiting + 1);
        cr_assert_eq(queue_peek(queue, index, element), index < waiting);
        fill_element(expected, element_bytes, popped + index);
        cr_assert(index == waiting || memcmp(element, expected, element_bytes) == 0);
        if (random_below(&random, 2) == 0) {
            fill_element(element, element_bytes, pushed);
            bool is_pushed = queue_push(queue, element);
            cr_assert_eq(is_pushed, waiting < capacity - 1);
            pushed += is_pushed;
        } else {
            bool is_popped = queue_pop(queue, element);
            cr_assert_eq(is_popped, waiting > 0);
            if (is_popped) {
                fill_element(expected, element_bytes, popped);
                cr_assert_arr_eq(element, expected, element_bytes);
                popped++;
            }
        }
    }
    cr_assert_gt(pushed, 2 * capacity, "the queue did not wrap around");
    queue_destroy(queue);
    cr_assert_eq(memory.held_bytes[HENGE_MEMORY_CORE], 0);
}

Test(queue, keeps_order_and_contents_when_it_wraps_around) {
    uint32_t capacities[] = {4, 8, 64};
    uint32_t sizes[] = {1, 4, 8, 24, 40, 64};
    for (size_t i = 0; i < sizeof(capacities) / sizeof(capacities[0]); i++) {
        for (size_t j = 0; j < sizeof(sizes) / sizeof(sizes[0]); j++) {
            check_queue(capacities[i], sizes[j]);
        }
    }
}

Test(queue, create_fails_without_memory) {
    struct memory memory;
    memory_init(&memory, NULL);
    memory_fail_after(&memory, 0);
    cr_assert_null(queue_create(&memory, 8, 8));
    queue_destroy(NULL);
}

enum { LARGE_CAPACITY = 1 << 17, LARGE_BYTES = LARGE_CAPACITY * sizeof(uint64_t) };

/* Of the whole pages that surely hold slots only. */
static size_t resident_pages(struct queue *queue) {
    static unsigned char pages[LARGE_BYTES / 4096];
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    const size_t count = LARGE_BYTES / page - 2;
    size_t resident = 0;
    cr_assert_eq(mincore((char *)queue + 2 * page - (uintptr_t)queue % page, count * page, pages),
                 0);
    for (size_t i = 0; i < count; i++) {
        resident += pages[i] & 1;
    }
    return resident;
}

Test(queue, tidy_returns_the_pages_of_an_empty_queue_only) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct queue *queue = queue_create(&memory, LARGE_CAPACITY, sizeof(uint64_t));
    cr_assert_not_null(queue);
    for (int round = 0; round < 2; round++) {
        for (uint64_t number = 1; number < LARGE_CAPACITY; number++) {
            (void)queue_push(queue, &number);
        }
        uint64_t intact = 0;
        for (uint64_t number = 1; number < LARGE_CAPACITY; number++) {
            uint64_t element = 0;
            queue_trim(queue);
            intact += queue_pop(queue, &element) && element == number;
        }
        cr_assert_eq(intact, LARGE_CAPACITY - 1);
        cr_assert_gt(resident_pages(queue), 0);
        queue_trim(queue);
        cr_assert_eq(resident_pages(queue), 0);
    }
    queue_destroy(queue);
}
