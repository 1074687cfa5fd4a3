/* snapshot.c - see snapshot.h. */
#include "membership/protocol/exchange/snapshot.h"
#include "base/assert.h"
#include "base/hash.h"
#include "membership/protocol/exchange/message_io.h"
#include "membership/state/dead_owners.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"
#include <string.h>

/* Uses the bits after those that select the bucket. */
static uint32_t sub_bucket_of(uint64_t name_hash) {
    return (uint32_t)(name_hash >> 54) % SUB_BUCKETS;
}

static bool has_bucket(uint64_t buckets, uint32_t bucket) {
    return (buckets >> bucket & 1) != 0;
}

struct sub_buckets sub_buckets_of(uint64_t buckets) {
    struct sub_buckets sub_buckets = {.from_slot = NO_SLOT};
    for (uint32_t i = 0; i < SYNC_BUCKETS; i++) {
        sub_buckets.of_bucket[i] = has_bucket(buckets, i) ? UINT16_MAX : 0;
    }
    return sub_buckets;
}

bool sub_buckets_have(const struct sub_buckets *sub_buckets, uint64_t name_hash) {
    return (sub_buckets->of_bucket[table_bucket(name_hash)] >> sub_bucket_of(name_hash) & 1) != 0;
}

static uint8_t digest_of(uint64_t sum, uint32_t salt) {
    return (uint8_t)(hash64_pair(sum, salt) >> 56);
}

void sub_buckets_sum(const struct table *table, uint64_t buckets, uint32_t salt,
                     struct sub_bucket_sums *sums_out) {
    uint64_t sums[SYNC_BUCKETS][SUB_BUCKETS];
    memset(sums, 0, sizeof(sums));
    for (uint32_t slot = 0; slot < table->count; slot++) {
        const struct record *record = table_member(table, slot)->record;
        table_prefetch_ahead(table, slot);
        if (record != NULL) {
            sums[table_bucket(record->name_hash)][sub_bucket_of(record->name_hash)] +=
                table_share(table, slot);
        }
    }
    for (uint32_t i = 0; i < SYNC_BUCKETS; i++) {
        for (uint32_t j = 0; has_bucket(buckets, i) && j < SUB_BUCKETS; j++) {
            sums_out->of_bucket[i][j] = digest_of(sums[i][j], salt);
        }
    }
}

struct sub_buckets differing_sub_buckets(const struct table *table, uint64_t buckets, uint32_t salt,
                                         const struct sub_bucket_sums *received) {
    struct sub_buckets sub_buckets = sub_buckets_of(buckets);
    struct sub_bucket_sums own;
    sub_buckets_sum(table, buckets, salt, &own);
    for (uint32_t i = 0; i < SYNC_BUCKETS; i++) {
        uint16_t differing = 0;
        for (uint32_t j = 0; has_bucket(buckets, i) && j < SUB_BUCKETS; j++) {
            if (own.of_bucket[i][j] != received->of_bucket[i][j]) {
                differing |= (uint16_t)(1U << j);
            }
        }
        if (differing != 0) {
            sub_buckets.of_bucket[i] = differing;
        }
    }
    return sub_buckets;
}

struct sub_buckets sub_buckets_lacking(const struct table *table, uint32_t salt,
                                       const struct sub_bucket_sums *received) {
    uint64_t sums[SYNC_BUCKETS][SUB_BUCKETS] = {{0}};
    uint16_t counts[SYNC_BUCKETS][SUB_BUCKETS] = {{0}};
    struct sub_buckets now = sub_buckets_of(BUCKETS_ALL), best = now;
    uint32_t differing = 0; /* members in the slots so far whose sub-buckets differ */
    uint32_t fewest = table->count;
    for (uint32_t slot = 0; slot < table->count; slot++) {
        const struct record *record = table_member(table, slot)->record;
        table_prefetch_ahead(table, slot);
        if (record == NULL) {
            continue;
        }
        const uint32_t i = table_bucket(record->name_hash), j = sub_bucket_of(record->name_hash);
        differing -= sub_buckets_have(&now, record->name_hash) ? counts[i][j] : 0U;
        sums[i][j] += table_share(table, slot);
        counts[i][j]++;
        now.of_bucket[i] &= (uint16_t) ~(1U << j);
        if (digest_of(sums[i][j], salt) != received->of_bucket[i][j]) {
            now.of_bucket[i] |= (uint16_t)(1U << j);
            differing += counts[i][j];
        }
        now.from_slot = slot + 1;
        if (differing + table->count - now.from_slot < fewest) {
            fewest = differing + table->count - now.from_slot;
            best = now;
        }
    }
    return best;
}

static void set_next(struct snapshot *snapshot, const struct update *update) {
    snapshot->next_id = MEMBER_ID_NONE;
    snapshot->next = *update;
    snapshot->next.has_age = update->has_age && !(snapshot->state->withholds_ages &&
                                                  update->liveness.status == HENGE_DEAD);
    snapshot->next_bytes = wire_update_bytes(&snapshot->next);
}

/* With the storage policy, a peer lists exactly those dead members that come with a record. */
static struct update update_of(const struct node_state *state, uint32_t slot, uint8_t status) {
    if (status != HENGE_DEAD || !node_state_keeps_dead_owners(state)) {
        return merge_update_of(state, slot, status < HENGE_LEFT);
    }
    const struct update held = merge_update_of(state, slot, false);
    return dead_owner_is_listed(state, slot) ? dead_owner_update(state, slot, held) : held;
}

static void set_next_member(struct snapshot *snapshot, uint32_t slot, const struct member *member) {
    if (slot != 0 && member->status == HENGE_ALIVE) {
        const struct update update = snapshot_alive_update(member);
        snapshot->next_id = snapshot->state->table.slots[slot].member;
        snapshot->next_bytes = wire_update_bytes(&update);
    } else {
        const struct update update = update_of(snapshot->state, slot, member->status);
        set_next(snapshot, &update);
    }
}

static bool next_member(struct snapshot *snapshot) {
    const struct table *table = &snapshot->state->table;
    while (snapshot->slot < table->count) {
        uint32_t slot = snapshot->slot++;
        const struct member *member = table_member(table, slot);
        table_prefetch_ahead(table, slot);
        if (member->record != NULL &&
            (slot >= snapshot->sub_buckets.from_slot ||
             sub_buckets_have(&snapshot->sub_buckets, member->record->name_hash)) &&
            (!snapshot->changes_only || table->slots[slot].is_changed)) {
            set_next_member(snapshot, slot, member);
            return true;
        }
    }
    return false;
}

/* A member that has left may also be in the table, in which case it has already been written. */
static bool next_tombstone(struct snapshot *snapshot) {
    const struct tombstones *tombstones = &snapshot->state->tombstones;
    while (!snapshot->changes_only && snapshot->tombstone < tombstones->reached) {
        const struct tombstone *tombstone = &tombstones->entries[snapshot->tombstone++];
        if (tombstone->is_used && !tombstone->is_second_hand &&
            sub_buckets_have(&snapshot->sub_buckets, tombstone->name_hash) &&
            table_find(&snapshot->state->table, tombstone->name_hash) == NO_SLOT) {
            const struct update update = merge_tombstone_update(snapshot->state, tombstone);
            set_next(snapshot, &update);
            return true;
        }
    }
    return false;
}

void snapshot_advance(struct snapshot *snapshot) {
    snapshot->has_next = next_member(snapshot) || next_tombstone(snapshot);
}

void snapshot_start(struct snapshot *snapshot, const struct node_state *state,
                    const struct sub_buckets *sub_buckets, bool changes_only) {
    *snapshot = (struct snapshot){
        .state = state, .sub_buckets = *sub_buckets, .changes_only = changes_only};
    snapshot_advance(snapshot);
}

bool snapshot_next_fits(struct snapshot *snapshot, uint16_t count, size_t available) {
    while (count == 0 && snapshot->has_next && snapshot->next_bytes > available) {
        snapshot->has_skipped = true;
        snapshot_advance(snapshot);
    }
    return snapshot->has_next && count < MESSAGE_UPDATES_MAX && snapshot->next_bytes <= available;
}

uint16_t snapshot_put(struct snapshot *snapshot, struct bytes_writer *writer) {
    uint16_t count = 0;
    for (; snapshot_next_fits(snapshot, count, bytes_available(writer)); count++) {
        if (snapshot->next_id != MEMBER_ID_NONE) {
            snapshot->next = snapshot_alive_update(
                member_of_id(snapshot->state->record_pool, snapshot->next_id));
        }
        wire_update_put(writer, &snapshot->next);
        snapshot_advance(snapshot);
    }
    return count;
}

size_t snapshot_message(struct snapshot *snapshot, uint8_t *message, size_t available,
                        uint32_t request_id, uint16_t part) {
    struct bytes_writer writer = bytes_writer_of(message, available);
    struct message_header header = message_own_header(snapshot->state, MESSAGE_RECORDS);
    message_header_put(&writer, &header);
    struct wire_records records = {.request_id = request_id, .part = part};
    wire_records_put(&writer, &records);
    records.count = snapshot_put(snapshot, &writer);
    records.flags = snapshot->has_next ? 0 : RECORDS_LAST;
    struct bytes_writer patch = bytes_writer_of(message + MESSAGE_HEADER_BYTES, WIRE_RECORDS_BYTES);
    wire_records_put(&patch, &records);
    ASSERT(!writer.failed);
    return bytes_written(&writer);
}
