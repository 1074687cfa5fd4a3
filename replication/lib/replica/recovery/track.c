/* track.c - lists and settles versions, and reports each entry that leaves the list to whatever
 * has relied on it: the scans in progress and, after an eviction, the gap and the readiness. */
#include "replication/lib/replica/recovery/kept_tallies.h"
#include "replication/lib/replica/recovery/missed.h"
#include "replication/lib/replica/recovery/outage.h"
#include "replication/lib/replica/recovery/recovery.h"
#include "replication/lib/replica/recovery/watch.h"

static void drop(struct henge_shard *shard, struct entry *entry) {
    watches_note_drop(shard, entry);
    unsettled_remove(&shard->unsettled, entry);
}

static void note_eviction(struct henge_shard *shard, const struct entry *entry) {
    if (trust_depends_on(shard, entry) || MUTANT(ANY_EVICTION_RESETS)) {
        unsettled_note_doubt(&shard->unsettled, entry->newest);
        trust_forget(shard);
    }
    missed_note_eviction(shard, entry);
    gap_extend(&shard->gap, entry->oldest, entry->newest);
}

/* An entry on which the readiness or a restore depends is evicted only as a last resort. */
static void evict_for(struct henge_shard *shard, size_t key_bytes) {
    for (struct entry *victim; (victim = unsettled_victim(&shard->unsettled, key_bytes)) != NULL;) {
        const bool is_needed = trust_depends_on(shard, victim) || outage_depends_on(shard, victim);
        if (!is_needed || !unsettled_spare(&shard->unsettled, victim)) {
            note_eviction(shard, victim);
            drop(shard, victim);
        }
    }
}

struct entry *track_version(struct henge_shard *shard, const struct henge_record *record,
                            enum line line) {
    struct entry *entry = unsettled_find(&shard->unsettled, record);
    if (entry != NULL) {
        unsettled_extend(&shard->unsettled, entry, record->version, line, shard->now_ns);
        return entry;
    }
    evict_for(shard, record->key_bytes);
    entry = unsettled_add(&shard->unsettled, record, line, shard->now_ns);
    if (entry == NULL) {
        /* It may be about to be sent, so it counts as uncommitted. */
        const struct entry lost = {.hash = record->hash,
                                   .oldest = record->version,
                                   .newest = record->version,
                                   .uncommitted = 1};
        note_eviction(shard, &lost);
    }
    return entry;
}

void track_settled(struct henge_shard *shard, struct entry *entry,
                   struct henge_record_version version) {
    if (kept_tallies_next(shard, NULL) != NULL) {
        kept_tallies_confirm(shard, entry->id, version, HENGE_NO_SLOT);
    }
    if (unsettled_settle(&shard->unsettled, entry, version, shard->now_ns)) {
        drop(shard, entry);
    }
}
