/* shortfall.c - see shortfall.h. */
#include "replication/lib/replica/background/shortfall.h"
#include "replication/lib/replica/storage/engine.h"
#include "replication/lib/replica/tasks/tasks.h"

struct shortfall {
    struct task task;          /* must be first */
    struct byte_buffer listed; /* records without values, with their newest versions */
    struct bytes_reader unread;
    struct henge_storage_call *get;
    struct damage lacking; /* the result */
    shortfall_ended *ended;
    void *owner;
};

static void got(struct henge_shard *shard, struct henge_storage_call *call) {
    struct shortfall *shortfall = call->owner;
    const struct hash_range hash = {call->key.hash, call->key.hash};
    const bool is_lacking =
        henge_record_version_is_newer(call->key.version, record_in(&call->output).version);
    shortfall->get = NULL;
    if (call->status != HENGE_OK ||
        (is_lacking && !damage_add(&shard->blocks, &shortfall->lacking, hash))) {
        shortfall->ended(shard, shortfall->owner, false);
    } else {
        task_schedule_as(shard, &shortfall->task, TASK_RECOVERY, 0);
    }
}

static void get_next(struct henge_shard *shard, struct task *task) {
    struct shortfall *shortfall = (struct shortfall *)task;
    struct henge_record key;
    if (!wire_get_record(&shortfall->unread, &key)) {
        shortfall->ended(shard, shortfall->owner, true);
        return;
    }
    key.hash = key_hash(shard, &key);
    shortfall->get =
        storage_get_with(shard, &key, (struct get){.wants_newer_only = true}, 0, got, shortfall);
    if (shortfall->get == NULL) {
        shortfall->ended(shard, shortfall->owner, false);
    }
}

/* Returns false if out of memory. */
static bool put_entries(struct henge_shard *shard, struct hash_range range, uint64_t floor,
                        struct byte_buffer *listed) {
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &shard->unsettled.lines[i]) {
            const struct entry *entry = LIST_ITEM(link, struct entry, link);
            const struct henge_record key = entry_record(entry);
            if (ranges_overlap(range, (struct hash_range){key.hash, key.hash}) &&
                floor_is_above(floor, entry->oldest) &&
                !wire_put_record(&shard->blocks, listed, &key)) {
                return false;
            }
        }
    }
    return true;
}

struct shortfall *shortfall_create(struct henge_shard *shard, struct hash_range range,
                                   uint64_t floor) {
    struct shortfall *shortfall = blocks_alloc(&shard->blocks, sizeof(*shortfall));
    if (shortfall == NULL) {
        return NULL;
    }
    *shortfall = (struct shortfall){.get = NULL};
    task_init(&shortfall->task, get_next);
    if (!put_entries(shard, range, floor, &shortfall->listed)) {
        shortfall_destroy(shard, shortfall);
        return NULL;
    }
    return shortfall;
}

void shortfall_check(struct henge_shard *shard, struct shortfall *shortfall, shortfall_ended *ended,
                     void *owner) {
    shortfall->unread = bytes_reader_of(shortfall->listed.bytes, shortfall->listed.size);
    shortfall->ended = ended;
    shortfall->owner = owner;
    task_schedule_as(shard, &shortfall->task, TASK_RECOVERY, 0);
}

const struct hash_range *shortfall_next(const struct shortfall *shortfall, uint64_t hash) {
    return damage_next(&shortfall->lacking, hash);
}

void shortfall_destroy(struct henge_shard *shard, struct shortfall *shortfall) {
    if (shortfall != NULL) {
        task_cancel(&shortfall->task);
        storage_abandon(&shortfall->get);
        byte_buffer_free(&shard->blocks, &shortfall->listed);
        byte_buffer_free(&shard->blocks, &shortfall->lacking.ranges);
        blocks_release(&shard->blocks, shortfall, sizeof(*shortfall));
    }
}
