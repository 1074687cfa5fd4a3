/* replication/lib/replica/check/driver.c - see driver.h. */
#include "replication/lib/replica/check/driver.h"
#include "base/assert.h"
#include "base/caller_struct.h"
#include "replication/lib/replica/records/expiry.h"
#include "base/clock.h"
#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { LIMIT_BYTES_MIN = 16, FOUND_MAX = 1 << 18, OVERWRITTEN = 0xdd };

static const char *const CALL_NAMES[] = {"get",  "scan", "merge",  "remove",
                                         "save", "sync", "discard"};

/* --- Memory --- */

struct arena_block {
    struct arena_block *next;
    max_align_t bytes[];
};

void *arena_alloc(struct arena *arena, size_t bytes) {
    struct arena_block *block = calloc(1, sizeof(*block) + bytes);
    ASSERT(block != NULL);
    block->next = arena->blocks;
    arena->blocks = block;
    return block->bytes;
}

void *arena_copy(struct arena *arena, const void *bytes, size_t size) {
    void *copy = arena_alloc(arena, size);
    return size > 0 ? memcpy(copy, bytes, size) : copy;
}

void arena_free(struct arena *arena) {
    while (arena->blocks != NULL) {
        struct arena_block *block = arena->blocks;
        arena->blocks = block->next;
        free(block);
    }
}

void *driver_alloc(struct driver *driver, size_t bytes) {
    pthread_mutex_lock(&driver->lock);
    void *block = arena_alloc(&driver->arena, bytes);
    pthread_mutex_unlock(&driver->lock);
    return block;
}

static struct henge_record record_copy(struct arena *arena, struct henge_record record) {
    record.key = arena_copy(arena, record.key, record.key_bytes);
    record.value = arena_copy(arena, record.value, record.value_bytes);
    return record;
}

/* --- Temporary directories --- */

bool directory_create(char path_out[PATH_MAX], const char *parent) {
    (void)snprintf(path_out, PATH_MAX, "%s/henge-storage-XXXXXX", parent);
    if (mkdtemp(path_out) == NULL) {
        path_out[0] = '\0';
    }
    return path_out[0] != '\0';
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *walk) {
    (void)status, (void)type, (void)walk;
    (void)remove(path);
    return 0;
}

void directory_remove(const char *path) {
    if (path[0] != '\0') {
        (void)nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    }
}

/* --- Opening and closing --- */

static void report_on_stderr(void *context, const char *rule, const char *problem) {
    (void)context;
    if (problem != NULL) {
        (void)fprintf(stderr, "violated: %s: %s\n", rule, problem);
    }
}

const char *check_options_read(const struct henge_storage_check *given,
                               struct henge_storage_check *check) {
    const char *temporary = getenv("TMPDIR");
    *check = (struct henge_storage_check){.size_bytes = sizeof(*check)};
    const bool is_known = caller_struct_read(
        check, sizeof(*check), CALLER_STRUCT_FIRST_BYTES(struct henge_storage_check, timeout_ms),
        given);
    if (check->directory == NULL) {
        check->directory = temporary != NULL && temporary[0] != '\0' ? temporary : "/tmp";
    }
    check->report = check->report != NULL ? check->report : report_on_stderr;
    check->key_bytes_max = check->key_bytes_max != 0 ? check->key_bytes_max : 64 << 10;
    check->value_bytes_max = check->value_bytes_max != 0 ? check->value_bytes_max : 1 << 20;
    check->timeout_ms = check->timeout_ms != 0 ? check->timeout_ms : 30000;
    if (!is_known) {
        return CALLER_STRUCT_UNKNOWN("henge_storage_check");
    }
    if (check->open == NULL || check->close == NULL) {
        return "the `open` and `close` hooks are required";
    }
    return check->key_bytes_max < LIMIT_BYTES_MIN || check->value_bytes_max < LIMIT_BYTES_MIN
               ? "key_bytes_max and value_bytes_max must be at least 16"
               : NULL;
}

void driver_fail(struct driver *driver, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    pthread_mutex_lock(&driver->lock);
    if (!driver->has_failed) {
        (void)vsnprintf(driver->problem, sizeof(driver->problem), format, arguments);
        driver->has_failed = true;
    }
    pthread_mutex_unlock(&driver->lock);
    va_end(arguments);
}

void driver_init(struct driver *driver, const struct henge_storage_check *check) {
    *driver = (struct driver){.check = check};
    pthread_mutex_init(&driver->lock, NULL);
    pthread_cond_init(&driver->completed, NULL);
    if (!directory_create(driver->directory, check->directory)) {
        driver_fail(driver, "cannot create a directory in %s: %s", check->directory,
                    strerror(errno));
    }
}

void driver_open(struct driver *driver) {
    struct henge_storage *storage = &driver->storage;
    if (driver->has_failed) {
        return;
    }
    *storage = (struct henge_storage){.size_bytes = sizeof(*storage)};
    const enum henge_status status =
        driver->check->open(driver->check->context, driver->directory, storage);
    driver->is_open = status == HENGE_OK;
    if (status != HENGE_OK) {
        driver_fail(driver, "the `open` hook failed: %s", henge_status_text(status));
    } else if (!caller_struct_has_size(storage,
                                       CALLER_STRUCT_FIRST_BYTES(struct henge_storage, sync)) ||
               storage->get == NULL || storage->scan == NULL || storage->merge == NULL ||
               storage->remove == NULL || storage->save == NULL || storage->sync == NULL) {
        driver_fail(driver, "the `open` hook must set size_bytes and all six callbacks");
    }
    if (storage->size_bytes < CALLER_STRUCT_FIRST_BYTES(struct henge_storage, discard)) {
        storage->discard = NULL;
    }
    if (storage->size_bytes < CALLER_STRUCT_FIRST_BYTES(struct henge_storage, scan_group)) {
        storage->scan_group = NULL;
    }
    if (storage->size_bytes <= offsetof(struct henge_storage, allows_expiry)) {
        storage->allows_expiry = false;
    }
}

void driver_close(struct driver *driver, void (*hook)(void *engine)) {
    if (driver->is_open) {
        hook(driver->storage.context);
        driver->is_open = false;
    }
}

void driver_destroy(struct driver *driver) {
    driver_close(driver, driver->check->close);
    directory_remove(driver->directory);
    arena_free(&driver->arena);
    pthread_cond_destroy(&driver->completed);
    pthread_mutex_destroy(&driver->lock);
}

/* --- The engine's side; any thread --- */

static const char *yield_problem(const struct driver_call *call,
                                 const struct henge_record *record) {
    const struct call_arguments *arguments = &call->arguments;
    const struct henge_storage_check *check = call->driver->check;
    if (call->is_done) {
        return "a record after henge_storage_done";
    }
    if (arguments->kind != CALL_GET && arguments->kind != CALL_SCAN) {
        return "a record; only get and scan may do that";
    }
    if (record->key_bytes > check->key_bytes_max ||
        record->value_bytes > (size_t)check->value_bytes_max +
                                  (call->driver->storage.allows_expiry ? EXPIRY_BYTES : 0)) {
        return "a key or value that is longer than any that was stored";
    }
    if (arguments->kind == CALL_GET) {
        return call->found_count > 0                       ? "more than one record"
               : !has_same_key(record, arguments->records) ? "the record of another key"
                                                           : NULL;
    }
    if (call->found_count == FOUND_MAX) {
        return "more records than were stored";
    }
    return arguments->stop_after != 0 && call->found_count == arguments->stop_after
               ? "another record after henge_storage_yield had returned false"
               : NULL;
}

static bool call_yield(void *opaque, const struct henge_record *record) {
    struct driver_call *call = opaque;
    struct driver *driver = call->driver;
    const char *problem = yield_problem(call, record);
    if (problem != NULL) {
        driver_fail(driver, "a %s yielded %s", CALL_NAMES[call->arguments.kind], problem);
        return false;
    }
    struct henge_record kept = *record;
    kept.is_newest = false; /* the simulation merges it again */
    kept.value_bytes = call->arguments.kind == CALL_GET || call->arguments.range.needs_values
                           ? record->value_bytes
                           : 0;
    pthread_mutex_lock(&driver->lock);
    if (call->found_count == call->found_capacity) {
        call->found_capacity = 2 * call->found_capacity + 1;
        struct henge_record *found =
            arena_alloc(&driver->arena, call->found_capacity * sizeof(*found));
        for (size_t i = 0; i < call->found_count; i++) {
            found[i] = call->found[i];
        }
        call->found = found;
    }
    call->found[call->found_count++] = record_copy(&driver->arena, kept);
    pthread_mutex_unlock(&driver->lock);
    return call->arguments.kind == CALL_SCAN && call->found_count != call->arguments.stop_after;
}

static void overwrite(struct call_arguments *arguments) {
    for (size_t i = 0; i < arguments->count; i++) {
        struct henge_record *record = (struct henge_record *)&arguments->records[i];
        memset((void *)record->key, OVERWRITTEN, record->key_bytes);
        memset((void *)record->value, OVERWRITTEN, record->value_bytes);
        memset(&record->version, OVERWRITTEN, sizeof(record->version));
    }
    memset(&arguments->state, OVERWRITTEN, sizeof(arguments->state));
}

static void call_done(void *opaque, enum henge_status status) {
    struct driver_call *call = opaque;
    struct driver *driver = call->driver;
    const char *name = CALL_NAMES[call->arguments.kind];
    if (call->is_done) {
        driver_fail(driver, "a %s was completed twice; expected once", name);
    } else if (status != HENGE_OK) {
        driver_fail(driver, "a %s was completed with \"%s\"; expected HENGE_OK", name,
                    henge_status_text(status));
    }
    if (driver->overwrites_arguments) {
        overwrite(&call->arguments);
    }
    pthread_mutex_lock(&driver->lock);
    call->is_done = true;
    pthread_cond_signal(&driver->completed);
    pthread_mutex_unlock(&driver->lock);
}

static void call_damaged(void *opaque, uint64_t first, uint64_t last) {
    const struct driver_call *call = opaque;
    driver_fail(call->driver,
                "a %s reported damage in %" PRIx64 "..%" PRIx64 ", but nothing was damaged",
                CALL_NAMES[call->arguments.kind], first, last);
}

/* --- Calling --- */

static void dispatch(const struct henge_storage *storage, struct henge_storage_call *call,
                     const struct call_arguments *arguments) {
    switch (arguments->kind) {
    case CALL_GET:
        storage->get(storage->context, call, arguments->records);
        break;
    case CALL_SCAN:
        if (arguments->range.size_bytes != 0) {
            storage->scan_group(storage->context, call, &arguments->range);
        } else {
            storage->scan(storage->context, call, arguments->first, arguments->last);
        }
        break;
    case CALL_MERGE:
        storage->merge(storage->context, call, arguments->records, arguments->count);
        break;
    case CALL_REMOVE:
        storage->remove(storage->context, call, arguments->records, arguments->count);
        break;
    case CALL_SAVE:
        storage->save(storage->context, call, &arguments->state);
        break;
    case CALL_SYNC:
        storage->sync(storage->context, call);
        break;
    case CALL_DISCARD:
        storage->discard(storage->context, call, arguments->first, arguments->last);
        break;
    }
}

struct driver_call *driver_begin(struct driver *driver, struct call_arguments arguments) {
    static const struct call_handler handler = {
        .yield = call_yield, .done = call_done, .damaged = call_damaged};
    pthread_mutex_lock(&driver->lock);
    struct driver_call *call = arena_alloc(&driver->arena, sizeof(*call));
    struct henge_record *records = arena_alloc(&driver->arena, arguments.count * sizeof(*records));
    for (size_t i = 0; i < arguments.count; i++) {
        struct henge_record record = arguments.records[i];
        if (arguments.kind != CALL_MERGE) {
            record.value_bytes = 0;
            record.is_deleted = false;
        }
        if (arguments.kind == CALL_GET) {
            record.version = (struct henge_record_version){0};
        }
        records[i] = record_copy(&driver->arena, record);
    }
    pthread_mutex_unlock(&driver->lock);
    arguments.records = records;
    *call = (struct driver_call){.handler = &handler, .driver = driver, .arguments = arguments};
    if (driver->has_failed) {
        call->is_done = true;
    } else {
        dispatch(&driver->storage, (void *)call, &call->arguments);
    }
    return call;
}

static void sleep_unless_done(struct driver_call *call, uint64_t ns) {
    struct driver *driver = call->driver;
    const uint64_t until_ns = clock_monotonic_ns() + ns;
    const struct timespec until = {(time_t)(until_ns / NS_PER_S), (long)(until_ns % NS_PER_S)};
    pthread_mutex_lock(&driver->lock);
    if (!call->is_done) {
        pthread_cond_clockwait(&driver->completed, &driver->lock, CLOCK_MONOTONIC, &until);
    }
    pthread_mutex_unlock(&driver->lock);
}

const struct driver_call *driver_wait(struct driver_call *call) {
    enum { POLLS_PER_SLEEP = 16 };
    static const struct driver_call failed;
    struct driver *driver = call->driver;
    const struct henge_storage_check *check = driver->check;
    const uint64_t deadline_ns = clock_monotonic_ns() + check->timeout_ms * NS_PER_MS;
    for (unsigned polls = 1; !call->is_done && !driver->has_timed_out; polls++) {
        if (check->poll != NULL) {
            check->poll(driver->storage.context);
        }
        if (check->poll == NULL || polls % POLLS_PER_SLEEP == 0) {
            sleep_unless_done(call, check->poll != NULL ? 100 * NS_PER_US : 100 * NS_PER_MS);
        }
        if (!call->is_done && clock_monotonic_ns() > deadline_ns) {
            driver->has_timed_out = true;
            driver_fail(driver, "a %s was not completed within %u ms; expected henge_storage_done",
                        CALL_NAMES[call->arguments.kind], check->timeout_ms);
        }
    }
    return driver->has_failed ? &failed : call;
}

const struct henge_record *driver_get(struct driver *driver, const struct henge_record *key) {
    return driver_run(driver, (struct call_arguments){.kind = CALL_GET, .records = key, .count = 1})
        ->found;
}
