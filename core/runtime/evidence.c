/* core/runtime/evidence.c - see evidence.h. */
#include "core/runtime/evidence.h"
#include "base/clock.h"
#include "core/threads/app_loop.h"
#include "henge/ring.h"

#define STALL_MIN_NS (2 * NS_PER_S) /* a topology is polled only once per second */
#define LINK_EXPIRY_NS (10 * NS_PER_S)
enum { SLOW_SYNCS_MIN = 3, SLOW_SYNCS_PER_STALL = 6 };

/* An entry of `links` has the slot + 1, and the times of the first and the last failure. Times are
 * in ticks of 67 ms, and wrap around. */
enum { TICK_SHIFT = 26, TICK_BITS = 24, TICK_MASK = (1 << TICK_BITS) - 1 };

_Static_assert(sizeof(struct henge_watchdog) <= EVIDENCE_LINE_BYTES, "one block per watchdog");

void evidence_init(struct evidence *evidence, const struct runtime_clock *clock,
                   uint32_t stall_ms) {
    evidence->own.evidence = evidence;
    evidence->clock = clock;
    evidence->stall_ns = stall_ms == 0 ? 0 : time_later(stall_ms * NS_PER_MS, STALL_MIN_NS);
}

/* --- Watchdogs --- */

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

/* --- Links --- */

static uint64_t tick_of(const struct evidence *evidence) {
    return runtime_clock_now(evidence->clock) >> TICK_SHIFT & TICK_MASK;
}

static uint64_t ns_between(uint64_t first_tick, uint64_t last_tick) {
    return ((last_tick - first_tick) & TICK_MASK) << TICK_SHIFT;
}

static uint32_t slot_of(uint64_t entry) {
    return entry != 0 ? (uint32_t)(entry >> 2 * TICK_BITS) - 1 : HENGE_NO_SLOT;
}

static void entry_replace(_Atomic uint64_t *link, uint64_t entry, uint64_t replacement) {
    if (entry != replacement) {
        (void)atomic_compare_exchange_strong_explicit(link, &entry, replacement,
                                                      memory_order_relaxed, memory_order_relaxed);
    }
}

static void series_end(_Atomic uint64_t *table, uint32_t slot) {
    _Atomic uint64_t *link = &table[slot % EVIDENCE_LINKS];
    if (slot < HENGE_NO_SLOT && slot_of(counter_get(link)) == slot) {
        counter_set(link, 0);
    }
}

static void series_extend(const struct evidence *evidence, _Atomic uint64_t *table, uint32_t slot) {
    _Atomic uint64_t *link = &table[slot % EVIDENCE_LINKS];
    const uint64_t entry = counter_get(link);
    if (slot >= HENGE_NO_SLOT || (entry != 0 && slot_of(entry) != slot)) {
        return;
    }
    const uint64_t tick = tick_of(evidence);
    const uint64_t prefix =
        entry != 0 ? entry >> TICK_BITS : (slot + UINT64_C(1)) << TICK_BITS | tick;
    entry_replace(link, entry, prefix << TICK_BITS | tick);
}

struct failing_link evidence_series_at(struct evidence *evidence, enum link_fault fault,
                                       uint32_t index) {
    _Atomic uint64_t *link = &evidence->links[fault][index];
    const uint64_t entry = counter_get(link);
    const uint32_t first = entry >> TICK_BITS & TICK_MASK, last = entry & TICK_MASK;
    if (entry == 0 || ns_between(last, tick_of(evidence)) > LINK_EXPIRY_NS) {
        entry_replace(link, entry, 0);
        return (struct failing_link){.slot = HENGE_NO_SLOT};
    }
    return (struct failing_link){
        .slot = slot_of(entry), .series = first, .span_ns = ns_between(first, last)};
}

bool evidence_has_series(struct evidence *evidence, enum link_fault fault, uint32_t slot) {
    return evidence_series_at(evidence, fault, slot % EVIDENCE_LINKS).slot == slot;
}

void evidence_answered(struct evidence *evidence, uint32_t slot) {
    series_end(evidence->links[LINK_UNANSWERED], slot);
    if (!atomic_load_explicit(&evidence->has_contact, memory_order_relaxed)) {
        atomic_store_explicit(&evidence->has_contact, true, memory_order_relaxed);
    }
}

void evidence_failed(struct evidence *evidence, uint32_t slot) {
    series_extend(evidence, evidence->links[LINK_UNANSWERED], slot);
}

void evidence_connected(struct evidence *evidence, uint32_t slot) {
    series_end(evidence->links[LINK_CONNECT_FAILS], slot);
    counter_set(&evidence->connected_tick, tick_of(evidence));
}

bool evidence_has_connected_since(const struct evidence *evidence, struct failing_link link) {
    const uint64_t after_ns = ns_between(link.series, counter_get(&evidence->connected_tick));
    return after_ns <= ns_between(link.series, tick_of(evidence));
}

void evidence_record(struct evidence *evidence, enum link_fault fault, uint32_t slot,
                     bool has_failed) {
    if (has_failed) {
        series_extend(evidence, evidence->links[fault], slot);
    } else {
        series_end(evidence->links[fault], slot);
    }
}

struct failing_link evidence_link_at(struct evidence *evidence, uint32_t index) {
    struct failing_link longest = evidence_series_at(evidence, LINK_UNANSWERED, index);
    for (enum link_fault fault = LINK_BLACK_HOLE; fault < LINK_LAGGING; fault++) {
        const struct failing_link link = evidence_series_at(evidence, fault, index);
        longest = link.span_ns > longest.span_ns ? link : longest;
    }
    return longest;
}

bool evidence_link_is_failing(struct evidence *evidence, uint32_t slot) {
    const struct failing_link link = evidence_link_at(evidence, slot % EVIDENCE_LINKS);
    return link.slot == slot && link.span_ns >= evidence_link_ns(evidence);
}

void henge_watchdog_request(struct henge_watchdog *watchdog, uint32_t slot, bool is_answered) {
    if (watchdog != NULL) {
        (is_answered ? evidence_answered : evidence_failed)(watchdog->evidence, slot);
    }
}

bool evidence_has_link_failures(const struct evidence *evidence) {
    uint64_t entries = 0;
    for (enum link_fault fault = LINK_UNANSWERED; fault < LINK_LOSSY; fault++) {
        for (uint32_t i = 0; i < EVIDENCE_LINKS; i++) {
            entries |= counter_get(&evidence->links[fault][i]);
        }
    }
    return entries != 0;
}
