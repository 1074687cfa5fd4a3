/* core/health/serving.c - see serving.h. */
#include "core/health/serving.h"
#include "base/log.h"
#include "base/min_max.h"

#define SAMPLE_MIN_NS (10 * NS_PER_MS)
enum { SAMPLES_PER_STALL = 4 };

void serving_init(struct henge_node *node, uint64_t now_ns) {
    node->serving = (struct serving){
        .is_starting = node->config.health_serving == 0,
        .check_expiry_ns = TIME_NEVER,
        .sample_ns = node->config.health_stall_ms != 0 ? now_ns : TIME_NEVER,
    };
}

/* The state changes only if it could be advertised. */
static enum henge_status advertise(struct henge_node *node, struct serving next, uint64_t now_ns) {
    const bool is_serving = !next.is_starting && !next.is_withdrawn && !next.is_check_failing &&
                            !next.is_stalled &&
                            !atomic_load_explicit(&node->is_restarting, memory_order_relaxed);
    node->gossip->now_ns = now_ns;
    const enum henge_status status =
        membership_set_serving(node->gossip->membership, is_serving, now_ns);
    if (status == HENGE_OK) {
        node->serving = next;
    }
    return status;
}

enum henge_status serving_set(struct henge_node *node, bool is_wanted, uint64_t now_ns) {
    struct serving next = node->serving;
    next.is_starting = false;
    next.is_withdrawn = !is_wanted;
    return advertise(node, next, now_ns);
}

enum henge_status serving_prepare_restart(struct henge_node *node, uint64_t *deadline_ns,
                                          uint64_t now_ns) {
    const enum henge_status status = advertise(node, node->serving, now_ns);
    const uint64_t wait_ns =
        status == HENGE_OK ? membership_dissemination_bound_ns(node->gossip->membership) : 0;
    if (status == HENGE_OK && now_ns + wait_ns > *deadline_ns) {
        return HENGE_TIMEOUT;
    }
    *deadline_ns = now_ns + wait_ns;
    return status;
}

enum henge_status serving_report_check(struct henge_node *node, bool has_passed, uint32_t ttl_ms,
                                       uint64_t now_ns) {
    struct serving next = node->serving;
    const bool is_change = next.is_check_failing == has_passed;
    next.is_starting = false;
    next.is_check_failing = !has_passed;
    next.check_expiry_ns = has_passed && ttl_ms != 0 ? now_ns + ttl_ms * NS_PER_MS : TIME_NEVER;
    const enum henge_status status = advertise(node, next, now_ns);
    if (status == HENGE_OK && is_change) {
        log_write(&node->runtime->log, HENGE_LOG_WARN, "%s: %s", node->config.name,
                  has_passed ? "the health check passes again"
                             : "not serving: the health check has failed");
    }
    return status;
}

static void expire_check(struct henge_node *node, uint64_t now_ns) {
    struct serving next = node->serving;
    next.is_check_failing = true;
    next.check_expiry_ns = TIME_NEVER;
    if (advertise(node, next, now_ns) != HENGE_OK) {
        node->serving.check_expiry_ns = now_ns + SAMPLE_MIN_NS; /* memory is short */
        return;
    }
    log_write(&node->runtime->log, HENGE_LOG_WARN,
              "%s: not serving: the health check has stopped reporting; restart it",
              node->config.name);
}

/* Returns how long `value` has been unchanged, unless it is 0, which means idle. A late sample
 * counts as one interval, because a pause of the whole process is no fault of the application. */
static uint64_t sample(struct stall_timer *timer, uint64_t value, uint64_t interval_ns) {
    timer->unchanged_ns =
        value != 0 && value == timer->value ? timer->unchanged_ns + interval_ns : 0;
    timer->value = value;
    return timer->unchanged_ns;
}

static uint64_t longest_stall_ns(const struct evidence *evidence, uint64_t interval_ns) {
    uint64_t longest_ns = 0;
    for (struct henge_watchdog *watchdog = evidence_watchdogs(evidence); watchdog != NULL;
         watchdog = watchdog->next) {
        const uint64_t progress = counter_get(&watchdog->progress);
        const uint64_t thread_ns =
            sample(&watchdog->progress_timer, progress % 2 != 0 ? progress : 0, interval_ns);
        const uint64_t sync_ns =
            sample(&watchdog->sync_timer, counter_get(&watchdog->sync_ns), interval_ns);
        longest_ns = max_of(longest_ns, max_of(thread_ns, sync_ns));
    }
    return longest_ns;
}

void serving_step(struct henge_node *node, uint64_t now_ns) {
    struct serving *serving = &node->serving;
    if (now_ns >= serving->check_expiry_ns) {
        expire_check(node, now_ns);
    }
    if (now_ns < serving->sample_ns) {
        return;
    }
    const uint64_t stall_ns = node->config.health_stall_ms * NS_PER_MS;
    const uint64_t interval_ns =
        min_of(max_of(stall_ns / SAMPLES_PER_STALL, SAMPLE_MIN_NS), FAULT_SAMPLE_NS);
    serving->sample_ns = now_ns + interval_ns;
    struct serving next = *serving;
    next.is_stalled = longest_stall_ns(&node->env.evidence, interval_ns) >= stall_ns;
    /* If memory is short, the next sample tries again. */
    if (next.is_stalled != serving->is_stalled && advertise(node, next, now_ns) == HENGE_OK) {
        log_write(&node->runtime->log, HENGE_LOG_WARN, "%s: %s", node->config.name,
                  next.is_stalled
                      ? "not serving: a watchdog has seen no progress for health.stall_ms"
                      : "all watchdogs see progress again");
    }
}
