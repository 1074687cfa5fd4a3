/* kept_tallies.c - see kept_tallies.h. */
#include "replication/lib/replica/recovery/kept_tallies.h"

static bool has_key(const struct kept_tally *kept, uint64_t id) {
    return kept->tally.entry_id >> 32 == id >> 32;
}

bool kept_tallies_add(struct henge_shard *shard, const struct kept_tally *fields) {
    struct kept_tally *kept = NULL;
    uint32_t count = 0;
    for (; (kept = kept_tallies_next(shard, kept)) != NULL; count++) {
        if (kept->account == fields->account && has_key(kept, fields->tally.entry_id)) {
            kept->tally.version = version_newer(kept->tally.version, fields->tally.version);
            kept->oldest = version_older(kept->oldest, fields->oldest);
            return true;
        }
    }
    kept = count < KEPT_TALLIES_MAX ? blocks_alloc(&shard->blocks, sizeof(*kept)) : NULL;
    if (kept != NULL) {
        *kept = *fields;
        list_insert_after(&shard->notices.tallies, &kept->tally.link);
    }
    return kept != NULL;
}

void kept_tallies_remove(struct henge_shard *shard, struct kept_tally *kept) {
    list_remove(&kept->tally.link);
    blocks_release(&shard->blocks, kept, sizeof(*kept));
}

void kept_tallies_confirm(struct henge_shard *shard, uint64_t id,
                          struct henge_record_version version, uint32_t slot) {
    for (struct kept_tally *kept = kept_tallies_next(shard, NULL), *next; kept != NULL;
         kept = next) {
        next = kept_tallies_next(shard, kept);
        if (!has_key(kept, id) || (slot != HENGE_NO_SLOT && slot != kept->account->slot)) {
            continue;
        }
        kept->oldest = version_newer(kept->oldest, version);
        if (!henge_record_version_is_newer(kept->tally.version, version)) {
            kept_tallies_remove(shard, kept);
        }
    }
}

void kept_tallies_free(struct henge_shard *shard) {
    for (struct kept_tally *kept; (kept = kept_tallies_next(shard, NULL)) != NULL;) {
        kept_tallies_remove(shard, kept);
    }
}
