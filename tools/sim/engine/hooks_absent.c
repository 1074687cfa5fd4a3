/* tools/sim/engine/hooks_absent.c - hooks.h for a build without the replication layer. */
#include "tools/sim/engine/hooks.h"

const struct sim_hooks sim_hooks = {0};
