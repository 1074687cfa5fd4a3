/* core/node/rings/ring_policy.c - see ring_policy.h. */
#include "core/node/rings/ring_policy.h"
#include "base/clock.h"
#include "base/mutant.h"

/* An upper bound on the probe periods for which a partition can delay a new ring. */
enum { REMOVAL_PERIODS = 20 };

bool ring_policy_is_live(uint8_t status) {
    return status == HENGE_ALIVE || status == HENGE_SUSPECT;
}

/* For a DEAD member: how much longer it stays in the ring. */
static uint64_t delay_left_ns(const struct table *table, uint32_t slot, uint64_t removal_delay_ns,
                              uint64_t now_ns) {
    const uint64_t age_ns = table_status_age_ns(table, slot, now_ns);
    return age_ns < removal_delay_ns ? removal_delay_ns - age_ns : 0;
}

bool ring_policy_has_member(const struct table *table, uint32_t slot, uint64_t removal_delay_ns,
                            uint64_t now_ns) {
    const struct member *member = table_member(table, slot);
    return member->record != NULL &&
           (table_is_in_ring(table, slot, removal_delay_ns, now_ns) ||
            (member->status == HENGE_LEFT && MUTANT(RING_KEEPS_THE_LEFT)));
}

bool ring_policy_was_in(const struct member_change *change, uint64_t removal_delay_ns) {
    const bool leaves_during_delay =
        removal_delay_ns > 0 && change->before_status == HENGE_DEAD && change->status == HENGE_LEFT;
    return !change->is_new && (leaves_during_delay || ring_policy_is_live(change->before_status));
}

bool ring_policy_is_in(const struct member_change *change) {
    return !change->is_forgotten && ring_policy_is_live(change->status);
}

uint64_t ring_policy_next_removal_ns(const struct table *table, uint64_t removal_delay_ns,
                                     uint64_t now_ns) {
    uint64_t next_ns = TIME_NEVER;
    for (uint32_t slot = 0; removal_delay_ns != UNTIL_REMOVED && slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record != NULL && member->status == HENGE_DEAD) {
            const uint64_t left_ns = delay_left_ns(table, slot, removal_delay_ns, now_ns);
            next_ns = left_ns > 0 ? time_earlier(next_ns, now_ns + left_ns) : next_ns;
        }
    }
    return next_ns;
}

uint64_t ring_policy_dead_owner_ns(const struct henge_config *config) {
    const uint64_t removed_ms = (uint64_t)config->ring_removal_delay_ms +
                                config->publish_window_max_ms +
                                (uint64_t)REMOVAL_PERIODS * config->probe_period_ms;
    return config->ring_removal_delay_ms > 0 ? removed_ms * NS_PER_MS : 0;
}

bool ring_policy_holds_data(const struct henge_config *config) {
    return config->ring_policy == HENGE_RING_POLICY_STORAGE || config->ring_removal_delay_ms > 0 ||
           config->ring_await_data != 0;
}
