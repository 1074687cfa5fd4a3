/* tools/sim/history/settings.c - see settings.h. */
#include "tools/sim/history/settings.h"
#include "core/config/config.h"
#include <string.h>

/* Some of the library's timers are fixed, and the judge's patience must cover them. */
enum { PERIOD_MIN_MS = 1000 };

/* What the operator chooses for each machine, and what would reach outside the simulation. */
static const char *const reserved_keys[] = {
    "name", "label",     "role",     "zone",        "weight",    "data_dir",
    "bind", "advertise", "join",     "transport",   "threads",   "affinity",
    "key",  "key_file",  "insecure", "random_seed", "view_file", "topology.store"};

static bool is_reserved(const char *key) {
    const char *known = config_key_find(key);
    for (size_t i = 0; known != NULL && i < sizeof(reserved_keys) / sizeof(reserved_keys[0]); i++) {
        if (strcmp(known, reserved_keys[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool apply(const char *const *pairs, size_t count, struct henge_config *config,
                  char problem[HENGE_REASON_BYTES]) {
    for (size_t i = 0; i < count; i++) {
        const char *equals = strchr(pairs[i], '=');
        char key[HENGE_NAME_BYTES];
        snprintf(key, sizeof(key), "%.*s", (int)(equals - pairs[i]), pairs[i]);
        if (is_reserved(key)) {
            snprintf(problem, HENGE_REASON_BYTES, "%s does not apply to a history", key);
            return false;
        }
        if (henge_config_set(config, key, equals + 1, problem, HENGE_REASON_BYTES) != HENGE_OK) {
            return false;
        }
    }
    return true;
}

bool history_configure(const char *const *pairs, size_t count, struct cluster_shape *shape,
                       struct henge_config *config_out, char problem_out[HENGE_REASON_BYTES]) {
    cluster_configure(shape, config_out);
    if (!apply(pairs, count, config_out, problem_out)) {
        return false;
    }
    shape->is_storage = config_out->ring_policy == HENGE_RING_POLICY_STORAGE;
    shape->forgets_dead &= !shape->is_storage;
    shape->period_ms = config_out->probe_period_ms;
    if (shape->period_ms < PERIOD_MIN_MS || config_out->members_max < 2 * CLUSTER_MEMBERS_MAX) {
        snprintf(problem_out, HENGE_REASON_BYTES,
                 "probe.period_ms below %d and members_max below %d are too small for a history",
                 PERIOD_MIN_MS, 2 * CLUSTER_MEMBERS_MAX);
        return false;
    }
    if (shape->has_store && !shape->is_storage) {
        snprintf(problem_out, HENGE_REASON_BYTES, "a store needs ring.policy = storage");
        return false;
    }
    cluster_configure(shape, config_out); /* the timers depend on the shape */
    snprintf(config_out->name, sizeof(config_out->name), "any");
    return apply(pairs, count, config_out, problem_out) &&
           henge_config_validate(config_out, problem_out, HENGE_REASON_BYTES) == HENGE_OK;
}
