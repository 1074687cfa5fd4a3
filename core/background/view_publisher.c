/* core/background/view_publisher.c - see view_publisher.h. Atomic operations are sequentially
 * consistent, unless they say otherwise. */
#include "core/background/view_publisher.h"
#include "base/hash.h"
#include "core/background/offload.h"
#include "core/runtime/runtime_internal.h"
#include "core/view_file/disk.h"
#include <stdio.h>

#define HEARTBEAT_NS (500 * NS_PER_MS)
/* The minimum time between updates, which batches a burst of changes. */
#define PAUSE_NS (2 * NS_PER_MS)

struct view_publisher {
    /* Any thread. */
    _Atomic(struct henge_view *) offer;
    _Atomic(const char *) fault;             /* at least as recent as the offer */
    _Atomic uint32_t is_wanted, is_stopping; /* futexes */
    _Atomic int result;
    _Atomic uint64_t written_ns; /* on the runtime's clock */

    /* Gossip thread. */
    uint64_t offered_number; /* of the last view; 0: none yet */
    uint64_t due_ns;
    uint64_t rejoin_deadline_ns; /* for finding the peers that are saved in data_dir; 0: none */

    /* The publisher's thread. */
    struct view_writer writer;
    char path[PATH_MAX];

    /* The thread that starts or stops it. */
    pthread_t thread;
    bool is_running;
};

/* Release: pairs with the acquire with which the gossip thread checks for pins. */
static void unpin(struct henge_view *view) {
    if (view != NULL) {
        atomic_fetch_sub_explicit(&view->pins, 1, memory_order_release);
    }
}

static void raise_flag(_Atomic uint32_t *flag) {
    if (atomic_exchange(flag, 1) == 0) {
        futex_wake_all(flag);
    }
}

/* The publisher's thread. */

static void write_offer(const struct henge_node *node) {
    struct view_publisher *publisher = node->view_publisher;
    int result = view_writer_inspect(&publisher->writer);
    struct henge_view *view = atomic_exchange(&publisher->offer, NULL);
    if (view == NULL) {
        return;
    }
    const uint64_t now_ns = runtime_now_ns(node->runtime);
    const struct view_member *self = view_member_in_slot(view, view->self_slot);
    const struct view_heartbeat heartbeat = {
        .wall_ms = clock_wall_ms(),
        .is_stopped = self == NULL || self->status == HENGE_LEFT,
    };
    if (result == VIEW_WRITE_OK) {
        publisher->writer.image.fault =
            heartbeat.is_stopped ? NULL : atomic_load(&publisher->fault);
        result = view_writer_encode(&publisher->writer, view, now_ns);
    }
    unpin(view);
    if (result == VIEW_WRITE_OK) {
        result = view_writer_write(&publisher->writer, heartbeat);
    }
    if (result == VIEW_WRITE_OK) {
        atomic_store(&publisher->written_ns, now_ns);
    }
    atomic_store(&publisher->result, result);
}

static void *publisher_main(void *argument) {
    const struct henge_node *node = argument;
    struct view_publisher *publisher = node->view_publisher;
    (void)pthread_setname_np(pthread_self(), "henge-view-file");
    for (bool is_last = false; !is_last;) {
        futex_wait(&publisher->is_wanted, 0, NS_PER_S);
        atomic_store(&publisher->is_wanted, 0);
        is_last = atomic_load(&publisher->is_stopping) != 0;
        write_offer(node);
        futex_wait(&publisher->is_stopping, 0, PAUSE_NS);
    }
    view_writer_deinit(&publisher->writer);
    return NULL;
}

/* Starting and stopping. */

enum henge_status view_publisher_start(struct henge_node *node, char *reason, size_t capacity) {
    struct henge_runtime *runtime = node->runtime;
    if (node->config.view_file[0] == '\0') {
        return HENGE_OK;
    }
    struct view_publisher *publisher =
        memory_alloc_zeroed(&runtime->maintainer.memory, sizeof(*publisher), HENGE_MEMORY_CORE);
    if (publisher == NULL) {
        return HENGE_NO_MEMORY;
    }
    node->view_publisher = publisher;
    const uint64_t now_ns = runtime_now_ns(runtime);
    atomic_init(&publisher->written_ns, now_ns);
    if (node->former_count > 0) { /* they are first contacted after one probe period */
        publisher->rejoin_deadline_ns =
            now_ns + node->config.probe_period_ms * NS_PER_MS + TAKEOVER_WAIT_NS;
    }
    view_disk_resolve(node->config.view_file, publisher->path);
    view_writer_init(&publisher->writer, &runtime->maintainer.memory, publisher->path,
                     view_file_publisher(hash64_text(node->config.name), &node->address));
    publisher->is_running =
        offload_thread_create(runtime, &publisher->thread, publisher_main, node);
    if (!publisher->is_running) {
        snprintf(reason, capacity,
                 "view_file: cannot start its thread; raise the process's limit on threads");
        return HENGE_SYSTEM;
    }
    return HENGE_OK;
}

void view_publisher_stop(struct henge_node *node) {
    struct view_publisher *publisher = node->view_publisher;
    /* In a forked child, the thread and the file are the parent's. */
    if (publisher == NULL || !publisher->is_running || node->runtime->is_inherited) {
        return;
    }
    raise_flag(&publisher->is_stopping);
    raise_flag(&publisher->is_wanted);
    pthread_join(publisher->thread, NULL);
    publisher->is_running = false;
}

void view_publisher_free(struct henge_node *node) {
    view_publisher_stop(node);
    memory_release(&node->runtime->maintainer.memory, node->view_publisher,
                   sizeof(*node->view_publisher), HENGE_MEMORY_CORE);
}

/* The gossip thread. */

void view_publisher_member_changed(struct henge_node *node) {
    if (node->view_publisher != NULL) {
        node->view_publisher->due_ns = 0;
    }
}

/* Returns whether the node has its cluster's member list, and a view with the resulting ring. */
static bool has_complete_view(const struct henge_node *node, uint64_t now_ns) {
    const struct gossip_node *gossip = node->gossip;
    const struct condition_inputs *inputs = &node->conditions.inputs;
    const bool expects_cluster = inputs->has_other_seeds || inputs->has_requested_join ||
                                 now_ns < node->view_publisher->rejoin_deadline_ns;
    const bool has_list =
        gossip->has_joined && membership_join_state(gossip->membership) != JOIN_IN_PROGRESS;
    return (has_list || !expects_cluster) && !publication_has_members(&gossip->publication) &&
           !publication_has_ring(&gossip->publication);
}

static void offer(struct view_publisher *publisher, struct henge_view *view) {
    atomic_fetch_add_explicit(&view->pins, 1, memory_order_relaxed);
    unpin(atomic_exchange(&publisher->offer, view));
    publisher->offered_number = view->number;
    /* The thread takes one more offer after it sees this flag, but that may have been the last. */
    if (atomic_load(&publisher->is_stopping) != 0) {
        unpin(atomic_exchange(&publisher->offer, NULL));
    }
    raise_flag(&publisher->is_wanted);
}

uint64_t view_publisher_step(struct henge_node *node, const char *fault, uint64_t now_ns) {
    struct view_publisher *publisher = node->view_publisher;
    struct gossip_node *gossip = node->gossip;
    if (publisher == NULL || atomic_load(&publisher->is_stopping) != 0) {
        return TIME_NEVER;
    }
    /* A node that was evicted or has lost its name receives no updates, so it has no heartbeat. */
    if (gossip->is_silent || (publisher->offered_number == 0 && !has_complete_view(node, now_ns)) ||
        !gossip_node_read(gossip, now_ns)) {
        unpin(atomic_exchange(&publisher->offer, NULL));
        return now_ns + HEARTBEAT_NS;
    }
    if (now_ns >= publisher->due_ns || publisher->offered_number != gossip->views.number) {
        atomic_store(&publisher->fault, fault);
        offer(publisher, view_set_current(&gossip->views));
        publisher->due_ns = now_ns + HEARTBEAT_NS;
    }
    return publisher->due_ns;
}

struct view_publisher_report view_publisher_report(const struct henge_node *node, uint64_t now_ns) {
    struct view_publisher *publisher = node->view_publisher;
    if (publisher == NULL) {
        return (struct view_publisher_report){0};
    }
    const uint64_t written_ns = atomic_load(&publisher->written_ns);
    return (struct view_publisher_report){
        .is_stale = now_ns > written_ns + HENGE_VIEW_FILE_STALE_MS * NS_PER_MS,
        .is_waiting = publisher->offered_number == 0,
        .result = atomic_load(&publisher->result),
    };
}
