/* replication/tests/oracle/data/replica/scans.c - see scans.h. */
#include "replication/tests/oracle/data/replica/scans.h"
#include "henge/scan.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/records.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include <string.h>

/* A random scan spans at most so many keys, each of which gets an operation for each page. */
enum { SPANNED_KEYS_MAX = 24, PAUSE_MS_MAX = 3000, LATE_MS = 1000, PATIENCE_MS = 120000 };

static struct {
    bool is_running, is_one_page;
    struct henge_scan scan; /* the next page; its bounds point to the following */
    struct key_bytes from, until;
    uint64_t due_ms;
    enum henge_status last_status;

    /* The page in flight. */
    struct member *member; /* NULL: there is none */
    uint32_t shard;
    uint64_t deadline_ms;
    uint32_t count;
    struct client_operation *reads[KEYS_MAX]; /* in the order of the scan */
} scanner;

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCANS, limit);
}

static uint64_t last_hash(const struct henge_scan *scan) {
    return scan->kind == HENGE_SCAN_GROUP ? scan->hash : scan->until_hash - 1;
}

static bool is_within(const struct henge_scan *scan, uint32_t key) {
    const struct key_bytes bytes = {world.seed, key};
    const struct henge_group_range range = {.from = scan->from,
                                            .from_bytes = scan->from_bytes,
                                            .until = scan->until,
                                            .until_bytes = scan->until_bytes};
    const uint64_t hash = world.keys[key].hash;
    return hash == scan->hash ? henge_group_range_has(&range, &bytes, sizeof(bytes))
                              : hash > scan->hash && hash <= last_hash(scan);
}

/* --- Pages --- */

static uint32_t seen_in(const struct henge_entry *entry, uint32_t key) {
    if (entry->hash != world.keys[key].hash ||
        (entry->value != NULL) != scanner.scan.wants_values) {
        fail(FAILURE_API, "a page has key %u with a wrong hash, or with or without a value", key);
    }
    if (!scanner.scan.wants_values) {
        return SEEN_PRESENT;
    }
    const uint32_t value = value_decode(key, entry->value, entry->value_bytes);
    if (value != 0) {
        storage_expose(key, value);
    }
    return value;
}

static void take_entries(const struct henge_page *page) {
    size_t taken = 0;
    for (uint32_t i = 0; i < scanner.count; i++) {
        const uint32_t key = scanner.reads[i]->key;
        if (page->next != NULL && is_within(page->next, key)) {
            break;
        }
        const struct henge_entry *entry = taken < page->count ? &page->entries[taken] : NULL;
        const bool is_present = entry != NULL && key_decode(entry->key, entry->key_bytes) == key;
        operations_end(scanner.reads[i], HENGE_DONE, is_present ? seen_in(entry, key) : 0);
        taken += is_present;
        if (key == tracing.key) {
            trace(scanner.member, "operation %u, a page, saw value %d", scanner.reads[i]->id,
                  (int)scanner.reads[i]->seen);
        }
    }
    if (taken != page->count) {
        fail(FAILURE_HISTORY, "a page repeats a key, or has one out of order or out of bounds");
    }
}

static void take_cursor(const struct henge_scan *next) {
    for (uint32_t key = 0; key < model.keys; key++) {
        if (is_within(next, key) && !is_within(&scanner.scan, key)) {
            fail(FAILURE_HISTORY, "a cursor has gone back to key %u", key);
        }
    }
    require(next->from_bytes <= sizeof(scanner.from) &&
                    next->until_bytes <= sizeof(scanner.until) &&
                    (next->from_bytes == 0 || !next->keeps_groups_whole)
                ? HENGE_OK
                : HENGE_INVALID,
            "a cursor");
    scanner.scan = *next;
    scanner.scan.from =
        memcpy(&scanner.from, next->from_bytes > 0 ? next->from : "", next->from_bytes);
    scanner.scan.until =
        memcpy(&scanner.until, next->until_bytes > 0 ? next->until : "", next->until_bytes);
}

static bool may_be_unsupported(void) {
    return scanner.scan.kind == HENGE_SCAN_GROUP && shape.without_groups != 0;
}

static void listed(void *context, const struct henge_page *page) {
    if (scanner.member != context) {
        fail(FAILURE_OUTCOME, "a page completes twice");
        return;
    }
    tally("pages", henge_status_text(page->status));
    if ((page->status == HENGE_UNSUPPORTED && !may_be_unsupported()) ||
        (page->status != HENGE_OK && (page->count > 0 || page->next == NULL)) ||
        (page->count > scanner.scan.keys_max && !scanner.scan.keeps_groups_whole)) {
        fail(FAILURE_API, "a page has %zu keys and the status \"%s\"", page->count,
             henge_status_text(page->status));
    }
    take_entries(page);
    scanner.last_status = page->status;
    scanner.member = NULL;
    scanner.is_running =
        page->next != NULL && !scanner.is_one_page && page->status != HENGE_UNSUPPORTED;
    scanner.due_ms = world.now_ms + roll(scanner.is_running ? 100 : PAUSE_MS_MAX);
    if (page->next != NULL) {
        take_cursor(page->next);
    }
}

/* A read counts as not executed until its page covers it. It is in no order with other reads. */
static void begin_reads(void) {
    const struct henge_scan *scan = &scanner.scan;
    uint32_t count;
    const uint32_t *keys = keys_in(scan->hash, last_hash(scan), &count);
    scanner.count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t key = keys[scan->is_reverse ? count - 1 - i : i];
        if (is_within(scan, key)) {
            struct client_operation *read =
                operations_begin(key, scan->wants_values ? ACTION_GET : ACTION_EXISTS);
            read->member = scanner.member->index;
            read->shard = SHARDS_MAX + read->id;
            operations_end(read, HENGE_NOT_EXECUTED, SEEN_ANYTHING);
            scanner.reads[scanner.count++] = read;
        }
    }
}

static void request_page(struct member *member, uint32_t shard) {
    if (!process_is_polling(member, shard)) {
        return;
    }
    scanner.scan.size_bytes = sizeof(scanner.scan);
    scanner.scan.done = listed;
    scanner.scan.context = member;
    const enum henge_status status = henge_shard_scan(process_enter(member, shard), &scanner.scan);
    if (status != HENGE_STOPPED) {
        require(status, "henge_shard_scan");
        scanner.member = member;
        scanner.shard = shard;
        scanner.deadline_ms = world.now_ms + scanner.scan.timeout_ms + LATE_MS;
        begin_reads();
    }
}

/* --- Scans --- */

static void choose_bound(struct key_bytes *bytes, const void **bound, size_t *size) {
    *bytes = (struct key_bytes){world.seed, roll(model.keys)};
    *bound = bytes;
    *size = roll(2) == 0 ? sizeof(*bytes) - roll(8) : 0;
}

static void begin_random_scan(void) {
    struct henge_scan *scan = &scanner.scan;
    uint32_t count;
    const uint32_t *keys = keys_in(0, UINT64_MAX, &count);
    const uint32_t first = roll(count), end = first + 1 + roll(SPANNED_KEYS_MAX);
    *scan = (struct henge_scan){.hash = world.keys[keys[first]].hash};
    scan->wants_values = roll(2) == 0;
    scan->keys_max = 1U << roll(6);
    scan->timeout_ms = 250U << roll(5);
    if (roll(shape.group_keys > 1 ? 2 : 8) == 0) {
        scan->kind = HENGE_SCAN_GROUP;
        scan->is_reverse = roll(2) == 0;
        choose_bound(&scanner.from, &scan->from, &scan->from_bytes);
        choose_bound(&scanner.until, &scan->until, &scan->until_bytes);
    } else {
        scan->hash = first > 0 ? scan->hash : 0;
        scan->until_hash = end < count ? world.keys[keys[end]].hash + 1 : 0;
        scan->keeps_groups_whole = roll(3) == 0;
    }
    scanner.is_running = true;
    scanner.is_one_page = false;
}

void scans_tick(void) {
    if (scanner.member != NULL) {
        if (!process_is_polling(scanner.member, scanner.shard)) {
            scanner.deadline_ms += TICK_MS;
        } else if (world.now_ms > scanner.deadline_ms) {
            fail(FAILURE_OUTCOME, "a page has outlasted its timeout");
        }
    } else if (world.now_ms >= scanner.due_ms && (scanner.is_running || world.takes_writes) &&
               shape.has_scans) {
        struct member *member = &world.members[roll(world.stores_used)];
        if (!scanner.is_running) {
            begin_random_scan();
        }
        request_page(member, roll(process_shards(member)));
    }
}

void scans_read(struct member *member, uint32_t key, uint32_t timeout_ms) {
    require(scanner.member == NULL ? HENGE_OK : HENGE_BUSY, "a directed scan");
    scanner.scan = (struct henge_scan){.hash = world.keys[key].hash,
                                       .until_hash = world.keys[key].hash + 1,
                                       .keys_max = 1,
                                       .timeout_ms = timeout_ms};
    scanner.is_one_page = true;
    request_page(member, 0);
}

const struct client_operation *scans_read_group(struct member *member, uint32_t key) {
    scanner.scan = (struct henge_scan){.kind = HENGE_SCAN_GROUP,
                                       .hash = world.keys[key].hash,
                                       .wants_values = true,
                                       .keys_max = 1,
                                       .timeout_ms = DEFAULT_TIMEOUT_MS};
    scanner.is_one_page = true;
    request_page(member, 0);
    require(scanner.member != NULL ? HENGE_OK : HENGE_STOPPED, "a directed scan");
    return scanner.reads[0];
}

bool scans_are_waiting(void) {
    return scanner.member != NULL;
}

enum henge_status scans_last_status(void) {
    return scanner.last_status;
}

/* The timeout of a random scan may be shorter than the round trips that a page needs. */
static void finish_scan(void) {
    for (uint32_t ms = 0; (scanner.is_running || scanner.member != NULL) && failures == 0;
         ms += TICK_MS) {
        if (ms >= PATIENCE_MS) {
            fail(FAILURE_STUCK, "a scan of a healthy cluster does not end");
        }
        scanner.scan.timeout_ms = DEFAULT_TIMEOUT_MS;
        world_run_ticks(1);
    }
}

void scans_check_all(void) {
    finish_scan();
    scanner.scan = (struct henge_scan){
        .wants_values = true, .keys_max = HENGE_PAGE_KEYS_MAX, .timeout_ms = DEFAULT_TIMEOUT_MS};
    scanner.is_running = shape.has_scans;
    scanner.is_one_page = false;
    scanner.due_ms = 0;
    finish_scan();
}

void scans_abandon(const struct member *member) {
    if (scanner.member == member) {
        if (process_of(member)->has_stopped) {
            fail(FAILURE_OUTCOME, "a page never completes");
        }
        scanner.member = NULL;
    }
}
