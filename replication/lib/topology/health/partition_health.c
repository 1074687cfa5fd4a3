/* partition_health.c - reports what is wrong with a topology's placement: a
 * setting that disagrees with the record, members that cannot follow it, and layouts that no
 * assignment can balance. None of that changes what the member does. */
#include "base/hash.h"
#include "core/health/zone_balance.h"
#include "core/managed/record/change_phase.h"
#include "ring/partitions.h"
#include "ring/zone_risk.h"
#include "core/managed/record/topology_record.h"
#include "replication/lib/topology/member/topology_internal.h"

enum { IMBALANCE_PERMILLE_MAX = 1100 };

static void outdated_sample(struct henge_topology *topology) {
    struct name_list *outdated = &topology->health.outdated;
    struct henge_member member;
    *outdated = (struct name_list){0};
    for (size_t i = 0;
         topology->record->has_expiry && henge_members_at(topology->view, i, &member) == HENGE_OK;
         i++) {
        if (member.status <= HENGE_SUSPECT && member_expiry_stance(&member) == EXPIRY_UNSUPPORTED) {
            name_list_add(outdated, member.name);
        }
    }
    (void)name_list_finish(outdated);
}

static void setting_check(struct henge_topology *topology) {
    const bool has_partitions = topology_tables_are_needed(topology->record);
    /* A custom hash always has partitions, whatever the setting. */
    const bool wants_partitions =
        topology->options.placement == HENGE_PLACEMENT_PARTITIONS || topology->record->hash_id != 0;
    if (has_partitions && !wants_partitions && !topology->options.is_observer &&
        !topology->placement.has_logged_setting) {
        topology->placement.has_logged_setting = true;
        log_write(log_of(topology), HENGE_LOG_WARN,
                  "%s: topology.placement = ring is ignored, because the topology has partitions",
                  topology->env->config->name);
    }
}

/* Returns false if out of memory. */
static bool limits_of(struct henge_topology *topology, struct partition_limits *limits_out) {
    const struct topology_record *record = topology->record;
    const size_t bytes = record->members_count * sizeof(struct partition_member);
    struct partition_member *members = memory_alloc(&topology->memory, bytes, HENGE_MEMORY_CORE);
    for (uint32_t i = 0; members != NULL && i < record->members_count; i++) {
        members[i] = (struct partition_member){.zone = record->members[i].zone,
                                               .weight = record->members[i].next_weight};
    }
    const struct partition_layout layout = {.members = members,
                                            .members_count = record->members_count,
                                            .replicas = record->replicas,
                                            .partitions =
                                                record->tables[HENGE_RING_NEXT].partitions};
    const bool is_ok =
        members != NULL && partitions_limits(&topology->memory, &layout, limits_out) == HENGE_OK;
    memory_release(&topology->memory, members, bytes, HENGE_MEMORY_CORE);
    return is_ok;
}

static void limits_log(struct henge_topology *topology, const struct partition_limits *limits) {
    const struct topology_record *record = topology->record;
    const char *name = topology->env->config->name;
    if (limits->zones > 1 && limits->zones < record->replicas) {
        log_write(
            log_of(topology), HENGE_LOG_WARN,
            "%s: there are only %u zones for %u replicas, so the owners of a key share zones; "
            "add members in another zone",
            name, limits->zones, record->replicas);
    }
    if (limits->zones_permille > IMBALANCE_PERMILLE_MAX) {
        log_write(log_of(topology), HENGE_LOG_WARN,
                  "%s: unequal zones or weights give some members %.2f times their share of the "
                  "replicas; give the zones equal total weight",
                  name, limits->zones_permille / 1000.0);
    }
    if (limits->rounding_permille > IMBALANCE_PERMILLE_MAX) {
        log_write(log_of(topology), HENGE_LOG_WARN,
                  "%s: %u partitions are too few for these members, so some get %.2f times their "
                  "share of the primaries; use fewer members or more similar weights",
                  name, record->tables[HENGE_RING_NEXT].partitions,
                  limits->rounding_permille / 1000.0);
    }
}

/* Returns 0 for a number of replicas that the estimate does not cover. */
static uint32_t token_load_percent(const struct topology_record *record) {
    struct zone_balance balance = {0};
    if (record->replicas != ZONE_BALANCE_REPLICAS) {
        return 0;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        zone_balance_add(&balance, member->zone,
                         (uint64_t)member->vnodes * topology_member_weight(member, HENGE_RING_NEXT),
                         member->choices_bytes > 0);
    }
    return zone_balance_load_percent(&balance);
}

static void layout_check(struct henge_topology *topology) {
    struct placement *placement = &topology->placement;
    struct partition_limits limits = {0};
    if (placement->layout_epoch == topology->record->rings_epoch ||
        (topology->record->is_partitioned && !limits_of(topology, &limits))) {
        return;
    }
    const uint64_t digest = hash64(&limits, sizeof(limits));
    if (digest != placement->layout_digest) {
        limits_log(topology, &limits);
    }
    placement->layout_epoch = topology->record->rings_epoch;
    placement->layout_digest = digest;
    topology->health.zone_load_percent = topology->record->is_partitioned
                                             ? limits.zones_permille / 10
                                             : token_load_percent(topology->record);
}

/* A change of partitions passes through uneven tables, and evens them out by itself. */
static void zone_risk_sample(struct henge_topology *topology) {
    struct topology_health *health = &topology->health;
    const struct henge_ring *ring = henge_view_ring(topology->view, HENGE_RING_CURRENT);
    if (topology->record->is_partitioned && change_is_in_progress(topology->record)) {
        health->zone_risk = 0;
        health->zone_risk_fingerprint = 0;
    } else if (health->zone_risk_fingerprint != henge_ring_fingerprint(ring)) {
        health->zone_risk = ring_zone_risk(ring, topology->record->replicas);
        health->zone_risk_fingerprint = henge_ring_fingerprint(ring);
    }
}

void partition_health_sample(struct henge_topology *topology) {
    outdated_sample(topology);
    setting_check(topology);
    layout_check(topology);
    zone_risk_sample(topology);
}
