/* core/node/node_halves.c - see node_halves.h. */
#include "core/node/node_halves.h"
#include "base/hash.h"
#include "core/managed/record/zone_links.h"
#include "core/node/rings/ring_policy.h"
#include "ring/ring.h"
#include <string.h>

static const struct profile *profile_of(enum henge_profile profile) {
    switch (profile) {
    case HENGE_PROFILE_LIFEGUARD:
        return &profile_lifeguard;
    case HENGE_PROFILE_CLASSIC:
        return &profile_classic;
    default:
        return &profile_henge;
    }
}

static uint64_t dead_shown_ns(const struct henge_config *config) {
    const uint64_t shown_ns = config->dead_shown_s * NS_PER_S;
    const uint64_t owner_ns = ring_policy_dead_owner_ns(config);
    return owner_ns > shown_ns ? owner_ns : shown_ns;
}

static const char *accepted_label(const struct henge_config *config) {
    if (config->accept_label[0] == '\0') {
        return config->label;
    }
    return strcmp(config->accept_label, "none") == 0 ? "" : config->accept_label;
}

void node_settings_gossip(const struct henge_config *config, uint32_t packet_overhead,
                          struct gossip_node_settings *settings_out) {
    const bool is_storage = config->ring_policy == HENGE_RING_POLICY_STORAGE;
    *settings_out = (struct gossip_node_settings){
        .membership =
            {
                .profile = profile_of(config->profile),
                .ring_parameters = ring_rules_hash(config->ring_salt,
                                                   ring_algorithm(config->ring_even_zones != 0)),
                .probe_period_ns = config->probe_period_ms * NS_PER_MS,
                .suspicion_max_factor = config->suspicion_max_factor,
                .tolerance_ns = config->suspicion_tolerance_ms * NS_PER_MS,
                .fanout = config->gossip_fanout,
                .gossip_tick_ns = config->gossip_tick_ms * NS_PER_MS,
                .gossip_window_ns = config->gossip_window_ms * NS_PER_MS,
                .packets_per_s = config->gossip_packets_per_s,
                .packets_burst = config->gossip_burst,
                .payload_bytes_max = config->datagram_bytes - packet_overhead,
                .members_max = config->members_max,
                .tombstone_ns = config->tombstone_hours * UINT64_C(3600) * NS_PER_S,
                .rejoin_hold_ns = config->ring_rejoin_hold_ms * NS_PER_MS,
                .removal_delay_ns = config->ring_removal_delay_ms * NS_PER_MS,
                .keeps_dead_owners = is_storage,
                .has_even_zones = config->ring_even_zones != 0,
                .replicas = (uint8_t)config->topology_replicas,
                .dead_shown_ns = dead_shown_ns(config),
                .dead_owner_ns = ring_policy_dead_owner_ns(config),
                .forget_dead_ns =
                    ring_policy_holds_data(config) ? 0 : config->ring_forget_dead_ms * NS_PER_MS,
                .dead_warning_ns = config->health_dead_warning_s * NS_PER_S,
                .label_hash = hash64_text(config->label),
                .accepted_label_hash = hash64_text(accepted_label(config)),
                .ring_bytes_max = config->ring_installed_bytes_max,
                .slow_percent = config->health_slow_percent,
                .failing_percent = config->health_failing_percent,
                .shedding_members_percent = config->health_members_percent,
                .starts_not_serving = config->health_serving == 0,
                .shared = {[SHARED_REMOVAL_DELAY_MS] = config->ring_removal_delay_ms,
                           [SHARED_POINTS_MAX] = config->ring_points_max,
                           [SHARED_INSTALLED_BYTES_MAX] = config->ring_installed_bytes_max,
                           [SHARED_MEMBERS_MAX] = config->members_max,
                           [SHARED_PROFILE] = config->profile,
                           [SHARED_PROBE_PERIOD_MS] = config->probe_period_ms,
                           [SHARED_HEALTH_MEMBERS_PERCENT] = config->health_members_percent,
                           [SHARED_TOLERANCE_MS] = config->suspicion_tolerance_ms,
                           [SHARED_RING_POLICY] = config->ring_policy},
                .publish_delay_ms = config->publish_window_max_ms,
                .verifies_deaths = (config->verify_verdicts | config->verify_members) != 0,
                .verifies_members = config->verify_members != 0,
                .rejoins_after_eviction =
                    (config->rejoin_after_eviction | config->verify_members) != 0,
                .chooses_tokens_first = config->ring_token_choices > 1,
                .has_token_choices = config->ring_token_choices > 1,
                .has_role_rings = config->ring_roles[0] != '\0',
            },
        .ring_removal_delay_ns =
            is_storage ? UNTIL_REMOVED : config->ring_removal_delay_ms * NS_PER_MS,
        .publish_window_ns = config->publish_window_ms * NS_PER_MS,
        .publish_window_max_ns = config->publish_window_max_ms * NS_PER_MS,
        .live_views_max = config->live_views_max,
        .ring_points_max = config->ring_points_max,
        .token_choices = config->ring_token_choices,
        .tracks_paths = config->probe_reachability != 0 && config->profile == HENGE_PROFILE_HENGE,
        .has_compact_rings = config->ring_compact != 0,
        .has_seeds = config->seeds_count > 0,
        .ring_roles = config->ring_roles,
    };
    memcpy(settings_out->ring_salt, config->ring_salt, sizeof(settings_out->ring_salt));
}

void node_settings_detector(const struct henge_config *config,
                            struct detector_settings *settings_out) {
    *settings_out = (struct detector_settings){
        .profile = profile_of(config->profile),
        .name_hash = hash64_text(config->name),
        .zone = zone_id(config->zone),
        .period_ns = config->probe_period_ms * NS_PER_MS,
        .timeout_min_ns = config->probe_timeout_min_ms * NS_PER_MS,
        .timeout_max_ns = config->probe_timeout_max_ms * NS_PER_MS,
        .slow_ns = config->health_slow_ms * NS_PER_MS,
        .skipped_periods = config->probe_skipped_periods,
        .indirect = config->probe_indirect,
        .peers_max = config->members_max,
    };
}

void node_settings_change(struct gossip_node *gossip, const struct henge_config *config,
                          uint64_t now_ns) {
    struct gossip_node_settings wanted;
    node_settings_gossip(config, 0, &wanted); /* the packet size is not reloadable */
    gossip_node_reconfigure(gossip, &wanted, now_ns);
}

bool node_halves_create(const struct node_start *start, uint64_t now_ns,
                        struct gossip_node **gossip_out, struct detector_node **detector_out) {
    struct gossip_node *gossip = gossip_node_create(&start->gossip, &start->gossip_hooks,
                                                    start->live_status, start->commons, now_ns);
    if (gossip == NULL) {
        return false;
    }
    /* The membership may have raised the generation that it was given. */
    struct detector_settings settings = start->detector;
    settings.generation = member_generation(membership_member(gossip->membership, 0));
    struct detector_node *detector = detector_node_create(
        &settings, start->gossip.id, &start->detector_hooks, start->live_status,
        start->peer_interning, start->commons->memory, now_ns);
    if (detector == NULL) {
        gossip_node_destroy(gossip);
        return false;
    }
    *gossip_out = gossip;
    *detector_out = detector;
    return true;
}
