/* strings.c - see strings.h. */
#include "replication/servers/frontend/updates/strings.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool reply(struct buffer *out, const char *text) {
    resp_write_text(out, text);
    return true;
}

/* --- Ranges --- */
/* Inclusive. A negative position counts from the end. */
struct range {
    int64_t first, last;
};

static bool parse_range(const struct command *command, struct range *range_out) {
    return resp_parse_integer(command->arguments[2], &range_out->first) &&
           resp_parse_integer(command->arguments[3], &range_out->last);
}

static int64_t from_start(int64_t position, int64_t size) {
    return position >= 0 ? position : position + size > 0 ? position + size : 0;
}

/* Confines the range to a sequence of `size` elements. Returns false if it is empty. */
static bool confine(struct range *range, int64_t size) {
    if (range->first < 0 && range->first > range->last) {
        return false;
    }
    const int64_t last = from_start(range->last, size);
    *range = (struct range){from_start(range->first, size), last < size ? last : size - 1};
    return range->first <= range->last;
}

bool strings_getrange(struct draft *draft, const struct command *command, struct buffer *out) {
    struct range range;
    if (!parse_range(command, &range)) {
        return reply(out, NOT_AN_INTEGER_ERROR);
    }
    if (confine(&range, (int64_t)draft->value.size)) {
        resp_write_value(out, draft->value.bytes + range.first,
                         (size_t)(range.last - range.first + 1));
    } else {
        resp_write_string(out, "");
    }
    return true;
}

size_t strings_getrange_bytes(const struct command *command) {
    struct range range;
    if (!parse_range(command, &range)) {
        return 0;
    }
    if ((range.first < 0) != (range.last < 0)) {
        return RESP_VALUE_MAX;
    }
    const int64_t distance = range.last - range.first;
    return distance < 0 ? 0 : distance < RESP_VALUE_MAX ? (size_t)distance + 1 : RESP_VALUE_MAX;
}

static char *extend_to(struct draft *draft, size_t size) {
    return draft_resize(draft, size > draft->value.size ? size : draft->value.size);
}

bool strings_setrange(struct draft *draft, const struct command *command, struct buffer *out) {
    const struct slice part = command->arguments[3];
    int64_t offset;
    if (!resp_parse_integer(command->arguments[2], &offset)) {
        return reply(out, NOT_AN_INTEGER_ERROR);
    }
    if (offset < 0) {
        return reply(out, "-ERR offset is out of range");
    }
    if (part.size > 0) {
        if ((uint64_t)offset + part.size > RESP_VALUE_MAX) {
            return reply(out, TOO_LARGE_ERROR);
        }
        char *bytes = extend_to(draft, (size_t)offset + part.size);
        if (bytes == NULL) {
            return false;
        }
        memcpy(bytes + offset, part.bytes, part.size);
    }
    resp_write_number(out, ':', draft->value.size);
    return true;
}

/* --- Bits, of which number 0 is the highest of the first byte --- */
static const char bad_bit_offset[] = "-ERR bit offset is not an integer or out of range";

static bool bit_at(struct slice value, size_t bit) {
    return bit / 8 < value.size && (value.bytes[bit / 8] & (0x80 >> bit % 8)) != 0;
}

/* The range is that of Valkey, whose values can be larger. */
static bool parse_bit_offset(struct slice text, size_t *bit_out) {
    int64_t number;
    if (!resp_parse_integer(text, &number) || number < 0 || number > UINT32_MAX) {
        return false;
    }
    *bit_out = (size_t)number;
    return true;
}

bool strings_getbit(struct draft *draft, const struct command *command, struct buffer *out) {
    size_t bit;
    if (!parse_bit_offset(command->arguments[2], &bit)) {
        return reply(out, bad_bit_offset);
    }
    return reply(out, bit_at(draft->value, bit) ? ":1" : ":0");
}

bool strings_setbit(struct draft *draft, const struct command *command, struct buffer *out) {
    const bool is_set = resp_is_word(command->arguments[3], "1");
    size_t bit;
    if (!parse_bit_offset(command->arguments[2], &bit)) {
        return reply(out, bad_bit_offset);
    }
    if (!is_set && !resp_is_word(command->arguments[3], "0")) {
        return reply(out, "-ERR bit is not an integer or out of range");
    }
    if (bit / 8 >= RESP_VALUE_MAX) {
        return reply(out, TOO_LARGE_ERROR);
    }
    const bool was_set = bit_at(draft->value, bit);
    if (is_set != was_set || bit / 8 >= draft->value.size) {
        uint8_t *bytes = (uint8_t *)extend_to(draft, bit / 8 + 1);
        if (bytes == NULL) {
            return false;
        }
        bytes[bit / 8] ^= is_set != was_set ? (uint8_t)(0x80 >> bit % 8) : 0;
    }
    return reply(out, was_set ? ":1" : ":0");
}

/* Counts the set bits from `begin` up to `end`, which is exclusive. */
static size_t count_bits(struct slice value, size_t begin, size_t end) {
    size_t count = 0, bit = begin;
    for (; bit < end && bit % 8 != 0; bit++) {
        count += bit_at(value, bit);
    }
    for (uint64_t word; end - bit >= 8 * sizeof(word); bit += 8 * sizeof(word)) {
        memcpy(&word, value.bytes + bit / 8, sizeof(word));
        count += (size_t)__builtin_popcountll(word);
    }
    for (; bit < end; bit++) {
        count += bit_at(value, bit);
    }
    return count;
}

/* BITCOUNT key [first [last [BYTE | BIT]]] */
bool strings_bitcount(struct draft *draft, const struct command *command, struct buffer *out) {
    const struct slice *arguments = command->arguments;
    struct range range = {0, -1};
    if ((command->count > 2 && !resp_parse_integer(arguments[2], &range.first)) ||
        (command->count > 3 && !resp_parse_integer(arguments[3], &range.last))) {
        return reply(out, NOT_AN_INTEGER_ERROR);
    }
    const bool is_in_bits = command->count == 5 && resp_is_word(arguments[4], "bit");
    if (command->count > 5 ||
        (command->count == 5 && !is_in_bits && !resp_is_word(arguments[4], "byte"))) {
        return reply(out, "-ERR syntax error: the range may be followed only by BYTE or BIT");
    }
    const size_t unit = is_in_bits ? 1 : 8;
    if (!confine(&range, (int64_t)(8 * draft->value.size / unit))) {
        return reply(out, ":0");
    }
    resp_write_number(
        out, ':',
        count_bits(draft->value, (size_t)range.first * unit, ((size_t)range.last + 1) * unit));
    return true;
}

/* --- INCRBYFLOAT --- */
enum { FLOAT_BYTES = 5 * 1024 }; /* the largest long double fits, without an exponent */

static bool parse_float(struct slice text, long double *number_out) {
    char copy[FLOAT_BYTES], *end;
    if (text.size == 0 || text.size >= sizeof(copy) || isspace((unsigned char)text.bytes[0])) {
        return false;
    }
    memcpy(copy, text.bytes, text.size);
    copy[text.size] = '\0';
    errno = 0;
    *number_out = strtold(copy, &end);
    const bool is_lost = errno == ERANGE && (isinf(*number_out) || *number_out == 0);
    return end == copy + text.size && !is_lost && !isnan(*number_out);
}

/* Like Valkey, rounds to 17 decimals, and drops the trailing zeros and the sign of a zero. */
static struct slice format_float(long double number, char text[FLOAT_BYTES]) {
    size_t size = (size_t)snprintf(text, FLOAT_BYTES, "%.17Lf", number);
    while (text[size - 1] == '0') {
        size--;
    }
    size -= text[size - 1] == '.';
    return resp_is_word((struct slice){text, size}, "-0") ? (struct slice){"0", 1}
                                                          : (struct slice){text, size};
}

bool strings_incrbyfloat(struct draft *draft, const struct command *command, struct buffer *out) {
    char text[FLOAT_BYTES];
    long double number = 0, amount;
    if ((draft->value.bytes != NULL && !parse_float(draft->value, &number)) ||
        !parse_float(command->arguments[2], &amount)) {
        return reply(out, "-ERR value is not a valid float");
    }
    if (!isfinite(number + amount)) {
        return reply(out, "-ERR increment would produce NaN or Infinity");
    }
    draft_set(draft, format_float(number + amount, text));
    const char *bytes = draft_resize(draft, draft->value.size);
    if (bytes != NULL) {
        resp_write_value(out, bytes, draft->value.size);
    }
    return bytes != NULL;
}
