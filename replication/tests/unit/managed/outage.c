/* replication/tests/unit/managed/outage.c - see outage.h. */
#include "replication/tests/unit/managed/outage.h"
#include "tests/unit/condition_lookup.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

bool has_condition(struct fleet *fleet, const char *name, const char *text) {
    const struct henge_condition_state *condition = condition_of(fleet->members[0].node, name);
    return condition != NULL &&
           (strstr(condition->cause, text) != NULL || strstr(condition->remedy, text) != NULL);
}

void unmount(struct fleet *fleet, uint32_t index, struct volume *volume) {
    fleet_kill(fleet, index);
    snprintf(volume->path, sizeof(volume->path), "%s/volume%u", fleet->directory, index);
    memcpy(volume->versions, fleet->members[index].versions, sizeof(volume->versions));
    cr_assert_eq(rename(fleet_file(fleet, index), volume->path), 0);
    fleet_wipe(fleet, index);
}

void remount(struct fleet *fleet, uint32_t index, const struct volume *volume) {
    fleet_kill(fleet, index);
    fleet_wipe(fleet, index);
    memcpy(fleet->members[index].versions, volume->versions, sizeof(volume->versions));
    cr_assert_eq(rename(volume->path, fleet_file(fleet, index)), 0);
}

void start_all(struct fleet *fleet) {
    for (uint32_t i = 0; i < 3; i++) {
        fleet_start(fleet, i);
    }
}
