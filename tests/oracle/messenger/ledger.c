/* tests/oracle/messenger/ledger.c - the history of every message, and the checks on it. */
#include "tests/oracle/messenger/oracle.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { PATTERNS = 251 };

const char *guarantee_name(enum guarantee guarantee) {
    static const char *const names[GUARANTEES_COUNT] = {
        "at most once", "integrity",   "completion", "in_doubt",   "unique ids",
        "order",        "member gone", "ownership",  "limits",     "backpressure",
        "delivery",     "broadcasts",  "wake-up",    "idle memory"};
    return names[guarantee];
}

void expect(bool holds, enum guarantee guarantee, const char *format, ...) {
    if (!holds && oracle.violated == 0) {
        char *text = oracle.first_violation;
        const int used =
            snprintf(text, sizeof(oracle.first_violation), "at %" PRIu64 " ms, %s: ", oracle.now_ms,
                     guarantee_name(guarantee));
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(text + used, sizeof(oracle.first_violation) - (size_t)used, format, arguments);
        va_end(arguments);
    }
    oracle.violated |= holds ? 0 : 1u << guarantee;
}

/* Payloads: the ledger index, followed by a pattern that depends on it. */

static const uint8_t *pattern_of(uint64_t entry) {
    static uint8_t patterns[PAYLOAD_BYTES_MAX + PATTERNS];
    if (patterns[1] == 0) {
        for (size_t i = 0; i < sizeof(patterns); i++) {
            patterns[i] = (uint8_t)(i * 31 + i / PATTERNS);
        }
    }
    return patterns + entry % PATTERNS;
}

const void *ledger_payload(uint32_t entry, uint32_t bytes) {
    static uint8_t payload[PAYLOAD_BYTES_MAX];
    const uint64_t index = entry;
    memcpy(payload, &index, sizeof(index));
    memcpy(payload + sizeof(index), pattern_of(index), bytes - sizeof(index));
    return payload;
}

/* NULL: the payload is none that an application has made. */
static struct entry *entry_of(const struct member *receiver,
                              const struct henge_message_event *event) {
    const uint8_t *payload = event->payload;
    uint64_t index = ENTRIES_MAX;
    if (event->payload_bytes >= PAYLOAD_BYTES_MIN && event->payload_bytes <= PAYLOAD_BYTES_MAX) {
        memcpy(&index, payload, sizeof(index));
    }
    const bool is_intact = index < oracle.entries_count && (uintptr_t)payload % 8 == 0 &&
                           memcmp(payload + sizeof(index), pattern_of(index),
                                  event->payload_bytes - sizeof(index)) == 0;
    expect(is_intact, INTEGRITY, "member %d got a corrupt payload", number_of(receiver));
    expect(event->type == HENGE_BROADCAST_RECEIVED ||
               event->payload_bytes <= receiver->options.message_bytes_max,
           LIMITS, "member %d got %zu bytes, more than message_bytes_max", number_of(receiver),
           event->payload_bytes);
    return is_intact ? &oracle.entries[index] : NULL;
}

/* Sending. */

/* An id must not be that of an earlier request. The receiver may still reply to a request that has
 * timed out or was cancelled, so those are the ones to compare with. */
static void check_id_is_new(const struct entry *request) {
    enum { COMPARED_MAX = 64 };
    uint32_t compared = 0;
    for (const struct entry *old = oracle.entries; old < request && compared < COMPARED_MAX;
         old++) {
        if (old->kind == ENTRY_REQUEST && old->sender == request->sender &&
            old->sender_instance == request->sender_instance) {
            expect(old->id != request->id, UNIQUE_IDS, "request id %" PRIu64 " was used before",
                   old->id);
            compared++;
        }
    }
}

void ledger_accept(struct member *sender, const struct entry *entry) {
    struct entry *stored = &oracle.entries[oracle.entries_count];
    *stored = *entry;
    stored->sender = number_of(sender);
    stored->sender_instance = sender->instance;
    if (entry->kind == ENTRY_REQUEST) {
        check_id_is_new(stored);
        sender->open[sender->open_count++] = oracle.entries_count;
    }
    oracle.entries_count++;
}

void ledger_forget_request(struct member *sender, uint32_t entry) {
    for (uint32_t i = sender->open_count; i-- > 0;) {
        if (sender->open[i] == entry) {
            sender->open[i] = sender->open[--sender->open_count];
            return;
        }
    }
}

/* Receiving. */

static bool is_owner(const struct member *member, const struct entry *entry) {
    bool is_found = false;
    for (uint32_t owner = 0; owner < entry->owners; owner++) {
        is_found |=
            member_owner(member, HENGE_RING_CURRENT, entry->hash, owner) == number_of(member) ||
            member_owner(member, HENGE_RING_NEXT, entry->hash, owner) == number_of(member);
    }
    return is_found;
}

static void check_destination(const struct member *receiver, const struct entry *entry,
                              const struct henge_message_event *event) {
    const uint32_t index = (uint32_t)(entry - oracle.entries);
    struct member *sender = &oracle.members[entry->sender];
    const int number = number_of(receiver);
    expect(event->is_routed == entry->is_routed &&
               (!entry->is_routed || event->hash == entry->hash),
           INTEGRITY, "message %u has the wrong hash", index);
    expect(!entry->is_routed || is_owner(receiver, entry), OWNERSHIP,
           "message %u was delivered by member %d, which does not own its key", index, number);
    if (entry->retries || (entry->may_redirect && oracle.has_ring_changes)) {
        return; /* A message that is retried or redirected is exempt from the order. */
    }
    expect(entry->target == number, OWNERSHIP, "message %u for member %d went to member %d", index,
           entry->target, number);
    if (entry->sender_instance == sender->instance) {
        expect(sender->last_delivered[number] <= index, ORDER, "message %u arrived after %u", index,
               sender->last_delivered[number] - 1);
        sender->last_delivered[number] = index + 1;
    }
}

struct entry *ledger_check_arrival(struct member *receiver,
                                   const struct henge_message_event *event) {
    static const enum henge_message_event_type types[] = {
        HENGE_MESSAGE_RECEIVED, HENGE_REQUEST_RECEIVED, HENGE_BROADCAST_RECEIVED};
    struct entry *entry = entry_of(receiver, event);
    if (entry == NULL) {
        return NULL;
    }
    const uint32_t index = (uint32_t)(entry - oracle.entries), bit = 1u << number_of(receiver);
    const int sender = member_in_slot(receiver, event->slot);
    /* NOLINTNEXTLINE(*ArrayBound): entry_of has checked the index */
    expect(event->type == types[entry->kind] && event->payload_bytes == entry->bytes &&
               (sender == entry->sender || event->slot == HENGE_NO_SLOT),
           INTEGRITY, "message %u has the wrong type, size or sender", index);
    if (entry->kind == ENTRY_BROADCAST) {
        expect((entry->receivers & bit) == 0 || receiver->is_disturbed, AT_MOST_ONCE,
               "broadcast %u arrived twice", index);
        receiver->broadcasts_accounted++;
    } else {
        expect(entry->receivers == 0, AT_MOST_ONCE, "message %u arrived twice", index);
        expect(!entry->is_safe_to_retry, IN_DOUBT,
               "request %u arrived after it had failed with in_doubt = false", index);
        check_destination(receiver, entry, event);
    }
    entry->receivers |= bit;
    return entry;
}

/* Completion. */

/* Nothing in the scenario entitles the messenger to lose this message. */
static bool is_undisturbed(const struct entry *entry) {
    return !oracle.has_few_connections && !oracle.has_unequal_sizes &&
           !(entry->is_routed && oracle.has_ring_changes) &&
           !oracle.members[entry->sender].is_disturbed &&
           !oracle.members[entry->target].is_disturbed;
}

static void check_failure(struct entry *entry, const struct henge_message_event *event) {
    const uint32_t index = (uint32_t)(entry - oracle.entries);
    if (event->status == HENGE_REFUSED && entry->is_rejected && !entry->retries) {
        expect(!event->in_doubt, IN_DOUBT, "request %u was rejected, but is in doubt", index);
        return;
    }
    entry->is_safe_to_retry = !event->in_doubt;
    expect(event->in_doubt || entry->receivers == 0, IN_DOUBT,
           "request %u was delivered, but failed with in_doubt = false", index);
    if (event->status == HENGE_TIMEOUT || (entry->retries && !event->in_doubt)) {
        expect(oracle.now_ms + CLOCK_SLACK_MS >= entry->deadline_ms, COMPLETION,
               "request %u timed out early", index);
        return;
    }
    expect(!is_undisturbed(entry), DELIVERY, "request %u between healthy members failed: %s", index,
           henge_status_text(event->status));
    expect(event->status != HENGE_STALE ||
               (entry->is_routed && oracle.has_ring_changes && !event->in_doubt),
           OWNERSHIP, "request %u failed with HENGE_STALE for no reason, or is in doubt", index);
}

void ledger_check_completion(struct member *sender, const struct henge_message_event *event) {
    struct entry *entry = event->context;
    const uint32_t index = (uint32_t)(entry - oracle.entries);
    expect(!entry->is_completed && !entry->is_cancelled && entry->id == event->id, COMPLETION,
           "request %u completed twice, after its cancellation, or with another id", index);
    entry->is_completed = true;
    ledger_forget_request(sender, index);
    if (event->status != HENGE_OK) {
        check_failure(entry, event);
        return;
    }
    expect(entry_of(sender, event) == entry && entry->is_answered &&
               event->payload_bytes == entry->reply_bytes,
           UNIQUE_IDS, "request %u got the reply to another request", index);
}

void ledger_check_deadlines(const struct member *sender) {
    for (uint32_t i = 0; i < sender->open_count; i++) {
        expect(oracle.now_ms < oracle.entries[sender->open[i]].deadline_ms + CLOCK_SLACK_MS,
               COMPLETION, "request %u is still open after its deadline", sender->open[i]);
    }
}

void ledger_check_open_requests(const struct member *sender) {
    struct henge_member targets[MEMBERS_MAX];
    uint32_t looked_up = 0;
    for (uint32_t i = 0; i < sender->open_count; i++) {
        struct entry *entry = &oracle.entries[sender->open[i]];
        struct henge_member *target = &targets[entry->target];
        if (entry->may_redirect) {
            continue;
        }
        if ((looked_up & 1u << entry->target) == 0 && !member_find(sender, entry->target, target)) {
            *target = (struct henge_member){.status = HENGE_DEAD};
        }
        looked_up |= 1u << entry->target;
        if (entry->gone_ms == 0 && (target->status == HENGE_DEAD || target->status == HENGE_LEFT ||
                                    target->generation > entry->target_generation)) {
            entry->gone_ms = oracle.now_ms;
        }
        const uint64_t grace_ms = target->status == HENGE_LEFT ? LEAVE_GRACE_MS : 0;
        expect(entry->gone_ms == 0 || oracle.now_ms <= entry->gone_ms + grace_ms + VIEW_LAG_MS,
               MEMBER_GONE, "request %u is still open, but its receiver is gone", sender->open[i]);
    }
    expect((uint32_t)__builtin_popcount(looked_up) <= sender->options.connections_max, LIMITS,
           "member %d has more connections than connections_max", number_of(sender));
}

static void check_delivered(const struct entry *entry) {
    const uint32_t index = (uint32_t)(entry - oracle.entries);
    if (entry->kind == ENTRY_MESSAGE) {
        expect(entry->receivers != 0, DELIVERY, "message %u between healthy members was lost",
               index);
    } else {
        expect(entry->is_completed || entry->is_cancelled, DELIVERY,
               "request %u between healthy members is stuck", index);
    }
}

void ledger_check_final(void) {
    bool is_any_disturbed = false;
    for (uint32_t i = 0; i < oracle.entries_count; i++) {
        if (oracle.entries[i].kind != ENTRY_BROADCAST && is_undisturbed(&oracle.entries[i])) {
            check_delivered(&oracle.entries[i]);
        }
    }
    for (int i = 0; i < oracle.members_count; i++) {
        is_any_disturbed |= oracle.members[i].is_disturbed;
    }
    for (int i = 0; i < oracle.members_count; i++) {
        const struct member *member = &oracle.members[i];
        expect(member->machine.node == NULL || member->awaits_room == 0, BACKPRESSURE,
               "member %d got HENGE_FULL, but no HENGE_MESSAGE_WRITABLE", i);
        expect(is_any_disturbed || member->options.broadcasts_max == 0 ||
                   member->broadcasts_accounted == oracle.broadcasts_sent,
               BROADCASTS, "member %d heard of %" PRIu64 " of %" PRIu64 " broadcasts", i,
               member->broadcasts_accounted, oracle.broadcasts_sent);
    }
}
