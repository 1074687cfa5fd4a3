/* candidates.c - see candidates.h. */
#include "replication/lib/replica/scans/candidates.h"
#include "replication/lib/replica/recovery/recovery.h"
#include "replication/lib/replica/requests/clocks.h"
#include "replication/lib/replica/storage/garbage.h"
#include <stdlib.h>

static struct position position_at(const struct candidates *candidates, size_t index) {
    return position_of(&candidates->items[index].entry);
}

/* --- Collecting --- */

static size_t count_records(const struct byte_buffer *listing) {
    struct bytes_reader reader = bytes_reader_of(listing->bytes, listing->size);
    struct henge_record record;
    size_t count = 0;
    while (listing_next(&reader, &record)) {
        count++;
    }
    return count;
}

static struct candidate *add(struct candidates *candidates, const struct henge_record *record) {
    struct candidate *candidate = &candidates->items[candidates->count++];
    *candidate = (struct candidate){
        .entry = {.hash = record->hash, .key = record->key, .key_bytes = record->key_bytes}};
    return candidate;
}

/* A key has expired only once its deletion has committed, which a get brings about. */
static void vouch(struct henge_shard *shard, struct candidate *candidate,
                  struct henge_record record, const struct listing *listing) {
    const bool needs_value = listing->scan.wants_values || version_has_expiry(record.version);
    const uint64_t expires_ms = record_take_expiry(&record);
    if (needs_value && !listing->has_values) {
        return;
    }
    if (expires_ms != 0 && is_expired(expires_ms, shard_wall_ms(shard)) &&
        !MUTANT(PAGE_RETURNS_EXPIRED)) {
        candidate->state = MUTANT(PAGE_OMITS_EXPIRED) ? CANDIDATE_ABSENT : CANDIDATE_UNKNOWN;
        return;
    }
    candidate->state = CANDIDATE_PRESENT;
    candidate->entry.value = record.value;
    candidate->entry.value_bytes = record.value_bytes;
    candidate->entry.version = version_public(record.version);
    candidate->entry.expires_ms = expires_ms;
}

static void add_stored(struct henge_shard *shard, struct candidates *candidates,
                       const struct henge_quorum *quorum) {
    struct bytes_reader reader = bytes_reader_of(candidates->stored.bytes, candidates->stored.size);
    struct henge_record record;
    uint64_t tombstones = 0;
    while (listing_next(&reader, &record)) {
        const bool is_settled =
            trust_of(shard, quorum, &record) == TRUST_SETTLED ||
            (MUTANT(PAGE_TRUSTS_GAP) && unsettled_find(&shard->unsettled, &record) == NULL);
        if (is_settled && record.is_deleted && !MUTANT(PAGE_RETURNS_TOMBSTONES)) {
            tombstones++;
            continue;
        }
        struct candidate *candidate = add(candidates, &record);
        if (is_settled) {
            vouch(shard, candidate, record, &candidates->listing);
        }
    }
    garbage_note_page(shard, tombstones, candidates->count);
}

static void add_unknown(struct candidates *candidates, const struct byte_buffer *keys) {
    struct bytes_reader reader = bytes_reader_of(keys->bytes, keys->size);
    struct henge_record record;
    while (listing_next(&reader, &record)) {
        if (listing_covers(&candidates->listing, record.hash, key_of_record(&record))) {
            (void)add(candidates, &record);
        }
    }
}

/* --- Ordering --- */

static int ascending(const void *one, const void *other) {
    return position_compare(position_of(one), position_of(other));
}

static int descending(const void *one, const void *other) {
    return position_compare(position_of(other), position_of(one));
}

/* Of a key that occurs twice, at least one is unknown. */
static void sort(struct candidates *candidates) {
    int (*compare)(const void *, const void *) = candidates->is_reverse ? descending : ascending;
    struct candidate *items = candidates->items;
    size_t count = 1;
    while (count < candidates->count && compare(&items[count - 1], &items[count]) < 0) {
        count++;
    }
    if (count >= candidates->count) {
        return;
    }
    qsort(items, candidates->count, sizeof(*items), compare);
    count = 1;
    for (size_t i = 1; i < candidates->count; i++) {
        if (compare(&items[count - 1], &items[i]) == 0) {
            items[count - 1].state = CANDIDATE_UNKNOWN;
        } else {
            items[count++] = items[i];
        }
    }
    candidates->count = count;
}

static bool may_end_at(const struct candidates *candidates, size_t index) {
    return !candidates->keeps_groups || index >= candidates->count ||
           candidates->items[index].entry.hash != candidates->items[index - 1].entry.hash;
}

size_t candidates_boundary(const struct candidates *candidates, size_t index) {
    while (!may_end_at(candidates, index)) {
        index++;
    }
    return index < candidates->count ? index : candidates->count;
}

void candidates_cut(struct henge_shard *shard, struct candidates *candidates, size_t index) {
    while (!may_end_at(candidates, index)) {
        index--;
    }
    if (index < candidates->count) {
        candidates->is_last = false;
        candidates->next = position_between(position_at(candidates, index - 1),
                                            position_at(candidates, index), candidates->is_reverse);
    }
    while (candidates->count > index) {
        byte_buffer_free(&shard->blocks, &candidates->items[--candidates->count].value);
    }
}

static size_t answer_bytes(const struct candidate *candidate) {
    return candidate->state == CANDIDATE_PRESENT ? part_entry_bytes(&candidate->entry) : 0;
}

void candidates_limit(struct henge_shard *shard, struct candidates *candidates, size_t bytes) {
    size_t index = 0;
    for (size_t size = 0; index < candidates->count && size < bytes; index++) {
        size += answer_bytes(&candidates->items[index]);
    }
    candidates_cut(shard, candidates, candidates_boundary(candidates, index));
}

/* --- The object --- */

void candidates_take(struct henge_shard *shard, struct candidates *candidates,
                     const struct part_request *request, struct henge_storage_call *call,
                     struct watch *watch) {
    candidates->listing = *call->listing;
    candidates->listing.scan.from = request->from;
    candidates->listing.scan.until = request->until;
    call->listing->rest = (struct byte_buffer){0};
    byte_buffer_move(&shard->blocks, &candidates->stored, &call->output);
    if (!MUTANT(PAGE_OMITS_LISTED)) {
        byte_buffer_move(&shard->blocks, &candidates->unknown, &watch->keys);
    }
}

bool candidates_choose(struct henge_shard *shard, struct candidates *candidates,
                       const struct part_request *request, const struct henge_quorum *quorum) {
    const struct listing *listing = &candidates->listing;
    const bool is_cut = listing->rest.size > 0;
    candidates->is_reverse = (request->flags & PART_IS_REVERSE) != 0;
    candidates->keeps_groups = (request->flags & PART_KEEPS_GROUPS) != 0;
    candidates->is_last = !is_cut && listing->covered == request->last;
    candidates->next = (struct position){listing->covered + !is_cut, key_in(&listing->rest)};
    candidates->capacity = listing->examined + count_records(&candidates->unknown) + 1;
    candidates->items =
        blocks_alloc(&shard->blocks, candidates->capacity * sizeof(struct candidate));
    if (candidates->items == NULL) {
        return false;
    }
    if (quorum != NULL) {
        add_stored(shard, candidates, quorum);
    } else {
        add_unknown(candidates, &candidates->stored);
    }
    add_unknown(candidates, &candidates->unknown);
    sort(candidates);
    candidates_cut(shard, candidates, candidates_boundary(candidates, request->keys_max));
    return true;
}

bool candidates_answer(struct henge_shard *shard, const struct candidates *candidates,
                       struct byte_buffer *answer) {
    const struct part_answer header = {.shards = shard->replica->options.shards,
                                       .end = candidates->is_last ? PART_IS_LAST : PART_CONTINUES,
                                       .next = candidates->next};
    const struct candidate *end = candidates->items + candidates->count;
    size_t size = 0;
    for (const struct candidate *candidate = candidates->items; candidate < end; candidate++) {
        size += answer_bytes(candidate);
    }
    uint8_t *bytes = part_put_answer(&shard->blocks, answer, &header)
                         ? byte_buffer_extend(&shard->blocks, answer, size)
                         : NULL;
    if (bytes == NULL) {
        return false;
    }
    struct bytes_writer writer = bytes_writer_of(bytes, size);
    for (const struct candidate *candidate = candidates->items; candidate < end; candidate++) {
        if (candidate->state == CANDIDATE_PRESENT) {
            part_put_entry(&writer, &candidate->entry);
        }
    }
    return true;
}

void candidates_free(struct henge_shard *shard, struct candidates *candidates) {
    for (size_t i = 0; i < candidates->count; i++) {
        byte_buffer_free(&shard->blocks, &candidates->items[i].value);
    }
    blocks_release(&shard->blocks, candidates->items,
                   candidates->capacity * sizeof(struct candidate));
    byte_buffer_free(&shard->blocks, &candidates->listing.rest);
    byte_buffer_free(&shard->blocks, &candidates->stored);
    byte_buffer_free(&shard->blocks, &candidates->unknown);
}
