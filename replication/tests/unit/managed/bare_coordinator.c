/* replication/tests/unit/managed/bare_coordinator.c - see bare_coordinator.h. */
#include "replication/tests/unit/managed/bare_coordinator.h"
#include "replication/lib/topology/coordinator/checks/quorums.h"

static struct watches watches;

enum henge_status bare_coordinator_check_change(struct memory *memory,
                                                const struct coordinator_cluster *cluster) {
    struct survey survey;
    if (!survey_take(memory, cluster, &survey)) {
        return HENGE_NO_MEMORY;
    }
    struct situation situation = {.survey = &survey, .watches = &watches};
    const struct draft draft = {
        .situation = &situation, .base = cluster->record, .record = *cluster->record};
    const enum henge_status status = quorums_check_running(&draft);
    survey_release(&survey);
    return status;
}

void bare_coordinator_reset(struct memory *memory) {
    watches_release(&watches, memory);
}
