/* replication/lib/replica/check/expect.c - see expect.h. */
#include "replication/lib/replica/check/expect.h"
#include "base/assert.h"
#include "base/hash.h"
#include <inttypes.h>
#include <stdio.h>

enum { KEY_BYTES = 16 };

struct bytes_text bytes_text(const uint8_t *bytes, size_t size) {
    struct bytes_text text = {"\""};
    size_t used = 1;
    for (size_t i = 0; i < size && i < SHOWN_BYTES; i++) {
        const bool is_plain = bytes[i] >= ' ' && bytes[i] <= '~';
        used += (size_t)snprintf(text.chars + used, 5, is_plain ? "%c" : "\\x%02x", bytes[i]);
    }
    (void)snprintf(text.chars + used, sizeof(text.chars) - used,
                   size > SHOWN_BYTES ? "\"... (%zu bytes)" : "\"", size);
    return text;
}

struct record_text record_text(const struct henge_record *record) {
    struct record_text text = {"nothing"};
    if (record != NULL) {
        (void)snprintf(text.chars, sizeof(text.chars), "version %" PRIx64 ":%" PRIx64 " with %s%s",
                       record->version.high, record->version.low,
                       record->is_deleted ? "a tombstone" : "the value ",
                       record->is_deleted ? ""
                                          : bytes_text(record->value, record->value_bytes).chars);
    }
    return text;
}

/* --- Building records --- */

struct henge_record record_with_value(struct driver *driver, struct henge_record record,
                                      size_t bytes) {
    const uint64_t seed = hash64_seeded(record.key, record.key_bytes,
                                        hash64_pair(record.version.high, record.version.low));
    const size_t limit = driver->check->value_bytes_max;
    record.value_bytes = bytes < limit ? bytes : limit;
    char *value = driver_alloc(driver, record.value_bytes);
    for (size_t i = 0; i < record.value_bytes; i++) {
        value[i] = (char)('a' + ((seed >> (i % 56)) + i / 56) % 26);
    }
    record.value = value;
    return record;
}

struct henge_record record_make(struct driver *driver, const char *name, unsigned number,
                                uint64_t hash, uint64_t counter) {
    char *key = driver_alloc(driver, KEY_BYTES);
    (void)snprintf(key, KEY_BYTES, "%s%u", name, number);
    const struct henge_record record = {
        .hash = hash, .version = {TOP_BIT | 1, counter}, .key = key, .key_bytes = strlen(key)};
    return record_with_value(driver, record, 6 + counter % 5);
}

struct henge_record record_deleted(struct henge_record record) {
    record.is_deleted = true;
    record.value_bytes = 0;
    return record;
}

struct henge_record record_absent(struct henge_record record) {
    record.version = (struct henge_record_version){0};
    return record;
}

/* --- Comparing --- */

static bool has_same_header(const struct henge_record *one, const struct henge_record *other) {
    return one->version.high == other->version.high && one->version.low == other->version.low &&
           one->is_deleted == other->is_deleted;
}

bool record_matches(const struct henge_record *found, const struct henge_record *expected) {
    return found != NULL && has_same_header(found, expected) &&
           (found->is_deleted ||
            bytes_equal(found->value, found->value_bytes, expected->value, expected->value_bytes));
}

static void expect_get(struct driver *driver, const char *when, const struct henge_record *key,
                       const struct henge_record *expected) {
    ASSERT(key != NULL);
    const struct henge_record *found = driver_get(driver, key);
    if (expected != NULL ? !record_matches(found, expected) : found != NULL) {
        const struct record_text seen = record_text(found), wanted = record_text(expected);
        driver_fail(driver, "%s, a get of key %s (hash %" PRIx64 ") yielded %s; expected %s", when,
                    bytes_text(key->key, key->key_bytes).chars, key->hash, seen.chars,
                    strcmp(seen.chars, wanted.chars) != 0 ? wanted.chars
                                                          : "other bytes further on");
    }
}

void expect_record(struct driver *driver, const char *when, const struct henge_record *expected) {
    expect_get(driver, when, expected, expected);
}

void expect_absent(struct driver *driver, const char *when, const struct henge_record *key) {
    expect_get(driver, when, key, NULL);
}

/* Returns what is wrong with the scan's record at this index, or NULL. */
static const char *scan_problem(const struct driver_call *scan, size_t index,
                                const struct henge_record *records, size_t count, bool *was_seen) {
    const struct henge_record *found = &scan->found[index];
    if (found->hash < scan->arguments.first || found->hash > scan->arguments.last) {
        return "which is outside its range";
    }
    if (index > 0 && found->hash < found[-1].hash) {
        return "after a greater hash; expected ascending order of unsigned hashes";
    }
    for (size_t i = 0; i < count; i++) {
        if (records[i].hash == found->hash && has_same_key(&records[i], found)) {
            const bool is_repeated = was_seen[i];
            was_seen[i] = true;
            return is_repeated ? "twice; expected it once"
                   : has_same_header(found, &records[i])
                       ? NULL
                       : "whose version or is_deleted differs from the record that it should have";
        }
    }
    return "which the storage should not have";
}

void expect_scan(struct driver *driver, const char *when, uint64_t first, uint64_t last,
                 const struct henge_record *records, size_t count) {
    const struct driver_call *scan = driver_run(
        driver, (struct call_arguments){.kind = CALL_SCAN, .first = first, .last = last});
    bool *was_seen = driver_alloc(driver, count);
    const struct henge_record *culprit = NULL;
    const char *problem = NULL;
    for (size_t i = 0; i < scan->found_count && problem == NULL; i++) {
        culprit = &scan->found[i];
        problem = scan_problem(scan, i, records, count, was_seen);
    }
    const char *verb = problem != NULL ? "yielded" : "skipped";
    for (size_t i = 0; i < count && problem == NULL; i++) {
        if (!was_seen[i] && records[i].hash >= first && records[i].hash <= last) {
            culprit = &records[i];
            problem = "which is in its range";
        }
    }
    if (problem != NULL) {
        driver_fail(driver,
                    "%s, a scan of %" PRIx64 "..%" PRIx64 " %s key %s (hash %" PRIx64 "), %s", when,
                    first, last, verb, bytes_text(culprit->key, culprit->key_bytes).chars,
                    culprit->hash, problem);
    }
}

void expect_contents(struct driver *driver, const char *when, const struct henge_record *records,
                     size_t count) {
    for (size_t i = 0; i < count; i++) {
        expect_record(driver, when, &records[i]);
    }
    expect_scan(driver, when, 0, UINT64_MAX, records, count);
}

static const struct henge_record *unless_absent(const struct henge_record *record) {
    return (record->version.high | record->version.low) != 0 ? record : NULL;
}

void expect_either(struct driver *driver, const char *when, const struct henge_record *one,
                   const struct henge_record *other, size_t count) {
    struct henge_record *present = driver_alloc(driver, count * sizeof(*present));
    size_t present_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct henge_record *found = driver_get(driver, &one[i]);
        const struct henge_record *first = unless_absent(&one[i]);
        const struct henge_record *second = unless_absent(&other[i]);
        if (record_matches(found, &one[i]) || record_matches(found, &other[i])) {
            present[present_count++] = record_matches(found, &one[i]) ? one[i] : other[i];
        } else if (found != NULL || (first != NULL && second != NULL)) {
            driver_fail(driver, "%s, a get of key %s yielded %s; expected either %s, or %s", when,
                        bytes_text(one[i].key, one[i].key_bytes).chars, record_text(found).chars,
                        record_text(first).chars, record_text(second).chars);
        }
    }
    expect_scan(driver, when, 0, UINT64_MAX, present, present_count);
}

void expect_state(struct driver *driver, const char *when,
                  const struct henge_storage_state *expected) {
    const uint8_t *seen = (const uint8_t *)&driver->storage.state;
    const uint8_t *wanted = (const uint8_t *)expected;
    for (size_t i = 0; i < sizeof(*expected); i++) {
        if (seen[i] != wanted[i]) {
            driver_fail(driver, "%s, byte %zu of the storage's state is 0x%02x; expected 0x%02x",
                        when, i, seen[i], wanted[i]);
        }
    }
}

void expect_stored(struct driver *driver, const struct henge_record *records, size_t count) {
    driver_write(driver, CALL_MERGE, records, count);
    expect_contents(driver, "after a merge", records, count);
    driver_reopen(driver);
    expect_contents(driver, "after a reopen", records, count);
    driver_write(driver, CALL_REMOVE, records, count);
    expect_contents(driver, "after a remove", NULL, 0);
}
