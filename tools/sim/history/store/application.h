/* tools/sim/history/store/application.h - the process around a model engine (fleet/engine.h) in a
 * history. It keeps the rows in a file in the data directory, and creates the transfers with their
 * default options. One thread. */
#ifndef TOOLS_SIM_HISTORY_STORE_APPLICATION_H
#define TOOLS_SIM_HISTORY_STORE_APPLICATION_H

#include "tools/sim/fleet/engine.h"

enum { STORE_KEYS = 64, STORE_REPLICAS = 3 };

struct application_options {
    bool declares_quorum;
    bool awaits_majority; /* before it creates its transfers */
    bool opens_early;     /* it creates them before its node joins */
};

/* The engine's only file. */
struct database {
    uint64_t id, version; /* data_id and data_version */
    struct row rows[STORE_KEYS];
};

struct application {
    struct engine engine;
    struct application_options options;
    struct database database;
    struct henge_events *events;
    uint64_t open_ns; /* when it has loaded its data */
    bool is_new;      /* it has found no file */
    bool has_joined;
};

/* The application provides the engine's rows. */
void application_start(struct machine *machine, struct engine_options engine_options,
                       struct application_options options);
/* These two are for struct fleet_options. */
uint64_t application_poll(struct machine *machine);
void application_stop(struct machine *machine);

struct database application_database(const struct engine *engine);
/* Brings the file up to date, for a snapshot. */
void application_save(const struct engine *engine);

/* What an operator does to a stopped machine. The first two replace or erase the database, but not
 * henge's files. The third makes the next store start with is_restored. */
void application_restore_database(const struct machine *machine, const struct database *database);
void application_erase_disk(const struct machine *machine);
void application_vouch_for_disk(const struct machine *machine);

static inline const struct application *application_of(const struct engine *engine) {
    return (const struct application *)engine;
}

static inline bool engine_is_open(const struct engine *engine) {
    return engine_answers(engine) && application_of(engine)->has_joined && !engine->is_hung;
}

#endif
