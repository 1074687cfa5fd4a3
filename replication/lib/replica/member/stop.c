/* replication/lib/replica/member/stop.c - the graceful stop.
 *
 * - First, every shard finishes the writes that it has in flight as a primary, and starts no new
 *   ones.
 * - The member then withdraws its report, so that a coordinator marks it down and its primaries
 *   move. It still votes, but rejects forwarded operations, which their senders retry.
 * - With options.may_stop, it keeps accepting and forwarding operations until that agrees.
 * - It stops once its own operations have completed and nothing has been forwarded to it for a
 *   while, because an operation that arrived as the connection closed would be in doubt.
 * - Then, or shortly before the timeout, the shards stop voting and seal their storages. One whose
 *   list is empty saves an infinite floor, and each saves its list. */
#include "base/min_max.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/topology/member/extensions.h"

#define LINGER_NS (250 * NS_PER_MS)
#define CHECK_NS (10 * NS_PER_MS)
enum { CLOSING_PARTS = 8 }; /* the last save may take one part in this many of the timeout */

static enum stop_step step_of(struct henge_shard *shard) {
    const struct topology_member *self = roster_at(shard->view, shard->self);
    if (dispatch_is_writing(shard)) {
        return STOP_NONE;
    }
    if (shard->epoch == 0 ||
        atomic_load_explicit(&shard->replica->has_no_successor, memory_order_relaxed)) {
        return STOP_IDLE;
    }
    if (self != NULL && self->weight > 0 && self->status != TOPOLOGY_DOWN) {
        return STOP_QUIET;
    }
    shard->handed_over_ns = shard->handed_over_ns != 0 ? shard->handed_over_ns : shard->now_ns;
    return !replica_is_stop_held(shard->replica) && shard->queues.count == 0 &&
                   shard->now_ns >=
                       time_later(shard->handed_over_ns, shard->forwarded_ns) + LINGER_NS
               ? STOP_IDLE
               : STOP_QUIET;
}

void stop_shard_step(struct henge_shard *shard) {
    shard->is_stopping = counter_get(&shard->replica->stop_timeout_ms) != 0;
    if (shard->is_stopping) {
        enum stop_step step = step_of(shard);
        if (atomic_load_explicit(&shard->replica->is_closing, memory_order_relaxed) &&
            checkpoint_close(shard) && step == STOP_IDLE) {
            step = STOP_FINISHED;
        }
        atomic_store_explicit(&shard->stop_step, step, memory_order_relaxed);
        shard_wake_at(shard, shard->now_ns + CHECK_NS);
    }
}

/* Returns whether another member could record that this one is down. */
static bool has_other_coordinator(const struct henge_replica *replica) {
    char name[HENGE_NAME_BYTES];
    for (size_t i = 0;
         henge_topology_store_member_at(replica->member.topology, i, name) == HENGE_OK; i++) {
        if (strcmp(name, henge_node_name(replica->node)) != 0) {
            return true;
        }
    }
    return false;
}

/* The time that the application takes does not count toward the timeout. */
static void ask_application(const struct henge_shard *shard) {
    struct henge_replica *replica = shard->replica;
    if (!replica_is_stop_held(replica) || shard->handed_over_ns == 0 ||
        shard->now_ns < shard->handed_over_ns + LINGER_NS) {
        return;
    }
    replica->member.stop_began_ns = shard->now_ns;
    if (replica->options.may_stop(replica->options.context)) {
        atomic_store_explicit(&replica->is_released, true, memory_order_relaxed);
    }
}

void stop_member_step(struct henge_shard *shard) {
    struct henge_replica *replica = shard->replica;
    struct local_member *member = &replica->member;
    uint32_t step = STOP_FINISHED;
    if (!shard->is_stopping) {
        return;
    }
    member->stop_began_ns = member->stop_began_ns != 0 ? member->stop_began_ns : shard->now_ns;
    ask_application(shard);
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        const uint32_t own =
            atomic_load_explicit(&replica->shards[i]->stop_step, memory_order_relaxed);
        step = own < step ? own : step;
    }
    const uint64_t elapsed_ns = shard->now_ns - member->stop_began_ns;
    const uint64_t timeout_ns = (counter_get(&replica->stop_timeout_ms) - 1) * NS_PER_MS;
    if (!member->has_withdrawn && (step >= STOP_QUIET || elapsed_ns >= timeout_ns / 2)) {
        topology_withdraw(member->topology);
        member->has_withdrawn = true;
    }
    if (!has_other_coordinator(replica)) {
        atomic_store_explicit(&replica->has_no_successor, true, memory_order_relaxed);
    }
    if ((step >= STOP_IDLE ||
         elapsed_ns >= timeout_ns - min_of(timeout_ns / CLOSING_PARTS, CLOSE_WAIT_NS)) &&
        !atomic_exchange_explicit(&replica->is_closing, true, memory_order_relaxed)) {
        atomic_store_explicit(&replica->is_released, true, memory_order_relaxed);
        replica_wake_all(replica);
    }
    if (step == STOP_FINISHED || elapsed_ns >= timeout_ns || MUTANT(STOPS_ABRUPTLY)) {
        replica_end(replica, HENGE_STOPPED);
    }
}
