/* tests/unit/copier/engines.c - see engines.h. */
#include "tests/unit/copier/engines.h"
#include <criterion/criterion.h>
#include <string.h>

enum { TICK_MS = 10, TASKS_PER_TICK = 4, SETTLE_S_MAX = 600 };

struct record {
    uint32_t key, version;
    char value[RECORD_BYTES - 8];
};

struct engine engines[HOSTS_MAX];
struct henge_transfers_options engines_transfers;
struct henge_copier_options engines_options;
uint32_t engines_delay_percent, engines_failure_percent;
struct random engines_random;
static uint32_t copies, latest[KEYS];

static uint64_t hash_of(uint32_t key) {
    return key * (UINT64_MAX / (KEYS - 1));
}

static bool happens(uint32_t percent) {
    return random_below(&engines_random, 100) < percent;
}

void engines_begin(uint64_t seed, uint32_t replicas) {
    hosts_begin(seed);
    engines_random = random_of_seed(seed);
    engines_options = (struct henge_copier_options){.size_bytes = sizeof(engines_options)};
    engines_transfers = (struct henge_transfers_options){.size_bytes = sizeof(engines_transfers),
                                                         .replicas = replicas,
                                                         .keep_ms = 2000,
                                                         .is_empty = true};
    copies = replicas;
    memset(engines, 0, sizeof(engines));
    memset(latest, 0, sizeof(latest));
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.vnodes = 32;
        hosts[i].config.ring_await_data = 1;
    }
}

void engines_end(void) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        if (engines[i].transfers != nullptr) {
            engine_stop(i);
        }
    }
    hosts_end();
}

void engine_start(int host) {
    struct engine *engine = &engines[host];
    *engine = (struct engine){};
    cr_assert_eq(host_start(host), HENGE_OK);
    for (int seed = 0; seed < HOSTS_MAX; seed++) {
        if (engines[seed].transfers != nullptr) {
            cr_assert_eq(host_join(host, seed, HOSTS_WAIT_MS), HENGE_OK);
            break;
        }
    }
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &engine->reader), HENGE_OK);
    cr_assert_eq(henge_transfers_create(hosts[host].node, &engines_transfers, &engine->transfers),
                 HENGE_OK);
    cr_assert_eq(henge_copier_create(engine->transfers, &engines_options, &engine->copier),
                 HENGE_OK);
}

void engine_stop(int host) {
    struct engine *engine = &engines[host];
    henge_copier_destroy(engine->copier);
    henge_transfers_destroy(engine->transfers);
    henge_reader_destroy(engine->reader);
    engine->transfers = nullptr;
    host_stop(host);
}

void engines_set_rate(int host, const char *rate) {
    struct henge_config *config = &hosts[host].config;
    cr_assert_eq(henge_config_set(config, "transfers.mb_per_s", rate, nullptr, 0), HENGE_OK);
    if (hosts[host].runtime != nullptr) {
        cr_assert_eq(henge_node_reconfigure(hosts[host].node, config, nullptr, 0), HENGE_OK);
    }
}

/* --- Tasks --- */

static void scan_or_drop(struct engine *engine, struct henge_task *task) {
    static struct record pages[HOSTS_MAX][KEYS_PER_PAGE];
    struct record *page = pages[engine - engines];
    const bool is_scan = task->type == HENGE_TASK_SCAN;
    uint32_t key = (uint32_t)task->cursor[0], count = 0;
    *(is_scan ? &engine->scans : &engine->drops) += key == 0;
    for (; key < KEYS && count < KEYS_PER_PAGE; key++) {
        if (engine->versions[key] != 0 && henge_task_covers(task, hash_of(key))) {
            page[count++] = (struct record){.key = key, .version = engine->versions[key]};
            engine->versions[key] = is_scan ? engine->versions[key] : 0;
        }
    }
    task->page = page;
    task->page_bytes = count * sizeof(*page);
    task->cursor[0] = key;
    task->is_finished = key == KEYS;
    engine->is_dropping = !is_scan && !task->is_finished;
}

static void merge(struct engine *engine, const struct henge_task *task) {
    const struct record *records = task->page;
    engine->merges++;
    for (size_t i = 0; i < task->page_bytes / sizeof(*records); i++) {
        uint32_t *version = &engine->versions[records[i].key];
        *version = records[i].version > *version ? records[i].version : *version;
        engine->foreign_records += !henge_task_covers(task, hash_of(records[i].key));
    }
}

static void carry_out(struct engine *engine, struct henge_task *task) {
    cr_assert(!engine->is_dropping || task->type == HENGE_TASK_DROP);
    if (task->type == HENGE_TASK_DRAINED) {
        engine->is_drained = true;
    } else if (task->type != HENGE_TASK_DROP && happens(engines_failure_percent)) {
        task->has_failed = true;
    } else if (task->type == HENGE_TASK_MERGE) {
        merge(engine, task);
    } else {
        scan_or_drop(engine, task);
    }
}

/* A range that counts as complete has every key that existed before its fetch. */
static void check_complete(const struct engine *engine) {
    const uint32_t key = (uint32_t)random_below(&engines_random, KEYS);
    if (latest[key] != 0 &&
        henge_transfers_has(engine->transfers, hash_of(key) - 1, hash_of(key))) {
        cr_assert_neq(engine->versions[key], 0, "h%td lacks key %u", engine - engines, key);
    }
}

static void step(int host) {
    struct engine *engine = &engines[host];
    for (int i = 0; i < TASKS_PER_TICK; i++) {
        if (engine->pending == nullptr) {
            const enum henge_status status = henge_copier_next(engine->copier, 0, &engine->pending);
            cr_assert(status == HENGE_OK || status == HENGE_EMPTY);
            check_complete(engine);
        }
        if (engine->pending == nullptr || happens(engines_delay_percent)) {
            break;
        }
        carry_out(engine, engine->pending);
        engine->pending = nullptr;
    }
    if (engine->is_drained) {
        cr_assert_eq(henge_node_leave(hosts[host].node, HOSTS_WAIT_MS), HENGE_OK);
        engine_stop(host);
    }
}

void engines_run(uint64_t ms) {
    for (uint64_t elapsed = 0; elapsed < ms; elapsed += TICK_MS) {
        for (int i = 0; i < HOSTS_MAX; i++) {
            if (engines[i].transfers != nullptr && !engines[i].is_hung) {
                step(i);
            }
        }
        hosts_run(TICK_MS);
    }
}

/* --- Keys --- */

static bool is_owner(const struct engine *engine, uint32_t key) {
    const struct henge_view *view;
    struct henge_route route;
    henge_reader_begin(engine->reader, &view);
    const bool is_owner = henge_view_route(view, hash_of(key), copies, &route) == HENGE_OK &&
                          henge_route_has(&route, henge_view_self(view));
    henge_reader_end(engine->reader);
    return is_owner;
}

static void set_version(uint32_t key, uint32_t version) {
    latest[key] = version;
    for (struct engine *engine = engines; engine < engines + HOSTS_MAX; engine++) {
        if (engine->transfers != nullptr && is_owner(engine, key)) {
            engine->versions[key] = latest[key];
        }
    }
}

void engines_write(uint32_t key) {
    set_version(key, latest[key] + 1);
}

void engines_forget(uint32_t key) {
    set_version(key, 0);
}

bool engines_are_settled(void) {
    for (uint32_t key = 0; key < KEYS; key++) {
        uint32_t owners = 0;
        for (const struct engine *engine = engines; engine < engines + HOSTS_MAX; engine++) {
            if (engine->transfers == nullptr) {
                continue;
            }
            const bool owns = is_owner(engine, key);
            owners += owns;
            if (engine->versions[key] != (owns ? latest[key] : 0) ||
                henge_transfers_get_state(engine->transfers) != HENGE_TRANSFERS_COMPLETE) {
                return false;
            }
        }
        if (owners != copies) {
            return false;
        }
    }
    return true;
}

void engines_settle(void) {
    for (int seconds = 0; !engines_are_settled(); seconds++) {
        cr_assert_lt(seconds, SETTLE_S_MAX, "the keys are not in place");
        engines_run(1000);
    }
}

void engines_fill(int count) {
    for (int i = 0; i < count; i++) {
        engine_start(i);
    }
    engines_settle();
    engines_run(10000);
    for (uint32_t key = 0; key < KEYS; key++) {
        engines_write(key);
    }
    for (int i = 0; i < count; i++) {
        engines[i].scans = engines[i].drops = engines[i].merges = 0;
    }
}
