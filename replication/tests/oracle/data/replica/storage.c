/* replication/tests/oracle/data/replica/storage.c - see storage.h. */
#include "replication/tests/oracle/data/replica/storage.h"
#include "base/clock.h"
#include "replication/tests/oracle/data/replica/expiry.h"
#include "replication/tests/oracle/data/replica/records.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <inttypes.h>
#include <string.h>

enum { CALLS_MAX = 1 << 14 };

/* What has been written since the last sync. */
struct cache {
    struct key_set keys; /* their copies are in the device, since no two shards share a key */
    bool has_state;
    struct henge_storage_state state;
};

struct shard_storage {
    uint32_t member, shard, shards;
    bool is_writing, is_syncing;
    bool is_sync_spoiled; /* what it covers has been rolled back */
    struct cache cache, syncing;
};

struct pending {
    struct henge_storage_call *call;
    struct shard_storage *engine;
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
    struct shard_storage engines[SHARDS_MAX];
    struct copy cached[KEYS_MAX], syncing[KEYS_MAX];
    uint64_t busy_until_us;
    uint32_t count;
    struct pending calls[CALLS_MAX];
};

struct storage_faults storage_faults[STORES_MAX];
uint32_t storage_slow_percent;
bool storage_is_limited;

static struct device devices[STORES_MAX];
static struct copy first_copies[VALUES_MAX]; /* by value: the oldest version that has it */
static struct copy exposed[KEYS_MAX];
/* The newest tombstone that any member has removed, and that an owner of the key has. */
static struct copy removed[KEYS_MAX], collected[KEYS_MAX];

static bool chance(uint32_t percent) {
    return draw_chance(DICE_APPLICATION, percent);
}

static uint32_t key_of(const struct shard_storage *engine, const struct henge_record *record) {
    const uint32_t key = key_decode(record->key, record->key_bytes);
    if (record->hash != world.keys[key].hash ||
        henge_shard_of(record->hash, engine->shards) != engine->shard) {
        fail(FAILURE_API, "m%u passes key %u with a wrong hash or to a wrong shard", engine->member,
             key);
    }
    return key;
}

/* --- The cache --- */

static struct copy look_up(const struct shard_storage *engine, uint32_t key) {
    return key_set_has(&engine->cache.keys, key) ? devices[engine->member].cached[key]
                                                 : model.hosts[engine->member].disk[key];
}

static void put_in_cache(struct shard_storage *engine, uint32_t key, struct copy copy) {
    devices[engine->member].cached[key] = copy;
    key_set_add(&engine->cache.keys, key);
}

static void trace_copy(const struct shard_storage *engine, uint32_t key, const char *verb,
                       struct copy copy) {
    if (key == tracing.key) {
        trace(&world.members[engine->member], "%s value %u, version %u.%" PRIu64, verb, copy.value,
              (uint32_t)copy.epoch, copy.counter % UINT64_C(10000000000000));
    }
}

static void flush(const struct shard_storage *engine, const struct cache *cache,
                  const struct copy *copies, uint32_t percent) {
    struct host *host = &model.hosts[engine->member];
    KEY_SET_FOR_EACH(key, &cache->keys) {
        host->disk[key] = percent == 100 || chance(percent) ? copies[key] : host->disk[key];
        trace_copy(engine, key, "has on disk", host->disk[key]);
    }
    if (cache->has_state && (percent == 100 || chance(percent))) {
        host->states[engine->shard] = cache->state;
    }
}

static void roll_back(struct shard_storage *engine) {
    flush(engine, &engine->cache, devices[engine->member].cached, 25);
    engine->cache.keys = (struct key_set){0};
    engine->cache.has_state = false;
    engine->is_sync_spoiled = true;
}

static void sync_cache(struct shard_storage *engine) {
    const struct device *device = &devices[engine->member];
    flush(engine, &engine->syncing, device->syncing, 100);
    KEY_SET_FOR_EACH(key, &engine->syncing.keys) {
        if (!copy_is_newer(device->syncing[key], device->cached[key]) &&
            !copy_is_newer(device->cached[key], device->syncing[key])) {
            key_set_remove(&engine->cache.keys, key);
        }
    }
}

/* --- Space --- */

static uint64_t bytes_of(struct copy copy) {
    return copy.counter == 0 ? 0
           : copy.value == 0 ? 50
                             : 400 + copy.value % 400 + value_size(copy.value);
}

uint64_t storage_stored_bytes(const struct member *member) {
    const struct shard_storage *engines = devices[member->index].engines;
    uint64_t bytes = 0;
    for (uint32_t key = 0; key < model.keys; key++) {
        bytes +=
            bytes_of(look_up(&engines[henge_shard_of(world.keys[key].hash, engines->shards)], key));
    }
    return bytes;
}

void storage_measure(void *context, struct henge_space *space) {
    const struct member *member = context;
    const struct storage_faults *faults = &storage_faults[member->index];
    const uint64_t usable =
        faults->limited_until_ms > world.now_ms ? faults->usable_bytes : shape.disk_bytes;
    const uint64_t stored = storage_stored_bytes(member);
    *space =
        (struct henge_space){shape.disk_bytes, usable > stored ? usable - stored : 0, stored, 0};
}

static bool is_full(uint32_t member) {
    const struct storage_faults *faults = &storage_faults[member];
    return faults->full_until_ms > world.now_ms ||
           (faults->limited_until_ms > world.now_ms &&
            storage_stored_bytes(&world.members[member]) > faults->usable_bytes);
}

/* --- The effects of the calls --- */

/* The argument of a scan is its range if it is that of a group. */
static bool reads_values(const struct pending *pending) {
    const struct henge_group_range *range = pending->kind == CALL_SCAN ? pending->argument : NULL;
    return pending->kind == CALL_GET || (range != NULL && range->needs_values);
}

/* Returns false if the call cannot see any damage in this key's copy. */
static bool report_damage(const struct pending *pending, uint32_t key) {
    const struct copy_flaw damage = look_up(pending->engine, key).damage;
    if (damage.kind == DAMAGE_NONE ||
        (damage.kind == DAMAGE_VALUE && pending->kind == CALL_SCAN && !reads_values(pending))) {
        return false;
    }
    henge_storage_damaged(pending->call, world.keys[damage.first].hash,
                          world.keys[damage.last].hash);
    return true;
}

static void discard_keys(const struct pending *pending) {
    struct shard_storage *engine = pending->engine;
    for (uint32_t key = 0; key < model.keys; key++) {
        const uint64_t hash = world.keys[key].hash;
        if (hash >= pending->first && hash <= pending->last &&
            henge_shard_of(hash, engine->shards) == engine->shard &&
            (pending->status == HENGE_OK || chance(50)) &&
            (look_up(engine, key).damage.kind != DAMAGE_NONE || chance(50))) {
            trace_copy(engine, key, "discards", look_up(engine, key));
            put_in_cache(engine, key, (struct copy){0});
        }
    }
}

static bool yield(const struct pending *pending, uint32_t key) {
    if (report_damage(pending, key)) {
        return false;
    }
    const struct copy copy = look_up(pending->engine, key);
    const struct key_bytes bytes = {world.seed, key};
    const bool has_value = copy.value != 0 && reads_values(pending);
    struct henge_record record = {.hash = world.keys[key].hash,
                                  .version = {copy.epoch, copy.counter},
                                  .key = &bytes,
                                  .key_bytes = sizeof(bytes),
                                  .value = has_value ? value_encode(copy.value) : "",
                                  .value_bytes = has_value ? value_size(copy.value) : 0,
                                  .is_deleted = copy.value == 0};
    expiry_encode(copy, &record);
    return copy.counter == 0 || henge_storage_yield(pending->call, &record);
}

static void scan_keys(const struct pending *pending) {
    const struct shard_storage *engine = pending->engine;
    uint32_t keys[KEYS_MAX];
    const uint32_t count = keys_scanned(pending->first, pending->last, pending->argument, keys);
    for (uint32_t i = 0; i < count; i++) {
        if (henge_shard_of(world.keys[keys[i]].hash, engine->shards) == engine->shard &&
            !yield(pending, keys[i])) {
            return;
        }
    }
}

static void write_record(struct shard_storage *engine, const struct henge_record *record,
                         bool is_merge) {
    const uint32_t key = key_of(engine, record);
    const struct copy stored = look_up(engine, key);
    struct copy copy = {.epoch = record->version.high, .counter = record->version.low};
    for (uint32_t i = 0; is_merge && i < engine->shards; i++) {
        if (model.hosts[engine->member].states[i].disk_id == 0) {
            fail(FAILURE_API, "m%u stores a record before its disk's identity", engine->member);
        }
    }
    if (is_merge && !record->is_deleted) {
        expiry_decode(engine->member, key, *record, &copy);
        struct copy *first = &first_copies[copy.value];
        *first = first->counter == 0 || copy_is_newer(*first, copy) ? copy : *first;
    }
    if (is_merge && record->is_newest && !copy_is_newer(copy, stored)) {
        fail(FAILURE_API, "m%u merges an old record of key %u as the newest", engine->member, key);
    }
    if (is_merge ? !copy_is_newer(copy, stored)
                 : copy_is_newer(stored, copy) || stored.counter == 0) {
        return;
    }
    trace_copy(engine, key, is_merge ? "merges" : "removes", is_merge ? copy : stored);
    if (!is_merge && stored.value == 0) {
        const bool is_owner =
            set_has(view_owners(&world.members[engine->member], key).current, engine->member);
        copy_merge(&removed[key], stored);
        copy_merge(&collected[key], is_owner ? stored : collected[key]);
    }
    world.deleted += !is_merge && stored.value != 0;
    put_in_cache(engine, key, is_merge ? copy : (struct copy){0});
}

/* A call that fails may have had part of its effect. */
static void take_effect(struct pending *pending) {
    struct shard_storage *engine = pending->engine;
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
        if (set_has(shape.without_floors, engine->member)) {
            memset(engine->cache.state.unused, 0, sizeof(engine->cache.state.unused));
        }
    } else if (pending->kind == CALL_DISCARD) {
        discard_keys(pending);
    } else {
        for (size_t i = 0; i < pending->count && (is_ok || chance(60)); i++) {
            const uint32_t key = key_of(engine, &records[i]);
            if (key < MANAGED_KEYS &&
                set_has(storage_faults[engine->member].unwritable_keys, key)) {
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
    struct shard_storage *engine = pending->engine;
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

static uint64_t bytes_moved_by(const struct pending *pending) {
    const struct henge_record *records = pending->argument;
    uint64_t bytes = 0;
    if (pending->kind == CALL_GET) {
        const uint32_t value = look_up(pending->engine, key_of(pending->engine, records)).value;
        bytes = value != 0 ? value_size(value) : 0;
    }
    for (size_t i = 0; i < pending->count; i++) {
        bytes += records[i].value_bytes;
    }
    return bytes;
}

/* Returns when the disk has served this call, after all earlier ones. */
static uint64_t enqueue(struct device *device, const struct pending *pending) {
    const uint64_t now_us = world.now_ms * 1000;
    device->busy_until_us = (device->busy_until_us > now_us ? device->busy_until_us : now_us) +
                            1000000 / shape.disk_calls_per_s +
                            1000000 * bytes_moved_by(pending) / shape.disk_bytes_per_s;
    return device->busy_until_us / 1000 / TICK_MS * TICK_MS;
}

static void begin(struct pending pending) {
    struct shard_storage *engine = pending.engine;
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
    if (device->is_synchronous && !storage_is_limited && faults->paused_completions == 0 &&
        faults->sync_ms == 0 && hung_until_ms(&pending) <= world.now_ms) {
        take_effect(&pending);
        complete(&pending);
        return;
    }
    require(device->count < CALLS_MAX ? HENGE_OK : HENGE_FULL, "the model storage");
    pending.due_ms = (storage_is_limited ? enqueue(device, &pending) : world.now_ms) + delay_ms();
    pending.due_ms += pending.kind == CALL_SYNC ? faults->sync_ms : 0;
    device->calls[device->count++] = pending;
}

uint32_t storage_run(const struct member *member) {
    struct device *device = &devices[member->index];
    uint32_t shards = 0;
    for (uint32_t i = 0; i < device->count;) {
        struct pending *pending = &device->calls[i];
        if (pending->due_ms > world.now_ms || hung_until_ms(pending) > world.now_ms) {
            i++;
        } else if (pending->has_effect) {
            take_effect(pending);
            pending->due_ms = world.now_ms + delay_ms();
        } else {
            shards |= set_of(pending->engine->shard);
            complete(pending);
            *pending = device->calls[--device->count];
        }
    }
    return shards;
}

uint64_t storage_due_ms(const struct member *member) {
    const struct device *device = &devices[member->index];
    uint64_t due_ms = NEVER;
    for (uint32_t i = 0; i < device->count; i++) {
        const struct pending *pending = &device->calls[i];
        if (pending->due_ms < due_ms) {
            due_ms = time_earlier(due_ms, time_later(pending->due_ms, hung_until_ms(pending)));
        }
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
    const struct shard_storage *engines = devices[member->index].engines;
    const uint32_t shard = henge_shard_of(world.keys[key].hash, engines->shards);
    return key_set_has(&engines[shard].cache.keys, key);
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

void storage_lose_syncs(const struct member *member) {
    for (uint32_t i = 0; i < SHARDS_MAX; i++) {
        struct shard_storage *engine = &devices[member->index].engines[i];
        if (engine->is_syncing) {
            roll_back(engine);
        }
    }
    storage_fail_syncs(member);
}

void storage_discard(const struct member *member) {
    for (uint32_t i = 0; i < SHARDS_MAX; i++) {
        devices[member->index].engines[i].cache.keys = (struct key_set){0};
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

static void scan_group(void *engine, struct henge_storage_call *call,
                       const struct henge_group_range *range) {
    begin((struct pending){call, engine, CALL_SCAN, .first = range->hash, .last = range->hash,
                           .argument = range});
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
    struct shard_storage *engine = context;
    struct device *device = &devices[engine->member];
    engine->syncing = engine->cache;
    KEY_SET_FOR_EACH(key, &engine->cache.keys) {
        device->syncing[key] = device->cached[key];
    }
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
        struct shard_storage *engine = &device->engines[i];
        *engine = (struct shard_storage){member->index, i, shards, .cache = engine->cache};
        storages_out[i] = (struct henge_storage){
            .size_bytes = sizeof(storages_out[i]),
            .context = engine,
            .state = engine->cache.has_state ? engine->cache.state : host->states[i],
            .get = get,
            .scan = scan,
            .scan_group = set_has(shape.without_groups, member->index) ? NULL : scan_group,
            .merge = merge,
            .remove = erase,
            .save = save,
            .sync = synchronize,
            .allows_expiry = expiry_is_allowed(member->index),
            .discard = discard};
    }
}

void storage_close(const struct member *member, bool keeps_cache) {
    struct device *device = &devices[member->index];
    device->count = 0;
    device->busy_until_us = 0;
    for (uint32_t i = 0; i < SHARDS_MAX && !keeps_cache; i++) {
        roll_back(&device->engines[i]);
    }
}

/* --- Durability --- */

/* A value that a later operation of its batch has replaced was never stored. */
void storage_expose(uint32_t key, uint32_t value) {
    copy_merge(&exposed[key], first_copies[value < VALUES_MAX ? value : 0]);
}

struct copy storage_visible(const struct member *member, uint32_t key) {
    const struct shard_storage *engines = devices[member->index].engines;
    return look_up(&engines[henge_shard_of(world.keys[key].hash, engines->shards)], key);
}

member_set storage_lacking(uint32_t key, struct copy copy) {
    member_set lacking = 0;
    for (uint32_t i = 0; i < world.stores_used && copy_is_newer(copy, removed[key]); i++) {
        const struct host *host = &model.hosts[i];
        if (copy_is_newer(copy, host->disk[key]) && !key_set_has(&host->hurt_keys, key)) {
            lacking |= set_of(i);
        }
    }
    return lacking;
}

struct copy storage_collected(uint32_t key) {
    return collected[key];
}

void storage_audit(uint32_t key, member_set owners, member_set voters) {
    const member_set lacking = storage_lacking(key, exposed[key]) & owners & voters;
    if (2 * set_count(lacking) > set_count(owners)) {
        fail(FAILURE_LOST, "the disks of the quorum %s lack value %u of key %u",
             text_of_set(lacking).chars, exposed[key].value, key);
    }
}
