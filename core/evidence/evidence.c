/* core/evidence/evidence.c - see evidence.h. */
#include "core/evidence/evidence.h"
#include "base/clock.h"
#include "base/min_max.h"

#define STALL_MIN_NS (2 * NS_PER_S) /* a topology is polled only once per second */
enum { SLOW_SYNCS_MIN = 3, SLOW_SYNCS_PER_STALL = 6 };

static_assert(sizeof(struct henge_watchdog) <= EVIDENCE_LINE_BYTES, "one block per watchdog");

void evidence_init(struct evidence *evidence, const struct runtime_clock *clock,
                   const struct henge_config *config) {
    const uint32_t stall_ms = config->topology_stall_ms;
    evidence->own.evidence = evidence;
    evidence->clock = clock;
    evidence->stall_ns = stall_ms == 0 ? 0 : max_of(stall_ms * NS_PER_MS, STALL_MIN_NS);
    evidence->links.clock = clock;
    evidence->links.failing_ns = evidence->stall_ns * 2 / 3;
}

struct henge_watchdog *evidence_watchdogs(const struct evidence *evidence) {
    /* Acquire: pairs with the exchange in evidence_add_watchdog. */
    return atomic_load_explicit(&evidence->watchdogs, memory_order_acquire);
}

void evidence_deinit(struct evidence *evidence, struct memory *memory) {
    for (struct henge_watchdog *watchdog = evidence_watchdogs(evidence), *next; watchdog != NULL;
         watchdog = next) {
        next = watchdog->next;
        memory_release(memory, watchdog, EVIDENCE_LINE_BYTES, HENGE_MEMORY_CORE);
    }
    link_table_deinit(&evidence->links, memory);
}

struct henge_watchdog *evidence_add_watchdog(struct evidence *evidence, struct memory *memory) {
    struct henge_watchdog *watchdog = evidence_watchdogs(evidence);
    for (; watchdog != NULL; watchdog = watchdog->next) {
        /* Acquire: pairs with the release in henge_watchdog_destroy. */
        if (!atomic_exchange_explicit(&watchdog->is_in_use, true, memory_order_acquire)) {
            return watchdog;
        }
    }
    watchdog =
        memory_alloc_aligned(memory, EVIDENCE_LINE_BYTES, EVIDENCE_LINE_BYTES, HENGE_MEMORY_CORE);
    if (watchdog == NULL) {
        return NULL;
    }
    *watchdog = (struct henge_watchdog){.evidence = evidence, .is_in_use = true};
    /* Release: pairs with evidence_watchdogs. */
    while (!atomic_compare_exchange_weak_explicit(&evidence->watchdogs, &watchdog->next, watchdog,
                                                  memory_order_release, memory_order_relaxed)) {
    }
    return watchdog;
}

void henge_watchdog_destroy(struct henge_watchdog *watchdog) {
    if (watchdog != NULL) {
        henge_watchdog_idle(watchdog);
        counter_set(&watchdog->sync_ns, 0);
        watchdog->slow_syncs = 0;
        /* Release: pairs with evidence_add_watchdog, which reuses it. */
        atomic_store_explicit(&watchdog->is_in_use, false, memory_order_release);
    }
}

void henge_watchdog_progress(struct henge_watchdog *watchdog) {
    if (watchdog != NULL) {
        counter_set(&watchdog->progress, (counter_get(&watchdog->progress) + 1) | 1);
    }
}

void henge_watchdog_idle(struct henge_watchdog *watchdog) {
    if (watchdog != NULL) {
        counter_add(&watchdog->progress, counter_get(&watchdog->progress) & 1);
    }
}

void henge_watchdog_sync_begin(struct henge_watchdog *watchdog) {
    if (watchdog != NULL && counter_get(&watchdog->sync_ns) == 0) {
        atomic_store_explicit(&watchdog->sync_progress, (uint32_t)counter_get(&watchdog->progress),
                              memory_order_relaxed);
        counter_set(&watchdog->sync_ns, runtime_clock_now(watchdog->evidence->clock) | 1);
    }
}

void henge_watchdog_sync_end(struct henge_watchdog *watchdog) {
    const uint64_t began_ns = watchdog != NULL ? counter_get(&watchdog->sync_ns) : 0;
    if (began_ns == 0) {
        return;
    }
    const uint64_t now_ns = runtime_clock_now(watchdog->evidence->clock);
    counter_set(&watchdog->sync_ns, 0);
    if (now_ns < began_ns + watchdog->evidence->stall_ns / SLOW_SYNCS_PER_STALL) {
        watchdog->slow_syncs = 0;
    } else if (++watchdog->slow_syncs >= SLOW_SYNCS_MIN) {
        counter_set(&watchdog->slow_ns, now_ns);
    }
}

void henge_watchdog_request(struct henge_watchdog *watchdog, uint32_t slot, bool is_answered) {
    if (watchdog != NULL && is_answered) {
        link_got_answer(&watchdog->evidence->links, slot);
    } else if (watchdog != NULL) {
        link_symptom_seen(&watchdog->evidence->links, slot, SYMPTOM_UNANSWERED);
    }
}
