/* garbage.c - see garbage.h. */
#include "replication/lib/replica/storage/garbage.h"
#include "base/min_max.h"

enum { SCARCE_AGE_S = 3 };
/* The budget of pressure.h, and what a tombstone is charged in addition to its key. */
enum { BUDGET_BYTES = 2 << 20, TOMBSTONE_BYTES = 64 };
enum { SLOW_PAGE_TOMBSTONES = 256 };
/* By this age, a tombstone has normally been below the floor for long enough (aged_floor.h). */
#define EARLY_AGE_NS (20 * NS_PER_S)
/* Collecting a tombstone may write it again, which must not start the next attempt immediately. */
#define OVERDUE_DELAY_NS NS_PER_S

void garbage_init(struct henge_shard *shard) {
    garbage_index_init(&shard->garbage.index, &shard->blocks);
    shard->garbage.pressure = (struct pressure){
        .bytes_max = BUDGET_BYTES, .period_ns = shard->replica->options.tombstone_age_s * NS_PER_S};
}

static void charge(struct henge_shard *shard, uint64_t bytes) {
    const uint64_t now_ns = shard_steady_ns(shard);
    if (shard->replica->collects_early &&
        pressure_charge(&shard->garbage.pressure, now_ns, bytes)) {
        garbage_index_hasten(&shard->garbage.index);
        garbage_index_hasten_ranges(&shard->garbage.index, now_ns);
    }
}

void garbage_note_page(struct henge_shard *shard, uint64_t tombstones, uint64_t keys) {
    if (tombstones >= max_of(keys, SLOW_PAGE_TOMBSTONES) && !MUTANT(SCANS_ADD_NO_PRESSURE)) {
        charge(shard, tombstones * TOMBSTONE_BYTES);
    }
}

uint64_t garbage_age_ns(const struct henge_shard *shard) {
    const uint64_t age_s = shard->replica->options.tombstone_age_s;
    if (age_s == UINT32_MAX) {
        return TIME_NEVER;
    }
    return (shard->space.is_scarce ? min_of(age_s, SCARCE_AGE_S) : age_s) * NS_PER_S;
}

static uint64_t tombstone_due_ns(const struct henge_shard *shard,
                                 const struct henge_record *tombstone) {
    const uint64_t written_ns = tombstone_written_ns(tombstone->version);
    const uint64_t age_ns = garbage_age_ns(shard), now_ns = shard_steady_ns(shard);
    uint64_t token = 0;
    if (age_ns == TIME_NEVER) {
        return TIME_NEVER;
    }
    /* A time in the future may be from another process's clock. A rewrite then starts its age. */
    if (written_ns > now_ns &&
        henge_view_primary(shard->view, tombstone->hash, &token) != HENGE_NO_SLOT &&
        version_epoch(tombstone->version) < token) {
        return now_ns;
    }
    const bool is_early =
        written_ns < shard->garbage.pressure.until_ns || MUTANT(COLLECTS_WITHOUT_PRESSURE);
    return written_ns + (is_early ? min_of(age_ns, EARLY_AGE_NS) : age_ns);
}

uint64_t garbage_due_ns(const struct henge_shard *shard, const struct henge_record *record) {
    return record->is_deleted
               ? tombstone_due_ns(shard, record)
               : version_expiry_span(record->version, shard_steady_ns(shard)).last_ns;
}

/* The value has the exact time, but this member's wall clock may be wrong. */
static uint64_t expiry_due_ns(const struct henge_shard *shard, struct henge_record record) {
    const uint64_t now_ns = shard_steady_ns(shard);
    const struct expiry_span span = version_expiry_span(record.version, now_ns);
    const uint64_t now_ms = env_wall_ms(shard->replica->env);
    const uint64_t left_ms = time_later(record_take_expiry(&record), now_ms) - now_ms;
    if (span.last_ns <= now_ns || left_ms >= (span.last_ns - now_ns) / NS_PER_MS) {
        return span.last_ns;
    }
    return time_later(now_ns + (left_ms + 1) * NS_PER_MS, span.first_ns);
}

void garbage_note_merge(struct henge_shard *shard, const struct henge_record *records,
                        size_t count) {
    const uint64_t now_ns = shard_steady_ns(shard);
    for (const struct henge_record *record = records; record < records + count; record++) {
        if (!record_is_garbage(record) || !garbage_is_own(shard, record->hash) ||
            (!record->is_deleted && MUTANT(EXPIRY_NOT_SWEPT))) {
            continue;
        }
        if (record->is_deleted && !MUTANT(DELETIONS_ADD_NO_PRESSURE)) {
            charge(shard, TOMBSTONE_BYTES + record->key_bytes);
        }
        const uint64_t due_ns =
            record->is_deleted ? tombstone_due_ns(shard, record) : expiry_due_ns(shard, *record);
        if (due_ns != TIME_NEVER) {
            garbage_index_add(&shard->garbage.index, record,
                              due_ns > now_ns ? due_ns : now_ns + OVERDUE_DELAY_NS, now_ns);
        }
    }
}

/* Reclaiming what the scan finds may fail again, and cause the next one. */
void garbage_mark_all(struct henge_shard *shard) {
    garbage_index_mark(&shard->garbage.index, 0, UINT64_MAX,
                       shard_steady_ns(shard) + OVERDUE_DELAY_NS);
}

void garbage_hasten(struct henge_shard *shard) {
    garbage_index_hasten(&shard->garbage.index);
    garbage_index_mark(&shard->garbage.index, 0, UINT64_MAX, shard_steady_ns(shard));
}
