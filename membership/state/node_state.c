/* membership/state/node_state.c - see node_state.h. */
#include "membership/state/node_state.h"
#include <string.h>

static struct membership_settings settings_of(const struct membership_settings *given) {
    struct membership_settings settings = *given;
    if (settings.profile == NULL) {
        settings.profile = &profile_henge;
    }
    if (settings.profile->fanout > 0) {
        settings.fanout = settings.profile->fanout;
    }
    if (settings.fanout > FANOUT_MAX) {
        settings.fanout = FANOUT_MAX;
    }
    settings.self = NULL;
    settings.stores = NULL;
    settings.former = NULL;
    settings.former_count = 0;
    return settings;
}

void node_state_reconfigure(struct node_state *state, const struct membership_settings *given) {
    const struct membership_settings wanted = settings_of(given);
    struct membership_settings *settings = &state->settings;
    settings->suspicion_max_factor = wanted.suspicion_max_factor;
    settings->tolerance_ns = wanted.tolerance_ns;
    settings->fanout = wanted.fanout;
    settings->gossip_tick_ns = wanted.gossip_tick_ns;
    settings->gossip_window_ns = wanted.gossip_window_ns;
    settings->packets_per_s = wanted.packets_per_s;
    settings->packets_burst = wanted.packets_burst;
    settings->tombstone_ns = wanted.tombstone_ns;
    settings->rejoin_hold_ns = wanted.rejoin_hold_ns;
    settings->removal_delay_ns = wanted.removal_delay_ns;
    settings->keeps_dead_owners = wanted.keeps_dead_owners;
    settings->dead_shown_ns = wanted.dead_shown_ns;
    settings->dead_owner_ns = wanted.dead_owner_ns;
    settings->forget_dead_ns = wanted.forget_dead_ns;
    settings->dead_warning_ns = wanted.dead_warning_ns;
    settings->slow_percent = wanted.slow_percent;
    settings->failing_percent = wanted.failing_percent;
    settings->shedding_members_percent = wanted.shedding_members_percent;
    settings->verifies_deaths = wanted.verifies_deaths;
    settings->rejoins_after_eviction = wanted.rejoins_after_eviction;
    settings->publish_delay_ms = wanted.publish_delay_ms;
    memcpy(settings->shared, wanted.shared, sizeof(settings->shared));
    state->bound.size = 0;
    tombstones_retain(&state->tombstones, wanted.tombstone_ns);
    state->forget_ns = state->now_ns; /* reschedules the removal of dead members */
    if (state->suspicions.count > 0) {
        state->suspicions.next_ns = 0; /* the new timeouts also apply to current suspicions */
    }
}

bool node_state_init(struct node_state *state, const struct membership_settings *settings,
                     const struct membership_observer *observer, struct record_pool *pool,
                     struct memory *memory, uint64_t now_ns) {
    *state =
        (struct node_state){.settings = settings_of(settings),
                            .observer = *observer,
                            .record_pool = pool,
                            .memory = memory,
                            .random = random_of_seed(settings->random_seed),
                            .now_ns = now_ns,
                            .created_ns = now_ns,
                            .wall_ns = now_ns,
                            .forget_ns = TIME_NEVER,
                            .isolation = {.received_ns = now_ns},
                            .replies = token_bucket_of(REPLY_PACKETS_PER_S, REPLY_PACKETS_BURST),
                            .notices = token_bucket_of(NOTICES_PER_S, NOTICES_BURST)};
    table_init(&state->table, memory, pool, settings->members_max, now_ns);
    state->table.expected = settings->slots_expected;
    state->table.is_zone_blind = !state->settings.profile->is_zone_aware;
    uint32_t tombstones_max = settings->members_max * 2;
    tombstones_max = tombstones_max > TOMBSTONES_MAX ? TOMBSTONES_MAX : tombstones_max;
    return tombstones_init(&state->tombstones, memory, tombstones_max, settings->tombstone_ns);
}

void node_state_deinit(struct node_state *state) {
    tombstones_deinit(&state->tombstones);
    table_deinit(&state->table);
}
