/* tests/unit/io/test_buffers.c - a pool in a flood and after it. */
#include "base/random.h"
#include "io/transport/buffers.h"
#include <criterion/criterion.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { COUNT = 4096 };

static struct memory memory;
static struct buffer_pool pool;
static struct buffer *out[COUNT];
static uint32_t out_count;
static uint64_t now_ns;

static void begin(void) {
    memory_init(&memory, NULL);
    cr_assert(buffer_pool_init(&pool, &memory, COUNT, 0));
    out_count = 0;
    now_ns = BUFFERS_TRIM_NS;
}

static void end(void) {
    buffer_pool_deinit(&pool, &memory);
}

static void take(uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        struct buffer *buffer = buffer_take(&pool);
        cr_assert(buffer);
        cr_assert_eq(buffer, &pool.buffers[buffer->index]);
        cr_assert_eq(buffer->packet, pool.area + (size_t)buffer->index * pool.stride);
        memset(buffer->packet, 1, PACKET_BYTES_MAX);
        out[out_count++] = buffer;
    }
}

static void give(uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        buffer_give(out[--out_count]);
    }
}

static void look(void) {
    buffer_pool_trim(&pool, now_ns += BUFFERS_TRIM_NS);
}

static size_t resident_pages(void) {
    static unsigned char pages[(size_t)COUNT * 2048 / 4096];
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    const size_t count = (size_t)COUNT * pool.stride / page;
    size_t resident = 0;
    cr_assert_eq(mincore(pool.area, count * page, pages), 0);
    for (size_t i = 0; i < count; i++) {
        resident += pages[i] & 1;
    }
    return resident;
}

Test(buffers, memory_is_returned_after_a_flood) {
    begin();
    take(COUNT);
    cr_assert_null(buffer_take(&pool));
    const size_t flooded = resident_pages();
    give(COUNT);
    look(); /* it was a flood until now */
    cr_assert_eq(resident_pages(), flooded);
    take(10);
    look();
    look();
    cr_assert_lt(resident_pages(), flooded / 10);
    take(COUNT - 10);
    cr_assert_null(buffer_take(&pool));
    give(COUNT);
    end();
}

Test(buffers, buffers_in_use_keep_their_memory_after_a_flood) {
    begin();
    take(COUNT);
    const size_t flooded = resident_pages();
    for (uint32_t i = 0; i < COUNT - 1; i++) {
        buffer_give(out[i]);
    }
    for (int i = 0; i < 5; i++) {
        look();
    }
    cr_assert_eq(resident_pages(), flooded);
    buffer_give(out[COUNT - 1]);
    look();
    look();
    cr_assert_lt(resident_pages(), flooded / 10);
    end();
}

Test(buffers, no_buffer_is_lost_or_handed_out_twice) {
    struct random random = random_of_seed(1);
    static bool is_lent[COUNT];
    begin();
    for (uint32_t turn = 0; turn < 20000; turn++) {
        const uint32_t most = turn / 1000 % 2 == 0 ? COUNT : 100; /* flood and calm */
        const uint32_t wanted = (uint32_t)random_below(&random, most + 1);
        while (out_count < wanted) {
            struct buffer *buffer = buffer_take(&pool);
            cr_assert(buffer && !is_lent[buffer->index]);
            is_lent[buffer->index] = true;
            out[out_count++] = buffer;
        }
        while (out_count > wanted) {
            const uint32_t at = (uint32_t)random_below(&random, out_count);
            is_lent[out[at]->index] = false;
            buffer_give(out[at]);
            out[at] = out[--out_count];
        }
        buffer_pool_trim(&pool, now_ns += BUFFERS_TRIM_NS / 10);
    }
    end();
}
