/* stress_ordering - lets ThreadSanitizer check the stores by which a reader gives up an object.
 *
 * x86 orders all stores, so only the sanitizer notices one that is too weak. Under random schedules
 * it often does not, because another release store usually follows before the writer looks. Here
 * the reader uses an object, takes one more step, and stalls until the writer has freed the object.
 * The threads take turns through fences, which the sanitizer ignores, so the reader's last step
 * alone must order the use before the free.
 *
 * Without the sanitizer, this checks that the step lets the object be freed. Exit 0 = passed. */
#include "base/epoch.h"
#include "henge/inline.h"
#include <pthread.h>
#include <sched.h>
#include <stdio.h>

struct object {
    struct epoch_entry entry;
    volatile uint64_t is_freed;
};

enum stage { STARTED, ENTERED, REPLACED, STEPPED, POLLED };

struct trial {
    const char *name;
    void (*step)(struct trial *trial);
    bool is_root; /* a hazard pointer protects the object, and otherwise an epoch */

    struct epoch_reader *reader;
    struct object old, next;
    epoch_source source;
    _Atomic enum stage stage;
    bool has_used_freed;
};

static void end(struct trial *trial) {
    epoch_end(trial->reader);
}

static void end_inline(struct trial *trial) {
    struct henge_inline_reader head = {
        .layout = HENGE_INLINE_READER_LAYOUT,
        .announced = (struct henge_inline_section *)(void *)trial->reader,
    };
    henge_inline_end((struct henge_reader *)(void *)&head);
}

/* epoch_end is left out here and below, as if the writer had missed its store. */
static void announce_epoch(struct trial *trial) {
    epoch_announce(trial->reader);
}

static void request_root(struct trial *trial) {
    epoch_request_root(trial->reader, &trial->source);
}

static void advance(struct trial *trial, enum stage stage) {
    SANITIZER_FENCE();
    atomic_store_explicit(&trial->stage, stage, memory_order_relaxed);
}

static void await(struct trial *trial, enum stage stage) {
    while (atomic_load_explicit(&trial->stage, memory_order_relaxed) != stage) {
        sched_yield();
    }
    SANITIZER_FENCE();
}

static void *run_reader(void *argument) {
    struct trial *trial = argument;
    const struct object *object = epoch_begin_root(trial->reader, &trial->source);
    advance(trial, ENTERED);
    await(trial, REPLACED);
    trial->has_used_freed = object->is_freed;
    trial->step(trial);
    advance(trial, STEPPED);
    await(trial, POLLED);
    if (epoch_reader_is_inside(trial->reader)) {
        epoch_end(trial->reader);
    }
    return NULL;
}

static void release_object(struct epoch_entry *entry) {
    ((struct object *)(void *)entry)->is_freed = true;
}

static bool passes(struct epoch_domain *domain, struct trial *trial) {
    trial->reader = epoch_reader_create(domain);
    atomic_init(&trial->source, &trial->old);
    pthread_t thread;
    if (pthread_create(&thread, NULL, run_reader, trial) != 0) {
        return false;
    }
    await(trial, ENTERED);
    /* Pairs with the acquire in epoch_request_root. */
    atomic_store_explicit(&trial->source, &trial->next, memory_order_release);
    if (trial->is_root) {
        epoch_retire_root(domain, &trial->old, &trial->old.entry, release_object);
    } else {
        epoch_retire(domain, &trial->old.entry, release_object);
    }
    epoch_poll(domain);
    advance(trial, REPLACED);
    await(trial, STEPPED);
    epoch_poll(domain);
    advance(trial, POLLED);
    pthread_join(thread, NULL);
    epoch_reader_destroy(trial->reader);
    return trial->old.is_freed && !trial->has_used_freed;
}

int main(void) {
    static struct trial trials[] = {
        {.name = "epoch_end", .step = end},
        {.name = "epoch_end with a root", .step = end, .is_root = true},
        {.name = "henge_inline_end", .step = end_inline, .is_root = true},
        {.name = "epoch_announce", .step = announce_epoch},
        {.name = "epoch_request_root", .step = request_root, .is_root = true},
    };
    struct memory memory;
    memory_init(&memory, NULL);
    struct epoch_domain *domain = epoch_domain_create(&memory, 1);
    int code = 0;
    for (size_t i = 0; i < sizeof(trials) / sizeof(trials[0]); i++) {
        const bool has_passed = passes(domain, &trials[i]);
        printf("%s: %s\n", has_passed ? "passed" : "FAILED", trials[i].name);
        code |= !has_passed;
    }
    epoch_domain_destroy(domain);
    return code;
}
