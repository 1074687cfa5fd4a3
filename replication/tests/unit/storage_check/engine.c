/* replication/tests/unit/storage_check/engine.c - see engine.h. */
#include "replication/tests/unit/storage_check/engine.h"
#include "base/assert.h"
#include "replication/lib/replica/check/driver.h"
#include <stdio.h>
#include <stdlib.h>

enum { RECORDS_MAX = 4096, JOBS_MAX = 32, PAGE_RECORDS = 100 };

struct table {
    struct henge_storage_state state;
    size_t count;
    struct henge_record records[RECORDS_MAX]; /* in order of hash */
};

struct job {
    enum call_kind kind;
    struct henge_storage_call *call;
    const struct henge_record *records;
    size_t count;
    uint64_t first, last;
    const struct henge_storage_state *state;
    const struct henge_group_range *range;
};

struct engine {
    struct engine *next;
    char directory[PATH_MAX];
    struct arena bytes;
    struct table memory, disk;
    bool has_merged;  /* since the last sync */
    bool has_written; /* since it was opened */
    bool is_cached;   /* `memory` has survived the close */

    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct job jobs[JOBS_MAX];
    size_t jobs_count;
    bool is_closing;
};

static enum completion completion;
static enum bug bug;
static struct engine *engines;

/* --- The table --- */

static void table_copy(struct table *to, const struct table *from) {
    memcpy(to, from, offsetof(struct table, records) + from->count * sizeof(from->records[0]));
}

static struct henge_record *find(struct table *table, const struct henge_record *key) {
    for (struct henge_record *at = table->records; at < table->records + table->count; at++) {
        if (at->hash == key->hash &&
            (bug == BUG_IGNORES_KEY || has_same_key(at, key) ||
             (bug == BUG_KEYS_ARE_STRINGS && at->key_bytes == key->key_bytes &&
              strncmp(at->key, key->key, key->key_bytes) == 0))) {
            return at;
        }
    }
    return NULL;
}

static struct henge_record *insert(struct table *table, uint64_t hash) {
    const uint64_t flip = bug == BUG_SIGNED_HASHES ? UINT64_C(1) << 63 : 0;
    ASSERT(table->count < RECORDS_MAX);
    struct henge_record *at = &table->records[table->count++];
    for (; at > table->records && (at[-1].hash ^ flip) > (hash ^ flip); at--) {
        at[0] = at[-1];
    }
    return at;
}

static bool is_newer(struct henge_record_version one, struct henge_record_version other) {
    return bug == BUG_SIGNED_VERSIONS && one.high == other.high
               ? (int64_t)one.low > (int64_t)other.low
               : henge_record_version_is_newer(one, other);
}

/* --- Executing calls --- */

static void run_scan(struct engine *engine, const struct job *job) {
    const struct table *table = &engine->memory;
    for (size_t i = 0; i < table->count; i++) {
        const struct henge_record *at = &table->records[i];
        const bool is_skipped =
            (bug == BUG_EXCLUSIVE_BOUND && at->hash == job->last && job->last != UINT64_MAX) ||
            (bug == BUG_PAGE_SKIPS && i > 0 && i % PAGE_RECORDS == 0 && at->hash == at[-1].hash) ||
            (bug == BUG_SCAN_HIDES_TOMBSTONES && at->is_deleted);
        if (at->hash >= job->first && at->hash <= job->last && !is_skipped &&
            !henge_storage_yield(job->call, at) && bug != BUG_SCAN_CONTINUES) {
            break;
        }
    }
}

static int compare_keys(const void *one, const void *other) {
    const struct henge_record *left = one, *right = other;
    return henge_key_compare(left->key, left->key_bytes, right->key, right->key_bytes);
}

static void run_scan_group(struct engine *engine, const struct job *job) {
    const struct henge_group_range *range = job->range;
    struct henge_record *found = calloc(engine->memory.count + 1, sizeof(*found));
    size_t count = 0;
    ASSERT(found != NULL);
    for (size_t i = 0; i < engine->memory.count; i++) {
        struct henge_record *at = &found[count];
        *at = engine->memory.records[i];
        at->value_bytes = bug == BUG_GROUP_WITHOUT_VALUES ? 0 : at->value_bytes;
        count += at->hash == range->hash &&
                 (henge_group_range_has(range, at->key, at->key_bytes) ||
                  (bug == BUG_GROUP_INCLUDES_UNTIL &&
                   bytes_equal(at->key, at->key_bytes, range->until, range->until_bytes)));
    }
    qsort(found, bug == BUG_GROUP_IN_NO_ORDER ? 0 : count, sizeof(*found), compare_keys);
    for (size_t i = 0; i < count; i++) {
        if (!henge_storage_yield(job->call, &found[range->is_reverse ? count - 1 - i : i]) &&
            bug != BUG_GROUP_SCAN_CONTINUES) {
            break;
        }
    }
    free(found);
}

static void run_merge(struct engine *engine, const struct job *job, size_t index) {
    struct henge_record record = job->records[index];
    struct henge_record *at = find(&engine->memory, &record);
    bool is_forced = bug == BUG_IGNORES_VERSIONS || bug == BUG_VERSION_BEFORE_VALUE ||
                     job->records[bug == BUG_HINT_COVERS_MERGE ? 0 : index].is_newest;
    for (size_t i = 0; bug == BUG_LAST_IN_BATCH_WINS && i < index; i++) {
        is_forced |= has_same_key(&job->records[i], &record);
    }
    if (at == NULL || is_forced || is_newer(record.version, at->version)) {
        record.key = arena_copy(&engine->bytes, record.key, record.key_bytes);
        if (bug != BUG_KEEPS_POINTER) {
            record.value = arena_copy(&engine->bytes, record.value, record.value_bytes);
        }
        record.is_deleted |= bug == BUG_EMPTY_IS_DELETED && record.value_bytes == 0;
        record.value_bytes =
            bug == BUG_LIMITS_VALUES && record.value_bytes > 64 ? 64 : record.value_bytes;
        record.value_bytes &= bug == BUG_16_BIT_LENGTH ? UINT16_MAX : SIZE_MAX;
        *(at != NULL ? at : insert(&engine->memory, record.hash)) = record;
    }
    engine->has_merged = true;
}

static void run_remove(struct table *table, const struct henge_record *key) {
    struct henge_record *at = find(table, key);
    if (at == NULL || (is_newer(at->version, key->version) && bug != BUG_REMOVE_UNGUARDED)) {
        return;
    }
    if (bug == BUG_REMOVE_LEAVES_TOMBSTONE) {
        at->is_deleted = true;
    } else {
        memmove(at, at + 1, (size_t)(&table->records[--table->count] - at) * sizeof(*at));
    }
}

static void run_discard(struct engine *engine, const struct job *job) {
    struct table *table = &engine->memory;
    const uint64_t last = job->last + (bug == BUG_DISCARD_EXCEEDS_RANGE);
    for (size_t i = table->count; i-- > 0;) {
        const struct henge_record record = table->records[i];
        const struct henge_record *synced = find(&engine->disk, &record);
        if (record.hash < job->first || record.hash > last) {
            continue;
        }
        if (bug == BUG_DISCARD_UNCOVERS && synced != NULL) {
            table->records[i] = *synced;
        } else {
            run_remove(table, &record);
        }
    }
    engine->has_written = true;
}

static void run(struct engine *engine, const struct job *job) {
    for (size_t i = 0; i < job->count; i++) {
        (job->kind == CALL_MERGE) ? run_merge(engine, job, i)
                                  : run_remove(&engine->memory, &job->records[i]);
    }
    engine->has_written |= job->count > 0 || job->kind == CALL_SAVE;
    if (job->kind == CALL_GET) {
        const struct henge_record *found =
            find(bug == BUG_READS_ONLY_SYNCED ? &engine->disk : &engine->memory, job->records);
        (void)(found != NULL && henge_storage_yield(job->call, found));
    } else if (job->kind == CALL_SCAN) {
        (job->range != NULL ? run_scan_group : run_scan)(engine, job);
    } else if (job->kind == CALL_DISCARD) {
        run_discard(engine, job);
    } else if (job->kind == CALL_SAVE) {
        memcpy(&engine->memory.state, job->state,
               bug == BUG_STATE_TRUNCATED ? offsetof(struct henge_storage_state, unused)
                                          : sizeof(*job->state));
    } else if (job->kind == CALL_SYNC && bug == BUG_SYNC_OMITS_RECORDS) {
        engine->disk.state = engine->memory.state;
    } else if (job->kind == CALL_SYNC && bug != BUG_SYNC_DOES_NOTHING &&
               (engine->has_written || bug != BUG_SYNCS_ONLY_OWN_WRITES) &&
               (engine->has_merged || bug != BUG_REMOVE_NOT_DURABLE)) {
        table_copy(&engine->disk, &engine->memory);
        engine->has_merged = false;
    }
    if (job->kind == CALL_SCAN && bug == BUG_REPORTS_DAMAGE) {
        henge_storage_damaged(job->call, 1, 2);
    }
    if (job->kind == CALL_REMOVE && bug == BUG_COMPLETES_TWICE) {
        henge_storage_done(job->call, HENGE_OK);
    }
    if (job->kind != CALL_SAVE || bug != BUG_NEVER_COMPLETES) {
        henge_storage_done(job->call, HENGE_OK);
    }
}

/* --- Completing them inline, or later with the newest first --- */

static void submit(struct engine *engine, struct job job) {
    if (completion == COMPLETES_INLINE) {
        run(engine, &job);
        return;
    }
    for (size_t i = 0; bug == BUG_VERSION_BEFORE_VALUE && i < job.count; i++) {
        struct henge_record *at = find(&engine->memory, &job.records[i]);
        if (at != NULL && job.kind == CALL_MERGE) {
            at->version = job.records[i].version;
        }
    }
    pthread_mutex_lock(&engine->lock);
    ASSERT(engine->jobs_count < JOBS_MAX);
    engine->jobs[engine->jobs_count++] = job;
    pthread_cond_signal(&engine->changed);
    pthread_mutex_unlock(&engine->lock);
}

static void poll_engine(void *context) {
    struct engine *engine = context;
    if (engine->jobs_count > 0) {
        run(engine, &engine->jobs[--engine->jobs_count]);
    }
}

static void *work(void *context) {
    struct engine *engine = context;
    pthread_mutex_lock(&engine->lock);
    while (!engine->is_closing) {
        if (engine->jobs_count == 0) {
            pthread_cond_wait(&engine->changed, &engine->lock);
        }
        poll_engine(engine);
    }
    pthread_mutex_unlock(&engine->lock);
    return NULL;
}

static void get(void *engine, struct henge_storage_call *call, const struct henge_record *key) {
    submit(engine, (struct job){CALL_GET, call, .records = key});
}

static void scan(void *engine, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    submit(engine, (struct job){CALL_SCAN, call, .first = first, .last = last});
}

static void scan_group(void *engine, struct henge_storage_call *call,
                       const struct henge_group_range *range) {
    submit(engine, (struct job){CALL_SCAN, call, .range = range});
}

static void merge(void *engine, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    submit(engine, (struct job){CALL_MERGE, call, .records = records, .count = count});
}

static void erase(void *engine, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    submit(engine, (struct job){CALL_REMOVE, call, .records = records, .count = count});
}

static void save(void *engine, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    submit(engine, (struct job){CALL_SAVE, call, .state = state});
}

static void commit(void *engine, struct henge_storage_call *call) {
    submit(engine, (struct job){.kind = CALL_SYNC, .call = call});
}

static void discard(void *engine, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    submit(engine, (struct job){CALL_DISCARD, call, .first = first, .last = last});
}

/* --- Hooks --- */

static enum henge_status open_engine(void *context, const char *directory,
                                     struct henge_storage *storage_out) {
    struct engine *engine = engines;
    (void)context;
    while (engine != NULL && strcmp(engine->directory, directory) != 0) {
        engine = engine->next;
    }
    if (engine == NULL) {
        engine = calloc(1, sizeof(*engine));
        ASSERT(engine != NULL);
        snprintf(engine->directory, sizeof(engine->directory), "%s", directory);
        pthread_mutex_init(&engine->lock, NULL);
        pthread_cond_init(&engine->changed, NULL);
        engine->disk.state.shards = bug == BUG_STATE_UNINITIALIZED;
        engine->next = engines;
        engines = engine;
    }
    if (!engine->is_cached) {
        table_copy(&engine->memory, &engine->disk);
    }
    const struct henge_storage_state state = engine->memory.state;
    engine->is_cached = engine->has_written = engine->is_closing = false;
    ASSERT(completion != COMPLETES_ON_THREAD ||
           pthread_create(&engine->thread, NULL, work, engine) == 0);
    *storage_out = (struct henge_storage){.size_bytes = sizeof(*storage_out),
                                          .context = engine,
                                          .state = state,
                                          .get = get,
                                          .scan = scan,
                                          .scan_group = scan_group,
                                          .merge = merge,
                                          .remove = erase,
                                          .save = save,
                                          .sync = commit,
                                          .discard = discard,
                                          .allows_expiry = true};
    if (bug == BUG_NONE_WITHOUT_DISCARD) {
        storage_out->size_bytes = offsetof(struct henge_storage, discard);
    }
    return HENGE_OK;
}

static void crash_engine(void *context) {
    struct engine *engine = context;
    pthread_mutex_lock(&engine->lock);
    engine->is_closing = true;
    pthread_cond_signal(&engine->changed);
    pthread_mutex_unlock(&engine->lock);
    if (completion == COMPLETES_ON_THREAD) {
        pthread_join(engine->thread, NULL);
    }
}

static void close_engine(void *context) {
    struct engine *engine = context;
    crash_engine(engine);
    for (size_t i = 0; bug == BUG_CLOSE_TEARS && i < engine->memory.count; i++) {
        struct henge_record *at = &engine->memory.records[i];
        const struct henge_record *synced = find(&engine->disk, at);
        if (synced != NULL && synced->value_bytes == at->value_bytes) {
            at->value = synced->value;
        }
    }
    engine->is_cached = bug != BUG_REMOVE_NOT_DURABLE;
}

void engine_free_disks(void) {
    while (engines != NULL) {
        struct engine *engine = engines;
        engines = engine->next;
        arena_free(&engine->bytes);
        free(engine);
    }
}

struct henge_storage_check engine_hooks(enum completion new_completion, enum bug new_bug) {
    engine_free_disks();
    completion = new_completion;
    bug = new_bug;
    return (struct henge_storage_check){.size_bytes = sizeof(struct henge_storage_check),
                                        .open = open_engine,
                                        .close = close_engine,
                                        .crash = crash_engine,
                                        .poll =
                                            completion == COMPLETES_IN_POLL ? poll_engine : NULL};
}
