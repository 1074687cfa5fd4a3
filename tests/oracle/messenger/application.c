/* tests/oracle/messenger/application.c - the application on each member. It checks the return value
 * of every call and reports every event to the ledger. */
#include "base/clock.h"
#include "tests/oracle/messenger/oracle.h"

static void check_send_status(struct member *member, const struct entry *plan,
                              enum henge_status status, bool is_target_gone) {
    const bool is_too_large = plan->bytes > member->options.message_bytes_max;
    const bool has_no_request_left =
        plan->kind == ENTRY_REQUEST && member->open_count >= member->options.requests_max;
    expect((status == HENGE_INVALID) == is_too_large, LIMITS, "sending %u bytes returned %s",
           plan->bytes, henge_status_text(status));
    expect(status != HENGE_OK || !has_no_request_left, LIMITS, "requests_max is exceeded");
    expect(status != HENGE_GONE || is_target_gone, MEMBER_GONE, "sending to member %d returned %s",
           plan->target, henge_status_text(status));
    if (status == HENGE_FULL && !has_no_request_left && !oracle.has_few_connections &&
        !plan->retries) {
        member->awaits_room |= 1u << plan->target;
    }
}

static enum henge_status send_split(struct member *member, const struct henge_message *message,
                                    const void *header, size_t header_bytes, struct entry *plan) {
    struct henge_messenger *messenger = member->messenger;
    if (plan->kind == ENTRY_REQUEST) {
        return header_bytes > 0
                   ? henge_request_with_header(messenger, message, header, header_bytes, &plan->id)
                   : henge_request(messenger, message, &plan->id);
    }
    return header_bytes > 0 ? henge_send_with_header(messenger, message, header, header_bytes)
                            : henge_send(messenger, message);
}

enum henge_status application_send(struct member *member, struct entry plan, uint32_t owner,
                                   uint32_t timeout_ms) {
    const uint32_t index = oracle.entries_count;
    struct henge_member target;
    if (plan.is_routed) {
        plan.target = member_owner(member, HENGE_RING_CURRENT, plan.hash, owner);
    }
    if (index == ENTRIES_MAX || plan.target == NO_MEMBER ||
        !member_find(member, plan.target, &target)) {
        return HENGE_NOT_FOUND;
    }
    plan.retries =
        plan.kind == ENTRY_REQUEST && plan.is_routed && plan.may_redirect && index % 3 == 0;
    /* Every other payload is passed as a header and a value. */
    const uint8_t *payload = ledger_payload(index, plan.bytes);
    const size_t header_bytes = index % 2 == 0 ? 0 : index % (plan.bytes + 1);
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target =
                                              plan.is_routed ? HENGE_TO_OWNER : HENGE_TO_MEMBER,
                                          .hash = plan.hash,
                                          .owner = owner,
                                          .owners = plan.owners,
                                          .no_redirect = !plan.may_redirect,
                                          .retries = plan.retries,
                                          .slot = target.slot,
                                          .timeout_ms = timeout_ms,
                                          .payload = payload + header_bytes,
                                          .payload_bytes = plan.bytes - header_bytes,
                                          .context = &oracle.entries[index]};
    const enum henge_status status = send_split(member, &message, payload, header_bytes, &plan);
    check_send_status(member, &plan, status,
                      target.status == HENGE_DEAD || target.status == HENGE_LEFT);
    if (status == HENGE_OK) {
        plan.target_generation = target.generation;
        plan.deadline_ms = oracle.now_ms + timeout_ms;
        ledger_accept(member, &plan);
    }
    return status;
}

void application_broadcast(struct member *member) {
    const struct entry entry = {.kind = ENTRY_BROADCAST,
                                .bytes = PAYLOAD_BYTES_MIN + draw(HENGE_BROADCAST_BYTES_MAX)};
    if (oracle.entries_count == ENTRIES_MAX) {
        return;
    }
    const enum henge_status status = henge_broadcast(
        member->messenger, ledger_payload(oracle.entries_count, entry.bytes), entry.bytes);
    expect((status == HENGE_INVALID) == (entry.bytes > HENGE_BROADCAST_BYTES_MAX), LIMITS,
           "broadcasting %u bytes returned %s", entry.bytes, henge_status_text(status));
    if (status == HENGE_OK) {
        ledger_accept(member, &entry);
        oracle.broadcasts_sent++;
    }
}

void application_cancel(struct member *member, uint32_t entry) {
    if (henge_cancel(member->messenger, oracle.entries[entry].id) == HENGE_OK) {
        oracle.entries[entry].is_cancelled = true;
        ledger_forget_request(member, entry);
    }
}

static enum henge_status answer(struct member *member, struct held_request request) {
    struct entry *entry = &oracle.entries[request.entry];
    if (one_in(10)) {
        const enum henge_status status = henge_reject(member->messenger, request.id);
        entry->is_rejected = status == HENGE_OK;
        if (entry->is_rejected && entry->retries) { /* only now may it arrive again */
            entry->receivers = 0;
        }
        return status;
    }
    entry->reply_bytes = one_in(4) ? entry->bytes : PAYLOAD_BYTES_MIN + draw(100);
    if (entry->reply_bytes > member->options.message_bytes_max) {
        entry->reply_bytes = PAYLOAD_BYTES_MIN;
    }
    const enum henge_status status =
        henge_reply(member->messenger, request.id,
                    ledger_payload(request.entry, entry->reply_bytes), entry->reply_bytes);
    entry->is_answered = status == HENGE_OK;
    return status;
}

void application_release(struct member *member) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < member->held_count; i++) {
        if (answer(member, member->held[i]) == HENGE_FULL) {
            member->held[kept++] = member->held[i];
        }
    }
    member->held_count = kept;
}

static void serve(struct member *member, const struct henge_message_event *event) {
    const struct entry *entry = ledger_check_arrival(member, event);
    if (entry == NULL || event->type != HENGE_REQUEST_RECEIVED) {
        return;
    }
    const struct held_request request = {event->id, (uint32_t)(entry - oracle.entries)};
    if (!oracle.is_settling && member->held_count < HELD_MAX && one_in(8)) {
        member->held[member->held_count++] = request;
        return;
    }
    expect(answer(member, request) != HENGE_FULL, BACKPRESSURE,
           "an immediate reply by member %d returned HENGE_FULL", number_of(member));
}

static void handle(struct member *member, const struct henge_message_event *event) {
    const uint64_t step[] = {oracle.trace, oracle.now_ms, event->type, event->status, event->id};
    oracle.trace = henge_ring_hash(step, sizeof(step));
    if (event->type == HENGE_REQUEST_ENDED) {
        ledger_check_completion(member, event);
    } else if (event->type == HENGE_MESSAGE_WRITABLE) {
        const int target = member_in_slot(member, event->slot);
        member->awaits_room &= target != NO_MEMBER ? ~(1u << target) : ~0u;
    } else if (event->type == HENGE_BROADCASTS_MISSED) {
        member->broadcasts_accounted += event->missed;
    } else {
        serve(member, event);
    }
}

static uint32_t take_events(struct member *member) {
    struct henge_message_event event;
    uint32_t events = 0, broadcasts = 0;
    while (henge_messenger_next(member->messenger, &event) == HENGE_OK) {
        handle(member, &event);
        events++;
        broadcasts += event.type == HENGE_BROADCAST_RECEIVED;
    }
    expect(broadcasts <= member->options.broadcasts_max, LIMITS,
           "%u broadcasts were waiting, more than broadcasts_max", broadcasts);
    return events;
}

/* Sometimes it takes its events before it polls, when the view may have changed in between. */
uint32_t application_turn(struct member *member) {
    const bool is_deaf = member->deaf_until_ms > oracle.now_ms;
    uint32_t events = !is_deaf && one_in(2) ? take_events(member) : 0;
    require(henge_messenger_poll(member->messenger, oracle.now_ms * NS_PER_MS, &member->next_ns),
            "messenger poll");
    if (!is_deaf) {
        events += take_events(member);
        ledger_check_open_requests(member);
    }
    return events;
}
