/* replication/lib/replica/check/expect.h - builds records, and compares a storage with what it
 * should hold.
 *
 * A mismatch becomes the driver's problem. `when` completes its message, as in "after a reopen". */
#ifndef REPLICATION_LIB_REPLICA_CHECK_EXPECT_H
#define REPLICATION_LIB_REPLICA_CHECK_EXPECT_H

#include "replication/lib/replica/check/driver.h"

#define TOP_BIT (UINT64_C(1) << 63)

enum { SHOWN_BYTES = 12 };

struct bytes_text {
    char chars[4 * SHOWN_BYTES + 32];
};

/* Quotes the first bytes, for a message. */
struct bytes_text bytes_text(const uint8_t *bytes, size_t size);

struct record_text {
    char chars[200];
};

/* `record` may be NULL. */
struct record_text record_text(const struct henge_record *record);

/* Returns a record whose key is a name and a number, and whose value is specific to its version. */
struct henge_record record_make(struct driver *driver, const char *name, unsigned number,
                                uint64_t hash, uint64_t counter);
/* Replaces the value with one of this size, or of the engine's limit if that is smaller. */
struct henge_record record_with_value(struct driver *driver, struct henge_record record,
                                      size_t bytes);
struct henge_record record_deleted(struct henge_record record);
/* For expect_either. */
struct henge_record record_absent(struct henge_record record);
/* `found` is the result of a get, and may be NULL. */
bool record_matches(const struct henge_record *found, const struct henge_record *expected);

void expect_record(struct driver *driver, const char *when, const struct henge_record *expected);
void expect_absent(struct driver *driver, const char *when, const struct henge_record *key);
/* Each key must have its record in `one` or in `other`, where version zero means absent, and a scan
 * must agree with the gets. The storage has no other keys. */
void expect_either(struct driver *driver, const char *when, const struct henge_record *one,
                   const struct henge_record *other, size_t count);
/* The scan must yield exactly those of the records that are in its range. */
void expect_scan(struct driver *driver, const char *when, uint64_t first, uint64_t last,
                 const struct henge_record *records, size_t count);
/* Checks that the storage holds exactly these records, with a get of each and a full scan. */
void expect_contents(struct driver *driver, const char *when, const struct henge_record *records,
                     size_t count);
/* Merges the records into an empty storage, and checks them until they have been removed again. */
void expect_stored(struct driver *driver, const struct henge_record *records, size_t count);
/* Compares the state that `open` returned. */
void expect_state(struct driver *driver, const char *when,
                  const struct henge_storage_state *expected);

#endif
