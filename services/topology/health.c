/* services/topology/health.c - publishes this thread's private state to the node's metrics and
 * conditions. See struct topology_health. */
#include "core/health/condition_advice.h"
#include "services/topology/topology_internal.h"
#include <stdio.h>

#define SAMPLE_NS (500 * NS_PER_MS)
/* Comparing the record with gossip requires parsing every member's report, so it runs less often
 * for a larger roster. */
#define AVAILABILITY_NS_PER_MEMBER NS_PER_MS
/* Tracking a change requires parsing every member's report, so in a larger roster only coordinators
 * do it. */
enum { WATCHED_ROSTER_MAX = 64 };

static struct topology_health *health_of(const struct henge_topology *topology) {
    return &topology->node->conditions.topology;
}

static void change_sample(struct henge_topology *topology) {
    const struct topology_record *record = topology->record;
    const struct survey *survey = &topology->survey;
    const bool watches = record != NULL && record->change_epoch != 0 &&
                         (record->members_count <= WATCHED_ROSTER_MAX ||
                          topology->steering.health != HENGE_STORE_UNKNOWN);
    bool is_blocked = false;
    if (watches) {
        survey_refresh(topology);
        for (uint32_t i = 0; i < survey->record.members_count; i++) {
            is_blocked |= survey->members[i].is_blocking;
        }
    }
    struct topology_health *health = health_of(topology);
    counter_set(&health->watches_change, watches);
    counter_set(&health->progress_percent, watches ? (uint64_t)(100 * survey->status.progress) : 0);
    counter_set(&health->is_blocked, is_blocked);
}

/* If no coordinator can use the store, store_unusable or store_unreachable reports that instead. */
static void store_access_sample(struct henge_topology *topology) {
    const struct coordinator_cluster cluster = steering_cluster(topology);
    const struct store_access access = coordinator_store_access(&cluster);
    char cause[HENGE_CONDITION_TEXT_BYTES] = "";
    for (uint32_t i = 0; i < access.failing_count && access.usable_count > 0; i++) {
        const size_t used = strlen(cause);
        (void)snprintf(cause + used, sizeof(cause) - used, "%s%s (%s)",
                       i > 0 ? ", " : "some coordinators cannot use the topology store: ",
                       access.failing[i].name, henge_store_health_text(access.failing[i].store));
    }
    if (store_access_is_fragile(&access)) {
        const size_t used = strlen(cause);
        (void)snprintf(cause + used, sizeof(cause) - used, "; failover may depend on %s alone",
                       access.first_usable);
    }
    advice_post(&health_of(topology)->store_access, cause);
}

static void availability_sample(struct henge_topology *topology, uint64_t peers_version) {
    struct availability availability;
    struct topology_health *health = health_of(topology);
    char remedy[HENGE_CONDITION_TEXT_BYTES];
    const bool is_stalled = henge_condition_is_active(topology->node, "change_stalled");
    const bool is_blocked = henge_condition_is_active(topology->node, "udp_blocked");
    if ((topology->record != NULL && assessment_track_contact(topology)) ||
        is_stalled != topology->advice.is_change_stalled ||
        is_blocked != topology->advice.is_udp_blocked) {
        topology->advice.is_udp_blocked = is_blocked;
        topology->advice.is_change_stalled = is_stalled;
        topology->availability_version = 0;
    }
    if (topology->record == NULL || topology->now_ns < topology->availability_ns ||
        topology->availability_version == peers_version ||
        !availability_measure(topology, &availability) ||
        !assessment_advise(topology, (enum henge_store_health)counter_get(&health->store),
                           remedy)) {
        return;
    }
    topology->availability_version = peers_version;
    topology->availability_ns =
        topology->now_ns + topology->record->members_count * AVAILABILITY_NS_PER_MEMBER;
    advice_post(&health->advice, remedy);
    store_access_sample(topology);
    partition_health_sample(topology);
    counter_set(&health->is_forked, topology->advice.is_forked);
    counter_set(&health->outage_causes, availability.causes);
    counter_set(&health->unavailable_ppm, availability.unavailable_ppm);
    counter_set(&health->unrecorded, availability.unrecorded);
    counter_set(&health->first_misplaced, availability.first_misplaced);
    counter_set(&health->misplaced, availability.misplaced);
}

static void heartbeat(struct henge_topology *topology, bool is_watched) {
    struct evidence *evidence = &topology->node->evidence;
    henge_watchdog_progress(&evidence->own);
    if (evidence_is_watched(evidence) != is_watched) { /* all workers read this cache line */
        atomic_store_explicit(&evidence->is_watched, is_watched, memory_order_relaxed);
    }
}

static void limit_publish(struct topology_health *health, enum topology_limit exceeded) {
    atomic_store_explicit(&health->exceeded_limit,
                          exceeded != LIMIT_NONE ? topology_limit_name(exceeded) : NULL,
                          memory_order_relaxed);
}

void health_publish(struct henge_topology *topology) {
    const struct readiness *readiness = &topology->readiness;
    struct topology_health *health = health_of(topology);
    counter_set(&health->is_polled, true);
    heartbeat(topology, !topology->options.is_observer);
    counter_set(&health->unsynced_epoch,
                topology->options.is_observer ? 0 : readiness->quiesced_epoch + 1);
    counter_set(&health->has_save_failed, readiness->file == MEMBER_FILE_FAILING);
    counter_set(&health->is_foreign, readiness->state == READINESS_FOREIGN);
    counter_set(&health->has_other_salt, topology->placement.state == PLACEMENT_OTHER_SALT);
    counter_set(&health->other_replicas, topology->placement.other_replicas);
    /* Advice that an epoch has made obsolete is worse than none. */
    if (topology->record != NULL && topology->record->epoch != topology->advice.epoch) {
        counter_set(&health->lacks_data_dir, identity_lacks_data_dir(topology));
        topology->advice.epoch = topology->record->epoch;
        topology->advice.text[0] = '\0';
        topology->availability_version = 0;
        if (topology->record->members_count <= WATCHED_ROSTER_MAX) {
            topology->health_ns = topology->availability_ns = 0;
        }
    }
    if (topology->now_ns < topology->health_ns) {
        return; /* a later poll, within a second, samples the rest */
    }
    const struct coordinator_cluster cluster = steering_cluster(topology);
    struct topology_report report;
    topology->health_ns = topology->now_ns + SAMPLE_NS;
    counter_set(&health->store,
                coordinator_find(&cluster, &report) != NULL ? report.store : HENGE_STORE_UNKNOWN);
    limit_publish(health, report.exceeded);
    counter_set(&health->lacks_space, report.lacks_space);
    change_sample(topology);
    availability_sample(topology, cluster.peers_version);
}

void health_withdraw(struct henge_topology *topology) {
    struct topology_health *health = health_of(topology);
    counter *const all[] = {
        &health->is_polled,      &health->has_other_salt,   &health->other_replicas,
        &health->store,          &health->watches_change,   &health->progress_percent,
        &health->is_blocked,     &health->unsynced_epoch,   &health->has_save_failed,
        &health->is_foreign,     &health->unavailable_ppm,  &health->unrecorded,
        &health->misplaced,      &health->lacks_partitions, &health->zone_load_percent,
        &health->lacks_data_dir, &health->lacks_space};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        counter_set(all[i], 0);
    }
    limit_publish(health, LIMIT_NONE);
    advice_post(&health->advice, "");
    advice_post(&health->store_access, "");
    advice_post(&health->outdated, "");
    heartbeat(topology, false);
}
