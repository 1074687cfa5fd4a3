/* replication/lib/topology/health/status.c - the status, roster and history of henge/topology.h.
 *
 * Holding a view between polls would delay readiness, so these work on a copy of the record. A
 * member makes the copy only when it is queried. */
#include "base/caller_struct.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/mutant.h"
#include "replication/lib/topology/member/extensions.h"
#include "replication/lib/topology/health/copies.h"
#include "replication/lib/topology/member/topology_internal.h"
#include <stdio.h>

/* An estimate based on less progress than this would mostly measure the startup delay. */
#define ESTIMATE_PROGRESS_MIN 0.03
enum { ESTIMATE_ELAPSED_MS_MIN = 2000 };

const char *henge_store_health_text(enum henge_store_health health) {
    static const char *const texts[] = {"unknown", "ok",          "unreachable",  "denied",
                                        "corrupt", "foreign",     "behind",       "full",
                                        "missing", "unsupported", "misconfigured"};
    return (unsigned)health < sizeof(texts) / sizeof(texts[0]) ? texts[health] : "unknown";
}

void survey_clear(struct survey *survey, struct memory *memory) {
    memory_release(memory, survey->members, survey->record.members_count * sizeof(*survey->members),
                   HENGE_MEMORY_CORE);
    if (survey->record.epoch != 0) {
        topology_record_release(memory, &survey->record);
    }
    memory_release(memory, survey->bytes, survey->size, HENGE_MEMORY_CORE);
    *survey = (struct survey){.is_fresh = false};
}

static void gains_measure(const struct henge_topology *topology, struct survey_member *members) {
    const struct henge_view *view = topology->view;
    struct henge_ring_diff_cursor cursor;
    struct henge_ring_move move;
    if (!change_has_next_ring(topology->record) ||
        henge_ring_diff_begin(henge_view_ring(view, HENGE_RING_CURRENT),
                              henge_view_ring(view, HENGE_RING_NEXT), topology->record->replicas,
                              &cursor) != HENGE_OK) {
        return;
    }
    while (henge_ring_diff_next(&cursor, &move) == HENGE_OK) {
        for (uint32_t i = 0; i < move.new_count; i++) {
            if ((move.gained >> i & 1) != 0) {
                members[view_topology_index(view->topology, move.new_slots[i])].gain +=
                    ((double)(move.until - move.after - 1) + 1) / 0x1p64;
            }
        }
    }
}

static bool record_copy(struct henge_topology *topology) {
    struct memory *memory = &topology->memory;
    const struct topology_blob *blob = topology->view->topology->blob;
    struct survey copy = {.size = blob->size,
                          .bytes = memory_alloc(memory, blob->size, HENGE_MEMORY_CORE)};
    struct topology_record record;
    if (copy.bytes != NULL) {
        memcpy(copy.bytes, blob->bytes, blob->size);
        if (topology_record_decode(memory, copy.bytes, copy.size, &record) == HENGE_OK) {
            copy.record = record;
            copy.members = memory_alloc_array(memory, record.members_count, sizeof(*copy.members),
                                              HENGE_MEMORY_CORE);
        }
    }
    if (copy.members == NULL) {
        survey_clear(&copy, memory);
        return false;
    }
    gains_measure(topology, copy.members);
    survey_clear(&topology->survey, memory);
    topology->survey = copy;
    return true;
}

static void member_survey(const struct henge_topology *topology, uint32_t index) {
    const struct topology_member *member = &topology->record->members[index];
    struct survey_member *survey = &topology->survey.members[index];
    const bool is_recovering =
        member->status == TOPOLOGY_CATCHING_UP && member_is_in_a_ring(member);
    const struct presence presence = presence_of(topology, index);
    const struct topology_report report = presence.kind <= HENGE_PRESENCE_SUSPECT
                                              ? presence.report
                                              : (struct topology_report){.progress = 0};
    survey->presence = presence.kind;
    survey->has_fault = presence.has_fault || (presence.faults.flags & FAULT_DAMAGED) != 0;
    survey->is_in_other_zone = presence.is_in_other_zone;
    /* These mirror the coordinator's conditions for the switch (coordinator/changes/stages.c). */
    survey->is_blocking =
        (survey->gain > 0 || member->transit == TRANSIT_JOINING) &&
        (member->status == TOPOLOGY_DOWN || presence.kind > HENGE_PRESENCE_SUSPECT ||
         (member->weight == 0 && presence.is_in_other_zone));
    survey->is_waited_for =
        survey->is_blocking ||
        (survey->gain > 0 &&
         (member_is_empty(member) || report.arrived_epoch != topology->record->change_epoch));
    survey->is_fetching =
        (survey->gain > 0 && report.arrived_epoch != topology->record->change_epoch) ||
        (is_recovering && report.caught_up_epoch != member->status_epoch);
    survey->progress = survey->is_fetching ? report.progress / 100.0 : 1;
    /* Without progress, the counts may still be those of the previous change. */
    survey->gained_bytes = survey->gain > 0 && survey->progress > 0 ? report.gained_bytes : 0;
    survey->recovered_bytes = is_recovering && survey->progress > 0 ? report.recovered_bytes : 0;
}

static void transfer_survey(struct survey *survey) {
    bool is_counted = true;
    survey->least_progress = 1;
    for (uint32_t i = 0; i < survey->record.members_count; i++) {
        const struct survey_member *member = &survey->members[i];
        const double progress = member->is_blocking ? 0 : member->progress;
        if (member->is_waited_for && progress < survey->least_progress) {
            survey->least_progress = progress;
        }
        is_counted &= member->gain <= 0 || member->progress <= 0 || member->gained_bytes > 0;
        survey->status.moved_bytes += member->gained_bytes;
    }
    survey->status.moved_bytes =
        is_counted ? survey->status.moved_bytes + survey->record.steps.copied_bytes : 0;
}

static uint64_t extrapolate_ms(uint64_t begun_ms, uint64_t wall_ms, double progress) {
    return progress >= ESTIMATE_PROGRESS_MIN && wall_ms > begun_ms &&
                   wall_ms - begun_ms >= ESTIMATE_ELAPSED_MS_MIN
               ? (uint64_t)((double)(wall_ms - begun_ms) * (1 - progress) / progress)
               : 0;
}

static uint64_t remaining_ms_of(const struct survey *survey, uint64_t wall_ms) {
    const struct topology_record *record = &survey->record;
    if (change_runs_in_steps(record)) {
        bool is_blocked = false;
        for (uint32_t i = 0; i < record->members_count; i++) {
            is_blocked |= survey->members[i].is_blocking;
        }
        return is_blocked
                   ? 0
                   : extrapolate_ms(record->steps.begun_ms, wall_ms, survey->status.progress);
    }
    /* Receivers fetch concurrently, so a single step lasts as long as the slowest one. */
    for (uint32_t i = 0; i < record->history_count; i++) {
        if (record->history[i].epoch == record->change_epoch) {
            return extrapolate_ms(record->history[i].time_ms, wall_ms, survey->least_progress);
        }
    }
    return 0;
}

/* Returns true if a majority could record the empty disks, but may wait for a disk instead.
 * Callers rely on seeing them as empty before they declare them lost. */
static bool are_empty_disks_withheld(const struct henge_topology *topology) {
    const struct attendance attendance = availability_attendance(topology);
    const uint32_t majority = quorum_majority(attendance.electors);
    return attendance.running >= majority && attendance.witnesses < majority;
}

static void roster_survey(const struct henge_topology *topology,
                          struct henge_topology_status *status) {
    const struct topology_record *record = topology->record;
    double arrived = (double)record->steps.copied / TOPOLOGY_COPY_UNITS;
    double gain = arrived + (double)record->steps.remaining / TOPOLOGY_COPY_UNITS;
    const bool shows_disks = are_empty_disks_withheld(topology);
    bool are_all_present = true;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        struct survey_member *survey = &topology->survey.members[i];
        member_survey(topology, i);
        survey->is_empty =
            member_is_empty(member) || (shows_disks && presence_lacks_disk(topology, i));
        if (!member_is_in_a_ring(member)) {
            continue; /* a former member */
        }
        are_all_present &= survey->presence == HENGE_PRESENCE_RECORDED && !survey->has_fault;
        status->unrecorded += presence_is_unrecorded(survey->presence, member);
        status->members++;
        status->down += member->status == TOPOLOGY_DOWN;
        status->catching_up += member->status == TOPOLOGY_CATCHING_UP;
        status->empty += survey->is_empty;
        status->waiting_for += survey->is_waited_for;
        gain += survey->gain;
        arrived += survey->gain * (survey->is_waited_for ? survey->progress : 1);
    }
    status->cluster_id = record->cluster_id;
    status->epoch = record->epoch;
    status->replicas = record->replicas;
    status->partitions = record->tables[HENGE_RING_CURRENT].partitions;
    status->next_partitions = record->tables[HENGE_RING_NEXT].partitions;
    status->queued = record->queue_count;
    status->change_epoch =
        change_runs_in_steps(record) ? record->steps.epoch : record->change_epoch;
    status->progress = gain > 0 ? arrived / gain : 0;
    status->is_held = record->is_held;
    status->is_settled = are_all_present && status->down == 0 && status->catching_up == 0 &&
                         !change_is_in_progress(record) && record->queue_count == 0 &&
                         (!record->steps.is_uneven || record->is_held) &&
                         availability_unanswered_client(topology) == NULL;
}

static void lags_survey(struct henge_topology *topology) {
    struct survey *survey = &topology->survey;
    struct copy_lags lags;
    if (!copy_lags_collect(topology, &lags)) {
        survey->status.is_settled = false;
        survey->peers_version = 0; /* the next call tries again */
    }
    for (uint32_t i = 0; i < topology->record->members_count; i++) {
        survey->members[i].lag = copy_lag_of(&lags, &topology->record->members[i]);
        survey->status.is_settled &=
            survey->members[i].lag.seconds == 0 || MUTANT(SETTLED_IGNORES_LAG);
    }
    copy_lags_release(&lags);
}

void survey_refresh(struct henge_topology *topology) {
    struct survey *survey = &topology->survey;
    const struct coordinator_cluster cluster = steering_cluster(topology);
    struct topology_report report;
    if (survey->peers_version == cluster.peers_version ||
        (topology->record != NULL && topology->record->epoch != survey->record.epoch &&
         !record_copy(topology))) {
        return;
    }
    survey->peers_version = cluster.peers_version;
    survey->status = (struct henge_topology_status){.size_bytes = sizeof(survey->status)};
    if (topology->record != NULL) {
        roster_survey(topology, &survey->status);
        lags_survey(topology);
        transfer_survey(survey);
    }
    const char *coordinator = coordinator_find(&cluster, &report);
    (void)snprintf(survey->coordinator, sizeof(survey->coordinator), "%s",
                   coordinator != NULL ? coordinator : "");
    survey->status.store = coordinator != NULL ? report.store : HENGE_STORE_UNKNOWN;
    survey->status.is_unmanaged = topology->record == NULL &&
                                  survey->status.store == HENGE_STORE_OK && report.cluster_id == 0;
    /* Without the store nothing fails over, so it is not safe to stop a member. */
    const struct store_access access = coordinator_store_access(&cluster);
    survey->status.is_settled &=
        survey->status.store == HENGE_STORE_OK && !store_access_is_fragile(&access);
}

/* Refreshes at most once between two polls, which keeps the strings valid. */
static const struct survey *survey_of(struct henge_topology *topology) {
    if (!topology->survey.is_fresh && has_node(topology)) {
        view_enter(topology);
        survey_refresh(topology);
        view_leave(topology);
        topology->survey.is_fresh = true;
    }
    return &topology->survey;
}

void henge_topology_status(struct henge_topology *topology,
                           struct henge_topology_status *status_out) {
    const struct survey *survey = survey_of(topology);
    const struct readiness *readiness = &topology->readiness;
    const struct steering *steering = &topology->steering;
    struct henge_topology_status status = survey->status;
    status.is_ready = readiness->run_epoch != 0 && readiness->ready_epoch >= status.epoch;
    status.coordinator = survey->coordinator;
    status.advice = topology->advice.text;
    if (status.change_epoch != 0 && has_node(topology)) {
        status.remaining_ms = remaining_ms_of(survey, env_wall_ms(topology->env));
    }
    status.disk_id = readiness->identity.disk_id;
    status.refill_epoch = readiness->refill_epoch;
    status.store_reason = steering->health == status.store ? steering->store_reason : "";
    caller_struct_write(status_out,
                        CALLER_STRUCT_FIRST_BYTES(struct henge_topology_status, coordinator),
                        &status, sizeof(status));
}

enum henge_status henge_topology_member_at(struct henge_topology *topology, size_t index,
                                           struct henge_roster_member *member_out) {
    const struct survey *survey = survey_of(topology);
    if (index >= survey->record.members_count) {
        return HENGE_NOT_FOUND;
    }
    const struct topology_member *recorded = &survey->record.members[index];
    const struct survey_member *surveyed = &survey->members[index];
    /* Callers see one change, so a member's progress does not start over with each step. */
    const bool is_in_steps = change_runs_in_steps(&survey->record) &&
                             (surveyed->gain > 0 || recorded->transit == TRANSIT_JOINING);
    const struct henge_roster_member member = {
        .size_bytes = sizeof(member),
        .name = recorded->name,
        .zone = recorded->zone,
        .tokens_of = recorded->token_name[0] != '\0' ? recorded->token_name : recorded->name,
        .weight = member_is_joining(recorded) ? 0 : recorded->weight,
        .next_weight = recorded->next_weight,
        .status = (enum henge_roster_status)recorded->status,
        .status_epoch = recorded->status_epoch,
        .is_empty = surveyed->is_empty,
        .is_lost = member_is_lost(recorded),
        .is_fetching = surveyed->is_fetching || is_in_steps,
        .progress = is_in_steps ? survey->status.progress : surveyed->progress,
        .presence = surveyed->presence,
        .is_in_other_zone = surveyed->is_in_other_zone,
        .fetched_bytes = surveyed->is_fetching && !is_in_steps
                             ? surveyed->gained_bytes + surveyed->recovered_bytes
                             : 0,
        .owns_keys = recorded->weight != 0,
        .lag_seconds = surveyed->lag.seconds,
        .lag_keys = surveyed->lag.keys};
    caller_struct_write(member_out, CALLER_STRUCT_FIRST_BYTES(struct henge_roster_member, progress),
                        &member, sizeof(member));
    return HENGE_OK;
}

bool topology_is_owner_at(struct henge_topology *topology, size_t index) {
    return survey_of(topology)->record.members[index].weight != 0;
}

enum henge_status henge_topology_store_member_at(struct henge_topology *topology, size_t index,
                                                 char name_out[HENGE_NAME_BYTES]) {
    enum henge_status status = HENGE_NOT_FOUND;
    struct henge_member member;
    struct topology_report report;
    if (!has_node(topology)) {
        return status;
    }
    view_enter(topology);
    for (size_t i = 0, found = 0;
         status != HENGE_OK && henge_members_at(topology->view, i, &member) == HENGE_OK; i++) {
        if (member.status <= HENGE_SUSPECT &&
            topology_report_read(henge_member_metadata_get(&member, TOPOLOGY_REPORT_KEY),
                                 &report) &&
            report.has_store && found++ == index) {
            (void)snprintf(name_out, HENGE_NAME_BYTES, "%s", member.name);
            status = HENGE_OK;
        }
    }
    view_leave(topology);
    return status;
}

enum henge_status henge_topology_history_at(struct henge_topology *topology, size_t index,
                                            struct henge_history_entry *entry_out) {
    const struct topology_record *record = &survey_of(topology)->record;
    if (index >= record->history_count) {
        return HENGE_NOT_FOUND;
    }
    const struct topology_history *recorded = &record->history[record->history_count - 1 - index];
    const struct henge_history_entry entry = {.size_bytes = sizeof(entry),
                                              .epoch = recorded->epoch,
                                              .time_ms = recorded->time_ms,
                                              .proposer = recorded->proposer,
                                              .summary = recorded->summary};
    caller_struct_write(entry_out, CALLER_STRUCT_FIRST_BYTES(struct henge_history_entry, summary),
                        &entry, sizeof(entry));
    return HENGE_OK;
}
