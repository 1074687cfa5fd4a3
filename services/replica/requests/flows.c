/* services/replica/requests/flows.c - see flows.h. */
#include "services/replica/requests/flows.h"
#include "core/runtime/runtime_internal.h"

#define INTERVAL_NS (10 * NS_PER_MS) /* the shortest, unless the flow drains */
enum { DECAY = 8 };                  /* each interval replaces 1 / DECAY of the measured rate */
/* A flow may exceed its limit by this many small operations. That keeps measuring it, and makes the
 * flows that share a bottleneck converge on equal shares, as in FAST TCP (Wei et al., 2006). */
enum { SPARE_OPERATIONS = 16 };

/* Callers that give up before their timeout would otherwise keep the queue just long enough for
 * every result to come too late. After this many successive intervals in which most of them did,
 * the time that they waited takes the place of the timeout. */
enum { FUTILE_INTERVALS = 4 };
#define PATIENCE_NS_MIN (100 * NS_PER_MS)
#define PATIENCE_VALID_NS (5 * NS_PER_S)

/* The least that an operation is charged, which limits their number. */
static uint64_t unit_bytes(const struct henge_shard *shard) {
    return shard->budgets.of[BUDGET_SUBMITTED].shared / OPERATIONS_MAX;
}

struct charge flow_charge(struct henge_shard *shard, uint64_t hash, bool may_write, size_t bytes) {
    const uint32_t slot =
        shard->view != NULL ? henge_view_primary(shard->view, hash, NULL) : HENGE_NO_SLOT;
    const uint32_t index =
        slot != HENGE_NO_SLOT ? lane_index(hash, peer_at(shard, slot)->shards) : 0;
    return charge_of_class(BUDGET_SUBMITTED, link_id(slot, index),
                           !may_write            ? WORK_READ
                           : bytes < LARGE_BYTES ? WORK_SMALL
                                                 : WORK_LARGE,
                           time_later(bytes, unit_bytes(shard)));
}

static uint64_t since(uint64_t now_ns, uint64_t then_ns) {
    return now_ns - time_earlier(now_ns, then_ns);
}

/* A flow that completes nothing may be waiting for one long sync, behind which any amount of work
 * could pile up. It may also be waiting for a failover, so that counts only toward the timeout. */
static bool is_standing(const struct flow *flow, uint64_t stalled_ns, uint64_t limit_ns,
                        bool is_timeout) {
    return time_later(flow->latency_ns, is_timeout ? stalled_ns : 0) > limit_ns / 4;
}

/* One fast sync does not end an overload. Admitting everything after it would make the next one
 * outlast the timeout, so a flow that has rejected an operation keeps its limit for a while. */
static bool sheds(struct flow *flow, uint64_t now_ns, uint64_t outstanding, uint64_t spare,
                  uint64_t limit_ns, bool is_timeout) {
    const bool is_shedding = now_ns < flow->shed_until_ns && limit_ns <= flow->shed_limit_ns;
    const uint64_t stalled_ns = since(now_ns, flow->progress_ns);
    /* Under a light load, the measured rate is only the offered one, so a burst is taken whole. */
    const uint64_t ahead =
        is_shedding ? outstanding : time_earlier(outstanding, flow->before_burst);
    /* A stall that exceeds the limit shows that the rate is out of date. */
    const uint64_t busy_ns = flow->busy_ns + (stalled_ns > limit_ns ? stalled_ns : 0);
    if (ahead <= spare || !(is_shedding || is_standing(flow, stalled_ns, limit_ns, is_timeout)) ||
        (double)(ahead - spare) * (double)busy_ns <= (double)limit_ns * (double)flow->work) {
        return false;
    }
    if (now_ns >= flow->shed_until_ns || limit_ns >= flow->shed_limit_ns) {
        flow->shed_limit_ns = MUTANT(SHEDDING_FORGOTTEN) ? 0 : limit_ns;
        flow->shed_until_ns = now_ns + limit_ns;
    }
    return true;
}

enum henge_status flow_check(struct henge_shard *shard, struct charge charge, uint64_t timeout_ns,
                             uint64_t delay_ns) {
    struct flow *flow = &shard->flows[charge.user];
    const uint64_t now_ns = shard->submitted_ns; /* the same until the next poll */
    const uint64_t outstanding = budget_held(&shard->budgets, charge);
    const uint64_t spare = SPARE_OPERATIONS * unit_bytes(shard);
    if (outstanding == 0) { /* idle time says nothing about the rate */
        flow->interval = (struct interval){.began_ns = now_ns};
        flow->latency_ns = 0;
        flow->progress_ns = now_ns;
    }
    if (flow->burst_ns != now_ns) {
        flow->burst_ns = now_ns;
        flow->before_burst = outstanding;
    }
    if (now_ns < flow->patience_until_ns && !MUTANT(CANCELLATIONS_IGNORED)) {
        timeout_ns = time_earlier(timeout_ns, flow->patience_ns);
    }
    const uint64_t limit_ns = latency_limit_ns(timeout_ns);
    if ((delay_ns < limit_ns && sheds(flow, now_ns, outstanding, spare, delay_ns, false)) ||
        sheds(flow, now_ns, outstanding, spare, limit_ns, true)) {
        return HENGE_BUSY;
    }
    if (!budget_admits(&shard->budgets, charge)) {
        return HENGE_FULL;
    }
    flow->interval.admitted++;
    return HENGE_OK;
}

/* --- Measuring --- */

static void interval_end(struct flow *flow, uint64_t now_ns) {
    const struct interval *interval = &flow->interval;
    if (interval->done_ns != 0) {
        flow->latency_ns = interval->done_ns;
        flow->work -= flow->work / DECAY;
        flow->busy_ns -= flow->busy_ns / DECAY;
    } else { /* an operation that has failed would have taken at least that long */
        flow->latency_ns = time_later(flow->latency_ns, interval->failed_ns);
    }
    if (interval->cancelled <= interval->admitted / 2) {
        flow->futile_intervals = interval->admitted > 0 ? 0 : flow->futile_intervals;
    } else if (++flow->futile_intervals >= FUTILE_INTERVALS) {
        flow->patience_ns = interval->waited_ns / interval->cancelled;
        flow->patience_until_ns = now_ns + PATIENCE_VALID_NS;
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

void flow_note_end(struct henge_shard *shard, struct charge charge, uint64_t submitted_ns,
                   const struct henge_result *result) {
    struct flow *flow = &shard->flows[charge.user];
    const bool is_work = result->status != HENGE_TIMEOUT;
    sample(flow, shard->now_ns, since(shard->now_ns, submitted_ns), result->status == HENGE_OK);
    if (is_work) {
        flow->work += charge.bytes;
        flow->busy_ns += since(shard->now_ns, flow->progress_ns);
        flow->progress_ns = shard->now_ns;
    }
    if (budget_held(&shard->budgets, charge) == charge.bytes) {
        interval_end(flow, shard->now_ns);
    }
}

void flow_note_cancellation(struct henge_shard *shard, struct charge charge,
                            uint64_t submitted_ns) {
    struct flow *flow = &shard->flows[charge.user];
    const uint64_t now_ns = runtime_now_ns(shard->replica->node->runtime);
    const uint64_t waited_ns = since(now_ns, submitted_ns);
    if (waited_ns >= PATIENCE_NS_MIN) { /* otherwise the caller has not given up on the queue */
        sample(flow, now_ns, waited_ns, false);
        flow->interval.cancelled++;
        flow->interval.waited_ns += waited_ns;
    }
}
