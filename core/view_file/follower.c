/* core/view_file/follower.c - see henge/follower.h.
 *
 * The file is copied and never mapped, because truncating a mapped file kills its readers with
 * SIGBUS, and overwriting it changes bytes that they have already validated. */
#include "henge/follower.h"
#include "base/caller_struct.h"
#include "base/clock.h"
#include "base/hash.h"
#include "core/view_file/disk.h"
#include "core/view_file/extension.h"
#include "core/view_file/heartbeat_age.h"
#include "core/view_file/snapshot.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    /* The header and the checksum of the first state, which change whenever anything does. */
    PREFIX_BYTES = VIEW_FILE_HEADER_BYTES + VIEW_FILE_CHECKSUM_BYTES,
    /* A follower can overlap with the writes of both copies of the state, so it tries again. */
    STATE_READS_MAX = 8,
    /* Without O_NONBLOCK, a FIFO at the path would block forever. */
    OPEN_FLAGS = O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY
};

struct henge_follower {
    struct view_snapshot *current;
    struct heartbeat_age age;
    bool is_stopped, is_extension_unusable;
    char fault[HENGE_CONDITION_NAME_BYTES]; /* the publisher's condition; "": none */
    uint8_t state_checksum[VIEW_FILE_CHECKSUM_BYTES];
    uint64_t content_hash; /* of the header, the state and the extension, without the heartbeat */

    /* The last check. */
    uint64_t checked_ns; /* 0: there was none */
    enum henge_status status;
    int error; /* errno, for HENGE_SYSTEM */

    struct memory memory;
    struct record_pool *record_pool;
    char path[PATH_MAX];
};

static void follower_free(struct henge_follower *follower) {
    struct memory bare;
    record_pool_destroy(follower->record_pool);
    memory_init(&bare, &follower->memory.allocator);
    memory_release(&bare, follower, sizeof(*follower), HENGE_MEMORY_CORE);
}

enum henge_status henge_follower_create(const char *path, const struct henge_allocator *allocator,
                                        struct henge_follower **follower_out) {
    if (path == NULL || path[0] == '\0' || strlen(path) >= PATH_MAX ||
        !caller_struct_is_known(allocator, sizeof(*allocator))) {
        return HENGE_INVALID;
    }
    struct memory bare;
    memory_init(&bare, allocator);
    struct henge_follower *follower =
        memory_alloc_zeroed(&bare, sizeof(*follower), HENGE_MEMORY_CORE);
    if (follower == NULL) {
        return HENGE_NO_MEMORY;
    }
    view_disk_resolve(path, follower->path);
    memory_init(&follower->memory, allocator);
    follower->record_pool = record_pool_create(&follower->memory);
    if (follower->record_pool != NULL) {
        follower->current = view_snapshot_create_empty(follower->record_pool);
    }
    if (follower->current == NULL) {
        follower_free(follower);
        return HENGE_NO_MEMORY;
    }
    *follower_out = follower;
    return HENGE_OK;
}

/* Acquire: pairs with the release in henge_view_unpin. */
static void free_unpinned(struct henge_follower *follower, struct view_snapshot **link) {
    while (*link != NULL) {
        struct view_snapshot *snapshot = *link;
        if (atomic_load_explicit(&snapshot->view->pins, memory_order_acquire) > 0) {
            link = &snapshot->older;
        } else {
            *link = snapshot->older;
            view_snapshot_destroy(follower->record_pool, snapshot);
        }
    }
}

void henge_follower_destroy(struct henge_follower *follower) {
    if (follower == NULL) {
        return;
    }
    free_unpinned(follower, &follower->current);
    ASSERT(follower->current == NULL &&
           "henge_follower_destroy: a view is pinned; call henge_view_unpin first");
    follower_free(follower);
}

static uint64_t clock_ns(clockid_t clock) {
    struct timespec now;
    (void)clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

/* A view also ages while the machine is suspended. */
static uint64_t uptime_ms(void) {
    return clock_ns(CLOCK_BOOTTIME) / NS_PER_MS;
}

/* Loading. */

static enum henge_status system_error(struct henge_follower *follower) {
    follower->error = errno;
    return errno == ENOENT ? HENGE_NOT_FOUND : HENGE_SYSTEM;
}

static enum henge_status read_at(struct henge_follower *follower, int fd, uint64_t offset,
                                 uint8_t *bytes, size_t size) {
    for (size_t done = 0; done < size;) {
        const ssize_t count =
            TEMP_FAILURE_RETRY(pread(fd, bytes + done, size - done, (off_t)(offset + done)));
        if (count <= 0) {
            return count == 0 ? HENGE_CORRUPT : system_error(follower);
        }
        done += (size_t)count;
    }
    return HENGE_OK;
}

static enum henge_status load_section(struct henge_follower *follower, int fd,
                                      struct view_snapshot *snapshot, size_t index) {
    const struct view_file_header *header = &snapshot->header;
    const size_t size = header->sections[index].size;
    uint8_t *bytes = memory_alloc(&follower->memory, size, HENGE_MEMORY_RING);
    if (bytes == NULL) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = read_at(follower, fd, view_file_offset(header, index), bytes, size);
    if (status == HENGE_OK) {
        status = view_section_decode(follower->record_pool, header, index, bytes,
                                     &snapshot->sections[index]);
    }
    memory_release(&follower->memory, bytes, size, HENGE_MEMORY_RING);
    return status;
}

static enum henge_status load_view(struct henge_follower *follower, int fd,
                                   const struct view_file_header *header, const uint8_t *state,
                                   struct bytes_reader extension) {
    const uint64_t state_hash = hash64_seeded(
        state + VIEW_STATE_HEARTBEAT_BYTES,
        view_state_bytes(header->members_count) - VIEW_STATE_HEARTBEAT_BYTES, header->checksum);
    const uint64_t content_hash = hash64_seeded(extension.at, bytes_left(&extension), state_hash);
    if (content_hash == follower->content_hash) {
        return HENGE_OK;
    }
    struct view_snapshot *snapshot =
        view_snapshot_begin(&follower->memory, header, follower->current);
    if (snapshot == NULL) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; i < VIEW_FILE_SECTIONS && status == HENGE_OK; i++) {
        if (header->sections[i].size != 0 && snapshot->sections[i] == NULL) {
            status = load_section(follower, fd, snapshot, i);
        }
    }
    if (status == HENGE_OK) {
        status = view_snapshot_finish(&follower->memory, snapshot, state, follower->current);
    }
    if (status != HENGE_OK) {
        view_snapshot_destroy(follower->record_pool, snapshot);
        return status;
    }
    view_extension_apply(extension, snapshot->view, &snapshot->live_status);
    snapshot->older = follower->current;
    follower->current = snapshot;
    follower->content_hash = content_hash;
    return HENGE_OK;
}

static enum henge_status read_state(struct henge_follower *follower, int fd,
                                    const struct view_file_header *header, uint8_t *state_out,
                                    struct view_heartbeat *heartbeat_out) {
    const size_t size = view_state_bytes(header->members_count);
    for (size_t i = 0; i < STATE_READS_MAX; i++) {
        const enum henge_status status =
            read_at(follower, fd, VIEW_FILE_HEADER_BYTES + i % 2 * size, state_out, size);
        if (status != HENGE_OK || view_state_verify(header, state_out, heartbeat_out)) {
            return status;
        }
    }
    return HENGE_CORRUPT;
}

/* The extension is optional, so only a lack of memory is an error. If it exists, any other failure
 * leaves a result that view_extension_open finds damaged. */
static enum henge_status read_extension(struct henge_follower *follower, struct image_part *out,
                                        bool *exists_out) {
    char path[PATH_MAX];
    const int fd = view_disk_extension_find(follower->path, path) ? open(path, OPEN_FLAGS) : -1;
    *exists_out = fd >= 0 || (errno != ENOENT && errno != ENAMETOOLONG);
    if (fd < 0) {
        return HENGE_OK;
    }
    struct stat file;
    enum henge_status status = HENGE_OK;
    if (fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && file.st_size > 0 &&
        file.st_size <= VIEW_EXTENSION_BYTES_MAX) {
        out->bytes =
            memory_alloc_zeroed(&follower->memory, (size_t)file.st_size, HENGE_MEMORY_MEMBER);
        if (out->bytes != NULL) {
            out->size = (size_t)file.st_size;
            (void)read_at(follower, fd, 0, out->bytes, out->size);
        } else {
            status = HENGE_NO_MEMORY;
        }
    }
    (void)close(fd);
    return status;
}

static enum henge_status load_changes(struct henge_follower *follower, int fd,
                                      const struct view_file_header *header) {
    struct view_heartbeat heartbeat = {0};
    struct image_part extension = {0};
    bool has_extension = false;
    const size_t size = view_state_bytes(header->members_count);
    uint8_t *state = memory_alloc(&follower->memory, size, HENGE_MEMORY_MEMBER);
    if (state == NULL) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = read_state(follower, fd, header, state, &heartbeat);
    if (status == HENGE_OK) {
        status = read_extension(follower, &extension, &has_extension);
    }
    const struct bytes_reader records =
        view_extension_open(header->publisher, heartbeat, extension.bytes, extension.size);
    if (status == HENGE_OK) {
        status = load_view(follower, fd, header, state, records);
    }
    if (status == HENGE_OK) {
        heartbeat_age_load(&follower->age, heartbeat.wall_ms, clock_wall_ms(), uptime_ms());
        follower->is_stopped = heartbeat.is_stopped;
        follower->is_extension_unusable = has_extension && records.failed;
        view_extension_fault(records, follower->fault);
        memcpy(follower->state_checksum, state, sizeof(follower->state_checksum));
    }
    memory_release(&follower->memory, extension.bytes, extension.size, HENGE_MEMORY_MEMBER);
    memory_release(&follower->memory, state, size, HENGE_MEMORY_MEMBER);
    return status;
}

static enum henge_status load_file(struct henge_follower *follower, int fd) {
    struct stat file;
    if (fstat(fd, &file) != 0) {
        return system_error(follower);
    }
    if (!S_ISREG(file.st_mode)) {
        return HENGE_CORRUPT;
    }
    if (file.st_size > HENGE_VIEW_FILE_BYTES_MAX) {
        return HENGE_FULL;
    }
    uint8_t prefix[PREFIX_BYTES];
    struct view_file_header header;
    enum henge_status status = read_at(follower, fd, 0, prefix, sizeof(prefix));
    if (status == HENGE_OK) {
        status = view_file_header_decode(prefix, &header);
    }
    if (status != HENGE_OK) {
        return status;
    }
    if (view_file_offset(&header, VIEW_FILE_SECTIONS) != (uint64_t)file.st_size) {
        return HENGE_CORRUPT;
    }
    const bool is_unchanged = header.checksum == follower->current->header.checksum &&
                              memcmp(prefix + VIEW_FILE_HEADER_BYTES, follower->state_checksum,
                                     sizeof(follower->state_checksum)) == 0;
    return is_unchanged ? HENGE_OK : load_changes(follower, fd, &header);
}

static enum henge_status check(struct henge_follower *follower) {
    const int fd = open(follower->path, OPEN_FLAGS);
    if (fd < 0) {
        return system_error(follower);
    }
    const enum henge_status status = load_file(follower, fd);
    (void)close(fd);
    if (status != HENGE_OK) {
        return status;
    }
    if (follower->is_stopped) {
        return HENGE_STOPPED;
    }
    return henge_follower_age_ms(follower) > HENGE_VIEW_FILE_STALE_MS ? HENGE_STALE : HENGE_OK;
}

static const char *problem_of(enum henge_status status) {
    switch (status) {
    case HENGE_STOPPED:
        return "its publisher has shut down or left the cluster; start it again";
    case HENGE_STALE:
        return "its heartbeat is overdue; check that the publisher is running, and see its status";
    case HENGE_NOT_FOUND:
        return "no such file; a node with this view_file creates it after joining its cluster";
    case HENGE_CORRUPT:
        return "it is damaged, or is not a view file; check the path, and what else writes to it";
    case HENGE_UNSUPPORTED:
        return "it has a newer format; upgrade libhenge in this process";
    case HENGE_FULL:
        return "it exceeds the limit of 256 MiB; check the path";
    default:
        return henge_status_text(status);
    }
}

static void explain(const struct henge_follower *follower, char *reason, size_t capacity) {
    char text[128];
    (void)snprintf(reason, capacity, "view file %s: %s", follower->path,
                   follower->status == HENGE_SYSTEM
                       ? strerror_r(follower->error, text, sizeof(text))
                       : problem_of(follower->status));
}

enum henge_status henge_follower_refresh(struct henge_follower *follower, unsigned interval_ms,
                                         char *reason_out, size_t reason_bytes) {
    /* The precise clock would cost more than the lookup that follows. */
    const uint64_t now_ns = clock_ns(CLOCK_MONOTONIC_COARSE);
    if (follower->checked_ns == 0 || now_ns - follower->checked_ns >= interval_ms * NS_PER_MS) {
        follower->checked_ns = now_ns;
        follower->status = check(follower);
        view_snapshot_update_nearby_table(&follower->memory, follower->current);
        free_unpinned(follower, &follower->current->older);
    }
    if (follower->status != HENGE_OK && reason_out != NULL) {
        explain(follower, reason_out, reason_bytes);
    }
    return follower->status;
}

bool henge_follower_is_healthy(const struct henge_follower *follower, char *reason_out,
                               size_t reason_bytes) {
    const size_t capacity = reason_out != NULL ? reason_bytes : 0;
    if (follower->checked_ns == 0) {
        (void)snprintf(reason_out, capacity, "view file %s: not loaded yet; refresh the follower",
                       follower->path);
    } else if (follower->status != HENGE_OK) {
        explain(follower, reason_out, capacity);
    } else if (follower->is_extension_unusable) {
        (void)snprintf(reason_out, capacity,
                       "view file %s: its publisher's health is unknown, because the .henge-ext "
                       "file is damaged or unreadable; check its permissions, or delete it",
                       follower->path);
    } else if (follower->fault[0] != '\0') {
        (void)snprintf(reason_out, capacity,
                       "view file %s: its publisher reports %s, so routes may be wrong; run "
                       "'henge status' on the publisher",
                       follower->path, follower->fault);
    } else {
        return true;
    }
    return false;
}

const struct henge_view *henge_follower_view(const struct henge_follower *follower) {
    return follower->current->view;
}

uint64_t henge_follower_age_ms(const struct henge_follower *follower) {
    if (follower->current->view->number == 0) {
        return UINT64_MAX;
    }
    return heartbeat_age_at(&follower->age, uptime_ms());
}
