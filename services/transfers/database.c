/* services/transfers/database.c - ties the files of a store to the engine's database.
 *
 * The files say which ranges the data has, so they are true only of the database that they were
 * written with. The counter file has its mark: its ID, and the highest version that the engine has
 * reported as durable. Invariant: unless an operator vouches for it, a database is used only with
 * files that have its ID, and no higher version.
 *
 * A start with is_empty gives the files to a new database, although the real one may only be
 * misplaced. So they are copied first, and put back if it returns. The witnesses then judge it like
 * any disk that has been away. There are two such copies at most:
 *
 *     NAME.store-ID.previous   until the new disk takes over, even across further empty starts
 *     NAME.store-ID.replaced   the same file, once the new disk has taken over
 *
 * Integers are little-endian:
 *
 *     4    "HOLD"
 *     u64  the ID of the database, or 0 if the files predate it
 *     u64  its version
 *     for the counter file, the ring tally and the state file: u32 size, and that many bytes
 *     u64  XXH3 (64 bits, seed 0) of all preceding bytes */
#include "base/hash.h"
#include "base/log.h"
#include "core/diagnostics/condition_text.h"
#include "services/transfers/store_files.h"
#include "services/transfers/transfers_internal.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { MAGIC = 0x444c4f48 /* "HOLD" */, FIXED_BYTES = 28 };
enum { PREVIOUS, REPLACED, COPIES };
enum { PARTS = 3 };

static const char *const copy_extensions[COPIES] = {".previous", ".replaced"};
/* The mark comes first, so that after a crash it never vouches for another database's state. */
static const char *const part_extensions[PARTS] = {".counter", ".rings", ""};

/* --- Files --- */

static const char *path_of(const struct henge_transfers *transfers, const char *extension,
                           char path_out[DATA_PATH_BYTES]) {
    char suffix[STORE_SUFFIX_BYTES];
    const struct data_file file = store_file_of(transfers, extension, suffix);
    return data_file_path(&file, path_out);
}

static enum henge_status fail(const struct henge_transfers *transfers, const char *action,
                              const char *extension) {
    char text[128];
    char path[DATA_PATH_BYTES];
    const char *reason = strerror_r(errno, text, sizeof(text));
    log_write(transfers->env->log, HENGE_LOG_ERROR,
              "%s: cannot %s %s: %s. Check the free space and the permissions, and start again in "
              "the same way",
              transfers->env->config->name, action, path_of(transfers, extension, path), reason);
    return HENGE_SYSTEM;
}

/* A missing file reads as empty. Release the content even after a failure. */
static enum henge_status read_file(struct henge_transfers *transfers, const char *extension,
                                   struct file_content *content_out) {
    char suffix[STORE_SUFFIX_BYTES];
    const struct data_file file = store_file_of(transfers, extension, suffix);
    const enum henge_status status = store_file_read(&transfers->memory, &file, content_out);
    if (status == HENGE_SYSTEM) {
        return fail(transfers, "read", extension);
    }
    return status == HENGE_NOT_FOUND ? HENGE_OK : status;
}

static enum henge_status write_file(const struct henge_transfers *transfers, const char *extension,
                                    const void *bytes, size_t size) {
    char suffix[STORE_SUFFIX_BYTES];
    const struct data_file file = store_file_of(transfers, extension, suffix);
    return data_file_write(&file, bytes, size) == HENGE_OK ? HENGE_OK
                                                           : fail(transfers, "write", extension);
}

/* The next save syncs the directory. */
static enum henge_status remove_file(const struct henge_transfers *transfers,
                                     const char *extension) {
    char path[DATA_PATH_BYTES];
    return unlink(path_of(transfers, extension, path)) == 0 ? HENGE_OK
                                                            : fail(transfers, "delete", extension);
}

/* --- Copies --- */

struct copy {
    struct file_content content;
    bool exists; /* and is intact */
    struct data_mark mark;
    struct bytes_reader parts;
};

/* Release the content even after a failure. */
static enum henge_status copy_read(struct henge_transfers *transfers, const char *extension,
                                   struct copy *copy) {
    const enum henge_status status = read_file(transfers, extension, &copy->content);
    copy->exists = status == HENGE_OK && store_file_verify(&copy->content, &copy->parts) &&
                   bytes_get_u32(&copy->parts) == MAGIC;
    if (copy->exists) {
        copy->mark.id = bytes_get_u64(&copy->parts);
        copy->mark.version = bytes_get_u64(&copy->parts);
    }
    return status;
}

static enum henge_status copy_write(struct henge_transfers *transfers, struct data_mark mark,
                                    const struct file_content parts[PARTS]) {
    size_t size = FIXED_BYTES;
    for (int i = 0; i < PARTS; i++) {
        size += sizeof(uint32_t) + parts[i].size;
    }
    void *bytes = memory_alloc(&transfers->memory, size, HENGE_MEMORY_CORE);
    if (bytes == nullptr) {
        return HENGE_NO_MEMORY;
    }
    struct bytes_writer writer = bytes_writer_of(bytes, size);
    bytes_put_u32(&writer, MAGIC);
    bytes_put_u64(&writer, mark.id);
    bytes_put_u64(&writer, mark.version);
    for (int i = 0; i < PARTS; i++) {
        bytes_put_u32(&writer, (uint32_t)parts[i].size);
        if (parts[i].size > 0) {
            bytes_put(&writer, parts[i].bytes, parts[i].size);
        }
    }
    bytes_put_u64(&writer, hash64(bytes, bytes_written(&writer)));
    const enum henge_status status = write_file(transfers, copy_extensions[PREVIOUS], bytes, size);
    memory_release(&transfers->memory, bytes, size, HENGE_MEMORY_CORE);
    return status;
}

/* Copies the current files. If there is a previous copy, they are only those of a newcomer, which
 * has acknowledged nothing. */
static enum henge_status set_aside(struct henge_transfers *transfers, struct data_mark current,
                                   const struct copy copies[COPIES]) {
    if (copies[PREVIOUS].exists) {
        return HENGE_OK;
    }
    struct file_content parts[PARTS] = {};
    enum henge_status status = HENGE_OK;
    for (int i = 0; i < PARTS && status == HENGE_OK; i++) {
        status = read_file(transfers, part_extensions[i], &parts[i]);
    }
    if (status == HENGE_OK && parts[PARTS - 1].size > 0) {
        status = copy_write(transfers, current, parts);
        transfers->database.has_previous = true;
    }
    for (int i = 0; i < PARTS; i++) {
        store_file_release(&transfers->memory, &parts[i]);
    }
    return status;
}

/* The copy is deleted last, so the next start repeats this if it is interrupted. */
static enum henge_status put_back(struct henge_transfers *transfers, struct data_mark current,
                                  const struct copy copies[COPIES], int which) {
    struct bytes_reader reader = copies[which].parts;
    enum henge_status status = set_aside(transfers, current, copies);
    for (int i = 0; i < PARTS && status == HENGE_OK; i++) {
        const size_t size = bytes_get_u32(&reader);
        const uint8_t *bytes = bytes_get(&reader, size);
        status = write_file(transfers, part_extensions[i], bytes, reader.failed ? 0 : size);
    }
    if (status != HENGE_OK) {
        return status;
    }
    log_write(transfers->env->log, HENGE_LOG_INFO,
              "%s has its earlier database back, and continues with the state that belongs to it",
              transfers->env->config->name);
    return remove_file(transfers, copy_extensions[which]);
}

/* --- A start that continues with existing data --- */

/* Returns the copy that belongs to the database, or COPIES. Files without an ID fit any database,
 * but the others are tried first. */
static int find_copy(const struct copy copies[COPIES], struct data_mark current, uint64_t id) {
    for (int i = 0; i < COPIES; i++) {
        if (copies[i].mark.id == id) {
            return i;
        }
    }
    return current.id != id && copies[PREVIOUS].exists && copies[PREVIOUS].mark.id == 0 ? PREVIOUS
                                                                                        : COPIES;
}

static enum henge_status verify(struct henge_transfers *transfers, struct data_mark saved,
                                struct data_mark given) {
    struct henge_condition_state refusal = {};
    if (saved.id != 0 && saved.id != given.id && !MUTANT(DATA_ID_IGNORED)) {
        CONDITION_CAUSE(&refusal,
                        "its database is not the one that it last ran with: the ID is %" PRIx64
                        " instead of %" PRIx64 ". It may be another store's, another member's or "
                        "an old backup. Nothing has been changed",
                        given.id, saved.id);
        CONDITION_REMEDY(&refusal,
                         "put this member's own database back, which loses nothing. If that is "
                         "gone, move this one aside and start empty, which recovers only what "
                         "other members have. Start once as restored only if this store should get "
                         "these keys: they can overwrite its values, and bring deleted ones back");
    } else if (given.version < saved.version && !MUTANT(DATA_VERSION_IGNORED)) {
        CONDITION_CAUSE(&refusal,
                        "its data has gone back in time, from version %" PRIu64 " to %" PRIu64
                        ", and may lack acknowledged writes. Nothing has been changed",
                        saved.version, given.version);
        CONDITION_REMEDY(&refusal,
                         "put the newer data back, or lose the writes that only it has: either "
                         "move this data aside and start empty, which recovers only what other "
                         "members have, or start once as restored, which merges these keys but can "
                         "bring deleted ones back");
    } else {
        return HENGE_OK;
    }
    directory_refuse(transfers, &refusal);
    return HENGE_CONFLICT;
}

static enum henge_status resume(struct henge_transfers *transfers, struct data_mark current,
                                const struct copy copies[COPIES], struct data_mark given) {
    const int which = find_copy(copies, current, given.id);
    const enum henge_status status =
        verify(transfers, which == COPIES ? current : copies[which].mark, given);
    return status == HENGE_OK && which != COPIES ? put_back(transfers, current, copies, which)
                                                 : status;
}

/* --- Any other start --- */

/* A copy must not outlive a run that may change its database. */
static enum henge_status drop_copies(const struct henge_transfers *transfers,
                                     struct copy copies[COPIES], uint64_t id) {
    enum henge_status status = HENGE_OK;
    for (int i = 0; i < COPIES && status == HENGE_OK; i++) {
        if (copies[i].exists && (id == 0 || copies[i].mark.id == id)) {
            status = remove_file(transfers, copy_extensions[i]);
            copies[i].exists = false;
        }
    }
    return status;
}

static enum henge_status begin_empty(struct henge_transfers *transfers, struct data_mark current,
                                     const struct copy copies[COPIES]) {
    const enum henge_status status = set_aside(transfers, current, copies);
    if (status == HENGE_OK && transfers->database.has_previous) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s starts with an empty database, although its data_dir has been used with "
                  "another. If that still exists, stop the member and put it back",
                  transfers->env->config->name);
    }
    return status;
}

/* --- The interface --- */

enum henge_status database_check(struct henge_transfers *transfers,
                                 const struct henge_transfers_options *options) {
    const struct data_mark given = data_mark_of(options);
    struct data_mark current = {};
    struct copy copies[COPIES] = {};
    enum henge_status status = disk_counter_peek(transfers, &current);
    for (int i = 0; i < COPIES && status == HENGE_OK; i++) {
        status = copy_read(transfers, copy_extensions[i], &copies[i]);
    }
    transfers->database.has_previous = copies[PREVIOUS].exists;
    if (status == HENGE_OK) {
        status = continues_data(options) ? resume(transfers, current, copies, given)
                                         : drop_copies(transfers, copies, given.id);
    }
    if (status == HENGE_OK && options->is_empty && given.id != 0 && given.id != current.id &&
        !MUTANT(DATABASE_STATE_LOST)) {
        status = begin_empty(transfers, current, copies);
    }
    for (int i = 0; i < COPIES; i++) {
        store_file_release(&transfers->memory, &copies[i].content);
    }
    return status;
}

void database_step(struct henge_transfers *transfers) {
    if (transfers->database.has_previous && !transfers->disk.is_newcomer) {
        char previous[DATA_PATH_BYTES];
        char replaced[DATA_PATH_BYTES];
        transfers->database.has_previous =
            rename(path_of(transfers, copy_extensions[PREVIOUS], previous),
                   path_of(transfers, copy_extensions[REPLACED], replaced)) != 0 &&
            errno != ENOENT;
    }
}
