/* core/background/kept_placement.c - see kept_placement.h. */
#include "core/background/kept_placement.h"
#include "base/log.h"
#include "base/min_max.h"
#include "core/node/own_record.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/table.h"
#include "ring/ring.h"
#include <stdio.h>
#include <string.h>

static uint64_t rules_hash(const struct henge_config *config, bool has_even_zones) {
    return ring_rules_hash(config->ring_salt, ring_algorithm(has_even_zones));
}

static uint64_t salt_hash(const struct henge_config *config) {
    return rules_hash(config, false);
}

static bool has_keys_to_keep(const struct henge_node *node) {
    const struct ring_settings *ring = &node->files.ring;
    const bool has_weight = (ring->has_weight ? ring->weight : node->config.weight) > 0;
    /* A member whose weight has dropped to 0 has its place until it has handed off its data. */
    const bool may_hand_off = node->config.ring_await_data != 0 && node->files.placement.has_place;
    return node->config.ring_policy == HENGE_RING_POLICY_STORAGE && (has_weight || may_hand_off);
}

/* A data_dir of an older release has version 0. An empty one has no placement to change. */
static bool adopts_configuration(const struct henge_node *node) {
    const struct node_files *files = &node->files;
    return (files->placement.exists || files->previous_generation != 0) &&
           node->config.ring_placement_version > files->placement.version;
}

/* Returns the ring_rules_hash under which the member had its keys, or 0 if it had none. Older
 * releases recorded it only with the other owners. */
static uint64_t saved_rules(const struct henge_node *node) {
    const struct saved_placement *saved = &node->files.placement;
    if (!saved->exists) {
        return node->files.owners != NULL ? saved_owners_ring_parameters(node->files.owners) : 0;
    }
    if (!saved->has_place) {
        return 0;
    }
    return saved->salt_hash == salt_hash(&node->config)
               ? rules_hash(&node->config, saved->has_even_zones)
               : saved->salt_hash;
}

bool kept_placement_open(struct henge_node *node, char *reason, size_t capacity) {
    struct henge_config *config = &node->config;
    if (!has_keys_to_keep(node)) {
        return true;
    }
    if (adopts_configuration(node)) {
        log_write(&node->runtime->log, HENGE_LOG_INFO,
                  "%s: ring.placement_version has been raised to %u, so the configured placement "
                  "replaces the saved one",
                  config->name, config->ring_placement_version);
        return true;
    }
    const uint64_t rules = saved_rules(node);
    const bool has_even_zones = config->ring_even_zones != 0;
    if (rules == 0 || rules == rules_hash(config, has_even_zones)) {
        return true;
    }
    if (rules == rules_hash(config, !has_even_zones)) {
        config->ring_even_zones = !has_even_zones;
        node->files.has_kept_even_zones = true;
        return true;
    }
    (void)snprintf(reason, capacity,
                   "ring_salt differs from the one that data_dir was used with, which would give "
                   "most keys other owners. Use the old key file, or a new one from 'henge keygen "
                   "--like OLD'. To move the keys, restart all members with ring.placement_version "
                   "= %u. To join another cluster, empty data_dir",
                   node->files.placement.version + 1);
    return false;
}

static void apply_default_tokens(const struct henge_node *node, struct record_fields *self,
                                 struct membership_settings *settings) {
    const struct henge_config *config = &node->config;
    const struct saved_placement *saved = &node->files.placement;
    /* A predecessor may have chosen, whether or not this process would. */
    settings->has_token_choices = config->ring_await_data != 0 && config->topology_store[0] == '\0';
    settings->chooses_tokens_first =
        settings->has_token_choices && has_keys_to_keep(node) && node->files.is_unused;
    if (saved->has_place) {
        self->choices = saved->tokens.choices;
        self->choices_bytes = saved->tokens.choices_bytes;
    }
}

void kept_placement_apply(const struct henge_node *node, struct record_fields *self,
                          struct membership_settings *settings) {
    const struct saved_placement *saved = &node->files.placement;
    const bool keeps = has_keys_to_keep(node) && !adopts_configuration(node);
    settings->inherits_placement = keeps && !saved->exists;
    if (node->config.ring_token_choices == 0) {
        apply_default_tokens(node, self, settings);
    }
    if (!keeps || !saved->has_place) {
        return;
    }
    if (settings->has_role_rings) {
        (void)own_record_set_pair(self, "role", saved->role);
    }
    (void)own_record_set_pair(self, "region", saved->region);
    (void)own_record_set_pair(self, "zone", saved->zone);
    self->vnodes = saved->vnodes;
    self->choices = saved->tokens.choices;
    self->choices_bytes = saved->tokens.choices_bytes;
    settings->chooses_tokens_first = false;
}

void kept_placement_collect(const struct henge_node *node, struct saved_placement *placement_out) {
    const struct gossip_node *gossip = node->gossip;
    const struct saved_placement *saved = &node->files.placement;
    struct record_fields own;
    membership_own_fields(gossip->membership, &own);
    const bool is_storage = gossip->settings.ring_removal_delay_ns == UNTIL_REMOVED;
    /* Tokens that were chosen by default are saved nowhere else, so they outlive the policy. */
    const bool has_default_tokens = gossip->settings.token_choices == 0 && own.choices_bytes > 0;
    const struct member *self = membership_member(gossip->membership, 0);
    /* During a handoff, the record shows the last weight. */
    const bool has_weight = own.weight > 0 || self->record->weight > 0;
    /* A managed topology records the placement itself. */
    const bool has_place = (is_storage || has_default_tokens) && has_weight &&
                           gossip->topology == NULL && self->status != HENGE_LEFT;
    /* Until it has joined, a member may yet take over a predecessor's placement. */
    const bool is_final =
        counter_get(&gossip->counters.is_joined) != 0 && !gossip_node_is_about_to_choose(gossip);
    *placement_out = (struct saved_placement){.exists = false};
    if (has_place ? !is_final : !is_storage && !saved->exists) {
        return;
    }
    *placement_out = (struct saved_placement){
        .exists = true,
        .version = max_of(saved->version, node->config.ring_placement_version),
        .has_place = has_place,
        .salt_hash = salt_hash(&node->config),
        .has_even_zones = node->config.ring_even_zones != 0,
        .vnodes = own.vnodes,
        .tokens = {.are_chosen = true, .choices_bytes = own.choices_bytes}};
    memcpy(placement_out->tokens.choices, own.choices, own.choices_bytes);
    memcpy(placement_out->role, own.role, own.role_bytes);
    memcpy(placement_out->region, own.region, own.region_bytes);
    memcpy(placement_out->zone, own.zone, own.zone_bytes);
}
