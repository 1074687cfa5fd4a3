/* The topology store in a local file, which holds one envelope. Its nonce is the revision. Writers
 * hold an flock on PATH.lock and rename PATH.tmp into place. Readers take no lock, so a writer that
 * stalls delays only other writers. */
#include "base/file_replace.h"
#include "base/parent_only.h"
#include "replication/lib/stores/envelope.h"
#include "replication/lib/stores/store_worker.h"

#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>

enum { LOCK_RETRY_NS = 2000000 };

struct file_store {
    char path[PATH_MAX];
    char lock_path[PATH_MAX + 8], temporary_path[PATH_MAX + 8];
    char durable_revision[HENGE_REVISION_BYTES]; /* known to survive a power failure */
};

static bool fail_system(struct backend_call *call, const char *action, const char *path) {
    backend_call_fail(call, HENGE_SYSTEM, "cannot %s %s: %s", action, path, strerror(errno));
    return false;
}

/* For a failure that has left the record unchanged. */
static bool fail_before_rename(struct backend_call *call, const char *action, const char *path) {
    if (errno != ENOSPC && errno != EDQUOT) {
        return fail_system(call, action, path);
    }
    backend_call_fail(call, HENGE_FULL, "cannot %s %s: %s; free some space", action, path,
                      strerror(errno));
    return false;
}

/* Reads at most one byte more than the largest envelope. */
static bool read_file(const struct file_store *store, struct backend_call *call, int fd) {
    const off_t limit = ENVELOPE_HEADER_BYTES + HENGE_TOPOLOGY_RECORD_BYTES_MAX;
    struct stat info;
    if (fstat(fd, &info) != 0) {
        return fail_system(call, "read", store->path);
    }
    const size_t capacity = (size_t)(info.st_size < limit ? info.st_size : limit) + 1;
    call->buffer = malloc(capacity);
    if (call->buffer == NULL) {
        return fail_system(call, "read", store->path);
    }
    size_t bytes = 0;
    for (ssize_t count = 1; count > 0 && bytes < capacity; bytes += (size_t)count) {
        count = read(fd, call->buffer + bytes, capacity - bytes);
        if (count < 0) {
            return fail_system(call, "read", store->path);
        }
    }
    if (!backend_call_unwrap(call, store->path, bytes)) {
        return false;
    }
    memcpy(call->result.revision, call->buffer + ENVELOPE_NONCE_OFFSET, ENVELOPE_NONCE_DIGITS);
    return true;
}

/* Puts the record and its revision in the result, or leaves both empty if there is no file. */
static bool load(const struct file_store *store, struct backend_call *call) {
    const int fd = open(store->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return errno == ENOENT || fail_system(call, "open", store->path);
    }
    const bool is_read = read_file(store, call, fd);
    (void)close(fd);
    return is_read;
}

static void read_record(struct file_store *store, struct backend_call *call) {
    if (!load(store, call)) {
        return;
    }
    if (call->result.record == NULL) {
        backend_call_fail_not_found(call);
        return;
    }
    /* The writer may not have synced its rename yet. A record that has been read must not be
     * undone by a power failure. */
    if (strcmp(store->durable_revision, call->result.revision) != 0) {
        if (!file_sync_directory(store->path)) {
            (void)fail_system(call, "sync the directory of", store->path);
            return;
        }
        memcpy(store->durable_revision, call->result.revision, HENGE_REVISION_BYTES);
    }
    if (strcmp(call->revision, call->result.revision) == 0) {
        call->result.record = NULL;
        call->result.record_bytes = 0;
    }
}

static bool is_linked_at(int fd, const char *path) {
    struct stat opened;
    struct stat named;
    return fstat(fd, &opened) == 0 && stat(path, &named) == 0 && opened.st_dev == named.st_dev &&
           opened.st_ino == named.st_ino;
}

/* Polls, because a blocking flock has no timeout. */
static bool lock(const struct file_store *store, struct backend_call *call,
                 struct lock_file *file_out) {
    while (backend_call_remaining_ms(call) > 0) {
        *file_out = lock_file_open(store->lock_path, O_RDWR | O_CREAT | O_NOFOLLOW, 0660);
        if (file_out->fd < 0) {
            (void)fail_system(call, "open", store->lock_path);
            return false;
        }
        const int error = flock(file_out->fd, LOCK_EX | LOCK_NB) == 0 ? 0 : errno;
        if (error == 0 && is_linked_at(file_out->fd, store->lock_path)) {
            return true;
        }
        lock_file_close(file_out);
        if (error != 0 && error != EWOULDBLOCK) {
            errno = error;
            (void)fail_system(call, "lock", store->lock_path);
            return false;
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = LOCK_RETRY_NS}, NULL);
    }
    backend_call_fail(call, HENGE_TIMEOUT,
                      "another process holds the lock on %s; check whether it has stalled",
                      store->lock_path);
    return false;
}

static bool write_record(struct file_store *store, struct backend_call *call, int lock_fd) {
    const char *temporary = store->temporary_path;
    (void)unlink(temporary); /* left by a writer that crashed */
    const int fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0660);
    if (fd < 0) {
        return fail_before_rename(call, "create", temporary);
    }
    if (!file_close_after(fd, file_write_all(fd, call->envelope, call->envelope_bytes) &&
                                  fsync(fd) == 0)) {
        (void)file_discard(temporary);
        return fail_before_rename(call, "write", temporary);
    }
    /* If the lock file was deleted while this process stalled, others may have written since. */
    if (!is_linked_at(lock_fd, store->lock_path)) {
        backend_call_fail(call, HENGE_SYSTEM, "%s was deleted during a write", store->lock_path);
        return false;
    }
    if (rename(temporary, store->path) != 0 || !file_sync_directory(store->path)) {
        return fail_system(call, "replace", store->path);
    }
    call->result = (struct henge_store_result){.status = HENGE_OK};
    memcpy(call->result.revision, call->envelope + ENVELOPE_NONCE_OFFSET, ENVELOPE_NONCE_DIGITS);
    memcpy(store->durable_revision, call->result.revision, HENGE_REVISION_BYTES);
    return true;
}

static void swap_record(struct file_store *store, struct backend_call *call) {
    struct lock_file locked;
    if (!lock(store, call, &locked)) {
        return;
    }
    if (load(store, call)) {
        if (strcmp(call->revision, call->result.revision) == 0) {
            (void)write_record(store, call, locked.fd);
        } else {
            backend_call_fail_stale(call);
        }
    }
    lock_file_close(&locked);
}

static void run(void *state, struct backend_call *call) {
    if (call->is_swap) {
        swap_record(state, call);
    } else {
        read_record(state, call);
    }
}

/* Resolves symbolic links, so that all processes lock and replace the same file whichever name they
 * use. Returns NULL, or what is wrong with the path. */
static const char *resolve(const char *path, char resolved_out[PATH_MAX]) {
    struct stat info;
    if (realpath(path, resolved_out) != NULL) {
        return stat(resolved_out, &info) == 0 && !S_ISREG(info.st_mode) ? "it is not a regular file"
                                                                        : NULL;
    }
    if (errno != ENOENT) {
        return strerror(errno);
    }
    if (lstat(path, &info) == 0 && S_ISLNK(info.st_mode)) {
        return "it is a symbolic link to a missing file";
    }
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;
    char directory[PATH_MAX];
    (void)snprintf(directory, sizeof(directory), "%.*s.", (int)(name - path), path);
    if (realpath(directory, resolved_out) == NULL) {
        return errno == ENOENT ? "its directory does not exist" : strerror(errno);
    }
    const size_t used = strcmp(resolved_out, "/") == 0 ? 0 : strlen(resolved_out);
    const int added = snprintf(resolved_out + used, PATH_MAX - used, "/%s", name);
    return (size_t)added < PATH_MAX - used ? NULL : strerror(ENAMETOOLONG);
}

enum henge_status henge_file_store_open(const char *path, struct henge_topology_store *store_out,
                                        char *reason_out, size_t reason_bytes) {
    if (path == NULL || path[0] == '\0' || store_out == NULL) {
        return store_explain(HENGE_INVALID, reason_out, reason_bytes,
                             "a file store needs a path, as in file:///var/lib/henge/topology");
    }
    struct file_store *store = calloc(1, sizeof(*store));
    if (store == NULL) {
        return store_explain(HENGE_NO_MEMORY, reason_out, reason_bytes, "out of memory");
    }
    const char *problem = resolve(path, store->path);
    if (problem != NULL) {
        free(store);
        return store_explain(HENGE_INVALID, reason_out, reason_bytes,
                             "cannot use %.120s as the topology store: %s", path, problem);
    }
    (void)snprintf(store->lock_path, sizeof(store->lock_path), "%s.lock", store->path);
    (void)snprintf(store->temporary_path, sizeof(store->temporary_path), "%s.tmp", store->path);
    char name[PATH_MAX + 8];
    (void)snprintf(name, sizeof(name), "file://%s", store->path);
    const struct store_backend backend = {.state = store, .run = run, .destroy = free};
    return store_worker_open(&backend, name, store_out, reason_out, reason_bytes);
}
