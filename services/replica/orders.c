/* services/replica/orders.c - work that shard 0 hands to all shards (jobs.c).
 *
 * Only shard 0 modifies the list, so it reads it without the lock. */
#include "services/replica/background.h"
#include "services/topology/extensions.h"

static void announce(struct henge_replica *replica) {
    counter_add(&replica->orders_version, 1);
    replica_wake_all(replica);
}

struct order *order_issue(struct henge_replica *replica, const struct order *order) {
    struct order *copy = memory_alloc_zeroed(&replica->memory, sizeof(*copy), HENGE_MEMORY_CORE);
    if (copy == NULL) {
        return NULL;
    }
    copy->number = ++replica->orders_issued;
    copy->kind = order->kind;
    copy->event = order->event;
    copy->state = order->state;
    atomic_init(&copy->unfinished, replica->options.shards);
    pthread_mutex_lock(&replica->lock);
    list_insert_last(&replica->orders, &copy->link);
    pthread_mutex_unlock(&replica->lock);
    announce(replica);
    return copy;
}

void order_free(struct henge_replica *replica, struct order *order) {
    pthread_mutex_lock(&replica->lock);
    list_remove(&order->link);
    pthread_mutex_unlock(&replica->lock);
    memory_release(&replica->memory, order, sizeof(*order), HENGE_MEMORY_CORE);
}

void orders_cancel_fetch(struct henge_replica *replica, uint64_t id) {
    pthread_mutex_lock(&replica->lock);
    LIST_FOR_EACH(link, &replica->orders) {
        struct order *order = LIST_ITEM(link, struct order, link);
        if (order->kind == ORDER_FETCH && order->event.id == id) {
            atomic_store_explicit(&order->is_cancelled, true, memory_order_relaxed);
        }
    }
    pthread_mutex_unlock(&replica->lock);
    announce(replica);
}

bool orders_collect(struct henge_replica *replica) {
    bool has_arrivals = false;
    /* Acquire: pairs with job_finish. */
    if (!atomic_load_explicit(&replica->has_finished_orders, memory_order_relaxed) ||
        !atomic_exchange_explicit(&replica->has_finished_orders, false, memory_order_acquire)) {
        return false;
    }
    LIST_FOR_EACH(link, &replica->orders) {
        struct order *order = LIST_ITEM(link, struct order, link);
        if (!order_is_finished(order)) {
            continue;
        }
        has_arrivals |= order->kind != ORDER_DELETE;
        if (order == replica->member.identity_order) {
            continue;
        }
        if (order->kind == ORDER_FETCH &&
            !atomic_load_explicit(&order->is_cancelled, memory_order_relaxed) &&
            topology_arrived(replica->member.topology, order->event.id,
                             atomic_load_explicit(&order->received_bytes, memory_order_relaxed)) ==
                HENGE_NO_MEMORY) {
            atomic_store_explicit(&replica->has_finished_orders, true, memory_order_relaxed);
        } else {
            order_free(replica, order);
        }
    }
    return has_arrivals;
}
