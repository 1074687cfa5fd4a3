/* Which operations a flow admits, given how fast it has completed the earlier ones. */
#include "replication/lib/replica/rules/flows.h"
#include <criterion/criterion.h>

enum { UNIT_BYTES = 1024, SPARE = 16, MANY = 1000 };
#define LIMIT_NS (100 * NS_PER_MS)

static struct budgets budgets;
static struct flows flows;
static uint64_t now_ns = 10 * NS_PER_S;

static void begin(void) {
    budgets_init(&budgets, 64 << 20, 0);
    flows_init(&flows, UNIT_BYTES, 1);
}

TestSuite(flows, .init = begin);

static struct charge charge_for(uint32_t flow) {
    return charge_of(BUDGET_SUBMITTED, flow, UNIT_BYTES);
}

static enum henge_status check(uint32_t flow, uint64_t delay_ns) {
    return flow_check(&flows, &budgets, now_ns, charge_for(flow), TIME_NEVER, delay_ns);
}

/* Offers a burst of operations, and returns how many were admitted. */
static uint32_t offer(uint32_t flow, uint32_t count, uint64_t delay_ns) {
    uint32_t admitted = 0;
    for (; admitted < count && check(flow, delay_ns) == HENGE_OK; admitted++) {
        (void)budget_take(&budgets, charge_for(flow));
    }
    return admitted;
}

/* Ends an operation in each millisecond. */
static void complete_in(uint32_t flow, uint32_t count, uint64_t latency_ns,
                        enum henge_status status) {
    for (uint32_t i = 0; i < count; i++) {
        struct charge charge = charge_for(flow);
        now_ns += NS_PER_MS;
        flow_note_end(&flows, &budgets, now_ns, charge, now_ns - latency_ns, status, true);
        budget_release(&budgets, &charge);
    }
}

static void complete(uint32_t count, uint64_t latency_ns, enum henge_status status) {
    complete_in(0, count, latency_ns, status);
}

/* For an operation of flow 0 with a timeout of a second. */
static uint64_t limit_ms(bool may_be_cancelled) {
    return flow_limit_ns(&flows, now_ns, charge_for(0), NS_PER_S, 0, may_be_cancelled) / NS_PER_MS;
}

Test(flows, a_backlog_is_no_standing_queue_while_some_operations_are_fast) {
    cr_assert_eq(offer(0, MANY, LIMIT_NS), MANY);
    complete(50, LIMIT_NS / 10, HENGE_OK);
    cr_expect_eq(check(0, LIMIT_NS), HENGE_OK);
}

Test(flows, a_queue_stands_once_the_fastest_operations_take_over_a_quarter_of_the_limit) {
    (void)offer(0, MANY, LIMIT_NS);
    complete(50, LIMIT_NS / 4 - NS_PER_MS, HENGE_OK);
    cr_expect_eq(check(0, LIMIT_NS), HENGE_OK);
    cr_expect_eq(check(0, LIMIT_NS - 5 * NS_PER_MS), HENGE_BUSY);
}

Test(flows, a_standing_queue_rejects_only_its_own_flow) {
    (void)offer(0, MANY, LIMIT_NS);
    complete(50, LIMIT_NS / 2, HENGE_OK);
    cr_expect_eq(check(0, LIMIT_NS), HENGE_BUSY);
    cr_expect_eq(check(0, TIME_NEVER), HENGE_OK);
    cr_expect_eq(check(1, LIMIT_NS), HENGE_OK);
}

Test(flows, a_flow_that_has_rejected_takes_only_what_it_completes_within_the_limit) {
    (void)offer(0, 200, LIMIT_NS);
    complete(50, LIMIT_NS / 2, HENGE_OK);
    cr_assert_eq(check(0, LIMIT_NS), HENGE_BUSY);
    complete(90, NS_PER_MS, HENGE_OK);
    const uint32_t outstanding = 60 + offer(0, MANY, LIMIT_NS);
    cr_expect(outstanding >= 100 + SPARE && outstanding <= 101 + SPARE, "%u", outstanding);
}

Test(flows, a_slow_flow_counts_the_work_of_the_whole_shard_for_a_while) {
    (void)offer(1, MANY, LIMIT_NS);
    (void)offer(0, 50, LIMIT_NS);
    complete(50, 2 * LIMIT_NS, HENGE_OK);
    cr_expect_eq(check(0, LIMIT_NS), HENGE_BUSY);
    now_ns += NS_PER_S;
    cr_expect_eq(check(0, LIMIT_NS), HENGE_OK);
}

Test(flows, slow_flows_are_probed_one_at_a_time) {
    (void)offer(2, MANY, LIMIT_NS);
    for (uint32_t flow = 0; flow < 2; flow++) {
        (void)offer(flow, 1, LIMIT_NS);
        complete_in(flow, 1, 2 * LIMIT_NS, HENGE_OK);
    }
    now_ns += NS_PER_S;
    cr_expect_eq(offer(0, MANY, LIMIT_NS), 1);
    cr_expect_eq(check(1, LIMIT_NS), HENGE_BUSY);
    complete(1, NS_PER_MS, HENGE_OK);
    cr_expect_eq(offer(1, MANY, LIMIT_NS), 1);
    now_ns += NS_PER_S;
    cr_expect_eq(offer(0, MANY, LIMIT_NS), MANY, "its probe was fast");
}

Test(flows, a_stuck_probe_delays_the_others_only_for_the_limit) {
    (void)offer(2, MANY, LIMIT_NS);
    for (uint32_t flow = 0; flow < 2; flow++) {
        (void)offer(flow, 1, LIMIT_NS);
        complete_in(flow, 1, 2 * LIMIT_NS, HENGE_OK);
    }
    now_ns += NS_PER_S;
    cr_assert_eq(offer(0, MANY, LIMIT_NS), 1);
    now_ns += LIMIT_NS;
    cr_expect_eq(check(0, LIMIT_NS), HENGE_BUSY, "it has a probe already");
    cr_expect_eq(check(1, LIMIT_NS), HENGE_OK);
}

/* Returns how many operations a shard takes if each is for another slow flow. */
static uint32_t offer_to_all(uint32_t count) {
    uint32_t admitted = 0;
    for (uint32_t flow = 0; flow < count; flow++) {
        admitted += offer(flow, 1, LIMIT_NS);
    }
    return admitted;
}

Test(flows, timeouts_take_the_spare_operations_away_and_successes_restore_them) {
    enum { FLOWS = 40 };
    cr_assert_eq(offer_to_all(FLOWS), FLOWS);
    now_ns += 100 * NS_PER_S;
    for (uint32_t flow = 0; flow < FLOWS; flow++) {
        complete_in(flow, 1, 100 * NS_PER_S, flow == 0 ? HENGE_OK : HENGE_TIMEOUT);
    }
    cr_expect_eq(offer_to_all(FLOWS), 1);
    complete(1, 100 * NS_PER_S, HENGE_OK);
    cr_expect_eq(offer_to_all(FLOWS), 2);
}

Test(flows, a_shared_timeout_applies_only_to_a_flow_that_knows_no_better) {
    const uint64_t submitted_ns = now_ns;
    (void)offer(0, 1, TIME_NEVER);
    complete(1, NS_PER_MS, HENGE_OK);
    now_ns += NS_PER_S;
    flow_share_timeout(&flows, now_ns, charge_for(0), submitted_ns);
    cr_expect_eq(limit_ms(false), TIME_NEVER / NS_PER_MS);
    now_ns += NS_PER_S;
    flow_share_timeout(&flows, now_ns, charge_for(0), now_ns - NS_PER_S);
    cr_expect_eq(limit_ms(false), 750);
}

Test(flows, a_timeout_sets_a_limit_that_rises_again) {
    cr_expect_eq(limit_ms(false), TIME_NEVER / NS_PER_MS);
    (void)offer(0, 1, TIME_NEVER);
    complete(1, NS_PER_S, HENGE_TIMEOUT);
    cr_expect_eq(limit_ms(false), 750);
    now_ns += 32 * NS_PER_S;
    cr_expect_eq(limit_ms(false), 1000);
}

Test(flows, lasting_cancellations_limit_only_the_callers_that_can_cancel) {
    for (int i = 0; i < 4; i++) {
        cr_expect_eq(limit_ms(true), TIME_NEVER / NS_PER_MS);
        (void)offer(0, 1, TIME_NEVER);
        now_ns += 200 * NS_PER_MS;
        flow_note_cancellation(&flows, now_ns, charge_for(0), now_ns - 200 * NS_PER_MS);
        flow_note_cancellation(&flows, now_ns, charge_for(0), now_ns - 200 * NS_PER_MS);
    }
    cr_expect_eq(limit_ms(true), 150);
    cr_expect_eq(limit_ms(false), TIME_NEVER / NS_PER_MS);
}

Test(flows, the_budget_bounds_a_flow_without_a_limit) {
    cr_expect_eq(offer(0, 100 * MANY, TIME_NEVER),
                 budgets.of[BUDGET_SUBMITTED].shared / UNIT_BYTES);
    cr_expect_eq(check(0, TIME_NEVER), HENGE_FULL);
}
