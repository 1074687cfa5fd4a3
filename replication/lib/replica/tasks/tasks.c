/* tasks.c - see tasks.h. */
#include "replication/lib/replica/tasks/tasks.h"
#include "base/min_max.h"

/* A longer poll was probably paused, and does not justify a longer slice. */
#define FOREGROUND_NS_MAX (100 * NS_PER_MS)

static struct task *first_of(const struct list_link *tasks) {
    return LIST_ITEM(tasks->next, struct task, link);
}

/* --- Sharing the thread --- */

static struct shares *filled_shares(struct henge_shard *shard) {
    struct tasks *tasks = &shard->tasks;
    if (tasks->shares.filled_ns != shard->now_ns) {
        shares_fill(&tasks->shares, shard->now_ns, background_share(shard), tasks->foreground_ns);
    }
    return &tasks->shares;
}

uint64_t slice_begin(const struct henge_shard *shard) {
    return env_now_ns(shard->replica->env);
}

void slice_charge(struct henge_shard *shard, enum task_class class, uint64_t elapsed_ns) {
    if (class != TASK_TIMER) {
        shares_charge(filled_shares(shard), class, elapsed_ns);
        shard->tasks.background_ns += elapsed_ns;
    }
}

bool slice_is_over(struct henge_shard *shard, enum task_class class, uint64_t began_ns) {
    struct shares *shares = filled_shares(shard);
    const bool is_over = slice_begin(shard) - began_ns >= shares_left_ns(shares, class);
    if (is_over) {
        shares_note_waiting(shares, class);
    }
    return is_over;
}

/* --- Scheduling --- */

void tasks_init(struct henge_shard *shard) {
    list_init(&shard->tasks.scheduled);
    for (enum task_class class = 0; class < TASK_CLASSES; class ++) {
        list_init(&shard->tasks.ready[class]);
    }
    shares_init(&shard->tasks.shares);
    pacers_init(shard);
    throttle_init(&shard->throttle);
}

void task_init(struct task *task, void (*run)(struct henge_shard *shard, struct task *task)) {
    *task = (struct task){.run = run};
    list_init(&task->link);
}

void task_schedule_paced(struct henge_shard *shard, struct task *task, enum task_class class,
                         uint64_t due_ns, struct pacer *pacer, uint64_t page_bytes) {
    struct list_link *scheduled = &shard->tasks.scheduled;
    list_remove(&task->link);
    task->due_ns = time_later(due_ns, shard->now_ns);
    task->class = class;
    task->pacer = pacer;
    task->page_bytes = page_bytes;
    struct list_link *place = scheduled->previous;
    while (place != scheduled && LIST_ITEM(place, struct task, link)->due_ns > task->due_ns) {
        place = place->previous;
    }
    list_insert_after(place, &task->link);
}

/* --- Running --- */

static void make_ready(struct tasks *tasks, struct task *task) {
    list_insert_last(&tasks->ready[task->class], &task->link);
}

static void take_due(struct henge_shard *shard) {
    struct tasks *tasks = &shard->tasks;
    while (!list_is_empty(&tasks->scheduled) &&
           first_of(&tasks->scheduled)->due_ns <= shard->now_ns) {
        struct task *task = first_of(&tasks->scheduled);
        list_remove(&task->link);
        if (task->pacer != NULL) {
            pacer_enqueue(task);
        } else {
            make_ready(tasks, task);
        }
        tasks->has_waiting = true;
    }
}

/* Returns false if the pacer is idle. */
static bool admit_pages(struct henge_shard *shard, struct pacer *pacer) {
    if (pacer_is_idle(pacer)) {
        return false;
    }
    throttle_note_work(&shard->throttle, shard->now_ns);
    for (struct task *task; (task = pacer_admit(shard, pacer)) != NULL;) {
        make_ready(&shard->tasks, task);
    }
    return true;
}

/* Returns false if no task is left. One that is scheduled meanwhile waits for the next poll. */
static bool run_class(struct henge_shard *shard, enum task_class class) {
    const struct list_link *ready = &shard->tasks.ready[class];
    while (!list_is_empty(ready)) {
        const uint64_t began_ns = slice_begin(shard);
        if (class != TASK_TIMER && shares_left_ns(filled_shares(shard), class) == 0) {
            shares_note_waiting(&shard->tasks.shares, class);
            throttle_note_work(&shard->throttle, shard->now_ns);
            return true;
        }
        struct task *task = first_of(ready);
        list_remove(&task->link);
        task->run(shard, task);
        slice_end(shard, class, began_ns);
    }
    return false;
}

void tasks_run(struct henge_shard *shard) {
    take_due(shard);
    if (!shard->tasks.has_waiting) {
        return;
    }
    bool has_waiting = false;
    for (enum pacer_kind kind = 0; kind < PACERS; kind++) {
        has_waiting |= admit_pages(shard, pacer_of(shard, kind));
    }
    for (enum task_class class = 0; class < TASK_CLASSES; class ++) {
        has_waiting |= run_class(shard, class);
    }
    shard->tasks.has_waiting = has_waiting;
}

uint64_t tasks_end_poll(struct henge_shard *shard) {
    struct tasks *tasks = &shard->tasks;
    const uint64_t poll_ns = slice_begin(shard) - shard->polled_ns;
    tasks->foreground_ns =
        min_of(poll_ns - min_of(poll_ns, tasks->background_ns), FOREGROUND_NS_MAX);
    tasks->background_ns = 0;

    uint64_t due_ns =
        list_is_empty(&tasks->scheduled) ? TIME_NEVER : first_of(&tasks->scheduled)->due_ns;
    for (enum pacer_kind kind = 0; tasks->has_waiting && kind < PACERS; kind++) {
        due_ns = time_earlier(due_ns, pacer_due_ns(shard, pacer_of(shard, kind)));
    }
    for (enum task_class class = TASK_RECOVERY; tasks->has_waiting && class < TASK_CLASSES;
         class ++) {
        if (!list_is_empty(&tasks->ready[class])) {
            due_ns = time_earlier(due_ns, shares_due_ns(&tasks->shares, class));
        }
    }
    return due_ns;
}
