/* updates.c - see updates.h. */
#include "servers/frontend/commands/updates.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DIGITS_BYTES = 24 };

/* --- Increments --- */
static enum update_code increment(struct henge_update *update, int64_t amount) {
    char digits[DIGITS_BYTES];
    int64_t number = 0;
    if (update->value != NULL &&
        !resp_parse_integer((struct slice){update->value, update->value_bytes}, &number)) {
        return CODE_NOT_AN_INTEGER;
    }
    if (__builtin_add_overflow(number, amount, &number)) {
        return CODE_WOULD_OVERFLOW;
    }
    const size_t size = (size_t)snprintf(digits, sizeof(digits), "%" PRId64, number);
    henge_update_set(update, digits, size);
    henge_update_reply(update, digits, size);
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
    if (__builtin_add_overflow(base_ms, change->time_ms, &deadline_ms)) {
        return INT64_MAX;
    }
    return deadline_ms > 0 ? (uint64_t)deadline_ms : 1;
}

static unsigned true_conditions(const struct henge_update *update, struct slice expected,
                                uint64_t old_ms, uint64_t new_ms) {
    if (update->value == NULL) {
        return IF_ABSENT;
    }
    const bool is_equal = update->value_bytes == expected.size &&
                          memcmp(update->value, expected.bytes, expected.size) == 0;
    const unsigned of_expiry = old_ms == 0        ? IF_PERSISTENT | IF_SHORTENING
                               : new_ms == old_ms ? IF_VOLATILE
                               : new_ms > old_ms  ? IF_VOLATILE | IF_EXTENDING
                                                  : IF_VOLATILE | IF_SHORTENING;
    return IF_PRESENT | (is_equal ? IF_EQUAL : 0) | of_expiry;
}

static enum update_code append(struct henge_update *update, struct slice suffix) {
    char digits[DIGITS_BYTES];
    const size_t size = update->value_bytes + suffix.size;
    if (size > RESP_VALUE_MAX) {
        return CODE_TOO_LARGE;
    }
    char *joined = malloc(size + 1);
    if (joined == NULL) {
        return CODE_NO_MEMORY;
    }
    if (update->value != NULL) {
        memcpy(joined, update->value, update->value_bytes);
    }
    memcpy(joined + update->value_bytes, suffix.bytes, suffix.size);
    henge_update_set(update, joined, size);
    free(joined);
    henge_update_reply(update, digits, (size_t)snprintf(digits, sizeof(digits), "%zu", size));
    return CODE_OK;
}

static enum update_code apply_change(struct henge_update *update, const struct change *change) {
    const struct henge_key_info info = henge_update_info(update);
    const uint64_t deadline_ms = deadline_of(change, info.now_ms);
    const unsigned holding =
        true_conditions(update, change->expected, info.expires_ms, deadline_ms);
    if (change->returns_value && update->value != NULL) {
        henge_update_reply(update, update->value, update->value_bytes);
    }
    if ((change->conditions & ~holding) != 0) {
        return CODE_SKIPPED;
    }
    /* Whether an absolute time has passed is left to henge, which compares the members' clocks. */
    if (change->action == DELETE_VALUE || (change->expiry == EXPIRE_IN && change->time_ms <= 0)) {
        henge_update_delete(update);
        return CODE_OK;
    }
    if (change->action == APPEND_VALUE) {
        return append(update, change->value);
    }
    if (change->action == SET_VALUE) {
        henge_update_set(update, change->value.bytes, change->value.size);
    }
    if (change->expiry != KEEP_EXPIRY) {
        henge_update_expire(update, deadline_ms);
    }
    return CODE_OK;
}

/* The command is the operation's kind minus SET_NX. */
uint32_t replicated_update(void *context, struct henge_update *update) {
    const struct slice argument = {update->argument, update->argument_bytes};
    struct change change;
    int64_t amount;
    (void)context;
    switch (update->command) {
    case 0: /* SET_NX */
        if (update->value == NULL) {
            henge_update_set(update, argument.bytes, argument.size);
        }
        return CODE_OK;
    case INCR - SET_NX:
        return increment(update, 1);
    case INCR_BY - SET_NX:
        return resp_parse_integer(argument, &amount) ? increment(update, amount)
                                                     : CODE_NOT_AN_INTEGER;
    case CHANGE - SET_NX:
        return change_decode(argument, &change) ? apply_change(update, &change)
                                                : CODE_UNKNOWN_COMMAND;
    default:
        return CODE_UNKNOWN_COMMAND;
    }
}
