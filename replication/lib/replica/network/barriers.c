/* barriers.c - see barriers.h.
 *
 * An idle link sends a barrier immediately. Reads that arrive while it is in flight share the next
 * one. On a fast link, that follows the answer, which makes for large batches. On a slow link, such
 * a wait would add half a round trip to the average read, so barriers are pipelined at intervals of
 * a small fraction of the round trip. */
#include "replication/lib/replica/network/barriers.h"
#include "base/min_max.h"
#include "replication/lib/replica/network/relay.h"

enum { BARRIER_MS = 2000, BARRIERS_PER_ROUND_TRIP = 16 };
/* A shorter wait is not worth another message. */
#define INTERVAL_NS_MIN (2 * NS_PER_MS)

struct barrier {
    struct list_link link; /* in barriers.in_flight */
    struct list_link waiters;
    struct peer_link *target;
    struct call *call;
    uint64_t sent_ns;
};

static void barrier_free(struct henge_shard *shard, struct barrier *barrier) {
    barrier->target->barriers.in_flight--;
    list_remove(&barrier->link);
    blocks_release(&shard->blocks, barrier, sizeof(*barrier));
}

static void decide_all(struct henge_shard *shard, struct list_link *waiters, uint64_t epoch) {
    barrier_handler *decide = shard->barriers.decide;
    LIST_FOR_EACH(waiter, waiters) {
        list_remove(waiter);
        decide(shard, waiter, epoch);
    }
}

static void barrier_ended(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct barrier *barrier = owner;
    const bool is_done = answer->status == ANSWER_DONE;
    if (is_done) {
        barrier->target->barriers.round_trip_ns = shard->now_ns - barrier->sent_ns;
    }
    decide_all(shard, &barrier->waiters, is_done ? answer->next : 0);
    barrier_free(shard, barrier);
}

static void barrier_send(struct henge_shard *shard, struct peer_link *target) {
    const struct request request = {.kind = REQUEST_BARRIER, .timeout_ms = BARRIER_MS};
    struct barrier *barrier = blocks_alloc(&shard->blocks, sizeof(*barrier));
    if (barrier == NULL) {
        decide_all(shard, &target->barriers.waiters, 0);
        return;
    }
    *barrier = (struct barrier){.target = target, .sent_ns = shard->now_ns};
    list_init(&barrier->waiters);
    list_take_all(&target->barriers.waiters, &barrier->waiters);
    list_insert_last(&shard->barriers.in_flight, &barrier->link);
    target->barriers.in_flight++;
    target->barriers.sent_ns = shard->now_ns;
    barrier->call = relay_send(shard, target, &request, barrier_ended, barrier);
    if (barrier->call == NULL) {
        barrier_ended(shard, barrier, &(struct answer){.status = ANSWER_NONE});
    }
}

static uint64_t link_due_ns(const struct link_barriers *barriers) {
    if (barriers->in_flight == 0) {
        return 0;
    }
    if (barriers->in_flight == LINK_BARRIERS_MAX) {
        return TIME_NEVER;
    }
    return barriers->sent_ns +
           max_of(barriers->round_trip_ns / BARRIERS_PER_ROUND_TRIP, INTERVAL_NS_MIN);
}

/* Only for a mutant. */
static struct list_link *earliest_waiters(struct henge_shard *shard, struct peer_link *target) {
    LIST_FOR_EACH(link, &shard->barriers.in_flight) {
        struct barrier *barrier = LIST_ITEM(link, struct barrier, link);
        if (barrier->target == target) {
            return &barrier->waiters;
        }
    }
    return &target->barriers.waiters;
}

void barrier_await(struct henge_shard *shard, struct peer_link *target, struct list_link *waiter) {
    /* A barrier that was sent before the read arrived says nothing about it. */
    struct list_link *waiters =
        MUTANT(BARRIER_JOINED_LATE) ? earliest_waiters(shard, target) : &target->barriers.waiters;
    list_insert_last(waiters, waiter);
    if (list_is_empty(&target->barriers.link)) {
        list_insert_last(&shard->barriers.links, &target->barriers.link);
    }
}

void barriers_send(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->barriers.links) {
        struct peer_link *target = LIST_ITEM(link, struct peer_link, barriers.link);
        if (list_is_empty(&target->barriers.waiters)) {
            list_remove(link);
        } else if (link_due_ns(&target->barriers) <= shard->now_ns) {
            list_remove(link);
            barrier_send(shard, target);
        }
    }
}

uint64_t barriers_due_ns(const struct henge_shard *shard) {
    uint64_t due_ns = TIME_NEVER;
    LIST_FOR_EACH(link, &shard->barriers.links) {
        due_ns = time_earlier(due_ns, link_due_ns(LIST_ITEM(link, struct link_barriers, link)));
    }
    return due_ns;
}

void barriers_init(struct henge_shard *shard, barrier_handler *decide) {
    list_init(&shard->barriers.links);
    list_init(&shard->barriers.in_flight);
    shard->barriers.decide = decide;
}

void barriers_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->barriers.in_flight) {
        struct barrier *barrier = LIST_ITEM(link, struct barrier, link);
        call_abandon(&barrier->call);
        barrier_free(shard, barrier);
    }
}
