/* replication/lib/replica/network/relay.c - see relay.h.
 *
 * A sender finds a relay by sending barriers through a few candidates, and keeps testing it in the
 * same way while it has requests. So a relay that fails, or whose release cannot relay, needs no
 * special handling.
 *
 * A relay must own keys, and its disk and threads must not be hung. If it reaches one end only over
 * TCP, members may be marked down for the first few probe periods. Range copies, repair, leases and
 * tombstone collection are not relayed. A forwarded write that is stuck on the failing link, or at
 * a relay that fails, ends in doubt. Other operations are repeated on the new path. */
#include "replication/lib/replica/network/relay.h"
#include "base/min_max.h"
#include <stdio.h>
#include "replication/lib/replica/state/fence.h"

#define TEST_PERIOD_NS (250 * NS_PER_MS)
enum { TEST_MS = 1000 }; /* the timeout of a test, and how long its success counts */
enum { HOP_MS = 250 };   /* added to the sender's timeout, so that the relay's expires first */
enum { CANDIDATES = 4 }; /* tested at a time */

/* A call that awaits its answer: a sender's test, or a request that this shard has passed on. */
struct relay_call {
    struct list_link link;
    struct peer_link *target; /* of a test, */
    uint32_t candidate;       /* and its relay */
    uint64_t id;              /* otherwise, the request to answer */
};

static struct relay_call *relay_call_create(struct henge_shard *shard, struct relay_call fields) {
    struct relay_call *call = blocks_alloc(&shard->blocks, sizeof(*call));
    if (call != NULL) {
        *call = fields;
        list_insert_last(&shard->relaying.calls, &call->link);
    }
    return call;
}

static void relay_call_free(struct henge_shard *shard, struct relay_call *call) {
    list_remove(&call->link);
    blocks_release(&shard->blocks, call, sizeof(*call));
}

void relay_note_forget(struct henge_shard *shard, uint32_t sender,
                       struct henge_record_version tombstone) {
    struct henge_record_version *forgotten = &shard->relaying.forgotten[sender % BUDGET_IDS];
    *forgotten = version_newer(*forgotten, tombstone);
}

void relay_init(struct henge_shard *shard) {
    list_init(&shard->relaying.calls);
}

void relay_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->relaying.calls) {
        relay_call_free(shard, LIST_ITEM(link, struct relay_call, link));
    }
}

bool link_is_failing(struct henge_shard *shard, uint32_t slot) {
    struct link_table *links = &shard->replica->env->evidence.links;
    return peer_at(shard, slot)->loses_replies ||
           (slot != shard->self && link_state_of(links, slot) >= LINK_LAGGING);
}

static bool may_answer(struct henge_shard *shard, uint32_t slot) {
    const struct peer *peer = peer_at(shard, slot);
    return peer->shards > 0 && !peer->is_hung && henge_view_is_up(shard->view, slot);
}

/* --- Envelopes --- */

/* Returns false if the view does not list the member. */
static bool address(const struct henge_shard *shard, uint32_t slot, struct envelope *envelope) {
    struct henge_member member;
    if (henge_members_by_slot(shard->view, slot, &member) != HENGE_OK) {
        return false;
    }
    (void)snprintf(envelope->name, sizeof(envelope->name), "%s", member.name);
    return true;
}

/* Removes the envelope. Returns the slot of the member that it names, or HENGE_NO_SLOT. */
static uint32_t open_envelope(const struct henge_shard *shard, struct request *request,
                              uint32_t *index_out) {
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    struct henge_member member;
    const uint32_t kind = bytes_get_u32(&reader);
    *index_out = bytes_get_u32(&reader);
    const char *name = (const char *)bytes_get(&reader, HENGE_NAME_BYTES);
    if (reader.failed || name[HENGE_NAME_BYTES - 1] != '\0' ||
        !(request_serves_clients(kind) || kind == REQUEST_WITNESS) ||
        henge_members_find(shard->view, name, &member) != HENGE_OK || member.is_self) {
        return HENGE_NO_SLOT;
    }
    request->kind = (enum request_kind)kind;
    request->body = reader.at;
    request->body_bytes = bytes_left(&reader);
    return member.slot;
}

/* --- The sender --- */

static struct call *send_through(struct henge_shard *shard, uint32_t relay,
                                 struct peer_link *target, struct request request,
                                 void (*ended)(struct henge_shard *, void *, const struct answer *),
                                 void *owner) {
    const uint32_t shards = peer_at(shard, relay)->shards;
    struct envelope envelope = {
        .kind = REQUEST_RELAY,
        .next_hop = shards > 0 ? link_at(shard, relay, shard->index % shards) : NULL};
    request.envelope = &envelope;
    request.timeout_ms = (uint32_t)min_of((uint64_t)request.timeout_ms + HOP_MS, UINT32_MAX);
    return envelope.next_hop != NULL && address(shard, target->slot, &envelope)
               ? call_send(shard, target, &request, ended, owner)
               : NULL;
}

static bool has_relay(struct henge_shard *shard, const struct detour *detour) {
    return shard->now_ns < detour->valid_ns && may_answer(shard, detour->relay) &&
           !link_is_failing(shard, detour->relay);
}

static void tested(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct relay_call *test = owner;
    struct detour *detour = &test->target->detour;
    const bool works = answer->status == ANSWER_DONE;
    if (test->candidate == detour->relay || (works && !has_relay(shard, detour))) {
        detour->relay = test->candidate;
        detour->valid_ns = works ? shard->now_ns + TEST_MS * NS_PER_MS : 0;
    }
    detour->has_given_up &= !works;
    relay_call_free(shard, test);
}

/* Returns false if the member cannot be a relay. */
static bool test_relay(struct henge_shard *shard, struct peer_link *target, uint32_t candidate) {
    const struct request barrier = {.kind = REQUEST_BARRIER, .timeout_ms = TEST_MS};
    const struct topology_member *member = roster_at(shard->view, candidate);
    if (member == NULL || member->weight == 0 || candidate == shard->self ||
        !may_answer(shard, candidate) || link_is_failing(shard, candidate)) {
        return false;
    }
    struct relay_call *test =
        relay_call_create(shard, (struct relay_call){.target = target, .candidate = candidate});
    if (test != NULL && send_through(shard, candidate, target, barrier, tested, test) == NULL) {
        relay_call_free(shard, test);
    }
    return true;
}

/* Tests the last relay and, unless that is known to work, the next few members of the roster. Each
 * sender starts after itself, which spreads the load. */
static void search(struct henge_shard *shard, struct peer_link *target) {
    const struct view_topology *topology = shard->view->topology;
    const uint32_t members = topology->record.members_count;
    const uint32_t first = view_topology_index(topology, shard->self);
    struct detour *detour = &target->detour;
    (void)test_relay(shard, target, detour->relay);
    for (uint32_t i = 0, tests = 0; i < members && tests < CANDIDATES && !has_relay(shard, detour);
         i++) {
        const uint32_t slot = view_topology_slot(topology, (first + ++detour->cursor) % members);
        tests += slot != detour->relay && test_relay(shard, target, slot);
    }
}

bool relay_is_needed(struct henge_shard *shard, const struct henge_quorum *quorum) {
    bool has_failing = false;
    for (uint32_t i = 0; i < quorum->count; i++) {
        has_failing |= link_is_failing(shard, quorum->slots[i]);
    }
    if (!has_failing) {
        return false;
    }
    struct henge_quorum direct = *quorum;
    for (uint32_t i = 0; i < quorum->count; i++) {
        const uint32_t slot = quorum->slots[i];
        const bool is_reliable = slot == shard->self ||
                                 (roster_is_up(shard->view, slot) && !link_is_failing(shard, slot));
        if (is_reliable && henge_quorum_add(&direct, slot)) {
            return false;
        }
    }
    return true;
}

static bool may_use_relay(struct henge_shard *shard, const struct peer_link *target) {
    return target != NULL && link_is_failing(shard, target->slot) &&
           may_answer(shard, target->slot) && !MUTANT(NO_RELAYS);
}

/* Continues the search, and returns whether a relay is known to work. */
static bool find_relay(struct henge_shard *shard, struct peer_link *target) {
    struct detour *detour = &target->detour;
    if (shard->now_ns >= detour->test_ns) {
        /* A write on the failing link would end in doubt, so a new search gets some time. */
        if (shard->now_ns >= detour->test_ns + TEST_PERIOD_NS && !detour->has_given_up) {
            detour->patient_ns = shard->now_ns + TEST_PERIOD_NS;
        }
        detour->test_ns = shard->now_ns + TEST_PERIOD_NS;
        search(shard, target);
    }
    struct evidence *evidence = &shard->replica->env->evidence;
    if (has_relay(shard, detour)) {
        detour->patient_ns = shard->now_ns + 2 * TEST_PERIOD_NS;
        counter_set(&evidence->relayed_ns, shard->now_ns);
        return true;
    }
    if (shard->now_ns >= detour->patient_ns) {
        detour->has_given_up = true;
        counter_set(&evidence->unrelayed_ns, shard->now_ns);
    }
    return false;
}

bool relay_has_better_path(struct henge_shard *shard, const struct call *call) {
    struct link_table *links = &shard->replica->env->evidence.links;
    /* A link that only lags still answers, which is better than leaving a write in doubt. */
    return call != NULL && may_use_relay(shard, call->target) &&
           (link_state_of(links, call->target->slot) != LINK_LAGGING ||
            peer_at(shard, call->target->slot)->loses_replies) &&
           find_relay(shard, call->target) && call->target->detour.relay != call->next_hop;
}

struct call *relay_send(struct henge_shard *shard, struct peer_link *target,
                        const struct request *request,
                        void (*ended)(struct henge_shard *, void *, const struct answer *),
                        void *owner) {
    if (!may_use_relay(shard, target)) {
        return call_send(shard, target, request, ended, owner);
    }
    if (find_relay(shard, target)) {
        if (request->kind == REQUEST_WRITE) {
            shard->relaying.write_epoch = shard->epoch;
        }
        return send_through(shard, target->detour.relay, target, *request, ended, owner);
    }
    /* The link may still carry small messages, or those on an established connection. */
    return target->detour.has_given_up ? call_send(shard, target, request, ended, owner) : NULL;
}

/* --- The relay --- */

static void passed_on(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct relay_call *call = owner;
    const struct answer rejection = {.status = ANSWER_REJECTED};
    const bool was_not_sent = answer->status == ANSWER_NONE && !answer->is_in_doubt;
    respond(shard, (struct respondent){.id = call->id}, was_not_sent ? &rejection : answer);
    relay_call_free(shard, call);
}

static bool pass_on(struct henge_shard *shard, uint32_t sender, struct request request,
                    uint64_t id) {
    uint32_t index;
    const uint32_t slot = open_envelope(shard, &request, &index);
    struct envelope envelope = {.kind = REQUEST_RELAYED, .next_hop = link_at(shard, slot, index)};
    if (envelope.next_hop == NULL || !may_answer(shard, slot) || link_is_failing(shard, slot) ||
        shard->is_stopping || request.timeout_ms <= HOP_MS || !address(shard, sender, &envelope)) {
        return false;
    }
    request.envelope = &envelope;
    request.timeout_ms -= HOP_MS;
    struct relay_call *call = relay_call_create(shard, (struct relay_call){.id = id});
    if (call != NULL && call_send(shard, envelope.next_hop, &request, passed_on, call) == NULL) {
        relay_call_free(shard, call);
        return false;
    }
    return call != NULL;
}

void relay_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                   uint64_t id) {
    if (!pass_on(shard, sender, *request, id)) {
        respond_with(shard, (struct respondent){.id = id}, ANSWER_REJECTED);
    }
}

/* --- The target --- */

/* Returns whether a tombstone that superseded the write may have been collected since, by this
 * process or by an earlier one. Only the sender's tombstones matter, because the fence rejects the
 * write once the key has another primary, and other members' clocks may be ahead. */
static bool may_be_superseded(const struct henge_shard *shard, uint32_t sender,
                              const struct request *write) {
    struct bytes_reader reader = bytes_reader_of(write->body, write->body_bytes);
    struct henge_record record;
    const uint64_t run_epoch =
        atomic_load_explicit(&shard->view->live_status->run_epoch, memory_order_relaxed);
    return !wire_get_record(&reader, &record) ||
           ((run_epoch == 0 || version_epoch(record.version) < run_epoch) &&
            !MUTANT(RELAY_OUTLIVES_RUN)) ||
           (!henge_record_version_is_newer(record.version,
                                           shard->relaying.forgotten[sender % BUDGET_IDS]) &&
            !MUTANT(RELAY_OUTLIVES_TOMBSTONE));
}

uint32_t relay_unwrap(const struct henge_shard *shard, struct request *request) {
    uint32_t index;
    const uint32_t sender = open_envelope(shard, request, &index);
    return request->kind == REQUEST_WRITE && may_be_superseded(shard, sender, request)
               ? (uint32_t)HENGE_NO_SLOT
               : sender;
}
