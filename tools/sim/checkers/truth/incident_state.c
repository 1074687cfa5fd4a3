/* tools/sim/checkers/truth/incident_state.c - see incident_state.h. */
#include "tools/sim/checkers/truth/incident_state.h"
#include <stdlib.h>

bool incidents_init(struct incidents *incidents, uint32_t hosts) {
    struct true_sides *sides = &incidents->sides;
    *incidents = (struct incidents){.sides.count = hosts, .is_hit = calloc(hosts, sizeof(bool))};
    sides->hosts = calloc(hosts, sizeof(*sides->hosts));
    sides->cuts.group_of = calloc(hosts, sizeof(*sides->cuts.group_of));
    return incidents->is_hit != NULL && sides->hosts != NULL && sides->cuts.group_of != NULL &&
           cuts_regroup(&sides->cuts, hosts, 0);
}

void incidents_deinit(struct incidents *incidents) {
    free(incidents->is_hit);
    free(incidents->sides.hosts);
    free(incidents->sides.cuts.group_of);
}
