/* core/managed/record/topology_record.c - encodes and decodes the record of a managed topology.
 *
 * Integers are little-endian, and a text ends with a zero byte. An `epoch` takes the fewest bytes
 * that hold the record's epoch, but at least 3.
 *
 *     header    "HTOP", u32 format (1, or 2 with partitions; plus 256 with expiry, and 512 with
 *               even zones), u64 cluster_id, u64 epoch,
 *               u64 checksum: XXH3 of all that follows, seeded with XXH3 of all that precedes,
 *               epoch rings_epoch, epoch change_epoch, u8 replicas, u8 is_held,
 *               u16 counts of members, places, fences, queue and history
 *     states    per member: u8 flags (status | empty << 2 | lost << 3 | excluded << 4 |
 *               has a former disk << 5),
 *               epoch up_epoch, status_epoch, missed_since, disk_epoch; u48 synced,
 *               u64 run, u64 disk_id, u16 weight, next_weight, asked_weight,
 *               and with a former disk: u64 former_disk_id (not 0), u64 former_run
 *     places    each distinct combination of zone, region and role, ascending: three texts
 *     roster    per member, ascending by name: name, token_name ("" if it is the name),
 *               u16 index of its place, u16 vnodes, u8 n, n bytes of choices (the last is not 0)
 *     tables    only in format 2: see topology_tables.c
 *     fences    u64 until, epoch
 *     queue     epoch batch, u8 kind, u16 weight, name, new_name; see also topology_steps.c
 *     history   epoch, u64 time_ms, u64 proposal, proposer, summary
 *
 * Two fields have a second meaning, because the format had no capacity for new ones. `synced` is
 * SYNCED_FLAG and the low bits of synced_epoch, but a coordinator of 0.2.0 overwrites it with 0 or
 * a timestamp when the status changes. The summary also encodes the kind of an epoch.
 *
 * A down mark keeps the size of a state and history comes last, so it moves no other field
 * and makes a small delta. Later formats keep the first 32 bytes.
 *
 * Invariant: the encoding is canonical. Decoding and encoding again gives the same bytes. */
#include "core/managed/record/topology_record.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "henge/topology.h"
#include "henge/topology_store.h"
#include "ring/ring_internal.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const uint8_t MAGIC[] = {'H', 'T', 'O', 'P'};

enum {
    FORMAT_RING = 1,
    FORMAT_TABLES = 2,
    FORMAT_FLAG_EXPIRY = 1 << 8,     /* to an older release, this is a later format */
    FORMAT_FLAG_EVEN_ZONES = 1 << 9, /* likewise */
    FORMAT_FLAGS = FORMAT_FLAG_EXPIRY | FORMAT_FLAG_EVEN_ZONES,
    CHECKSUM_AT = 24,
    BODY_AT = 32,
    EPOCH_BYTES_MIN = 3,
    SYNCED_BYTES = 6,
    STATUS_MASK = 3,
    FLAG_EMPTY = 1 << 2,
    FLAG_LOST = 1 << 3,
    FLAG_EXCLUDED = 1 << 4,
    FLAG_FORMER_DISK = 1 << 5,
    FLAGS_OF_DISK = FLAG_EMPTY | FLAG_LOST | FLAG_FORMER_DISK,
    FLAGS_ALL = STATUS_MASK | FLAG_EXCLUDED | FLAGS_OF_DISK
};

/* No release writes another combination. */
static const uint8_t DISK_FLAGS[] = {[TOPOLOGY_DISK_INTACT] = 0,
                                     [TOPOLOGY_DISK_MISSING] = FLAG_EMPTY | FLAG_FORMER_DISK,
                                     [TOPOLOGY_DISK_WIPED] = FLAG_EMPTY,
                                     [TOPOLOGY_DISK_LOST] = FLAG_LOST,
                                     [TOPOLOGY_DISK_LOST_EMPTY] = FLAG_LOST | FLAG_EMPTY};

#define SYNCED_FLAG (UINT64_C(1) << 47) /* no timestamp has this bit */

/* All releases recognize these summaries, so they cannot be reworded. */
#define CHECKPOINT_SUMMARY "checkpoint"
#define RELEASE_SUMMARY "release"
#define IMPORT_SUMMARY "import of epoch "
enum { IMPORT_SUMMARY_BYTES = sizeof(IMPORT_SUMMARY) + 20 };

struct place {
    const char *zone, *region, *role;
    bool is_used;
};

struct places {
    struct place *all;
    size_t count;
};

static const char *text_of(const char *text) {
    return text == NULL ? "" : text;
}

static size_t epoch_bytes_for(uint64_t epoch) {
    size_t bytes = EPOCH_BYTES_MIN;
    while (bytes < sizeof(epoch) && epoch >> (8 * bytes) != 0) {
        bytes++;
    }
    return bytes;
}

static uint64_t checksum_of(const uint8_t *bytes, size_t size) {
    return hash64_seeded(bytes + BODY_AT, size - BODY_AT, hash64(bytes, CHECKSUM_AT));
}

static int compare_places(const void *left, const void *right) {
    const struct place *first = left, *second = right;
    int order = strcmp(first->zone, second->zone);
    order = order != 0 ? order : strcmp(first->region, second->region);
    return order != 0 ? order : strcmp(first->role, second->role);
}

/* --- Encoding --- */

/* Without a buffer, it only measures. */
struct encoder {
    struct bytes_writer writer;
    size_t size;
    size_t epoch_bytes;
    bool omits_choices; /* neither ring has tokens */
    struct places places;
};

static void put(struct encoder *encoder, const void *bytes, size_t size) {
    encoder->size += size;
    bytes_put(&encoder->writer, bytes, size);
}

static void put_integer(struct encoder *encoder, uint64_t value, size_t size) {
    encoder->size += size;
    bytes_put_integer(&encoder->writer, value, size);
}

static void put_epoch(struct encoder *encoder, uint64_t epoch) {
    put_integer(encoder, epoch, encoder->epoch_bytes);
}

static void put_string(struct encoder *encoder, const char *text) {
    put(encoder, text_of(text), strlen(text_of(text)) + 1);
}

static struct place place_of(const struct topology_member *member) {
    return (struct place){.zone = text_of(member->zone),
                          .region = text_of(member->region),
                          .role = text_of(member->role)};
}

/* `places->all` has one element per member. */
static void collect_places(const struct topology_record *record, struct places *places) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        places->all[i] = place_of(&record->members[i]);
    }
    qsort(places->all, record->members_count, sizeof(*places->all), compare_places);
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (i == 0 || compare_places(&places->all[places->count - 1], &places->all[i]) != 0) {
            places->all[places->count++] = places->all[i];
        }
    }
}

static void put_state(struct encoder *encoder, const struct topology_member *member) {
    const uint64_t synced = SYNCED_FLAG | (member->synced_epoch & (SYNCED_FLAG - 1));
    put_integer(
        encoder,
        member->status | DISK_FLAGS[member->disk] | (member->is_excluded ? FLAG_EXCLUDED : 0u), 1);
    put_epoch(encoder, member->up_epoch);
    put_epoch(encoder, member->status_epoch);
    put_epoch(encoder, member->missed_since);
    put_epoch(encoder, member->disk_epoch);
    put_integer(encoder, member->synced_epoch != 0 ? synced : member->legacy_timestamp,
                SYNCED_BYTES);
    put_integer(encoder, member->run, 8);
    put_integer(encoder, member->disk_id, 8);
    put_integer(encoder, member->weight, 2);
    put_integer(encoder, topology_member_weight(member, HENGE_RING_NEXT), 2);
    put_integer(encoder, member->asked_weight, 2);
    if (member->disk == TOPOLOGY_DISK_MISSING) {
        put_integer(encoder, member->former_disk_id, 8);
        put_integer(encoder, member->former_run, 8);
    }
}

static void put_identity(struct encoder *encoder, const struct topology_member *member) {
    const struct place key = place_of(member);
    const struct place *place =
        bsearch(&key, encoder->places.all, encoder->places.count, sizeof(key), compare_places);
    size_t choices_bytes = encoder->omits_choices ? 0 : member->choices_bytes;
    while (choices_bytes > 0 && member->choices[choices_bytes - 1] == 0) {
        choices_bytes--;
    }
    const char *token_name = text_of(member->token_name);
    put_string(encoder, member->name);
    put_string(encoder, strcmp(token_name, member->name) == 0 ? "" : token_name);
    put_integer(encoder, (uint64_t)(place - encoder->places.all), 2);
    put_integer(encoder, member->vnodes, 2);
    put_integer(encoder, choices_bytes, 1);
    put(encoder, member->choices, choices_bytes);
}

static const char *summary_of(const struct topology_history *entry,
                              char buffer[IMPORT_SUMMARY_BYTES]) {
    switch (entry->kind) {
    case TOPOLOGY_EPOCH_CHECKPOINT:
        return CHECKPOINT_SUMMARY;
    case TOPOLOGY_EPOCH_RELEASE:
        return RELEASE_SUMMARY;
    case TOPOLOGY_EPOCH_IMPORT:
        (void)snprintf(buffer, IMPORT_SUMMARY_BYTES, IMPORT_SUMMARY "%" PRIu64,
                       entry->exported_epoch);
        return buffer;
    case TOPOLOGY_EPOCH_CHANGE:
        break;
    }
    return entry->summary;
}

static void put_header(struct encoder *encoder, const struct topology_record *record) {
    put(encoder, MAGIC, sizeof(MAGIC));
    uint32_t format = topology_tables_are_needed(record) ? FORMAT_TABLES : FORMAT_RING;
    format |= record->has_expiry ? FORMAT_FLAG_EXPIRY : 0u;
    format |= record->has_even_zones ? FORMAT_FLAG_EVEN_ZONES : 0u;
    put_integer(encoder, format, 4);
    put_integer(encoder, record->cluster_id, 8);
    put_integer(encoder, record->epoch, 8);
    put_integer(encoder, 0, 8); /* topology_record_seal writes the checksum */
    put_epoch(encoder, record->rings_epoch);
    put_epoch(encoder, record->change_epoch);
    put_integer(encoder, record->replicas, 1);
    put_integer(encoder, record->is_held, 1);
    put_integer(encoder, record->members_count, 2);
    put_integer(encoder, encoder->places.count, 2);
    put_integer(encoder, record->fences_count, 2);
    put_integer(encoder, topology_steps_entries(record) + record->queue_count, 2);
    put_integer(encoder, record->history_count, 2);
}

static void put_queued(struct encoder *encoder, struct topology_queued queued) {
    put_epoch(encoder, queued.batch);
    put_integer(encoder, queued.kind, 1);
    put_integer(encoder, queued.weight, 2);
    put_string(encoder, queued.name);
    put_string(encoder, queued.new_name);
}

static void put_queue(struct encoder *encoder, const struct topology_record *record) {
    char text[HENGE_NAME_BYTES];
    if (record->steps.epoch != 0 || record->steps.is_uneven) {
        put_queued(encoder, topology_steps_totals(&record->steps, text));
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (record->members[i].transit != TRANSIT_NONE) {
            put_queued(encoder, topology_steps_marker(&record->members[i]));
        }
    }
    for (uint32_t i = 0; i < record->queue_count; i++) {
        put_queued(encoder, record->queue[i]);
    }
}

static void put_record(struct encoder *encoder, const struct topology_record *record) {
    put_header(encoder, record);
    for (uint32_t i = 0; i < record->members_count; i++) {
        put_state(encoder, &record->members[i]);
    }
    for (size_t i = 0; i < encoder->places.count; i++) {
        put_string(encoder, encoder->places.all[i].zone);
        put_string(encoder, encoder->places.all[i].region);
        put_string(encoder, encoder->places.all[i].role);
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        put_identity(encoder, &record->members[i]);
    }
    if (topology_tables_are_needed(record)) {
        encoder->size += topology_tables_put(record, &encoder->writer);
    }
    for (uint32_t i = 0; i < record->fences_count; i++) {
        put_integer(encoder, record->fences[i].until, 8);
        put_epoch(encoder, record->fences[i].epoch);
    }
    put_queue(encoder, record);
    for (uint32_t i = 0; i < record->history_count; i++) {
        char buffer[IMPORT_SUMMARY_BYTES];
        put_epoch(encoder, record->history[i].epoch);
        put_integer(encoder, record->history[i].time_ms, 8);
        put_integer(encoder, record->history[i].proposal, 8);
        put_string(encoder, record->history[i].proposer);
        put_string(encoder, summary_of(&record->history[i], buffer));
    }
}

void topology_record_seal(uint8_t *bytes, size_t size) {
    if (size >= BODY_AT) {
        struct bytes_writer writer = bytes_writer_of(bytes + CHECKSUM_AT, BODY_AT - CHECKSUM_AT);
        bytes_put_u64(&writer, checksum_of(bytes, size));
    }
}

enum henge_status topology_record_encode(struct memory *memory,
                                         const struct topology_record *record, uint8_t **bytes_out,
                                         size_t *size_out) {
    if (topology_record_problem(record) != NULL) {
        return HENGE_INVALID;
    }
    const size_t places_bytes = record->members_count * sizeof(struct place);
    struct encoder encoder = {.epoch_bytes = epoch_bytes_for(record->epoch),
                              .omits_choices = record->tables[HENGE_RING_CURRENT].partitions != 0,
                              .places.all = memory_alloc(memory, places_bytes, HENGE_MEMORY_RING)};
    if (encoder.places.all == NULL) {
        return HENGE_NO_MEMORY;
    }
    collect_places(record, &encoder.places);
    put_record(&encoder, record);
    const size_t size = encoder.size;
    const bool is_too_large = size > HENGE_TOPOLOGY_RECORD_BYTES_MAX;
    uint8_t *bytes = is_too_large ? NULL : memory_alloc(memory, size, HENGE_MEMORY_RING);
    if (bytes != NULL) {
        encoder.writer = bytes_writer_of(bytes, size);
        put_record(&encoder, record);
        topology_record_seal(bytes, size);
        *bytes_out = bytes;
        *size_out = size;
    }
    memory_release(memory, encoder.places.all, places_bytes, HENGE_MEMORY_RING);
    if (is_too_large) {
        return HENGE_FULL;
    }
    return bytes != NULL ? HENGE_OK : HENGE_NO_MEMORY;
}

/* --- Decoding --- */

struct decoder {
    struct bytes_reader reader;
    size_t epoch_bytes;
    struct places places;
};

static void require(struct decoder *decoder, bool condition) {
    decoder->reader.failed |= !condition;
}

static uint64_t get_epoch(struct decoder *decoder) {
    return bytes_get_integer(&decoder->reader, decoder->epoch_bytes);
}

/* topology_record_problem checks the length. */
static const char *get_string(struct decoder *decoder) {
    return bytes_get_text(&decoder->reader, TOPOLOGY_SUMMARY_BYTES);
}

static void get_synced(struct decoder *decoder, uint64_t epoch, struct topology_member *member) {
    const uint64_t value = bytes_get_integer(&decoder->reader, SYNCED_BYTES);
    const uint64_t age = (epoch - value) & (SYNCED_FLAG - 1);
    const bool is_epoch = (value & SYNCED_FLAG) != 0 && age < epoch;
    member->synced_epoch = is_epoch ? epoch - age : 0;
    member->legacy_timestamp = is_epoch ? 0 : value;
}

static void get_state(struct decoder *decoder, uint64_t epoch, struct topology_member *member) {
    struct bytes_reader *reader = &decoder->reader;
    const uint8_t flags = bytes_get_u8(reader);
    const uint8_t *disk = memchr(DISK_FLAGS, flags & FLAGS_OF_DISK, sizeof(DISK_FLAGS));
    require(decoder, flags <= FLAGS_ALL && disk != NULL);
    member->status = flags & STATUS_MASK;
    member->disk = disk != NULL ? (uint8_t)(disk - DISK_FLAGS) : 0;
    member->is_excluded = (flags & FLAG_EXCLUDED) != 0;
    member->up_epoch = get_epoch(decoder);
    member->status_epoch = get_epoch(decoder);
    member->missed_since = get_epoch(decoder);
    member->disk_epoch = get_epoch(decoder);
    get_synced(decoder, epoch, member);
    member->run = bytes_get_u64(reader);
    member->disk_id = bytes_get_u64(reader);
    member->weight = bytes_get_u16(reader);
    member->next_weight = bytes_get_u16(reader);
    member->asked_weight = bytes_get_u16(reader);
    member->former_disk_id = member->former_run = 0;
    if (member->disk == TOPOLOGY_DISK_MISSING) {
        member->former_disk_id = bytes_get_u64(reader);
        member->former_run = bytes_get_u64(reader);
    }
}

static void get_identity(struct decoder *decoder, struct topology_member *member) {
    struct bytes_reader *reader = &decoder->reader;
    member->name = get_string(decoder);
    const char *token_name = get_string(decoder);
    require(decoder, strcmp(token_name, member->name) != 0);
    member->token_name = token_name[0] == '\0' ? member->name : token_name;
    const size_t index = bytes_get_u16(reader);
    member->vnodes = bytes_get_u16(reader);
    member->choices_bytes = bytes_get_u8(reader);
    member->choices = bytes_get(reader, member->choices_bytes);
    require(decoder, index < decoder->places.count);
    if (reader->failed) {
        return;
    }
    require(decoder, member->choices_bytes == 0 || member->choices[member->choices_bytes - 1] != 0);
    struct place *place = &decoder->places.all[index];
    place->is_used = true;
    member->zone = place->zone;
    member->region = place->region;
    member->role = place->role;
}

static void get_roster(struct decoder *decoder, struct topology_record *record) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        get_state(decoder, record->epoch, &record->members[i]);
    }
    for (size_t i = 0; i < decoder->places.count; i++) {
        struct place *place = &decoder->places.all[i];
        place->zone = get_string(decoder);
        place->region = get_string(decoder);
        place->role = get_string(decoder);
        require(decoder, i == 0 || compare_places(place - 1, place) < 0);
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        get_identity(decoder, &record->members[i]);
    }
    for (size_t i = 0; i < decoder->places.count; i++) {
        require(decoder, decoder->places.all[i].is_used);
    }
}

static void get_summary(struct decoder *decoder, struct topology_history *entry) {
    char buffer[IMPORT_SUMMARY_BYTES];
    const char *summary = entry->summary = get_string(decoder);
    entry->kind = TOPOLOGY_EPOCH_CHANGE;
    entry->exported_epoch = 0;
    if (decoder->reader.failed) {
        return;
    }
    if (strcmp(summary, CHECKPOINT_SUMMARY) == 0) {
        entry->kind = TOPOLOGY_EPOCH_CHECKPOINT;
    } else if (strcmp(summary, RELEASE_SUMMARY) == 0) {
        entry->kind = TOPOLOGY_EPOCH_RELEASE;
    } else if (strncmp(summary, IMPORT_SUMMARY, strlen(IMPORT_SUMMARY)) == 0) {
        entry->kind = TOPOLOGY_EPOCH_IMPORT;
        entry->exported_epoch = strtoull(summary + strlen(IMPORT_SUMMARY), NULL, 10);
        require(decoder, strcmp(summary, summary_of(entry, buffer)) == 0);
    }
}

static void get_lists(struct decoder *decoder, struct topology_record *record) {
    struct bytes_reader *reader = &decoder->reader;
    for (uint32_t i = 0; i < record->fences_count; i++) {
        record->fences[i].until = bytes_get_u64(reader);
        record->fences[i].epoch = get_epoch(decoder);
    }
    for (uint32_t i = 0; i < record->queue_count; i++) {
        record->queue[i].batch = get_epoch(decoder);
        record->queue[i].kind = bytes_get_u8(reader);
        record->queue[i].weight = bytes_get_u16(reader);
        record->queue[i].name = get_string(decoder);
        record->queue[i].new_name = get_string(decoder);
    }
    for (uint32_t i = 0; i < record->history_count; i++) {
        record->history[i].epoch = get_epoch(decoder);
        record->history[i].time_ms = bytes_get_u64(reader);
        record->history[i].proposal = bytes_get_u64(reader);
        record->history[i].proposer = get_string(decoder);
        get_summary(decoder, &record->history[i]);
    }
}

/* Reads the rest of the header. The counts are bounded here, because they size allocations. */
static void get_counts(struct decoder *decoder, struct topology_record *record) {
    struct bytes_reader *reader = &decoder->reader;
    record->rings_epoch = get_epoch(decoder);
    record->change_epoch = get_epoch(decoder);
    record->replicas = bytes_get_u8(reader);
    const uint8_t is_held = bytes_get_u8(reader);
    record->is_held = is_held != 0;
    record->members_count = bytes_get_u16(reader);
    decoder->places.count = bytes_get_u16(reader);
    record->fences_count = bytes_get_u16(reader);
    record->queue_count = bytes_get_u16(reader);
    record->history_count = bytes_get_u16(reader);
    require(decoder, is_held <= 1 && decoder->places.count <= record->members_count &&
                         record->members_count <= bytes_left(reader) / TOPOLOGY_MEMBER_BYTES_MIN &&
                         record->fences_count <= TOPOLOGY_FENCES_MAX &&
                         record->queue_count <= TOPOLOGY_QUEUE_MAX &&
                         record->history_count <= TOPOLOGY_HISTORY_MAX);
}

enum henge_status topology_record_peek(const void *bytes, size_t size, uint64_t *cluster_id_out,
                                       uint64_t *epoch_out) {
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    const uint8_t *magic = bytes_get(&reader, sizeof(MAGIC));
    const uint32_t format = bytes_get_u32(&reader) & ~(uint32_t)FORMAT_FLAGS;
    const uint64_t cluster_id = bytes_get_u64(&reader);
    const uint64_t epoch = bytes_get_u64(&reader);
    const uint64_t checksum = bytes_get_u64(&reader);
    if (magic == NULL || reader.failed || size > HENGE_TOPOLOGY_RECORD_BYTES_MAX ||
        memcmp(magic, MAGIC, sizeof(MAGIC)) != 0 || format == 0 || cluster_id == 0 || epoch == 0 ||
        checksum != checksum_of(bytes, size)) {
        return HENGE_CORRUPT;
    }
    *cluster_id_out = cluster_id;
    *epoch_out = epoch;
    return format > FORMAT_TABLES ? HENGE_UNSUPPORTED : HENGE_OK;
}

static bool allocate_arrays(struct memory *memory, struct topology_record *record) {
    const enum henge_memory_tag tag = HENGE_MEMORY_RING;
    record->members =
        memory_alloc_array(memory, record->members_count, sizeof(*record->members), tag);
    record->fences = memory_alloc_array(memory, record->fences_count, sizeof(*record->fences), tag);
    record->queue = memory_alloc_array(memory, record->queue_count, sizeof(*record->queue), tag);
    record->history =
        memory_alloc_array(memory, record->history_count, sizeof(*record->history), tag);
    return record->members != NULL && record->fences != NULL && record->queue != NULL &&
           record->history != NULL;
}

enum henge_status topology_record_decode(struct memory *memory, const void *bytes, size_t size,
                                         struct topology_record *record_out) {
    struct topology_record record = {0};
    enum henge_status status = topology_record_peek(bytes, size, &record.cluster_id, &record.epoch);
    if (status != HENGE_OK) {
        return status;
    }
    struct decoder decoder = {.reader =
                                  bytes_reader_of((const uint8_t *)bytes + BODY_AT, size - BODY_AT),
                              .epoch_bytes = epoch_bytes_for(record.epoch)};
    const uint32_t flags = (uint32_t)((const uint8_t *)bytes)[sizeof(MAGIC) + 1] << 8;
    record.has_expiry = (flags & FORMAT_FLAG_EXPIRY) != 0;
    record.has_even_zones = (flags & FORMAT_FLAG_EVEN_ZONES) != 0;
    get_counts(&decoder, &record);
    if (decoder.reader.failed) {
        return HENGE_CORRUPT;
    }
    const size_t places_bytes = decoder.places.count * sizeof(struct place);
    decoder.places.all = memory_alloc_zeroed(memory, places_bytes, HENGE_MEMORY_RING);
    status = HENGE_NO_MEMORY;
    if (decoder.places.all != NULL && allocate_arrays(memory, &record)) {
        get_roster(&decoder, &record);
        const bool has_tables = ((const uint8_t *)bytes)[sizeof(MAGIC)] == FORMAT_TABLES;
        if (!has_tables || topology_tables_get(memory, &decoder.reader, &record)) {
            get_lists(&decoder, &record);
            const bool is_valid = !decoder.reader.failed && bytes_left(&decoder.reader) == 0 &&
                                  has_tables == topology_tables_are_needed(&record) &&
                                  topology_record_problem(&record) == NULL;
            status = !is_valid                                 ? HENGE_CORRUPT
                     : topology_steps_extract(memory, &record) ? HENGE_OK
                                                               : HENGE_NO_MEMORY;
        }
    }
    memory_release(memory, decoder.places.all, places_bytes, HENGE_MEMORY_RING);
    if (status == HENGE_OK) {
        *record_out = record;
    } else {
        topology_record_release(memory, &record);
    }
    return status;
}

void topology_record_release(struct memory *memory, struct topology_record *record) {
    const enum henge_memory_tag tag = HENGE_MEMORY_RING;
    memory_release(memory, record->members, record->members_count * sizeof(*record->members), tag);
    memory_release(memory, record->fences, record->fences_count * sizeof(*record->fences), tag);
    memory_release(memory, record->queue, record->queue_count * sizeof(*record->queue), tag);
    memory_release(memory, record->history, record->history_count * sizeof(*record->history), tag);
    topology_tables_release(memory, record);
    *record = (struct topology_record){0};
}
