/* resp.c - the Redis protocol. RESP3 differs from RESP2 only in how kv writes nulls and maps. */
#include "replication/servers/frontend/frontend.h"

#include <stdckdint.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LENGTH_LINE_MAX = 24 };

enum {
    MALFORMED = -1,
    VALUE_TOO_LONG = -2,
    TOO_MANY_ARGUMENTS = -3,
    LINE_TOO_LONG = -4,
    COMMAND_TOO_LONG = -5
};

const char *resp_read_error(ssize_t result) {
    switch (result) {
    case VALUE_TOO_LONG:
        return "-ERR Protocol error: a key or value exceeds the limit of 16 MiB";
    case TOO_MANY_ARGUMENTS:
        return "-ERR Protocol error: the command exceeds the limit of 262144 arguments";
    case LINE_TOO_LONG:
        return "-ERR Protocol error: the inline command exceeds the limit of 64 KiB";
    case COMMAND_TOO_LONG:
        return "-ERR Protocol error: the command exceeds the limit of 33 MiB";
    default:
        return "-ERR Protocol error";
    }
}

/* Parses the line "<type><number>\r\n". This and the following parsers return like resp_read. */
__attribute__((noinline)) static ssize_t read_any_length(const char *bytes, size_t size, size_t max,
                                                         size_t *length_out) {
    const size_t limit = size < LENGTH_LINE_MAX ? size : LENGTH_LINE_MAX;
    size_t at = 1, length = 0;
    for (; at < limit && bytes[at] >= '0' && bytes[at] <= '9' && length <= max; at++) {
        length = 10 * length + (size_t)(bytes[at] - '0');
    }
    if (at > 1 && at + 2 <= limit && bytes[at] == '\r' && bytes[at + 1] == '\n' && length <= max) {
        *length_out = length;
        return (ssize_t)at + 2;
    }
    if (length > max) {
        return bytes[0] == '$' ? VALUE_TOO_LONG : TOO_MANY_ARGUMENTS;
    }
    return size < LENGTH_LINE_MAX && memchr(bytes, '\n', size) == NULL ? 0 : MALFORMED;
}

/* Nearly all lengths have one or two digits, and this path takes a third of the instructions. */
static inline ssize_t read_length(const char *bytes, size_t size, size_t max, size_t *length_out) {
    if (size >= 5) {
        const unsigned first = (unsigned)(bytes[1] - '0'), second = (unsigned)(bytes[2] - '0');
        if (first <= 9 && memcmp(bytes + 2, "\r\n", 2) == 0) {
            *length_out = first;
            return 4;
        }
        if (first <= 9 && second <= 9 && memcmp(bytes + 3, "\r\n", 2) == 0) {
            *length_out = 10 * first + second;
            return 5;
        }
    }
    size_t length = 0; /* so that the caller's can stay in a register */
    const ssize_t used = read_any_length(bytes, size, max, &length);
    *length_out = length;
    return used;
}

/* Parses "$<length>\r\n<bytes>\r\n", and appends it to the arguments. */
static ssize_t read_bulk(const char *bytes, size_t size, struct command *command) {
    size_t length;
    if (size == 0) {
        return 0;
    }
    const ssize_t line =
        bytes[0] == '$' ? read_length(bytes, size, RESP_VALUE_MAX, &length) : MALFORMED;
    if (line <= 0) {
        return line;
    }
    const size_t end = (size_t)line + length;
    if (size < end + 2) {
        command->missing = end + 2 - size;
        return 0;
    }
    /* The length is wrong, so the argument would be truncated or include what follows it. */
    if (memcmp(bytes + end, "\r\n", 2) != 0) {
        return MALFORMED;
    }
    command->arguments[command->count++] = (struct slice){bytes + line, length};
    return (ssize_t)end + 2;
}

static ssize_t read_array(const char *bytes, size_t size, struct command *command) {
    size_t count = 0;
    ssize_t part = read_length(bytes, size, RESP_ARGUMENTS_MAX, &count);
    ssize_t used = part;
    while (part > 0 && command->count < count) {
        part = read_bulk(bytes + used, size - (size_t)used, command);
        used += part;
    }
    /* The count is too low, so the command would run without its last arguments. */
    if (part > 0 && (size_t)used < size && bytes[used] == '$') {
        return MALFORMED;
    }
    return part > 0 ? used : part;
}

static bool is_separator(char byte) {
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

static bool is_escape(const char *at, char quote) {
    return at[0] == '\\' && (quote == '"' || at[1] == '\'');
}

/* Returns the closing quote if the argument at `word` is quoted, and NULL otherwise. */
static const char *closing_quote(const char *word, const char *newline) {
    if (*word != '"' && *word != '\'') {
        return NULL;
    }
    const char *at = word + 1;
    while (at < newline && *at != *word) {
        at += is_escape(at, *word) ? 2 : 1;
    }
    return at < newline && is_separator(at[1]) ? at : NULL;
}

/* Decodes a quoted argument in place. Double quotes allow \xHH and the escapes of C. */
static struct slice unquote(char *word, const char *closing) {
    static const char letters[] = "nrtba", controls[] = "\n\r\t\b\a";
    const char quote = *word;
    size_t size = 0;
    for (const char *at = word + 1; at < closing; at++) {
        if (!is_escape(at, quote)) {
            word[size++] = *at;
        } else if (at[1] == 'x' && isxdigit((unsigned char)at[2]) &&
                   isxdigit((unsigned char)at[3])) {
            word[size++] = (char)strtoul((char[]){at[2], at[3], '\0'}, NULL, 16);
            at += 3;
        } else {
            const char *letter = memchr(letters, *++at, sizeof(letters) - 1);
            word[size++] = *(letter != NULL ? &controls[letter - letters] : at);
        }
    }
    return (struct slice){word, size};
}

static ssize_t read_inline(char *bytes, size_t size, struct command *command) {
    /* It is the rest of an array whose count was too low. Its values must not run as commands. */
    if (bytes[0] == '$') {
        return MALFORMED;
    }
    const char *end = memchr(bytes, '\n', size < RESP_INLINE_MAX ? size : RESP_INLINE_MAX);
    if (end == NULL) {
        return size < RESP_INLINE_MAX ? 0 : LINE_TOO_LONG;
    }
    char *word = bytes;
    while (*word ==
           '\0') { /* a client may have sent the terminator of the previous line's string */
        word++;
    }
    while (word < end) {
        const char *closing = closing_quote(word, end);
        size_t length = closing != NULL ? (size_t)(closing + 1 - word) : 0;
        while (!is_separator(word[length])) {
            length++;
        }
        if (length > 0 && command->count == RESP_ARGUMENTS_MAX) {
            return TOO_MANY_ARGUMENTS;
        }
        if (length > 0) {
            command->arguments[command->count++] =
                closing != NULL ? unquote(word, closing) : (struct slice){word, length};
        }
        word += length + 1;
    }
    return end + 1 - bytes;
}

ssize_t resp_read(char *bytes, size_t size, struct command *command_out) {
    command_out->count = command_out->missing = 0;
    if (size == 0) {
        return 0;
    }
    command_out->is_inline = bytes[0] != '*';
    const ssize_t used = command_out->is_inline ? read_inline(bytes, size, command_out)
                                                : read_array(bytes, size, command_out);
    return used == 0 && size > RESP_COMMAND_MAX ? COMMAND_TOO_LONG : used;
}

ssize_t resp_read_array(struct slice text, struct command *command_out) {
    command_out->count = 0;
    return text.size > 0 && text.bytes[0] == '*' ? read_array(text.bytes, text.size, command_out)
                                                 : MALFORMED;
}

/* Appends the bytes and CRLF. */
static void write_terminated(struct buffer *out, const void *bytes, size_t size) {
    char *at = buffer_reserve(out, size + 2);
    out->end += size + 2;
    at[size] = '\r';
    at[size + 1] = '\n';
    if (size > 0) {
        memcpy(at, bytes, size);
    }
}

void resp_write_text(struct buffer *out, const char *text) {
    write_terminated(out, text, strlen(text));
}

void resp_write_line(struct buffer *out, const char *prefix, const char *text) {
    const size_t size = strlen(text);
    buffer_append(out, prefix, strlen(prefix));
    char *line = buffer_reserve(out, size + 2);
    write_terminated(out, text, size);
    for (size_t i = 0; i < size; i++) {
        line[i] = (char)(line[i] == '\r' || line[i] == '\n' ? ' ' : line[i]);
    }
}

/* Returns the start of the digits, which it writes before `end`. printf is too slow for the hot
 * path. */
static char *format_digits(uint64_t number, char *end) {
    do {
        *--end = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    return end;
}

struct slice resp_format_integer(int64_t number, char text[RESP_INTEGER_BYTES]) {
    char *const end = text + RESP_INTEGER_BYTES;
    char *begin = format_digits(number < 0 ? -(uint64_t)number : (uint64_t)number, end);
    if (number < 0) {
        *--begin = '-';
    }
    return (struct slice){begin, (size_t)(end - begin)};
}

void resp_write_number(struct buffer *out, char type, size_t number) {
    char line[LENGTH_LINE_MAX];
    char *begin = format_digits(number, line + sizeof(line));
    *--begin = type;
    write_terminated(out, begin, (size_t)(line + sizeof(line) - begin));
}

void resp_write_integer(struct buffer *out, int64_t number) {
    if (number >= 0) {
        resp_write_number(out, ':', (size_t)number);
    } else {
        buffer_append(out, ":", 1);
        resp_write_number(out, '-', -(size_t)number);
    }
}

void resp_write_value(struct buffer *out, const void *bytes, size_t size) {
    buffer_reserve(out, size + RESP_FRAME_MAX); /* so that the header does not double the buffer */
    resp_write_number(out, '$', size);
    write_terminated(out, bytes, size);
}

size_t resp_command_size_max(const struct command *command) {
    size_t size = RESP_FRAME_MAX;
    for (size_t i = 0; i < command->count; i++) {
        size += command->arguments[i].size + RESP_FRAME_MAX;
    }
    return size;
}

void resp_write_command(struct buffer *out, const struct command *command) {
    resp_write_number(out, '*', command->count);
    for (size_t i = 0; i < command->count; i++) {
        resp_write_value(out, command->arguments[i].bytes, command->arguments[i].size);
    }
}

void resp_write_string(struct buffer *out, const char *text) {
    resp_write_value(out, text, strlen(text));
}

void resp_write_null(struct buffer *out, bool is_resp3) {
    resp_write_text(out, is_resp3 ? "_" : "$-1");
}

void resp_write_null_array(struct buffer *out, bool is_resp3) {
    resp_write_text(out, is_resp3 ? "_" : "*-1");
}

void resp_write_map(struct buffer *out, size_t pairs, bool is_resp3) {
    resp_write_number(out, is_resp3 ? '%' : '*', is_resp3 ? pairs : 2 * pairs);
}

bool resp_parse_integer(struct slice text, int64_t *number_out) {
    const bool is_negative = text.size > 0 && text.bytes[0] == '-';
    int64_t number = 0;
    if (text.size == is_negative || (text.bytes[is_negative] == '0' && text.size > 1)) {
        return false;
    }
    for (size_t i = is_negative; i < text.size; i++) {
        const int digit = text.bytes[i] - '0';
        if (digit < 0 || digit > 9 || ckd_mul(&number, number, 10) ||
            ckd_add(&number, number, is_negative ? -digit : digit)) {
            return false;
        }
    }
    *number_out = number;
    return true;
}

bool resp_is_word(struct slice argument, const char *word) {
    for (size_t i = 0; i < argument.size; i++) {
        const char byte = argument.bytes[i];
        if (word[i] == '\0' || word[i] != (byte >= 'A' && byte <= 'Z' ? byte - 'A' + 'a' : byte)) {
            return false;
        }
    }
    return word[argument.size] == '\0';
}

int resp_shown_size(struct slice name) {
    enum { SHOWN_MAX = 32 };
    int size = 0;
    while (size < SHOWN_MAX && (size_t)size < name.size &&
           isprint((unsigned char)name.bytes[size])) {
        size++;
    }
    return size;
}

const char *resp_unsupported_option(struct slice name) {
    static thread_local char error[RESP_ERROR_BYTES];
    snprintf(error, sizeof(error), "-ERR syntax error: unsupported option '%.*s'",
             resp_shown_size(name), name.bytes);
    return error;
}
