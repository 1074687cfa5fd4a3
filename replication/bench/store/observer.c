/* replication/bench/store/observer.c - see observer.h. */
#include "replication/bench/store/observer.h"
#include "replication/bench/store/wakeups.h"
#include <stdlib.h>

struct member *observer_member(struct cluster *cluster) {
    if (cluster->members[cluster->observer].state != MEMBER_RUNNING) {
        cluster->observer = cluster_pick(cluster, ZONES)->index;
    }
    member_enter(&cluster->members[cluster->observer]);
    return &cluster->members[cluster->observer];
}

struct henge_topology *observer_topology(struct cluster *cluster) {
    return henge_replica_topology(observer_member(cluster)->replica);
}

struct henge_topology_status observer_status(struct cluster *cluster) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    henge_topology_status(observer_topology(cluster), &status);
    return status;
}

/* The view survives the section, because its member does not run until the time advances. */
const struct henge_ring *observer_ring(struct cluster *cluster, enum henge_ring_which which) {
    struct henge_reader *reader = observer_member(cluster)->reader;
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, which);
    henge_reader_end(reader);
    return ring;
}

static struct member *member_named(struct cluster *cluster, const char *name) {
    return &cluster->members[strtoul(name + 1, NULL, 10)];
}

static uint32_t count_owners(struct cluster *cluster, const struct henge_ring *ring, uint64_t hash,
                             bool (*matches)(const struct member *member)) {
    struct henge_route route;
    uint32_t count = 0;
    if (henge_ring_owners(ring, hash, REPLICAS, &route) != HENGE_OK) {
        return 0;
    }
    for (uint32_t i = 0; i < route.owners_count; i++) {
        count += matches(member_named(cluster, henge_ring_name(ring, route.owners[i].slot)));
    }
    return count;
}

static bool is_down(const struct member *member) {
    return !member_is_serving(member);
}

static bool is_retired(const struct member *member) {
    return member->is_retired;
}

uint32_t observer_owners_down(struct cluster *cluster, uint64_t hash) {
    const uint32_t current =
        count_owners(cluster, observer_ring(cluster, HENGE_RING_CURRENT), hash, is_down);
    const uint32_t next =
        count_owners(cluster, observer_ring(cluster, HENGE_RING_NEXT), hash, is_down);
    return current > next ? current : next;
}

uint32_t observer_owners_retired(struct cluster *cluster, const struct henge_ring *ring,
                                 uint64_t hash) {
    return count_owners(cluster, ring, hash, is_retired);
}

bool observer_is_owner(const struct henge_ring *ring, uint32_t slot, uint64_t hash) {
    struct henge_route route;
    return henge_ring_owners(ring, hash, REPLICAS, &route) == HENGE_OK &&
           henge_route_has(&route, slot);
}

static bool is_up(struct member *member, const struct henge_roster_member *entry) {
    if (entry->status != HENGE_ROSTER_UP || entry->presence != HENGE_PRESENCE_RECORDED) {
        return false;
    }
    member->is_ready = member->is_ready || wakeups_is_ready(member->node);
    return member->is_ready;
}

static bool will_run(const struct member *member) {
    return member->runtime != NULL || member->restart_ns != TIME_NEVER;
}

static uint32_t count_unsettled(struct cluster *cluster, bool needs_up) {
    struct henge_roster_member entry = {.size_bytes = sizeof(entry)};
    uint32_t unsettled = 0;
    FOR_EACH_MEMBER(member, cluster) {
        unsettled += !member->is_retired;
    }
    for (size_t i = 0; henge_topology_member_at(observer_topology(cluster), i, &entry) == HENGE_OK;
         i++) {
        struct member *member = member_named(cluster, entry.name);
        if (member->is_retired) {
            unsettled += entry.weight != 0;
        } else if (entry.weight != 0) {
            unsettled -= !needs_up || !will_run(member) ||
                         (member->state == MEMBER_RUNNING && is_up(member, &entry));
        }
    }
    return unsettled;
}

uint32_t observer_count_unsettled(struct cluster *cluster) {
    return count_unsettled(cluster, true);
}

static bool is_idle(struct cluster *cluster, bool needs_up) {
    const struct henge_topology_status status = observer_status(cluster);
    return status.epoch != 0 && status.change_epoch == 0 && status.queued == 0 &&
           count_unsettled(cluster, needs_up) == 0;
}

bool observer_has_moved(struct cluster *cluster) {
    return is_idle(cluster, false);
}

bool observer_is_settled(struct cluster *cluster) {
    return is_idle(cluster, true);
}

void observer_log_epochs(struct cluster *cluster, uint64_t *epoch) {
    enum { HISTORY_MAX = 64 };
    struct henge_history_entry entry = {.size_bytes = sizeof(entry)};
    for (size_t i = HISTORY_MAX; i-- > 0;) {
        if (henge_topology_history_at(observer_topology(cluster), i, &entry) == HENGE_OK &&
            entry.epoch > *epoch) {
            *epoch = entry.epoch;
            cluster_log(cluster, "epoch %llu by %s: %.120s", (unsigned long long)entry.epoch,
                        entry.proposer, entry.summary);
        }
    }
}
