/* replication/tests/unit/managed/outage.h - takes volumes away from a fleet, and reads its
 * conditions. */
#ifndef REPLICATION_TESTS_UNIT_MANAGED_OUTAGE_H
#define REPLICATION_TESTS_UNIT_MANAGED_OUTAGE_H

#include "replication/tests/unit/managed/fleet.h"

struct volume {
    char path[FLEET_PATH_BYTES];
    uint64_t versions[FLEET_KEYS];
};

/* Sets aside the member's file and keys, and leaves it stopped with an empty data_dir. */
void unmount(struct fleet *fleet, uint32_t index, struct volume *volume);
void remount(struct fleet *fleet, uint32_t index, const struct volume *volume);
/* Starts the members of a fleet of three. */
void start_all(struct fleet *fleet);
/* Whether the condition is active on member 0, with the text in its cause or remedy. */
bool has_condition(struct fleet *fleet, const char *name, const char *text);

#endif
