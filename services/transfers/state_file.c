/* services/transfers/state_file.c - saves and restores what a store must remember across a restart:
 * which ranges it may store, the last rings, and each peer's debts and holdings.
 *
 * A restart is then handled as a ring change from the saved ones. The file can be out of date, so
 * it is never evidence for a DELETE: every restored range that is not owned is handed off again.
 *
 * Format of NAME.store-ID. Integers are little-endian. A set is a u32 count followed by that many
 * pairs of u64, the first and last hash of each range.
 *
 *     4    "HSTO"
 *     u32  format: 1
 *     u32  replicas
 *     u64  generation of this member
 *     u32  size, then the current ring as written by henge_ring_save
 *     u32  size, then the next ring; 0 if it is the same
 *     set  ranges that may be stored
 *     set  ranges whose DELETE may not have been carried out yet
 *     u32  number of other members, then for each:
 *          u8 length, name
 *          u64 generation, u32 instance of its store
 *          u8   bit 0: evicted; bit 1: has had a store; bit 2: is owed all shared ranges;
 *               bit 3: has handed off everything
 *          set  ranges that it may hold
 *          set  debts to it
 *     with has_quorum_writes only (disk.h). Earlier releases ignore this part, and drop it:
 *          u64 disk, u64 generation in which it was last trusted, u8 enum standing
 *          u8   bit 0: covered; bit 1: new; bit 2: superseded; bit 3: has never been an owner;
 *               bit 4: restored
 *          set  ranges that are complete or claimed
 *          u32  number of other members, then for each:
 *               u64 name hash, u64 disk, u64 generation, u8 checks, u8 enum disk_fate
 *               u8  bit 0: uncovered; bit 1: has missed lapses; bit 2: removed; bit 3: restored
 *               set lapses
 *     u64  XXH3 (64 bits, seed 0) of all preceding bytes
 *
 * NAME.store-ID.rings holds two u32: how many rings the node has published for the store, and how
 * many of them the state file covers. */
#include "services/transfers/state_file.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/min_max.h"
#include "core/storage/data_file.h"
#include "core/storage/ring_tally.h"
#include "services/transfers/transfers_internal.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { MAGIC = 0x4f545348 /* "HSTO" */, FORMAT = 1, SUFFIX_BYTES = 16, CHECKSUM_BYTES = 8 };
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
enum { DISK_RECORD_BYTES = 32, TALLY_PATH_BYTES = DATA_PATH_BYTES + sizeof(".rings") };

#define RETRY_NS (1 * NS_PER_S)

static struct data_file file_named(const struct henge_config *config, uint32_t role_id,
                                   uint32_t name_id, char suffix[SUFFIX_BYTES]) {
    (void)snprintf(suffix, SUFFIX_BYTES, "store-%08" PRIx32,
                   (uint32_t)hash64_pair(role_id, name_id));
    return (struct data_file){
        .directory = config->data_dir, .name = config->name, .suffix = suffix};
}

static struct data_file file_of(const struct henge_transfers *transfers,
                                char suffix[SUFFIX_BYTES]) {
    return file_named(transfers->env->config, transfers->link->role_id, transfers->link->name_id,
                      suffix);
}

static const char *tally_path_of(const struct data_file *file, char path_out[TALLY_PATH_BYTES]) {
    char path[DATA_PATH_BYTES];
    (void)snprintf(path_out, TALLY_PATH_BYTES, "%s.rings", data_file_path(file, path));
    return path_out;
}

/* --- Saving --- */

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
    const struct henge_ring *ring = transfers->rings[which];
    return which == HENGE_RING_NEXT && ring == transfers->rings[HENGE_RING_CURRENT]
               ? 0
               : henge_ring_saved_bytes(ring);
}

static size_t bytes_bound(const struct henge_transfers *transfers, const struct ranges *complete) {
    size_t bytes = 64 + ring_bytes(transfers, HENGE_RING_CURRENT) +
                   ring_bytes(transfers, HENGE_RING_NEXT) + ranges_bytes(&transfers->stored) +
                   ranges_bytes(&transfers->deleted) + DISK_RECORD_BYTES + ranges_bytes(complete);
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

/* Witnesses follow only the current ring, so a pending owner can claim nothing. */
static bool find_complete(struct henge_transfers *transfers, struct ranges *complete) {
    struct memory *memory = &transfers->memory;
    return !transfers->disk.is_covered ||
           (ranges_unite(complete, memory, &transfers->had) &&
            ranges_intersect(complete, memory, &transfers->owns[HENGE_RING_CURRENT]) &&
            ranges_unite(complete, memory, &transfers->disk.claim));
}

static bool encode(const struct henge_transfers *transfers, const struct ranges *complete,
                   struct bytes_writer *writer) {
    bytes_put_u32(writer, MAGIC);
    bytes_put_u32(writer, FORMAT);
    bytes_put_u32(writer, transfers->replicas);
    bytes_put_u64(writer, transfers->self->generation);
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        const size_t size = ring_bytes(transfers, which);
        bytes_put_u32(writer, (uint32_t)size);
        if (size > 0 && henge_ring_save(transfers->rings[which], &transfers->memory.allocator,
                                        writer->at, size) != HENGE_OK) {
            return false;
        }
        writer->at += size;
    }
    put_ranges(writer, &transfers->stored);
    put_ranges(writer, &transfers->deleted);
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

static void save(struct henge_transfers *transfers) {
    char suffix[SUFFIX_BYTES];
    char path[DATA_PATH_BYTES];
    const struct data_file file = file_of(transfers, suffix);
    transfers->save_ns = TIME_NEVER;
    if (file.directory[0] == '\0' || transfers->start_ring != NULL) {
        return; /* there is no data_dir, or nothing has happened yet */
    }
    struct ranges complete = {0};
    if (!find_complete(transfers, &complete)) {
        ranges_clear(&complete, &transfers->memory);
    }
    const size_t size = bytes_bound(transfers, &complete);
    void *bytes = memory_alloc(&transfers->memory, size, HENGE_MEMORY_CORE);
    struct bytes_writer writer = bytes_writer_of(bytes, bytes == NULL ? 0 : size);
    const bool is_encoded = bytes != NULL && encode(transfers, &complete, &writer);
    const bool is_saved =
        is_encoded && data_file_write(&file, bytes, bytes_written(&writer)) == HENGE_OK;
    const int reason = is_encoded ? errno : ENOMEM;
    memory_release(&transfers->memory, bytes, size, HENGE_MEMORY_CORE);
    ranges_clear(&complete, &transfers->memory);
    if (!is_saved) {
        /* Without the file or its tally, the next start assumes the worst, which is safer than
         * trusting an outdated one. A disk with an identity must not lose that. */
        char tally_path[TALLY_PATH_BYTES];
        (void)data_file_path(&file, path);
        (void)unlink(transfers->disk.id == 0 ? path : tally_path_of(&file, tally_path));
        transfers->save_ns = transfers->now_ns + RETRY_NS;
    }
    if (!is_saved && !transfers->has_save_failed) {
        char text[128];
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: cannot write %s: %s; retrying every second. Until that succeeds, a restart "
                  "forgets which members hold data",
                  file.name, path, strerror_r(reason, text, sizeof(text)));
    }
    unsaved_files_note(&transfers->env->counters->unsaved, &transfers->has_save_failed,
                       is_saved ? 0 : reason);
}

void state_file_step(struct henge_transfers *transfers) {
    if (transfers->save_ns <= transfers->now_ns) {
        save(transfers);
    }
    /* A ring that moves a range is saved in the same poll; any other needs no saving. */
    if (transfers->tally >= 0 && !transfers->has_save_failed &&
        transfers->rings_saved != transfers->rings_taken) {
        transfers->rings_saved = transfers->rings_taken;
        ring_tally_saved(transfers->tally, transfers->rings_saved);
    }
}

/* --- Loading --- */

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

static enum henge_status get_peer(struct henge_transfers *transfers, struct bytes_reader *reader) {
    char name[HENGE_NAME_BYTES];
    if (!store_name_get(reader, name) || strcmp(name, transfers->self->name) == 0) {
        return HENGE_CORRUPT;
    }
    struct store_peer *peer = peer_table_get(&transfers->peers, name);
    if (peer == NULL) {
        return HENGE_NO_MEMORY;
    }
    peer->generation = bytes_get_u64(reader);
    peer->instance = bytes_get_u32(reader);
    const uint8_t flags = bytes_get_u8(reader);
    peer->is_out = (flags & PEER_OUT) != 0;
    peer->had_store = (flags & PEER_HAD_STORE) != 0;
    peer->marker.is_clear = (flags & PEER_CLEAR) != 0;
    enum henge_status status = get_ranges(reader, &transfers->memory, &peer->holds);
    if (peer->holds.count > 0) { /* puts it on the list of holders */
        (void)peer_table_add_holds(&transfers->peers, peer, peer->holds.all[0]);
    }
    if (status == HENGE_OK) {
        status = get_ranges(reader, &transfers->memory, &peer->debt);
    }
    peer->serial = ++transfers->clock;
    if ((flags & PEER_OWED_ALL) != 0) {
        debts_owe_all(transfers, peer);
    }
    return status;
}

static enum henge_status get_peer_disk(struct henge_transfers *transfers,
                                       struct bytes_reader *reader) {
    struct store_peer *peer = peer_table_find(&transfers->peers, bytes_get_u64(reader));
    if (peer == NULL || peer == transfers->self) {
        return HENGE_CORRUPT;
    }
    peer->disk.id = bytes_get_u64(reader);
    peer->disk.generation = bytes_get_u64(reader);
    peer->disk.checks = bytes_get_u8(reader);
    const uint8_t fate = bytes_get_u8(reader);
    reader->failed |= fate > FATE_RETIRED;
    peer->disk.fate = reader->failed ? FATE_HOLDER : (enum disk_fate)fate;
    const uint8_t flags = bytes_get_u8(reader);
    peer->disk.is_uncovered = (flags & OTHER_UNCOVERED) != 0;
    peer->disk.missed_lapses = (flags & OTHER_MISSED_LAPSES) != 0;
    peer->disk.is_restored = (flags & OTHER_RESTORED) != 0;
    peer->disk.is_removed = (flags & OTHER_REMOVED) != 0;
    return get_ranges(reader, &transfers->memory, &peer->disk.lapsed);
}

static enum henge_status get_disks(struct henge_transfers *transfers, struct bytes_reader *reader) {
    struct own_disk *own = &transfers->disk;
    if (reader->at == reader->end) { /* it was written without the option */
        for (uint32_t i = 0; i < transfers->peers.count; i++) {
            transfers->peers.all[i]->disk.is_uncovered = transfers->peers.all[i]->had_store;
        }
        return HENGE_OK;
    }
    own->id = bytes_get_u64(reader);
    own->trusted_generation = bytes_get_u64(reader);
    const uint8_t standing = bytes_get_u8(reader);
    const uint8_t flags = bytes_get_u8(reader);
    reader->failed |= standing > STANDING_TRUSTED;
    own->standing = reader->failed ? STANDING_TRUSTED : (enum standing)standing;
    own->is_covered = (flags & DISK_COVERED) != 0;
    own->is_new = (flags & DISK_NEW) != 0;
    own->is_restored = (flags & DISK_RESTORED) != 0;
    own->was_owner = (flags & DISK_PENDING) == 0;
    own->is_superseded = (flags & DISK_SUPERSEDED) != 0;
    enum henge_status status = get_ranges(reader, &transfers->memory, &own->claim);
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
    struct henge_ring *current = NULL;
    enum henge_status status = get_ring(transfers, reader, &current);
    if (status == HENGE_OK) {
        status =
            current == NULL ? HENGE_CORRUPT : get_ring(transfers, reader, &transfers->start_next);
    }
    const struct store_rings rings = {
        .ring = {current, transfers->start_next != NULL ? transfers->start_next : current}};
    if (status == HENGE_OK && !ownership_change(transfers, &rings)) {
        status = HENGE_NO_MEMORY;
    }
    henge_ring_destroy(status == HENGE_OK ? transfers->start_ring : current);
    transfers->start_ring = status == HENGE_OK ? current : transfers->start_ring;
    return status;
}

/* The bytes of a file, and a reader that begins after its format. */
struct content {
    uint8_t *bytes;
    size_t size;
    struct bytes_reader reader;
};

/* Release the bytes even after a failure. Fails with HENGE_NOT_FOUND, HENGE_CORRUPT or
 * HENGE_NO_MEMORY. */
static enum henge_status content_read(struct memory *memory, const struct data_file *file,
                                      struct content *content) {
    char path[DATA_PATH_BYTES];
    const size_t size = file->directory[0] == '\0' ? 0 : data_file_size(file);
    *content = (struct content){.size = size};
    FILE *in = size < CHECKSUM_BYTES ? NULL : fopen(data_file_path(file, path), "re");
    if (in == NULL) {
        return size == 0 ? HENGE_NOT_FOUND : HENGE_CORRUPT;
    }
    content->bytes = memory_alloc(memory, size, HENGE_MEMORY_CORE);
    const bool is_read = content->bytes != NULL && fread(content->bytes, 1, size, in) == size;
    (void)fclose(in);
    if (!is_read) {
        return content->bytes == NULL ? HENGE_NO_MEMORY : HENGE_CORRUPT;
    }
    content->reader = bytes_reader_of(content->bytes, size - CHECKSUM_BYTES);
    struct bytes_reader checksum = bytes_reader_of(content->reader.end, CHECKSUM_BYTES);
    return bytes_get_u64(&checksum) == hash64(content->bytes, size - CHECKSUM_BYTES) &&
                   bytes_get_u32(&content->reader) == MAGIC &&
                   bytes_get_u32(&content->reader) == FORMAT
               ? HENGE_OK
               : HENGE_CORRUPT;
}

/* What the file says about the previous run. */
struct previous_run {
    bool has_same_replicas;
    bool is_last;       /* no later run has left the file as it was */
    bool has_all_rings; /* it saved every ring that it used */
};

static enum henge_status decode(struct henge_transfers *transfers, struct bytes_reader reader,
                                bool has_quorum_writes, struct previous_run *run_out) {
    run_out->has_same_replicas = bytes_get_u32(&reader) == transfers->replicas;
    /* A later run that did not write the file, as after a downgrade, may have stored anything.
     * Without a saved generation, such a run cannot be ruled out. */
    const uint64_t previous_generation = transfers->env->previous_generation;
    run_out->is_last = bytes_get_u64(&reader) >= previous_generation && previous_generation != 0;
    enum henge_status status = adopt_rings(transfers, &reader);
    for (int i = 0; i < 2 && status == HENGE_OK; i++) { /* stored, and recently deleted */
        status = get_ranges(&reader, &transfers->memory, &transfers->stored);
    }
    for (uint32_t count = bytes_get_u32(&reader); count > 0 && status == HENGE_OK; count--) {
        status = get_peer(transfers, &reader);
    }
    if (status == HENGE_OK && has_quorum_writes) {
        status = get_disks(transfers, &reader);
    }
    return status == HENGE_OK && reader.failed ? HENGE_CORRUPT : status;
}

static enum henge_status load(struct henge_transfers *transfers, const struct data_file *file,
                              bool has_quorum_writes, struct previous_run *run_out) {
    struct content content;
    enum henge_status status = content_read(&transfers->memory, file, &content);
    if (status == HENGE_OK) {
        status = decode(transfers, content.reader, has_quorum_writes, run_out);
    }
    memory_release(&transfers->memory, content.bytes, content.size, HENGE_MEMORY_CORE);
    return status;
}

enum henge_status state_file_ring(struct memory *memory, const struct henge_config *config,
                                  struct henge_ring **ring_out, uint32_t *replicas_out) {
    char suffix[SUFFIX_BYTES];
    const struct data_file file = file_named(config, 0, 0, suffix);
    struct content content;
    enum henge_status status = content_read(memory, &file, &content);
    *ring_out = NULL;
    if (status == HENGE_OK) {
        *replicas_out = bytes_get_u32(&content.reader);
        (void)bytes_get_u64(&content.reader); /* the generation */
        const size_t size = bytes_get_u32(&content.reader);
        const uint8_t *bytes = bytes_get(&content.reader, size);
        status = content.reader.failed || *replicas_out > HENGE_ROUTE_OWNERS_MAX
                     ? HENGE_CORRUPT
                     : henge_ring_load(&memory->allocator, bytes, size, ring_out);
    }
    memory_release(memory, content.bytes, content.size, HENGE_MEMORY_CORE);
    return status == HENGE_NO_MEMORY ? status : HENGE_OK;
}

/* Decides where the disk stands at the start. `is_valid` says whether the file could be read. */
static void resume_disk(struct henge_transfers *transfers,
                        const struct henge_transfers_options *options, uint64_t generation,
                        const struct previous_run *run, bool is_valid) {
    struct own_disk *disk = &transfers->disk;
    const bool is_same = is_valid && disk->id != 0 && !options->is_empty && !options->is_restored;
    disk->is_covered = options->is_empty || options->is_restored ||
                       (is_same && disk->is_covered && run->has_same_replicas);
    disk->is_restored =
        !options->is_empty && (options->is_restored || (is_same && disk->is_restored));
    disk->was_owner = !options->is_empty && (!is_same || disk->was_owner || !run->has_all_rings);
    if (!is_same) {
        disk->id = max_of(disk->id + 1, generation);
        disk->is_new = true;
        disk->standing = STANDING_TRUSTED;
    } else if (disk->standing != STANDING_REFUSED && disk->standing != STANDING_DISCARDING) {
        disk->standing = disk->is_covered ? STANDING_CHECKING : STANDING_TRUSTED;
    }
    /* The witnesses take it that a member that is up follows the rings. */
    if (disk->standing != STANDING_CHECKING || !run->has_all_rings) {
        ranges_clear(&disk->claim, &transfers->memory);
    }
    const bool has_seen_all = is_same && run->has_same_replicas && run->has_all_rings;
    for (uint32_t i = 0; !has_seen_all && i < transfers->peers.count; i++) {
        witness_abstain(transfers, transfers->peers.all[i]);
    }
}

/* Applying the first ring then hands off everything that is stored but not owned. */
static bool resume_content(struct henge_transfers *transfers, bool is_empty, bool is_known) {
    transfers->has_had_peers = transfers->peers.count > 1;
    transfers->is_content_unknown = !is_empty && !is_known && !MUTANT(RESTART_FORGETS);
    transfers->is_content_restored = !is_empty && !MUTANT(RESTART_FORGETS);
    ranges_clear(&transfers->owned, &transfers->memory);
    if (is_empty) {
        ranges_clear(&transfers->stored, &transfers->memory);
    }
    /* The saved debts are meaningless without the data, and are recomputed if the content is
     * unknown. */
    for (uint32_t i = 0; (is_empty || transfers->is_content_unknown) && i < transfers->peers.count;
         i++) {
        ranges_clear(&transfers->peers.all[i]->debt, &transfers->memory);
    }
    return ranges_unite(&transfers->owned, &transfers->memory, &transfers->stored);
}

enum henge_status state_file_load(struct henge_transfers *transfers,
                                  const struct henge_transfers_options *options,
                                  uint64_t generation) {
    char suffix[SUFFIX_BYTES];
    char path[DATA_PATH_BYTES];
    const struct data_file file = file_of(transfers, suffix);
    struct previous_run run = {.has_all_rings = true};
    transfers->disk.standing = STANDING_TRUSTED;
    const enum henge_status status = file.directory[0] == '\0' || MUTANT(RESTART_FORGETS)
                                         ? HENGE_NOT_FOUND
                                         : load(transfers, &file, options->has_quorum_writes, &run);
    if (status == HENGE_NO_MEMORY) {
        return status;
    }
    if (status != HENGE_OK && status != HENGE_NOT_FOUND) {
        (void)data_file_set_aside(&file);
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: %s is damaged, unreadable or from a later release, and has been renamed to "
                  "*.unused. Every range will be handed off again before it is deleted",
                  file.name, data_file_path(&file, path));
    }
    if (file.directory[0] != '\0') {
        char tally_path[TALLY_PATH_BYTES];
        transfers->tally = ring_tally_open(tally_path_of(&file, tally_path), &run.has_all_rings);
    }
    bool is_known = status == HENGE_OK && run.has_same_replicas && run.is_last && run.has_all_rings;
    if (options->has_quorum_writes) {
        resume_disk(transfers, options, generation, &run, status == HENGE_OK);
        is_known &= !options->is_restored;
    }
    if (transfers->disk.standing == STANDING_REFUSED) {
        return HENGE_CONFLICT;
    }
    const bool is_empty = options->is_empty || transfers->disk.standing == STANDING_DISCARDING;
    return resume_content(transfers, is_empty, is_known) ? HENGE_OK : HENGE_NO_MEMORY;
}
