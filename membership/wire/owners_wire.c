/* membership/wire/owners_wire.c - see owners_wire.h. */
#include "membership/wire/owners_wire.h"
#include "base/assert.h"
#include "base/hash.h"
#include <string.h>

enum { IS_MINORITY = 2, OMITS_LIST = 4, OMITS_NEWCOMERS = 8, IS_REPLY = 16 };
enum { HAS_WEIGHT = 1, IS_CONFIRMED = 2, IS_REPLACED = 4, IS_AWAITED = 8 };
enum {
    KIND_BITS = 3,
    IS_APPROXIMATE = 4,
    IS_FETCHING = 8,
    IS_FORMING = 16,
    HAS_MAJORITY = 32,
    KEEPS_RECORDS = 64
};
enum { HEADER_BYTES = 16, ITEM_HEADER_BYTES = 2 };

static void put_header(struct bytes_writer *writer, const struct wire_owners *message,
                       size_t items_bytes) {
    bytes_put_u8(writer, message->kind);
    bytes_put_u8(writer,
                 (uint8_t)((message->is_minority ? IS_MINORITY : 0) |
                           (message->kind == OWNERS_PAGE && !message->has_list ? OMITS_LIST : 0) |
                           (message->omits_newcomers ? OMITS_NEWCOMERS : 0) |
                           (message->is_reply ? IS_REPLY : 0)));
    bytes_put_u32(writer, message->voters);
    bytes_put_u32(writer, message->cursor);
    bytes_put_u32(writer, message->next_cursor);
    bytes_put_u16(writer, (uint16_t)items_bytes);
}

void wire_owners_put(struct bytes_writer *writer, const struct wire_owners *message) {
    put_header(writer, message, 0);
}

void wire_owners_finish(struct bytes_writer header, const struct bytes_writer *writer,
                        const struct wire_owners *message) {
    put_header(&header, message, bytes_written(writer) - bytes_written(&header) - HEADER_BYTES);
}

void wire_summary_put(struct bytes_writer *writer, const struct list_summary *summary) {
    const struct list_version *version = &summary->version;
    bytes_put_u8(writer, (uint8_t)(version->kind | (version->is_approximate ? IS_APPROXIMATE : 0) |
                                   (summary->is_fetching ? IS_FETCHING : 0) |
                                   (summary->is_forming ? IS_FORMING : 0) |
                                   (summary->has_majority ? HAS_MAJORITY : 0) |
                                   (summary->keeps_records ? KEEPS_RECORDS : 0)));
    bytes_put_u64(writer, version->lineage);
    bytes_put_u64(writer, summary->age_ms);
    bytes_put_u64(writer, version->forgotten_ms);
    bytes_put_u32(writer, summary->break_from_s);
    bytes_put_u32(writer, summary->break_until_s);
    bytes_put_u32(writer, summary->version.voters);
    bytes_put_u32(writer, summary->version.break_voters);
    bytes_put_u32(writer, summary->forget_dead_ms);
    bytes_put_u64(writer, summary->live);
    bytes_put_u64(writer, summary->votes);
    bytes_put_u32(writer, summary->evictions);
    bytes_put_u32(writer, summary->records);
}

static void get_summary(struct bytes_reader *reader, struct list_summary *summary) {
    const uint8_t flags = bytes_get_u8(reader);
    summary->version.kind = flags & KIND_BITS;
    summary->version.is_approximate = (flags & IS_APPROXIMATE) != 0;
    summary->is_fetching = (flags & IS_FETCHING) != 0;
    summary->is_forming = (flags & IS_FORMING) != 0;
    summary->has_majority = (flags & HAS_MAJORITY) != 0;
    summary->keeps_records = (flags & KEEPS_RECORDS) != 0;
    summary->version.lineage = bytes_get_u64(reader);
    summary->age_ms = bytes_get_u64(reader);
    summary->version.forgotten_ms = bytes_get_u64(reader);
    summary->break_from_s = bytes_get_u32(reader);
    summary->break_until_s = bytes_get_u32(reader);
    summary->version.voters = bytes_get_u32(reader);
    summary->version.break_voters = bytes_get_u32(reader);
    summary->forget_dead_ms = bytes_get_u32(reader);
    summary->live = bytes_get_u64(reader);
    summary->votes = bytes_get_u64(reader);
    summary->evictions = bytes_get_u32(reader);
    summary->records = bytes_get_u32(reader);
}

bool wire_owners_get(struct bytes_reader *reader, struct wire_owners *message_out) {
    *message_out = (struct wire_owners){.kind = bytes_get_u8(reader)};
    const uint8_t flags = bytes_get_u8(reader);
    message_out->is_minority = (flags & IS_MINORITY) != 0;
    message_out->has_list = (flags & OMITS_LIST) == 0;
    message_out->omits_newcomers = (flags & OMITS_NEWCOMERS) != 0;
    message_out->is_reply = (flags & IS_REPLY) != 0;
    message_out->voters = bytes_get_u32(reader);
    message_out->cursor = bytes_get_u32(reader);
    message_out->next_cursor = bytes_get_u32(reader);
    const uint16_t items_bytes = bytes_get_u16(reader);
    const uint8_t *first_item = bytes_get(reader, items_bytes);
    if (message_out->kind == OWNERS_REQUEST || message_out->kind == OWNERS_PAGE) {
        get_summary(reader, &message_out->summary);
    }
    if (reader->failed) {
        return false;
    }
    *reader = bytes_reader_of(first_item, items_bytes);
    struct bytes_reader items = *reader;
    struct wire_owner item;
    while (wire_owner_get(&items, &item)) {
    }
    return !items.failed;
}

static bool is_missing(const struct wire_owner *item) {
    return item->kind == OWNER_DEAD || item->kind == OWNER_LEFT;
}

static void put_text(struct bytes_writer *writer, const char *text) {
    bytes_put_u8(writer, (uint8_t)strlen(text));
    bytes_put(writer, text, strlen(text));
}

bool wire_owner_put(struct bytes_writer *writer, const struct wire_owner *item) {
    uint8_t buffer[UINT8_MAX];
    struct bytes_writer body = bytes_writer_of(buffer, sizeof(buffer));
    bytes_put_u64(&body, item->name_hash);
    bytes_put_u64(&body, item->generation);
    if (item->kind == OWNER_EVICTED) {
        bytes_put_u32(&body, item->age_ms);
        bytes_put_u64(&body, item->evictor);
    } else if (is_missing(item)) {
        bytes_put_u32(&body, item->age_ms);
        bytes_put_u8(&body, (uint8_t)((item->has_weight ? HAS_WEIGHT : 0) |
                                      (item->is_confirmed ? IS_CONFIRMED : 0) |
                                      (item->is_replaced ? IS_REPLACED : 0) |
                                      (item->is_awaited ? IS_AWAITED : 0)));
        bytes_put_u64(&body, item->role_hash);
        wire_address_put(&body, &item->address);
        put_text(&body, item->name);
        put_text(&body, item->zone);
    }
    ASSERT(!body.failed);
    if (ITEM_HEADER_BYTES + bytes_written(&body) > bytes_available(writer)) {
        return false;
    }
    bytes_put_u8(writer, item->kind);
    bytes_put_u8(writer, (uint8_t)bytes_written(&body));
    bytes_put(writer, buffer, bytes_written(&body));
    return true;
}

/* `text_out` must be zeroed. */
static void get_text(struct bytes_reader *reader, char *text_out, size_t capacity) {
    const uint8_t bytes = bytes_get_u8(reader);
    const uint8_t *text = bytes_get(reader, bytes);
    if (text == NULL || bytes >= capacity) {
        reader->failed = true;
        return;
    }
    memcpy(text_out, text, bytes);
}

static void get_missing(struct bytes_reader *body, struct wire_owner *item) {
    item->age_ms = bytes_get_u32(body);
    const uint8_t flags = bytes_get_u8(body);
    item->has_weight = (flags & HAS_WEIGHT) != 0;
    item->is_confirmed = (flags & IS_CONFIRMED) != 0;
    item->is_replaced = (flags & IS_REPLACED) != 0;
    item->is_awaited = (flags & IS_AWAITED) != 0;
    item->role_hash = bytes_get_u64(body);
    wire_address_get(body, &item->address);
    get_text(body, item->name, sizeof(item->name));
    get_text(body, item->zone, sizeof(item->zone));
    body->failed |= !record_identity_is_valid(item->name, item->zone, &item->address) ||
                    hash64_text(item->name) != item->name_hash;
}

bool wire_owner_get(struct bytes_reader *reader, struct wire_owner *item_out) {
    if (bytes_left(reader) == 0) {
        return false;
    }
    *item_out = (struct wire_owner){.kind = bytes_get_u8(reader)};
    const uint8_t bytes = bytes_get_u8(reader);
    const uint8_t *start = bytes_get(reader, bytes);
    if (start == NULL) {
        reader->failed = true;
        return false;
    }
    struct bytes_reader body = bytes_reader_of(start, bytes);
    item_out->name_hash = bytes_get_u64(&body);
    item_out->generation = bytes_get_u64(&body);
    if (item_out->kind == OWNER_EVICTED) {
        item_out->age_ms = bytes_get_u32(&body);
        item_out->evictor = bytes_get_u64(&body);
        body.failed |= item_out->generation == 0;
    } else if (is_missing(item_out)) {
        get_missing(&body, item_out);
    }
    reader->failed |= body.failed;
    return !reader->failed;
}
