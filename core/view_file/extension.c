/* core/view_file/extension.c - see extension.h. */
#include "core/view_file/extension.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "core/node/views/view.h"

#define MAGIC "HVEX"

enum { RECORD_REACHABILITY = 1, RECORD_FAULT = 2 };
enum { REACH_UNREACHABLE = 1, REACH_ONLY_SUSPECTED = 2 };
enum {
    UNCHECKED_BYTES = VIEW_FILE_MAGIC_BYTES + VIEW_FILE_CHECKSUM_BYTES,
    TYPE_AND_SIZE_BYTES = 2 + 4,
    REACH_ENTRY_BYTES = 2 + 8 + 1
};

size_t view_extension_capacity(const struct henge_view *view) {
    return VIEW_EXTENSION_HEADER_BYTES + 2 * TYPE_AND_SIZE_BYTES + HENGE_CONDITION_NAME_BYTES +
           (size_t)view->count * REACH_ENTRY_BYTES;
}

/* Returns whether any member is unreachable. Otherwise the suspects do not affect routes. */
static bool encode_reachability(const struct henge_view *view, struct bytes_writer *writer) {
    bool has_unreachable = false;
    for (size_t i = 0; i < view->count; i++) {
        const uint16_t slot = view_member_at(view, i)->shown_slot;
        const enum slot_state state = ring_slot_state(view->live_status->up, slot);
        const bool is_unreachable = (state & SLOT_UNREACHABLE) != 0;
        if (is_unreachable || state == SLOT_ONLY_SUSPECTED) {
            bytes_put_u16(writer, slot);
            bytes_put_u64(writer, view_member_at(view, i)->record->held_generation);
            bytes_put_u8(writer, is_unreachable ? REACH_UNREACHABLE : REACH_ONLY_SUSPECTED);
        }
        has_unreachable |= is_unreachable;
    }
    return has_unreachable;
}

static void put_reachability(const struct henge_view *view, struct bytes_writer *writer) {
    struct bytes_writer record = *writer;
    bytes_put_u16(&record, RECORD_REACHABILITY);
    struct bytes_writer size = record;
    bytes_put_u32(&record, 0);
    const size_t start = bytes_written(&record);
    if (encode_reachability(view, &record)) {
        bytes_put_u32(&size, (uint32_t)(bytes_written(&record) - start));
        *writer = record;
    }
}

size_t view_extension_encode(const struct henge_view *view, const char *fault, uint8_t *bytes_out) {
    struct bytes_writer writer =
        bytes_writer_of(bytes_out + VIEW_EXTENSION_HEADER_BYTES,
                        view_extension_capacity(view) - VIEW_EXTENSION_HEADER_BYTES);
    put_reachability(view, &writer);
    if (fault != NULL) {
        bytes_put_u16(&writer, RECORD_FAULT);
        bytes_put_u32(&writer, (uint32_t)strlen(fault));
        bytes_put(&writer, fault, strlen(fault));
    }
    return bytes_written(&writer) > 0 ? VIEW_EXTENSION_HEADER_BYTES + bytes_written(&writer) : 0;
}

static uint64_t checksum_of(const uint8_t *bytes, size_t size) {
    return hash64(bytes + UNCHECKED_BYTES, size - UNCHECKED_BYTES);
}

void view_extension_seal(uint64_t publisher, struct view_heartbeat heartbeat, uint8_t *bytes,
                         size_t size) {
    struct bytes_writer writer = bytes_writer_of(bytes, VIEW_EXTENSION_HEADER_BYTES);
    bytes_put(&writer, MAGIC, VIEW_FILE_MAGIC_BYTES);
    struct bytes_writer checksum = writer;
    bytes_put_u64(&writer, 0);
    bytes_put_u64(&writer, publisher);
    bytes_put_u64(&writer, heartbeat.wall_ms);
    bytes_put_u64(&checksum, checksum_of(bytes, size));
}

/* Returns the type of the next record. The reader fails if the record is truncated. */
static uint16_t next_record(struct bytes_reader *records, struct bytes_reader *body_out) {
    const uint16_t type = bytes_get_u16(records);
    const uint32_t size = bytes_get_u32(records);
    const uint8_t *body = bytes_get(records, size);
    *body_out = records->failed ? bytes_reader_of("", 0) : bytes_reader_of(body, size);
    return type;
}

static bool is_well_formed(struct bytes_reader records) {
    struct bytes_reader body;
    while (!records.failed && bytes_left(&records) > 0) {
        const uint16_t type = next_record(&records, &body);
        if ((type == RECORD_REACHABILITY && bytes_left(&body) % REACH_ENTRY_BYTES != 0) ||
            (type == RECORD_FAULT && bytes_left(&body) == 0)) {
            return false;
        }
    }
    return !records.failed;
}

struct bytes_reader view_extension_open(uint64_t publisher, struct view_heartbeat heartbeat,
                                        const uint8_t *bytes, size_t size) {
    const struct bytes_reader none = bytes_reader_of("", 0);
    struct bytes_reader damaged = none;
    damaged.failed = true;
    if (size < VIEW_EXTENSION_HEADER_BYTES || memcmp(bytes, MAGIC, VIEW_FILE_MAGIC_BYTES) != 0) {
        return damaged;
    }
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    (void)bytes_get(&reader, VIEW_FILE_MAGIC_BYTES);
    const uint64_t checksum = bytes_get_u64(&reader);
    const uint64_t writer = bytes_get_u64(&reader);
    const uint64_t wall_ms = bytes_get_u64(&reader);
    if (checksum != checksum_of(bytes, size) || !is_well_formed(reader)) {
        return damaged;
    }
    const bool is_current = writer == publisher && wall_ms >= heartbeat.wall_ms &&
                            wall_ms - heartbeat.wall_ms <= HENGE_VIEW_FILE_STALE_MS;
    return is_current ? reader : none;
}

static void apply_reachability(struct bytes_reader entries, const struct henge_view *view,
                               struct live_status *live_status) {
    while (bytes_left(&entries) > 0) {
        const uint16_t slot = bytes_get_u16(&entries);
        const uint64_t generation = bytes_get_u64(&entries);
        const uint8_t reach = bytes_get_u8(&entries);
        const struct view_member *member = view_member_in_slot(view, slot);
        if (member == NULL || member->record->held_generation != generation) {
            continue;
        }
        const bool is_up = ring_slot_is_up(live_status->up, slot);
        if (is_up && reach == REACH_UNREACHABLE) {
            live_status_up_set(live_status, slot,
                               ring_slot_state(live_status->up, slot) | SLOT_UNREACHABLE);
        } else if (!is_up && reach == REACH_ONLY_SUSPECTED) {
            live_status_up_set(live_status, slot, SLOT_ONLY_SUSPECTED);
        }
    }
}

void view_extension_apply(struct bytes_reader records, const struct henge_view *view,
                          struct live_status *live_status) {
    struct bytes_reader body;
    while (bytes_left(&records) > 0) {
        if (next_record(&records, &body) == RECORD_REACHABILITY) {
            apply_reachability(body, view, live_status);
        }
    }
}

/* The name ends up in logs, so it is made printable. */
void view_extension_fault(struct bytes_reader records, char name_out[HENGE_CONDITION_NAME_BYTES]) {
    struct bytes_reader body = bytes_reader_of("", 0);
    size_t length = 0;
    while (length == 0 && bytes_left(&records) > 0) {
        if (next_record(&records, &body) == RECORD_FAULT) {
            length = min_of(bytes_left(&body), (size_t)HENGE_CONDITION_NAME_BYTES - 1);
        }
    }
    for (size_t i = 0; i < length; i++) {
        const uint8_t byte = bytes_get_u8(&body);
        name_out[i] = (char)(byte >= ' ' && byte <= '~' ? byte : '?');
    }
    name_out[length] = '\0';
}
