/* protocol.c - see protocol.h. */
#include "protocol.h"

#include "backend.h"
#include "table.h"

#include <string.h>
#include <time.h>

enum { LINE_BYTES_MAX = 1024 * 1024 };
enum { RELATIVE_EXPIRY_S_MAX = 30 * 86400 }; /* a larger one is a Unix time */

#define BAD_LINE "CLIENT_ERROR bad command line format\r\n"
#define FAILURE "SERVER_ERROR the key's owners did not answer in time\r\n"

/* Bytes of the input. */
struct text {
    const char *at, *end;
};

static size_t size_of(struct text text) {
    return (size_t)(text.end - text.at);
}

static bool is_word(struct text text, const char *word) {
    return size_of(text) == strlen(word) && memcmp(text.at, word, size_of(text)) == 0;
}

/* Returns an empty word at the end of the line. */
static struct text take_word(struct text *line) {
    while (line->at < line->end && *line->at == ' ') {
        line->at++;
    }
    const char *start = line->at;
    while (line->at < line->end && *line->at != ' ') {
        line->at++;
    }
    return (struct text){start, line->at};
}

static bool parse_number(struct text word, uint32_t *number_out) {
    uint64_t number = 0;
    for (const char *digit = word.at; digit < word.end; digit++) {
        number = 10 * number + (uint64_t)(*digit - '0');
        if (*digit < '0' || *digit > '9' || number > UINT32_MAX) {
            return false;
        }
    }
    *number_out = (uint32_t)number;
    return size_of(word) > 0;
}

/* A negative time has already passed. */
static bool parse_expiry(struct text word, uint32_t *expires_s_out) {
    const bool is_negative = size_of(word) > 0 && *word.at == '-';
    word.at += is_negative;
    if (!parse_number(word, expires_s_out)) {
        return false;
    }
    if (is_negative) {
        *expires_s_out = 1;
    } else if (*expires_s_out > 0 && *expires_s_out <= RELATIVE_EXPIRY_S_MAX) {
        *expires_s_out += (uint32_t)time(NULL);
    }
    return true;
}

static bool is_key(struct text word) {
    return size_of(word) > 0 && size_of(word) <= KEY_BYTES_MAX;
}

/* Returns whether the line ends here, or after `noreply`. */
static bool parse_end(struct text line, struct statement *statement) {
    const struct text word = take_word(&line);
    statement->is_quiet = is_word(word, "noreply");
    return size_of(statement->is_quiet ? take_word(&line) : word) == 0;
}

static bool are_keys(struct text line) {
    struct text word = take_word(&line);
    if (size_of(word) == 0) {
        return false;
    }
    while (is_key(word)) {
        word = take_word(&line);
    }
    return size_of(word) == 0;
}

/* Takes one key of a line that has been checked. */
static void parse_key(struct protocol *protocol, const char **input, struct statement *statement) {
    struct text rest = {*input, *input + protocol->keys_left};
    struct text line = {rest.at, rest.end - (rest.end[-2] == '\r' ? 2 : 1)};
    const struct text key = take_word(&line);
    rest.at = size_of(take_word(&line)) > 0 ? key.end : rest.end;
    *input = rest.at;
    protocol->keys_left = size_of(rest);
    const struct record header = {.kind = GET, .key_size = (uint8_t)size_of(key)};
    *statement = (struct statement){.verb = VERB_GET,
                                    .request = record_create(&header, key.at, ""),
                                    .is_last = protocol->keys_left == 0};
}

/* `data` is the input after the line. Returns false if the value has yet to arrive. */
static bool parse_set(struct protocol *protocol, struct text line, struct text *data,
                      struct statement *statement) {
    const struct text key = take_word(&line), flags = take_word(&line), expiry = take_word(&line);
    struct record header = {.kind = WRITE, .key_size = (uint8_t)size_of(key)};
    if (!parse_number(flags, &header.flags) || !parse_expiry(expiry, &header.expires_s) ||
        !parse_number(take_word(&line), &header.value_size) || !parse_end(line, statement)) {
        statement->verb = VERB_QUIT; /* a value must never be taken for commands */
        return true;
    }
    const size_t size = (size_t)header.value_size + 2;
    if (!is_key(key)) {
        protocol->skip_bytes = size;
    } else if (header.value_size > VALUE_BYTES_MAX) {
        statement->text = "SERVER_ERROR object too large for cache\r\n";
        protocol->skip_bytes = size;
    } else if (size_of(*data) < size) {
        return false;
    } else if (memcmp(data->at + header.value_size, "\r\n", 2) != 0) {
        *statement = (struct statement){VERB_QUIT, .text = "CLIENT_ERROR bad data chunk\r\n"};
    } else {
        statement->verb = VERB_SET;
        statement->request = record_create(&header, key.at, data->at);
        data->at += size;
    }
    return true;
}

/* Some clients send a time of 0 after the key. */
static void parse_delete(struct text line, struct statement *statement) {
    const struct text key = take_word(&line);
    struct text rest = line;
    if (parse_end(is_word(take_word(&rest), "0") ? rest : line, statement) && is_key(key)) {
        const struct record header = {
            .kind = WRITE, .key_size = (uint8_t)size_of(key), .is_tombstone = true};
        statement->verb = VERB_DELETE;
        statement->request = record_create(&header, key.at, "");
    }
}

bool protocol_parse(struct protocol *protocol, const char **input, const char *end,
                    struct statement *statement) {
    if (protocol->keys_left > 0) {
        parse_key(protocol, input, statement);
        return true;
    }
    struct text rest = {*input, end};
    const size_t skipped =
        size_of(rest) < protocol->skip_bytes ? size_of(rest) : protocol->skip_bytes;
    protocol->skip_bytes -= skipped;
    *input = rest.at += skipped;
    const char *newline = memchr(rest.at, '\n', size_of(rest));
    if (newline == NULL) {
        *statement = (struct statement){VERB_QUIT, .text = "CLIENT_ERROR line too long\r\n"};
        return size_of(rest) > LINE_BYTES_MAX;
    }
    struct text line = {rest.at, newline - (newline > rest.at && newline[-1] == '\r')};
    const struct text verb = take_word(&line);
    rest.at = newline + 1;
    *statement = (struct statement){VERB_TEXT, .text = BAD_LINE};
    if (is_word(verb, "get") && are_keys(line)) {
        *input = line.at;
        protocol->keys_left = (size_t)(rest.at - line.at);
        parse_key(protocol, input, statement);
        return true;
    }
    if (is_word(verb, "set")) {
        if (!parse_set(protocol, line, &rest, statement)) {
            return false;
        }
    } else if (is_word(verb, "delete")) {
        parse_delete(line, statement);
    } else if (is_word(verb, "stats")) {
        statement->verb = VERB_STATS;
    } else if (is_word(verb, "version")) {
        statement->text = "VERSION 1.6.0\r\n"; /* of the protocol, which some clients check */
    } else if (is_word(verb, "quit")) {
        *statement = (struct statement){VERB_QUIT, .text = ""};
    } else if (!is_word(verb, "get")) {
        /* It may be followed by a value, and there is no telling where that ends. */
        *statement = (struct statement){VERB_QUIT, .text = "ERROR\r\n"};
    }
    *input = rest.at;
    return true;
}

/* --- Replies --- */

static void append_text(struct buffer *output, const char *text) {
    if (text[0] != '\0') {
        buffer_append(output, text, strlen(text));
    }
}

static void append_number(struct buffer *output, size_t number) {
    char text[24], *at = text + sizeof(text);
    do {
        *--at = (char)('0' + number % 10);
    } while ((number /= 10) > 0);
    *--at = ' ';
    buffer_append(output, at, (size_t)(text + sizeof(text) - at));
}

/* An error ends the reply to a `get`, so it waits for the last key. */
static void reply_get(struct protocol *protocol, bool is_last, const struct record *result,
                      struct buffer *output) {
    protocol->has_failed |= result == NULL;
    if (result != NULL && record_has_value(result)) {
        append_text(output, "VALUE ");
        buffer_append(output, result->bytes, result->key_size);
        append_number(output, result->flags);
        append_number(output, result->value_size);
        append_text(output, "\r\n");
        buffer_append(output, result->bytes + result->key_size, result->value_size);
        append_text(output, "\r\n");
    }
    if (is_last) {
        append_text(output, protocol->has_failed ? FAILURE : "END\r\n");
        protocol->has_failed = false;
    }
}

void protocol_reply(struct protocol *protocol, const struct statement *statement,
                    const struct record *result, struct buffer *output) {
    if (statement->is_quiet) {
        return;
    }
    if (statement->verb == VERB_GET) {
        reply_get(protocol, statement->is_last, result, output);
    } else if (statement->verb == VERB_STATS) {
        append_text(output, "STAT curr_items");
        append_number(output, table_records(table));
        append_text(output, "\r\nEND\r\n");
    } else if (statement->verb == VERB_TEXT || statement->verb == VERB_QUIT) {
        append_text(output, statement->text);
    } else if (result == NULL) {
        append_text(output, FAILURE);
    } else if (statement->verb == VERB_SET) {
        append_text(output, "STORED\r\n");
    } else {
        append_text(output, record_has_value(result) ? "DELETED\r\n" : "NOT_FOUND\r\n");
    }
}
