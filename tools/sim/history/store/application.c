/* tools/sim/history/store/application.c - see application.h. */
#include "tools/sim/history/store/application.h"
#include "base/assert.h"
#include "base/clock.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/history/cluster/cluster.h"
#include <stdlib.h>
#include <unistd.h>

enum { LOAD_MS_MAX = 3000, RETRY_MS = 500, PATH_BYTES = HENGE_PATH_BYTES + 8 };

/* The disk. */

static const char *path_of(const struct machine *machine, const char *name,
                           char path_out[PATH_BYTES]) {
    (void)snprintf(path_out, PATH_BYTES, "%s/%s", machine->data_dir, name);
    return path_out;
}

static void write_file(const struct machine *machine, const char *name, const void *bytes,
                       size_t size) {
    char path[PATH_BYTES];
    FILE *file = fopen(path_of(machine, name, path), "wbe");
    ASSERT(file != nullptr);
    const size_t count = fwrite(bytes, 1, size, file);
    const int result = fclose(file);
    ASSERT(count == size && result == 0);
}

/* Returns false if there is none. */
static bool load_database(const struct machine *machine, struct database *database_out) {
    char path[PATH_BYTES];
    FILE *file = fopen(path_of(machine, "rows", path), "rbe");
    if (file != nullptr) {
        const size_t count = fread(database_out, sizeof(*database_out), 1, file);
        ASSERT(count == 1);
        (void)fclose(file);
    }
    return file != nullptr;
}

struct database application_database(const struct engine *engine) {
    struct database database = application_of(engine)->database;
    database.version = engine->version;
    return database;
}

void application_restore_database(const struct machine *machine, const struct database *database) {
    write_file(machine, "rows", database, sizeof(*database));
}

void application_save(const struct engine *engine) {
    const struct database database = application_database(engine);
    application_restore_database(engine->machine, &database);
}

void application_erase_disk(const struct machine *machine) {
    char path[PATH_BYTES];
    const int result = unlink(path_of(machine, "rows", path));
    ASSERT(result == 0);
}

void application_vouch_for_disk(const struct machine *machine) {
    write_file(machine, "vouch", "", 0);
}

/* The process. */

static void open_transfers(struct application *application) {
    struct machine *machine = application->engine.machine;
    char path[PATH_BYTES];
    const bool is_restored = unlink(path_of(machine, "vouch", path)) == 0;
    const struct henge_transfers_options options = {.is_empty = application->is_new,
                                                    .has_quorum_writes =
                                                        application->options.declares_quorum,
                                                    .is_restored = is_restored,
                                                    .data_version = application->database.version,
                                                    .data_id = application->database.id};
    const enum henge_status status = engine_open(&application->engine, options);
    ASSERT(status == HENGE_OK || status == HENGE_CONFLICT ||
           (status == HENGE_INVALID && server_on(machine)->wrong_data_dir != nullptr));
}

static void begin_loading(struct application *application) {
    struct engine *engine = &application->engine;
    const uint64_t ms = 1 + random_below(&engine->random, LOAD_MS_MAX);
    application->open_ns = engine->machine->fleet->now_ns + (ms * NS_PER_MS);
}

static void take_node_events(struct application *application) {
    struct engine *engine = &application->engine;
    struct henge_event event;
    while (henge_events_next(application->events, &event) == HENGE_OK) {
        if (event.type != HENGE_JOIN_ENDED) {
            struct henge_stats stats = {.size_bytes = sizeof(stats)};
            engine->is_silent = henge_stats_get(engine->machine->node, &stats) == HENGE_OK &&
                                stats.has_name_conflict != 0;
        } else if (event.result == HENGE_OK) {
            application->has_joined = true;
            begin_loading(application);
        }
    }
}

uint64_t application_poll(struct machine *machine) {
    struct application *application = machine->application;
    struct engine *engine = &application->engine;
    take_node_events(application);
    if (engine->transfers != nullptr || engine->is_silent || engine->is_refused) {
        return engine_step(engine);
    }
    if (application->options.awaits_majority) {
        if (!henge_node_has_majority(machine->node)) {
            return machine->fleet->now_ns + (RETRY_MS * NS_PER_MS);
        }
        application->options.awaits_majority = false;
        begin_loading(application);
    }
    if (machine->fleet->now_ns < application->open_ns) {
        return application->open_ns;
    }
    open_transfers(application);
    return engine_step(engine);
}

void application_start(struct machine *machine, struct engine_options engine_options,
                       struct application_options options) {
    struct application *application = sim_zeroed(1, sizeof(*application));
    *application = (struct application){.options = options,
                                        .database = {.id = engine_options.seed | 1, .version = 1},
                                        .open_ns = TIME_NEVER};
    application->is_new = !load_database(machine, &application->database);
    engine_options.rows = application->database.rows;
    engine_init(&application->engine, machine, &engine_options);
    const enum henge_status status =
        henge_events_subscribe(machine->node, 1U << HENGE_JOIN_ENDED | 1U << HENGE_NAME_CONFLICT,
                               16, &application->events);
    ASSERT(status == HENGE_OK);
    if (options.opens_early) {
        open_transfers(application);
    }
}

void application_stop(struct machine *machine) {
    struct application *application = machine->application;
    struct engine *engine = &application->engine;
    if (engine->transfers != nullptr) {
        application_save(engine);
    }
    /* A process that loses its power never calls henge_transfers_destroy, which saves. */
    if (engine->transfers != nullptr && machine->state == MACHINE_OFF) {
        struct saved_file *files = directory_save(machine->data_dir);
        engine_close(engine);
        directory_restore_torn(machine->data_dir, files);
    }
    engine_close(engine);
    henge_events_unsubscribe(application->events);
    free(application);
    machine->application = nullptr;
}
