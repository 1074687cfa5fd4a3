/* replication/lib/topology/member/readiness.c - decides in which epoch this member may answer
 * requests.
 *
 * An epoch becomes ready after three steps, each of which closes a counterexample:
 *
 * 1. It is synced to data_dir. Otherwise the member could reboot into an older epoch and
 *    acknowledge a deposed primary.
 * 2. No thread holds an older view. Otherwise a write admitted for the old primary could be applied
 *    after the new one has read the key.
 * 3. It names this disk. Otherwise the member would vote without its acknowledged writes. If it
 *    records the disk as empty, the application must also have set its old records aside.
 *
 * The first two advance synced_epoch and quiesced_epoch. The third is enum readiness_state. */
#include "base/min_max.h"
#include "replication/lib/topology/member/topology_internal.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define SAVE_RETRY_NS (250 * NS_PER_MS)
#define GRACE_RETRY_MAX_NS (20 * NS_PER_MS)
/* How long to wait for gossip to deliver the current record to a member that has restarted. */
#define VETTING_NS (2 * NS_PER_S)
enum { CLUSTER_SAMPLE = 15 }; /* reports that decide whether data_dir is of this cluster */

/* --- Start --- */

static enum henge_status explain_file(enum henge_status status, const char *path, char *reason) {
    char cause[128];
    if (status == HENGE_SYSTEM) {
        (void)snprintf(reason, HENGE_REASON_BYTES, "cannot read %s: %s", path,
                       strerror_r(errno, cause, sizeof(cause)));
    } else if (status == HENGE_CORRUPT || status == HENGE_UNSUPPORTED) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "%s %s. Remove it and move the application's data aside, to rejoin as an "
                       "empty member that fetches its ranges again",
                       path,
                       status == HENGE_CORRUPT ? "is damaged" : "was written by a later release");
        return HENGE_CORRUPT;
    } else if (status == HENGE_FULL) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "the ring in %s has too many virtual nodes; raise ring.points_max", path);
    }
    return status;
}

static enum henge_status adopt_saved(struct henge_topology *topology,
                                     const struct member_file *content,
                                     const struct topology_record *saved, const char *path,
                                     char *reason) {
    struct readiness *readiness = &topology->readiness;
    const uint64_t cluster_id = saved->cluster_id;
    readiness->synced_epoch = readiness->opened_epoch = readiness->vouched_epoch = saved->epoch;
    readiness->is_imported = record_is_import(saved);
    /* Gossip may replace the saved record before the first poll, which must still notice a fork. */
    topology->seen = topology_record_trace(saved, topology->env->config->name);
    const enum henge_status status =
        node_topology_restore(topology->node, content->record, content->record_bytes);
    view_enter(topology);
    const uint64_t held_id = topology->record != NULL ? topology->record->cluster_id : cluster_id;
    view_leave(topology);
    if (status == HENGE_CONFLICT && held_id != cluster_id) {
        (void)snprintf(
            reason, HENGE_REASON_BYTES,
            "%s belongs to cluster %016" PRIx64 ", but this node has joined cluster "
            "%016" PRIx64 ". Check data_dir and the seeds; nothing was changed. "
            "In a restore, every member needs the same import (docs/replication/backup.md)",
            path, cluster_id, held_id);
        return status;
    }
    /* The node has already received an epoch of the same cluster. */
    if (status == HENGE_STALE || status == HENGE_REFUSED) {
        return HENGE_OK;
    }
    readiness->is_from_data_dir = true;
    return explain_file(status, path, reason);
}

/* The application's data may be on a different volume from data_dir, and may reappear after a start
 * without it. `saved` is NULL in gossip mode. */
static enum henge_status match_data(struct henge_topology *topology,
                                    const struct topology_record *saved, const char *path,
                                    char *reason) {
    struct disk_identity *identity = &topology->readiness.identity;
    const uint64_t disk_id = topology->options.disk_id;
    const struct topology_member *self =
        saved != NULL ? topology_record_find(saved, topology->env->config->name) : NULL;
    /* An import has reinstated the ID of a backup that was started too early. */
    const bool is_reinstated = saved != NULL && record_is_import(saved) &&
                               member_match_disk(self, disk_id) == DISK_IS_ROLLED_BACK;
    if (disk_id == 0 || disk_id == identity->disk_id || is_reinstated ||
        identity_reclaim_disk(self, disk_id, identity)) {
        return HENGE_OK;
    }
    (void)snprintf(reason, HENGE_REASON_BYTES,
                   "%s %s. Restore the right files, or move the contents of data_dir "
                   "aside to rejoin as an empty member",
                   path,
                   identity->disk_id != 0 ? "does not belong with the application's data"
                                          : "is missing, so the data is of unknown origin");
    return HENGE_CONFLICT;
}

/* `content` is all zero if there is no file. */
static enum henge_status resume(struct henge_topology *topology, const struct member_file *content,
                                const char *path, char *reason) {
    struct topology_record record = {0};
    const struct topology_record *saved = content->record_bytes > 0 ? &record : NULL;
    enum henge_status status = saved == NULL
                                   ? HENGE_OK
                                   : topology_record_decode(&topology->memory, content->record,
                                                            content->record_bytes, &record);
    if (status != HENGE_OK) {
        return explain_file(status, path, reason);
    }
    topology->readiness.identity = content->identity;
    status = match_data(topology, saved, path, reason);
    status = status == HENGE_OK ? placement_open(topology, saved, reason) : status;
    if (saved != NULL) {
        status = status == HENGE_OK ? adopt_saved(topology, content, saved, path, reason) : status;
        topology_record_release(&topology->memory, &record);
    }
    return status;
}

enum henge_status readiness_open(struct henge_topology *topology, char reason[HENGE_REASON_BYTES]) {
    struct readiness *readiness = &topology->readiness;
    const struct data_file file = member_file_of(topology->env->config);
    struct member_file content;
    char path[DATA_PATH_BYTES];
    char cause[128];
    (void)data_file_path(&file, path);
    readiness->directory = member_directory_hold(&file);
    enum henge_status status =
        explain_file(member_file_load(&topology->memory, &file, &content), path, reason);
    if (status == HENGE_OK || status == HENGE_NOT_FOUND) {
        status = resume(topology, &content, path, reason);
    }
    if (readiness->identity.disk_id == 0 || topology->options.is_empty) {
        identity_renew_disk(topology);
    }
    identity_begin_run(topology);
    /* An epoch must never name a run that the disk could forget. */
    if (status == HENGE_OK && !member_file_save(&topology->memory, &file, &readiness->identity,
                                                content.record, content.record_bytes)) {
        status = errno == ENOMEM ? HENGE_NO_MEMORY : HENGE_SYSTEM;
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "cannot write %s: %s. A managed topology needs a writable data_dir", path,
                       strerror_r(errno, cause, sizeof(cause)));
    }
    member_file_release(&topology->memory, &content);
    return status;
}

/* --- Each epoch --- */

static void save_run(struct offload *offload) {
    struct save_job *job = (struct save_job *)offload;
    const struct data_file file = member_file_of(job->env->config);
    henge_watchdog_sync_begin(&job->env->evidence.own);
    const enum henge_status status =
        data_file_write(&file, (const char *)job->content.block, job->content.block_bytes);
    job->error = status == HENGE_OK ? 0 : errno != 0 ? errno : EIO;
    henge_watchdog_sync_end(&job->env->evidence.own);
}

static void save_end(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    struct save_job *job = &readiness->save;
    const struct data_file file = member_file_of(topology->env->config);
    const bool has_identity = job->content.identity.disk_id == readiness->identity.disk_id;
    char path[DATA_PATH_BYTES];
    member_file_release(&topology->memory, &job->content);
    unsaved_files_note(&topology->env->counters->unsaved, &readiness->is_save_failing, job->error);
    if (job->error == 0) {
        if (readiness->file == MEMBER_FILE_FAILING) {
            log_write(log_of(topology), HENGE_LOG_INFO, "%s: %s is writable again", file.name,
                      data_file_path(&file, path));
        }
        log_pace_end(&readiness->save_log);
        readiness->synced_epoch = job->epoch;
        readiness->file = has_identity ? MEMBER_FILE_SAVED : MEMBER_FILE_OUTDATED;
        return;
    }
    char cause[128];
    char text[512];
    const char *error = strerror_r(job->error, cause, sizeof(cause));
    (void)snprintf(text, sizeof(text),
                   "cannot write %.200s: %s. Until a retry succeeds, this member rejects requests "
                   "that need a newer epoch, and will be marked down. Free space on the disk or "
                   "repair it",
                   data_file_path(&file, path), error);
    log_problem(topology, &readiness->save_log, HENGE_LOG_ERROR, text);
    if (readiness->file != MEMBER_FILE_FAILING) {
        readiness->file = MEMBER_FILE_FAILING;
        readiness->failed_ns = topology->now_ns;
    }
    readiness->save_ns = topology->now_ns + SAVE_RETRY_NS;
}

static void save_begin(struct henge_topology *topology) {
    struct save_job *job = &topology->readiness.save;
    const struct topology_blob *blob = topology->view->topology->blob;
    job->env = topology->env;
    job->epoch = topology->record->epoch;
    job->content.identity = topology->readiness.identity;
    job->error = 0;
    if (topology->env->config->data_dir[0] == '\0' || MUTANT(ANSWERS_BEFORE_SYNC)) {
        save_end(topology);
    } else if (!member_file_encode(&topology->memory, &topology->readiness.identity, blob->bytes,
                                   blob->size, &job->content)) {
        job->error = ENOMEM;
        save_end(topology);
    } else {
        offload_begin(&job->offload, topology->offloading, save_run);
    }
}

static bool is_save_due(const struct henge_topology *topology) {
    const struct readiness *readiness = &topology->readiness;
    const uint64_t epoch = topology->record->epoch;
    return !readiness->save.offload.is_pending &&
           (epoch > readiness->synced_epoch ||
            (epoch == readiness->synced_epoch && readiness->file != MEMBER_FILE_SAVED));
}

/* The epochs that arrive during a save are covered by the next one. */
static void sync_if_due(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    if (offload_take(&readiness->save.offload)) {
        save_end(topology);
    }
    if (is_save_due(topology) &&
        (readiness->file != MEMBER_FILE_FAILING || topology->now_ns >= readiness->save_ns)) {
        save_begin(topology);
    }
    if (offload_take(&readiness->save.offload)) {
        save_end(topology);
    }
    if (is_save_due(topology)) {
        wake_at(topology, readiness->save_ns);
    }
}

void readiness_close(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    (void)offload_close(&readiness->save.offload);
    member_file_release(&topology->memory, &readiness->save.content);
    lock_file_close(&readiness->directory);
}

enum henge_status readiness_ask_node(struct henge_topology *topology) {
    struct control control = {
        .kind = CONTROL_TOPOLOGY_LINK, .node = topology->node, .link = &topology->link};
    topology->link.ends_await_data =
        topology->env->config->ring_await_data != 0 &&
        (topology->record != NULL || topology->options.init_members != 0);
    return control_run(topology->env->controls, &control);
}

/* Waits for one epoch at a time, so that a stream of new epochs cannot starve it. */
static void await_readers(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    if (readiness->quiesced_epoch == readiness->synced_epoch ||
        readiness_ask_node(topology) != HENGE_OK) {
        return;
    }
    const uint64_t oldest = MUTANT(NO_GRACE_PERIOD) ? UINT64_MAX : topology->link.oldest_epoch;
    if (oldest >= readiness->awaited_epoch) {
        readiness->quiesced_epoch = readiness->awaited_epoch;
        readiness->awaited_epoch = readiness->synced_epoch;
        readiness->awaited_ns = topology->now_ns;
    }
    if (oldest >= readiness->synced_epoch) {
        readiness->quiesced_epoch = readiness->synced_epoch;
        return;
    }
    /* Nothing signals the end of a read-side critical section, but most end within microseconds. */
    const uint64_t waited_ns = topology->now_ns - readiness->awaited_ns;
    wake_at(topology, topology->now_ns + min_of(NS_PER_MS + waited_ns / 8, GRACE_RETRY_MAX_NS));
}

/* --- The state --- */

/* A sample of the other members, by the cluster that they report. */
struct clusters {
    uint32_t own, foreign;
    uint64_t foreign_id;
};

static struct clusters sample_clusters(const struct henge_topology *topology) {
    struct clusters sample = {0};
    struct henge_member member;
    struct topology_report report;
    for (size_t i = 0; sample.own + sample.foreign < CLUSTER_SAMPLE &&
                       henge_members_at(topology->view, i, &member) == HENGE_OK;
         i++) {
        if (member.is_self || member.status > HENGE_SUSPECT ||
            !topology_report_read(henge_member_metadata_get(&member, TOPOLOGY_REPORT_KEY),
                                  &report)) {
            continue;
        }
        if (report.cluster_id == topology->record->cluster_id) {
            sample.own++;
        } else if (report.cluster_id != 0) {
            sample.foreign++;
            sample.foreign_id = report.cluster_id;
        }
    }
    return sample;
}

static void log_foreign(struct henge_topology *topology, uint64_t foreign_id) {
    char text[512];
    (void)snprintf(text, sizeof(text),
                   "data_dir %.200s belongs to cluster %016" PRIx64 ", but the other members "
                   "are of cluster %016" PRIx64 ". This member serves nothing and deletes "
                   "nothing. Restart it with the right data_dir or seeds",
                   topology->env->config->data_dir, topology->record->cluster_id, foreign_id);
    log_problem(topology, &topology->readiness.foreign_log, HENGE_LOG_ERROR, text);
}

/* Returns the epoch that has recorded this disk as empty, or 0. */
static uint64_t emptied_epoch(const struct henge_topology *topology) {
    return has_recorded_disk(topology) && member_is_empty(topology->self)
               ? topology->self->disk_epoch
               : 0;
}

static bool has_old_records(const struct henge_topology *topology) {
    const uint64_t epoch = emptied_epoch(topology);
    return epoch != 0 && epoch != topology->readiness.confirmed_refill_epoch;
}

enum henge_status henge_topology_confirm_refill(struct henge_topology *topology,
                                                uint64_t refill_epoch) {
    if (refill_epoch == 0 || refill_epoch != topology->readiness.refill_epoch) {
        return HENGE_STALE;
    }
    topology->readiness.confirmed_refill_epoch = refill_epoch;
    wake_now(topology);
    return HENGE_OK;
}

/* The saved record names this disk even if the disk has since been swapped or rolled back. Only the
 * current record can reveal that, and an epoch that names this run is certain to be current. The
 * store may be down, so a complete disk does not wait long for such an epoch. An empty disk has no
 * vote to lose. */
static bool is_vetted(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    if (readiness->run_epoch != 0 || MUTANT(VOTES_BEFORE_VETTING) ||
        (MUTANT(SWAPPED_DISK_VOTES) && member_is_empty(topology->self))) {
        return true;
    }
    if (readiness->trust_ns == 0) {
        readiness->trust_ns = topology->now_ns + VETTING_NS;
    }
    if (topology->now_ns < readiness->trust_ns) {
        wake_at(topology, readiness->trust_ns);
        return false;
    }
    return !member_is_empty(topology->self);
}

static enum readiness_state next_state(struct henge_topology *topology) {
    /* Clusters can have the same member names, and so the same ring. With the data_dir of another
     * one, this member would admit the local primaries' requests under an unrelated record. */
    if (topology->readiness.is_from_data_dir && !MUTANT(FOREIGN_DISK_VOTES)) {
        const struct clusters sample = sample_clusters(topology);
        if (sample.foreign > sample.own) {
            log_foreign(topology, sample.foreign_id);
            return READINESS_FOREIGN;
        }
        if (sample.own == 0) {
            return READINESS_UNCONFIRMED;
        }
    }
    if (has_old_records(topology)) {
        return READINESS_OLD_RECORDS;
    }
    if (!has_recorded_disk(topology)) {
        return READINESS_UNRECORDED;
    }
    return is_vetted(topology) ? READINESS_READY : READINESS_VETTING;
}

static void publish(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    const bool is_ready = readiness->state == READINESS_READY &&
                          readiness->quiesced_epoch >= topology->self->disk_epoch;
    readiness->ready_epoch = is_ready ? readiness->quiesced_epoch : 0;
    node_topology_set_ready_epoch(topology->node, readiness->ready_epoch);
    node_topology_set_run_epoch(topology->node, readiness->run_epoch);
}

/* A refill is announced once no earlier request can still write. */
static void announce_refill(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    const struct henge_topology_options *options = &topology->options;
    const uint64_t epoch = emptied_epoch(topology);
    readiness->refill_epoch = readiness->quiesced_epoch >= epoch ? epoch : 0;
    /* This is reported together with the new disk, so no coordinator sees one without the other. */
    topology->report.has_old_records = options->confirms_refill && options->disk_id != 0 &&
                                       topology->self != NULL &&
                                       (has_old_records(topology) || !has_recorded_disk(topology));
    if (has_old_records(topology) && readiness->refill_epoch != 0 && !options->confirms_refill) {
        wake_now(topology); /* the next poll confirms it */
    }
}

void readiness_step(struct henge_topology *topology) {
    struct readiness *readiness = &topology->readiness;
    identity_vet(topology);
    if (!has_recorded_disk(topology) || topology->self->run != readiness->run) {
        readiness->run_epoch = 0;
    } else if (readiness->run_epoch == 0) {
        readiness->run_epoch = topology->record->epoch;
        readiness->is_from_data_dir = false;
    }
    if (readiness->run_epoch != 0 && topology->self->status == TOPOLOGY_UP) {
        readiness->opened_epoch = 0;
    }
    if (!topology->options.confirms_refill) {
        readiness->confirmed_refill_epoch = readiness->refill_epoch; /* as of the previous poll */
    }
    readiness->state = next_state(topology);
    publish(topology); /* a withdrawal must not wait for the disk */
    sync_if_due(topology);
    await_readers(topology);
    announce_refill(topology);
    publish(topology);
}
