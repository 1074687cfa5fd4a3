/* quiet_healing.c - see quiet_healing.h. */
#include "membership/protocol/partitions/quiet_healing.h"
#include "membership/protocol/partitions/older_peers.h"
#include "membership/state/suspicion.h"

void quiet_healing_returned(struct quiet_healing *healing, const struct node_state *state,
                            uint32_t slot, const struct member_transition *transition) {
    /* After a short partition, the other side's suspicions are still spreading. */
    if (!transition_ends_death(transition) && transition->before_age_ns < suspicion_min_ns(state)) {
        return;
    }
    if (state->now_ns >= healing->until_ns) {
        *healing = (struct quiet_healing){0};
    }
    healing->until_ns = state->now_ns + HEALING_PERIODS * state->settings.probe_period_ns;
    healing->returned++;
    healing->has_older_member |= older_peer_needs_flood(member_at(state, slot)->record);
}

uint32_t quiet_healing_members(const struct quiet_healing *healing,
                               const struct node_state *state) {
    return state->now_ns < healing->until_ns && !healing->has_older_member ? healing->returned : 0;
}
