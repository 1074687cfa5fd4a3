/* services/transfers/state_format.c - see state_format.h. */
#include "services/transfers/state_format.h"

bool state_format_open(struct bytes_reader *reader) {
    return bytes_get_u32(reader) == STATE_MAGIC;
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
    saved.is_new_name = (flags & PEER_NEW_NAME) != 0;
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
    saved.retired = (flags & OTHER_HAS_RETIRED) != 0 ? bytes_get_u64(reader) : 0;
    const enum henge_status status = get_ranges(reader, &transfers->memory, &saved.lapsed);
    witness_restore(transfers, peer, &saved);
    return status;
}

/* Returns a disk without an identity if the file was written without the option. */
static struct own_disk get_own_disk(struct bytes_reader *reader) {
    struct own_disk saved = {};
    if (reader->at == reader->end) {
        return saved;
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
    saved.is_newcomer = (flags & DISK_NEWCOMER) != 0;
    saved.was_owner = (flags & DISK_PENDING) == 0;
    saved.is_superseded = (flags & DISK_SUPERSEDED) != 0;
    saved.knows_loss = (flags & DISK_KNOWS_LOSS) != 0;
    return saved;
}

static enum henge_status get_disks(struct henge_transfers *transfers, struct bytes_reader *reader) {
    struct own_disk saved = get_own_disk(reader);
    if (saved.id == 0) {
        for (uint32_t i = 0; i < transfers->peers.count; i++) {
            struct store_peer *peer = transfers->peers.all[i];
            witness_restore(transfers, peer, &(struct peer_disk){.is_uncovered = peer->had_store});
        }
        return HENGE_OK;
    }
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
    } else if (status == HENGE_OK && get_own_disk(&reader).is_newcomer) {
        disk_start_unfilled(&transfers->disk);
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
