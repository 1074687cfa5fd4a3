/* services/replica/plumbing/tasks.c - timers and budgets of background work.
 *
 * There are two budgets. The byte budget always applies. The time budget applies while the shard is
 * also serving requests: a byte budget that the disk or the CPU cannot sustain would otherwise let
 * background work take the whole thread. It measures elapsed time, so it includes waiting for a
 * disk or a CPU, and an overloaded machine streams more slowly. */
#include "core/runtime/runtime_internal.h"
#include "services/replica/plumbing/plumbing.h"

enum { TASKS_PER_POLL = 2 };
/* Unused budget accumulates for up to this long, which absorbs late polls. */
#define BURST_NS (50 * NS_PER_MS)

/* While the shard is serving requests, background work gets 1 / TIME_SHARES of the thread's
 * time. */
enum { TIME_SHARES = 5 };
/* Background work runs for about this long at a time. */
#define SLICE_NS (NS_PER_MS / 2)
/* The time budget no longer applies once the shard has had no request for this long. */
#define IDLE_NS NS_PER_S
/* Background work never yields for longer than this, so that a starved member still completes its
 * transfers. */
#define YIELD_NS_MAX (20 * NS_PER_MS)

/* --- Sharing the thread --- */

uint64_t slice_begin(const struct henge_shard *shard) {
    const bool is_idle = shard->requested_ns == 0 || shard->now_ns - shard->requested_ns >= IDLE_NS;
    return is_idle ? TIME_NEVER : runtime_now_ns(shard->replica->node->runtime);
}

void slice_end(struct henge_shard *shard, uint64_t began_ns) {
    if (began_ns != TIME_NEVER) {
        const uint64_t elapsed_ns = runtime_now_ns(shard->replica->node->runtime) - began_ns;
        shard->yielded_ns =
            time_earlier(time_later(shard->yielded_ns, shard->now_ns) + TIME_SHARES * elapsed_ns,
                         shard->now_ns + YIELD_NS_MAX);
    }
}

bool must_yield(const struct henge_shard *shard) {
    return shard->yielded_ns > shard->now_ns + TIME_SHARES * SLICE_NS;
}

/* --- Tasks --- */

void task_init(struct task *task, void (*run)(struct henge_shard *shard, struct task *task)) {
    list_init(&task->link);
    task->run = run;
}

void task_schedule(struct henge_shard *shard, struct task *task, uint64_t due_ns) {
    list_remove(&task->link);
    task->due_ns = time_later(due_ns, shard->now_ns);
    struct list_link *place = shard->tasks.previous;
    while (place != &shard->tasks && LIST_ITEM(place, struct task, link)->due_ns > task->due_ns) {
        place = place->previous;
    }
    list_insert_after(place, &task->link);
}

uint64_t tasks_due_ns(const struct henge_shard *shard) {
    return list_is_empty(&shard->tasks)
               ? TIME_NEVER
               : time_later(LIST_ITEM(shard->tasks.next, struct task, link)->due_ns,
                            shard->yielded_ns);
}

void tasks_run(struct henge_shard *shard) {
    for (uint32_t i = 0; i < TASKS_PER_POLL && tasks_due_ns(shard) <= shard->now_ns; i++) {
        struct task *task = LIST_ITEM(shard->tasks.next, struct task, link);
        const uint64_t began_ns = slice_begin(shard);
        list_remove(&task->link);
        task->run(shard, task);
        slice_end(shard, began_ns);
    }
}

/* --- Bandwidth --- */

uint64_t pacer_rate(const struct henge_shard *shard) {
    const struct henge_replica *replica = shard->replica;
    return counter_get(&replica->stream_bytes_per_s) / replica->options.shards + 1;
}

static uint64_t duration_ns(const struct henge_shard *shard, uint64_t bytes) {
    return MUTANT(BUDGET_IGNORED) ? 0 : bytes * NS_PER_S / pacer_rate(shard);
}

uint64_t pacer_charge(struct henge_shard *shard, struct pacer *pacer, uint64_t bytes) {
    const uint64_t unused_ns = shard->now_ns - time_earlier(shard->now_ns, BURST_NS);
    const uint64_t start_ns = time_later(pacer->spent_ns, unused_ns);
    pacer->spent_ns = start_ns + duration_ns(shard, bytes);
    return start_ns;
}

void pacer_settle(struct henge_shard *shard, struct pacer *pacer, uint64_t estimate,
                  uint64_t bytes) {
    if (bytes >= estimate) {
        (void)pacer_charge(shard, pacer, bytes - estimate);
    } else {
        pacer->spent_ns -= time_earlier(pacer->spent_ns, duration_ns(shard, estimate - bytes));
    }
}
