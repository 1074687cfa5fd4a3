/* changes.c - see changes.h. */
#include "replication/servers/frontend/updates/changes.h"

#include <stdckdint.h>
#include <endian.h>
#include <string.h>

enum outcome change_outcome(uint32_t code) {
    switch (code) {
    case CODE_OK:
    case CODE_SKIPPED:
        return SUCCEEDED;
    case CODE_NOT_AN_INTEGER:
        return NOT_AN_INTEGER;
    case CODE_WOULD_OVERFLOW:
        return WOULD_OVERFLOW;
    case CODE_TOO_LARGE:
        return TOO_LARGE;
    case CODE_NO_MEMORY:
        return FULL;
    default:
        return NEEDS_UPGRADE;
    }
}

enum update_code change_increment(struct draft *draft, int64_t amount, struct slice *reply_out) {
    int64_t number = 0;
    if (draft->value.bytes != NULL && !resp_parse_integer(draft->value, &number)) {
        return CODE_NOT_AN_INTEGER;
    }
    if (ckd_add(&number, number, amount)) {
        return CODE_WOULD_OVERFLOW;
    }
    *reply_out = resp_format_integer(number, draft->digits);
    draft_set(draft, *reply_out);
    return CODE_OK;
}

/* --- The encoding of a change --- */
/* In little-endian order, followed by the expected value and the new one. */
struct change_header {
    uint8_t conditions, action, expiry, returns_value;
    uint32_t expected_size;
    uint64_t time_ms;
};

size_t change_size(const struct change *change) {
    return sizeof(struct change_header) + change->expected.size + change->value.size;
}

void change_encode(const struct change *change, struct buffer *out) {
    const struct change_header header = {.conditions = (uint8_t)change->conditions,
                                         .action = (uint8_t)change->action,
                                         .expiry = (uint8_t)change->expiry,
                                         .returns_value = change->returns_value,
                                         .expected_size = htole32((uint32_t)change->expected.size),
                                         .time_ms = htole64((uint64_t)change->time_ms)};
    buffer_append(out, &header, sizeof(header));
    buffer_append(out, change->expected.bytes, change->expected.size);
    buffer_append(out, change->value.bytes, change->value.size);
}

bool change_decode(struct slice argument, struct change *change_out) {
    struct change_header header;
    if (argument.size < sizeof(header)) {
        return false;
    }
    memcpy(&header, argument.bytes, sizeof(header));
    const struct slice rest = {argument.bytes + sizeof(header), argument.size - sizeof(header)};
    const size_t expected_size = le32toh(header.expected_size);
    if (header.conditions >= CONDITIONS_END || header.action >= ACTIONS_END ||
        header.expiry >= EXPIRIES_END || header.returns_value > 1 || expected_size > rest.size) {
        return false;
    }
    *change_out = (struct change){.conditions = header.conditions,
                                  .action = (enum action)header.action,
                                  .expiry = (enum expiry)header.expiry,
                                  .returns_value = header.returns_value,
                                  .time_ms = (int64_t)le64toh(header.time_ms),
                                  .expected = {rest.bytes, expected_size},
                                  .value = {rest.bytes + expected_size, rest.size - expected_size}};
    return true;
}

/* --- Applying a change --- */
/* The expiry time that the change gives the key. A time before 1970 becomes 1, which is as past. */
static uint64_t deadline_of(const struct change *change, uint64_t now_ms) {
    const int64_t base_ms = change->expiry == EXPIRE_IN ? (int64_t)now_ms : 0;
    int64_t deadline_ms;
    if (change->expiry != EXPIRE_IN && change->expiry != EXPIRE_AT) {
        return 0;
    }
    if (ckd_add(&deadline_ms, base_ms, change->time_ms)) {
        return INT64_MAX;
    }
    return deadline_ms > 0 ? (uint64_t)deadline_ms : 1;
}

static unsigned true_conditions(const struct draft *draft, struct slice expected, uint64_t new_ms) {
    if (draft->value.bytes == NULL) {
        return IF_ABSENT;
    }
    const bool is_equal = slices_are_equal(draft->value, expected);
    const uint64_t old_ms = draft->expires_ms;
    const unsigned of_expiry = old_ms == 0        ? IF_PERSISTENT | IF_SHORTENING
                               : new_ms == old_ms ? IF_VOLATILE
                               : new_ms > old_ms  ? IF_VOLATILE | IF_EXTENDING
                                                  : IF_VOLATILE | IF_SHORTENING;
    return IF_PRESENT | (is_equal ? IF_EQUAL : 0) | of_expiry;
}

static enum update_code append(struct draft *draft, struct slice suffix, struct slice *reply_out) {
    const size_t size = draft->value.size + suffix.size;
    if (size > RESP_VALUE_MAX) {
        return CODE_TOO_LARGE;
    }
    char *bytes = draft_resize(draft, size);
    if (bytes == NULL) {
        return CODE_NO_MEMORY;
    }
    memcpy(bytes + size - suffix.size, suffix.bytes, suffix.size);
    *reply_out = resp_format_integer((int64_t)size, draft->digits);
    return CODE_OK;
}

enum update_code change_apply(struct draft *draft, const struct change *change,
                              struct slice *reply_out) {
    draft_read_times(draft);
    const uint64_t deadline_ms = deadline_of(change, draft->now_ms);
    if (change->returns_value && change->action != APPEND_VALUE) {
        *reply_out = draft->value;
    }
    if ((change->conditions & ~true_conditions(draft, change->expected, deadline_ms)) != 0) {
        return CODE_SKIPPED;
    }
    /* Whether an absolute time has passed is left to henge, which compares the members' clocks. */
    if (change->action == DELETE_VALUE || (change->expiry == EXPIRE_IN && change->time_ms <= 0)) {
        draft_delete(draft);
        return CODE_OK;
    }
    if (change->action == APPEND_VALUE) {
        return append(draft, change->value, reply_out);
    }
    if (change->action == SET_VALUE) {
        draft_set(draft, change->value);
    }
    if (change->expiry != KEEP_EXPIRY) {
        draft_expire(draft, deadline_ms);
    }
    return CODE_OK;
}
