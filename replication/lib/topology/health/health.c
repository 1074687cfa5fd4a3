/* health.c - samples the topology's health (health_state.h), and publishes it as
 * the node's metrics and conditions. */
#include "core/health/condition_posts.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/health/copies.h"
#include "replication/lib/topology/member/topology_internal.h"
#include <stdio.h>

#define SAMPLE_NS (500 * NS_PER_MS)
/* Comparing the record with gossip requires parsing every member's report, so it runs less often
 * for a larger roster. Coordinators keep up with it, and the other members of a large roster save
 * the CPU time. */
#define AVAILABILITY_NS_PER_MEMBER NS_PER_MS
#define BYSTANDER_NS_PER_MEMBER (20 * NS_PER_MS)
/* Tracking a change requires parsing every member's report, so in a larger roster only coordinators
 * do it. */
enum { WATCHED_ROSTER_MAX = 64 };

static bool is_watcher(const struct henge_topology *topology) {
    return topology->record->members_count <= WATCHED_ROSTER_MAX ||
           topology->steering.health != HENGE_STORE_UNKNOWN;
}

static void change_sample(struct henge_topology *topology) {
    const struct topology_record *record = topology->record;
    const struct survey *survey = &topology->survey;
    const bool watches = record != NULL && change_is_in_progress(record) && is_watcher(topology);
    bool is_blocked = false;
    if (watches) {
        survey_refresh(topology);
        for (uint32_t i = 0; i < survey->record.members_count; i++) {
            is_blocked |= survey->members[i].is_blocking;
        }
    }
    struct topology_health *health = &topology->health;
    const uint64_t change_epoch = watches ? record->change_epoch : 0;
    const uint64_t percent = watches ? (uint64_t)(100 * survey->status.progress) : 0;
    if (change_epoch != health->change_epoch || percent != health->progress_percent) {
        health->progress_ns = topology->now_ns;
    }
    health->change_epoch = change_epoch;
    health->progress_percent = percent;
    health->is_blocked = is_blocked;
}

/* If no coordinator can use the store, store_unusable or store_unreachable reports that instead. */
static void store_access_sample(struct henge_topology *topology) {
    const struct coordinator_cluster cluster = steering_cluster(topology);
    const struct store_access access = coordinator_store_access(&cluster);
    char *text = topology->health.access_failure;
    const size_t capacity = sizeof(topology->health.access_failure);
    text[0] = '\0';
    for (uint32_t i = 0; i < access.failing_count && access.usable_count > 0; i++) {
        const size_t used = strlen(text);
        (void)snprintf(text + used, capacity - used, "%s%s (%s)", i > 0 ? ", " : "",
                       access.failing[i].name, henge_store_health_text(access.failing[i].store));
    }
    if (store_access_is_fragile(&access)) {
        const size_t used = strlen(text);
        (void)snprintf(text + used, capacity - used, "; failover may depend on %s alone",
                       access.first_usable);
    }
}

static void space_sample(struct henge_topology *topology) {
    struct name_list *low = &topology->health.low_on_space;
    *low = (struct name_list){0};
    for (uint32_t i = 0; topology->health.lacks_space && i < topology->record->members_count; i++) {
        if ((presence_of(topology, i).faults.flags & FAULT_SPACE_LOW) != 0) {
            name_list_add(low, topology->record->members[i].name);
        }
    }
    (void)name_list_finish(low);
}

static void roster_sample(struct henge_topology *topology, uint64_t peers_version) {
    struct topology_health *health = &topology->health;
    struct availability availability;
    if (!availability_measure(topology, &availability) || !copies_sample_lags(topology)) {
        return;
    }
    health->availability = availability;
    if (!assessment_advise(topology, health->store, health->next_step)) {
        return;
    }
    health->peers_version = peers_version;
    health->availability_ns =
        topology->now_ns +
        topology->record->members_count *
            (is_watcher(topology) ? AVAILABILITY_NS_PER_MEMBER : BYSTANDER_NS_PER_MEMBER);
    store_access_sample(topology);
    space_sample(topology);
    partition_health_sample(topology);
}

static void availability_sample(struct henge_topology *topology, uint64_t peers_version) {
    struct topology_health *health = &topology->health;
    const bool is_stalled = henge_condition_is_active(topology->node, "change_stalled");
    const bool is_blocked = henge_condition_is_active(topology->node, "udp_blocked");
    if ((topology->record != NULL && assessment_track_contact(topology)) ||
        is_stalled != topology->advice.is_change_stalled ||
        is_blocked != topology->advice.is_udp_blocked) {
        topology->advice.is_udp_blocked = is_blocked;
        topology->advice.is_change_stalled = is_stalled;
        health->peers_version = 0;
    }
    if (topology->record == NULL || topology->now_ns < health->availability_ns ||
        health->peers_version == peers_version) {
        return;
    }
    /* Without the memory, each report is parsed whenever it is needed. */
    const size_t bytes = topology->record->members_count * sizeof(*health->presences);
    struct presence *presences = memory_alloc(&topology->memory, bytes, HENGE_MEMORY_CORE);
    for (uint32_t i = 0; presences != NULL && i < topology->record->members_count; i++) {
        presences[i] = presence_of(topology, i);
    }
    health->presences = presences;
    roster_sample(topology, peers_version);
    health->presences = NULL;
    memory_release(&topology->memory, presences, bytes, HENGE_MEMORY_CORE);
}

static void heartbeat(struct henge_topology *topology, bool is_watched) {
    struct evidence *evidence = &topology->env->evidence;
    henge_watchdog_progress(&evidence->own);
    if (evidence_is_watched(evidence) != is_watched) { /* all workers read this cache line */
        atomic_store_explicit(&evidence->is_watched, is_watched, memory_order_relaxed);
    }
}

static void sample(struct henge_topology *topology) {
    struct topology_health *health = &topology->health;
    const struct coordinator_cluster cluster = steering_cluster(topology);
    struct topology_report report;
    health->sample_ns = topology->now_ns + SAMPLE_NS;
    health->store =
        coordinator_find(&cluster, &report) != NULL ? report.store : HENGE_STORE_UNKNOWN;
    health->exceeded = report.exceeded;
    health->lacks_space = report.lacks_space;
    const uint64_t surveyed_epoch = topology->survey.record.epoch;
    change_sample(topology);
    /* Decoding a large record takes milliseconds, so the rest is left to another poll. */
    if (topology->survey.record.epoch != surveyed_epoch &&
        topology->survey.record.members_count > WATCHED_ROSTER_MAX) {
        health->sample_ns = topology->now_ns + NS_PER_MS;
        wake_at(topology, health->sample_ns);
        return;
    }
    availability_sample(topology, cluster.peers_version);
}

static void counters_publish(struct henge_topology *topology) {
    const struct topology_health *health = &topology->health;
    struct topology_counters *counters = &topology->env->counters->topology;
    counter_set(&counters->store, health->store);
    counter_set(&counters->change_epoch, health->change_epoch);
    counter_set(&counters->progress_percent, health->progress_percent);
    counter_set(&counters->unavailable_ppm, health->availability.unavailable_ppm);
    counter_set(&counters->unrecorded, health->availability.unrecorded);
    counter_set(&counters->lag_seconds, health->lagging.own.seconds);
    counter_set(&counters->lag_keys, health->lagging.own.keys);
}

static void conditions_post(struct henge_topology *topology, bool is_withdrawn) {
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        const struct topology_rule *rule = &topology_rules[id];
        struct henge_condition_state state;
        if (rule->holds != NULL && !is_withdrawn && rule->holds(topology)) {
            rule->describe(topology, &state);
            condition_post(topology->node, id, &state);
        } else if (rule->holds != NULL) {
            condition_post(topology->node, id, NULL);
        }
    }
    condition_post_next_step(topology->node, topology->health.next_step);
}

void health_publish(struct henge_topology *topology) {
    const struct readiness *readiness = &topology->readiness;
    struct topology_health *health = &topology->health;
    struct topology_counters *counters = &topology->env->counters->topology;
    heartbeat(topology, !topology->options.is_observer);
    counter_set(&counters->unsynced_epoch,
                topology->options.is_observer ? 0 : readiness->quiesced_epoch + 1);
    counter_set(&counters->has_save_failed, readiness->file == MEMBER_FILE_FAILING);
    /* Advice that an epoch has made obsolete is worse than none. */
    if (topology->record != NULL && topology->record->epoch != topology->advice.epoch) {
        counter_set(&counters->faults, identity_lacks_data_dir(topology) ? FAULT_NO_DATA_DIR : 0);
        copies_sample_catching_up(topology);
        topology->advice.epoch = topology->record->epoch;
        topology->advice.text[0] = '\0';
        health->peers_version = 0;
        if (topology->record->members_count <= WATCHED_ROSTER_MAX) {
            health->sample_ns = health->availability_ns = 0;
        }
    }
    if (topology->now_ns >= health->sample_ns) { /* otherwise a poll follows within a second */
        sample(topology);
        counters_publish(topology);
    }
    conditions_post(topology, false);
}

void health_withdraw(struct henge_topology *topology) {
    struct topology_counters *counters = &topology->env->counters->topology;
    topology->health = (struct topology_health){.store = HENGE_STORE_UNKNOWN};
    counters_publish(topology);
    counter_set(&counters->faults, 0);
    counter_set(&counters->unsynced_epoch, 0);
    counter_set(&counters->has_save_failed, false);
    conditions_post(topology, true);
    heartbeat(topology, false);
}
