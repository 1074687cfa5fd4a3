/* scans.c - see scans.h.
 *
 * A COUNT is raised to 100 or lowered to 4,096. A page is shorter if its pattern is slow to match.
 *
 * A cluster client scans each member in its table of slots, so on the cluster port a scan normally
 * covers only the slots of which this member is the primary. But that loses keys if the table lacks
 * a member, or if a slot moves to a member that has already been scanned. SCAN may repeat a key but
 * must not omit one, so the scan then covers all slots:
 *
 * - It does so from the start if the client's table may be outdated, or if primaries have recently
 *   moved, perhaps since the client scanned the previous member.
 * - It starts again with all slots if primaries move while it is in progress.
 *
 * One scan of all slots completes the client's result, however long it takes. */
#include "replication/servers/frontend/commands/scans.h"

#include "replication/servers/frontend/commands/glob.h"
#include "replication/servers/frontend/commands/read_ahead.h"
#include "replication/servers/frontend/routing/moves.h"
#include "replication/servers/frontend/routing/routing.h"

#include <stdckdint.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

enum {
    KEYS_MIN = 100, /* COUNT is only a hint, and a smaller page would cost as much */
    CURSORS_MIN = 4096,
    DIGITS_BYTES = 24,
    HEADER_MAX = 4 * DIGITS_BYTES,
    ENTRY_FRAME_MAX = 96 /* the bytes around the key and the value of an exported SET */
};

/* --- Cursors --- */
/* Some clients keep the cursor in a double, which has 53 bits. So the cursor is the hash rotated by
 * the other 11, and a page ends at a hash in which those are 0 whenever it can. */
enum { LOW_BITS = 11 };

/* On the cluster port, the next bits are always 0 too, and the cursor has the scope in their place.
 * That is ALL_SLOTS, or identifies the last move before a scan of this member's slots began. */
enum { SCOPE_BITS = 12, SCOPES = 1 << SCOPE_BITS, ALL_SLOTS = 1 };

static uint64_t cursor_of(uint64_t hash) {
    return hash >> LOW_BITS | hash << (64 - LOW_BITS);
}

static bool parse_cursor(struct slice text, uint64_t *hash_out) {
    uint64_t cursor = 0;
    for (size_t i = 0; i < text.size; i++) {
        const unsigned digit = (unsigned)(text.bytes[i] - '0');
        if (digit > 9 || ckd_mul(&cursor, cursor, 10) || ckd_add(&cursor, cursor, digit)) {
            return false;
        }
    }
    *hash_out = cursor << LOW_BITS | cursor >> (64 - LOW_BITS);
    return text.size > 0;
}

/* Where the next page begins, and how many entries precede that. */
struct page_end {
    uint64_t hash;
    size_t count;
    bool is_rounded;
};

static unsigned zero_bits(const struct page_request *request) {
    return request->scope != 0 ? LOW_BITS + SCOPE_BITS : LOW_BITS;
}

static struct page_end end_of(const struct page_request *request, const struct matched_page *page) {
    if (page->is_last) {
        return (struct page_end){0, page->count, true};
    }
    const unsigned bits = zero_bits(request);
    const struct page_end exact = {page->next_hash, page->count, false};
    struct page_end rounded = {exact.hash >> bits << bits, page->count, true};
    if (rounded.hash <= request->hash) {
        return exact;
    }
    while (rounded.count > 0 && page->entries[rounded.count - 1].hash >= rounded.hash) {
        rounded.count--;
    }
    /* A single large entry would be read twice. */
    return rounded.count == 0 && page->count > 0 && request->scope == 0 ? exact : rounded;
}

/* Ends the reply that begins with the entry `first`. Any cursor between two keys would do, so it
 * takes one of many at random, which another scan is unlikely to present on the same connection. */
static struct page_end cut_of(const struct page_request *request, const struct matched_page *page,
                              size_t first, struct page_end end) {
    const unsigned bits = zero_bits(request);
    for (size_t i = first + request->keys_max; request->pages > 1 && i < end.count; i++) {
        const uint64_t lowest = (page->entries[i - 1].hash >> bits) + 1;
        const uint64_t cursors = (page->entries[i].hash >> bits) + 1 - lowest;
        if (cursors >= CURSORS_MIN) {
            return (struct page_end){(lowest + request->random % cursors) << bits, i, true};
        }
    }
    return end;
}

/* --- The scope of a scan on the cluster port --- */
static uint32_t local_scope(const struct clients *clients, const struct henge_view *view) {
    const uint64_t move_epoch = moves_observe(view, clients->now_ms);
    return ALL_SLOTS + 1 + (uint32_t)(move_epoch % (SCOPES - ALL_SLOTS - 1));
}

static bool may_skip_members(const struct session *session, const struct henge_view *view) {
    return moves_are_recent(session->clients->now_ms) || routing_stands_in(view) ||
           layout_is_outdated(session, view);
}

/* Splits the cursor in request->hash into the position and the scope. */
static void set_scope(const struct session *session, struct page_request *request) {
    struct henge_reader *reader = session->clients->routing->reader;
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    const uint32_t local = local_scope(session->clients, view);
    if (request->hash == 0) {
        request->scope = may_skip_members(session, view) ? ALL_SLOTS : local;
    } else {
        request->scope = (uint32_t)(request->hash >> LOW_BITS) % SCOPES;
        request->hash = request->hash >> (LOW_BITS + SCOPE_BITS) << (LOW_BITS + SCOPE_BITS);
    }
    henge_reader_end(reader);
    if (request->scope != ALL_SLOTS && request->scope != local) {
        request->scope = ALL_SLOTS;
        request->hash = 0;
    }
    request->is_local = request->scope != ALL_SLOTS;
}

static bool have_primaries_moved(const struct page_request *request) {
    struct henge_reader *reader = request->clients->routing->reader;
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    const bool have_moved = local_scope(request->clients, view) != request->scope;
    henge_reader_end(reader);
    return have_moved;
}

/* `end` is the hash at which a page has ended, or 0 if it was the last. */
static uint64_t next_cursor(const struct page_request *request, uint64_t end) {
    /* A move while the last page was being read would not be noticed by a later request. */
    if (end == 0 && request->is_local && have_primaries_moved(request)) {
        return ALL_SLOTS;
    }
    return end != 0 ? cursor_of(end) | request->scope : 0;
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

/* Returns true if it has replied. Otherwise it decides how many pages to read. */
static bool use_read_ahead(struct session *session, struct page_request *request,
                           struct slice pattern) {
    const uint64_t options[] = {henge_ring_hash(pattern.bytes, pattern.size), request->keys_max,
                                request->scope, request->wants_other};
    request->options = henge_ring_hash(options, sizeof(options));
    if (read_ahead_reply(session, (struct page_name){request->hash, request->options})) {
        return true;
    }
    const bool may_read_ahead =
        request->hash != 0 &&
        getrandom(&request->random, sizeof(request->random), 0) == sizeof(request->random);
    request->pages =
        read_ahead_begin(session, may_read_ahead ? HENGE_PAGE_KEYS_MAX / request->keys_max : 1);
    return false;
}

static void start(struct session *session, const struct command *command, bool is_export) {
    struct slice pattern = GLOB_ALL;
    struct page_request request = {
        .keys_max = KEYS_MIN, .pages = 1, .clients = session->clients, .is_export = is_export};
    if (!parse_cursor(command->arguments[1], &request.hash)) {
        session_reply(session, "-ERR invalid cursor");
    } else if (parse_options(session, command, &request, &pattern)) {
        if (!is_export && session->replies.is_cluster_port) {
            set_scope(session, &request);
        }
        if (!is_export && use_read_ahead(session, &request, pattern)) {
            return;
        }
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
static void write_header(const struct page_request *request, uint64_t cursor, size_t keys,
                         size_t body_bytes, struct buffer *out) {
    resp_write_number(out, '*', request->is_export ? 3 : 2);
    write_decimal(out, cursor);
    resp_write_number(out, request->is_export ? ':' : '*', keys);
    if (request->is_export) {
        resp_write_number(out, '$', body_bytes);
    }
}

/* Adds the selected entries from `first` up to `end`. Returns false if there is no memory. */
static bool add_entries(const struct page_request *request, const struct matched_page *page,
                        size_t first, size_t end, struct page_reply *reply) {
    const struct henge_entry *entries = page->entries;
    struct buffer *out = &reply->text;
    const size_t used = out->end > 0 ? out->end : HEADER_MAX; /* the header depends on the body */
    size_t size = used + RESP_FRAME_MAX;
    for (size_t i = first; i < end; i++) {
        size += entries[i].key_bytes +
                (request->is_export ? entries[i].value_bytes + ENTRY_FRAME_MAX : RESP_FRAME_MAX);
    }
    if (!buffer_resize(out, size)) {
        return false;
    }
    out->end = used;
    for (size_t i = first; i < end && !request->wants_other; i++) {
        const struct henge_entry *entry = &entries[i];
        if (page->is_selected[i]) {
            reply->keys++;
            if (request->is_export) {
                write_set(out, entry);
            } else {
                resp_write_value(out, entry->key, entry->key_bytes);
            }
        }
    }
    return true;
}

static void finish_reply(const struct page_request *request, uint64_t end,
                         struct page_reply *reply) {
    struct buffer header = {0}, *out = &reply->text;
    write_header(request, next_cursor(request, end), reply->keys, out->end - HEADER_MAX, &header);
    out->begin = HEADER_MAX - buffer_size(&header);
    memcpy(buffer_bytes(out), buffer_bytes(&header), buffer_size(&header));
    buffer_free(&header);
    if (request->is_export) {
        buffer_append(out, "\r\n", 2);
    }
}

/* Prepares the replies from `cut` on. One that cannot be prepared is read when it is requested. */
static void add_ahead(const struct page_request *request, const struct matched_page *page,
                      struct page_end cut, struct buffer *ahead) {
    const struct page_end end = end_of(request, page);
    for (bool is_ok = true; is_ok && cut.count < end.count;) {
        const struct page_end next = cut_of(request, page, cut.count, end);
        struct page_reply reply = {0};
        is_ok = next.is_rounded && add_entries(request, page, cut.count, next.count, &reply);
        if (is_ok) {
            finish_reply(request, next.hash, &reply);
            read_ahead_add(ahead, (struct page_name){cut.hash, request->options}, &reply.text);
        }
        buffer_free(&reply.text);
        cut = next;
    }
}

static enum page_progress add_matched(struct page_request *request, const struct matched_page *page,
                                      struct page_reply *reply) {
    const struct page_end cut = cut_of(request, page, 0, end_of(request, page));
    if (!add_entries(request, page, 0, cut.count, reply)) {
        return PAGE_NO_MEMORY;
    }
    if (!cut.is_rounded && request->scope != 0) {
        request->hash = cut.hash;
        return PAGE_CONTINUES;
    }
    finish_reply(request, cut.hash, reply);
    add_ahead(request, page, cut, &reply->ahead);
    return PAGE_COMPLETE;
}

enum page_progress scans_add_page(struct page_request *request, struct slice pattern,
                                  const struct henge_page *page, struct page_reply *reply) {
    struct matched_page matched;
    /* No key has another type, so the pattern is irrelevant then, however slow it is. */
    if (!glob_match_page(request->wants_other ? GLOB_ALL : pattern, page, &matched)) {
        return PAGE_TOO_SLOW;
    }
    const enum page_progress progress = add_matched(request, &matched, reply);
    matched_page_free(&matched);
    return progress;
}
