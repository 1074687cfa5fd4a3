/* replication/tests/oracle/data/replica/expiry.c - see expiry.h. */
#include "replication/tests/oracle/data/replica/expiry.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/map.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/only.h"
#include "replication/tests/oracle/data/replica/clocks.h"
#include "replication/tests/oracle/data/replica/records.h"
#include "replication/tests/oracle/data/replica/renewals.h"
#include "replication/tests/oracle/data/replica/scans.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include "tests/oracle/data/tally.h"
#include <string.h>

enum { TIMERS_MAX = 1 << 14, LATEST_START_MS = 20000, LONGEST_LIFETIME_MS = 40000 };
#define UNKNOWN_MS UINT64_MAX /* some expiry time */
#define TTL_CLEARS UINT64_MAX

/* The result with the newest version of a key. */
struct latest {
    struct henge_record_version version;
    uint32_t value; /* 0 if the result did not show it */
};

static uint64_t start_ms = NEVER; /* of the writes with an expiry time */
static bool has_terms, has_old_engine, is_directed;
static uint64_t directed_ttl_ms; /* of every put, once a scenario has begun */
static uint64_t expiry_of[VALUES_MAX];
static uint64_t earliest_of[VALUES_MAX]; /* bounds on those that a lifetime has set */
static bool is_stored[VALUES_MAX];
static uint32_t timers[TIMERS_MAX], timers_count; /* stored values whose time no clock has passed */
static struct latest latest[KEYS_MAX];
static struct memory memory;
static struct map value_of_version;

static uint32_t roll(uint32_t limit) {
    return draw(DICE_EXPIRY, limit);
}

static bool is_expired(uint64_t expires_ms, uint64_t now_ms) {
    return expires_ms != 0 && now_ms > expires_ms;
}

void expiry_choose(const struct directed *directed, bool is_eligible) {
    is_directed = directed != NULL && directed_find(expiry_scenarios, directed->name) != NULL;
    is_directed |= renewals_are_selected();
    has_old_engine = only_selects("old_engine", false);
    has_terms = is_directed || has_old_engine ||
                (is_eligible &&
                 (only_selects("wrong_clock", false) || only_selects("expiry", roll(2) == 0)));
    if (has_terms) {
        tally("shapes", "expiry and versions");
        start_ms = roll(3) == 0 && !only_is_set() ? world.now_ms + roll(LATEST_START_MS) : 0;
        if (!is_directed) {
            clocks_choose();
        }
        memory_init(&memory, NULL);
        value_of_version = map_of(&memory, HENGE_MEMORY_CORE);
    }
}

void expiry_set_lifetime(uint64_t ttl_ms) {
    directed_ttl_ms = ttl_ms;
}

bool expiry_is_allowed(uint32_t member) {
    return has_terms && !(has_old_engine && member == 0);
}

/* --- Time --- */

/* Storages and clocks change before the members run, so this looks a tick ahead. */
static void fire_timers(void) {
    const uint64_t latest_ms = clocks_latest_ms() + TICK_MS;
    for (uint32_t i = timers_count; i-- > 0;) {
        const uint32_t value = timers[i];
        if (latest_ms > expiry_of[value]) {
            operations_allow_expiry(value);
            timers[i] = timers[--timers_count];
        }
    }
}

void expiry_tick(void) {
    clocks_tick();
    fire_timers();
}

/* A value has one expiry time, on all copies and in all results. */
static void observe(uint32_t value, uint64_t expires_ms) {
    ASSERT(value < VALUES_MAX);
    if (expiry_of[value] == UNKNOWN_MS && expires_ms != 0) {
        expiry_of[value] = expires_ms;
    } else if (expiry_of[value] != expires_ms) {
        fail(FAILURE_HISTORY, "value %u of key %u has a wrong expiry time", value,
             values_writer(value)->key);
    }
    if (expires_ms != 0 && expires_ms < earliest_of[value]) {
        fail(FAILURE_HISTORY, "the lifetime of value %u began on a clock that is behind", value);
    }
}

/* --- Operations --- */

static void make_conditional(struct client_operation *operation) {
    const struct latest *known = &latest[operation->key];
    const bool expects_absence = known->value == 0 || roll(6) == 0;
    operation->terms.is_conditional = true;
    operation->terms.if_version =
        expects_absence ? (struct henge_record_version){0} : known->version;
    operation->seen = expects_absence ? 0 : known->value;
    operation->action = operation->action == ACTION_PUT ? ACTION_APPEND : ACTION_TAKE;
}

const struct henge_terms *expiry_terms(struct client_operation *operation) {
    const enum action action = operation->action;
    if (!has_terms || (is_directed ? directed_ttl_ms == 0 : roll(4) == 0)) {
        return NULL;
    }
    operation->terms =
        (struct henge_terms){.size_bytes = sizeof(operation->terms), .info_out = &operation->info};
    operation->floor = latest[operation->key].version;
    if ((action == ACTION_PUT || action == ACTION_DELETE) && !is_directed && roll(3) == 0) {
        make_conditional(operation);
    }
    const bool expires = is_directed || (world.now_ms >= start_ms && roll(3) == 0);
    /* Only a lifetime that exceeds the tolerance for a wrong clock can end too early. */
    const uint32_t unit_ms = clocks_have_outlier() ? 400 : 50;
    const uint64_t ttl_ms = is_directed ? directed_ttl_ms
                            : expires   ? 1 + roll(unit_ms << roll(7))
                                        : 0;
    if (action == ACTION_PUT) {
        const uint32_t value = values_make(operation, operation->seen);
        ASSERT(value < VALUES_MAX);
        operation->terms.ttl_ms = ttl_ms;
        expiry_of[value] = expires ? UNKNOWN_MS : 0;
        earliest_of[value] = clocks_earliest_ms() + ttl_ms;
    } else {
        operation->ttl_ms = !expires && roll(2) == 0 ? TTL_CLEARS : ttl_ms;
    }
    return &operation->terms;
}

static bool sets_lifetime(const struct client_operation *operation) {
    return operation->terms.ttl_ms != 0 ||
           (operation->ttl_ms != 0 && operation->ttl_ms != TTL_CLEARS);
}

void expiry_update(const struct client_operation *operation, struct henge_update *update,
                   uint32_t value) {
    if (!has_terms) {
        return;
    }
    const struct henge_key_info info = henge_update_info(update);
    if (!henge_record_version_is_newer(henge_update_next_version(update), info.version) ||
        is_expired(info.expires_ms, info.now_ms)) {
        fail(FAILURE_API, "operation %u sees an expired value, or a wrong version", operation->id);
    }
    ASSERT(value < VALUES_MAX);
    /* A disputed time may hide the expiry time that the key keeps. */
    const uint64_t kept_ms = info.expires_ms == info.now_ms ? UNKNOWN_MS : info.expires_ms;
    expiry_of[value] = operation->ttl_ms == 0            ? kept_ms
                       : operation->ttl_ms == TTL_CLEARS ? 0
                                                         : info.now_ms + operation->ttl_ms;
    if (operation->ttl_ms != 0) {
        henge_update_expire(update, expiry_of[value]);
    }
    /* henge may yet reject or repeat the update, so this is checked once the value is stored. */
    earliest_of[value] = sets_lifetime(operation) ? clocks_earliest_ms() + operation->ttl_ms : 0;
}

bool expiry_excuses(const struct client_operation *operation, enum henge_status status) {
    return (status == HENGE_STALE && operation->terms.is_conditional) ||
           (status == HENGE_UNSUPPORTED && has_old_engine);
}

static void check_version(const struct client_operation *operation, uint32_t value, bool is_new) {
    const struct henge_record_version version = operation->info.version;
    const uint64_t id = hash64_pair(hash64_pair(version.high, version.low), operation->key);
    const uint32_t *known = map_find(&value_of_version, id);
    if (is_new ? !henge_record_version_is_newer(version, operation->floor)
               : henge_record_version_is_newer(operation->floor, version)) {
        fail(FAILURE_HISTORY, "operation %u returns an outdated version", operation->id);
    }
    if (value != 0 && known != NULL && *known != value) {
        fail(FAILURE_HISTORY, "values %u and %u have the same version", *known, value);
    } else if (value != 0) {
        require(map_set(&value_of_version, id, value) ? HENGE_OK : HENGE_NO_MEMORY, "map_set");
    }
    if (henge_record_version_is_newer(version, latest[operation->key].version)) {
        latest[operation->key] = (struct latest){version, value};
    }
}

void expiry_check_result(struct client_operation *operation, enum henge_status status) {
    const struct henge_key_info *info = &operation->info;
    const struct henge_terms *terms = &operation->terms;
    if (terms->size_bytes == 0 || (status != HENGE_OK && status != HENGE_STALE)) {
        return;
    }
    const uint32_t left = status == HENGE_OK ? operations_effect(operation) : VALUE_ANY;
    const uint32_t value = left == VALUE_UNCHANGED ? operation->seen : left;
    const bool is_absent = (info->version.high | info->version.low) == 0;
    const bool is_known = values_writer(value) != NULL;
    const bool is_needless = status == HENGE_STALE &&
                             info->version.high == terms->if_version.high &&
                             info->version.low == terms->if_version.low;
    if (is_needless || is_expired(info->expires_ms, info->now_ms) ||
        (status == HENGE_OK && (value == VALUE_ABSENT) != is_absent) ||
        (status == HENGE_OK && terms->ttl_ms != 0 &&
         info->expires_ms != info->now_ms + terms->ttl_ms)) {
        fail(FAILURE_OUTCOME, "the result of operation %u contradicts its info", operation->id);
    }
    if (terms->is_conditional) {
        tally("conditional writes", status == HENGE_OK ? "done" : "stale");
    }
    if (is_known) {
        observe(value, info->expires_ms);
    }
    if (!is_absent) {
        check_version(operation, is_known ? value : 0, left == value && is_known);
    }
}

/* --- Storage --- */

enum { EXPIRY_BYTES = 8 };

/* The stored format of replication/lib/replica/records/expiry.h, which must not change. */
static uint64_t take_expiry(struct henge_record *record) {
    const struct henge_record_version version = record->version;
    if ((version.high & version.low) >> 63 == 0 || (uint8_t)version.low == 0) {
        return 0;
    }
    require(record->value_bytes >= EXPIRY_BYTES ? HENGE_OK : HENGE_CORRUPT, "an expiry time");
    record->value_bytes -= EXPIRY_BYTES;
    struct bytes_reader reader =
        bytes_reader_of((const uint8_t *)record->value + record->value_bytes, EXPIRY_BYTES);
    return bytes_get_u64(&reader);
}

void expiry_decode(uint32_t member, uint32_t key, struct henge_record record, struct copy *copy) {
    copy->expires_ms = take_expiry(&record);
    copy->value = value_decode(key, record.value, record.value_bytes);
    ASSERT(copy->value < VALUES_MAX);
    if (copy->expires_ms != 0 && !(expiry_is_allowed(member) && store_has_enabled_expiry())) {
        fail(FAILURE_API, "m%u stores an expiry time before all members support it", member);
    }
    if (copy->value != 0) {
        observe(copy->value, copy->expires_ms);
    }
    if (copy->expires_ms != 0 && !is_stored[copy->value]) {
        require(timers_count < TIMERS_MAX ? HENGE_OK : HENGE_FULL, "the table of timers");
        tally("storage", "values that expire");
        is_stored[copy->value] = true;
        timers[timers_count++] = copy->value;
        fire_timers();
    }
}

void expiry_encode(struct copy copy, struct henge_record *record) {
    static uint8_t bytes[VALUE_BYTES_MAX + EXPIRY_BYTES];
    if (copy.expires_ms != 0 && record->value_bytes > 0) {
        struct bytes_writer writer = bytes_writer_of(bytes, sizeof(bytes));
        bytes_put(&writer, record->value, record->value_bytes);
        bytes_put_u64(&writer, copy.expires_ms);
        record->value = bytes;
        record->value_bytes += EXPIRY_BYTES;
    }
}

/* A lifetime that began while a wrong clock was disputed may be too long by weeks. */
static bool is_due_soon(uint64_t expires_ms) {
    return expires_ms != 0 &&
           (!clocks_have_outlier() || expires_ms <= world_wall_ms() + LONGEST_LIFETIME_MS);
}

bool expiry_is_reclaimed(void) {
    for (uint32_t key = 0; has_terms && key < model.keys; key++) {
        const struct member *primary = model_primary(operator_informant(), key);
        if (primary == NULL || !primary->is_open ||
            is_due_soon(storage_visible(primary, key).expires_ms)) {
            return false;
        }
    }
    return true;
}

/* --- Directed scenarios --- */

static void step_clocks(int64_t ms) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        world.members[i].machine.clock_error_ms += ms;
    }
    fire_timers();
}

/* The clocks pass the expiry time just for one read. With --leases, the primary has a lease. */
static void clock_returns(void) {
    directed_ttl_ms = 20000;
    stage_execute(stage.first, ACTION_PUT, 0);
    for (uint32_t i = 0; i < 10; i++) {
        stage_execute(stage.first, ACTION_GET, 0);
        world_run(100);
    }
    step_clocks((int64_t)directed_ttl_ms);
    const struct client_operation *read = stage_submit(stage.first, ACTION_GET, 0);
    AWAIT(read->ended != 0);
    PRECONDITION(read->outcome == HENGE_DONE && read->seen == 0);
    step_clocks(-(int64_t)directed_ttl_ms);
    const struct client_operation *again = stage_submit(stage.first, ACTION_GET, 0);
    AWAIT(again->ended != 0);
    if (again->outcome == HENGE_DONE && again->seen != 0) {
        fail(FAILURE_HISTORY, "an expired key has returned");
    }
}

/* The same, but it is a page that finds the key expired. */
static void expired_in_page(void) {
    directed_ttl_ms = 20000;
    stage_execute(stage.first, ACTION_PUT, 0);
    world_run(1000); /* in which it is settled */
    step_clocks((int64_t)directed_ttl_ms);
    const struct client_operation *page = scans_read_group(stage.first, STAGE_KEY);
    AWAIT(!scans_are_waiting());
    PRECONDITION(page->outcome == HENGE_DONE);
    step_clocks(-(int64_t)directed_ttl_ms);
    const struct client_operation *read = stage_submit(stage.first, ACTION_GET, 0);
    AWAIT(read->ended != 0);
    if (page->seen != 0 || (read->outcome == HENGE_DONE && read->seen != 0)) {
        fail(FAILURE_HISTORY, "a page has returned an expired key, or has not deleted it");
    }
}

/* An owner misses a put that expires. The primary rewrites it, unless a repair is faster. */
static void missed_expiry(void) {
    directed_ttl_ms = 20000;
    stage_execute(stage.first, ACTION_PUT, 0); /* enables expiry */
    stage_miss(stage.third);
    const struct copy missed = storage_visible(stage.first, STAGE_KEY);
    stage_release_streams();
    AWAIT(!copy_is_newer(missed, storage_visible(stage.third, STAGE_KEY)));
    PRECONDITION(storage_visible(stage.third, STAGE_KEY).value == missed.value);
}

#define SCENARIO(name, members)                                                                    \
    { #name, name, members, members, 1, 0 }

const struct directed expiry_scenarios[] = {
    SCENARIO(clock_returns, 3),
    SCENARIO(expired_in_page, 3),
    SCENARIO(missed_expiry, 3),
    {.name = NULL},
};
