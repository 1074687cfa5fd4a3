/* services/replica/tasks.c - timers and the bandwidth budget of background work. */
#include "services/replica/plumbing.h"

enum { TASKS_PER_POLL = 2 };
/* A budget that went unused accumulates for this long, which absorbs late polls. */
#define BURST_NS (50 * NS_PER_MS)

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

void tasks_run(struct henge_shard *shard) {
    for (uint32_t i = 0; i < TASKS_PER_POLL && !list_is_empty(&shard->tasks); i++) {
        struct task *task = LIST_ITEM(shard->tasks.next, struct task, link);
        if (task->due_ns > shard->now_ns) {
            return;
        }
        list_remove(&task->link);
        task->run(shard, task);
    }
}

uint64_t pacer_rate(const struct henge_shard *shard) {
    const struct henge_replica *replica = shard->replica;
    return counter_get(&replica->stream_bytes_per_s) / replica->options.shards + 1;
}

static uint64_t duration_ns(const struct henge_shard *shard, uint64_t bytes) {
    return bytes * NS_PER_S / pacer_rate(shard);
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
