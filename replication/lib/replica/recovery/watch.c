/* watch.c - see watch.h. */
#include "replication/lib/replica/recovery/watch.h"
#include "replication/lib/replica/recovery/recovery.h"

bool listing_covers(const struct listing *listing, uint64_t hash, struct key key) {
    const struct scan *scan = &listing->scan;
    const struct key rest = key_in(&listing->rest);
    if (hash < scan->first || hash > listing->covered || !lane_has(scan->lane, hash) ||
        !key_is_between(key, scan->from, scan->until)) {
        return false;
    }
    return hash < listing->covered || rest.size == 0 ||
           (key_compare(key, rest) >= 0) == scan->is_reverse;
}

static void add(struct henge_shard *shard, struct watch *watch, const struct entry *entry) {
    const struct henge_record key = entry_record(entry);
    const uint64_t hash = htole64(entry->hash);
    watch->has_failed = watch->has_failed ||
                        !byte_buffer_append(&shard->blocks, &watch->keys, &hash, sizeof(hash)) ||
                        !wire_put_record(&shard->blocks, &watch->keys, &key);
}

void watches_init(struct henge_shard *shard) {
    list_init(&shard->scans.watches);
}

void watch_begin(struct henge_shard *shard, struct watch *watch, struct hash_range range) {
    *watch = (struct watch){.range = range};
    list_insert_last(&shard->scans.watches, &watch->link);
}

void watches_note_drop(struct henge_shard *shard, const struct entry *entry) {
    LIST_FOR_EACH(link, &shard->scans.watches) {
        struct watch *watch = LIST_ITEM(link, struct watch, link);
        /* The scan may be stuck in the engine. */
        watch->has_failed |= watch->keys.size >= LISTING_BYTES_MAX;
        if (entry->hash >= watch->range.first && entry->hash <= watch->range.last &&
            !MUTANT(PAGE_FORGETS_DROPPED)) {
            add(shard, watch, entry);
        }
    }
}

void watch_end(struct henge_shard *shard, struct watch *watch, const struct listing *listing) {
    list_remove(&watch->link);
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &shard->unsettled.lines[i]) {
            const struct entry *entry = LIST_ITEM(link, struct entry, link);
            if (listing_covers(listing, entry->hash, (struct key){entry->key, entry->key_bytes})) {
                add(shard, watch, entry);
            }
        }
    }
}

void watch_free(struct henge_shard *shard, struct watch *watch) {
    if (watch->link.next != NULL) {
        list_remove(&watch->link);
    }
    byte_buffer_free(&shard->blocks, &watch->keys);
}
