/* replication/lib/replica/rules/flows.c - see flows.h.
 *
 * An operation is rejected if its expected latency exceeds the lowest of these limits:
 *
 * - its delay_ms_max
 * - three quarters of its timeout, once an operation of the flow has timed out
 * - three quarters of the time that callers wait, once they have cancelled most of the flow's
 *   operations for a while. This applies only to operations with a ticket_out, and only if callers
 *   wait for at least 100 ms, and twice the flow's lowest latency.
 *
 * The estimate applies only while even the flow's fastest operations take more than a quarter of
 * the limit. It also applies while the flow keeps rejecting, and once nothing has completed for a
 * fifth of the timeout.
 *
 * An operation without delay_ms_max is not rejected, but held in the submitting shard, and starts
 * once its flow has capacity. While new operations keep being held, only those that can still
 * finish in time compete for that capacity. The others fail as not executed, at their timeout or
 * when a newer operation on their key starts.
 *
 * The size of a read's result is unknown when it is submitted. So delay_ms_max does not bound large
 * reads that are mixed with many small ones, and they may time out as not executed. */
#include "replication/lib/replica/rules/flows.h"
#include "base/assert.h"
#include "base/inlining.h"
#include "base/min_max.h"
#include "replication/lib/mutant.h"

#define INTERVAL_NS (10 * NS_PER_MS) /* the shortest, unless the flow drains */
enum { DECAY = 8 };                  /* each interval replaces 1 / DECAY of the measured rate */
/* A flow may exceed its limit by this many small operations. That keeps measuring it, and makes the
 * flows that share a bottleneck converge on equal shares, as in FAST TCP (Wei et al., 2006). */
enum { SPARE_OPERATIONS = 16 };
/* The spare operations of many flows could add up to more than the cluster completes in time. So a
 * slow flow also counts the work of the whole shard, and a member's shards share this many. Even
 * those can be too many, so each timeout halves a shard's, and each success restores one. */
enum { MEMBER_SPARE_OPERATIONS = 64 };
/* Stuck flows could keep a slow one from being measured again. So it gets a probe after this many
 * times its latency. Many probes together would renew the overload, so the next one of the shard
 * waits until that has completed, or has exceeded the limit. */
enum { SLOW_LATENCIES = 4 };

/* A limit rises by this fraction of the time since the loss that caused it. */
enum { RISE_DIVISOR = 128 };
/* Cancellations are a loss after this many successive intervals in which most callers gave up. */
enum { FUTILE_INTERVALS = 4 };
#define PATIENCE_NS_MIN (100 * NS_PER_MS)

void flows_init(struct flows *flows, uint64_t unit_bytes, uint32_t shards) {
    *flows = (struct flows){.unit_bytes = unit_bytes,
                            .spare_operations = MEMBER_SPARE_OPERATIONS / shards,
                            .spare_operations_max = MEMBER_SPARE_OPERATIONS / shards};
}

static uint64_t since(uint64_t now_ns, uint64_t then_ns) {
    return now_ns - time_earlier(now_ns, then_ns);
}

/* Returns whether the flow would need longer than the limit for this much work. */
static bool exceeds(const struct flows *flows, uint64_t now_ns, const struct flow *flow,
                    uint64_t ahead, uint32_t spare_operations, uint64_t limit_ns) {
    const uint64_t spare = spare_operations * flows->unit_bytes;
    const uint64_t stalled_ns = since(now_ns, flow->progress_ns);
    /* A stall that exceeds the limit shows that the rate is out of date. */
    const uint64_t busy_ns = flow->busy_ns + (stalled_ns > limit_ns ? stalled_ns : 0);
    return ahead > spare &&
           (double)(ahead - spare) * (double)busy_ns > (double)limit_ns * (double)flow->work;
}

static uint64_t limit_after_loss(uint64_t now_ns, uint64_t loss_ns, uint64_t remaining_ns) {
    return loss_ns == 0 ? TIME_NEVER : remaining_ns / 4 * 3 + since(now_ns, loss_ns) / RISE_DIVISOR;
}

uint64_t flow_limit_ns(const struct flows *flows, uint64_t now_ns, struct charge charge,
                       uint64_t timeout_ns, uint64_t waited_ns, bool may_be_cancelled) {
    const struct flow *flow = &flows->of[charge.user];
    const uint64_t limit_ns =
        limit_after_loss(now_ns, flow->timed_out_ns, since(timeout_ns, waited_ns));
    /* No limit could satisfy callers who wait for hardly longer than an idle flow takes. */
    if (!may_be_cancelled || flow->patience_ns < 2 * flow->lowest_latency_ns ||
        MUTANT(CANCELLATIONS_IGNORED)) {
        return limit_ns;
    }
    return min_of(limit_ns, limit_after_loss(now_ns, flow->impatient_ns,
                                             since(flow->patience_ns, waited_ns)));
}

/* The work that was submitted since the last poll. Under a light load, the measured rate is only
 * the offered one, so such a burst is accepted whole. */
static uint64_t burst_of(const struct flow *flow, uint64_t outstanding) {
    return outstanding - min_of(outstanding, flow->before_burst);
}

/* One fast sync does not end an overload. Admitting everything after it would make the next one
 * exceed the timeout, so a flow that has rejected an operation keeps its limit for a while. */
static bool is_shedding(const struct flow *flow, uint64_t now_ns, uint64_t limit_ns) {
    return now_ns < flow->shed_until_ns && limit_ns / 2 < flow->shed_limit_ns;
}

static enum henge_status shed(struct flow *flow, uint64_t now_ns, uint64_t limit_ns) {
    if (now_ns >= flow->shed_until_ns || limit_ns >= flow->shed_limit_ns) {
        flow->shed_limit_ns = MUTANT(SHEDDING_FORGOTTEN) ? 0 : limit_ns;
        flow->shed_until_ns = now_ns + limit_ns;
    }
    return HENGE_BUSY;
}

/* `latency_ns` is what even the flow's fastest operations take. */
static bool is_flow_over(const struct flows *flows, uint64_t now_ns, const struct flow *flow,
                         uint64_t outstanding, uint64_t latency_ns, uint64_t limit_ns) {
    if (is_shedding(flow, now_ns, limit_ns)) {
        return exceeds(flows, now_ns, flow, outstanding, SPARE_OPERATIONS, limit_ns);
    }
    return latency_ns > limit_ns / 4 &&
           exceeds(flows, now_ns, flow, outstanding - burst_of(flow, outstanding), SPARE_OPERATIONS,
                   limit_ns);
}

/* Returns the outstanding work of this flow and of those with which it competes. */
static uint64_t shard_work(const struct flows *flows, const struct budgets *budgets,
                           const struct flow *flow) {
    const struct charge waiting = flow_without_quorum(0);
    return budgets->of[BUDGET_SUBMITTED].used -
           (flow != &flows->of[waiting.user] ? budget_held(budgets, waiting) : 0);
}

/* Applies to a flow that has recently exceeded the limit, even if it has drained since. */
static bool is_shard_over(const struct flows *flows, const struct budgets *budgets, uint64_t now_ns,
                          const struct flow *flow, uint64_t outstanding, uint64_t limit_ns) {
    if (flow->last_latency_ns <= limit_ns || MUTANT(FLOWS_NOT_SUMMED)) {
        return false;
    }
    const uint64_t burst = is_shedding(flow, now_ns, limit_ns) ? 0 : burst_of(flow, outstanding);
    return exceeds(flows, now_ns, &flows->all, shard_work(flows, budgets, flow) - burst,
                   flows->spare_operations, limit_ns);
}

/* A flow that has work outstanding will be measured anyway. */
static bool may_probe(const struct flows *flows, uint64_t now_ns, const struct flow *flow,
                      uint64_t outstanding) {
    return outstanding == 0 && now_ns >= flows->next_probe_ns &&
           since(now_ns, flow->measured_ns) >= SLOW_LATENCIES * flow->last_latency_ns;
}

static void admit(struct flow *flow, uint64_t now_ns, uint64_t outstanding) {
    if (outstanding == 0) { /* idle time says nothing about the rate */
        flow->interval = (struct interval){.began_ns = now_ns};
        flow->latency_ns = 0;
        flow->progress_ns = now_ns;
    }
    flow->interval.admitted++;
}

/* Returns HENGE_OK or HENGE_BUSY. */
SLOW_PATH static enum henge_status check_limits(struct flows *flows, const struct budgets *budgets,
                                                uint64_t now_ns, struct charge charge,
                                                uint64_t limit_ns, uint64_t delay_ns) {
    struct flow *flow = &flows->of[charge.user];
    const uint64_t outstanding = budget_held(budgets, charge);
    const bool misses_delay =
        delay_ns < limit_ns && is_shard_over(flows, budgets, now_ns, flow, outstanding, delay_ns);
    const bool misses_limit =
        is_shard_over(flows, budgets, now_ns, flow, outstanding, limit_ns / 2);
    const bool is_probe =
        (misses_delay || misses_limit) && may_probe(flows, now_ns, flow, outstanding);
    if ((misses_delay && !is_probe) ||
        (delay_ns < limit_ns &&
         is_flow_over(flows, now_ns, flow, outstanding, flow->latency_ns, delay_ns))) {
        return shed(flow, now_ns, delay_ns);
    }
    /* A flow that completes nothing may be waiting for one long sync, behind which any amount of
     * work could pile up. It may also be waiting for a failover, so that counts only here. */
    const uint64_t stalled_ns = outstanding > 0 ? since(now_ns, flow->progress_ns) : 0;
    if ((misses_limit && !is_probe) ||
        is_flow_over(flows, now_ns, flow, outstanding, max_of(flow->latency_ns, stalled_ns),
                     limit_ns)) {
        return shed(flow, now_ns, limit_ns);
    }
    if (is_probe) {
        flows->next_probe_ns = now_ns + min_of(delay_ns, limit_ns);
        flows->probed_user = charge.user;
    }
    return HENGE_OK;
}

enum henge_status flow_check(struct flows *flows, const struct budgets *budgets, uint64_t now_ns,
                             struct charge charge, uint64_t limit_ns, uint64_t delay_ns) {
    struct flow *flow = &flows->of[charge.user];
    const uint64_t outstanding = budget_held(budgets, charge);
    if (flow->burst_ns != now_ns) {
        flow->burst_ns = now_ns;
        flow->before_burst = outstanding;
    }
    if (min_of(limit_ns, delay_ns) != TIME_NEVER &&
        check_limits(flows, budgets, now_ns, charge, limit_ns, delay_ns) != HENGE_OK) {
        return HENGE_BUSY;
    }
    if (!budget_admits(budgets, charge)) {
        return HENGE_FULL;
    }
    admit(flow, now_ns, outstanding);
    admit(&flows->all, now_ns, shard_work(flows, budgets, flow));
    return HENGE_OK;
}

/* --- Measuring --- */

SLOW_PATH static void interval_end(struct flow *flow, uint64_t now_ns) {
    const struct interval *interval = &flow->interval;
    if (interval->done_ns != 0) {
        flow->latency_ns = interval->done_ns;
        if (flow->lowest_latency_ns == 0 || interval->done_ns < flow->lowest_latency_ns) {
            flow->lowest_latency_ns = interval->done_ns;
        }
        flow->work -= flow->work / DECAY;
        flow->busy_ns -= flow->busy_ns / DECAY;
    } else { /* an operation that has failed would have taken at least that long */
        flow->latency_ns = max_of(flow->latency_ns, interval->failed_ns);
    }
    flow->last_latency_ns = flow->latency_ns;
    flow->measured_ns = now_ns;
    if (interval->cancelled <= interval->admitted / 2) {
        flow->futile_intervals = interval->admitted > 0 ? 0 : flow->futile_intervals;
    } else if (++flow->futile_intervals >= FUTILE_INTERVALS) {
        flow->patience_ns = interval->waited_ns / interval->cancelled;
        flow->impatient_ns = now_ns;
    }
    flow->interval = (struct interval){.began_ns = now_ns};
}

/* The sample joins the next interval, so that operations which complete together count together. */
static void sample(struct flow *flow, uint64_t now_ns, uint64_t latency_ns, bool is_done) {
    struct interval *interval = &flow->interval;
    if (since(now_ns, interval->began_ns) >= INTERVAL_NS &&
        (interval->done_ns != 0 || interval->failed_ns != 0)) {
        interval_end(flow, now_ns);
    }
    uint64_t *lowest_ns = is_done ? &interval->done_ns : &interval->failed_ns;
    if (*lowest_ns == 0 || latency_ns < *lowest_ns) {
        *lowest_ns = latency_ns + 1;
    }
}

static void note_end(struct flow *flow, uint64_t now_ns, uint64_t submitted_ns, uint64_t work,
                     enum henge_status status, bool is_last) {
    sample(flow, now_ns, since(now_ns, submitted_ns), status == HENGE_OK);
    if (status != HENGE_TIMEOUT) {
        flow->work += work;
        flow->busy_ns += since(now_ns, flow->progress_ns);
        flow->progress_ns = now_ns;
    }
    if (is_last) {
        interval_end(flow, now_ns);
    }
}

HOT_PATH void flow_note_end(struct flows *flows, const struct budgets *budgets, uint64_t now_ns,
                            struct charge charge, uint64_t submitted_ns, enum henge_status status,
                            bool had_whole_timeout) {
    struct flow *flow = &flows->of[charge.user];
    ASSERT(budget_held(budgets, charge) >= charge.bytes);
    if (status == HENGE_TIMEOUT && had_whole_timeout) {
        flow->timed_out_ns = now_ns;
        flows->spare_operations /= 2;
    } else if (status == HENGE_OK && flows->spare_operations < flows->spare_operations_max) {
        flows->spare_operations++;
    }
    if (flows->probed_user == charge.user) {
        flows->next_probe_ns = 0;
    }
    note_end(flow, now_ns, submitted_ns, charge.bytes, status,
             budget_held(budgets, charge) == charge.bytes);
    note_end(&flows->all, now_ns, submitted_ns, charge.bytes, status,
             shard_work(flows, budgets, flow) == charge.bytes);
}

void flow_share_timeout(struct flows *flows, uint64_t now_ns, struct charge charge,
                        uint64_t submitted_ns) {
    struct flow *flow = &flows->of[charge.user];
    if (flow->measured_ns < submitted_ns) {
        flow->timed_out_ns = flow->measured_ns = now_ns;
        flow->last_latency_ns = since(now_ns, submitted_ns);
    }
}

void flow_note_cancellation(struct flows *flows, uint64_t now_ns, struct charge charge,
                            uint64_t submitted_ns) {
    struct flow *flow = &flows->of[charge.user];
    const uint64_t waited_ns = since(now_ns, submitted_ns);
    if (waited_ns >= PATIENCE_NS_MIN) { /* otherwise the caller has not given up on the queue */
        sample(flow, now_ns, waited_ns, false);
        flow->interval.cancelled++;
        flow->interval.waited_ns += waited_ns;
    }
}
