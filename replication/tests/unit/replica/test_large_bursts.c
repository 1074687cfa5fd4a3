/* Flow control for values that are large compared with a link's queue or a shard's memory. */
#include "tests/support/tier.h"
#include "replication/tests/unit/replica/members.h"
#include "replication/tests/unit/replica/traffic.h"

TestSuite(large_bursts, .init = replicas_begin, .fini = traffic_end);

static void expect_all_done(const struct client *client) {
    traffic_await(client);
    cr_expect(client->counts.done == client->counts.offered, "through m%u: %s", client->member,
              counts_text(&client->counts));
}

/* The queue of a link holds 16 MiB. */
Test(large_bursts, writes_that_wait_for_a_link_are_merged_once) {
    enum { PUTS = 32 };
    replicas.link_bytes_per_s = 125000000;
    traffic_form(3);
    traffic_set_disks(10, 0);
    struct client *writer = traffic_add((struct client){.kind = HENGE_OP_PUT, .value_bytes = MIB});
    traffic_burst(writer, PUTS);
    expect_all_done(writer);
    for (uint32_t i = 0; i < 3; i++) {
        const uint64_t merged_bytes = replicas.members[i].tables[0].merged_bytes;
        cr_expect(merged_bytes <= (uint64_t)PUTS * MIB, "m%u merges %u MiB", i,
                  (unsigned)(merged_bytes / MIB));
    }
}

/* The values together exceed twice the memory of a shard, and all loads could start before the
 * first one reveals its size. */
static void expect_asynchronous_reads_done(uint32_t member) {
    enum { KEYS = 160, VALUE_BYTES = 256 * KIB };
    replicas.options.value_bytes_max = VALUE_BYTES;
    replicas.options.memory_bytes_max = LEAST_MEMORY_BYTES;
    traffic_form(3);
    traffic_fill(0, KEYS, VALUE_BYTES);
    for (uint32_t i = 0; i < 3; i++) {
        replicas.members[i].tables[0].load_ms = 20;
    }
    struct client *reader = traffic_add((struct client){.member = member, .keys = KEYS});
    traffic_burst(reader, KEYS);
    expect_all_done(reader);
    cr_expect_eq(reader->counts.result_bytes, (uint64_t)KEYS * VALUE_BYTES);
    cr_expect(counts_p99_ms(&reader->counts) < 2000, "%s", counts_text(&reader->counts));
}

Test(large_bursts, local_reads_on_an_asynchronous_engine_succeed) {
    expect_asynchronous_reads_done(0);
}

Test(large_bursts, forwarded_reads_on_an_asynchronous_engine_succeed) {
    expect_asynchronous_reads_done(1);
}

/* One message cannot hold both results. */
Test(large_bursts, two_gets_of_a_huge_value_do_not_fail_the_put_behind_them, TIER_CI) {
    enum { VALUE_BYTES = 50 * MIB };
    replicas.options.value_bytes_max = 64 * MIB;
    traffic_form(3);
    traffic_fill(0, 1, VALUE_BYTES);
    struct client *reader = traffic_add((struct client){.member = 1, .keys = 1});
    struct client *writer =
        traffic_add((struct client){.member = 1, .kind = HENGE_OP_PUT, .value_bytes = 8});
    traffic_burst(reader, 2);
    traffic_burst(writer, 1);
    expect_all_done(reader);
    expect_all_done(writer);
    cr_expect_eq(reader->counts.result_bytes, 2 * (uint64_t)VALUE_BYTES);
}
