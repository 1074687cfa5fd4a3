/* tests/oracle/data/replica/storage.c - see storage.h. */
#include "tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include <inttypes.h>
#include <string.h>

enum { CALLS_MAX = 1024, VALUES_MAX = 1 << 17 };

/* What has been written since the last sync. */
struct cache {
    uint32_t keys; /* a bit for each */
    bool has_state;
    struct copy copies[MANAGED_KEYS];
    struct henge_storage_state state;
};

struct engine {
    uint32_t member, shard, shards;
    bool is_writing, is_syncing;
    bool is_sync_spoiled; /* what it covers has been rolled back */
    struct cache cache, syncing;
};

struct pending {
    struct henge_storage_call *call;
    struct engine *engine;
    enum call_kind kind;
    enum henge_status status;
    bool has_effect; /* yet to come */
    uint64_t due_ms, first, last;
    const void *argument;
    size_t count;
};

struct device {
    uint32_t disk_changes; /* to which the caches belong */
    bool is_synchronous;
    struct engine engines[SHARDS_MAX];
    uint32_t count;
    struct pending calls[CALLS_MAX];
};

struct storage_faults storage_faults[STORES_MAX];
uint32_t storage_slow_percent;

static struct device devices[STORES_MAX];
static struct copy first_copies[VALUES_MAX]; /* by value: the oldest version that has it */
static struct copy exposed[MANAGED_KEYS], collected[MANAGED_KEYS];

static bool chance(uint32_t percent) {
    return draw_chance(DICE_APPLICATION, percent);
}

/* --- Keys and values --- */

void value_encode(uint32_t value, struct value_bytes *bytes_out) {
    bytes_out->size = value % 61 == 0 ? VALUE_BYTES_MAX : sizeof(value) + value % 19;
    memset(bytes_out->bytes, (int)(value % 251), bytes_out->size);
    memcpy(bytes_out->bytes, &value, sizeof(value));
}

uint32_t value_decode(uint32_t key, const void *bytes, size_t size) {
    struct value_bytes expected;
    uint32_t value = 0;
    if (bytes == NULL) {
        return 0;
    }
    memcpy(&value, bytes, size < sizeof(value) ? size : sizeof(value));
    value_encode(value, &expected);
    if (values_writer(value) == NULL || values_writer(value)->key != key || size != expected.size ||
        memcmp(bytes, expected.bytes, size) != 0) {
        fail(FAILURE_HISTORY, "key %u has a value that no client has written", key);
        return 0;
    }
    return value;
}

uint32_t key_decode(const void *bytes, size_t size) {
    struct key_bytes key = {.key = MANAGED_KEYS};
    if (size == sizeof(key)) {
        memcpy(&key, bytes, size);
    }
    require(key.seed == world.seed && key.key < MANAGED_KEYS ? HENGE_OK : HENGE_INVALID, "a key");
    return (uint32_t)(key.key % MANAGED_KEYS);
}

static uint32_t key_of(const struct engine *engine, const struct henge_record *record) {
    const uint32_t key = key_decode(record->key, record->key_bytes);
    if (record->hash != world.keys[key].hash ||
        henge_shard_of(record->hash, engine->shards) != engine->shard) {
        fail(FAILURE_API, "m%u passes key %u with a wrong hash or to a wrong shard", engine->member,
             key);
    }
    return key;
}

/* --- The cache --- */

static struct copy look_up(const struct engine *engine, uint32_t key) {
    return set_has(engine->cache.keys, key) ? engine->cache.copies[key]
                                            : model.hosts[engine->member].disk[key];
}

static void trace_copy(const struct engine *engine, uint32_t key, const char *verb,
                       struct copy copy) {
    if (key == tracing.key) {
        trace(&world.members[engine->member], "%s value %u, version %u.%" PRIu64, verb, copy.value,
              (uint32_t)copy.epoch, copy.counter % UINT64_C(10000000000000));
    }
}

static void flush(const struct engine *engine, const struct cache *cache, uint32_t percent) {
    struct host *host = &model.hosts[engine->member];
    for (uint32_t keys = cache->keys; keys != 0; keys &= keys - 1) {
        const uint32_t key = (uint32_t)__builtin_ctz(keys);
        host->disk[key] = percent == 100 || chance(percent) ? cache->copies[key] : host->disk[key];
        trace_copy(engine, key, "has on disk", host->disk[key]);
    }
    if (cache->has_state && (percent == 100 || chance(percent))) {
        host->states[engine->shard] = cache->state;
    }
}

static void roll_back(struct engine *engine) {
    flush(engine, &engine->cache, 25);
    engine->cache.keys = 0;
    engine->cache.has_state = false;
    engine->is_sync_spoiled = true;
}

static void sync_cache(struct engine *engine) {
    struct cache *cache = &engine->cache;
    flush(engine, &engine->syncing, 100);
    for (uint32_t keys = engine->syncing.keys; keys != 0; keys &= keys - 1) {
        const uint32_t key = (uint32_t)__builtin_ctz(keys);
        const struct copy synced = engine->syncing.copies[key];
        if (!copy_is_newer(synced, cache->copies[key]) &&
            !copy_is_newer(cache->copies[key], synced)) {
            cache->keys &= ~set_of(key);
        }
    }
}

/* --- Space --- */

static uint64_t bytes_of(struct copy copy) {
    return copy.counter == 0 ? 0 : copy.value == 0 ? 50 : 400 + copy.value % 400;
}

uint64_t storage_stored_bytes(const struct member *member) {
    const struct engine *engines = devices[member->index].engines;
    uint64_t bytes = 0;
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        bytes +=
            bytes_of(look_up(&engines[henge_shard_of(world.keys[key].hash, engines->shards)], key));
    }
    return bytes;
}

void storage_measure(void *context, struct henge_space *space) {
    const struct member *member = context;
    const struct storage_faults *faults = &storage_faults[member->index];
    const uint64_t usable =
        faults->limited_until_ms > world.now_ms ? faults->usable_bytes : DISK_BYTES;
    const uint64_t stored = storage_stored_bytes(member);
    *space = (struct henge_space){DISK_BYTES, usable > stored ? usable - stored : 0, stored, 0};
}

static bool is_full(uint32_t member) {
    const struct storage_faults *faults = &storage_faults[member];
    return faults->full_until_ms > world.now_ms ||
           (faults->limited_until_ms > world.now_ms &&
            storage_stored_bytes(&world.members[member]) > faults->usable_bytes);
}

/* --- The effects of the calls --- */

/* Returns false if the call cannot see any damage in this key's copy. */
static bool report_damage(const struct pending *pending, uint32_t key) {
    const struct copy_flaw damage = look_up(pending->engine, key).damage;
    if (damage.kind == DAMAGE_NONE || (damage.kind == DAMAGE_VALUE && pending->kind == CALL_SCAN)) {
        return false;
    }
    henge_storage_damaged(pending->call, world.keys[damage.first].hash,
                          world.keys[damage.last].hash);
    return true;
}

static void discard_keys(const struct pending *pending) {
    struct engine *engine = pending->engine;
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        const uint64_t hash = world.keys[key].hash;
        if (hash >= pending->first && hash <= pending->last &&
            henge_shard_of(hash, engine->shards) == engine->shard &&
            (pending->status == HENGE_OK || chance(50)) &&
            (look_up(engine, key).damage.kind != DAMAGE_NONE || chance(50))) {
            trace_copy(engine, key, "discards", look_up(engine, key));
            engine->cache.copies[key] = (struct copy){0};
            engine->cache.keys |= set_of(key);
        }
    }
}

static bool yield(const struct pending *pending, uint32_t key) {
    if (report_damage(pending, key)) {
        return false;
    }
    const struct copy copy = look_up(pending->engine, key);
    const struct key_bytes bytes = {world.seed, key};
    struct value_bytes value;
    value.size = 0;
    if (copy.value != 0 && pending->kind == CALL_GET) {
        value_encode(copy.value, &value);
    }
    const struct henge_record record = {.hash = world.keys[key].hash,
                                        .version = {copy.epoch, copy.counter},
                                        .key = &bytes,
                                        .key_bytes = sizeof(bytes),
                                        .value = value.bytes,
                                        .value_bytes = value.size,
                                        .is_deleted = copy.value == 0};
    return copy.counter == 0 || henge_storage_yield(pending->call, &record);
}

static void scan_keys(const struct pending *pending) {
    const struct engine *engine = pending->engine;
    uint32_t keys[MANAGED_KEYS], count = 0;
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        const uint64_t hash = world.keys[key].hash;
        if (hash >= pending->first && hash <= pending->last &&
            henge_shard_of(hash, engine->shards) == engine->shard) {
            uint32_t place = count++;
            for (; place > 0 && world.keys[keys[place - 1]].hash > hash; place--) {
                keys[place] = keys[place - 1];
            }
            keys[place] = key;
        }
    }
    for (uint32_t i = 0; i < count && yield(pending, keys[i]); i++) {
    }
}

static void write_record(struct engine *engine, const struct henge_record *record, bool is_merge) {
    const uint32_t key = key_of(engine, record);
    const struct copy stored = look_up(engine, key);
    struct copy copy = {.epoch = record->version.high, .counter = record->version.low};
    for (uint32_t i = 0; is_merge && i < engine->shards; i++) {
        if (model.hosts[engine->member].states[i].disk_id == 0) {
            fail(FAILURE_API, "m%u stores a record before its disk's identity", engine->member);
        }
    }
    if (is_merge && !record->is_deleted) {
        copy.value = value_decode(key, record->value, record->value_bytes);
        struct copy *first = &first_copies[copy.value];
        *first = first->counter == 0 || copy_is_newer(*first, copy) ? copy : *first;
    }
    if (is_merge ? !copy_is_newer(copy, stored)
                 : copy_is_newer(stored, copy) || stored.counter == 0) {
        return;
    }
    trace_copy(engine, key, is_merge ? "merges" : "removes", is_merge ? copy : stored);
    if (!is_merge && stored.value == 0) {
        copy_merge(&collected[key], stored);
    }
    world.deleted += !is_merge && stored.value != 0;
    engine->cache.copies[key] = is_merge ? copy : (struct copy){0};
    engine->cache.keys |= set_of(key);
}

/* A call that fails may have had part of its effect. */
static void take_effect(struct pending *pending) {
    struct engine *engine = pending->engine;
    const struct henge_record *records = pending->argument;
    const bool is_ok = pending->status == HENGE_OK;
    pending->has_effect = false;
    if (pending->kind == CALL_SYNC) {
        pending->status = engine->is_sync_spoiled ? HENGE_SYSTEM : pending->status;
        if (pending->status == HENGE_OK) {
            sync_cache(engine);
        }
    } else if (!is_ok && chance(60)) {
        return;
    } else if (pending->kind == CALL_GET) {
        (void)yield(pending, key_of(engine, records));
    } else if (pending->kind == CALL_SCAN) {
        scan_keys(pending);
    } else if (pending->kind == CALL_SAVE) {
        engine->cache.state = *(const struct henge_storage_state *)pending->argument;
        engine->cache.has_state = true;
    } else if (pending->kind == CALL_DISCARD) {
        discard_keys(pending);
    } else {
        for (size_t i = 0; i < pending->count && (is_ok || chance(60)); i++) {
            const uint32_t key = key_of(engine, &records[i]);
            if (set_has(storage_faults[engine->member].unwritable_keys, key)) {
                pending->status = HENGE_SYSTEM;
            } else if (report_damage(pending, key)) {
                return;
            } else {
                write_record(engine, &records[i], pending->kind == CALL_MERGE);
            }
        }
    }
}

static void complete(const struct pending *pending) {
    struct engine *engine = pending->engine;
    if (pending->kind >= CALL_MERGE) {
        *(pending->kind == CALL_SYNC ? &engine->is_syncing : &engine->is_writing) = false;
        if (pending->status != HENGE_OK && chance(70)) {
            tally("storage", "rollbacks");
            roll_back(engine);
        }
    }
    if (pending->status != HENGE_OK) {
        tally("storage", "failed calls");
    }
    henge_storage_done(pending->call, pending->status);
}

/* --- Timing --- */

static uint64_t hung_until_ms(const struct pending *pending) {
    const struct storage_faults *faults = &storage_faults[pending->engine->member];
    if (set_has(pending->has_effect ? faults->paused_effects : faults->paused_completions,
                pending->kind) &&
        !set_has(faults->unpaused_shards, pending->engine->shard)) {
        return world.now_ms + 1;
    }
    return pending->kind == CALL_SYNC && faults->syncs_hung_until_ms > faults->hung_until_ms
               ? faults->syncs_hung_until_ms
               : faults->hung_until_ms;
}

static uint64_t delay_ms(void) {
    const uint64_t bits = draw_u64(DICE_APPLICATION);
    const uint32_t percentile = (uint32_t)bits % 100;
    return percentile < storage_slow_percent ? (bits >> 32) % (bits >> 61 == 0 ? 4000 : 600)
                                             : (percentile >= 90) * (uint64_t)TICK_MS;
}

static void begin(struct pending pending) {
    struct engine *engine = pending.engine;
    struct device *device = &devices[engine->member];
    const struct storage_faults *faults = &storage_faults[engine->member];
    if (pending.kind >= CALL_MERGE) {
        bool *is_busy = pending.kind == CALL_SYNC ? &engine->is_syncing : &engine->is_writing;
        if (*is_busy) {
            fail(FAILURE_API, "m%u has two writes or two syncs in flight", engine->member);
        }
        *is_busy = true;
    }
    if (faults->failing_until_ms > world.now_ms && chance(faults->failing_percent)) {
        pending.status = HENGE_SYSTEM;
    } else if (pending.kind == CALL_MERGE && is_full(engine->member)) {
        pending.status = HENGE_FULL;
    }
    pending.has_effect = true;
    if (device->is_synchronous && faults->paused_completions == 0 &&
        hung_until_ms(&pending) <= world.now_ms) {
        take_effect(&pending);
        complete(&pending);
        return;
    }
    require(device->count < CALLS_MAX ? HENGE_OK : HENGE_FULL, "the model storage");
    pending.due_ms = world.now_ms + delay_ms();
    device->calls[device->count++] = pending;
}

static uint64_t due_ms_of(const struct pending *pending) {
    return pending->due_ms > hung_until_ms(pending) ? pending->due_ms : hung_until_ms(pending);
}

bool storage_run(const struct member *member) {
    struct device *device = &devices[member->index];
    bool has_completed = false;
    for (uint32_t i = 0; i < device->count;) {
        struct pending *pending = &device->calls[i];
        if (due_ms_of(pending) > world.now_ms) {
            i++;
        } else if (pending->has_effect) {
            take_effect(pending);
            pending->due_ms = world.now_ms + delay_ms();
        } else {
            complete(pending);
            *pending = device->calls[--device->count];
            has_completed = true;
        }
    }
    return has_completed;
}

uint64_t storage_due_ms(const struct member *member) {
    const struct device *device = &devices[member->index];
    uint64_t due_ms = NEVER;
    for (uint32_t i = 0; i < device->count; i++) {
        due_ms = due_ms_of(&device->calls[i]) < due_ms ? due_ms_of(&device->calls[i]) : due_ms;
    }
    return due_ms;
}

uint32_t storage_postpone(const struct member *member, enum call_kind kind, uint64_t ms) {
    struct device *device = &devices[member->index];
    uint32_t count = 0;
    for (struct pending *pending = device->calls; pending < device->calls + device->count;
         pending++) {
        pending->due_ms = pending->kind == kind ? world.now_ms + ms : pending->due_ms;
        count += pending->kind == kind;
    }
    return count;
}

bool storage_is_dirty(const struct member *member, uint32_t key) {
    const struct engine *engines = devices[member->index].engines;
    return set_has(engines[henge_shard_of(world.keys[key].hash, engines->shards)].cache.keys, key);
}

void storage_fail_syncs(const struct member *member) {
    struct device *device = &devices[member->index];
    for (uint32_t i = device->count; i-- > 0;) {
        if (device->calls[i].kind == CALL_SYNC) {
            device->calls[i].engine->is_syncing = false;
            henge_storage_done(device->calls[i].call, HENGE_SYSTEM);
            device->calls[i] = device->calls[--device->count];
        }
    }
}

void storage_discard(const struct member *member) {
    for (uint32_t i = 0; i < SHARDS_MAX; i++) {
        devices[member->index].engines[i].cache.keys = 0;
        devices[member->index].engines[i].is_sync_spoiled = true;
    }
}

/* --- The callbacks --- */

static void get(void *engine, struct henge_storage_call *call, const struct henge_record *key) {
    begin((struct pending){call, engine, CALL_GET, .argument = key});
}

static void scan(void *engine, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    begin((struct pending){call, engine, CALL_SCAN, .first = first, .last = last});
}

static void merge(void *engine, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    begin((struct pending){call, engine, CALL_MERGE, .argument = records, .count = count});
}

static void erase(void *engine, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    begin((struct pending){call, engine, CALL_REMOVE, .argument = records, .count = count});
}

static void discard(void *engine, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    begin((struct pending){call, engine, CALL_DISCARD, .first = first, .last = last});
}

static void save(void *engine, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    begin((struct pending){call, engine, CALL_SAVE, .argument = state});
}

static void synchronize(void *context, struct henge_storage_call *call) {
    struct engine *engine = context;
    engine->syncing = engine->cache;
    engine->is_sync_spoiled = false;
    begin((struct pending){call, engine, .kind = CALL_SYNC});
}

void storage_open(const struct member *member, uint32_t shards,
                  struct henge_storage *storages_out) {
    struct device *device = &devices[member->index];
    const struct host *host = host_of(member);
    if (device->disk_changes != host->disk_changes) {
        device->disk_changes = host->disk_changes;
        memset(device->engines, 0, sizeof(device->engines));
    }
    device->is_synchronous = chance(25);
    for (uint32_t i = 0; i < shards; i++) {
        struct engine *engine = &device->engines[i];
        *engine = (struct engine){member->index, i, shards, .cache = engine->cache};
        storages_out[i] = (struct henge_storage){
            .size_bytes = sizeof(storages_out[i]),
            .context = engine,
            .state = engine->cache.has_state ? engine->cache.state : host->states[i],
            .get = get,
            .scan = scan,
            .merge = merge,
            .remove = erase,
            .save = save,
            .sync = synchronize,
            .discard = discard};
    }
}

void storage_close(const struct member *member, bool keeps_cache) {
    struct device *device = &devices[member->index];
    device->count = 0;
    for (uint32_t i = 0; i < SHARDS_MAX && !keeps_cache; i++) {
        roll_back(&device->engines[i]);
    }
}

/* --- Durability --- */

/* A value that a later operation of its batch has replaced was never stored. */
void storage_expose(uint32_t key, uint32_t value) {
    copy_merge(&exposed[key], first_copies[value]);
}

void storage_audit(uint32_t key, member_set owners, member_set voters) {
    member_set lacking = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct host *host = &model.hosts[i];
        lacking |= copy_is_newer(exposed[key], host->disk[key]) && !set_has(host->hurt_keys, key)
                       ? set_of(i)
                       : 0;
    }
    lacking &= owners & voters;
    if (2 * set_count(lacking) > set_count(owners) && copy_is_newer(exposed[key], collected[key])) {
        fail(FAILURE_LOST, "the disks of the quorum %s lack value %u of key %u",
             text_of_set(lacking).chars, exposed[key].value, key);
    }
}
