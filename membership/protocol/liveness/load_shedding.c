/* load_shedding.c - see load_shedding.h. */
#include "membership/protocol/liveness/load_shedding.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/node_state.h"
#include <string.h>

enum { ALL = 100 };

void load_shedding_init(struct load_shedding *shedding, const struct record_fields *own) {
    *shedding = (struct load_shedding){
        .percent = ALL, .weight = own->weight, .vnodes = own->vnodes, .check_ns = TIME_NEVER};
}

void load_shedding_set_health(struct load_shedding *shedding, const struct node_state *state,
                              enum henge_health health) {
    const bool is_worse = health > shedding->health;
    shedding->health = (uint8_t)health;
    shedding->check_ns = state->now_ns + (is_worse ? 2 * dissemination_bound_ns(state)
                                                   : state->settings.rejoin_hold_ns);
}

/* A member that has recovered, or is merely slow, may still have shed its keys. It cannot take over
 * those of others then, so it counts as failing. */
static enum henge_health effective_health(const struct record *record, uint32_t marks) {
    const enum henge_health health = marks_health(marks);
    const bool is_out =
        (marks & MARK_REDUCED) != 0 && (record->weight == 0 || health == HENGE_HEALTHY);
    return is_out ? HENGE_FAILING : health;
}

/* Members with a higher priority shed first. */
static uint32_t priority_of(const struct record *record, uint32_t marks) {
    return 2U * effective_health(record, marks) + ((marks & MARK_REDUCED) != 0);
}

static bool may_shed(const struct node_state *state) {
    const struct record *own = member_own(state)->record;
    const uint32_t own_marks = record_health_marks(own);
    const uint32_t own_priority = priority_of(own, own_marks);
    uint32_t owners = 1, as_degraded = 1, ahead = 0;
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        const struct record *record = member_at(state, slot)->record;
        if (record == NULL || member_at(state, slot)->status >= HENGE_DEAD ||
            strcmp(record_role(record), record_role(own)) != 0) {
            continue;
        }
        const uint32_t marks = record_health_marks(record);
        if (record->weight == 0 && (marks & MARK_REDUCED) == 0) {
            continue;
        }
        const uint32_t priority = priority_of(record, marks);
        owners++;
        as_degraded += effective_health(record, marks) >= effective_health(own, own_marks);
        ahead += priority > own_priority ||
                 (priority == own_priority && record->name_hash < own->name_hash);
    }
    const uint32_t allowed = owners * state->settings.shedding_members_percent / ALL;
    return 2 * as_degraded <= owners && (ahead == 0 || ahead < allowed);
}

static uint32_t percent_due(const struct load_shedding *shedding, const struct node_state *state) {
    if (shedding->health == HENGE_HEALTHY || shedding->weight == 0 || !may_shed(state)) {
        return ALL;
    }
    const uint32_t percent = shedding->health == HENGE_SLOW ? state->settings.slow_percent
                                                            : state->settings.failing_percent;
    /* A node does not begin to leave a ring that cannot spare it. */
    return percent == 0 && shedding->lacks_successors ? shedding->percent : percent;
}

void load_shedding_withdraw(struct load_shedding *shedding) {
    shedding->percent = shedding->percent == 0 ? ALL : shedding->percent;
}

bool load_shedding_step(struct load_shedding *shedding, const struct node_state *state) {
    if (state->now_ns < shedding->check_ns) {
        return false;
    }
    const uint8_t before = shedding->percent;
    shedding->percent = (uint8_t)percent_due(shedding, state);
    shedding->check_ns = shedding->health == HENGE_HEALTHY
                             ? TIME_NEVER
                             : state->now_ns + state->settings.probe_period_ns;
    return shedding->percent != before;
}

uint32_t load_shedding_apply(const struct load_shedding *shedding, struct record_fields *fields) {
    if (shedding->percent == 0) {
        fields->weight = 0;
    } else {
        fields->vnodes = (uint16_t)((fields->vnodes * shedding->percent + ALL - 1) / ALL);
    }
    return shedding->health | (shedding->percent < ALL ? MARK_REDUCED : 0U);
}
