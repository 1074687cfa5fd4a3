/* replication/lib/replica/check/disk.c - see disk.h. */
#include "replication/lib/replica/check/disk.h"

struct delayed_call {
    struct delayed_call *next;
    struct henge_storage_call *call;
    struct call_arguments arguments;
    uint64_t due_ms;
};

struct undo {
    struct undo *next;
    struct henge_record before; /* only the key is set, unless it existed */
    bool existed;
};

/* --- The shard's side --- */

static void delay(struct disk *disk, struct henge_storage_call *call,
                  struct call_arguments arguments) {
    struct world *world = disk->world;
    const uint32_t usual_ms = arguments.kind == CALL_SYNC ? 6 * TICK_MS : 2 * TICK_MS;
    const uint32_t ms = world_draw(world, world_draw(world, 50) == 0 ? 400 : usual_ms);
    struct delayed_call *delayed = arena_alloc(&world->arena, sizeof(*delayed));
    *delayed = (struct delayed_call){disk->calls, call, arguments, world->now_ms + ms};
    disk->calls = delayed;
}

static void get(void *disk, struct henge_storage_call *call, const struct henge_record *key) {
    delay(disk, call, (struct call_arguments){.kind = CALL_GET, .records = key, .count = 1});
}

static void scan(void *disk, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    delay(disk, call, (struct call_arguments){.kind = CALL_SCAN, .first = first, .last = last});
}

static void scan_group(void *disk, struct henge_storage_call *call,
                       const struct henge_group_range *range) {
    delay(disk, call, (struct call_arguments){.kind = CALL_SCAN, .range = *range});
}

static void merge(void *disk, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    delay(disk, call,
          (struct call_arguments){.kind = CALL_MERGE, .records = records, .count = count});
}

static void erase(void *disk, struct henge_storage_call *call, const struct henge_record *records,
                  size_t count) {
    delay(disk, call,
          (struct call_arguments){.kind = CALL_REMOVE, .records = records, .count = count});
}

static void save(void *disk, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    delay(disk, call, (struct call_arguments){.kind = CALL_SAVE, .state = *state});
}

static void flush(void *disk, struct henge_storage_call *call) {
    delay(disk, call, (struct call_arguments){.kind = CALL_SYNC});
}

/* --- The engine's side --- */

static void forward_problem(struct disk *disk) {
    if (disk->driver.has_failed) {
        world_fail(disk->world, "%s", disk->driver.problem);
    }
}

struct henge_storage disk_open(struct disk *disk) {
    disk->driver.overwrites_arguments = true;
    driver_open(&disk->driver);
    forward_problem(disk);
    disk->state = disk->synced_state = disk->driver.storage.state;
    disk->world->allows_expiry = disk->driver.storage.allows_expiry;
    return (struct henge_storage){.size_bytes = sizeof(struct henge_storage),
                                  .context = disk,
                                  .state = disk->state,
                                  .get = get,
                                  .scan = scan,
                                  .scan_group =
                                      disk->driver.storage.scan_group != NULL ? scan_group : NULL,
                                  .merge = merge,
                                  .remove = erase,
                                  .save = save,
                                  .sync = flush,
                                  .allows_expiry = disk->world->allows_expiry};
}

static void undo_log_add(struct disk *disk, const struct henge_record *key) {
    struct arena *arena = &disk->world->arena;
    const struct henge_record *found = driver_get(&disk->driver, key);
    struct undo *undo = arena_alloc(arena, sizeof(*undo));
    *undo = (struct undo){disk->undo_log, found != NULL ? *found : (struct henge_record){0},
                          found != NULL};
    undo->before.hash = key->hash;
    undo->before.key = arena_copy(arena, key->key, key->key_bytes);
    undo->before.key_bytes = key->key_bytes;
    disk->undo_log = undo;
}

static void execute(struct disk *disk, const struct delayed_call *delayed) {
    const struct call_arguments *arguments = &delayed->arguments;
    for (size_t i = 0; i < arguments->count && arguments->kind != CALL_GET; i++) {
        undo_log_add(disk, &arguments->records[i]);
    }
    const struct driver_call *result = driver_run(&disk->driver, *arguments);
    size_t yielded = 0;
    while (yielded < result->found_count &&
           henge_storage_yield(delayed->call, &result->found[yielded])) {
        yielded++;
    }
    /* An outdated record, such as one from a slow copy, must have no effect. That rarely happens on
     * its own, so inject one. */
    if (arguments->kind == CALL_MERGE && arguments->count > 0 && disk->undo_log->existed &&
        world_draw(disk->world, 8) == 0) {
        driver_write(&disk->driver, CALL_MERGE, &disk->undo_log->before, 1);
    } else if (arguments->kind == CALL_SAVE) {
        disk->state = arguments->state;
    } else if (arguments->kind == CALL_SYNC) {
        disk->synced_state = disk->state;
        disk->undo_log = NULL;
    }
    world_trace(disk->world, hash64_pair(arguments->kind, arguments->count + result->found_count));
    henge_storage_done(delayed->call, disk->driver.has_failed ? HENGE_SYSTEM : HENGE_OK);
}

void disk_run(struct disk *disk) {
    for (struct delayed_call **link = &disk->calls; *link != NULL;) {
        struct delayed_call *delayed = *link;
        if (delayed->due_ms < disk->world->now_ms + TICK_MS) {
            *link = delayed->next;
            execute(disk, delayed);
        } else {
            link = &delayed->next;
        }
    }
    forward_problem(disk);
}

/* Reverts about half of the keys, and sometimes the state, to their values at the last sync. */
static void undo_some(struct disk *disk) {
    struct driver *driver = &disk->driver;
    const uint64_t salt = random_u64(&disk->world->random);
    for (const struct undo *undo = disk->undo_log; undo != NULL; undo = undo->next) {
        if (hash64_pair(undo->before.hash, salt) % 2 == 0) {
            struct henge_record key = undo->before;
            key.version = (struct henge_record_version){UINT64_MAX, UINT64_MAX};
            driver_write(driver, CALL_REMOVE, &key, 1);
            if (undo->existed) {
                driver_write(driver, CALL_MERGE, &undo->before, 1);
            }
        }
    }
    if (salt % 2 == 0 && memcmp(&disk->state, &disk->synced_state, sizeof(disk->state)) != 0) {
        driver_run(driver, (struct call_arguments){.kind = CALL_SAVE, .state = disk->synced_state});
    }
    driver_sync(driver);
}

void disk_crash(struct disk *disk) {
    const struct henge_storage_check *check = disk->driver.check;
    if (check->crash == NULL) {
        undo_some(disk);
    }
    driver_close(&disk->driver, check->crash != NULL ? check->crash : check->close);
    forward_problem(disk);
    disk->calls = NULL;
    disk->undo_log = NULL;
}
