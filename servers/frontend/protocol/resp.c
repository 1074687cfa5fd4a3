/* resp.c - the Redis protocol. RESP3 differs from RESP2 only in how kv writes nulls and maps. */
#include "servers/frontend/frontend.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LENGTH_LINE_MAX = 24 };

/* Parses the line "<type><number>\r\n". This and the following parsers return like resp_read. */
static ssize_t read_length(const char *bytes, size_t size, size_t max, size_t *length_out) {
    const size_t limit = size < LENGTH_LINE_MAX ? size : LENGTH_LINE_MAX;
    size_t at = 1, length = 0;
    for (; at < limit && bytes[at] >= '0' && bytes[at] <= '9' && length <= max; at++) {
        length = 10 * length + (size_t)(bytes[at] - '0');
    }
    if (at > 1 && at + 2 <= limit && bytes[at] == '\r' && bytes[at + 1] == '\n' && length <= max) {
        *length_out = length;
        return (ssize_t)at + 2;
    }
    return size < LENGTH_LINE_MAX && memchr(bytes, '\n', size) == NULL ? 0 : -1;
}

/* Parses "$<length>\r\n<bytes>\r\n", and appends it to the arguments. */
static ssize_t read_bulk(const char *bytes, size_t size, struct command *command) {
    size_t length;
    if (size == 0) {
        return 0;
    }
    const ssize_t line = bytes[0] == '$' ? read_length(bytes, size, RESP_VALUE_MAX, &length) : -1;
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
        return -1;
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
        return -1;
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
        return -1;
    }
    const char *end = memchr(bytes, '\n', size < RESP_INLINE_MAX ? size : RESP_INLINE_MAX);
    if (end == NULL) {
        return size < RESP_INLINE_MAX ? 0 : -1;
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
            return -1;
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
    return used == 0 && size > RESP_COMMAND_MAX ? -1 : used;
}

void resp_write_text(struct buffer *out, const char *text) {
    buffer_append(out, text, strlen(text));
    buffer_append(out, "\r\n", 2);
}

/* Formats the number by hand, because printf is too slow for the hot path. */
void resp_write_number(struct buffer *out, char type, size_t number) {
    char line[LENGTH_LINE_MAX];
    size_t at = sizeof(line);
    line[--at] = '\n';
    line[--at] = '\r';
    do {
        line[--at] = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    line[--at] = type;
    buffer_append(out, line + at, sizeof(line) - at);
}

void resp_write_value(struct buffer *out, const void *bytes, size_t size) {
    buffer_reserve(out, size + RESP_FRAME_MAX); /* so that the CRLF does not double the buffer */
    resp_write_number(out, '$', size);
    buffer_append(out, bytes, size);
    buffer_append(out, "\r\n", 2);
}

void resp_write_string(struct buffer *out, const char *text) {
    resp_write_value(out, text, strlen(text));
}

void resp_write_null(struct buffer *out, bool is_resp3) {
    resp_write_text(out, is_resp3 ? "_" : "$-1");
}

void resp_write_map(struct buffer *out, size_t pairs, bool is_resp3) {
    resp_write_number(out, is_resp3 ? '%' : '*', is_resp3 ? pairs : 2 * pairs);
}

bool resp_parse_integer(struct slice text, int64_t *number_out) {
    char digits[LENGTH_LINE_MAX];
    if (text.size == 0 || text.size >= sizeof(digits)) {
        return false;
    }
    memcpy(digits, text.bytes, text.size);
    digits[text.size] = '\0';
    *number_out = strtoll(digits, NULL, 10);
    return (size_t)snprintf(digits, sizeof(digits), "%" PRId64, *number_out) == text.size &&
           memcmp(digits, text.bytes, text.size) == 0;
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
