/* replication/lib/replica/requests/lease.c - see leases.h.
 *
 *     request  the token is the holder's epoch; u32 its shard, u32 milliseconds (0: a release)
 *     answer   `next` is the milliseconds granted, or 0
 *
 * Only reads trigger requests, so an idle cluster sends none. A lease belongs to one epoch. When a
 * shard sees the next one, it releases its leases, so only a holder that has failed or is
 * partitioned makes the owners wait.
 *
 * Steady reads renew a lease at 40% of its duration, so none of them waits. Each pair of members
 * uses the shorter of their settings, or no lease if either has 0, so the setting can be changed in
 * a rolling restart. A promise delays the owner's adoption of the whole epoch, so every key that
 * the epoch affects may wait for up to one lease. */
#include "base/min_max.h"
#include "replication/lib/replica/requests/requests.h"

enum { REQUEST_MS = 2000 };
/* Percentages of the lease duration, measured from the time of the request. */
enum { TRUSTED_PERCENT = 80, RENEW_PERCENT = 40, RETRY_PERCENT = 10, RELEASE_PERCENT = 200 };

static uint64_t share_ns(uint64_t duration_ms, uint32_t percent) {
    return duration_ms * (NS_PER_MS / 100) * percent;
}

uint64_t lease_clock_ns(const struct henge_replica *replica) {
    const struct service_env *env = replica->env;
    if (replica->options.lease_clock_ns != NULL) {
        return replica->options.lease_clock_ns(replica->options.context);
    }
    return env->clock->is_simulated ? env_now_ns(env) : clock_boot_ns();
}

/* --- The holder --- */

static void answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct lease *lease = owner;
    const uint64_t asked_ms = shard->leases.duration_ms;
    const uint64_t granted_ms =
        MUTANT(LEASE_IGNORES_GRANT) ? asked_ms : min_of(answer->next, asked_ms);
    /* The promise started at an unknown time after the request was sent. */
    const uint64_t start_ns =
        MUTANT(LEASE_COUNTED_FROM_ANSWER) ? lease_clock_ns(shard->replica) : lease->asked_ns;
    lease->call = NULL;
    if (answer->status != ANSWER_DONE || granted_ms == 0) {
        lease->renew_ns = start_ns + share_ns(asked_ms, RETRY_PERCENT);
        return;
    }
    lease->trusted_ns =
        start_ns + share_ns(granted_ms, MUTANT(LEASE_WITHOUT_MARGIN) ? 100 : TRUSTED_PERCENT);
    lease->renew_ns = MUTANT(LEASE_RENEWED_LATE) ? lease->trusted_ns
                                                 : start_ns + share_ns(granted_ms, RENEW_PERCENT);
}

/* Returns NULL if nothing was sent. A duration of 0 releases the lease, and the answer is
 * ignored. */
static struct call *send_request(struct henge_shard *shard, struct peer_link *target,
                                 uint32_t duration_ms) {
    const uint32_t body[] = {htole32(shard->index), htole32(duration_ms)};
    const struct request request = {.kind = REQUEST_LEASE,
                                    .token = shard->epoch,
                                    .body = body,
                                    .body_bytes = sizeof(body),
                                    .timeout_ms = REQUEST_MS};
    if (!henge_view_is_up(shard->view, target->slot) || !witness_has_heard(shard, target)) {
        return NULL;
    }
    return call_send(shard, target, &request, answered, duration_ms != 0 ? &target->lease : NULL);
}

SLOW_PATH static void renew(struct henge_shard *shard, struct peer_link *target) {
    const struct leases *leases = &shard->leases;
    struct lease *lease = &target->lease;
    lease->asked_ns = leases->now_ns;
    lease->call = send_request(shard, target, leases->duration_ms);
    lease->renew_ns = lease->call != NULL
                          ? TIME_NEVER
                          : leases->now_ns + share_ns(leases->duration_ms, RETRY_PERCENT);
}

bool leases_cover(struct henge_shard *shard, const struct henge_quorum *quorum, uint64_t hash) {
    struct leases *leases = &shard->leases;
    if (leases->duration_ms == 0 || quorum->epoch != shard->epoch) {
        return false;
    }
    if (leases->now_ns == 0) {
        leases->now_ns = lease_clock_ns(shard->replica);
    }
    struct henge_quorum promised = *quorum;
    for (uint32_t i = 0; i < quorum->count; i++) {
        const uint32_t slot = quorum->slots[i];
        struct peer_link *target = slot != shard->self ? link_for(shard, slot, hash) : NULL;
        if (target != NULL && leases->now_ns >= target->lease.renew_ns) {
            renew(shard, target);
        }
        if (target != NULL && leases->now_ns < target->lease.trusted_ns) {
            promised.added |= (uint16_t)(1U << i);
        }
    }
    /* This member needs no lease from itself, because the shard has the view pinned. */
    return (promised.added != 0 && MUTANT(LEASE_WITHOUT_QUORUM)) ||
           henge_quorum_add(&promised, shard->self);
}

static void release(struct henge_shard *shard, struct peer_link *target, uint64_t now_ns) {
    struct lease *lease = &target->lease;
    const uint64_t over_ns = lease->asked_ns + share_ns(shard->leases.duration_ms, RELEASE_PERCENT);
    if (lease->asked_ns != 0 && (lease->call != NULL || now_ns < over_ns) &&
        !MUTANT(LEASE_NOT_RELEASED)) {
        (void)send_request(shard, target, 0);
    }
    call_abandon(&lease->call);
    lease->asked_ns = lease->renew_ns = 0;
    lease->trusted_ns = MUTANT(LEASE_OUTLIVES_EPOCH) ? lease->trusted_ns : 0;
}

/* --- The owner --- */

/* Returns the milliseconds granted. */
static uint32_t promise(struct henge_shard *shard, struct lease *lease, uint64_t epoch,
                        uint32_t asked_ms) {
    const uint32_t granted_ms = min_of(asked_ms, shard->leases.duration_ms);
    /* Once the shard has seen a later epoch, it must not delay adopting it any further. It becomes
     * ready in that epoch only after all earlier promises have expired. */
    if (granted_ms == 0 || fence_ready_epoch(shard) != shard->epoch ||
        (epoch != shard->epoch && !MUTANT(LEASE_OF_OLD_EPOCH))) {
        return 0;
    }
    /* Do not use the time of the poll, because it may precede the request. */
    lease->promised_ns =
        time_later(lease->promised_ns, lease_clock_ns(shard->replica) + granted_ms * NS_PER_MS);
    shard->leases.promised_epoch = shard->epoch;
    return granted_ms;
}

void lease_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                   uint64_t id) {
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    const uint32_t index = bytes_get_u32(&reader);
    const uint32_t asked_ms = bytes_get_u32(&reader);
    struct peer_link *holder = reader.failed ? NULL : link_at(shard, sender, index);
    struct answer answer = {.status = holder != NULL ? ANSWER_DONE : ANSWER_REJECTED};
    if (holder != NULL && asked_ms != 0) {
        answer.next = promise(shard, &holder->lease, request->token, asked_ms);
    } else if (holder != NULL && request->token == shard->leases.promised_epoch) {
        holder->lease.promised_ns = 0;
    }
    respond(shard, (struct respondent){.id = id}, &answer);
}

/* A promise ends only when it expires or is released. A holder that is marked down, or whose port
 * is closed, may still be running behind a firewall. */
static uint64_t last_promise_ns(const struct henge_shard *shard) {
    uint64_t last_ns = 0;
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        const struct peer_link *holder = shard->peers.links[i];
        if (!MUTANT(LEASE_ENDS_WHEN_DOWN) || roster_is_up(shard->view, holder->slot)) {
            last_ns = time_later(last_ns, holder->lease.promised_ns);
        }
    }
    return last_ns;
}

void leases_end_epoch(struct henge_shard *shard) {
    struct leases *leases = &shard->leases;
    if (leases->duration_ms == 0) {
        return;
    }
    const uint64_t now_ns = lease_clock_ns(shard->replica);
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        release(shard, shard->peers.links[i], now_ns);
    }
    if (leases->hold == 0 && now_ns < last_promise_ns(shard) && !MUTANT(LEASE_NOT_AWAITED)) {
        leases->hold = fence_hold(shard, shard->epoch);
    }
}

void leases_step(struct henge_shard *shard) {
    struct leases *leases = &shard->leases;
    if (leases->hold == 0) {
        return;
    }
    const uint64_t now_ns = lease_clock_ns(shard->replica);
    const uint64_t last_ns = last_promise_ns(shard);
    if (now_ns < last_ns) {
        shard_wake_at(shard, shard->now_ns + (last_ns - now_ns));
        return;
    }
    fence_release(shard, leases->hold);
    leases->hold = 0;
    messenger_wake(shard->replica->shards[0]->messenger); /* shard 0 adopts the epoch */
}
