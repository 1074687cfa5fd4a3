/* tools/sim/history/store/copies.h - the truth about which disks have kept their copies, and the
 * checks of a quorum store that rest on it. A disk keeps its copy of a key from the moment that it
 * is complete, until it is lost or any ring of the majority gives the key to others. One thread. */
#ifndef TOOLS_SIM_HISTORY_STORE_COPIES_H
#define TOOLS_SIM_HISTORY_STORE_COPIES_H

#include "tools/sim/history/judge/checks.h"

/* Returns the keys that `name` owns in the machine's current ring, as bits. */
uint64_t keys_of(const struct machine *machine, const char *name);

/* Updates each server's owned_keys and kept_keys. `rings` is a digest of the rings at the last
 * call. */
void copies_track(struct cluster *cluster, uint64_t *rings);

/* Each member on side 0 that has a majority can read every key of which a quorum of owners are on
 * that side, and have kept their copies, unless too few owners remember the rings since. */
check_function check_readable;
/* henge_transfers_sees_majority equals henge_node_has_majority, on both sides. */
check_function check_same_majority;

#endif
