/* shortfall.c - see shortfall.h. It works through the list's table a page at a time:
 *
 *     collect   the entries of the range, with their newest versions
 *     flush     wait for the queued writes, because a version is listed before it is stored
 *     get       each of those keys */
#include "services/replica/background/shortfall.h"
#include "services/replica/storage/commit.h"
#include "services/replica/storage/engine.h"
#include "services/replica/tasks/tasks.h"

enum { PAGE_BUCKETS = 4096, PAGE_BYTES = 64 << 10 };

struct shortfall {
    struct task task; /* must be first */
    struct hash_range range;
    shortfall_ended *ended;
    void *owner;
    struct damage hashes; /* the result */

    uint64_t next_bucket;    /* 0: the page is the last one */
    struct byte_buffer page; /* records without values */
    struct bytes_reader unread;
    struct call *flush;
    struct henge_storage_call *get;
};

static void collect(struct henge_shard *shard, struct task *task);

static void got(struct henge_shard *shard, struct henge_storage_call *call) {
    struct shortfall *shortfall = call->owner;
    const struct hash_range hash = {call->key.hash, call->key.hash};
    const bool is_lacking =
        henge_record_version_is_newer(call->key.version, record_in(&call->output).version);
    shortfall->get = NULL;
    if (call->status != HENGE_OK ||
        (is_lacking && !damage_add(&shard->blocks, &shortfall->hashes, hash))) {
        shortfall->ended(shard, shortfall->owner, false);
    } else {
        task_schedule(shard, &shortfall->task, 0);
    }
}

static void get_next(struct henge_shard *shard, struct task *task) {
    struct shortfall *shortfall = (struct shortfall *)task;
    struct henge_record key;
    if (wire_get_record(&shortfall->unread, &key)) {
        key.hash = key_hash(shard, &key);
        shortfall->get = storage_get_with(shard, &key, (struct get){.wants_newer_only = true}, 0,
                                          got, shortfall);
        if (shortfall->get == NULL) {
            shortfall->ended(shard, shortfall->owner, false);
        }
    } else if (shortfall->next_bucket != 0) {
        task->run = collect;
        task_schedule(shard, task, 0);
    } else {
        shortfall->ended(shard, shortfall->owner, true);
    }
}

static void flushed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct shortfall *shortfall = owner;
    shortfall->flush = NULL;
    if (answer->status == ANSWER_DONE) {
        task_schedule(shard, &shortfall->task, 0);
    } else {
        shortfall->ended(shard, shortfall->owner, false);
    }
}

/* Returns false if out of memory. */
static bool fill_page(struct henge_shard *shard, struct shortfall *shortfall) {
    uint32_t buckets = 0;
    shortfall->page.size = 0;
    do {
        for (const struct entry *entry =
                 unsettled_next_bucket(&shard->unsettled, &shortfall->next_bucket);
             entry != NULL; entry = entry->next_in_bucket) {
            const struct henge_record key = entry_record(entry);
            if (ranges_overlap(shortfall->range, (struct hash_range){key.hash, key.hash}) &&
                !wire_put_record(&shard->blocks, &shortfall->page, &key)) {
                return false;
            }
        }
    } while (shortfall->next_bucket != 0 && ++buckets < PAGE_BUCKETS &&
             shortfall->page.size < PAGE_BYTES);
    shortfall->unread = bytes_reader_of(shortfall->page.bytes, shortfall->page.size);
    return true;
}

static void collect(struct henge_shard *shard, struct task *task) {
    struct shortfall *shortfall = (struct shortfall *)task;
    bool is_ok = fill_page(shard, shortfall);
    task->run = get_next;
    if (is_ok && shortfall->page.size == 0) {
        task_schedule(shard, task, 0);
    } else if (is_ok) {
        shortfall->flush =
            commit_call(shard, commit_open(shard, BATCH_WAIT, 0), flushed, shortfall);
        is_ok = shortfall->flush != NULL;
    }
    if (!is_ok) {
        shortfall->ended(shard, shortfall->owner, false);
    }
}

struct shortfall *shortfall_begin(struct henge_shard *shard, struct hash_range range,
                                  shortfall_ended *ended, void *owner) {
    struct shortfall *shortfall = blocks_alloc(&shard->blocks, sizeof(*shortfall));
    if (shortfall != NULL) {
        *shortfall = (struct shortfall){.range = range, .ended = ended, .owner = owner};
        task_init(&shortfall->task, collect);
        task_schedule(shard, &shortfall->task, 0);
    }
    return shortfall;
}

const struct hash_range *shortfall_next(const struct shortfall *shortfall, uint64_t hash) {
    return damage_next(&shortfall->hashes, hash);
}

void shortfall_destroy(struct henge_shard *shard, struct shortfall *shortfall) {
    if (shortfall != NULL) {
        task_cancel(&shortfall->task);
        call_abandon(&shortfall->flush);
        storage_abandon(&shortfall->get);
        byte_buffer_free(&shard->blocks, &shortfall->page);
        byte_buffer_free(&shard->blocks, &shortfall->hashes.ranges);
        blocks_release(&shard->blocks, shortfall, sizeof(*shortfall));
    }
}
