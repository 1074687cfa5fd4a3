/* replication/tests/oracle/data/optional_modes.c - the data oracle's modes for a managed topology.
 *
 * managed/model.h describes the store and the checks of --managed. With --replica, the store is
 * henge/replica.h itself: see replica/application.h. */
#include "tests/oracle/data/optional_modes.h"
#include "replication/tests/oracle/data/managed/faults.h"
#include "replication/tests/oracle/data/managed/model.h"
#include "replication/tests/oracle/data/managed/scenario.h"
#include "replication/tests/oracle/data/replica/faults.h"
#include "replication/tests/oracle/data/replica/scenario.h"
#include "replication/tests/support/operations.h"

static const char usage[] =
    "with the replication layer:\n"
    "  --managed      test the managed topology instead of gossip mode\n"
    "  --replica      test henge/replica.h on a managed topology\n"
    "  --partitions   in a managed topology: start with partitions, or convert under faults\n"
    "                 (the default for even seeds, without --directed, --only or --older)\n"
    "  --leases       like --replica, with read leases and drifting clocks; may follow --directed\n"
    "  --damage       like --replica, with damaged copies in every seed; may follow --leases\n"
    "  --postpone     like --replica, with postponed updates and stops; may follow --leases\n"
    "  --older LIB    like --replica, with upgrades from and downgrades to this libhenge.so\n"
    "  --directed S   also the scenarios of replica/{directed,leases,lists,pages}.c\n"
    "  --only NAME    also the checks of optional_modes.c\n"
    "  --mutant M     also the mutants of replication/lib/mutant.h and of managed/model.h\n";

static const char *const checks[] = {
    "crash_loop",  "dead_joiners",     "failover_check", "firewall_check", "gray_check",
    "load",        "maintenance",      "overload",       "planned_work",   "rollback",
    "split_check", "wrong_conversion", "expiry",         "old_engine",     "scans",
    "groups",      "lost_writes",      "wrong_clock",    "rebuild",        "restores"};

static void use_partitions(void) {
    model.wants_partitions = true;
}

static run_function *direct(const char *name) {
    return replica_scenario_direct(name) ? replica_scenario_run : NULL;
}

/* Only partitions move in steps, so every other seed has them. */
static void vary_seed(void) {
    model.wants_partitions |= !older_is_loaded() && world.seed % 2 == 0;
}

static void begin_tick(void) {
    operations_now_ms = world.now_ms;
}

const struct optional_modes optional_modes = {
    .usage = usage,
    .options =
        {{.name = "managed", .run = managed_scenario_run},
         {.name = "replica", .run = replica_scenario_run},
         {.name = "partitions", .enable = use_partitions},
         {.name = "leases", .run = replica_scenario_run, .enable = replica_scenario_use_leases},
         {.name = "damage", .run = replica_scenario_run, .enable = replica_scenario_use_damage},
         {.name = "postpone",
          .run = replica_scenario_run,
          .enable = replica_scenario_use_postponement},
         {.name = "older", .run = replica_scenario_run, .parse = older_load}},
    .faults = {managed_faults, replica_faults},
    .checks = checks,
    .checks_count = sizeof(checks) / sizeof(checks[0]),
    .direct = direct,
    .enable_mutant = model_enable_mutant,
    .vary_seed = vary_seed,
    .begin_tick = begin_tick};
