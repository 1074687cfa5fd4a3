/* replication/lib/topology/poll.c - henge_topology_poll, and this member's report to the
 * coordinators. */
#include "base/min_max.h"
#include "replication/lib/topology/member/extensions.h"
#include "replication/lib/topology/member/topology_internal.h"

#define IDLE_NS (1 * NS_PER_S)
#define RETRY_NS (100 * NS_PER_MS)
/* Nothing signals that the transfers of gossip mode have settled. */
#define TRANSFERS_NS (200 * NS_PER_MS)
/* A member that cannot sync for this long withdraws its report, so that it is marked down. */
#define SAVE_GRACE_NS (1 * NS_PER_S)
/* All members together report progress at most a hundred times per second. */
#define PROGRESS_NS_PER_MEMBER (10 * NS_PER_MS)
enum { MEMBERS_MAX_DEFAULT = 8192 };

/* --- The report --- */

/* Only a limit that a record can reach is worth its space in the metadata. */
static void report_limits(const struct henge_config *config, uint32_t limits[LIMIT_STORE]) {
    const uint32_t bytes_max = config->ring_installed_bytes_max;
    limits[LIMIT_BYTES] = bytes_max < HENGE_TOPOLOGY_RECORD_BYTES_MAX ? bytes_max : 0;
    limits[LIMIT_POINTS] = config->ring_points_max < RING_POINTS_MAX ? config->ring_points_max : 0;
    limits[LIMIT_MEMBERS] = config->members_max < MEMBERS_MAX_DEFAULT ? config->members_max : 0;
}

static enum henge_status advertise(struct henge_topology *topology, const char *text) {
    if (strcmp(text, topology->report_text) == 0) {
        return HENGE_OK;
    }
    const enum henge_status status =
        henge_node_set_metadata(topology->node, TOPOLOGY_REPORT_KEY, text[0] != '\0' ? text : NULL);
    if (status == HENGE_OK) {
        memcpy(topology->report_text, text, strlen(text) + 1);
        wake_now(topology); /* this member's coordinator has new input */
    }
    return status;
}

enum henge_status report_publish(struct henge_topology *topology) {
    const struct readiness *readiness = &topology->readiness;
    struct topology_report *report = &topology->report;
    char text[TOPOLOGY_REPORT_BYTES] = "";
    report->disk_id = readiness->identity.disk_id;
    report->run = readiness->run;
    report->previous_run = readiness->previous_run;
    report->is_moving = report->cluster_id == 0 &&
                        (topology->link.is_moving || topology->existing.state == EXISTING_UNKNOWN);
    report->has_store = topology->steering.coordinator != NULL;
    report->has_no_data = topology->options.has_no_data;
    report->knows_steps = topology->env->config->topology_steps != 0;
    report->may_propose = topology->steering.may_propose;
    report->store = topology->steering.health;
    report_limits(topology->env->config, report->limits);
    if (!topology->has_withdrawn && !placement_is_wrong(&topology->placement) &&
        (readiness->file != MEMBER_FILE_FAILING ||
         topology->now_ns - readiness->failed_ns < SAVE_GRACE_NS)) {
        topology_report_write(report, text);
    }
    const enum henge_status status = advertise(topology, text);
    if (status != HENGE_FULL || (report->gained_bytes | report->recovered_bytes) == 0) {
        return status;
    }
    /* The byte counts must not keep an arrival out of metadata that is nearly full. */
    report->gained_bytes = report->recovered_bytes = 0;
    topology_report_write(report, text);
    return advertise(topology, text);
}

void topology_withdraw(struct henge_topology *topology) {
    topology->has_withdrawn = true;
    wake_now(topology);
}

struct topology_disk topology_disk_of(const struct henge_topology *topology) {
    return (struct topology_disk){topology->readiness.identity.disk_id,
                                  topology->readiness.refill_epoch, topology->followed_epoch,
                                  topology->existing.state == EXISTING_ACCEPTED};
}

bool topology_is_saving_identity(const struct henge_topology *topology) {
    return readiness_is_saving_identity(&topology->readiness);
}

struct topology_runs topology_runs_of(const struct henge_topology *topology) {
    const struct readiness *readiness = &topology->readiness;
    return (struct topology_runs){readiness->run,
                                  readiness->is_imported ? 0 : readiness->identity.runs[1]};
}

static void report_progress(struct henge_topology *topology) {
    double share = 0;
    double arrived = 0;
    for (enum job_kind kind = 0; kind < JOB_COUNT; kind++) {
        if (!job_is_done(topology, kind)) {
            share += job_share(topology, kind);
            arrived += job_share(topology, kind) * job_progress(topology, kind);
        }
    }
    if (share <= 0 || topology->now_ns >= topology->progress_ns) {
        struct topology_report *report = &topology->report;
        const uint8_t progress = share > 0 ? (uint8_t)(100 * arrived / share) : 0;
        /* The bytes change only along with the percentage, so they cause no additional gossip. */
        if (share <= 0 || progress != report->progress) {
            report->gained_bytes = job_bytes(topology, JOB_GAIN);
            report->recovered_bytes =
                share > 0 ? job_bytes(topology, JOB_REFILL) + job_bytes(topology, JOB_CATCH_UP) : 0;
        }
        report->progress = progress;
        topology->progress_ns =
            topology->now_ns + NS_PER_S + topology->record->members_count * PROGRESS_NS_PER_MEMBER;
    }
}

static void report_jobs(struct henge_topology *topology) {
    struct job *catch_up = &topology->jobs[JOB_CATCH_UP];
    struct topology_report *report = &topology->report;
    /* A member that becomes a primary or an owner must be able to answer. */
    const uint64_t ready_epoch = topology->readiness.ready_epoch;
    if (catch_up->epoch != 0 && ready_epoch >= catch_up->epoch &&
        job_is_done(topology, JOB_REFILL) && job_is_done(topology, JOB_CATCH_UP)) {
        report->caught_up_epoch = catch_up->epoch;
        catch_up->is_reported = true;
    }
    const uint64_t gain_epoch = topology->jobs[JOB_GAIN].epoch;
    if (gain_epoch != 0 && ready_epoch >= gain_epoch && job_is_done(topology, JOB_GAIN)) {
        report->arrived_epoch = topology->record->change_epoch;
    }
    report_progress(topology);
}

/* --- A member's work --- */

static void drain_check(struct henge_topology *topology) {
    struct henge_member self;
    /* A joiner may own nothing in this step, and still get partitions in the next one. */
    const bool is_drained =
        (topology->self == NULL || !member_is_in_a_ring(topology->self)) &&
        topology->holdings.owned.count == 0 && holdings_are_quiesced(topology) &&
        henge_members_by_slot(topology->view, henge_view_self(topology->view), &self) == HENGE_OK &&
        self.ring_state == HENGE_RING_DRAINING;
    if (!is_drained) {
        topology->drained = DRAINED_NOT;
    } else if (topology->drained == DRAINED_NOT) {
        topology->drained = DRAINED_DUE;
    }
}

static bool member_step(struct henge_topology *topology) {
    const uint64_t run = topology->readiness.run;
    if (!placement_step(topology)) {
        return true;
    }
    topology->report.cluster_id = topology->record->cluster_id;
    readiness_step(topology);
    if (topology->readiness.run != run) { /* the evidence concerned another disk */
        topology->report.arrived_epoch = topology->report.caught_up_epoch = 0;
    }
    if (topology->followed_epoch != topology->record->epoch) {
        topology->followed_epoch = 0;
        if (!holdings_follow(topology) || !fetches_follow(topology)) {
            return false;
        }
        topology->followed_epoch = topology->record->epoch;
    }
    if (!fetches_plan(topology) || !holdings_step(topology) || !primaries_step(topology)) {
        return false;
    }
    report_jobs(topology);
    identity_vouch(topology);
    drain_check(topology);
    journal_step(topology);
    return true;
}

/* Reports an epoch that has two versions, so that the coordinators stop. Gossip shows a fork while
 * both versions are current, and the record shows it once one has overtaken the other. */
static void fork_check(struct henge_topology *topology) {
    const struct topology_record *record = topology->record;
    if (record == NULL) {
        return;
    }
    uint64_t epoch = counter_get(topology->env->gossip.conflict_epoch);
    if (topology_record_contradicts(record, &topology->seen)) {
        epoch = max_of(epoch, topology->seen.epoch);
    }
    topology->report.fork_epoch = max_of(topology->report.fork_epoch, epoch);
    topology->seen = topology_record_trace(record, topology->env->config->name);
}

static enum henge_status work(struct henge_topology *topology) {
    if (topology->record == NULL) {
        const uint64_t installed_version = topology->link.installed_version;
        (void)readiness_ask_node(topology);
        topology->peers_version += installed_version != topology->link.installed_version;
        placement_describe(topology);
        if (topology->link.has_transfers) {
            wake_at(topology, topology->now_ns + TRANSFERS_NS);
        }
    }
    fork_check(topology);
    steering_step(topology);
    fork_check(topology); /* the step may have adopted an epoch */
    const bool has_memory = topology->record == NULL || member_step(topology);
    const enum henge_status status =
        readiness_is_saving_identity(&topology->readiness) ? HENGE_OK : report_publish(topology);
    if (!has_memory || status == HENGE_NO_MEMORY) {
        wake_at(topology, topology->now_ns + RETRY_NS);
        return HENGE_NO_MEMORY;
    }
    if (status == HENGE_FULL) {
        log_problem(topology, &topology->journal.report_log, HENGE_LOG_ERROR,
                    "cannot report to the coordinators, because the member's metadata is full. "
                    "Remove some of it; the pair henge.topology needs up to 144 bytes");
    }
    return status == HENGE_STOPPED ? status : HENGE_OK;
}

/* --- Polling --- */

/* The events only indicate that something has changed. */
static enum henge_status drain_events(struct henge_topology *topology, bool *had_any_out) {
    struct henge_event event;
    enum henge_status status;
    *had_any_out = false;
    while ((status = henge_events_next(topology->events, &event)) == HENGE_OK) {
        *had_any_out = true;
    }
    topology->peers_version += *had_any_out; /* a suspicion does not create a new view */
    return status;
}

static bool is_idle(const struct henge_topology *topology) {
    const struct steering *steering = &topology->steering;
    return topology->now_ns < topology->next_ns && !steering->is_store_busy &&
           steering->census == NULL && !offload_has_finished(&steering->step.offload) &&
           !offload_has_finished(&topology->readiness.save.offload) &&
           counter_get(topology->env->gossip.view_number) == topology->view_number;
}

enum henge_status henge_topology_poll(struct henge_topology *topology, uint64_t now_ns,
                                      uint64_t *next_ns_out) {
    bool had_events;
    *next_ns_out = TIME_NEVER;
    if (drain_events(topology, &had_events) == HENGE_STOPPED || !has_node(topology)) {
        return HENGE_STOPPED;
    }
    topology->now_ns = now_ns > topology->now_ns ? now_ns : topology->now_ns;
    topology->survey.is_fresh = false;
    enum henge_status status = HENGE_OK;
    if (had_events || !is_idle(topology)) {
        if (!node_enter(topology->node)) {
            return HENGE_STOPPED;
        }
        topology->next_ns = topology->now_ns + IDLE_NS;
        view_enter(topology);
        topology->view_number = henge_view_number(topology->view);
        status = topology->options.is_observer ? HENGE_OK : work(topology);
        if (topology->record != NULL) {
            roll_call_step(topology);
        }
        health_publish(topology);
        view_leave(topology);
        node_exit(topology->node);
    }
    calls_step(topology);
    *next_ns_out = topology->next_ns > now_ns ? topology->next_ns : now_ns;
    topology->next_ns = status == HENGE_OK ? topology->next_ns : 0;
    return status;
}
