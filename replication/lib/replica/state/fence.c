/* replication/lib/replica/state/fence.c - pinned views, and the admission of fenced requests.
 *
 * A member answers in an epoch only once no thread holds an older view (henge/primary.h). A shard
 * always pins its latest view, and counts the storage calls that were admitted under that epoch.
 * When the epoch changes, the old view stays pinned until those have completed. One old view is
 * enough, because it also covers every epoch after it. */
#include "replication/lib/replica/state/fence.h"

const struct henge_view *fence_next_view(struct henge_shard *shard) {
    const struct henge_view *view;
    henge_reader_begin(shard->reader, &view);
    const bool is_new = view != shard->view;
    if (is_new) {
        henge_view_pin(view);
    }
    henge_reader_end(shard->reader);
    return is_new ? view : NULL;
}

void fence_switch(struct henge_shard *shard, const struct henge_view *view) {
    struct fence *fence = &shard->fence;
    const struct henge_view *old = shard->view;
    if (henge_view_epoch(view) != shard->epoch) {
        if (fence->holds > 0 && fence->previous == NULL) {
            fence->previous = old;
            fence->switched_ns = shard->now_ns;
            old = NULL;
        }
        fence->previous_holds += fence->holds;
        fence->holds = 0;
    }
    if (old != NULL) {
        henge_view_unpin(old);
    }
    shard->view = view;
    shard->epoch = henge_view_epoch(view);
    shard->self = henge_view_self(view);
}

void fence_release(struct henge_shard *shard, uint64_t hold) {
    struct fence *fence = &shard->fence;
    if (hold == 0) {
        return;
    }
    if (hold == shard->epoch) {
        fence->holds--;
    } else if (--fence->previous_holds == 0) {
        henge_view_unpin(fence->previous);
        fence->previous = NULL;
    }
}

uint64_t fence_begin_handover(struct henge_shard *shard) {
    ASSERT(!shard->fence.is_lenient);
    shard->fence.is_lenient = true;
    return fence_hold(shard, shard->epoch);
}

void fence_end_handover(struct henge_shard *shard, uint64_t hold) {
    shard->fence.is_lenient = false;
    fence_release(shard, hold);
}

bool fence_is_overdue(const struct henge_shard *shard, uint64_t hold) {
    const uint64_t limit_ns = shard->replica->env->evidence.stall_ns / 3;
    return hold != 0 && hold != shard->epoch && limit_ns != 0 &&
           shard->now_ns > shard->fence.switched_ns + limit_ns;
}

uint64_t fence_admit(const struct henge_shard *shard, uint64_t hash, uint32_t sender,
                     uint64_t token, bool is_write) {
    const struct fence *fence = &shard->fence;
    if (!shard->is_open || sender == HENGE_NO_SLOT || !shard_has(shard, hash)) {
        return 0;
    }
    if (henge_view_admit(shard->view, hash, sender, token) == HENGE_OK ||
        MUTANT(REPLICA_NOT_FENCED)) {
        return shard->epoch;
    }
    /* While the previous view is pinned, this member has not answered the new primary. */
    return is_write && fence->is_lenient &&
                   henge_view_admit(fence->previous, hash, sender, token) == HENGE_OK
               ? henge_view_epoch(fence->previous)
               : 0;
}

uint64_t fence_ready_epoch(const struct henge_shard *shard) {
    /* Acquire: pairs with node_topology_set_ready_epoch. */
    return shard->is_open
               ? atomic_load_explicit(&shard->view->live_status->ready_epoch, memory_order_acquire)
               : 0;
}

uint64_t fence_start_epoch(const struct henge_shard *shard) {
    return atomic_load_explicit(&shard->view->live_status->run_epoch, memory_order_relaxed);
}

void fence_close(struct henge_shard *shard) {
    if (shard->fence.previous != NULL) {
        henge_view_unpin(shard->fence.previous);
    }
    if (shard->view != NULL) {
        henge_view_unpin(shard->view);
    }
}
