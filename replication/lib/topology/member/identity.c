/* identity.c - identifies this member's disk and process, and detects a disk that
 * has been rolled back, for example to a backup or a snapshot.
 *
 * The record contains two facts that were written to the disk before any coordinator learned of
 * them: the member's run, and an epoch that it had synced. A disk that lacks either has lost
 * writes, so it takes a new ID, with which it is recorded as empty.
 *
 * Limits:
 *
 * - A rollback goes undetected if the member has neither restarted nor adopted an epoch since the
 *   snapshot, or if no coordinator survives to record that epoch. So does a rollback of members
 *   together with the store, as when they share a VM, unless a running member has a later epoch. Do
 *   not replace a stopped member after such a restore: it may have the only copy of the later
 *   writes. If the store has lost the record and every member has restarted, the status and
 *   `recover` therefore warn that the disks may be backups. Beyond 64 members, only epochs in which
 *   a co-owner is down count. Coordinators of 0.2.0 record none. A member that is resumed with its
 *   memory, or that reaches neither the store nor a member with a later epoch, votes until it
 *   receives one.
 * - If only a minority of the owners has a data_dir, data_dir_missing clears once the last of them
 *   is removed. The cluster then counts as in-memory, and a full restart loses all data. */
#include "replication/lib/topology/member/topology_internal.h"
#include <inttypes.h>

/* Consecutive runs share these bits until one of them learns that an epoch names it. */
#define SERIES_MASK (UINT64_C(0xffffffff) << 32)

void identity_begin_run(struct henge_topology *topology) {
    struct disk_identity *identity = &topology->readiness.identity;
    uint64_t *runs = identity->runs;
    uint64_t run = random_id(topology);
    if (runs[0] != 0 && runs[0] != identity->recorded_run) {
        run = (runs[0] & SERIES_MASK) | (run & ~SERIES_MASK) | 1;
    }
    memmove(runs + 1, runs, (MEMBER_RUNS_MAX - 1) * sizeof(*runs));
    runs[0] = topology->readiness.run = run;
}

void identity_renew_disk(struct henge_topology *topology) {
    uint64_t disk_id = random_id(topology);
    if (topology->env->config->data_dir[0] == '\0') {
        disk_id |= VOLATILE_DISK_BITS;
    } else if (disk_is_volatile(disk_id)) {
        disk_id >>= 1;
    }
    topology->readiness.identity = (struct disk_identity){.disk_id = disk_id};
}

bool identity_reclaim_disk(const struct topology_member *self, uint64_t disk_id,
                           struct disk_identity *identity_out) {
    const enum disk_match match = member_match_disk(self, disk_id);
    if (match != DISK_IS_RECORDED && match != DISK_IS_FORMER) {
        return false;
    }
    *identity_out = (struct disk_identity){
        .disk_id = disk_id,
        .recorded_run = match == DISK_IS_RECORDED ? self->run : self->former_run};
    return true;
}

bool identity_knows_run(const struct disk_identity *identity, uint64_t run) {
    bool is_known = run == identity->recorded_run;
    for (uint32_t i = 0; i < MEMBER_RUNS_MAX; i++) {
        is_known |= run == identity->runs[i];
    }
    /* A crash loop has filled the list, and an epoch may name any run that it has displaced. */
    const uint64_t oldest = identity->runs[MEMBER_RUNS_MAX - 1];
    const bool is_displaced = oldest != 0 && ((oldest ^ identity->runs[0]) & SERIES_MASK) == 0 &&
                              ((oldest ^ run) & SERIES_MASK) == 0;
    return is_known || (is_displaced && !MUTANT(CRASH_LOOP_DISCARDS_DISK));
}

/* Returns a description of what the disk should have according to the record but lacks, or NULL. */
static const char *missing_evidence(const struct henge_topology *topology) {
    const struct readiness *readiness = &topology->readiness;
    const struct topology_member *self = topology->self;
    const bool is_former = member_match_disk(self, readiness->identity.disk_id) == DISK_IS_FORMER;
    if (!has_recorded_disk(topology) && !is_former) {
        return NULL;
    }
    if (!identity_knows_run(&readiness->identity, is_former ? self->former_run : self->run)) {
        return "a run of this member";
    }
    /* An epoch from before disk_epoch was synced by the previous disk. */
    const bool is_own = is_former || self->synced_epoch >= self->disk_epoch;
    return is_own && self->synced_epoch > readiness->vouched_epoch && !MUTANT(ROLLBACK_UNNOTICED)
               ? "an epoch that this member had synced"
               : NULL;
}

static bool was_durable(const struct topology_member *member) {
    return member->disk == TOPOLOGY_DISK_MISSING || !disk_is_volatile(member->disk_id);
}

struct durability {
    uint32_t owners, durable;
};

static struct durability durability_of(const struct topology_record *record) {
    struct durability result = {0};
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        result.owners += member->weight != 0;
        result.durable += member->weight != 0 && was_durable(member);
    }
    return result;
}

bool identity_lacks_data_dir(const struct henge_topology *topology) {
    return topology->env->config->data_dir[0] == '\0' && !topology->options.has_no_data &&
           !topology->options.is_observer && topology->self != NULL &&
           member_is_in_a_ring(topology->self) && durability_of(topology->record).durable > 0;
}

static void mark_unsaved(struct readiness *readiness) {
    if (readiness->file == MEMBER_FILE_SAVED) {
        readiness->file = MEMBER_FILE_OUTDATED;
    }
}

/* A volatile ID lets the coordinators give up a member's data without asking. If this member or
 * most owners have had a data_dir, the setting is probably missing by mistake, so the ID is
 * replaced before any epoch records it. */
static void stay_durable(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    const struct topology_member *self = topology->self;
    if (!disk_is_volatile(readiness->identity.disk_id) || topology->options.has_no_data ||
        has_recorded_disk(topology)) {
        return;
    }
    const struct durability cluster = durability_of(topology->record);
    if ((self != NULL && self->disk_id != 0 && was_durable(self)) ||
        2 * cluster.durable > cluster.owners) {
        readiness->identity.disk_id = random_id(topology) >> 1 | 1;
        mark_unsaved(readiness);
    }
}

void identity_vet(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    const struct topology_member *self = topology->self;
    stay_durable(topology);
    if (self == NULL) {
        return;
    }
    const char *missing = missing_evidence(topology);
    if (MUTANT(NEW_DISK_UNNOTICED) && self->disk_id != 0) {
        readiness->identity.disk_id = self->disk_id;
    } else if (missing != NULL) {
        log_write(log_of(topology), HENGE_LOG_WARN,
                  "%s: data_dir has no trace of %s, which epoch %" PRIu64 " names, so the disk was "
                  "probably restored from a backup or a snapshot. It counts as empty until its "
                  "ranges have been fetched again",
                  self->name, missing, topology->record->epoch);
        const uint64_t origin = readiness->identity.disk_id & DISK_ORIGIN_MASK;
        identity_renew_disk(topology);
        readiness->identity.disk_id = origin | (readiness->identity.disk_id & ~DISK_ORIGIN_MASK);
        identity_begin_run(topology);
        mark_unsaved(readiness);
    }
    if (has_recorded_disk(topology)) {
        readiness->identity.recorded_run = self->run;
    }
    if (self->run != readiness->run) {
        readiness->previous_run = self->run;
    }
}

static bool shares_range_with_down_owner(const struct henge_topology *topology) {
    const struct henge_ring *ring = henge_view_ring(topology->view, HENGE_RING_CURRENT);
    const struct ranges *owned = &topology->holdings.current;
    for (uint32_t i = 0; i < owned->count; i++) {
        struct range piece = owned->all[i];
        do {
            uint16_t owners[HENGE_ROUTE_OWNERS_MAX];
            piece.last = owned->all[i].last;
            ring_cut(ring, &piece);
            for (size_t k = henge_ring_walk(ring, piece.first, topology->record->replicas, owners);
                 k-- > 0;) {
                const uint32_t index = view_topology_index(topology->view->topology, owners[k]);
                if (topology->record->members[index].status == TOPOLOGY_DOWN) {
                    return true;
                }
            }
            piece.first = piece.last + 1;
        } while (piece.last != owned->all[i].last);
    }
    return false;
}

void identity_vouch(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    const uint32_t members = topology->record->members_count;
    /* Only an epoch that names this run is certain to include everything that earlier runs have
     * reported. */
    if (readiness->run_epoch == 0 || readiness->synced_epoch < readiness->run_epoch ||
        member_is_empty(topology->self) || topology->options.has_no_data ||
        topology->env->config->data_dir[0] == '\0') {
        topology->report.synced_epoch = readiness->considered_epoch = 0;
        return;
    }
    if (readiness->considered_epoch == readiness->synced_epoch) {
        return;
    }
    if (topology->now_ns < readiness->vouch_ns) {
        wake_at(topology, readiness->vouch_ns);
        return;
    }
    readiness->considered_epoch = readiness->synced_epoch;
    /* Every member receives every report, so a large roster reports only what is urgent. */
    if (members <= REPORT_SMALL_ROSTER || shares_range_with_down_owner(topology)) {
        topology->report.synced_epoch = readiness->vouched_epoch = readiness->synced_epoch;
        readiness->vouch_ns =
            topology->now_ns + (uint64_t)members * REPORT_PACE_MS_PER_MEMBER * NS_PER_MS;
    }
}
