/* membership/messages.c - message handlers, one per type.
 *
 * All updates go through apply_updates, after the whole message has been validated. Each update is
 * merged, and its reactions run, before the next one is read. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/state/cluster_merge.h"

/* Sends a gossiping node the updates that it has missed: a death, a refutation or a new generation.
 * A GOSSIP_REPLY is never answered, so two nodes cannot reply to each other forever.
 *
 * The reply is encoded only after the whole packet has been applied, because a later update in the
 * packet may replace a record that an earlier one refers to. */
enum { REPLY_UPDATES_MAX = 16 };

struct gossip_reply {
    uint64_t name_hashes[REPLY_UPDATES_MAX];
    bool are_full[REPLY_UPDATES_MAX];
    uint32_t count;
};

/* Adds the subject of an outdated update to the reply if the sender's view of it is wrong. An older
 * version that is also ALIVE needs no reply. */
static void note_reply(const struct node_state *state, struct gossip_reply *reply,
                       const struct update *received) {
    const uint32_t slot = table_find(&state->table, received->name_hash);
    const bool was_live = received->liveness.status < HENGE_DEAD;
    bool is_missed, is_full = false;
    if (slot == NO_SLOT) {
        is_missed = was_live && tombstones_find(&state->tombstones, received->name_hash) != NULL;
    } else {
        const struct member *held = member_at(state, slot);
        const bool is_new_generation = member_generation(held) > received->liveness.generation;
        const bool was_refuted =
            held->status == HENGE_ALIVE && received->liveness.status != HENGE_ALIVE;
        is_missed = is_new_generation || was_refuted || (held->status >= HENGE_DEAD && was_live);
        is_full = held->status < HENGE_DEAD && (is_new_generation || !was_live);
    }
    if (is_missed && reply->count < REPLY_UPDATES_MAX) {
        reply->name_hashes[reply->count] = received->name_hash;
        reply->are_full[reply->count++] = is_full;
    }
}

static void send_reply(struct node_state *state, const struct gossip_reply *reply,
                       const struct incoming_message *incoming) {
    if (reply->count == 0 || incoming->source->stream != 0) {
        return;
    }
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_GOSSIP_REPLY);
    if (writer.start == NULL) {
        return;
    }
    struct bytes_writer count_at = writer;
    uint16_t count = 0;
    bytes_put_u16(&writer, 0);
    for (uint32_t i = 0; i < reply->count; i++) {
        const struct update held =
            merge_held_update(state, reply->name_hashes[i], reply->are_full[i]);
        if (held.liveness.generation != 0 && wire_update_bytes(&held) <= bytes_available(&writer)) {
            wire_update_put(&writer, &held);
            count++;
        }
    }
    bytes_put_u16(&count_at, count);
    message_answer(state, incoming, &writer);
}

/* Merges the `count` updates that incoming_check has validated. Returns whether any of them had a
 * new record. */
static bool apply_updates(struct membership *membership, struct incoming_message *incoming,
                          uint32_t count, enum merge_origin origin) {
    struct node_state *state = &membership->state;
    struct gossip_reply reply = {.count = 0};
    struct update update;
    struct record_fields fields;
    bool has_new_record = false;
    incoming->is_duplicate = incoming->header.type == MESSAGE_GOSSIP;
    for (uint32_t i = 0; i < count; i++) {
        incoming_next(state, incoming, &update, &fields);
        incoming->is_duplicate &=
            update.notice.kind == NOTICE_NONE && merge_repeated_slot(state, &update) != NO_SLOT;
        struct merge_result result =
            membership_apply(membership, &update, &fields, origin, incoming);
        has_new_record |= result.transition.has_new_payload;
        if (origin == MERGE_GOSSIP && result.outcome == MERGE_SAME) {
            gossip_feedback(&membership->gossip, state, result.slot, &update);
        }
        if (incoming->header.type == MESSAGE_GOSSIP && result.outcome == MERGE_BEHIND) {
            note_reply(state, &reply, &update);
        }
    }
    incoming_trailing(state, incoming);
    send_reply(state, &reply, incoming);
    return has_new_record;
}

static void receive_gossip(struct membership *membership, struct incoming_message *incoming) {
    uint16_t count = bytes_get_u16(&incoming->reader);
    if (incoming_check(&membership->state, incoming, count)) {
        apply_updates(membership, incoming, count, MERGE_GOSSIP);
    }
}

static void receive_tree(struct membership *membership, struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    struct wire_tree request;
    if (!tree_receive(&membership->tree, state, incoming, &request)) {
        return;
    }
    const bool is_news = apply_updates(membership, incoming, request.count, MERGE_GOSSIP);
    if ((request.flags & TREE_LAGGING) != 0) {
        anti_entropy_lagging(&membership->anti_entropy, state);
    }
    tree_accept(&membership->tree, state, incoming, &request, is_news);
}

/* Anti-entropy. */

static void receive_sync(struct membership *membership, struct incoming_message *incoming) {
    const struct membership_observer *observer = &membership->state.observer;
    const bool is_request =
        anti_entropy_receive(&membership->anti_entropy, &membership->state, incoming);
    /* An unsolicited SYNC shows an unreachable node that a member is trying to contact it. */
    if (is_request && membership->is_unreachable && observer->on_contacted != NULL) {
        observer->on_contacted(observer->context);
    }
}

void end_join_pull(struct membership *membership, enum join_pull pull) {
    if (pull != JOIN_PULL_OPEN) {
        join_pull_over(&membership->join, &membership->state, pull == JOIN_PULL_COMPLETE);
    }
}

static void receive_records(struct membership *membership, struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    struct wire_records records;
    (void)wire_records_get(&incoming->reader, &records); /* incoming_check detects a failure */
    if (!incoming_check(state, incoming, records.count)) {
        return;
    }
    const uint64_t fingerprint = state->table.fingerprint;
    apply_updates(membership, incoming, records.count, MERGE_SYNC);
    if (state->table.fingerprint != fingerprint) {
        anti_entropy_repaired(&membership->anti_entropy, state);
    }
    end_join_pull(membership,
                  pull_applied(&membership->anti_entropy.pulls, state, incoming, &records));
}

static void receive_compare(struct membership *membership, struct incoming_message *incoming) {
    struct compared compared;
    const uint32_t slot =
        comparison_receive(&membership->comparison, &membership->state, incoming, &compared);
    if (slot != NO_SLOT) {
        (void)anti_entropy_peer_ring(&membership->anti_entropy, slot, compared.has_other_ring);
        owners_compared(membership->owners, slot, &compared);
    }
}

/* Join bursts. */

static void pause_for_burst(struct membership *membership, uint32_t members) {
    const struct node_state *state = &membership->state;
    anti_entropy_pause(&membership->anti_entropy, state, lazy_push_pause_ns(state, members));
}

static void receive_offer(struct membership *membership, struct incoming_message *incoming) {
    const uint32_t members =
        lazy_push_receive(&membership->lazy_push, &membership->state, incoming);
    if (members > 0) {
        table_expect(&membership->state.table, members);
        pause_for_burst(membership, members);
        join_hint(&membership->join, &membership->state, &incoming->source->address);
    }
}

/* Join and leave. */

static void receive_join(struct membership *membership, struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    const bool can_stream = stream_payloads_available(&membership->anti_entropy.pulls.payloads);
    struct join_request request;
    const struct installed_ring *ring = membership->ring_spread.ring;
    if (!join_request_get(&membership->join, state, incoming, can_stream,
                          ring != NULL ? ring->features : 0, &request)) {
        return;
    }
    if (request.reply.result == JOIN_REFUSED_RELEASE) {
        release_check_refused(&membership->release_check, state, &incoming->header,
                              &request.fields);
    }
    if (request.is_admitted &&
        membership_apply(membership, &request.joiner, &request.fields, MERGE_GOSSIP, incoming)
                .outcome == MERGE_REFUSED) {
        join_request_refuse(state, &request);
    }
    if (request.is_admitted) {
        request.reply.predecessor = (uint8_t)predecessors_fate(
            &membership->predecessors, state, membership_known_side(membership), &request.joiner);
    }
    request.reply.is_minority = owners_know_minority(membership->owners);
    request.reply.has_join_burst = lazy_push_is_holding(&membership->lazy_push);
    if (request.reply.has_join_burst) {
        pause_for_burst(membership, table_size(&state->table));
    }
    join_request_answer(state, incoming, &request.reply);
    if (request.is_admitted && membership_topology(membership) != NULL) {
        topology_spread_notify_joiner(membership->topology, state, incoming);
    } else if (request.is_admitted) {
        ring_spread_notify_joiner(&membership->ring_spread, state, incoming);
    }
}

static void apply_join_table(struct membership *membership, struct incoming_message *incoming,
                             const struct wire_join_reply *reply) {
    struct join *join = &membership->join;
    const struct henge_address *seed = &incoming->source->address;
    const struct node_state *state = &membership->state;
    if (join->had_members && reply->members_total > 0) {
        cluster_merge_check(&membership->state, incoming->header.source_name_hash, seed,
                            reply->members_total - 1);
    }
    apply_updates(membership, incoming, reply->count, MERGE_SYNC);
    join->seeds.has_alias |= !table_is_live_address(&state->table, seed);
    if (join->state != JOIN_IN_PROGRESS) {
        return; /* already joined through another seed; anti-entropy fetches the rest */
    }
    /* A join burst may grow to any size. The OFFER that follows will shorten the pause. */
    if (reply->has_join_burst && reply->members_total > membership->lazy_push.heard_members) {
        pause_for_burst(membership, membership->state.table.max);
    }
    if (reply->is_complete) {
        /* The sender may itself know only a part of the cluster that another seed has reported. */
        if (join_progress_has_enough(&join->progress, state)) {
            join_done(join);
        }
        return;
    }
    join_progress_admitted(&join->progress, state, seed, reply->members_total);
    if (pull_by_stream(&membership->anti_entropy.pulls, &membership->state, PULL_FOR_JOIN, seed,
                       incoming->header.source_generation, BUCKETS_ALL)) {
        join->pulled_from = *seed;
        table_expect(&membership->state.table, reply->members_total);
    }
}

static void receive_join_reply(struct membership *membership, struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    struct wire_join_reply reply;
    if (!join_reply_get(&membership->join, state, incoming, &reply)) {
        return;
    }
    if (reply.held_kind == HELD_OTHER_BOOT) {
        succession_note_predecessor(&membership->name_conflict.succession, state, reply.held,
                                    &reply.held_address);
    }
    const bool is_name_conflict = join_is_held_elsewhere(state, &reply);
    if (is_name_conflict) {
        name_conflict_ask(&membership->name_conflict, state, &reply.held_address,
                          reply.held.generation);
    }
    if (join_predecessor_has_left(&reply) && membership->join.state == JOIN_IN_PROGRESS) {
        place_predecessor_left(&membership->place, state);
    }
    if (reply.has_tokens) {
        own_record_keep_choices(membership, reply.choices, reply.choices_bytes);
    }
    if (join_needs_new_generation(state, &reply)) {
        if (!is_name_conflict && own_record_raise_generation(membership, reply.held.generation)) {
            join_retry(&membership->join, state);
        }
        return;
    }
    succession_seed_reported(&membership->name_conflict.succession, state, reply.predecessor);
    if (reply.held_kind == HELD_SAME_BOOT && reply.held.status != HENGE_ALIVE) {
        struct update held = {.name_hash = state->name_hash, .liveness = reply.held};
        (void)membership_apply_to_self(membership, &held, NULL, incoming);
    }
    if (reply.is_minority) {
        owners_joined_minority(membership->owners);
    }
    apply_join_table(membership, incoming, &reply);
}

static void receive_locate(struct membership *membership, struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    struct henge_address address;
    if (!seed_locator_receive(&membership->seed_locator, state,
                              &membership->anti_entropy.pulls.payloads, incoming, &address)) {
        return;
    }
    if (membership->join.state == JOIN_IN_PROGRESS) {
        seeds_hint(&membership->join.seeds, &address);
    } else if (!table_is_live_address(&state->table, &address)) {
        anti_entropy_send(state, &address, 0, 0);
    }
}

static void receive_leave(struct membership *membership, struct incoming_message *incoming) {
    struct update update;
    struct record_fields fields;
    if (!leave_get(&membership->state, incoming, &update, &fields)) {
        return;
    }
    if (membership_apply(membership, &update, &fields, MERGE_GOSSIP, incoming).outcome !=
        MERGE_REFUSED) {
        leave_ack_send(&membership->state, incoming);
    }
}

/* Withdrawal. */

/* Stops participating permanently. It is no leave, so the node keeps its place in the ring. */
static void withdraw(struct membership *membership) {
    membership->state.has_withdrawn = true;
    membership->join.state = JOIN_REFUSED;
    if (membership->leave.state == LEAVE_IN_PROGRESS) {
        membership->leave.state = LEAVE_DONE;
    }
}

void settle_first_start(struct membership *membership) {
    struct release_check *check = &membership->release_check;
    const struct node_state *state = &membership->state;
    if (!check->is_first_start || state->has_withdrawn) {
        return;
    }
    if (check->unsupported_slot != 0) {
        withdraw(membership);
        if (state->observer.on_upgrade_refused != NULL) {
            state->observer.on_upgrade_refused(state->observer.context);
        }
    } else if (membership->join.state == JOIN_DONE || owners_are_informed(membership->owners) ||
               state->counters.evictions > 0) {
        /* An operator who evicts members from a lone node has declared it the cluster. */
        check->is_first_start = false;
    }
}

/* Name conflicts. */

static void yield_name(struct membership *membership, const struct henge_address *address,
                       uint64_t generation) {
    struct node_state *state = &membership->state;
    withdraw(membership);
    state->counters.conflicts++;
    if (state->observer.on_conflict != NULL) {
        state->observer.on_conflict(state->observer.context, 0, address, generation);
    }
}

void settle_name(struct membership *membership, const struct conflict_outcome *outcome,
                 const struct henge_address *address) {
    struct node_state *state = &membership->state;
    const uint64_t own = member_generation(member_own(state));
    switch (outcome->result) {
    case CONFLICT_OPEN:
        return;
    case CONFLICT_KEPT:
        /* A node that has left raises its generation when it rejoins. */
        if (outcome->generation >= own && node_state_is_active(state) &&
            own_record_raise_generation(membership, outcome->generation)) {
            join_retry(&membership->join, state);
        }
        return;
    case CONFLICT_BEHIND:
        refutation_supersede(&membership->refutation, state, outcome->generation);
        return;
    case CONFLICT_DISPUTED:
        state->counters.name_disputes++;
        return;
    case CONFLICT_LOST:
        yield_name(membership, address, outcome->generation);
        return;
    }
}

static void receive_identity_query(struct membership *membership,
                                   struct incoming_message *incoming) {
    const struct conflict_outcome outcome =
        name_conflict_query_receive(&membership->name_conflict, &membership->state, incoming);
    settle_name(membership, &outcome, &incoming->source->address);
}

static void receive_identity_reply(struct membership *membership,
                                   struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    struct identity_answer answer;
    if (!identity_answer_get(state, incoming, &answer)) {
        return;
    }
    owners_answered(membership->owners, &answer);
    if (answer.update.name_hash == state->name_hash) {
        const struct conflict_outcome outcome =
            name_conflict_answered(&membership->name_conflict, state, &answer);
        settle_name(membership, &outcome, answer.address);
    } else if (identity_queries_take(&membership->identity_queries, &answer)) {
        member_check_ended(state, answer.update.name_hash, answer.address, &answer.update.liveness);
        (void)membership_apply(membership, &answer.update, &answer.fields, MERGE_GOSSIP, incoming);
    }
}

/* Dispatch. */

static void dispatch(struct membership *membership, struct incoming_message *incoming) {
    struct node_state *state = &membership->state;
    switch (incoming->header.type) {
    case MESSAGE_JOIN:
        receive_join(membership, incoming);
        return;
    case MESSAGE_JOIN_REPLY:
        receive_join_reply(membership, incoming);
        return;
    case MESSAGE_GOSSIP:
    case MESSAGE_GOSSIP_REPLY:
        receive_gossip(membership, incoming);
        return;
    case MESSAGE_TREE:
        receive_tree(membership, incoming);
        return;
    case MESSAGE_SYNC:
        receive_sync(membership, incoming);
        return;
    case MESSAGE_PULL:
        pull_receive(&membership->anti_entropy.pulls, state, incoming);
        return;
    case MESSAGE_RECORDS:
        receive_records(membership, incoming);
        return;
    case MESSAGE_OFFER:
        receive_offer(membership, incoming);
        return;
    case MESSAGE_LEAVE:
        receive_leave(membership, incoming);
        return;
    case MESSAGE_LEAVE_ACK:
        leave_ack_receive(&membership->leave, state, incoming);
        return;
    case MESSAGE_IDENTITY_QUERY:
        receive_identity_query(membership, incoming);
        return;
    case MESSAGE_IDENTITY_REPLY:
        receive_identity_reply(membership, incoming);
        return;
    case MESSAGE_BROADCAST:
        broadcast_receive(&membership->broadcasts, state, incoming);
        return;
    case MESSAGE_OWNERS:
        owners_receive(membership->owners, incoming);
        return;
    case MESSAGE_RING:
        if (membership_topology(membership) == NULL) {
            ring_spread_receive(&membership->ring_spread, state, incoming);
        }
        return;
    case MESSAGE_TOPOLOGY:
        topology_receive(membership, incoming);
        return;
    case MESSAGE_COMPARE:
        receive_compare(membership, incoming);
        return;
    case MESSAGE_SLOW:
        slow_reports_receive(&membership->slow_reports, state, incoming);
        return;
    default:
        state->counters.unknown_type++;
    }
}

/* Records what a message from another node implies for a join in progress. */
static void note_contact(struct membership *membership, const struct incoming_message *incoming) {
    const uint8_t type = incoming->header.type;
    if (membership->join.state != JOIN_IN_PROGRESS || incoming->source->stream != 0 ||
        incoming->header.source_name_hash == membership->state.name_hash) {
        return;
    }
    membership->seed_locator.first_answer_ns = 0;
    if (type == MESSAGE_GOSSIP || type == MESSAGE_TREE || type == MESSAGE_SYNC ||
        type == MESSAGE_RECORDS) {
        join_progress_contacted(&membership->join.progress, &membership->state,
                                &incoming->source->address);
    }
}

/* Returns true if the message had only updates that this node already has. */
static bool receive(struct membership *membership, const uint8_t *message, size_t bytes,
                    const struct packet_source *source) {
    struct node_state *state = &membership->state;
    struct incoming_message incoming;
    if (!incoming_begin(&incoming, message, bytes, source)) {
        state->counters.malformed++;
        return false;
    }
    /* The message is addressed to an earlier or later incarnation of this node. */
    if (source->destination_generation != 0 &&
        source->destination_generation != member_generation(member_own(state))) {
        state->counters.misdirected++;
        return false;
    }
    const uint8_t type = incoming.header.type;
    /* A LOCATE has no replay protection, so it must not count as evidence that the sender is
     * alive. */
    if (type == MESSAGE_LOCATE) {
        receive_locate(membership, &incoming);
        return false;
    }
    if (!store_check_admits(&membership->store_check, state, &membership->join, &incoming)) {
        return false;
    }
    const bool is_join = type == MESSAGE_JOIN || type == MESSAGE_JOIN_REPLY;
    const bool is_identity = type == MESSAGE_IDENTITY_QUERY || type == MESSAGE_IDENTITY_REPLY;
    /* A message under this node's own name is either an echo or from another process with that
     * name. Only these types are needed to distinguish the two and resolve the conflict. */
    if (incoming.header.source_name_hash == state->name_hash && !is_join && !is_identity) {
        return false;
    }
    if (type != MESSAGE_JOIN &&
        release_check_ignores(&membership->release_check, state, &incoming.header)) {
        return false;
    }
    /* A process that has withdrawn only answers queries about its name. */
    if (state->has_withdrawn && type != MESSAGE_IDENTITY_QUERY) {
        return false;
    }
    /* The sender's generation is too far in the future, so one of the two clocks is wrong. This
     * node would reject the sender's records, so it must not send any either, or the membership
     * would be one-sided. */
    if (!merge_is_plausible(state, incoming.header.source_generation) && !is_join) {
        state->counters.updates_refused++;
        return false;
    }
    state->isolation.received_ns = state->now_ns;
    owners_heard(membership->owners, incoming.header.source_name_hash);
    note_contact(membership, &incoming);
    leave_resend(&membership->leave, state, &incoming);
    dispatch(membership, &incoming);
    return_notices_contacted(&membership->return_notices, state, &incoming);
    incoming_end(state, &incoming);
    settle_first_start(membership);
    return incoming.is_duplicate;
}

/* Nine in ten copies of a gossiped update are duplicates, and most answers on the tree leave others
 * to wait for. They only show that their sender is running, which matters to a node that is joining
 * or has doubts. Any other can wait for its next wave of gossip, or the tree's next timeout. */
static bool may_skip_step(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    const uint64_t next_ns =
        time_earlier(gossip_deadline(&membership->gossip), membership->tree.due_ns);
    return next_ns != TIME_NEVER && membership->join.state != JOIN_IN_PROGRESS &&
           state->suspicions.count == 0 && state->isolation.failed == 0;
}

bool membership_receive(struct membership *membership, const uint8_t *message, size_t bytes,
                        const struct packet_source *source, uint64_t now_ns,
                        struct outbox *outbox) {
    membership->state.now_ns = now_ns;
    membership->state.outbox = outbox;
    return !receive(membership, message, bytes, source) || !may_skip_step(membership);
}
