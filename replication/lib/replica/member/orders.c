/* replication/lib/replica/member/orders.c - work that shard 0 hands to all shards (jobs.c).
 *
 * Only shard 0 modifies the list, so it reads it without the lock. */
#include "replication/lib/replica/background/background.h"
#include "replication/lib/topology/member/extensions.h"

#define COUNT_BYTES_NS (100 * NS_PER_MS)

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
    copy->question = order->question;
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

static void count_bytes(struct henge_replica *replica, const struct order *order) {
    if (order->kind == ORDER_FETCH) {
        topology_count_bytes(replica->member.topology, order->event.id,
                             atomic_load_explicit(&order->received_bytes, memory_order_relaxed));
    }
}

static void count_bytes_periodically(struct henge_replica *replica) {
    const uint64_t now_ns = replica->shards[0]->now_ns;
    if (now_ns - replica->member.counted_ns < COUNT_BYTES_NS) {
        return;
    }
    replica->member.counted_ns = now_ns;
    LIST_FOR_EACH(link, &replica->orders) {
        count_bytes(replica, LIST_ITEM(link, struct order, link));
    }
}

bool orders_collect(struct henge_replica *replica) {
    bool has_arrivals = false;
    count_bytes_periodically(replica);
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
        count_bytes(replica, order);
        has_arrivals |= order->kind != ORDER_DELETE;
        if (order == replica->member.identity_order) {
            continue;
        }
        if (order->kind == ORDER_FETCH &&
            !atomic_load_explicit(&order->is_cancelled, memory_order_relaxed) &&
            henge_topology_arrived(replica->member.topology, order->event.id) == HENGE_NO_MEMORY) {
            atomic_store_explicit(&replica->has_finished_orders, true, memory_order_relaxed);
        } else {
            order_free(replica, order);
        }
    }
    return has_arrivals;
}
