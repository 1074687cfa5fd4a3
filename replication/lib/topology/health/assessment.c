/* assessment.c - gathers the facts from which advice.c chooses the next step, and
 * measures what declaring members lost would discard. */
#include "base/hash.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/coordinator/recovery_epochs.h"
#include "replication/lib/topology/member/topology_internal.h"

/* Members that start together find each other within this time. */
#define GATHERING_NS (10 * NS_PER_S)

enum { MISSING = MEMBER_GONE | MEMBER_LOST | MEMBER_EMPTY };

/* --- Members --- */

static uint32_t marks_of_running(const struct topology_member *member,
                                 const struct presence *presence) {
    const bool is_unrecorded =
        presence->kind == HENGE_PRESENCE_RESTARTED || presence->kind == HENGE_PRESENCE_OTHER_DISK;
    const bool is_faulty = presence->is_failing || presence->kind == HENGE_PRESENCE_SILENT;
    const bool is_impaired = is_faulty || (member->status == TOPOLOGY_DOWN && !is_unrecorded);
    return (presence->kind == HENGE_PRESENCE_SUSPECT ? MEMBER_SUSPECT : 0) |
           (is_unrecorded ? MEMBER_UNRECORDED : 0) | (is_impaired ? MEMBER_IMPAIRED : 0) |
           (is_faulty ? MEMBER_FAULTY : 0) |
           (member_match_disk(member, presence->report.disk_id) == DISK_IS_ROLLED_BACK
                ? MEMBER_ROLLED_BACK
                : 0) |
           (presence->is_in_other_zone ? MEMBER_MISPLACED : 0) |
           (presence->faults.peers_count > 0 ? MEMBER_UNANSWERED : 0) |
           ((presence->faults.flags & FAULT_DAMAGED) != 0 ? MEMBER_DAMAGED : 0) |
           ((presence->faults.flags & FAULT_UNRECOVERABLE) != 0 ? MEMBER_UNRECOVERABLE : 0) |
           ((presence->faults.flags & FAULT_SPACE_SHORT) != 0 ? MEMBER_FULL : 0) |
           (member->disk == TOPOLOGY_DISK_MISSING ? MEMBER_UNMOUNTED : 0) |
           (member->status == TOPOLOGY_CATCHING_UP ? MEMBER_FETCHING : 0);
}

static bool is_listed(const struct henge_topology *topology, const struct topology_member *member) {
    struct henge_member peer;
    return henge_members_find(topology->view, member->name, &peer) == HENGE_OK;
}

static uint32_t marks_of(const struct henge_topology *topology, uint32_t index) {
    const struct topology_member *member = &topology->record->members[index];
    const struct presence presence = presence_of(topology, index);
    const bool is_down = member->status == TOPOLOGY_DOWN;
    const bool is_gone = presence_is_gone(presence.kind, member);
    if (!member_is_in_a_ring(member)) {
        return member_is_excluded(member) && !is_gone && !is_down ? MEMBER_REMOVED : 0;
    }
    uint32_t marks = (member_is_empty(member) ? MEMBER_EMPTY : 0) |
                     (member->weight == 0 ? MEMBER_JOINING : 0) |
                     (member->next_weight == 0 ? MEMBER_LEAVING : 0);
    if (member_is_lost(member) && is_down) {
        return marks | MEMBER_LOST;
    }
    if (is_gone) {
        return marks | MEMBER_GONE | (member->run == 0 ? MEMBER_UNSTARTED : 0) |
               (is_down || member->run == 0 || is_listed(topology, member) ? 0 : MEMBER_UNSEEN);
    }
    /* A large roster is surveyed only by the coordinators. */
    const struct survey *survey = &topology->survey;
    if (survey->record.epoch == topology->record->epoch && survey->members[index].is_fetching) {
        marks |= MEMBER_FETCHING;
    }
    return marks | marks_of_running(member, &presence);
}

/* While no epoch can be issued, only gossip shows which members lack their disks, and which have
 * them back. */
static void mark_unrecorded_disks(const struct henge_topology *topology, uint32_t *marks) {
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        const struct topology_member *member = &topology->record->members[i];
        if (presence_lacks_disk(topology, i) && !member_is_empty(member) &&
            !presence_of(topology, i).report.has_no_data) {
            marks[i] |= MEMBER_EMPTY | (disk_is_volatile(member->disk_id) ? 0 : MEMBER_UNMOUNTED);
        } else if (member_is_empty(member) &&
                   presence_of(topology, i).report.disk_id == member->former_disk_id) {
            marks[i] &= ~(uint32_t)MEMBER_UNMOUNTED;
        }
    }
}

static void mark_unreached(const struct henge_topology *topology, uint32_t *marks) {
    const struct topology_record *record = topology->record;
    for (uint32_t i = 0; i < record->members_count; i++) {
        if ((marks[i] & MEMBER_UNANSWERED) == 0) {
            continue;
        }
        const struct fault_report faults = presence_of(topology, i).faults;
        for (uint32_t j = 0; j < record->members_count; j++) {
            const uint32_t id = fault_peer_id(hash64_text(record->members[j].name));
            marks[j] |= fault_report_names(&faults, id) ? MEMBER_UNREACHED : 0;
        }
    }
}

static bool is_on_every_link(const struct henge_topology *topology, const uint32_t *marks,
                             uint32_t index) {
    const uint32_t id = fault_peer_id(hash64_text(topology->record->members[index].name));
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        if (i != index && (marks[i] & MEMBER_UNANSWERED) != 0) {
            const struct fault_report faults = presence_of(topology, i).faults;
            if (faults.peers_count > 1 || !fault_report_names(&faults, id)) {
                return false;
            }
        }
    }
    return true;
}

static const char *find_common_end(const struct henge_topology *topology, const uint32_t *marks) {
    const char *name = NULL;
    uint32_t ends = 0;
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        if ((marks[i] & (MEMBER_UNANSWERED | MEMBER_UNREACHED)) != 0) {
            ends++;
            name = is_on_every_link(topology, marks, i) ? topology->record->members[i].name : name;
        }
    }
    return ends > 2 ? name : NULL;
}

/* A queued drain does not count for a missing member: the change in progress may be waiting for
 * that member, and only OUT and REPLACE preempt it. */
static void mark_queued_removals(const struct topology_record *record, uint32_t *marks) {
    for (uint32_t i = 0; i < record->queue_count; i++) {
        const struct topology_queued *change = &record->queue[i];
        const struct topology_member *member = topology_record_find(record, change->name);
        if (member == NULL || member->weight == 0) {
            continue;
        }
        const bool is_missing =
            (marks[member - record->members] & (MEMBER_GONE | MEMBER_LOST)) != 0;
        if (change->kind == HENGE_CHANGE_OUT || change->kind == HENGE_CHANGE_REPLACE ||
            (change->kind == HENGE_CHANGE_DRAIN && !is_missing)) {
            marks[member - record->members] |= MEMBER_LEAVING;
        }
    }
}

static struct replacement find_waiting_replacement(const struct henge_topology *topology) {
    for (uint32_t i = 0; i < topology->record->queue_count; i++) {
        const struct topology_queued *change = &topology->record->queue[i];
        struct henge_member peer;
        if (change->kind != HENGE_CHANGE_REPLACE) {
            continue;
        }
        const struct topology_member *old = topology_record_find(topology->record, change->name);
        const char *zone = old != NULL ? old->zone : "";
        const bool is_running =
            henge_members_find(topology->view, change->new_name, &peer) == HENGE_OK &&
            peer.status <= HENGE_SUSPECT;
        if (!is_running || (old != NULL && strcmp(peer.zone != NULL ? peer.zone : "", zone) != 0)) {
            return (struct replacement){change->new_name, zone, is_running};
        }
    }
    return (struct replacement){.name = NULL};
}

static const char *find_foreign(const struct henge_topology *topology) {
    const struct topology_record *record = topology->record;
    if (topology->readiness.state == READINESS_FOREIGN) {
        return topology->env->config->name;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const uint64_t cluster_id = presence_of(topology, i).report.cluster_id;
        if (record->members[i].weight != 0 && !member_is_lost(&record->members[i]) &&
            cluster_id != 0 && cluster_id != record->cluster_id) {
            return record->members[i].name;
        }
    }
    return NULL;
}

/* A record from data_dir spreads only once it is confirmed, so new coordinators may lack it. */
static bool does_a_coordinator_follow(const struct henge_topology *topology) {
    struct henge_member peer;
    struct topology_report report;
    for (size_t i = 0; henge_members_at(topology->view, i, &peer) == HENGE_OK; i++) {
        if (peer.status <= HENGE_SUSPECT &&
            topology_report_read(henge_member_metadata_get(&peer, TOPOLOGY_REPORT_KEY), &report) &&
            report.has_store && report.cluster_id == topology->record->cluster_id) {
            return true;
        }
    }
    return topology->steering.coordinator != NULL;
}

/* Returns true if an epoch has two versions. Only a coordinator's report counts, because it has
 * already dismissed those of former and lost members. */
static bool is_forked(const struct henge_topology *topology) {
    struct henge_member peer;
    struct topology_report report;
    for (size_t i = 0; henge_members_at(topology->view, i, &peer) == HENGE_OK; i++) {
        if (peer.status <= HENGE_SUSPECT &&
            topology_report_read(henge_member_metadata_get(&peer, TOPOLOGY_REPORT_KEY), &report) &&
            report.store == HENGE_STORE_BEHIND &&
            report.cluster_id == topology->record->cluster_id &&
            fork_is_unresolved(report.fork_epoch, topology->record)) {
            return true;
        }
    }
    return false;
}

/* A rollback is detected by comparing a disk with the current record. If the store has lost that,
 * only a process that kept running is certain to have it. An import is a deliberate rollback. */
static bool may_be_rolled_back(const struct henge_topology *topology,
                               enum henge_store_health store) {
    const struct topology_record *record = topology->record;
    bool has_restarted_owner = false;
    if (store == HENGE_STORE_OK || record_is_import(record)) {
        return false;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct presence presence = presence_of(topology, i);
        if (presence.kind == HENGE_PRESENCE_RECORDED) {
            return false;
        }
        has_restarted_owner |= presence.kind == HENGE_PRESENCE_RESTARTED &&
                               record->members[i].weight != 0 && !presence.report.has_no_data;
    }
    return has_restarted_owner;
}

/* Half of the owners can change the topology without the others, so only the original disks of a
 * majority are certain to have the latest record. Without them, a store that was restored from a
 * backup even looks current. */
static bool may_be_outdated(const struct henge_topology *topology, enum henge_store_health store) {
    const struct topology_record *record = topology->record;
    uint32_t electors = 0, disks = 0;
    bool is_disk_missing = false;
    if (record_is_import(record)) {
        return false;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member_is_elector(member)) {
            const struct topology_report report = presence_of(topology, i).report;
            const uint64_t original =
                member_is_empty(member) ? member->former_disk_id : member->disk_id;
            electors++;
            disks += report.run != 0 && report.disk_id == original;
            is_disk_missing |= report.run != 0 && report.disk_id != original && original != 0 &&
                               !disk_is_volatile(original) && !report.has_no_data;
        }
    }
    return disks < quorum_majority(electors) &&
           (is_disk_missing || may_be_rolled_back(topology, store));
}

/* A backup is taken under a hold, so a restore lasts from the import until the release. */
static bool is_restoring(const struct topology_record *record) {
    for (uint32_t i = record->history_count;
         i-- > 0 && record->history[i].kind != TOPOLOGY_EPOCH_RELEASE;) {
        if (record->history[i].kind == TOPOLOGY_EPOCH_IMPORT) {
            return record->is_held;
        }
    }
    return false;
}

/* Returns a running member whose old records would be used if the needed members were declared
 * lost, or NULL. */
static const char *find_last_copy(const struct henge_topology *topology, const uint32_t *marks) {
    const struct topology_record *record = topology->record;
    const char *name = NULL;
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (record->members[i].weight == 0) {
            continue;
        }
        if ((marks[i] & (MEMBER_NEEDED | MEMBER_LOST | MEMBER_EMPTY)) == 0) {
            return NULL;
        }
        if ((marks[i] & MEMBER_EMPTY) != 0 && presence_of(topology, i).report.has_old_records) {
            name = record->members[i].name;
        }
    }
    return name;
}

/* Members that have lost their disks may share an outdated key or seed, so a minority of them that
 * have found each other are not the cluster. */
static bool is_in_touch(const struct henge_topology *topology) {
    const struct attendance attendance = availability_attendance(topology);
    return attendance.running >= quorum_majority(attendance.electors) ||
           (attendance.witnesses > 0 && henge_members_count(topology->view) > 1);
}

bool assessment_track_contact(struct henge_topology *topology) {
    const enum contact before = topology->advice.contact;
    if (topology->advice.established_ns == 0 && is_in_touch(topology)) {
        topology->advice.established_ns = topology->now_ns + GATHERING_NS;
    }
    topology->advice.contact = topology->advice.established_ns == 0 ? CONTACT_NONE
                               : topology->now_ns < topology->advice.established_ns
                                   ? CONTACT_RECENT
                                   : CONTACT_ESTABLISHED;
    return topology->advice.contact != before;
}

/* --- Ranges --- */

struct tally {
    uint32_t *marks;
    bool only_with_gone;  /* count only the loss in ranges that have a MEMBER_GONE */
    bool lacks_quorum[2]; /* by ring */
    struct loss loss;
};

static void tally_loss(struct tally *tally, const struct topology_record *record,
                       const struct owned_range *range, enum range_loss loss) {
    const struct owner_list *owners = &range->owners[HENGE_RING_CURRENT];
    uint32_t all_marks = 0;
    for (uint32_t i = 0; i < owners->count; i++) {
        all_marks |= tally->marks[owners->indexes[i]];
    }
    if (loss == LOSS_NONE || (tally->only_with_gone && (all_marks & MEMBER_GONE) == 0)) {
        return;
    }
    tally->loss.latest_writes += range->share;
    tally->loss.all_data += loss == LOSS_ALL_DATA ? range->share : 0;
    for (uint32_t i = 0; i < owners->count; i++) {
        const uint32_t index = owners->indexes[i];
        if ((tally->marks[index] & MISSING) != 0 && !member_is_lost(&record->members[index])) {
            tally->marks[index] |= MEMBER_NEEDED;
        }
    }
}

/* Quorums depend on the members that answer now, as in the status. Loss depends only on those that
 * are MISSING, because a member that is running with its disk can be repaired. */
static bool tally_ranges(struct henge_topology *topology, struct tally *tally) {
    const struct topology_record *record = topology->record;
    const size_t count = record->members_count;
    uint8_t *answering = memory_alloc_array(&topology->memory, 3, count, HENGE_MEMORY_CORE);
    if (answering == NULL) {
        return false;
    }
    uint8_t *remaining = answering + count, *examined = remaining + count;
    availability_states(topology, answering);
    for (uint32_t i = 0; i < count; i++) {
        remaining[i] = (tally->marks[i] & MISSING) != 0 ? OWNER_ABSENT : OWNER_SERVING;
        examined[i] = answering[i] == OWNER_ABSENT ? OWNER_ABSENT : remaining[i];
    }
    const struct record_rings rings = rings_of(topology->view);
    struct range_walk walk;
    struct owned_range range;
    range_walk_begin(&walk, &rings, examined);
    while (range_walk_next(&walk, &range)) {
        const struct range_service service = quorum_evaluate(record, answering, range.owners);
        for (int which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
            tally->lacks_quorum[which] |= service.spare_votes[which] < 0;
        }
        tally_loss(tally, record, &range, quorum_evaluate(record, remaining, range.owners).loss);
    }
    memory_release(&topology->memory, answering, 3 * count, HENGE_MEMORY_CORE);
    return true;
}

/* A recovery keeps one version of a forked or outdated topology. The other one is unknown, and may
 * have had different owners for any key. */
static struct loss loss_with_fork(struct loss loss, bool may_have_fork) {
    loss.latest_writes = may_have_fork ? 1 : loss.latest_writes;
    return loss;
}

static uint32_t *marks_create(struct henge_topology *topology) {
    return memory_alloc_array(&topology->memory, topology->record->members_count, sizeof(uint32_t),
                              HENGE_MEMORY_CORE);
}

static void marks_release(struct henge_topology *topology, uint32_t *marks) {
    memory_release(&topology->memory, marks, topology->record->members_count * sizeof(*marks),
                   HENGE_MEMORY_CORE);
}

bool assessment_gather(struct henge_topology *topology, enum henge_store_health store,
                       uint32_t *marks, struct advice_facts *facts_out) {
    const struct topology_record *record = topology->record;
    for (uint32_t i = 0; i < record->members_count; i++) {
        marks[i] = marks_of(topology, i);
    }
    const struct attendance attendance = availability_attendance(topology);
    if (store != HENGE_STORE_OK || attendance.witnesses < quorum_majority(attendance.electors)) {
        mark_unrecorded_disks(topology, marks);
    }
    mark_unreached(topology, marks);
    mark_queued_removals(record, marks);
    struct tally tally = {.marks = marks};
    if (!tally_ranges(topology, &tally)) {
        return false;
    }
    const char *last_copy = find_last_copy(topology, marks);
    const struct coordinator_cluster cluster = steering_cluster(topology);
    const char *foreign = store == HENGE_STORE_BEHIND ? find_foreign(topology) : NULL;
    const bool is_only_holder = store == HENGE_STORE_BEHIND && !does_a_coordinator_follow(topology);
    topology->advice.is_forked = store == HENGE_STORE_BEHIND && is_forked(topology);
    *facts_out = (struct advice_facts){
        .record = record,
        .marks = marks,
        .store = store,
        .contact = topology->advice.contact,
        .access = coordinator_store_access(&cluster),
        .foreign = foreign,
        .last_copy = last_copy,
        .only_holder = is_only_holder ? topology->env->config->name : NULL,
        .unanswered_client = availability_unanswered_client(topology),
        .common_end = find_common_end(topology, marks),
        .is_forked = topology->advice.is_forked,
        .may_be_rolled_back = may_be_rolled_back(topology, store),
        .may_be_outdated = may_be_outdated(topology, store),
        .is_restoring = is_restoring(record),
        .lacks_quorum = tally.lacks_quorum[HENGE_RING_CURRENT],
        .next_lacks_quorum = change_has_next_ring(record) && tally.lacks_quorum[HENGE_RING_NEXT],
        .is_change_stalled = topology->advice.is_change_stalled,
        .is_udp_blocked = topology->advice.is_udp_blocked,
        .replacement = find_waiting_replacement(topology),
        .loss = loss_with_fork(tally.loss, topology->advice.is_forked)};
    return true;
}

bool assessment_advise(struct henge_topology *topology, enum henge_store_health store,
                       char remedy_out[HENGE_CONDITION_TEXT_BYTES]) {
    uint32_t *marks = marks_create(topology);
    struct advice_facts facts;
    if (marks == NULL || !assessment_gather(topology, store, marks, &facts)) {
        marks_release(topology, marks);
        return false;
    }
    remedy_out[0] = '\0';
    const struct advice advice = advice_choose(&facts);
    advice_render(&facts, &advice, topology->advice.text, sizeof(topology->advice.text));
    if (advice.is_needed) {
        advice_render(&facts, &advice, remedy_out, HENGE_CONDITION_TEXT_BYTES);
    }
    marks_release(topology, marks);
    return true;
}

bool assessment_loss(struct henge_topology *topology, const struct henge_change *changes,
                     size_t count, struct henge_topology_plan *plan) {
    const struct topology_record *record = topology->record;
    uint32_t *marks = marks_create(topology);
    if (marks == NULL) {
        return false;
    }
    bool names_empty = false, is_recovery = false;
    for (size_t i = 0; i < count; i++) {
        is_recovery |= changes[i].kind == HENGE_CHANGE_RECOVER;
        if (changes[i].kind == HENGE_CHANGE_LOST) {
            const struct topology_member *member = topology_record_find(record, changes[i].name);
            names_empty |= strcmp(changes[i].name, HENGE_EMPTY_MEMBERS) == 0;
            if (member != NULL && !member_is_lost(member)) {
                marks[member - record->members] = MEMBER_GONE;
            }
        }
    }
    mark_unrecorded_disks(topology, marks);
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        const bool is_empty = member_is_empty(member) || (marks[i] & MEMBER_EMPTY) != 0;
        marks[i] |=
            (uint32_t)((member_is_lost(member) ? MEMBER_LOST : 0) | (is_empty ? MEMBER_EMPTY : 0) |
                       (is_empty && names_empty ? MEMBER_GONE : 0));
    }
    struct tally tally = {.marks = marks, .only_with_gone = true};
    const bool has_memory = tally_ranges(topology, &tally);
    const struct coordinator_cluster cluster = steering_cluster(topology);
    struct topology_report acting;
    const enum henge_store_health store =
        coordinator_find(&cluster, &acting) != NULL ? acting.store : HENGE_STORE_UNKNOWN;
    const struct loss loss = loss_with_fork(
        tally.loss, is_recovery && (is_forked(topology) || may_be_outdated(topology, store)));
    plan->may_lose_writes = loss.latest_writes;
    plan->loses_all_data = loss.all_data;
    plan->may_be_rolled_back = is_recovery && may_be_rolled_back(topology, store);
    marks_release(topology, marks);
    return has_memory;
}
