/* pacer.c - see pacer.h. */
#include "replication/lib/replica/tasks/pacer.h"
#include "base/min_max.h"

/* Nothing else limits how many pages others ask for, and their values may be larger than
 * expected. */
enum { SERVED_PAGES_MAX = 8 };
/* Unused budget accumulates for up to this long, which absorbs late polls. */
#define BURST_NS (50 * NS_PER_MS)
/* A task overtakes those of the next class that have waited less than this. */
#define PRIORITY_NS (250 * NS_PER_MS)
/* The throttle leaves a member this much, unless stream_bytes_per_s is lower. */
enum { THROTTLED_BYTES_PER_S_MIN = 1 << 20 };

void pacers_init(struct henge_shard *shard) {
    for (enum pacer_kind kind = 0; kind < PACERS; kind++) {
        struct pacer *pacer = pacer_of(shard, kind);
        list_init(&pacer->waiting);
        pacer->limits_rate = kind != PACER_SCANNING; /* see scan_budget.h */
        if (kind != PACER_RECEIVING) {
            pacer->pages_max = SERVED_PAGES_MAX;
            pacer->largest_bytes = shard->replica->options.value_bytes_max;
        }
    }
}

/* --- Bandwidth --- */

uint64_t pacer_ceiling(const struct henge_shard *shard) {
    const struct henge_replica *replica = shard->replica;
    return counter_get(&replica->stream_bytes_per_s) / replica->options.shards + 1;
}

uint64_t pacer_rate(const struct henge_shard *shard) {
    const uint64_t ceiling = pacer_ceiling(shard);
    const uint64_t floor = THROTTLED_BYTES_PER_S_MIN / shard->replica->options.shards;
    return min_of(max_of((uint64_t)((double)ceiling * background_share(shard)), floor), ceiling);
}

static void pay(const struct henge_shard *shard, struct pacer *pacer) {
    const double left =
        pacer->debt_bytes - pacer->bytes_per_ns * (double)(shard->now_ns - pacer->paid_ns);
    pacer->bytes_per_ns = (double)pacer_rate(shard) / NS_PER_S;
    pacer->paid_ns = shard->now_ns;
    const double lowest = MUTANT(BUDGET_IGNORED) ? 0 : -pacer->bytes_per_ns * BURST_NS;
    pacer->debt_bytes = left < lowest || MUTANT(BUDGET_IGNORED) ? lowest : left;
}

void pacer_charge(struct henge_shard *shard, struct pacer *pacer, uint64_t bytes) {
    pay(shard, pacer);
    pacer->debt_bytes += pacer->limits_rate ? (double)bytes : 0;
    throttle_note_work(&shard->throttle, shard->now_ns);
}

void pacer_settle(struct henge_shard *shard, struct pacer *pacer, struct task *task,
                  uint64_t bytes) {
    pacer_charge(shard, pacer, bytes);
    pacer->debt_bytes -= (double)task->charged_bytes;
    task->charged_bytes = 0;
    pacer->largest_bytes = max_of(bytes, pacer->largest_bytes - pacer->largest_bytes / 16);
}

void pacer_release(struct pacer *pacer, struct task *task) {
    pacer->debt_bytes -= (double)task->charged_bytes;
    pacer->reserved_bytes -= task->reserved_bytes;
    task->charged_bytes = task->reserved_bytes = 0;
}

enum task_class pacer_classify(struct henge_shard *shard, uint64_t hash, bool is_restore) {
    const struct henge_route route = current_owners(shard->view, hash);
    bool lacks_copy = is_restore;
    for (uint32_t i = 0; i < route.owners_count; i++) {
        lacks_copy |= !roster_is_up(shard->view, route.owners[i].slot);
    }
    if (lacks_copy) {
        throttle_note_urgent(&shard->throttle, shard->now_ns);
    }
    return lacks_copy ? TASK_RECOVERY : TASK_MOVES;
}

/* --- The line --- */

static uint64_t rank_of(const struct list_link *link) {
    const struct task *task = LIST_ITEM(link, struct task, link);
    return task->due_ns + task->class * PRIORITY_NS;
}

void pacer_enqueue(struct task *task) {
    struct list_link *line = &task->pacer->waiting, *place = line->previous;
    while (place != line && rank_of(place) > rank_of(&task->link)) {
        place = place->previous;
    }
    list_insert_after(place, &task->link);
}

/* A page exceeds its limit by up to one value, and exists twice while it is being copied. */
static uint64_t reservation_of(const struct henge_shard *shard, const struct task *task) {
    const struct pacer *pacer = task->pacer;
    const uint64_t bytes = 2 * max_of(task->page_bytes, pacer->largest_bytes);
    const uint64_t least =
        pacer->pages_max != 0 ? background_bytes_max(shard) / pacer->pages_max : 0;
    return task->page_bytes == 0 ? 0 : max_of(bytes, least);
}

/* One page is allowed whatever its size. */
uint64_t pacer_due_ns(const struct henge_shard *shard, const struct pacer *pacer) {
    if (list_is_empty(&pacer->waiting)) {
        return TIME_NEVER;
    }
    const uint64_t bytes = reservation_of(shard, LIST_ITEM(pacer->waiting.next, struct task, link));
    if (bytes > 0 && pacer->reserved_bytes > 0 &&
        pacer->reserved_bytes + bytes > background_bytes_max(shard)) {
        return TIME_NEVER;
    }
    if (pacer->debt_bytes <= 0) {
        return 0;
    }
    /* The throttle opens without an event when the requests stop. */
    const double wait_ns = pacer->debt_bytes / pacer->bytes_per_ns;
    return pacer->paid_ns + (wait_ns < NS_PER_S ? (uint64_t)wait_ns + 1 : NS_PER_S);
}

struct task *pacer_admit(struct henge_shard *shard, struct pacer *pacer) {
    pay(shard, pacer);
    if (pacer_due_ns(shard, pacer) > shard->now_ns) {
        return NULL;
    }
    struct task *task = LIST_ITEM(pacer->waiting.next, struct task, link);
    list_remove(&task->link);
    if (task->page_bytes > 0) {
        pacer_release(pacer, task);
        task->charged_bytes = pacer->limits_rate ? task->page_bytes : 0;
        task->reserved_bytes = reservation_of(shard, task);
        pacer->debt_bytes += (double)task->charged_bytes;
        pacer->reserved_bytes += task->reserved_bytes;
    }
    return task;
}
