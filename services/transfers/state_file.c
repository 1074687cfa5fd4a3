/* services/transfers/state_file.c - saves and restores what a store must remember across a restart:
 * which ranges it may store, the last rings, and each peer's debts and holdings.
 *
 * A restart is then handled as a ring change from the saved ones. The file can be out of date, so
 * it is never evidence for a DELETE: every restored range that is not owned is handed off again.
 * The file, NAME.store-ID, is a log while the store runs (state_log.h), and a single image once it
 * has stopped (state_format.h).
 *
 * NAME.store-ID.rings holds two u32: how many rings the node has published for the store, and how
 * many of them the state file covers. */
#include "services/transfers/state_file.h"
#include "base/hash.h"
#include "base/log.h"
#include "core/diagnostics/condition_text.h"
#include "core/storage/ring_tally.h"
#include "services/transfers/state_format.h"
#include "services/transfers/state_rows.h"
#include "services/transfers/store_files.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { TALLY_PATH_BYTES = DATA_PATH_BYTES + sizeof(".rings") };

static const char *tally_path_of(const struct data_file *file, char path_out[TALLY_PATH_BYTES]) {
    char path[DATA_PATH_BYTES];
    (void)snprintf(path_out, TALLY_PATH_BYTES, "%s.rings", data_file_path(file, path));
    return path_out;
}

/* --- Reading --- */

enum henge_status state_file_image(struct memory *memory, struct file_content *content) {
    struct state_tables tables;
    struct file_content image = {.capacity = state_rows_image_bytes_max(content->size)};
    enum henge_status status = state_log_replay(memory, content->bytes, content->size, &tables);
    if (status == HENGE_OK) {
        image.bytes = memory_alloc(memory, image.capacity, HENGE_MEMORY_CORE);
        status = image.bytes == NULL ? HENGE_NO_MEMORY : HENGE_OK;
    }
    if (status == HENGE_OK) {
        struct bytes_writer writer = bytes_writer_of(image.bytes, image.capacity);
        status = state_rows_join(memory, &tables, &writer);
        image.size = bytes_written(&writer);
        store_file_release(memory, content);
        *content = image;
    }
    state_tables_release(memory, &tables);
    return status == HENGE_NOT_FOUND ? HENGE_OK : status; /* it is not a log */
}

/* Reads the image, and starts the reader after its magic. Release it even after a failure. */
static enum henge_status content_read(struct memory *memory, const struct data_file *file,
                                      struct file_content *content,
                                      struct bytes_reader *reader_out) {
    enum henge_status status = store_file_read(memory, file, content);
    if (status == HENGE_OK) {
        status = state_file_image(memory, content);
    }
    if (status != HENGE_OK) {
        return status;
    }
    return store_file_verify(content, reader_out) && state_format_open(reader_out) ? HENGE_OK
                                                                                   : HENGE_CORRUPT;
}

/* --- Saving --- */

/* Witnesses follow only the current ring, so a pending or provisional owner can claim nothing. */
static bool find_complete(struct henge_transfers *transfers, struct ranges *complete) {
    struct memory *memory = &transfers->memory;
    return !transfers->disk.is_covered ||
           (ranges_unite(complete, memory, &transfers->holdings.complete) &&
            ranges_intersect(complete, memory, &transfers->holdings.owns[HENGE_RING_CURRENT]) &&
            ranges_unite(complete, memory, &transfers->disk.claim) &&
            ranges_subtract(complete, memory, &transfers->holdings.provisional));
}

/* Without the file or an even tally, the next start assumes the worst, which is safer than trusting
 * an outdated file. A disk with an identity must not lose that. */
static void distrust(struct henge_transfers *transfers, const struct data_file *file) {
    char path[TALLY_PATH_BYTES];
    if (transfers->disk.id == 0) {
        (void)unlink(data_file_path(file, path));
    }
    ring_tally_void(tally_path_of(file, path));
    transfers->saving.rings_number = 0;
}

/* A first start with this release may end in a withdrawal, after which the previous release must
 * be able to start (node_files.h). Those before 0.8.0 read no log. NAME.generation shows when a
 * withdrawal has been ruled out. */
static bool may_roll_back(struct henge_transfers *transfers) {
    const struct henge_config *config = transfers->env->config;
    struct generations generations;
    if (transfers->saving.may_roll_back &&
        generation_file_read(config->data_dir, config->name, &generations) == HENGE_OK) {
        transfers->saving.may_roll_back = !generations.has_release;
    }
    return transfers->saving.may_roll_back;
}

/* Like state_batch_commit, but replaces the file with the image of the rows. */
static int write_image(struct state_batch *batch, const struct data_file *file) {
    const bool is_sealed = state_batch_seal(batch);
    struct file_content content = {batch->bytes, batch->size, batch->capacity};
    int reason = ENOMEM;
    if (is_sealed && state_file_image(batch->memory, &content) == HENGE_OK) {
        const char *image = (const char *)content.bytes;
        reason = data_file_write(file, image, content.size) == HENGE_OK ? 0 : errno;
    }
    store_file_release(batch->memory, &content);
    return reason;
}

/* Returns 0 or an errno value. */
static int write_rows(struct henge_transfers *transfers, const struct data_file *file,
                      const struct ranges *complete) {
    struct saving *saving = &transfers->saving;
    const struct rings *rings = &transfers->rings;
    const uint64_t pair =
        hash64_pair(hash64_pair(rings->number, henge_ring_fingerprint(rings->of[0])),
                    henge_ring_fingerprint(rings->of[1]));
    struct state_batch batch = state_batch_of(&saving->log, &transfers->memory);
    if (!state_log_can_append(&saving->log) || pair != saving->logged_rings) {
        state_rows_put_rings(rings, &batch);
        saving->logged_rings = pair;
    }
    state_rows_put_store(transfers, complete, &batch);
    return may_roll_back(transfers) ? write_image(&batch, file) : state_batch_commit(&batch, file);
}

static void save(struct henge_transfers *transfers) {
    char suffix[STORE_SUFFIX_BYTES];
    char path[DATA_PATH_BYTES];
    const struct data_file file = store_file_of(transfers, "", suffix);
    schedule_saved(&transfers->schedule);
    if (file.directory[0] == '\0' || !ownership_has_begun(transfers)) {
        return; /* there is no data_dir, or nothing has happened yet */
    }
    struct ranges complete = {0};
    if (!find_complete(transfers, &complete)) {
        ranges_clear(&complete, &transfers->memory);
    }
    const bool is_append = state_log_can_append(&transfers->saving.log);
    int reason = write_rows(transfers, &file, &complete);
    if (reason != 0 && is_append) {
        reason = write_rows(transfers, &file, &complete); /* replaces the file */
    }
    const bool is_saved = reason == 0;
    ranges_clear(&complete, &transfers->memory);
    if (!is_saved) {
        distrust(transfers, &file);
        schedule_save_failed(&transfers->schedule, transfers->now_ns);
    } else if (transfers->saving.tally < 0) { /* the disk was full at the start */
        char tally_path[TALLY_PATH_BYTES];
        bool was_even;
        transfers->saving.tally = ring_tally_open(tally_path_of(&file, tally_path), &was_even);
    }
    if (!is_saved && !transfers->saving.has_failed) {
        char text[128];
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: cannot write %s: %s; retrying every second. Until that succeeds, a restart "
                  "forgets which members hold data",
                  file.name, data_file_path(&file, path), strerror_r(reason, text, sizeof(text)));
    }
    unsaved_files_note(&transfers->env->counters->unsaved, &transfers->saving.has_failed,
                       is_saved ? 0 : reason);
}

void state_file_step(struct henge_transfers *transfers) {
    if (transfers->schedule.save_ns <= transfers->now_ns) {
        save(transfers);
    }
    /* A ring that moves a range is saved in the same poll; any other needs no saving. The node
     * counts the published ones only once it has the descriptor. */
    if (transfers->announced.has_tally && !transfers->saving.has_failed &&
        transfers->saving.rings_number != transfers->rings.number) {
        transfers->saving.rings_number = transfers->rings.number;
        ring_tally_saved(transfers->saving.tally, transfers->saving.rings_number);
    }
}

void state_file_init(struct henge_transfers *transfers) {
    transfers->saving.tally = -1;
}

/* Replaces the log with its image. Both have the same state, so a failure is harmless. */
static void compact(struct henge_transfers *transfers) {
    char suffix[STORE_SUFFIX_BYTES];
    const struct data_file file = store_file_of(transfers, "", suffix);
    struct file_content image;
    struct bytes_reader reader;
    if (content_read(&transfers->memory, &file, &image, &reader) == HENGE_OK) {
        (void)data_file_write(&file, (const char *)image.bytes, image.size);
    }
    store_file_release(&transfers->memory, &image);
}

void state_file_detach(struct henge_transfers *transfers) {
    if (state_log_can_append(&transfers->saving.log)) {
        compact(transfers);
    }
    unsaved_files_note(&transfers->env->counters->unsaved, &transfers->saving.has_failed, 0);
}

void state_file_deinit(struct henge_transfers *transfers) {
    state_log_reset(&transfers->saving.log, &transfers->memory);
    if (transfers->saving.tally >= 0) {
        close(transfers->saving.tally);
    }
}

/* --- Loading --- */

static enum henge_status load(struct henge_transfers *transfers, const struct data_file *file,
                              bool has_quorum_writes, struct previous_run *run_out) {
    struct file_content content;
    struct bytes_reader reader;
    enum henge_status status = content_read(&transfers->memory, file, &content, &reader);
    if (status == HENGE_OK) {
        status = state_format_decode(transfers, reader, has_quorum_writes, run_out);
    }
    store_file_release(&transfers->memory, &content);
    return status;
}

enum henge_status state_file_ring(struct memory *memory, const struct henge_config *config,
                                  struct henge_ring **ring_out, uint32_t *replicas_out) {
    char suffix[STORE_SUFFIX_BYTES];
    const struct data_file file = store_file_named(config, 0, 0, "", suffix);
    struct file_content content;
    struct bytes_reader reader;
    enum henge_status status = content_read(memory, &file, &content, &reader);
    *ring_out = NULL;
    if (status == HENGE_OK) {
        status = state_format_ring(memory, reader, ring_out, replicas_out);
    }
    store_file_release(memory, &content);
    return status == HENGE_NO_MEMORY ? status : HENGE_OK;
}

/* Decides where the disk stands at the start. `is_valid` says whether the file could be read. */
static void resume_disk(struct henge_transfers *transfers,
                        const struct henge_transfers_options *options, uint64_t generation,
                        const struct previous_run *run, bool is_valid) {
    const struct disk_start start = {.generation = generation,
                                     .is_empty = options->is_empty,
                                     .is_restored = options->is_restored,
                                     .has_state = is_valid,
                                     .has_same_replicas = run->has_same_replicas,
                                     .has_all_rings = run->has_all_rings};
    const bool is_same = disk_resume(&transfers->disk, &start);
    const bool has_seen_all = is_same && run->has_same_replicas && run->has_all_rings;
    for (uint32_t i = 0; !has_seen_all && i < transfers->peers.count; i++) {
        witness_abstain(transfers, transfers->peers.all[i]);
    }
}

/* Call this if there is no state file, which may also have been removed by `distrust`. */
static bool is_unused_directory(const struct henge_transfers *transfers,
                                const struct henge_transfers_options *options) {
    return !is_in_memory(transfers) &&
           (options->is_empty ||
            (!options->is_restored && transfers->env->previous_generation == 0));
}

/* Applying the first ring then hands off everything that is stored but not owned. */
static bool resume_content(struct henge_transfers *transfers, bool is_empty, bool is_known) {
    enum content content = is_known ? CONTENT_RESTORED : CONTENT_UNKNOWN;
    if (is_empty || MUTANT(RESTART_FORGETS)) {
        content = CONTENT_KNOWN;
    }
    /* The saved debts are meaningless without the data, and are recomputed if the content is
     * unknown. */
    for (uint32_t i = 0; (is_empty || content == CONTENT_UNKNOWN) && i < transfers->peers.count;
         i++) {
        debts_cancel(transfers, transfers->peers.all[i]);
    }
    return holdings_resume(&transfers->holdings, is_empty, content);
}

static void refuse_later_format(struct henge_transfers *transfers, const char *path) {
    struct henge_condition_state refusal = {0};
    CONDITION_CAUSE(&refusal, "%.140s was written by a later release. Nothing has been changed",
                    path);
    CONDITION_REMEDY(&refusal, "run that release again");
    directory_refuse(transfers, &refusal);
}

enum henge_status state_file_load(struct henge_transfers *transfers,
                                  const struct henge_transfers_options *options,
                                  uint64_t generation) {
    char suffix[STORE_SUFFIX_BYTES];
    char path[DATA_PATH_BYTES];
    const struct data_file file = store_file_of(transfers, "", suffix);
    struct previous_run run = {.has_all_rings = true};
    const enum henge_status status = file.directory[0] == '\0' || MUTANT(RESTART_FORGETS)
                                         ? HENGE_NOT_FOUND
                                         : load(transfers, &file, options->has_quorum_writes, &run);
    if (status == HENGE_UNSUPPORTED) {
        refuse_later_format(transfers, data_file_path(&file, path));
    }
    if (status == HENGE_NO_MEMORY || status == HENGE_UNSUPPORTED) {
        return status;
    }
    if (status != HENGE_OK && status != HENGE_NOT_FOUND) {
        (void)data_file_set_aside(&file);
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: %s is damaged or unreadable, and has been renamed to *.unused. Every "
                  "range will be handed off again before it is deleted",
                  file.name, data_file_path(&file, path));
    }
    if (file.directory[0] != '\0') {
        char tally_path[TALLY_PATH_BYTES];
        transfers->saving.tally =
            ring_tally_open(tally_path_of(&file, tally_path), &run.has_all_rings);
    }
    transfers->saving.may_roll_back = status == HENGE_OK;
    bool is_known = status == HENGE_OK && run.has_same_replicas && run.is_last && run.has_all_rings;
    if (options->has_quorum_writes) {
        resume_disk(transfers, options, generation, &run, status == HENGE_OK);
        is_known &= !options->is_restored;
    } else if (status == HENGE_NOT_FOUND && is_unused_directory(transfers, options)) {
        disk_start_unfilled(&transfers->disk);
    }
    if (transfers->disk.standing == STANDING_REFUSED) {
        return HENGE_CONFLICT;
    }
    const bool is_empty = options->is_empty || transfers->disk.standing == STANDING_DISCARDING;
    return resume_content(transfers, is_empty, is_known) ? HENGE_OK : HENGE_NO_MEMORY;
}
