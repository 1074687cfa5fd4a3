/* scans.c - see scans.h.
 *
 * A COUNT is raised to 100 or lowered to 4,096. On the cluster port, a scan covers this member's
 * slots. As in Valkey Cluster, a client can then miss the keys of a slot that moves meanwhile. */
#include "servers/frontend/commands/scans.h"

#include "servers/frontend/routing/routing.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    KEYS_MIN = 100, /* COUNT is only a hint, and a smaller page would cost as much */
    DIGITS_BYTES = 24,
    ENTRY_FRAME_MAX = 96 /* the bytes around the key and the value of an exported SET */
};

/* --- Cursors --- */
/* Some clients keep the cursor in a double, which has 53 bits. So the cursor is the hash rotated by
 * the other 11, and a page ends at a hash in which those are 0 whenever it can. */
enum { LOW_BITS = 11 };

static uint64_t cursor_of(uint64_t hash) {
    return hash >> LOW_BITS | hash << (64 - LOW_BITS);
}

static bool parse_cursor(struct slice text, uint64_t *hash_out) {
    uint64_t cursor = 0;
    for (size_t i = 0; i < text.size; i++) {
        const unsigned digit = (unsigned)(text.bytes[i] - '0');
        if (digit > 9 || __builtin_mul_overflow(cursor, 10, &cursor) ||
            __builtin_add_overflow(cursor, digit, &cursor)) {
            return false;
        }
    }
    *hash_out = cursor << LOW_BITS | cursor >> (64 - LOW_BITS);
    return text.size > 0;
}

/* Returns where the next page begins, or 0 at the end, and how many entries precede that. */
static uint64_t end_of(const struct page_request *request, const struct henge_page *page,
                       size_t *count_out) {
    const uint64_t exact = page->next != NULL ? page->next->hash : 0;
    const uint64_t rounded = exact >> LOW_BITS << LOW_BITS;
    size_t count = *count_out = page->count;
    if (rounded <= request->hash) {
        return exact;
    }
    while (count > 0 && page->entries[count - 1].hash >= rounded) {
        count--;
    }
    if (count == 0 && page->count > 0) { /* a single large entry would be read twice */
        return exact;
    }
    *count_out = count;
    return rounded;
}

/* --- Commands --- */
/* Replies with an error if it fails. */
static bool parse_options(struct session *session, const struct command *command,
                          struct page_request *request, struct slice *pattern) {
    for (size_t i = 2; i < command->count; i += 2) {
        const struct slice name = command->arguments[i];
        const bool is_match = resp_is_word(name, "match"), is_type = resp_is_word(name, "type");
        int64_t count;
        if (!is_match && !is_type && !resp_is_word(name, "count")) {
            session_reject_option(session, name);
            return false;
        }
        if (i + 1 == command->count) {
            session_reply(session, MISSING_ARGUMENT_ERROR);
            return false;
        }
        if (is_match) {
            *pattern = command->arguments[i + 1];
        } else if (is_type) {
            request->wants_other = !resp_is_word(command->arguments[i + 1], "string");
        } else if (resp_parse_integer(command->arguments[i + 1], &count) && count > 0) {
            request->keys_max = count < KEYS_MIN              ? KEYS_MIN
                                : count > HENGE_PAGE_KEYS_MAX ? HENGE_PAGE_KEYS_MAX
                                                              : (uint32_t)count;
        } else {
            session_reply(session, "-ERR COUNT must be a positive integer");
            return false;
        }
    }
    return true;
}

static void start(struct session *session, const struct command *command, bool is_export) {
    struct routing *routing = session->clients->routing;
    struct slice pattern = {"*", 1};
    struct page_request request = {.keys_max = KEYS_MIN, .is_export = is_export};
    if (!parse_cursor(command->arguments[1], &request.hash)) {
        session_reply(session, "-ERR invalid cursor");
    } else if (parse_options(session, command, &request, &pattern)) {
        /* A cluster client scans every member in the table of slots. While that leaves out a
         * primary, the others return all keys, because SCAN may repeat a key but not omit one. */
        request.is_local =
            !is_export && session->replies.is_cluster_port && !routing_stands_in(routing);
        buffer_append(&session->argument, &request, sizeof(request));
        operations_start(session, SCAN, PAGE, &pattern, 1,
                         (struct slice){buffer_bytes(&session->argument), sizeof(request)});
    }
}

void scans_scan(struct session *session, const struct command *command) {
    start(session, command, false);
}

void scans_export(struct session *session, const struct command *command) {
    start(session, command, true);
}

/* --- Replies --- */
static void write_decimal(struct buffer *out, uint64_t number) {
    char digits[DIGITS_BYTES];
    resp_write_value(out, digits, (size_t)snprintf(digits, sizeof(digits), "%" PRIu64, number));
}

static void write_set(struct buffer *out, const struct henge_entry *entry) {
    resp_write_text(out, entry->expires_ms != 0 ? "*5\r\n$3\r\nSET" : "*3\r\n$3\r\nSET");
    resp_write_value(out, entry->key, entry->key_bytes);
    resp_write_value(out, entry->value, entry->value_bytes);
    if (entry->expires_ms != 0) {
        resp_write_string(out, "PXAT");
        write_decimal(out, entry->expires_ms < INT64_MAX ? entry->expires_ms : INT64_MAX);
    }
}

/* SCAN replies with the cursor and an array of keys. EXPORT replies with the cursor, the number of
 * keys, and a string that holds a SET command for each. */
static void write_header(const struct page_request *request, uint64_t next_hash, size_t keys,
                         size_t body_bytes, struct buffer *out) {
    resp_write_number(out, '*', request->is_export ? 3 : 2);
    write_decimal(out, cursor_of(next_hash));
    resp_write_number(out, request->is_export ? ':' : '*', keys);
    if (request->is_export) {
        resp_write_number(out, '$', body_bytes);
    }
}

bool scans_write_page(const struct page_request *request, struct slice pattern,
                      const struct henge_page *page, struct buffer *out) {
    enum { HEADER_MAX = 4 * DIGITS_BYTES };
    size_t count, keys = 0, size = HEADER_MAX + RESP_FRAME_MAX;
    const uint64_t next_hash = end_of(request, page, &count);
    for (size_t i = 0; i < count; i++) {
        const struct henge_entry *entry = &page->entries[i];
        size += entry->key_bytes +
                (request->is_export ? entry->value_bytes + ENTRY_FRAME_MAX : RESP_FRAME_MAX);
    }
    if (!buffer_resize(out, size)) {
        return false;
    }
    out->begin = out->end = HEADER_MAX; /* the header depends on the body */
    for (size_t i = 0; i < count && !request->wants_other; i++) {
        const struct henge_entry *entry = &page->entries[i];
        if (glob_matches(pattern, (struct slice){entry->key, entry->key_bytes})) {
            keys++;
            if (request->is_export) {
                write_set(out, entry);
            } else {
                resp_write_value(out, entry->key, entry->key_bytes);
            }
        }
    }
    struct buffer header = {0};
    write_header(request, next_hash, keys, buffer_size(out), &header);
    out->begin -= buffer_size(&header);
    memcpy(buffer_bytes(out), buffer_bytes(&header), buffer_size(&header));
    buffer_free(&header);
    if (request->is_export) {
        buffer_append(out, "\r\n", 2);
    }
    return true;
}
