/* unsettled.c - adds, settles and evicts the entries of the list, which is bounded. */
#include "services/replica/recovery/recovery.h"
#include "services/replica/recovery/watch.h"

enum { MEMORY_DIVISOR = 16 };

void unsettled_init(struct henge_shard *shard) {
    struct unsettled *list = &shard->unsettled;
    list->bytes_max = shard->blocks.bytes_max / MEMORY_DIVISOR;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        list_init(&list->lines[i]);
    }
}

struct henge_record_version unsettled_oldest(const struct henge_shard *shard) {
    struct henge_record_version oldest = VERSION_INFINITE;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &shard->unsettled.lines[i]) {
            oldest = version_older(oldest, LIST_ITEM(link, struct entry, link)->oldest);
        }
    }
    return oldest;
}

/* --- Entries --- */

void unsettled_move(struct henge_shard *shard, struct entry *entry, enum line line) {
    list_remove(&entry->link);
    list_insert_last(&shard->unsettled.lines[line], &entry->link);
    entry->due_ns = line == LINE_WAITING ? shard->now_ns + SETTLE_WAIT_NS
                    : line == LINE_DUE   ? 0
                                         : TIME_NEVER;
}

void unsettled_unpark(struct henge_shard *shard) {
    struct list_link *parked = &shard->unsettled.lines[LINE_PARKED];
    struct list_link *due = &shard->unsettled.lines[LINE_DUE];
    if (!list_is_empty(parked)) {
        parked->next->previous = due->previous;
        due->previous->next = parked->next;
        parked->previous->next = due;
        due->previous = parked->previous;
        list_init(parked);
    }
}

static void drop(struct henge_shard *shard, struct entry *entry) {
    struct unsettled *list = &shard->unsettled;
    watches_note_drop(shard, entry);
    entries_remove(list, entry);
    list_remove(&entry->link);
    list->count--;
    list->bytes -= blocks_rounded(sizeof(*entry) + entry->key_bytes);
    blocks_release(&shard->blocks, entry, sizeof(*entry) + entry->key_bytes);
}

static void note_eviction(struct henge_shard *shard, const struct entry *entry) {
    if (trust_depends_on(shard, entry) || MUTANT(ANY_EVICTION_RESETS)) {
        trust_forget(shard, entry->newest);
    }
    gap_extend(&shard->gap, entry->newest);
}

/* An entry on which the readiness depends moves to the last line instead, keeping its due time. */
static void evict_or_spare(struct henge_shard *shard) {
    struct list_link *lines = shard->unsettled.lines;
    size_t line = 0;
    while (line < LINE_DUE && list_is_empty(&lines[line])) {
        line++;
    }
    struct entry *entry = LIST_ITEM(lines[line].next, struct entry, link);
    if (line != LINE_DUE && trust_depends_on(shard, entry)) {
        list_remove(&entry->link);
        list_insert_last(&lines[LINE_DUE], &entry->link);
        entry->due_ns = line == LINE_PARKED ? 0 : entry->due_ns;
    } else {
        note_eviction(shard, entry);
        drop(shard, entry);
    }
}

/* One entry is allowed whatever its size. */
static struct entry *create(struct henge_shard *shard, const struct henge_record *record) {
    struct unsettled *list = &shard->unsettled;
    const size_t size = sizeof(struct entry) + record->key_bytes;
    const size_t bytes = blocks_rounded(size);
    const struct entry fields = {.hash = record->hash,
                                 .oldest = record->version,
                                 .newest = record->version,
                                 .id = entry_id(shard, record, ++list->last_id),
                                 .key_bytes = (uint32_t)record->key_bytes};
    while (list->count > 0 && list->bytes + bytes > list->bytes_max) {
        evict_or_spare(shard);
    }
    struct entry *entry = entries_reserve(shard) ? blocks_alloc(&shard->blocks, size) : NULL;
    if (entry == NULL) {
        struct entry lost = fields;
        lost.uncommitted = 1; /* it may be about to be sent */
        note_eviction(shard, &lost);
        return NULL;
    }
    *entry = fields;
    if (record->key_bytes > 0) {
        memcpy(entry->key, record->key, record->key_bytes);
    }
    list_init(&entry->link);
    entries_insert(list, entry);
    list->count++;
    list->bytes += bytes;
    return entry;
}

struct entry *unsettled_add(struct henge_shard *shard, const struct henge_record *record,
                            enum line line) {
    struct entry *entry = unsettled_find(shard, record);
    if (entry == NULL) {
        if ((entry = create(shard, record)) != NULL) {
            unsettled_move(shard, entry, line);
        }
        return entry;
    }
    if (henge_record_version_is_newer(record->version, entry->newest)) {
        entry->newest = record->version;
        if (entry->due_ns == TIME_NEVER) {
            unsettled_move(shard, entry, line);
        }
    }
    entry->oldest =
        MUTANT(FLOOR_OF_NEWEST) ? entry->newest : version_older(entry->oldest, record->version);
    return entry;
}

void unsettled_settle(struct henge_shard *shard, struct entry *entry,
                      struct henge_record_version version) {
    if (!henge_record_version_is_newer(entry->newest, version) || MUTANT(SETTLED_IGNORES_VERSION)) {
        drop(shard, entry);
    } else if (!henge_record_version_is_newer(entry->oldest, version)) {
        entry->oldest = (struct henge_record_version){version.high + (version.low == UINT64_MAX),
                                                      version.low + 1};
        entry->attempts = 0;
        unsettled_move(shard, entry, LINE_WAITING); /* a hot key that keeps up needs no review */
    }
}

void unsettled_free(struct henge_shard *shard) {
    struct unsettled *list = &shard->unsettled;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &list->lines[i]) {
            drop(shard, LIST_ITEM(link, struct entry, link));
        }
    }
    entries_free(shard);
}
