/* ring/save.c - serializes and loads rings. docs/internals/file-formats.md has the format.
 *
 * Slots differ between nodes, so the encoding uses each member's rank in name order instead. Points
 * with equal tokens are ordered by name, so the saved (token, rank) points are sorted as integers.
 *
 * Invariant: the encoding is canonical. Loading and saving again gives the same bytes. */
#include "ring/save.h"
#include "base/caller_struct.h"
#include "ring/ring_internal.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "ring/partitions.h"
#include <string.h>

static const uint8_t MAGIC[] = {'H', 'R', 'N', 'G'};

enum {
    FORMAT_TOKENS = 1,
    FORMAT_PARTITIONS = 2,
    FORMAT_EVEN_ZONES = 3, /* the same fields as FORMAT_TOKENS */
    FORMAT_MASK = 0xff,
    /* These are added to the format, so releases that do not know them reject the ring. */
    FORMAT_IMPORTED = 1 << 8,
    FORMAT_OWN_HASH = 1 << 9,
    HEADER_BYTES = sizeof(MAGIC) + 4 + 8 + 4 + 4,
    MEMBER_BYTES_MIN = 1 + 1 + 2, /* name length, a one-byte name, zone */
    POINT_BYTES = 8,
    CHECKSUM_BYTES = 8,
    ZONES_MAX = 1 << 16
};

/* The members in name order. */
struct order {
    uint32_t count;
    uint16_t first_rank[ZONES_MAX]; /* the lowest rank in each zone, by zone number */
    uint16_t rank_of_slot[SLOTS_MAX];
    uint16_t slots[SLOTS_MAX]; /* by rank */
    uint16_t scratch[SLOTS_MAX];
};

static bool owns(const struct henge_ring *ring, uint32_t slot) {
    return ring_name(ring, slot)[0] != '\0';
}

size_t henge_ring_saved_bytes(const struct henge_ring *ring) {
    size_t bytes = HEADER_BYTES + CHECKSUM_BYTES +
                   (ring->partitions != 0
                        ? 1 + (size_t)ring->partitions * ring->partition_width * sizeof(uint16_t)
                        : (size_t)ring->points_count * POINT_BYTES);
    for (uint32_t slot = 0; slot < ring->slots_count; slot++) {
        if (owns(ring, slot)) {
            bytes += 1 + strlen(ring_name(ring, slot)) + 2;
        }
    }
    return bytes;
}

/* Merges two adjacent sorted runs of order->slots. */
static void merge_runs(const struct henge_ring *ring, struct order *order, size_t start,
                       size_t middle, size_t end) {
    size_t low = start;
    size_t high = middle;
    for (size_t i = start; i < end; i++) {
        const bool from_low =
            high == end || (low < middle && strcmp(ring_name(ring, order->slots[low]),
                                                   ring_name(ring, order->slots[high])) < 0);
        order->scratch[i] = order->slots[from_low ? low++ : high++];
    }
    memcpy(order->slots + start, order->scratch + start, (end - start) * sizeof(*order->slots));
}

static void sort_by_name(const struct henge_ring *ring, struct order *order) {
    const size_t count = order->count;
    for (size_t run = 1; run < count; run *= 2) {
        for (size_t start = 0; start + run < count; start += 2 * run) {
            const size_t end = start + 2 * run < count ? start + 2 * run : count;
            merge_runs(ring, order, start, start + run, end);
        }
    }
}

static void order_members(const struct henge_ring *ring, struct order *order) {
    order->count = 0;
    for (uint32_t slot = 0; slot < ring->slots_count; slot++) {
        if (owns(ring, slot)) {
            order->slots[order->count++] = (uint16_t)slot;
        }
    }
    sort_by_name(ring, order);
    for (uint32_t rank = order->count; rank-- > 0;) { /* descending, so the lowest rank wins */
        const uint16_t slot = order->slots[rank];
        order->rank_of_slot[slot] = (uint16_t)rank;
        order->first_rank[ring->zone_of_slot[slot]] = (uint16_t)rank;
    }
}

static void write_partitions(const struct henge_ring *ring, const struct order *order,
                             struct bytes_writer *writer) {
    bytes_put_u8(writer, (uint8_t)ring->partition_width);
    for (size_t partition = 0; partition < ring->partitions; partition++) {
        uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
        const size_t count = partitioned_walk(ring, (uint64_t)partition << ring->partition_shift,
                                              ring->partition_width, slots);
        for (size_t i = 0; i < count; i++) {
            bytes_put_u16(writer, order->rank_of_slot[slots[i]]);
        }
    }
}

static void write_ring(const struct henge_ring *ring, const struct order *order,
                       struct bytes_writer *writer) {
    const size_t start = bytes_written(writer);
    bytes_put(writer, MAGIC, sizeof(MAGIC));
    const uint32_t format = ring->partitions != 0  ? FORMAT_PARTITIONS
                            : ring->has_even_zones ? FORMAT_EVEN_ZONES
                                                   : FORMAT_TOKENS;
    bytes_put_u32(writer, format | (ring->is_imported ? FORMAT_IMPORTED : 0) |
                              (ring->has_own_hash ? FORMAT_OWN_HASH : 0));
    bytes_put_u64(writer, ring->fingerprint);
    bytes_put_u32(writer, order->count);
    bytes_put_u32(writer, ring->partitions != 0 ? ring->partitions : ring->points_count);
    for (uint32_t rank = 0; rank < order->count; rank++) {
        const uint16_t slot = order->slots[rank];
        const size_t length = strlen(ring_name(ring, slot));
        bytes_put_u8(writer, (uint8_t)length);
        bytes_put(writer, ring_name(ring, slot), length);
        bytes_put_u16(writer, order->first_rank[ring->zone_of_slot[slot]]);
    }
    if (ring->partitions != 0) {
        write_partitions(ring, order, writer);
    }
    for (uint32_t i = 0; i < ring->points_count && ring->partitions == 0; i++) {
        const uint64_t point = ring->points[i];
        bytes_put_u64(writer, (point & POINT_TOKEN_MASK) | order->rank_of_slot[point_slot(point)]);
    }
    bytes_put_u64(writer, hash64(writer->start + start, bytes_written(writer) - start));
}

enum henge_status henge_ring_save(const struct henge_ring *ring,
                                  const struct henge_allocator *allocator, void *bytes_out,
                                  size_t capacity) {
    if (!caller_struct_is_known(allocator, sizeof(*allocator))) {
        return HENGE_INVALID;
    }
    if (capacity < henge_ring_saved_bytes(ring)) {
        return HENGE_FULL;
    }
    struct memory memory;
    memory_init(&memory, allocator);
    struct order *order = memory_alloc(&memory, sizeof(*order), HENGE_MEMORY_RING);
    if (order == NULL) {
        return HENGE_NO_MEMORY;
    }
    order_members(ring, order);
    struct bytes_writer writer = bytes_writer_of(bytes_out, capacity);
    write_ring(ring, order, &writer);
    memory_release(&memory, order, sizeof(*order), HENGE_MEMORY_RING);
    return HENGE_OK;
}

uint64_t ring_fingerprint_with_slots(const struct henge_ring *ring) {
    return hash64_seeded(ring->names, (size_t)ring->slots_count * ring->name_bytes,
                         ring->fingerprint);
}

size_t ring_saved_with_slots_bytes(const struct henge_ring *ring) {
    return (1 + (size_t)ring->members_count) * sizeof(uint16_t) + henge_ring_saved_bytes(ring);
}

void ring_save_with_slots(struct memory *memory, const struct henge_ring *ring,
                          struct bytes_writer *writer) {
    struct order *order =
        writer->failed ? NULL : memory_alloc(memory, sizeof(*order), HENGE_MEMORY_RING);
    if (order == NULL) {
        writer->failed = true;
        return;
    }
    order_members(ring, order);
    bytes_put_u16(writer, (uint16_t)order->count);
    for (uint32_t rank = 0; rank < order->count; rank++) {
        bytes_put_u16(writer, order->slots[rank]);
    }
    write_ring(ring, order, writer);
    memory_release(memory, order, sizeof(*order), HENGE_MEMORY_RING);
}

struct header {
    uint64_t fingerprint;
    uint32_t members_count;
    uint32_t points_count; /* or that of the partitions */
    bool has_partitions, has_even_zones, is_imported, has_own_hash;
    const uint8_t *slots; /* a u16 for each rank; NULL: a member's slot is its rank */
    uint32_t slots_count; /* highest slot + 1 */
};

static uint16_t slot_of(const struct header *header, size_t rank) {
    const uint8_t *slots = header->slots;
    return slots != NULL ? (uint16_t)(slots[2 * rank] | slots[2 * rank + 1] << 8) : (uint16_t)rank;
}

/* Reads the header and verifies the checksum. On success the reader is at the first member, with at
 * least enough bytes left for the members and points. */
static enum henge_status read_header(struct bytes_reader *reader, size_t size,
                                     struct header *header_out) {
    const uint8_t *start = reader->at;
    const uint8_t *magic = bytes_get(reader, sizeof(MAGIC));
    const uint32_t word = bytes_get_u32(reader), format = word & FORMAT_MASK;
    if (magic == NULL || memcmp(magic, MAGIC, sizeof(MAGIC)) != 0 || word == 0) {
        return HENGE_CORRUPT;
    }
    if (format == 0 || format > FORMAT_EVEN_ZONES || word >= 2 * FORMAT_OWN_HASH) {
        return HENGE_UNSUPPORTED;
    }
    header_out->has_partitions = format == FORMAT_PARTITIONS;
    header_out->has_even_zones = format == FORMAT_EVEN_ZONES;
    header_out->is_imported = (word & FORMAT_IMPORTED) != 0;
    header_out->has_own_hash = (word & FORMAT_OWN_HASH) != 0;
    header_out->fingerprint = bytes_get_u64(reader);
    header_out->members_count = bytes_get_u32(reader);
    header_out->points_count = bytes_get_u32(reader);
    header_out->slots = NULL;
    header_out->slots_count = header_out->members_count;
    if (reader->failed || bytes_left(reader) < CHECKSUM_BYTES) {
        return HENGE_CORRUPT;
    }
    reader->end -= CHECKSUM_BYTES;
    struct bytes_reader checksum = bytes_reader_of(reader->end, CHECKSUM_BYTES);
    const size_t needed =
        (size_t)header_out->members_count * MEMBER_BYTES_MIN +
        (header_out->has_partitions ? 0 : (size_t)header_out->points_count * POINT_BYTES);
    const bool is_valid =
        bytes_get_u64(&checksum) == hash64(start, size - CHECKSUM_BYTES) &&
        header_out->members_count <= SLOTS_MAX && header_out->points_count <= RING_POINTS_MAX &&
        (header_out->has_partitions || header_out->points_count >= header_out->members_count) &&
        bytes_left(reader) >= needed;
    return is_valid ? HENGE_OK : HENGE_CORRUPT;
}

static void adopt_header(struct henge_ring *ring, const struct header *header) {
    ring->fingerprint = header->fingerprint;
    ring_adopt_parameters(ring, &(struct ring_parameters){.has_even_zones = header->has_even_zones,
                                                          .is_imported = header->is_imported,
                                                          .has_own_hash = header->has_own_hash});
}

/* On entry, each zone is numbered by any one of its slots. A ring requires the lowest. */
static void renumber_zones(struct henge_ring *ring) {
    uint16_t *zones = ring->zone_of_slot;
    for (uint32_t slot = 0; slot < ring->slots_count; slot++) {
        if (owns(ring, slot)) {
            uint16_t *lowest = &zones[zones[slot]];
            *lowest = *lowest < slot ? *lowest : (uint16_t)slot;
            zones[slot] = *lowest;
        }
    }
}

/* Returns false unless the names are sorted, the slots are distinct, and each zone is numbered by
 * its lowest rank. */
static bool read_members(const struct header *header, struct bytes_reader *reader,
                         struct henge_ring *ring) {
    const char *previous = "";
    for (uint32_t rank = 0; rank < header->members_count; rank++) {
        const uint16_t slot = slot_of(header, rank);
        const uint8_t length = bytes_get_u8(reader);
        const uint8_t *text = bytes_get(reader, length);
        const uint16_t zone = bytes_get_u16(reader);
        if (reader->failed || length == 0 || length >= HENGE_NAME_BYTES ||
            memchr(text, '\0', length) != NULL || zone > rank || owns(ring, slot)) {
            return false;
        }
        const char *name = memcpy(ring_name(ring, slot), text, length);
        const uint16_t zone_slot = slot_of(header, zone);
        ring->zone_of_slot[slot] = zone_slot;
        if (strcmp(previous, name) >= 0 || ring->zone_of_slot[zone_slot] != zone_slot) {
            return false;
        }
        /* Zones are saved without names, so the name of the first member stands in. */
        ring->hashes[slot] =
            hash64_seeded(name, length, hash64_text(ring_name(ring, zone_slot))) | OWNER_HASH_BIT;
        previous = name;
        ring->zones_count += zone == rank;
        ring->members_count++;
    }
    renumber_zones(ring);
    return true;
}

/* Returns false unless the points are sorted, each belongs to a member, and each member has one.
 * `is_owner` must have a zeroed entry per member. */
static bool read_points(const struct header *header, struct bytes_reader *reader,
                        struct henge_ring *ring, uint8_t *is_owner) {
    uint64_t previous = 0;
    uint32_t owners = 0;
    for (uint32_t i = 0; i < ring->points_count; i++) {
        const uint64_t point = bytes_get_u64(reader);
        const uint32_t rank = point_slot(point);
        if (rank >= ring->members_count || previous > point) {
            return false;
        }
        previous = point;
        ring->points[i] = (point & POINT_TOKEN_MASK) | slot_of(header, rank);
        owners += is_owner[rank] == 0;
        is_owner[rank] = 1;
    }
    return !reader->failed && bytes_left(reader) == 0 && owners == ring->members_count;
}

static enum henge_status read_body(struct memory *memory, const struct header *header,
                                   struct bytes_reader *reader, struct henge_ring **ring_out) {
    struct henge_ring *ring =
        ring_allocate(memory, header->slots_count, header->points_count, HENGE_NAME_BYTES, false);
    uint8_t *is_owner = memory_alloc_zeroed(memory, header->members_count, HENGE_MEMORY_RING);
    enum henge_status status = HENGE_NO_MEMORY;
    if (ring != NULL && is_owner != NULL) {
        const bool is_valid =
            read_members(header, reader, ring) && read_points(header, reader, ring, is_owner);
        status = is_valid ? HENGE_OK : HENGE_CORRUPT;
    }
    if (status == HENGE_OK) {
        cells_fill(ring);
        adopt_header(ring, header);
        *ring_out = ring;
    } else {
        ring_destroy(memory, ring);
    }
    memory_release(memory, is_owner, header->members_count, HENGE_MEMORY_RING);
    return status;
}

/* Returns false unless each partition has distinct owners, and each member is one of them.
 * `last_seen` must have a zeroed entry per member. */
static bool read_rows(const struct header *header, struct bytes_reader *reader,
                      const struct ring_partitions *table, uint32_t *last_seen) {
    uint32_t owners = 0;
    for (uint32_t i = 0; i < table->count * table->width; i++) {
        const uint32_t row = 1 + i / table->width;
        const uint16_t rank = bytes_get_u16(reader);
        if (rank >= header->members_count || last_seen[rank] == row) {
            return false;
        }
        owners += last_seen[rank] == 0;
        last_seen[rank] = row;
        table->slots[i] = slot_of(header, rank);
    }
    return owners == header->members_count;
}

static enum henge_status read_partitioned(struct memory *memory, const struct header *header,
                                          struct bytes_reader *reader,
                                          struct henge_ring **ring_out) {
    /* The table decides the size of the ring, so it is read before the members. */
    struct bytes_reader rows = *reader;
    for (uint32_t rank = 0; rank < header->members_count; rank++) {
        (void)bytes_get(&rows, bytes_get_u8(&rows) + sizeof(uint16_t));
    }
    struct ring_partitions table = {.count = header->points_count, .width = bytes_get_u8(&rows)};
    const size_t table_bytes = (size_t)table.count * table.width * sizeof(*table.slots);
    if (rows.failed || table.count < 2 || table.count > PARTITIONS_MAX ||
        (table.count & (table.count - 1)) != 0 || table.width == 0 ||
        table.width > HENGE_ROUTE_OWNERS_MAX || bytes_left(&rows) != table_bytes) {
        return HENGE_CORRUPT;
    }
    const size_t seen_bytes = header->members_count * sizeof(uint32_t);
    uint32_t *last_seen = memory_alloc_zeroed(memory, seen_bytes, HENGE_MEMORY_RING);
    table.slots = memory_alloc(memory, table_bytes, HENGE_MEMORY_RING);
    struct henge_ring *ring = NULL;
    enum henge_status status = HENGE_NO_MEMORY;
    if (last_seen != NULL && table.slots != NULL) {
        status = read_rows(header, &rows, &table, last_seen) ? HENGE_OK : HENGE_CORRUPT;
    }
    if (status == HENGE_OK) {
        ring = partitioned_allocate(memory, &table, header->slots_count, HENGE_NAME_BYTES);
        status = ring == NULL                         ? HENGE_NO_MEMORY
                 : read_members(header, reader, ring) ? HENGE_OK
                                                      : HENGE_CORRUPT;
    }
    if (status == HENGE_OK) {
        partitioned_fill(ring, &table);
        adopt_header(ring, header);
        *ring_out = ring;
    } else {
        ring_destroy(memory, ring);
    }
    memory_release(memory, table.slots, table_bytes, HENGE_MEMORY_RING);
    memory_release(memory, last_seen, seen_bytes, HENGE_MEMORY_RING);
    return status;
}

enum henge_status henge_ring_load(const struct henge_allocator *allocator, const void *bytes,
                                  size_t size, struct henge_ring **ring_out) {
    if (!caller_struct_is_known(allocator, sizeof(*allocator))) {
        return HENGE_INVALID;
    }
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    struct header header;
    enum henge_status status = read_header(&reader, size, &header);
    if (status != HENGE_OK) {
        return status;
    }
    struct memory memory;
    memory_init(&memory, allocator);
    struct henge_ring *ring = NULL;
    status = header.has_partitions ? read_partitioned(&memory, &header, &reader, &ring)
                                   : read_body(&memory, &header, &reader, &ring);
    if (status != HENGE_OK) {
        return status;
    }
    ring->own_allocator = memory.allocator;
    *ring_out = ring;
    return HENGE_OK;
}

enum henge_status ring_load_with_slots(struct memory *memory, struct bytes_reader *reader,
                                       struct henge_ring **ring_out) {
    const uint16_t count = bytes_get_u16(reader);
    const uint8_t *slots = bytes_get(reader, count * sizeof(uint16_t));
    struct header header;
    const enum henge_status status = read_header(reader, bytes_left(reader), &header);
    if (status != HENGE_OK) {
        return status;
    }
    header.slots = slots;
    for (size_t rank = 0; rank < count; rank++) {
        const uint32_t end = slot_of(&header, rank) + 1U;
        header.slots_count = end > header.slots_count ? end : header.slots_count;
    }
    if (count != header.members_count || header.slots_count > SLOTS_MAX) {
        return HENGE_CORRUPT;
    }
    return header.has_partitions ? read_partitioned(memory, &header, reader, ring_out)
                                 : read_body(memory, &header, reader, ring_out);
}
