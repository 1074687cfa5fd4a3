/* services/transfers/state_format.c - see state_format.h. */
#include "services/transfers/state_format.h"
#include "base/hash.h"

enum { MAGIC = 0x4f545348 /* "HSTO" */ };
enum { FORMAT_UNNAMED = 1, FORMAT_WITH_ORIGIN = 2 };
enum { PEER_OUT = 1 << 0, PEER_HAD_STORE = 1 << 1, PEER_OWED_ALL = 1 << 2, PEER_CLEAR = 1 << 3 };
enum {
    DISK_COVERED = 1 << 0,
    DISK_NEW = 1 << 1,
    DISK_SUPERSEDED = 1 << 2,
    DISK_PENDING = 1 << 3,
    DISK_RESTORED = 1 << 4
};
enum {
    OTHER_UNCOVERED = 1 << 0,
    OTHER_MISSED_LAPSES = 1 << 1,
    OTHER_REMOVED = 1 << 2,
    OTHER_RESTORED = 1 << 3
};
enum { DISK_RECORD_BYTES = 32 };

/* --- Encoding --- */

static size_t ranges_bytes(const struct ranges *ranges) {
    return sizeof(uint32_t) + ranges->count * sizeof(struct range);
}

static void put_ranges(struct bytes_writer *writer, const struct ranges *ranges) {
    bytes_put_u32(writer, ranges->count);
    for (uint32_t i = 0; i < ranges->count; i++) {
        bytes_put_u64(writer, ranges->all[i].first);
        bytes_put_u64(writer, ranges->all[i].last);
    }
}

/* The next ring is left out if it is the current one. */
static size_t ring_bytes(const struct henge_transfers *transfers, enum henge_ring_which which) {
    const struct henge_ring *ring = transfers->rings.of[which];
    return which == HENGE_RING_NEXT && ring == transfers->rings.of[HENGE_RING_CURRENT]
               ? 0
               : henge_ring_saved_bytes(ring);
}

size_t state_format_bytes_max(const struct henge_transfers *transfers,
                              const struct ranges *complete) {
    size_t bytes =
        72 + ring_bytes(transfers, HENGE_RING_CURRENT) + ring_bytes(transfers, HENGE_RING_NEXT) +
        ranges_bytes(&transfers->holdings.stored) + ranges_bytes(&transfers->holdings.deleted) +
        DISK_RECORD_BYTES + ranges_bytes(complete);
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        bytes += 16 + HENGE_NAME_BYTES + ranges_bytes(&peer->holds) + ranges_bytes(&peer->debt) +
                 DISK_RECORD_BYTES + ranges_bytes(&peer->disk.lapsed);
    }
    return bytes;
}

static void put_disks(const struct henge_transfers *transfers, const struct ranges *complete,
                      struct bytes_writer *writer) {
    const struct own_disk *own = &transfers->disk;
    bytes_put_u64(writer, own->id);
    bytes_put_u64(writer, own->trusted_generation);
    bytes_put_u8(writer, (uint8_t)own->standing);
    bytes_put_u8(writer, (own->is_covered ? DISK_COVERED : 0) | (own->is_new ? DISK_NEW : 0) |
                             (own->is_superseded ? DISK_SUPERSEDED : 0) |
                             (own->was_owner ? 0 : DISK_PENDING) |
                             (own->is_restored ? DISK_RESTORED : 0));
    put_ranges(writer, complete);
    bytes_put_u32(writer, transfers->peers.count - 1);
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (peer != transfers->self) {
            bytes_put_u64(writer, peer->id);
            bytes_put_u64(writer, peer->disk.id);
            bytes_put_u64(writer, peer->disk.generation);
            bytes_put_u8(writer, peer->disk.checks);
            bytes_put_u8(writer, (uint8_t)peer->disk.fate);
            bytes_put_u8(writer, (peer->disk.is_uncovered ? OTHER_UNCOVERED : 0) |
                                     (peer->disk.missed_lapses ? OTHER_MISSED_LAPSES : 0) |
                                     (peer->disk.is_removed ? OTHER_REMOVED : 0) |
                                     (peer->disk.is_restored ? OTHER_RESTORED : 0));
            put_ranges(writer, &peer->disk.lapsed);
        }
    }
}

bool state_format_encode(const struct henge_transfers *transfers, const struct ranges *complete,
                         struct bytes_writer *writer) {
    bytes_put_u32(writer, MAGIC);
    const uint64_t origin = transfers->creation.origin;
    bytes_put_u32(writer, origin == ORIGIN_UNNAMED ? FORMAT_UNNAMED : FORMAT_WITH_ORIGIN);
    if (origin != ORIGIN_UNNAMED) {
        bytes_put_u64(writer, origin);
    }
    bytes_put_u32(writer, transfers->replicas);
    bytes_put_u64(writer, transfers->self->generation);
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        const size_t size = ring_bytes(transfers, which);
        bytes_put_u32(writer, (uint32_t)size);
        if (size > 0 && henge_ring_save(transfers->rings.of[which], &transfers->memory.allocator,
                                        writer->at, size) != HENGE_OK) {
            return false;
        }
        writer->at += size;
    }
    put_ranges(writer, &transfers->holdings.stored);
    put_ranges(writer, &transfers->holdings.deleted);
    bytes_put_u32(writer, transfers->peers.count - 1);
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (peer != transfers->self) {
            store_name_put(writer, peer->name);
            bytes_put_u64(writer, peer->generation);
            bytes_put_u32(writer, peer->instance);
            bytes_put_u8(writer, (peer->is_out ? PEER_OUT : 0) |
                                     (peer->had_store ? PEER_HAD_STORE : 0) |
                                     (peer->is_owed_all ? PEER_OWED_ALL : 0) |
                                     (peer->marker.is_clear ? PEER_CLEAR : 0));
            put_ranges(writer, &peer->holds);
            put_ranges(writer, &peer->debt);
        }
    }
    if (transfers->disk.id != 0) {
        put_disks(transfers, complete, writer);
    }
    bytes_put_u64(writer, hash64(writer->start, bytes_written(writer)));
    return !writer->failed;
}

/* --- Decoding --- */

bool state_format_open(struct bytes_reader *reader) {
    return bytes_get_u32(reader) == MAGIC;
}

/* An unknown format fails the reader. */
static uint64_t get_origin(struct bytes_reader *reader) {
    const uint32_t format = bytes_get_u32(reader);
    reader->failed |= format != FORMAT_UNNAMED && format != FORMAT_WITH_ORIGIN;
    return format == FORMAT_WITH_ORIGIN ? bytes_get_u64(reader) : ORIGIN_UNNAMED;
}

/* Adds the ranges to the set. Fails with HENGE_CORRUPT or HENGE_NO_MEMORY. */
static enum henge_status get_ranges(struct bytes_reader *reader, struct memory *memory,
                                    struct ranges *ranges) {
    for (uint32_t count = bytes_get_u32(reader); count > 0 && !reader->failed; count--) {
        struct range range;
        range.first = bytes_get_u64(reader);
        range.last = bytes_get_u64(reader);
        reader->failed |= range.first > range.last;
        if (!reader->failed && !ranges_add(ranges, memory, range)) {
            return HENGE_NO_MEMORY;
        }
    }
    return reader->failed ? HENGE_CORRUPT : HENGE_OK;
}

static enum henge_status get_stored(struct henge_transfers *transfers,
                                    struct bytes_reader *reader) {
    struct ranges stored = {0};
    enum henge_status status = get_ranges(reader, &transfers->memory, &stored);
    if (status == HENGE_OK) { /* the recently deleted ranges may still be stored, too */
        status = get_ranges(reader, &transfers->memory, &stored);
    }
    const bool has_memory = holdings_store(&transfers->holdings, &stored);
    ranges_clear(&stored, &transfers->memory);
    return has_memory ? status : HENGE_NO_MEMORY;
}

static enum henge_status get_peer_ranges(struct henge_transfers *transfers,
                                         struct bytes_reader *reader, struct store_peer *peer,
                                         bool is_owed_all) {
    struct ranges holds = {0}, debt = {0};
    enum henge_status status = get_ranges(reader, &transfers->memory, &holds);
    if (status == HENGE_OK) {
        status = get_ranges(reader, &transfers->memory, &debt);
    }
    bool has_memory = debts_restore(transfers, peer, &debt, is_owed_all);
    for (uint32_t i = 0; has_memory && i < holds.count; i++) {
        has_memory = peer_table_add_holds(&transfers->peers, peer, holds.all[i]);
    }
    ranges_clear(&holds, &transfers->memory);
    ranges_clear(&debt, &transfers->memory);
    return has_memory ? status : HENGE_NO_MEMORY;
}

static enum henge_status get_peer(struct henge_transfers *transfers, struct bytes_reader *reader) {
    char name[HENGE_NAME_BYTES];
    struct saved_peer saved;
    if (!store_name_get(reader, name) || strcmp(name, transfers->self->name) == 0) {
        return HENGE_CORRUPT;
    }
    struct store_peer *peer = peer_table_get(&transfers->peers, name);
    if (peer == NULL) {
        return HENGE_NO_MEMORY;
    }
    saved.generation = bytes_get_u64(reader);
    saved.instance = bytes_get_u32(reader);
    const uint8_t flags = bytes_get_u8(reader);
    saved.is_out = (flags & PEER_OUT) != 0;
    saved.had_store = (flags & PEER_HAD_STORE) != 0;
    saved.is_clear = (flags & PEER_CLEAR) != 0;
    roster_restore(peer, &saved);
    return get_peer_ranges(transfers, reader, peer, (flags & PEER_OWED_ALL) != 0);
}

static enum henge_status get_peer_disk(struct henge_transfers *transfers,
                                       struct bytes_reader *reader) {
    struct store_peer *peer = peer_table_find(&transfers->peers, bytes_get_u64(reader));
    struct peer_disk saved = {0};
    if (peer == NULL || peer == transfers->self) {
        return HENGE_CORRUPT;
    }
    saved.id = bytes_get_u64(reader);
    saved.generation = bytes_get_u64(reader);
    saved.checks = bytes_get_u8(reader);
    const uint8_t fate = bytes_get_u8(reader);
    reader->failed |= fate > FATE_RETIRED;
    saved.fate = reader->failed ? FATE_HOLDER : (enum disk_fate)fate;
    const uint8_t flags = bytes_get_u8(reader);
    saved.is_uncovered = (flags & OTHER_UNCOVERED) != 0;
    saved.missed_lapses = (flags & OTHER_MISSED_LAPSES) != 0;
    saved.is_restored = (flags & OTHER_RESTORED) != 0;
    saved.is_removed = (flags & OTHER_REMOVED) != 0;
    const enum henge_status status = get_ranges(reader, &transfers->memory, &saved.lapsed);
    witness_restore(transfers, peer, &saved);
    return status;
}

static enum henge_status get_disks(struct henge_transfers *transfers, struct bytes_reader *reader) {
    struct own_disk saved = {0};
    if (reader->at == reader->end) { /* it was written without the option */
        for (uint32_t i = 0; i < transfers->peers.count; i++) {
            struct store_peer *peer = transfers->peers.all[i];
            witness_restore(transfers, peer, &(struct peer_disk){.is_uncovered = peer->had_store});
        }
        return HENGE_OK;
    }
    saved.id = bytes_get_u64(reader);
    saved.trusted_generation = bytes_get_u64(reader);
    const uint8_t standing = bytes_get_u8(reader);
    const uint8_t flags = bytes_get_u8(reader);
    reader->failed |= standing > STANDING_TRUSTED;
    saved.standing = reader->failed ? STANDING_TRUSTED : (enum standing)standing;
    saved.is_covered = (flags & DISK_COVERED) != 0;
    saved.is_new = (flags & DISK_NEW) != 0;
    saved.is_restored = (flags & DISK_RESTORED) != 0;
    saved.was_owner = (flags & DISK_PENDING) == 0;
    saved.is_superseded = (flags & DISK_SUPERSEDED) != 0;
    enum henge_status status = get_ranges(reader, &transfers->memory, &saved.claim);
    disk_restore(&transfers->disk, &saved);
    for (uint32_t count = bytes_get_u32(reader); count > 0 && status == HENGE_OK; count--) {
        status = get_peer_disk(transfers, reader);
    }
    return status;
}

/* A size of 0 leaves *ring_out as it is. */
static enum henge_status get_ring(struct henge_transfers *transfers, struct bytes_reader *reader,
                                  struct henge_ring **ring_out) {
    const size_t size = bytes_get_u32(reader);
    const uint8_t *bytes = bytes_get(reader, size);
    if (reader->failed || size == 0) {
        return reader->failed ? HENGE_CORRUPT : HENGE_OK;
    }
    return henge_ring_load(&transfers->memory.allocator, bytes, size, ring_out);
}

static enum henge_status adopt_rings(struct henge_transfers *transfers,
                                     struct bytes_reader *reader) {
    struct henge_ring *current = NULL, *next = NULL;
    enum henge_status status = get_ring(transfers, reader, &current);
    if (status == HENGE_OK) {
        status = current == NULL ? HENGE_CORRUPT : get_ring(transfers, reader, &next);
    }
    if (status == HENGE_OK && !ownership_restore(transfers, current, next)) {
        status = HENGE_NO_MEMORY;
    }
    if (status != HENGE_OK) {
        henge_ring_destroy(current);
        henge_ring_destroy(next);
    }
    return status;
}

enum henge_status state_format_decode(struct henge_transfers *transfers, struct bytes_reader reader,
                                      bool has_quorum_writes, struct previous_run *run_out) {
    const uint64_t origin = get_origin(&reader);
    run_out->has_same_replicas = bytes_get_u32(&reader) == transfers->replicas;
    /* A later run that did not write the file, as after a downgrade, may have stored anything.
     * Without a saved generation, such a run cannot be ruled out. */
    const uint64_t previous_generation = transfers->env->previous_generation;
    run_out->is_last = bytes_get_u64(&reader) >= previous_generation && previous_generation != 0;
    enum henge_status status = adopt_rings(transfers, &reader);
    if (status == HENGE_OK) {
        status = get_stored(transfers, &reader);
    }
    for (uint32_t count = bytes_get_u32(&reader); count > 0 && status == HENGE_OK; count--) {
        status = get_peer(transfers, &reader);
    }
    if (status == HENGE_OK && has_quorum_writes) {
        status = get_disks(transfers, &reader);
    }
    /* Without the holders that the file names, the member could be alone in its store. */
    if (status == HENGE_OK && !reader.failed) {
        creation_restore(transfers, origin);
    }
    return status == HENGE_OK && reader.failed ? HENGE_CORRUPT : status;
}

enum henge_status state_format_ring(struct memory *memory, struct bytes_reader reader,
                                    struct henge_ring **ring_out, uint32_t *replicas_out) {
    (void)get_origin(&reader);
    *replicas_out = bytes_get_u32(&reader);
    (void)bytes_get_u64(&reader); /* the generation */
    const size_t size = bytes_get_u32(&reader);
    const uint8_t *bytes = bytes_get(&reader, size);
    return reader.failed || *replicas_out > HENGE_ROUTE_OWNERS_MAX
               ? HENGE_CORRUPT
               : henge_ring_load(&memory->allocator, bytes, size, ring_out);
}
