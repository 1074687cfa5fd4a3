/* The share that background work gets, given the latencies of reads and writes. */
#include "services/replica/plumbing/plumbing.h"

#include <criterion/criterion.h>

static struct henge_replica replica;
static struct henge_shard shard = {.replica = &replica, .now_ns = NS_PER_S};

/* A read and a write complete in each millisecond. */
static void run(uint64_t seconds, bool has_background_work, uint64_t read_ms, uint64_t write_ms) {
    for (uint64_t ms = 0; ms < seconds * 1000; ms++) {
        shard.now_ns += NS_PER_MS;
        shard.throttle.worked_ns = has_background_work ? shard.now_ns : shard.throttle.worked_ns;
        throttle_note(&shard, true, read_ms * NS_PER_MS);
        throttle_note(&shard, false, write_ms * NS_PER_MS);
    }
}

Test(throttle, delayed_reads_count_even_if_writes_are_slower_anyway) {
    tasks_init(&shard);
    run(2, false, 1, 20);
    run(6, true, 1, 20);
    cr_expect_eq(throttle_share(&shard), 1);
    run(1, true, 10, 29);
    cr_expect_lt(throttle_share(&shard), 0.1);
}
