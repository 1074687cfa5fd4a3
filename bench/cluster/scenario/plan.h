/* bench/cluster/scenario/plan.h - the scenario that the command line asks for.
 *
 * It is loaded before any thread starts, and is constant afterwards, so any thread may read it. */
#ifndef BENCH_CLUSTER_SCENARIO_PLAN_H
#define BENCH_CLUSTER_SCENARIO_PLAN_H

#include "henge/config.h"
#include <stddef.h>

struct command;  /* tools/sim/command.h */
struct scenario; /* tools/sim/scenario/scenario.h */

/* Takes a --var NAME=VALUE. Returns false if it is malformed, or there are too many. */
bool plan_add_variable(const char *pair);
/* Loads options.scenario, if any, and sets options.nodes unless it is fixed. Passes each of the
 * scenario's node settings to `set`. Returns false, with the reason on stderr, if the scenario is
 * invalid or needs the simulator. */
bool plan_load(bool has_nodes, bool (*set)(const char *key, const char *value));

/* Real and simulated runs share the next two, so that they get the same settings.
 * Appends each --set. Returns false, with the reason on stderr, if there are too many. */
bool plan_add_settings(struct command *target);
/* Lowers probe timeouts that exceed the period, which the library would reject. */
void plan_clamp_timeouts(struct henge_config *config);

/* Returns NULL without a scenario. */
const struct scenario *plan_scenario(void);
/* A hash of the settings and actions, or 0 without a scenario. */
uint64_t plan_hash(void);
/* Hashes a scenario's text. Returns false if the file is too large to be loaded, or is not a
 * regular file, because a pipe can be read only once. */
bool plan_file_hash(const char *path, uint64_t *hash_out);
/* Returns true if the scenario starts from a formed cluster, and false if it starts the nodes. */
bool plan_needs_bootstrap(void);
bool plan_is_owner(uint32_t host);
/* Writes the set of all owners (member_set.h). */
void plan_owners(uint64_t *set_out);
/* Whether the host runs the command of --engine. */
bool plan_is_server(uint32_t host);
/* Whether some members are the user's processes, which have no injector. */
bool plan_has_other_processes(void);
/* Returns SIM_NOBODY for a member that is not one of the scenario's hosts. */
uint32_t plan_host_named(const char *name);
/* The benchmark's clock, in the unit of scenarios. */
uint64_t plan_now_ns(void);

#endif
