/* Flow control under a sustained load: batching, admission, and recovery from a fault. */
#include "replication/lib/replica/state/fence.h"
#include "tests/support/tier.h"
#include "replication/tests/unit/replica/members.h"
#include "replication/tests/unit/replica/traffic.h"

TestSuite(flow, .init = replicas_begin, .fini = traffic_end);

/* Every member stores every value, so the disks limit a cluster of three to 300 puts a second. */
enum { VALUE_BYTES = 16000, DISK_BYTES_PER_MS = 4800, CAPACITY_PER_S = 300 };

static void expect_no_failure(struct counts counts) {
    cr_expect(counts_failed(&counts) == 0 && counts.done >= counts.offered * 95 / 100, "%s",
              counts_text(&counts));
}

/* --- One busy key --- */

static void add_clients_of_one_key(struct client client) {
    client.keys = 1;
    client.kind = HENGE_OP_GET;
    (void)traffic_add(client);
    client.kind = HENGE_OP_PUT;
    client.value_bytes = 8;
    (void)traffic_add(client);
}

Test(flow, operations_with_different_timeouts_share_batches) {
    traffic_form(3);
    traffic_set_disks(20, 0);
    for (uint32_t member = 0; member < 2; member++) {
        add_clients_of_one_key((struct client){
            .member = member, .per_s = 300, .timeouts_ms = {10000, 300, 3000, 1000}});
    }
    const struct counts counts = traffic_measure(4000);
    expect_no_failure(counts);
    cr_expect(counts_p99_ms(&counts) <= 150, "%s", counts_text(&counts));
    cr_expect_leq(replicas_stats(0).write_rounds, counts.done / 10);
}

/* The primary's thread blocks for long enough to be replaced, and then it returns. */
static void expect_recovery_from_a_failover(void) {
    traffic_set_disks(10, 0);
    expect_no_failure(traffic_measure(1000));
    const uint64_t epoch = status_of(1).epoch;
    replicas.members[0].is_blocked = true;
    TRAFFIC_AWAIT(status_of(1).epoch > epoch);
    traffic_run(1000);
    replicas.members[0].is_blocked = false;
    TRAFFIC_AWAIT(status_of(0).epoch > epoch && replicas_are_settled());
    traffic_run(1000);
    expect_no_failure(traffic_measure(2000));
}

Test(flow, a_busy_key_recovers_from_a_failover) {
    traffic_form(4); /* members 0 and 3 share a zone, so they share no key */
    add_clients_of_one_key((struct client){.member = 3, .per_s = 300, .timeouts_ms = {300}});
    expect_recovery_from_a_failover();
}

Test(flow, a_busy_key_with_several_senders_recovers_from_a_failover) {
    traffic_form(4);
    for (uint32_t member = 1; member < 4; member++) {
        add_clients_of_one_key(
            (struct client){.member = member, .per_s = 100, .timeouts_ms = {200 + 100 * member}});
    }
    expect_recovery_from_a_failover();
}

Test(flow, patient_operations_wait_out_an_outage_in_which_others_time_out) {
    traffic_form(3);
    traffic_set_disks(10, 0);
    struct client client = {.member = 1, .kind = HENGE_OP_PUT, .value_bytes = 8, .per_s = 200};
    const struct client *patient = traffic_add(client);
    client.timeouts_ms[0] = 300;
    const struct client *impatient = traffic_add(client);
    traffic_run(1000);
    replicas.members[0].is_blocked = true;
    traffic_run(1500);
    replicas.members[0].is_blocked = false;
    traffic_run(1000);
    cr_expect_gt(counts_failed(&impatient->counts), 0);
    expect_no_failure(patient->counts);
}

/* --- Overload --- */

/* Each member submits puts for each primary. */
static void add_writers(uint32_t per_s, struct client client) {
    client.kind = HENGE_OP_PUT;
    client.value_bytes = client.value_bytes != 0 ? client.value_bytes : VALUE_BYTES;
    client.per_s = per_s / 9;
    for (uint32_t i = 0; i < 9; i++) {
        client.member = i / 3;
        client.primary = i % 3;
        client.submitted = client.member * 340; /* so that their writes cannot be combined */
        (void)traffic_add(client);
    }
}

static void expect_recovery_from_a_slowdown(uint32_t per_s, struct client client) {
    traffic_form(3);
    traffic_set_disks(0, DISK_BYTES_PER_MS);
    add_writers(per_s, client);
    expect_no_failure(traffic_measure(2000));
    traffic_set_disks(0, DISK_BYTES_PER_MS / 20);
    struct counts counts = traffic_measure(6000);
    cr_assert(counts.done < counts.offered / 2, "%s", counts_text(&counts));
    traffic_set_disks(0, DISK_BYTES_PER_MS);
    /* A sync that has begun keeps its duration, so the fault ends with the last of them. */
    uint64_t ended_ms = replicas.now_ms;
    for (uint32_t i = 0; i < 3; i++) {
        const uint64_t due_ms = replicas.members[i].tables[0].sync_due_ms;
        ended_ms = due_ms > ended_ms ? due_ms : ended_ms;
    }
    traffic_run((uint32_t)(ended_ms - replicas.now_ms) + 5000);
    counts = traffic_measure(3000);
    cr_expect(counts.done >= counts.offered * 95 / 100, "%s", counts_text(&counts));
}

Test(flow, a_retry_storm_of_clients_that_cancel_ends) {
    expect_recovery_from_a_slowdown(CAPACITY_PER_S / 3,
                                    (struct client){.patience_ms = 1000, .retries = 5});
}

Test(flow, a_retry_storm_with_mixed_timeouts_ends, TIER_CI) {
    expect_recovery_from_a_slowdown(
        CAPACITY_PER_S * 7 / 10, (struct client){.timeouts_ms = {1000, 3000, 500}, .retries = 5});
}

static struct counts measure_overload(struct client client) {
    traffic_form(3);
    traffic_set_disks(0, DISK_BYTES_PER_MS);
    const uint64_t epoch = status_of(0).epoch;
    add_writers(5 * CAPACITY_PER_S, client);
    traffic_run(10000); /* without a delay limit, the first operations time out */
    const struct counts counts = traffic_measure(10000);
    cr_expect(counts.done >= 10 * CAPACITY_PER_S * 85 / 100, "%s", counts_text(&counts));
    cr_expect_eq(status_of(0).epoch, epoch, "a member was marked down");
    return counts;
}

Test(flow, a_delay_limit_keeps_latency_and_throughput_at_five_times_the_capacity) {
    const struct counts counts = measure_overload((struct client){.delay_ms_max = 100});
    cr_expect(counts_p99_ms(&counts) < 250 && counts_failed(&counts) == counts.busy, "%s",
              counts_text(&counts));
}

Test(flow, overload_without_a_delay_limit_is_held_back_before_it_starts, TIER_CI) {
    const struct counts counts = measure_overload((struct client){.timeouts_ms = {2000}});
    cr_expect(counts.in_doubt <= counts.done / 20 && counts.full + counts.busy == 0, "%s",
              counts_text(&counts));
}

/* Its old held operations must neither block the newer ones, nor join them and expire in flight. */
Test(flow, a_busy_key_gets_its_share_of_an_overloaded_flow, TIER_CI) {
    traffic_form(3);
    traffic_set_disks(0, DISK_BYTES_PER_MS);
    add_writers(2 * CAPACITY_PER_S, (struct client){.timeouts_ms = {2000}});
    traffic_run(5000);
    const struct client *busy = traffic_add((struct client){
        .kind = HENGE_OP_PUT, .keys = 1, .value_bytes = 8, .per_s = 100, .timeouts_ms = {2000}});
    traffic_run(15000);
    const struct counts counts = busy->counts;
    cr_expect(counts.done >= counts.offered / 5 && counts.in_doubt <= counts.done / 5, "%s",
              counts_text(&counts));
}

static struct counts measure_overload_from_many_flows(struct client client) {
    enum { SHARDS = 16 };
    traffic_form_with_shards(3, (uint32_t[REPLICAS_MEMBERS]){SHARDS, SHARDS, SHARDS});
    for (uint32_t i = 0; i < 3 * SHARDS; i++) {
        replicas.members[i / SHARDS].tables[i % SHARDS].bytes_per_ms = DISK_BYTES_PER_MS / SHARDS;
    }
    add_writers(5 * CAPACITY_PER_S, client);
    traffic_run(5000);
    return traffic_measure(5000);
}

/* The spare operations of the flows to 48 shards exceed what the disks take within the timeout.
 * That is only seven writes per disk, so even a random burst makes some of them time out. */
Test(flow, overload_from_many_flows_does_not_collapse, TIER_CI) {
    const struct counts counts =
        measure_overload_from_many_flows((struct client){.timeouts_ms = {400}});
    cr_expect(counts.done >= 5 * CAPACITY_PER_S / 4, "%s", counts_text(&counts));
}

/* Here the timeout is far away. */
Test(flow, a_delay_limit_also_bounds_the_sum_of_many_flows, TIER_LONG) {
    (void)measure_overload_from_many_flows((struct client){.delay_ms_max = 100});
    traffic_run(3000); /* the flows took everything until they had been measured */
    const struct counts counts = traffic_measure(5000);
    cr_expect(counts.done >= 5 * CAPACITY_PER_S * 2 / 5 && counts_p99_ms(&counts) < 2500, "%s",
              counts_text(&counts));
}

Test(flow, operations_that_are_cancelled_immediately_do_not_hide_an_overload, TIER_LONG) {
    for (uint32_t i = 0; i < 9; i++) {
        (void)traffic_add((struct client){.member = i / 3,
                                          .primary = i % 3,
                                          .kind = HENGE_OP_PUT,
                                          .value_bytes = 8,
                                          .per_s = 20,
                                          .patience_ms = 1});
    }
    (void)measure_overload((struct client){.timeouts_ms = {2000}});
}

Test(flow, a_burst_is_accepted_whole_after_a_light_load) {
    traffic_form(3);
    traffic_set_disks(40, 0);
    struct client *client = traffic_add((struct client){
        .member = 1, .kind = HENGE_OP_PUT, .value_bytes = 8, .per_s = 100, .delay_ms_max = 150});
    traffic_run(1000);
    client->per_s = 0;
    traffic_burst(client, 1000);
    traffic_await(client);
    expect_no_failure(client->counts);
}

/* Its latency is close to its timeout, so holding any of its operations back would fail them. */
Test(flow, a_bulk_loader_is_not_held_back_while_it_succeeds) {
    traffic_form(3);
    traffic_set_disks(800, 0);
    struct client *loader =
        traffic_add((struct client){.kind = HENGE_OP_PUT, .value_bytes = 8, .timeouts_ms = {2000}});
    for (uint32_t ms = 0; ms < 8000; ms += 10) {
        traffic_burst(loader, 500 - loader->in_flight < 50 ? 500 - loader->in_flight : 50);
        traffic_run(10);
    }
    traffic_await(loader);
    expect_no_failure(loader->counts);
}

/* The default timeout allows a queue whose sync would take longer than topology.stall_ms. */
Test(flow, an_engine_that_is_overloaded_with_writes_does_not_look_hung, TIER_LONG) {
    traffic_form(3);
    traffic_set_disks(0, DISK_BYTES_PER_MS);
    const uint64_t epoch = status_of(0).epoch;
    add_writers(3 * CAPACITY_PER_S, (struct client){0});
    traffic_run(14000);
    cr_expect_eq(status_of(0).epoch, epoch, "a member was marked down");
}

/* The backlog was admitted under the old epoch, and takes longer than topology.stall_ms. */
Test(flow, a_backlog_of_writes_does_not_delay_a_new_epoch) {
    traffic_form(4); /* members 0 and 3 share a zone, so they share no key */
    traffic_set_disks(0, DISK_BYTES_PER_MS / 4);
    struct client *client = traffic_add((struct client){
        .primary = 1, .kind = HENGE_OP_PUT, .value_bytes = VALUE_BYTES, .timeouts_ms = {30000}});
    traffic_burst(client, 250);
    traffic_await(client);
    traffic_burst(client, 1000);
    traffic_run(500);
    (void)traffic_add((struct client){.primary = 3, .kind = HENGE_OP_PUT, .member = 1, .per_s = 5});
    replicas.members[3].is_blocked = true;
    TRAFFIC_AWAIT(status_of(1).down > 0);
    const uint64_t epoch = status_of(1).epoch;
    traffic_run(2800);
    cr_expect_geq(fence_ready_epoch(henge_replica_shard(replicas.members[1].replica, 0)), epoch);
    cr_expect_gt(client->in_flight, 0);
}

Test(flow, cancellations_do_not_prolong_a_slowdown) {
    traffic_form(3);
    traffic_set_disks(200, 0);
    (void)traffic_add((struct client){.kind = HENGE_OP_PUT, .per_s = 300, .patience_ms = 500});
    traffic_run(1000);
    traffic_set_disks(600, 0);
    traffic_run(3000);
    traffic_set_disks(200, 0);
    traffic_run(3000);
    const struct counts counts = traffic_measure(3000);
    cr_expect(counts.done >= counts.offered * 95 / 100, "%s", counts_text(&counts));
}

Test(flow, impatient_callers_do_not_starve_patient_ones) {
    traffic_form(3);
    traffic_set_disks(100, 0);
    struct client client = {.kind = HENGE_OP_PUT, .per_s = 200, .patience_ms = 60000};
    const struct client *patient = traffic_add(client);
    client.per_s = 600;
    client.patience_ms = 100;
    client.submitted = 500; /* other keys */
    (void)traffic_add(client);
    traffic_run(8000);
    expect_no_failure(patient->counts);
}

/* Their timeout alone would allow a queue in which every result comes too late. Some do anyway,
 * because a flow's limit rises again until they give up. */
Test(flow, overload_by_clients_that_cancel_keeps_the_queue_within_their_patience, TIER_CI) {
    traffic_form(3);
    traffic_set_disks(0, DISK_BYTES_PER_MS);
    add_writers(2 * CAPACITY_PER_S, (struct client){.patience_ms = 1000});
    traffic_run(8000);
    const struct counts counts = traffic_measure(12000);
    cr_expect(counts.done >= 12 * CAPACITY_PER_S / 2, "%s", counts_text(&counts));
}

/* The queue is longer than topology.stall_ms, so it must not form inside the engine. */
Test(flow, an_engine_that_is_overloaded_with_reads_does_not_look_hung) {
    enum { KEYS = 1024, READS_PER_S = 100 };
    traffic_form(3);
    traffic_fill(0, KEYS, 8);
    const uint64_t epoch = status_of(1).epoch;
    replicas.members[0].tables[0].load_ms = 1000 / READS_PER_S;
    replicas.members[0].tables[0].loads_in_turn = true;
    (void)traffic_add((struct client){.member = 1, .keys = KEYS, .per_s = 3 * READS_PER_S});
    (void)traffic_add((struct client){.primary = 1, .kind = HENGE_OP_PUT, .per_s = 2});
    const struct counts counts = traffic_measure(12000);
    cr_expect(counts.done >= 12 * READS_PER_S * 85 / 100, "%s", counts_text(&counts));
    cr_expect_eq(status_of(1).epoch, epoch, "a member was marked down");
}

/* An engine that takes long for each load, but runs any number of them concurrently. */
Test(flow, a_slow_engine_gets_as_many_loads_as_it_can_overlap) {
    traffic_form(3);
    traffic_fill(0, 1024, 8);
    replicas.members[0].tables[0].load_ms = 50;
    (void)traffic_add((struct client){.per_s = 2000});
    traffic_run(2000);
    const struct counts counts = traffic_measure(1000);
    expect_no_failure(counts);
    cr_expect_leq(counts_p99_ms(&counts), 100);
}

/* Slow syncs that cover any number of writes add latency, but no queue builds up. */
Test(flow, a_delay_limit_below_the_base_latency_keeps_the_throughput) {
    traffic_form(3);
    traffic_set_disks(100, 0);
    add_writers(900, (struct client){.value_bytes = 8, .delay_ms_max = 20});
    traffic_run(2000);
    const struct counts counts = traffic_measure(3000);
    cr_expect(counts.done >= counts.offered * 85 / 100, "%s", counts_text(&counts));
}
