/* hooks_absent.c - hooks.h for a build without the replication layer. */
#include "tools/daemon/hooks.h"

const struct daemon_hooks daemon_hooks = {NULL, NULL};
