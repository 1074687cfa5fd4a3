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
static bool has_standing_queue(const struct henge_shard *shard, const struct flow *flow,
                               uint64_t limit_ns, bool is_timeout) {
    return flow->latency_ns > limit_ns / 4 ||
           (shard->submitted_ns < flow->shed_until_ns && limit_ns <= flow->shed_limit_ns) ||
           (is_timeout && since(shard->submitted_ns, flow->interval.began_ns) > limit_ns / 4);
}

/* One fast sync does not end an overload. Admitting everything after it would make the next one
 * outlast the timeout, so a flow that has rejected an operation keeps its limit for a while. */
static bool sheds(const struct henge_shard *shard, struct flow *flow, uint64_t outstanding,
                  uint64_t limit_ns, bool is_timeout) {
    const uint64_t spare = SPARE_OPERATIONS * unit_bytes(shard);
    if (outstanding <= spare || !has_standing_queue(shard, flow, limit_ns, is_timeout) ||
        (double)(outstanding - spare) * (double)flow->busy_ns <=
            (double)limit_ns * (double)flow->work) {
        return false;
    }
    if (shard->submitted_ns >= flow->shed_until_ns || limit_ns >= flow->shed_limit_ns) {
        flow->shed_limit_ns = MUTANT(SHEDDING_FORGOTTEN) ? 0 : limit_ns;
        flow->shed_until_ns = shard->submitted_ns + limit_ns;
    }
    return true;
}

enum henge_status flow_check(struct henge_shard *shard, struct charge charge, uint64_t timeout_ns,
                             uint64_t delay_ns) {
    struct flow *flow = &shard->flows[charge.user];
    const uint64_t outstanding = budget_held(&shard->budgets, charge);
    if (outstanding == 0) { /* idle time says nothing about the rate */
        flow->interval = (struct interval){.began_ns = shard->submitted_ns};
        flow->latency_ns = 0;
    }
    if (shard->submitted_ns < flow->patience_until_ns && !MUTANT(CANCELLATIONS_IGNORED)) {
        timeout_ns = time_earlier(timeout_ns, flow->patience_ns);
    }
    const uint64_t limit_ns = latency_limit_ns(timeout_ns);
    if ((delay_ns < limit_ns && sheds(shard, flow, outstanding, delay_ns, false)) ||
        sheds(shard, flow, outstanding, limit_ns, true)) {
        return HENGE_BUSY;
    }
    return budget_admits(&shard->budgets, charge) ? HENGE_OK : HENGE_FULL;
}

/* --- Measuring --- */

static void interval_end(struct flow *flow, uint64_t now_ns) {
    const struct interval *interval = &flow->interval;
    if (interval->latency_ns != 0) {
        flow->latency_ns = interval->latency_ns;
    }
    if (interval->cancelled > interval->served) {
        flow->futile_intervals++;
    } else if (interval->served > 0) {
        flow->futile_intervals = 0;
    }
    if (interval->cancelled > interval->served && flow->futile_intervals >= FUTILE_INTERVALS) {
        flow->patience_ns = time_later(interval->waited_ns / interval->cancelled, PATIENCE_NS_MIN);
        flow->patience_until_ns = now_ns + PATIENCE_VALID_NS;
    }
    /* The intervals between two syncs complete nothing, but their time went into the next one. */
    if (interval->work > 0) {
        flow->work += interval->work - flow->work / DECAY;
        flow->busy_ns -= flow->busy_ns / DECAY;
    }
    flow->busy_ns += since(now_ns, interval->began_ns);
    flow->interval = (struct interval){.began_ns = now_ns};
}

/* The sample joins the next interval, so that operations which complete together count together. */
static struct interval *sample(struct flow *flow, uint64_t now_ns, uint64_t submitted_ns) {
    if (since(now_ns, flow->interval.began_ns) >= INTERVAL_NS && flow->interval.latency_ns != 0) {
        interval_end(flow, now_ns);
    }
    const uint64_t latency_ns = since(now_ns, submitted_ns) + 1;
    if (flow->interval.latency_ns == 0 || latency_ns < flow->interval.latency_ns) {
        flow->interval.latency_ns = latency_ns;
    }
    return &flow->interval;
}

void flow_note_end(struct henge_shard *shard, struct charge charge, uint64_t submitted_ns,
                   const struct henge_result *result, bool was_cancelled) {
    struct flow *flow = &shard->flows[charge.user];
    struct interval *interval = sample(flow, shard->now_ns, submitted_ns);
    interval->work += result->status != HENGE_TIMEOUT ? charge.bytes : 0;
    interval->served += !was_cancelled;
    if (budget_held(&shard->budgets, charge) == charge.bytes) {
        interval_end(flow, shard->now_ns);
    }
}

void flow_note_cancellation(struct henge_shard *shard, struct charge charge,
                            uint64_t submitted_ns) {
    const uint64_t now_ns = runtime_now_ns(shard->replica->node->runtime);
    struct interval *interval = sample(&shard->flows[charge.user], now_ns, submitted_ns);
    interval->cancelled++;
    interval->waited_ns += since(now_ns, submitted_ns);
}
