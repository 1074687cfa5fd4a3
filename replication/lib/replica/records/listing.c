/* listing.c - see listing.h. */
#include "replication/lib/replica/records/listing.h"
#include "base/hash.h"
#include "replication/lib/mutant.h"

struct listing *listing_init(void *memory, const struct scan *given) {
    struct listing *listing = memory;
    struct scan *scan = &listing->scan;
    uint8_t *bounds = (uint8_t *)(listing + 1);
    struct bytes_writer writer = bytes_writer_of(bounds, given->from.size + given->until.size);
    bytes_put(&writer, given->from.bytes, given->from.size);
    bytes_put(&writer, given->until.bytes, given->until.size);
    *listing = (struct listing){.scan = *given};
    scan->from.bytes = bounds;
    scan->until.bytes = bounds + scan->from.size;
    scan->is_slice |= scan->from.size > 0 || scan->until.size > 0;
    scan->bytes_max = scan->bytes_max != 0 ? scan->bytes_max : LISTING_BYTES_MAX;
    scan->values_max = scan->values_max != 0 ? scan->values_max : UINT32_MAX;
    return listing;
}

void listing_issue(struct listing *listing, const struct henge_storage *engine,
                   struct henge_storage_call *call) {
    struct scan scan = listing->scan;
    scan.is_slice |= listing->needs_slice;
    const bool is_ordered = scan.is_slice && engine->scan_group != NULL;
    *listing = (struct listing){.scan = scan,
                                .covered = scan.first,
                                .has_values = is_ordered && scan.wants_values,
                                .is_ordered = is_ordered,
                                .has_slices = scan.splits_groups && engine->scan_group != NULL,
                                .range = {.size_bytes = sizeof(listing->range),
                                          .hash = scan.first,
                                          .from = scan.from.bytes,
                                          .from_bytes = scan.from.size,
                                          .until = scan.until.bytes,
                                          .until_bytes = scan.until.size,
                                          .is_reverse = scan.is_reverse,
                                          .needs_values = scan.wants_values}};
    if (is_ordered) {
        engine->scan_group(engine->context, call, &listing->range);
    } else {
        engine->scan(engine->context, call, scan.first, scan.is_slice ? scan.first : scan.last);
    }
}

/* --- Taking records --- */

static bool is_full(const struct listing *listing, const struct byte_buffer *output) {
    return listing->examined >= listing->scan.records_max ||
           listing->values >= listing->scan.values_max || output->size >= listing->scan.bytes_max;
}

static enum henge_status add(struct listing *listing, struct blocks *blocks,
                             struct byte_buffer *output, const struct henge_record *record) {
    listing->hash_at = record->hash != listing->covered ? output->size : listing->hash_at;
    listing->covered = record->hash;
    listing->examined++;
    if (!lane_has(listing->scan.lane, record->hash)) {
        return HENGE_OK;
    }
    const uint64_t hash = htole64(record->hash);
    struct henge_record listed = *record;
    listed.value_bytes = listing->has_values ? record->value_bytes : 0;
    listing->values += !record->is_deleted;
    listing->key_at = output->size;
    return byte_buffer_append(blocks, output, &hash, sizeof(hash)) &&
                   wire_put_record(blocks, output, &listed)
               ? HENGE_OK
               : HENGE_NO_MEMORY;
}

static enum henge_status yield_in_order(struct listing *listing, struct blocks *blocks,
                                        struct byte_buffer *output,
                                        const struct henge_record *record) {
    const struct scan *scan = &listing->scan;
    const struct key key = key_of_record(record);
    if (!key_is_between(key, scan->from, scan->until)) {
        return HENGE_CORRUPT;
    }
    if (!lane_has(scan->lane, record->hash)) {
        return HENGE_STOPPED;
    }
    if (output->size == 0) {
        return add(listing, blocks, output, record);
    }
    struct bytes_reader reader =
        bytes_reader_of(output->bytes + listing->key_at, output->size - listing->key_at);
    struct henge_record last = {.hash = 0};
    (void)listing_next(&reader, &last);
    const struct key lower = scan->is_reverse ? key : key_of_record(&last);
    const struct key higher = scan->is_reverse ? key_of_record(&last) : key;
    if (key_compare(lower, higher) >= 0) {
        return HENGE_CORRUPT;
    }
    if (!listing->has_slices || !is_full(listing, output)) {
        return add(listing, blocks, output, record);
    }
    if (MUTANT(SLICE_ENDS_GROUP)) {
        return HENGE_STOPPED;
    }
    return byte_buffer_append(blocks, &listing->rest, higher.bytes, higher.size) ? HENGE_STOPPED
                                                                                 : HENGE_NO_MEMORY;
}

/* `scan` yields a hash's keys in any order, so a part of them is of no use. */
static void drop_last_hash(struct listing *listing, struct byte_buffer *output) {
    output->size = listing->hash_at;
    listing->needs_slice = listing->covered == listing->scan.first;
    listing->covered--;
}

static enum henge_status yield(struct listing *listing, struct blocks *blocks,
                               struct byte_buffer *output, const struct henge_record *record) {
    const struct scan *scan = &listing->scan;
    if (record->hash < listing->covered ||
        record->hash > (scan->is_slice ? scan->first : scan->last)) {
        return HENGE_CORRUPT;
    }
    if (listing->is_ordered) {
        return yield_in_order(listing, blocks, output, record);
    }
    if (scan->is_slice && !key_is_between(key_of_record(record), scan->from, scan->until)) {
        return HENGE_OK;
    }
    if (!is_full(listing, output)) {
        return add(listing, blocks, output, record);
    }
    if (record->hash != listing->covered || !lane_has(scan->lane, record->hash)) {
        return HENGE_STOPPED;
    }
    if (!listing->has_slices) {
        return add(listing, blocks, output, record);
    }
    drop_last_hash(listing, output);
    return HENGE_STOPPED;
}

enum henge_status listing_yield(struct listing *listing, struct blocks *blocks,
                                struct byte_buffer *output, const struct henge_record *record) {
    const enum henge_status status =
        listing->is_stopped ? HENGE_STOPPED : yield(listing, blocks, output, record);
    listing->is_stopped = status == HENGE_STOPPED;
    return status;
}

void listing_end(struct listing *listing) {
    if (!listing->is_stopped && !listing->scan.is_slice) {
        listing->covered = listing->scan.last;
    }
}

uint64_t listing_digest(const struct henge_record *record, uint64_t seed) {
    const uint64_t key = hash64_seeded(record->key, record->key_bytes, seed);
    return MUTANT(DIGEST_IGNORES_VERSION)
               ? key
               : hash64_pair(hash64_pair(key, record->version.high), record->version.low);
}
