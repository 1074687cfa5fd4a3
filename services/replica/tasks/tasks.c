/* services/replica/tasks/tasks.c - timers and budgets of background work.
 *
 *     scheduled --(due)--> waiting for its pacer, if it has one --(no debt, enough memory)--> run
 *
 * There is a budget of bytes for each direction, and one of the thread's time, because a disk or a
 * CPU may not sustain even a small part of the bytes. throttle.c scales all three. Debts are kept
 * in bytes and no task is promised a time, so a new rate applies to the work that is waiting. */
#include "services/replica/tasks/tasks.h"
#include "core/runtime/runtime_internal.h"

enum { TASKS_PER_POLL = 2, SENT_PAGES_MAX = 8 };
/* Unused budget accumulates for up to this long, which absorbs late polls. */
#define BURST_NS (50 * NS_PER_MS)
/* The throttle leaves a member this much, unless stream_bytes_per_s is lower. */
enum { THROTTLED_BYTES_PER_S_MIN = 1 << 20 };

/* Background work runs for about this long at a time. */
#define SLICE_NS (NS_PER_MS / 4)
/* It never yields for longer than this, so that a starved member still completes its transfers. */
#define YIELD_NS_MAX (50 * NS_PER_MS)

/* --- Sharing the thread --- */

uint64_t slice_begin(const struct henge_shard *shard) {
    return runtime_now_ns(shard->replica->node->runtime);
}

uint64_t slice_rest_ns(const struct henge_shard *shard, uint64_t began_ns) {
    const uint64_t elapsed_ns = runtime_now_ns(shard->replica->node->runtime) - began_ns;
    return (uint64_t)((double)elapsed_ns * (1 / background_share(shard) - 1));
}

void slice_end(struct henge_shard *shard, uint64_t began_ns) {
    const uint64_t rest_ns = began_ns != TIME_NEVER ? slice_rest_ns(shard, began_ns) : 0;
    if (rest_ns > 0) {
        /* A poll's `now_ns` stays the same while its slices run. */
        const uint64_t end_ns = shard->now_ns + (slice_begin(shard) - shard->polled_ns);
        shard->yielded_ns =
            time_earlier(time_later(shard->yielded_ns, end_ns) + rest_ns, end_ns + YIELD_NS_MAX);
    }
}

bool slice_is_over(const struct henge_shard *shard, uint64_t began_ns) {
    return slice_begin(shard) - began_ns >= SLICE_NS;
}

bool must_yield(const struct henge_shard *shard) {
    return slice_is_over(shard, shard->polled_ns);
}

/* --- Bandwidth and memory --- */

uint64_t pacer_ceiling(const struct henge_shard *shard) {
    const struct henge_replica *replica = shard->replica;
    return counter_get(&replica->stream_bytes_per_s) / replica->options.shards + 1;
}

uint64_t pacer_rate(const struct henge_shard *shard) {
    const uint64_t ceiling = pacer_ceiling(shard);
    const uint64_t floor = THROTTLED_BYTES_PER_S_MIN / shard->replica->options.shards;
    return time_earlier(time_later((uint64_t)((double)ceiling * background_share(shard)), floor),
                        ceiling);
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
    pacer->debt_bytes += (double)bytes;
    throttle_note_work(&shard->throttle, shard->now_ns);
}

void pacer_settle(struct henge_shard *shard, struct pacer *pacer, struct task *task,
                  uint64_t bytes) {
    pacer_charge(shard, pacer, bytes);
    pacer->debt_bytes -= (double)task->charged_bytes;
    task->charged_bytes = 0;
    pacer->largest_bytes = time_later(bytes, pacer->largest_bytes - pacer->largest_bytes / 16);
}

void pacer_note_page(struct henge_shard *shard, uint64_t hash, bool is_restore) {
    const struct henge_route route = current_owners(shard->view, hash);
    bool lacks_copy = is_restore;
    for (uint32_t i = 0; i < route.owners_count; i++) {
        lacks_copy |= !roster_is_up(shard->view, route.owners[i].slot);
    }
    if (lacks_copy) {
        throttle_note_urgent(&shard->throttle, shard->now_ns);
    }
}

void pacer_release(struct pacer *pacer, struct task *task) {
    pacer->debt_bytes -= (double)task->charged_bytes;
    pacer->reserved_bytes -= task->reserved_bytes;
    task->charged_bytes = task->reserved_bytes = 0;
}

/* A page exceeds its limit by up to one value, and exists twice while it is being copied. Nothing
 * else limits how many a source is asked for, and their values may be larger than expected. */
static uint64_t reservation_of(const struct henge_shard *shard, const struct task *task) {
    const uint64_t bytes = 2 * time_later(task->page_bytes, task->pacer->largest_bytes);
    const uint64_t least =
        task->pacer == &shard->sending ? background_bytes_max(shard) / SENT_PAGES_MAX : 0;
    return task->page_bytes == 0 ? 0 : time_later(bytes, least);
}

static struct task *first_of(const struct list_link *tasks) {
    return LIST_ITEM(tasks->next, struct task, link);
}

/* Returns when the pacer's first task may run. One page is allowed whatever its size. */
static uint64_t pacer_due_ns(const struct henge_shard *shard, const struct pacer *pacer) {
    if (list_is_empty(&pacer->waiting)) {
        return TIME_NEVER;
    }
    const uint64_t bytes = reservation_of(shard, first_of(&pacer->waiting));
    if (bytes > 0 && pacer->reserved_bytes > 0 &&
        pacer->reserved_bytes + bytes > background_bytes_max(shard)) {
        return TIME_NEVER;
    }
    if (pacer->debt_bytes <= 0) {
        return first_of(&pacer->waiting)->due_ns;
    }
    /* The throttle opens without an event when the requests stop. */
    const double wait_ns = pacer->debt_bytes / pacer->bytes_per_ns;
    return pacer->paid_ns + (wait_ns < NS_PER_S ? (uint64_t)wait_ns + 1 : NS_PER_S);
}

/* --- Tasks --- */

void tasks_init(struct henge_shard *shard) {
    list_init(&shard->tasks);
    list_init(&shard->receiving.waiting);
    list_init(&shard->sending.waiting);
    shard->sending.largest_bytes = shard->replica->options.value_bytes_max;
    throttle_init(&shard->throttle);
}

void task_init(struct task *task, void (*run)(struct henge_shard *shard, struct task *task)) {
    *task = (struct task){.run = run};
    list_init(&task->link);
}

void task_schedule_paced(struct henge_shard *shard, struct task *task, uint64_t due_ns,
                         struct pacer *pacer, uint64_t page_bytes) {
    list_remove(&task->link);
    task->due_ns = time_later(due_ns, shard->now_ns);
    task->pacer = pacer;
    task->page_bytes = page_bytes;
    struct list_link *place = shard->tasks.previous;
    while (place != &shard->tasks && LIST_ITEM(place, struct task, link)->due_ns > task->due_ns) {
        place = place->previous;
    }
    list_insert_after(place, &task->link);
}

/* Returns the list whose first task may run first. */
static const struct list_link *next_list(const struct henge_shard *shard, uint64_t *due_ns_out) {
    const struct pacer *pacers[] = {&shard->sending, &shard->receiving};
    const struct list_link *list = &shard->tasks;
    uint64_t due_ns = list_is_empty(list) ? TIME_NEVER : first_of(list)->due_ns;
    for (size_t i = 0; i < 2; i++) {
        const uint64_t pacer_ns = pacer_due_ns(shard, pacers[i]);
        list = pacer_ns < due_ns ? &pacers[i]->waiting : list;
        due_ns = time_earlier(due_ns, pacer_ns);
    }
    *due_ns_out = time_later(due_ns, shard->yielded_ns);
    return list;
}

uint64_t tasks_due_ns(const struct henge_shard *shard) {
    uint64_t due_ns;
    (void)next_list(shard, &due_ns);
    return due_ns;
}

static void run(struct henge_shard *shard, struct task *task) {
    const uint64_t began_ns = slice_begin(shard);
    if (task->page_bytes > 0) {
        pacer_release(task->pacer, task);
        pacer_charge(shard, task->pacer, task->page_bytes);
        task->charged_bytes = task->page_bytes;
        task->reserved_bytes = reservation_of(shard, task);
        task->pacer->reserved_bytes += task->reserved_bytes;
    }
    task->run(shard, task);
    slice_end(shard, began_ns);
}

void tasks_run(struct henge_shard *shard) {
    struct pacer *pacers[] = {&shard->sending, &shard->receiving};
    for (size_t i = 0; i < 2; i++) {
        if (!list_is_empty(&pacers[i]->waiting) || pacers[i]->reserved_bytes > 0) {
            pay(shard, pacers[i]);
            throttle_note_work(&shard->throttle, shard->now_ns);
        }
    }
    for (uint32_t count = 0; count < TASKS_PER_POLL;) {
        uint64_t due_ns;
        const struct list_link *list = next_list(shard, &due_ns);
        if (due_ns > shard->now_ns) {
            return;
        }
        struct task *task = first_of(list);
        list_remove(&task->link);
        if (list == &shard->tasks && task->pacer != NULL) {
            pay(shard, task->pacer);
            list_insert_last(&task->pacer->waiting, &task->link);
        } else {
            run(shard, task);
            count++;
        }
    }
}
