/* tools/sim/history/store/engine.c - see engine.h. */
#include "tools/sim/history/store/engine.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "services/transfers/verify.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/history/fleet/directories.h"
#include "tools/sim/history/store/torn_save.h"
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LOAD_MS_MAX = 3000, RETRY_MS = 500, ERASE_MS = 20, PATH_BYTES = HENGE_PATH_BYTES + 8 };

static uint64_t now_of(const struct engine *engine) {
    return engine->machine->fleet->now_ns;
}

static uint64_t within_ms(struct engine *engine, uint32_t ms) {
    return now_of(engine) + (1 + random_below(&engine->random, ms)) * NS_PER_MS;
}

struct engine *engine_reach(const struct engine *from, const struct henge_view *view,
                            uint32_t slot) {
    struct henge_member member;
    if (henge_members_by_slot(view, slot, &member) != HENGE_OK) {
        return NULL;
    }
    const struct machine *machine = machine_reach(from->machine, &member.address);
    return machine != NULL && engine_answers(machine->application) ? machine->application : NULL;
}

/* The disk. */

static const char *path_of(const struct machine *machine, const char *name,
                           char path_out[PATH_BYTES]) {
    snprintf(path_out, PATH_BYTES, "%s/%s", machine->data_dir, name);
    return path_out;
}

static FILE *open_rows(const struct machine *machine, const char *mode) {
    char path[PATH_BYTES];
    return fopen(path_of(machine, "rows", path), mode);
}

void engine_erase_disk(const struct machine *machine) {
    char path[PATH_BYTES];
    const int result = unlink(path_of(machine, "rows", path));
    ASSERT(result == 0);
}

void engine_vouch_for_disk(const struct machine *machine) {
    char path[PATH_BYTES];
    FILE *file = fopen(path_of(machine, "vouch", path), "we");
    ASSERT(file != NULL);
    fclose(file);
}

static void erase_row(struct engine *engine, uint32_t key) {
    if (engine->rows[key].records != 0) {
        engine->deleted_rows++;
        engine->is_hung |= engine->fatal_delete > 0 && --engine->fatal_delete == 0;
    }
    engine->rows[key] = (struct row){0};
    engine->doomed &= ~(UINT64_C(1) << key);
}

void engine_merge(struct engine *engine, uint32_t key, struct row change) {
    if ((engine->doomed >> key & 1) != 0) {
        erase_row(engine, key);
    }
    row_merge(&engine->rows[key], change);
    henge_transfers_committed(engine->transfers, ++engine->version);
}

/* A DELETE takes time, during which the engine keeps working. Returns when it is due again. */
static uint64_t advance_deletes(struct engine *engine) {
    if (engine->doomed != 0 && engine->erase_ns <= now_of(engine)) {
        erase_row(engine, (uint32_t)__builtin_ctzll(engine->doomed));
        engine->erase_ns = now_of(engine) + ERASE_MS * NS_PER_MS;
    }
    return engine->doomed != 0 ? engine->erase_ns : UINT64_MAX;
}

/* Fetches. */

static bool covers(const struct henge_transfer_event *event, uint32_t key) {
    /* The wraparound also handles after == until, which is all keys. */
    return key_hash(key) - event->after - 1 <= event->until - event->after - 1;
}

/* Reads two complete sources or, if there are fewer, all sources, of which none may be down. */
static bool read_sources(struct engine *engine, struct fetch *fetch) {
    const struct henge_view *view;
    struct henge_transfer_event event;
    const enum henge_status status = henge_transfers_find(engine->transfers, fetch->id, &event);
    if (status != HENGE_OK) {
        return false; /* a CANCELLED follows */
    }
    uint32_t complete = 0, down = event.sources_down;
    henge_reader_begin(engine->machine->reader, &view);
    for (uint32_t i = 0; i < event.sources_count && complete < event.sources_needed; i++) {
        const struct engine *source = engine_reach(engine, view, event.sources[i]);
        const uint32_t percent = engine->options.timeout_percent;
        if (!engine_is_accepted(source) ||
            (percent > 0 && random_below(&engine->random, 100) < percent)) {
            down++;
            continue;
        }
        complete += henge_transfers_has(source->transfers, event.after, event.until);
        for (uint32_t key = 0; key < STORE_KEYS; key++) {
            if (covers(&event, key)) {
                row_merge(&fetch->rows[key], source->rows[key]);
            }
        }
    }
    henge_reader_end(engine->machine->reader);
    return complete == event.sources_needed || down == 0;
}

static void fetch_end(struct engine *engine, uint64_t id) {
    for (uint32_t i = 0; i < engine->fetches_count; i++) {
        if (engine->fetches[i].id == id) {
            engine->fetches[i] = engine->fetches[--engine->fetches_count];
            return;
        }
    }
}

static void fetch_arrive(struct engine *engine, const struct fetch *fetch) {
    for (uint32_t key = 0; key < STORE_KEYS; key++) {
        row_merge(&engine->rows[key], fetch->rows[key]);
    }
    const enum henge_status status = henge_transfers_arrived(engine->transfers, fetch->id);
    ASSERT(status == HENGE_OK || status == HENGE_NOT_FOUND);
    engine->arrivals++;
    engine->due_ns = now_of(engine);
    fetch_end(engine, fetch->id);
}

/* Returns when the next fetch is due. */
static uint64_t advance_fetches(struct engine *engine) {
    uint64_t next_ns = UINT64_MAX;
    for (uint32_t i = engine->fetches_count; i-- > 0;) {
        struct fetch *fetch = &engine->fetches[i];
        if (fetch->is_read && engine->doomed != 0) {
            continue; /* an earlier DELETE must be durable first */
        }
        if (fetch->due_ns <= now_of(engine) && fetch->is_read) {
            fetch_arrive(engine, fetch);
            continue;
        }
        if (fetch->due_ns <= now_of(engine)) {
            fetch->is_read = read_sources(engine, fetch);
            fetch->due_ns = within_ms(engine, fetch->is_read ? engine->options.fetch_ms : RETRY_MS);
        }
        next_ns = min_of(next_ns, fetch->due_ns);
    }
    return next_ns;
}

/* Events. */

static void carry_out(struct engine *engine, const struct henge_transfer_event *event) {
    switch (event->type) {
    case HENGE_TRANSFER_FETCH:
        ASSERT(engine->fetches_count < ENGINE_FETCHES_MAX);
        engine->fetches[engine->fetches_count++] = (struct fetch){.id = event->id};
        break;
    case HENGE_TRANSFER_CANCELLED:
        fetch_end(engine, event->id);
        break;
    case HENGE_TRANSFER_DELETE:
        for (uint32_t key = 0; key < STORE_KEYS; key++) {
            engine->doomed |= (uint64_t)covers(event, key) << key;
        }
        break;
    case HENGE_TRANSFER_DRAINED:
        engine->is_drained = true;
    }
}

static void take_node_events(struct engine *engine) {
    struct henge_event event;
    while (henge_events_next(engine->events, &event) == HENGE_OK) {
        if (event.type != HENGE_JOIN_ENDED) {
            struct henge_stats stats = {.size_bytes = sizeof(stats)};
            engine->has_lost_name = henge_stats_get(engine->machine->node, &stats) == HENGE_OK &&
                                    stats.has_name_conflict != 0;
        } else if (event.result == HENGE_OK) {
            engine->has_joined = true;
            engine->due_ns =
                engine->transfers == NULL ? within_ms(engine, LOAD_MS_MAX) : engine->due_ns;
        }
    }
}

static void open_transfers(struct engine *engine) {
    char path[PATH_BYTES];
    const bool is_restored = unlink(path_of(engine->machine, "vouch", path)) == 0;
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .replicas = STORE_REPLICAS,
                                                    .fetches_max = ENGINE_FETCHES_MAX,
                                                    .is_empty = engine->is_new,
                                                    .has_quorum_writes =
                                                        engine->options.declares_quorum,
                                                    .is_restored = is_restored,
                                                    .data_version = engine->version,
                                                    .data_id = engine->data_id};
    const enum henge_status status =
        henge_transfers_create(engine->machine->node, &options, &engine->transfers);
    ASSERT(status == HENGE_OK || status == HENGE_CONFLICT ||
           (status == HENGE_INVALID && engine->machine->wrong_data_dir != NULL));
    engine->is_refused = status != HENGE_OK;
}

static bool has_work(const struct engine *engine) {
    struct pollfd descriptor = {.fd = henge_transfers_fd(engine->transfers), .events = POLLIN};
    return engine->due_ns <= now_of(engine) || poll(&descriptor, 1, 0) > 0;
}

uint64_t engine_poll(struct machine *machine) {
    struct engine *engine = machine->application;
    struct henge_transfer_event event;
    take_node_events(engine);
    if (engine->has_lost_name || engine->is_refused || engine->is_hung) {
        return UINT64_MAX;
    }
    if (engine->transfers == NULL && engine->options.awaits_majority) {
        if (!henge_node_has_majority(machine->node)) {
            return now_of(engine) + RETRY_MS * NS_PER_MS;
        }
        engine->options.awaits_majority = false;
        engine->due_ns = within_ms(engine, LOAD_MS_MAX);
    }
    if (engine->transfers == NULL) {
        if (now_of(engine) < engine->due_ns) {
            return engine->due_ns;
        }
        open_transfers(engine);
    }
    const uint64_t erase_ns = advance_deletes(engine);
    if (engine->is_refused || engine->is_hung) {
        return UINT64_MAX;
    }
    const uint64_t fetch_ns = advance_fetches(engine);
    if (!has_work(engine)) {
        return min_of(min_of(erase_ns, fetch_ns), engine->due_ns);
    }
    const enum henge_status status =
        henge_transfers_poll(engine->transfers, now_of(engine), &engine->due_ns);
    ASSERT(status == HENGE_OK);
    transfers_verify(engine->transfers);
    engine->is_refused = henge_transfers_get_state(engine->transfers) == HENGE_TRANSFERS_REFUSED;
    while (henge_transfers_next(engine->transfers, &event) == HENGE_OK) {
        carry_out(engine, &event);
    }
    return now_of(engine); /* the runtime may have messages to send */
}

/* The process. */

struct engine *engine_start(struct machine *machine, const struct engine_options *options) {
    struct engine *engine = sim_zeroed(1, sizeof(*engine));
    FILE *file = open_rows(machine, "rbe");
    struct database database = {.id = options->seed | 1, .version = 1};
    *engine = (struct engine){.machine = machine,
                              .random = random_of_seed(options->seed),
                              .due_ns = UINT64_MAX,
                              .options = *options,
                              .is_new = file == NULL};
    if (file != NULL) {
        const size_t count = fread(&database, sizeof(database), 1, file);
        ASSERT(count == 1);
        fclose(file);
    }
    engine->data_id = database.id;
    engine->version = database.version;
    memcpy(engine->rows, database.rows, sizeof(engine->rows));
    const enum henge_status status = henge_events_subscribe(
        machine->node, 1U << HENGE_JOIN_ENDED | 1U << HENGE_NAME_CONFLICT, 16, &engine->events);
    ASSERT(status == HENGE_OK);
    if (options->opens_early) {
        engine->due_ns = now_of(engine);
        open_transfers(engine);
    }
    return engine;
}

struct database engine_database(const struct engine *engine) {
    struct database database = {.id = engine->data_id, .version = engine->version};
    memcpy(database.rows, engine->rows, sizeof(database.rows));
    return database;
}

void engine_restore_database(const struct machine *machine, const struct database *database) {
    FILE *file = open_rows(machine, "wbe");
    ASSERT(file != NULL);
    const size_t count = fwrite(database, sizeof(*database), 1, file);
    const int result = fclose(file);
    ASSERT(count == 1 && result == 0);
}

void engine_save(const struct engine *engine) {
    const struct database database = engine_database(engine);
    engine_restore_database(engine->machine, &database);
}

/* Undoes what henge_transfers_destroy saves, since a process that crashes never calls it. */
static void abandon_transfers(struct engine *engine) {
    const char *data_dir = engine->machine->data_dir;
    char copy[PATH_BYTES];
    snprintf(copy, sizeof(copy), "%s.crash", data_dir);
    directory_copy(data_dir, copy);
    henge_transfers_destroy(engine->transfers);
    directory_copy(copy, data_dir);
    torn_save_leave(data_dir);
}

void engine_stop(struct machine *machine) {
    struct engine *engine = machine->application;
    if (engine->transfers != NULL) {
        engine_save(engine);
        if (machine->state == MACHINE_OFF) {
            abandon_transfers(engine);
        } else {
            henge_transfers_destroy(engine->transfers);
        }
    }
    henge_events_unsubscribe(engine->events);
    free(engine);
}
