/* peers.c - other shards, and the requests that are sent to them.
 *
 * A member advertises `henge.replica = SHARDS+SERVICE+r` in its metadata, and its shard i serves
 * SERVICE + i. It puts e before the r if its engine allows expiry, or E to ask the coordinators to
 * enable it.
 *
 * Small requests may overtake large ones on a connection. The exceptions are a FORGET, and the
 * other requests that every owner must answer: they arrive after all earlier WRITEs, which could
 * otherwise bring a deleted key back. An empty answer means that the request's outcome is unknown.
 * The rejection of a WRITE whose `next` is 1 promises that it was not admitted.
 *
 * A shard's thread copies a large value when it is submitted, sent and received. Each copy of
 * 16 MiB delays its other operations by a few milliseconds. */
#include "replication/lib/replica/network/peers.h"
#include "base/hash.h"
#include "core/managed/record/fault_report.h"
#include "replication/lib/topology/member/extensions.h"
#include <stdlib.h>

enum { HEADER_BYTES_MAX = WIRE_HEADER_BYTES + WIRE_ENVELOPE_BYTES };

/* --- Members and links --- */

/* Returns false if the member runs no replica, or gossip has yet to deliver its metadata. */
static bool read_shards(const struct henge_member *member, struct peer *peer) {
    const char *text = henge_member_metadata_get(member, REPLICA_METADATA_KEY);
    if (text == NULL || strstr(text, REPLICA_IS_OPEN) == NULL) {
        return false;
    }
    char *end;
    const unsigned long shards = strtoul(text, &end, 10);
    const unsigned long service = strtoul(end, NULL, 10);
    if (member->status <= HENGE_SUSPECT && shards <= HENGE_SHARDS_MAX &&
        service <= UINT16_MAX - HENGE_SHARDS_MAX) {
        peer->shards = (uint16_t)shards;
        peer->service = (uint16_t)service;
    }
    return true;
}

static struct peer peer_look_up(const struct henge_shard *shard, uint32_t slot) {
    struct peer peer = {.view_number = shard->view->number};
    struct henge_member member;
    if (henge_members_by_slot(shard->view, slot, &member) != HENGE_OK) {
        return peer;
    }
    peer.has_replica = read_shards(&member, &peer);
    if (member.status > HENGE_SUSPECT) {
        return peer;
    }
    const struct fault_report faults =
        fault_report_read(henge_member_metadata_get(&member, FAULT_REPORT_KEY));
    peer.faults = faults.flags;
    peer.is_hung = (faults.flags & FAULTS_HUNG) != 0;
    peer.loses_replies =
        (faults.flags & FAULT_BLACK_HOLE) != 0 &&
        fault_report_names(&faults, fault_peer_id(hash64_text(shard->replica->env->config->name)));
    return peer;
}

const struct peer *peer_refresh(struct henge_shard *shard, uint32_t slot) {
    static const struct peer none = {.involved = {UINT64_MAX, UINT64_MAX}};
    struct peers *peers = &shard->peers;
    while (slot >= peers->slots_capacity) {
        if (slot >= HENGE_NO_SLOT ||
            !memory_grow_array(&shard->blocks.memory, &peers->by_slot, &peers->slots_capacity,
                               peers->slots_capacity, HENGE_NO_SLOT, sizeof(struct peer),
                               HENGE_MEMORY_CORE)) {
            return &none;
        }
    }
    const struct henge_record_version involved = peers->by_slot[slot].involved;
    peers->by_slot[slot] = peer_look_up(shard, slot);
    peers->by_slot[slot].involved = involved;
    return &peers->by_slot[slot];
}

void peer_note_involved(struct henge_shard *shard, uint32_t slot,
                        struct henge_record_version version) {
    if (peer_at(shard, slot)->view_number == shard->view->number) { /* unless out of memory */
        struct peer *peer = &shard->peers.by_slot[slot];
        peer->involved = version_newer(peer->involved, version);
    }
}

bool silence_is_reported(const struct henge_view *view, const char *name) {
    const uint32_t id = fault_peer_id(hash64_text(name));
    struct henge_member member;
    for (size_t i = 0; id != 0 && henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (member.status == HENGE_ALIVE &&
            fault_report_read(henge_member_metadata_get(&member, FAULT_REPORT_KEY)).silent_peer ==
                id) {
            return true;
        }
    }
    return false;
}

/* Another member's report comes a probe period before gossip suspects the member. Reading all
 * reports is O(members), so it is done on first use in a view. */
bool peer_is_silent(struct henge_shard *shard, uint32_t slot) {
    const struct topology_member *member = roster_at(shard->view, slot);
    if (member == NULL || member->status != TOPOLOGY_DOWN ||
        peer_at(shard, slot)->view_number != shard->view->number) { /* out of memory */
        return false;
    }
    struct peer *peer = &shard->peers.by_slot[slot];
    if (peer->silence == SILENCE_UNKNOWN) {
        peer->silence = silence_is_reported(shard->view, member->name) ? SILENCE_REPORTED
                                                                       : SILENCE_NOT_REPORTED;
    }
    return peer->silence == SILENCE_REPORTED;
}

static struct peer_link *link_create(struct henge_shard *shard, uint64_t key, uint32_t slot,
                                     uint32_t index) {
    struct peers *peers = &shard->peers;
    struct peer_link *link = blocks_alloc(&shard->blocks, sizeof(*link));
    if (link == NULL ||
        !memory_grow_array(&shard->blocks.memory, &peers->links, &peers->links_capacity,
                           peers->links_count, UINT32_MAX / 2, sizeof(struct peer_link *),
                           HENGE_MEMORY_CORE) ||
        !map_set(&peers->link_index, key, peers->links_count)) {
        blocks_release(&shard->blocks, link, sizeof(*link));
        return NULL;
    }
    *link = (struct peer_link){.slot = slot, .index = index, .detour.relay = HENGE_NO_SLOT};
    list_init(&link->writes);
    list_init(&link->blocked[WORK_SMALL]);
    list_init(&link->blocked[WORK_LARGE]);
    list_init(&link->unblocked);
    list_init(&link->barriers.waiters);
    list_init(&link->barriers.link);
    list_init(&link->lists.unsent);
    peers->links[peers->links_count++] = link;
    return link;
}

static uint64_t link_key(uint32_t slot, uint32_t index) {
    return (uint64_t)slot * HENGE_SHARDS_MAX + index;
}

struct peer_link *link_find(struct henge_shard *shard, uint32_t slot, uint32_t index) {
    const uint32_t *found =
        index < HENGE_SHARDS_MAX ? map_find(&shard->peers.link_index, link_key(slot, index)) : NULL;
    return found != NULL ? shard->peers.links[*found] : NULL;
}

struct peer_link *link_at(struct henge_shard *shard, uint32_t slot, uint32_t index) {
    if (index >= peer_at(shard, slot)->shards) {
        return NULL;
    }
    struct peer_link *link = link_find(shard, slot, index);
    link = link != NULL ? link : link_create(shard, link_key(slot, index), slot, index);
    shard->peers.by_slot[slot].recent_link = link;
    return link;
}

static void link_unblock(struct henge_shard *shard, struct peer_link *link) {
    if (list_is_empty(&link->unblocked) &&
        !(list_is_empty(&link->blocked[WORK_SMALL]) && list_is_empty(&link->blocked[WORK_LARGE]))) {
        list_insert_last(&shard->peers.unblocked, &link->unblocked);
    }
}

void links_unblock(struct henge_shard *shard, uint32_t slot) {
    for (uint32_t i = 0; i < peer_at(shard, slot)->shards; i++) {
        const uint32_t *found = map_find(&shard->peers.link_index, link_key(slot, i));
        if (found != NULL) {
            link_unblock(shard, shard->peers.links[*found]);
        }
    }
}

/* --- Calls --- */

static struct charge call_charge(const struct peer_link *target) {
    return charge_of(BUDGET_CALLS, link_id(target->slot, target->index), CALL_BYTES);
}

struct call *call_create(struct henge_shard *shard,
                         void (*ended)(struct henge_shard *, void *, const struct answer *),
                         void *owner) {
    struct call *call = blocks_alloc(&shard->blocks, sizeof(*call));
    if (call != NULL) {
        *call = (struct call){.ended = ended, .owner = owner};
        list_insert_last(&shard->peers.calls, &call->link);
    }
    return call;
}

static void call_free(struct henge_shard *shard, struct call *call) {
    list_remove(&call->link);
    blocks_release(&shard->blocks, call, sizeof(*call));
}

/* Writes what precedes request->body, and returns its size. */
static size_t put_header(uint8_t bytes[HEADER_BYTES_MAX], const struct request *request,
                         const struct peer_link *target) {
    const struct envelope *envelope = request->envelope;
    struct bytes_writer writer = bytes_writer_of(bytes, HEADER_BYTES_MAX);
    bytes_put_u64(&writer, request->token);
    bytes_put_u32(&writer, envelope != NULL ? envelope->kind : request->kind);
    bytes_put_u32(&writer, request->flags);
    if (envelope == NULL) {
        return WIRE_HEADER_BYTES;
    }
    bytes_put_u32(&writer, request->kind);
    bytes_put_u32(&writer, target->index);
    bytes_put(&writer, envelope->name, sizeof(envelope->name));
    return HEADER_BYTES_MAX;
}

struct call *call_send(struct henge_shard *shard, struct peer_link *target,
                       const struct request *request,
                       void (*ended)(struct henge_shard *, void *, const struct answer *),
                       void *owner) {
    if (target == NULL ||
        (target->is_full = !budget_admits(&shard->budgets, call_charge(target)))) {
        return NULL;
    }
    const struct peer_link *hop = request->envelope != NULL ? request->envelope->next_hop : target;
    uint8_t header[HEADER_BYTES_MAX];
    const size_t header_bytes = put_header(header, request, target);
    const struct peer *peer = peer_at(shard, hop->slot);
    struct call *call = hop->index < peer->shards ? call_create(shard, ended, owner) : NULL;
    if (call == NULL) {
        return NULL;
    }
    /* An odd context distinguishes the request from those of the application. */
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = hop->slot,
                                          .timeout_ms = request->timeout_ms,
                                          .payload = request->body,
                                          .payload_bytes = request->body_bytes,
                                          .context = (char *)call + 1,
                                          .has_service = true,
                                          .service = (uint16_t)(peer->service + hop->index)};
    const struct message_parts parts = {header, header_bytes, request->shared};
    const enum henge_status status =
        messenger_request_parts(shard->messenger, request->is_ordered, &message, &parts, NULL);
    if (status != HENGE_OK) {
        target->is_full = status == HENGE_FULL;
        call_free(shard, call);
        return NULL;
    }
    call->target = target;
    call->next_hop = hop->slot;
    call->bytes = (uint32_t)(header_bytes + request->body_bytes);
    call->sent_ns = shard->now_ns;
    call->timed_kind = lag_times_request(request) ? request->kind : 0;
    call->is_write = request->kind == REQUEST_WRITE;
    if (call->is_write) {
        list_remove(&call->link);
        list_insert_last(&target->writes, &call->link);
    }
    (void)budget_take(&shard->budgets, call_charge(target));
    target->calls++;
    shard->peers.has_unflushed = true;
    return call;
}

void call_end(struct henge_shard *shard, struct call *call, const struct answer *answer) {
    __builtin_prefetch(call->owner);
    const struct call ended = *call;
    call_free(shard, call);
    if (ended.target != NULL) {
        struct charge charge = call_charge(ended.target);
        budget_release(&shard->budgets, &charge);
        link_unblock(shard, ended.target);
        ended.target->calls--;
        if (ended.timed_kind != 0) {
            lag_note_answer(&ended.target->times, ended.timed_kind, answer, ended.sent_ns,
                            shard->now_ns);
        }
        if (ended.is_write && answer->status != ANSWER_DONE) {
            note_missed_write(shard, ended.sent_ns);
        } else if (ended.is_write && !MUTANT(OUTAGE_IGNORES_ACKS)) {
            shard->peers.by_slot[ended.target->slot].involved =
                (struct henge_record_version){VERSION_MANAGED | shard->epoch, shard->sequence};
        }
    }
    if (ended.owner != NULL) {
        ended.ended(shard, ended.owner, answer);
    }
}

bool calls_take(struct henge_shard *shard, const struct henge_message_event *event) {
    if ((uintptr_t)event->context % 2 == 0) {
        return false;
    }
    struct call *call = (void *)((char *)event->context - 1);
    struct answer answer = {.status = ANSWER_NONE,
                            .is_in_doubt = event->status == HENGE_OK || event->in_doubt};
    if (event->status == HENGE_OK && event->payload_bytes >= WIRE_HEADER_BYTES) {
        struct bytes_reader reader = bytes_reader_of(event->payload, event->payload_bytes);
        const uint64_t word = bytes_get_u64(&reader);
        answer.status = (uint32_t)word;
        answer.is_unverified = (word >> 32 & ANSWER_IS_UNVERIFIED) != 0;
        answer.may_be_outdated = answer.is_unverified || (word >> 32 & ANSWER_MAY_BE_OUTDATED) != 0;
        answer.next = bytes_get_u64(&reader);
        answer.body = reader.at;
        answer.body_bytes = bytes_left(&reader);
        answer.shared = messenger_event_buffer(shard->messenger);
    }
    if (answer.status != ANSWER_NONE) {
        call->target->verified_epoch = answer.is_unverified ? 0 : shard->epoch;
        call->target->outdated_epoch = answer.may_be_outdated ? shard->epoch : 0;
    }
    call_end(shard, call, &answer);
    return true;
}

void links_init(struct henge_shard *shard) {
    shard->peers.link_index = map_of(&shard->blocks.memory, HENGE_MEMORY_CORE);
    list_init(&shard->peers.calls);
    list_init(&shard->peers.unblocked);
}

void peers_free(struct henge_shard *shard) {
    struct peers *peers = &shard->peers;
    struct memory *memory = &shard->blocks.memory;
    LIST_FOR_EACH(link, &peers->calls) {
        call_free(shard, LIST_ITEM(link, struct call, link));
    }
    for (uint32_t i = 0; i < peers->links_count; i++) {
        LIST_FOR_EACH(link, &peers->links[i]->writes) {
            call_free(shard, LIST_ITEM(link, struct call, link));
        }
        blocks_release(&shard->blocks, peers->links[i], sizeof(struct peer_link));
    }
    map_deinit(&peers->link_index);
    memory_release(memory, peers->links, peers->links_capacity * sizeof(struct peer_link *),
                   HENGE_MEMORY_CORE);
    memory_release(memory, peers->by_slot, peers->slots_capacity * sizeof(struct peer),
                   HENGE_MEMORY_CORE);
}
