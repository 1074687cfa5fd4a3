/* replication/lib/replica/check/driver.h - opens an engine under test, calls it and waits for the
 * results.
 *
 * One thread uses a driver, and the engine may complete calls on any. The first problem is kept,
 * and later calls do nothing, so a caller need not check each step. A call stays allocated until
 * the driver is destroyed, which makes a second completion detectable. */
#ifndef REPLICATION_LIB_REPLICA_CHECK_DRIVER_H
#define REPLICATION_LIB_REPLICA_CHECK_DRIVER_H

#include "henge/storage_check.h"
#include "replication/lib/replica/storage/call_handler.h"
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

enum { PROBLEM_BYTES = 512 };

/* Zeroed memory that is freed in one call. A failed allocation aborts. */
struct arena {
    struct arena_block *blocks;
};

void *arena_alloc(struct arena *arena, size_t bytes);
void *arena_copy(struct arena *arena, const void *bytes, size_t size);
void arena_free(struct arena *arena);

static inline bool bytes_equal(const void *one, size_t one_bytes, const void *other,
                               size_t other_bytes) {
    return one_bytes == other_bytes && (one_bytes == 0 || memcmp(one, other, one_bytes) == 0);
}

static inline bool has_same_key(const struct henge_record *one, const struct henge_record *other) {
    return bytes_equal(one->key, one->key_bytes, other->key, other->key_bytes);
}

enum call_kind { CALL_GET, CALL_SCAN, CALL_MERGE, CALL_REMOVE, CALL_SAVE, CALL_SYNC, CALL_DISCARD };

struct call_arguments {
    enum call_kind kind;
    const struct henge_record *records; /* a get has one */
    size_t count;
    uint64_t first, last;
    struct henge_group_range range; /* if its size_bytes is set, the scan is a scan_group */
    size_t stop_after;              /* a scan is stopped at this many records; 0: never */
    struct henge_storage_state state;
};

struct driver_call {
    const struct call_handler *handler; /* must be first */
    struct driver *driver;
    struct call_arguments arguments; /* a deep copy */
    struct henge_record *found;
    size_t found_count, found_capacity;
    atomic_bool is_done;
};

struct driver {
    const struct henge_storage_check *check;
    struct henge_storage storage;
    char directory[PATH_MAX];
    bool is_open, has_timed_out;
    bool overwrites_arguments; /* as soon as their call completes */

    pthread_mutex_t lock; /* guards the following, and the calls' results */
    pthread_cond_t completed;
    struct arena arena;
    atomic_bool has_failed;
    char problem[PROBLEM_BYTES]; /* constant once has_failed is set */
};

/* Fills in the defaults. Returns what is wrong with the options, or NULL. */
const char *check_options_read(const struct henge_storage_check *given,
                               struct henge_storage_check *check_out);

/* Creates an empty directory in `parent`. After a failure, the path is empty and errno is set. */
bool directory_create(char path_out[PATH_MAX], const char *parent);
/* Removes such a directory with its contents. */
void directory_remove(const char *path);

/* Creates an empty directory, in which driver_open opens the storage. */
void driver_init(struct driver *driver, const struct henge_storage_check *check);
void driver_open(struct driver *driver);
/* `hook` is the check's `close` or `crash`. */
void driver_close(struct driver *driver, void (*hook)(void *engine));
/* Closes the storage and removes its directory. The problem stays readable. */
void driver_destroy(struct driver *driver);

__attribute__((format(printf, 2, 3))) void driver_fail(struct driver *driver, const char *format,
                                                       ...);
void *driver_alloc(struct driver *driver, size_t bytes);

struct driver_call *driver_begin(struct driver *driver, struct call_arguments arguments);
/* Returns its argument, which has no records if anything has failed. */
const struct driver_call *driver_wait(struct driver_call *call);

static inline const struct driver_call *driver_run(struct driver *driver,
                                                   struct call_arguments arguments) {
    return driver_wait(driver_begin(driver, arguments));
}

static inline void driver_write(struct driver *driver, enum call_kind kind,
                                const struct henge_record *records, size_t count) {
    driver_run(driver, (struct call_arguments){.kind = kind, .records = records, .count = count});
}

static inline void driver_sync(struct driver *driver) {
    driver_run(driver, (struct call_arguments){.kind = CALL_SYNC});
}

/* Returns NULL if the key is absent. */
const struct henge_record *driver_get(struct driver *driver, const struct henge_record *key);

static inline void driver_reopen(struct driver *driver) {
    driver_sync(driver);
    driver_close(driver, driver->check->close);
    driver_open(driver);
}

#endif
