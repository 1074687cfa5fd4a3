/* space_level.c - turns measurements into a level, and announces it to the shards,
 * the node and the other members. See space.h. */
#include "base/min_max.h"
#include "core/managed/record/fault_report.h"
#include "core/managed/record/space_report.h"
#include "replication/lib/replica/space/space.h"
#include "replication/lib/replica/space/space_meter.h"
#include "replication/lib/replica/space/volumes.h"
#include "replication/lib/replica/tasks/offloading.h"

#define BUSY_PERIOD_NS (100 * NS_PER_MS)
#define IDLE_PERIOD_NS NS_PER_S
/* All members together refresh their reports at most ten times a second. */
#define REPORT_NS_PER_MEMBER (100 * NS_PER_MS)
enum { REPLICAS_TO_SPARE_ONE = 3 };

/* --- Levels --- */

static uint64_t reserve_of(const struct henge_space *space) {
    return space_reserve_of(space->capacity_bytes);
}

static enum space_level level_of(const struct henge_space *space, enum space_level previous) {
    const uint64_t reserve = reserve_of(space);
    /* A large disk that other files have mostly filled may still have ample space for this data. */
    const uint64_t usable = space->stored_bytes + space->free_bytes;
    const uint64_t thresholds[] = {[SPACE_NEARLY_FULL] =
                                       max_of(NEARLY_FULL_RESERVES * reserve, usable / 20 * 3),
                                   [SPACE_SHORT] = reserve * 3 / 2,
                                   [SPACE_FULL] = reserve};
    enum space_level level = reserve != 0 ? SPACE_FULL : SPACE_AMPLE;
    while (level > SPACE_AMPLE &&
           space->free_bytes >= thresholds[level] + (level <= previous ? reserve / 2 : 0)) {
        level--;
    }
    return level;
}

/* The rewrites of keys that a full member has missed add to its data, and could leave no space for
 * epochs and tombstones. Rewrites that add nothing may go on, however little other files leave. */
static bool is_exhausted(struct member_space *own, const struct henge_space *space,
                         enum space_level previous) {
    own->stored_when_full = previous >= SPACE_FULL
                                ? min_of(own->stored_when_full, space->stored_bytes)
                                : space->stored_bytes;
    return space->free_bytes < reserve_of(space) / 4 &&
           space->stored_bytes > own->stored_when_full + space->free_bytes;
}

/* A full primary must reject puts, so it asks to be set aside like a member whose storage has run
 * out of space. That helps only if most owners have space. Otherwise the cluster is full, and
 * failovers would only disturb it. A member that is not up is no primary, and must catch up on
 * deletions. */
static bool should_stand_aside(struct henge_shard *shard) {
    if (!shard->replica->space.is_aside && !roster_is_up(shard->view, shard->self)) {
        return false;
    }
    const struct topology_record *record = &shard->view->topology->record;
    uint32_t owners = 0, with_space = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const uint32_t slot = view_topology_slot(shard->view->topology, i);
        if (record->members[i].weight != 0) {
            owners++;
            with_space += slot != shard->self && peer_at(shard, slot)->shards != 0 &&
                          (peer_at(shard, slot)->faults & FAULT_SPACE_SHORT) == 0;
        }
    }
    return record->replicas >= REPLICAS_TO_SPARE_ONE && with_space > 1 && 2 * with_space >= owners;
}

/* --- Announcing --- */

static bool differs(uint64_t reported, uint64_t actual, uint64_t tolerance) {
    return max_of(reported, actual) - min_of(reported, actual) >
           max_of(max_of(tolerance, reported / 16), 1 << SPACE_REPORT_SHIFT);
}

/* A member that fills up from empty reports about 80 times. */
static void report(struct henge_shard *shard, const struct henge_space *space, bool is_urgent) {
    struct member_space *own = &shard->replica->space;
    const uint64_t reserve = reserve_of(space);
    const struct space_report actual = {.spare_bytes =
                                            max_of(space->free_bytes, 2 * reserve) - 2 * reserve,
                                        .stored_bytes = space->stored_bytes};
    const uint64_t tolerance = max_of(reserve / 4, space->stored_bytes / 64);
    struct space_report reported;
    struct henge_member self;
    char text[SPACE_REPORT_BYTES];
    if (!is_urgent &&
        (shard->now_ns < own->report_ns ||
         henge_members_by_slot(shard->view, shard->self, &self) != HENGE_OK || reserve == 0 ||
         (space_report_read(henge_member_metadata_get(&self, SPACE_REPORT_KEY), &reported) &&
          !differs(reported.spare_bytes, actual.spare_bytes, tolerance) &&
          !differs(reported.stored_bytes, actual.stored_bytes, tolerance)))) {
        return;
    }
    own->report_ns = shard->now_ns + max_of(IDLE_PERIOD_NS, henge_members_count(shard->view) *
                                                                REPORT_NS_PER_MEMBER);
    space_report_write(actual, text);
    /* The call also wakes the gossip thread, which then advertises the new flags. A failure is
     * retried at report_ns. */
    const enum henge_status status =
        henge_node_set_metadata(shard->replica->node, SPACE_REPORT_KEY, reserve != 0 ? text : NULL);
    (void)status;
}

static void publish(struct henge_replica *replica, const struct henge_space *space,
                    uint32_t faults) {
    struct replica_counters *counters = &replica->env->counters->replica;
    counter_set(&counters->capacity_bytes, space->capacity_bytes);
    counter_set(&counters->free_bytes, space->free_bytes);
    counter_set(&counters->stored_bytes, space->stored_bytes);
    counter_set(&counters->space_faults, faults);
}

static void announce(struct henge_shard *shard, const struct henge_space *space) {
    struct henge_replica *replica = shard->replica;
    struct member_space *own = &replica->space;
    const enum space_level previous = (enum space_level)counter_get(&own->level);
    const enum space_level level =
        is_exhausted(own, space, previous) ? SPACE_EXHAUSTED : level_of(space, previous);
    counter_set(&own->free_bytes, space->free_bytes);
    counter_set(&own->reserve_bytes, reserve_of(space));
    counter_set(&own->value_bytes_max, space->value_bytes_max);
    counter_set(&own->level, level);
    counter_add(&own->number, 1);
    own->is_aside = level >= SPACE_FULL && shard->epoch != 0 && should_stand_aside(shard);
    const uint32_t faults = (level >= SPACE_NEARLY_FULL ? FAULT_SPACE_LOW : 0u) |
                            (level >= SPACE_SHORT ? FAULT_SPACE_SHORT : 0u) |
                            (level >= SPACE_FULL ? FAULT_SPACE_FULL : 0u) |
                            (own->is_aside ? FAULT_STORAGE_FULL : 0u);
    const bool has_changed = faults != counter_get(&replica->env->counters->replica.space_faults);
    publish(replica, space, faults);
    if (shard->epoch != 0) {
        report(shard, space, has_changed);
    }
}

/* --- Measuring --- */

void space_level_step(struct henge_shard *shard) {
    const struct henge_replica_options *options = &shard->replica->options;
    struct member_space *own = &shard->replica->space;
    struct volume_summary summary = {0};
    if (own->meter == NULL && options->measure_space == NULL) {
        return;
    }
    const uint64_t due_ns =
        own->began_ns + (counter_get(&own->is_wanted) != 0 ? BUSY_PERIOD_NS : IDLE_PERIOD_NS);
    if (!own->is_measuring) {
        /* An idle shard polls about once a second anyway. */
        if (own->began_ns != 0 && shard->now_ns < due_ns) {
            shard_wake_at(shard, counter_get(&own->is_wanted) != 0 ? due_ns : TIME_NEVER);
            return;
        }
        own->began_ns = shard->now_ns;
        counter_set(&own->is_wanted, false);
        if (own->meter != NULL) {
            space_meter_begin(own->meter, shard_offloading(shard));
        }
    }
    own->is_measuring = own->meter != NULL && !space_meter_take(own->meter, &summary);
    if (!own->is_measuring) {
        if (options->measure_space != NULL) {
            options->measure_space(options->context, &summary.space);
        }
        const struct henge_space space = volumes_limit(&summary);
        announce(shard, &space);
        shard_wake_at(shard, counter_get(&own->is_wanted) != 0 ? own->began_ns + BUSY_PERIOD_NS
                                                               : TIME_NEVER);
    }
}

enum henge_status space_open(struct henge_replica *replica,
                             const struct henge_replica_options *options) {
    const struct service_env *env = replica->env;
    /* A simulation must not depend on the host's disk. */
    if (env->config->data_dir[0] == '\0' || env->clock->is_simulated) {
        return HENGE_OK;
    }
    replica->space.meter = space_meter_create(&replica->memory, env->config->data_dir, options);
    return replica->space.meter != NULL ? HENGE_OK : HENGE_NO_MEMORY;
}

void space_close(struct henge_replica *replica) {
    space_meter_destroy(&replica->memory, replica->space.meter);
    if (counter_get(&replica->space.number) != 0) {
        publish(replica, &(struct henge_space){0}, 0);
        const enum henge_status status =
            henge_node_set_metadata(replica->node, SPACE_REPORT_KEY, NULL);
        (void)status; /* a report that remains is ignored once the member is marked down */
    }
}
