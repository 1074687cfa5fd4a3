/* services/transfers/state_rows.c - see state_rows.h. */
#include "services/transfers/state_rows.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "ring/parts.h"
#include "services/transfers/state_format.h"

enum { OWN, RINGS, ZONES, TOKENS, NEXT_TOKENS, STORED, DELETED, COMPLETE, PEERS, DISKS, TABLES };
enum { OWN_STORE, OWN_DISK };
enum { RING_WHOLE, RING_OF_TOKENS, RING_OF_EVEN_ZONES };
enum { SET_ROW_BITS = 5, SET_ROWS = 1 << SET_ROW_BITS };
enum { FIXED_BYTES_MAX = 40 /* of a row, apart from its name and its sets */ };

static_assert((int)TABLES == (int)STATE_TABLES, "the log has every table");

/* --- Encoding the rings --- */

static const struct ring_part *part_at(const struct ring_parts *parts, uint32_t slot) {
    static const struct ring_part none = {.zone = HENGE_NO_SLOT};
    return slot < parts->count ? &parts->all[slot] : &none;
}

static size_t tokens_bytes(const struct ring_part *part) {
    return (size_t)part->tokens_count * RING_TOKEN_BYTES;
}

static bool have_same_tokens(const struct ring_part *one, const struct ring_part *other) {
    return one->name != NULL && other->name != NULL && strcmp(one->name, other->name) == 0 &&
           one->tokens_count == other->tokens_count &&
           memcmp(one->tokens, other->tokens, tokens_bytes(one)) == 0;
}

static void put_tokens(struct bytes_writer *row, const struct ring_part *part) {
    if (part->name != NULL) {
        bytes_put(row, part->name, strlen(part->name) + 1);
        bytes_put(row, part->tokens, tokens_bytes(part));
    }
}

static void put_slot(struct state_batch *batch, uint32_t slot, const struct ring_part *current,
                     const struct ring_part *next) {
    struct bytes_writer *row = state_batch_begin_row(batch, FIXED_BYTES_MAX);
    if (current->name != NULL || next->name != NULL) {
        bytes_put_u16(row, current->zone);
        bytes_put_u16(row, next->zone);
    }
    state_batch_end_row(batch, ZONES, slot);

    put_tokens(state_batch_begin_row(batch, HENGE_NAME_BYTES + tokens_bytes(current)), current);
    state_batch_end_row(batch, TOKENS, slot);

    row = state_batch_begin_row(batch, HENGE_NAME_BYTES + tokens_bytes(next));
    if (next != current && !have_same_tokens(current, next)) {
        put_tokens(row, next);
    }
    state_batch_end_row(batch, NEXT_TOKENS, slot);
}

/* Writes the content of the ring's own row. A ring with partitions has no parts. */
static void put_ring(struct state_batch *batch, const struct henge_ring *ring,
                     struct ring_parts *parts_out) {
    const size_t size = henge_ring_partitions(ring) != 0 ? henge_ring_saved_bytes(ring) : 0;
    struct bytes_writer *row = state_batch_begin_row(batch, FIXED_BYTES_MAX + size);
    if (size == 0) {
        row->failed |= !ring_parts_of(batch->memory, ring, parts_out);
        bytes_put_u8(row, parts_out->has_even_zones ? RING_OF_EVEN_ZONES : RING_OF_TOKENS);
        bytes_put_u64(row, parts_out->fingerprint);
        return;
    }
    bytes_put_u8(row, RING_WHOLE);
    if (!row->failed &&
        henge_ring_save(ring, &batch->memory->allocator, row->at, size) == HENGE_OK) {
        row->at += size;
    } else {
        row->failed = true;
    }
}

void state_rows_put_rings(const struct rings *rings, struct state_batch *batch) {
    struct ring_parts parts[2] = {{0}, {0}};
    const enum henge_ring_which last = rings->of[HENGE_RING_NEXT] == rings->of[HENGE_RING_CURRENT]
                                           ? HENGE_RING_CURRENT
                                           : HENGE_RING_NEXT;
    for (enum henge_ring_which which = 0; which <= last; which++) {
        put_ring(batch, rings->of[which], &parts[which]);
        state_batch_end_row(batch, RINGS, which);
    }
    state_batch_truncate(batch, RINGS, last + 1);
    const uint32_t slots = max_of(parts[0].count, parts[1].count);
    for (uint32_t slot = 0; slot < slots; slot++) {
        put_slot(batch, slot, part_at(&parts[HENGE_RING_CURRENT], slot),
                 part_at(&parts[last], slot));
    }
    for (unsigned table = ZONES; table <= NEXT_TOKENS; table++) {
        state_batch_truncate(batch, table, slots);
    }
    ring_parts_release(batch->memory, &parts[0]);
    ring_parts_release(batch->memory, &parts[1]);
}

/* --- Encoding the rest --- */

static size_t ranges_bytes(const struct ranges *ranges) {
    return sizeof(uint32_t) + ranges->count * sizeof(struct range);
}

static void put_range(struct bytes_writer *row, struct range range) {
    bytes_put_u64(row, range.first);
    bytes_put_u64(row, range.last);
}

static void put_ranges(struct bytes_writer *row, const struct ranges *ranges) {
    bytes_put_u32(row, ranges->count);
    for (uint32_t i = 0; i < ranges->count; i++) {
        put_range(row, ranges->all[i]);
    }
}

static void put_set(struct state_batch *batch, unsigned table, const struct ranges *set) {
    uint32_t i = 0;
    for (uint32_t index = 0; index < SET_ROWS; index++) {
        struct bytes_writer *row = state_batch_begin_row(batch, ranges_bytes(set));
        for (; i < set->count && set->all[i].first >> (64 - SET_ROW_BITS) == index; i++) {
            put_range(row, set->all[i]);
        }
        state_batch_end_row(batch, table, index);
    }
}

static void put_own(const struct henge_transfers *transfers, struct state_batch *batch) {
    const uint64_t origin = transfers->creation.origin;
    struct bytes_writer *row = state_batch_begin_row(batch, FIXED_BYTES_MAX);
    bytes_put_u32(row, STATE_MAGIC);
    bytes_put_u32(row, origin == ORIGIN_UNNAMED ? FORMAT_UNNAMED : FORMAT_WITH_ORIGIN);
    if (origin != ORIGIN_UNNAMED) {
        bytes_put_u64(row, origin);
    }
    bytes_put_u32(row, transfers->replicas);
    bytes_put_u64(row, transfers->self->generation);
    state_batch_end_row(batch, OWN, OWN_STORE);

    const struct own_disk *disk = &transfers->disk;
    row = state_batch_begin_row(batch, FIXED_BYTES_MAX);
    if (disk->id != 0 || disk->is_newcomer) {
        bytes_put_u64(row, disk->id);
        bytes_put_u64(row, disk->trusted_generation);
        bytes_put_u8(row, (uint8_t)disk->standing);
        bytes_put_u8(row, (disk->is_covered ? DISK_COVERED : 0) | (disk->is_new ? DISK_NEW : 0) |
                              (disk->is_superseded ? DISK_SUPERSEDED : 0) |
                              (disk->was_owner ? 0 : DISK_PENDING) |
                              (disk->is_restored ? DISK_RESTORED : 0) |
                              (disk->is_newcomer ? DISK_NEWCOMER : 0) |
                              (disk->knows_loss ? DISK_KNOWS_LOSS : 0));
    }
    state_batch_end_row(batch, OWN, OWN_DISK);
}

static void put_peer(struct bytes_writer *row, const struct store_peer *peer) {
    store_name_put(row, peer->name);
    bytes_put_u64(row, peer->generation);
    bytes_put_u32(row, peer->instance);
    bytes_put_u8(row, (peer->is_out ? PEER_OUT : 0) | (peer->had_store ? PEER_HAD_STORE : 0) |
                          (peer->is_owed_all ? PEER_OWED_ALL : 0) |
                          (peer->marker.is_clear ? PEER_CLEAR : 0) |
                          (peer->is_new_name ? PEER_NEW_NAME : 0));
    put_ranges(row, &peer->holds);
    put_ranges(row, &peer->debt);
}

static void put_peer_disk(struct bytes_writer *row, const struct store_peer *peer) {
    bytes_put_u64(row, peer->id);
    bytes_put_u64(row, peer->disk.id);
    bytes_put_u64(row, peer->disk.generation);
    bytes_put_u8(row, peer->disk.checks);
    bytes_put_u8(row, (uint8_t)peer->disk.fate);
    bytes_put_u8(row, (peer->disk.is_uncovered ? OTHER_UNCOVERED : 0) |
                          (peer->disk.missed_lapses ? OTHER_MISSED_LAPSES : 0) |
                          (peer->disk.is_removed ? OTHER_REMOVED : 0) |
                          (peer->disk.is_restored ? OTHER_RESTORED : 0) |
                          (peer->disk.retired != 0 ? OTHER_HAS_RETIRED : 0));
    if (peer->disk.retired != 0) {
        bytes_put_u64(row, peer->disk.retired);
    }
    put_ranges(row, &peer->disk.lapsed);
}

void state_rows_put_store(const struct henge_transfers *transfers, const struct ranges *complete,
                          struct state_batch *batch) {
    put_own(transfers, batch);
    put_set(batch, STORED, &transfers->holdings.stored);
    put_set(batch, DELETED, &transfers->holdings.deleted);
    put_set(batch, COMPLETE, complete);
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        struct bytes_writer *row = state_batch_begin_row(batch, FIXED_BYTES_MAX + HENGE_NAME_BYTES +
                                                                    ranges_bytes(&peer->holds) +
                                                                    ranges_bytes(&peer->debt));
        if (peer != transfers->self) {
            put_peer(row, peer);
        }
        state_batch_end_row(batch, PEERS, i);

        row = state_batch_begin_row(batch, FIXED_BYTES_MAX + ranges_bytes(&peer->disk.lapsed));
        if (peer != transfers->self && transfers->disk.id != 0) {
            put_peer_disk(row, peer);
        }
        state_batch_end_row(batch, DISKS, i);
    }
    state_batch_truncate(batch, PEERS, transfers->peers.count);
    state_batch_truncate(batch, DISKS, transfers->peers.count);
}

/* --- Joining the rows --- */

/* A token of six bytes becomes a point of eight, in each of the two rings. */
size_t state_rows_image_bytes_max(size_t file_bytes) {
    return 3 * file_bytes + 256;
}

static void join_row(struct bytes_writer *image, struct bytes_reader row) {
    bytes_put(image, row.at, bytes_left(&row));
}

/* Writes the rows after their count, or that of their elements if those have a size. */
static void join_table(struct bytes_writer *image, const struct state_tables *tables,
                       unsigned table, size_t element_bytes) {
    size_t count = 0;
    for (uint32_t i = 0; i < tables->rows[table].count; i++) {
        const struct bytes_reader row = state_tables_row(tables, table, i);
        count += element_bytes != 0 ? bytes_left(&row) / element_bytes : bytes_left(&row) > 0;
    }
    bytes_put_u32(image, (uint32_t)count);
    for (uint32_t i = 0; i < tables->rows[table].count; i++) {
        join_row(image, state_tables_row(tables, table, i));
    }
}

/* Returns false if the slot's rows are malformed. */
static bool get_part(const struct state_tables *tables, enum henge_ring_which which, uint32_t slot,
                     struct ring_part *part_out) {
    struct bytes_reader zones = state_tables_row(tables, ZONES, slot);
    (void)bytes_get(&zones, which * sizeof(uint16_t));
    *part_out = (struct ring_part){.zone = bytes_get_u16(&zones)};
    if (zones.failed || part_out->zone == HENGE_NO_SLOT) {
        return true;
    }
    struct bytes_reader row = state_tables_row(tables, NEXT_TOKENS, slot);
    if (which == HENGE_RING_CURRENT || bytes_left(&row) == 0) {
        row = state_tables_row(tables, TOKENS, slot);
    }
    part_out->name = bytes_get_text(&row, HENGE_NAME_BYTES);
    part_out->tokens = row.at;
    part_out->tokens_count = (uint32_t)(bytes_left(&row) / RING_TOKEN_BYTES);
    return !row.failed && bytes_left(&row) % RING_TOKEN_BYTES == 0;
}

static enum henge_status join_parts(struct memory *memory, const struct state_tables *tables,
                                    enum henge_ring_which which, struct ring_parts parts,
                                    struct bytes_writer *image) {
    parts.count = tables->rows[ZONES].count;
    parts.block_bytes = (parts.count + 1) * sizeof(*parts.all);
    parts.all = memory_alloc(memory, parts.block_bytes, HENGE_MEMORY_RING);
    enum henge_status status = parts.all == NULL ? HENGE_NO_MEMORY : HENGE_OK;
    for (uint32_t slot = 0; status == HENGE_OK && slot < parts.count; slot++) {
        status = get_part(tables, which, slot, &parts.all[slot]) ? HENGE_OK : HENGE_CORRUPT;
    }
    if (status == HENGE_OK) {
        status = ring_parts_save(memory, &parts, image);
    }
    ring_parts_release(memory, &parts);
    return status;
}

static enum henge_status join_ring(struct memory *memory, const struct state_tables *tables,
                                   enum henge_ring_which which, struct bytes_writer *image) {
    struct bytes_reader row = state_tables_row(tables, RINGS, which);
    struct bytes_writer size = *image;
    bytes_put_u32(image, 0);
    if (bytes_left(&row) == 0) {
        return HENGE_OK;
    }
    const size_t start = bytes_written(image);
    const uint8_t kind = bytes_get_u8(&row);
    enum henge_status status = HENGE_OK;
    if (kind == RING_WHOLE) {
        join_row(image, row);
    } else {
        const struct ring_parts parts = {.fingerprint = bytes_get_u64(&row),
                                         .has_even_zones = kind == RING_OF_EVEN_ZONES};
        status = row.failed || kind > RING_OF_EVEN_ZONES
                     ? HENGE_CORRUPT
                     : join_parts(memory, tables, which, parts, image);
    }
    bytes_put_u32(&size, (uint32_t)(bytes_written(image) - start));
    return status;
}

enum henge_status state_rows_join(struct memory *memory, const struct state_tables *tables,
                                  struct bytes_writer *image) {
    join_row(image, state_tables_row(tables, OWN, OWN_STORE));
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        const enum henge_status status = join_ring(memory, tables, which, image);
        if (status != HENGE_OK) {
            return status;
        }
    }
    join_table(image, tables, STORED, sizeof(struct range));
    join_table(image, tables, DELETED, sizeof(struct range));
    join_table(image, tables, PEERS, 0);
    const struct bytes_reader disk = state_tables_row(tables, OWN, OWN_DISK);
    if (bytes_left(&disk) > 0) {
        join_row(image, disk);
        join_table(image, tables, COMPLETE, sizeof(struct range));
        join_table(image, tables, DISKS, 0);
    }
    bytes_put_u64(image, hash64(image->start, bytes_written(image)));
    return image->failed ? HENGE_CORRUPT : HENGE_OK;
}
