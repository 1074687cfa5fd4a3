/* routing.c - decides whether a command on the cluster port is executed or redirected.
 *
 * `CLUSTER SLOTS` and `CLUSTER SHARDS` list the cluster ports, so a library that uses them can
 * start from either port. `CLUSTER NODES` lists the kind of port on which it was received.
 * `redis-cli -c` fetches no table, and is redirected only if it starts from a cluster port. Each
 * member is listed at its endpoint (see endpoints.h), as a primary without replicas. kv also
 * answers `CLUSTER INFO`, MYID and KEYSLOT, and accepts READONLY, READWRITE and ASKING, which have
 * no effect.
 *
 * The cluster port forwards a command instead of redirecting it in these cases:
 *
 * - Its keys are in different slots. Redis would reply CROSSSLOT.
 * - The primary is suspected or dead. The command waits for the new primary.
 * - Only one of this member and the primary requires a password, or TLS.
 * - Any slot's primary or owners changed in the last second or two, so other members might redirect
 *   the client back. A member that is stopping cannot wait that long: see departure.h.
 * - It is on a watched key, or in a MULTI block. A stopping member redirects a whole block.
 * - It is in a batch that the client could not resend: see can_follow.
 *
 * When a member is killed, redis-py and ioredis retry and refresh their tables, and report an error
 * if they run out of retries before the failover ends. `redis-cli -c` reports a connection error
 * until that member is suspected. `redis-benchmark --cluster` 7.0 exits, as it does after a join if
 * it was started on a cluster port. With redis-py 4.3.4, one command can fail with "cannot pickle"
 * when a startup node stops. Pipelined commands on one key can execute out of order if only the
 * earlier one is redirected.
 *
 * If only some members of a new cluster set KV_CLUSTER_PORT, it does not form, and a coordinator
 * logs that they `use different key hashes`. Empty the data directories of the members that lack
 * the variable, and restart them with it. */
#include "replication/servers/frontend/routing/routing.h"

#include "replication/servers/frontend/routing/departure.h"
#include "replication/servers/frontend/routing/moves.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* Members receive an epoch at different times. If the old primary redirected immediately, the new
 * one could send the client straight back, until the client gave up. So for this long after a
 * slot's primary has changed, commands are forwarded instead. That includes those for other slots,
 * so that a stopping member is the first to redirect its clients (see layout.c). */
enum { SPREAD_NS = 1000 * 1000000 };

enum { RELOAD_MS = 1000 }; /* allowed for a client to reload its table after MOVED */

/* Commands on the cluster port for another member's keys, on all threads. */
static atomic_uint_fast64_t redirected, forwarded;

const char *routing_advice(const char *reason) {
    return strstr(reason, "key hash") != NULL ? ": set KV_CLUSTER_PORT on all members or on none"
                                              : "";
}

void routing_configure(struct henge_replica_options *options) {
    options->hash = slot_hash;
    options->hash_id = SLOT_HASH_ID;
    options->partitions_max = SLOTS;
}

uint32_t routing_member(const struct henge_view *view, uint32_t slot) {
    const uint32_t primary = henge_view_primary(view, (uint64_t)slot << (64 - SLOT_BITS), NULL);
    /* During a failover, a command that is accepted here waits for the new primary. */
    return primary != HENGE_NO_SLOT && henge_view_is_up(view, primary) ? primary
                                                                       : henge_view_self(view);
}

static bool is_listed(const struct henge_view *view, uint32_t member) {
    struct endpoint unused;
    return member != HENGE_NO_SLOT && henge_view_is_up(view, member) &&
           endpoint_find(view, member, &unused);
}

static bool are_all_listed(const struct henge_view *view) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (member.weight > 0 ? !is_listed(view, member.slot)
                              : !henge_view_is_up(view, member.slot)) {
            return false;
        }
    }
    return henge_members_count(view) >= henge_ring_members_count(ring);
}

bool routing_stands_in(const struct henge_view *view) {
    bool stands_in = false;
    uint32_t listed = henge_view_self(view);
    for (uint32_t slot = are_all_listed(view) ? SLOTS : 0; slot < SLOTS && !stands_in; slot++) {
        const uint32_t primary = henge_view_primary(view, (uint64_t)slot << (64 - SLOT_BITS), NULL);
        stands_in = primary != listed && !is_listed(view, primary);
        listed = primary;
    }
    return stands_in;
}

void routing_turn(struct routing *routing, uint64_t now_ms) {
    const struct henge_view *view;
    struct timespec time;
    henge_reader_begin(routing->reader, &view);
    const uint64_t epoch = henge_view_epoch(view);
    (void)moves_observe(view, now_ms);
    henge_reader_end(routing->reader);
    if (routing->stable_epoch == 0) { /* a process that has just started is not ahead of others */
        routing->stable_epoch = routing->next_epoch = epoch;
    }
    if (epoch == routing->stable_epoch) {
        return;
    }
    clock_gettime(CLOCK_MONOTONIC, &time);
    const uint64_t now = (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
    if (now >= routing->stable_ns) {
        routing->stable_epoch = routing->next_epoch;
        routing->stable_ns = epoch != routing->next_epoch ? now + SPREAD_NS : 0;
        routing->next_epoch = epoch;
    }
}

/* ioredis 5 follows MOVED in a batch only if all errors name the same slot, and no write has
 * succeeded. Otherwise it fails those commands and keeps its table, so later batches fail too. */
static bool can_follow(struct session *session, uint32_t slot) {
    struct command_batches *batches = &session->batches;
    if (!session->is_ioredis || session->library_major > 5 ||
        session->transaction.state == QUEUING) {
        return true;
    }
    batches->mix_slots |= batches->is_preceded && slot != batches->last_slot;
    batches->last_slot = slot;
    return !batches->mix_slots || !(batches->is_preceded || batches->is_followed);
}

bool routing_redirect(struct session *session, const struct slice *keys, size_t count,
                      size_t step) {
    struct routing *routing = session->clients->routing;
    const uint32_t slot = slot_of(keys[0]);
    const bool follows = can_follow(session, slot);
    /* A forwarded command must not overtake an earlier one that has been redirected. */
    const bool is_resending = session->clients->now_ms < session->batches.redirected_until_ms;
    const struct henge_view *view;
    struct endpoint target;
    departure_note_command(session->clients->now_ms);
    henge_reader_begin(routing->reader, &view);
    const uint32_t member = routing_member(view, slot);
    bool is_local = member == henge_view_self(view);
    bool is_one_slot = true;
    for (size_t i = step; i < count; i += step) {
        const uint32_t other = slot_of(keys[i]);
        is_one_slot &= other == slot;
        is_local &= routing_member(view, other) == member;
    }
    /* Each key is a separate operation, so keys of several slots can be forwarded. */
    const bool redirects =
        !is_local && is_one_slot && (follows || is_resending) &&
        (moves_observe(view, session->clients->now_ms) <= routing->stable_epoch ||
         departure_has_begun()) &&
        endpoint_find(view, member, &target);
    henge_reader_end(routing->reader);
    if (!is_local) {
        atomic_fetch_add_explicit(redirects ? &redirected : &forwarded, 1, memory_order_relaxed);
    }
    if (redirects) {
        char text[ENDPOINT_HOST_BYTES + 32];
        snprintf(text, sizeof(text), "-MOVED %u %s:%u", slot, target.host, target.cluster_port);
        resp_write_text(replies_now(&session->replies), text);
    }
    if (redirects && follows) {
        session->batches.redirected_until_ms = session->clients->now_ms + RELOAD_MS;
    }
    return redirects;
}

bool routing_redirect_block(struct session *session, struct slice key) {
    departure_note_command(session->clients->now_ms);
    return departure_has_begun() && routing_redirect(session, &key, 1, 1);
}

void routing_describe(const struct routing *routing, struct buffer *text) {
    enum { SECTION_BYTES = 128 };
    if (routing == NULL) {
        resp_write_text(text, "# Routing\r\ncluster_enabled:0");
        return;
    }
    text->end +=
        (size_t)snprintf(buffer_reserve(text, SECTION_BYTES), SECTION_BYTES,
                         "# Routing\r\ncluster_enabled:1\r\ncluster_redirected:%" PRIuFAST64
                         "\r\ncluster_forwarded:%" PRIuFAST64 "\r\n",
                         atomic_load_explicit(&redirected, memory_order_relaxed),
                         atomic_load_explicit(&forwarded, memory_order_relaxed));
}
