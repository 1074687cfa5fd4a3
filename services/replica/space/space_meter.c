/* services/replica/space/space_meter.c - see space_meter.h. */
#include "services/replica/space/space_meter.h"
#include "base/clock.h"
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Listing the files costs far more than a statvfs. */
#define LISTING_NS (10 * NS_PER_S)
enum { FILES_MAX = 20000, DEPTH_MAX = 8, STAT_BLOCK_BYTES = 512 };

struct space_meter {
    struct offload offload;
    const char *path;
    struct henge_space space;
    uint64_t listing_ns, listed_bytes;
};

static DIR *directory_open(int parent, const char *name) {
    const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = fd >= 0 ? fdopendir(fd) : NULL;
    if (fd >= 0 && directory == NULL) {
        close(fd);
    }
    return directory;
}

/* Returns the space that is allocated to the first FILES_MAX files under a directory. */
static uint64_t files_bytes(const char *path) {
    DIR *stack[DEPTH_MAX] = {directory_open(AT_FDCWD, path)};
    uint64_t bytes = 0;
    for (uint32_t depth = stack[0] != NULL, files = 0; depth > 0; files++) {
        DIR *directory = stack[depth - 1];
        /* NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread uses this stream. */
        const struct dirent *entry = files < FILES_MAX ? readdir(directory) : NULL;
        struct stat file;
        if (entry == NULL) {
            closedir(stack[--depth]);
        } else if (entry->d_name[0] != '.' &&
                   fstatat(dirfd(directory), entry->d_name, &file, AT_SYMLINK_NOFOLLOW) == 0) {
            bytes += (uint64_t)file.st_blocks * STAT_BLOCK_BYTES;
            if (S_ISDIR(file.st_mode) && depth < DEPTH_MAX) {
                stack[depth] = directory_open(dirfd(directory), entry->d_name);
                depth += stack[depth] != NULL;
            }
        }
    }
    return bytes;
}

static void measure(struct offload *offload) {
    struct space_meter *meter = (struct space_meter *)offload;
    struct statvfs system;
    if (clock_monotonic_ns() >= meter->listing_ns) {
        meter->listed_bytes = files_bytes(meter->path);
        meter->listing_ns = clock_monotonic_ns() + LISTING_NS;
    }
    meter->space = (struct henge_space){0};
    if (statvfs(meter->path, &system) == 0) {
        meter->space =
            (struct henge_space){.capacity_bytes = (uint64_t)system.f_blocks * system.f_frsize,
                                 .free_bytes = (uint64_t)system.f_bavail * system.f_frsize,
                                 .stored_bytes = meter->listed_bytes};
    }
}

struct space_meter *space_meter_create(struct memory *memory, const char *path) {
    struct space_meter *meter = memory_alloc(memory, sizeof(*meter), HENGE_MEMORY_CORE);
    if (meter != NULL) {
        *meter = (struct space_meter){.path = path};
    }
    return meter;
}

void space_meter_destroy(struct memory *memory, struct space_meter *meter) {
    if (meter != NULL) {
        (void)offload_close(&meter->offload);
    }
    memory_release(memory, meter, sizeof(*meter), HENGE_MEMORY_CORE);
}

void space_meter_begin(struct space_meter *meter, struct offload_owner owner) {
    offload_begin(&meter->offload, owner, measure);
}

bool space_meter_take(struct space_meter *meter, struct henge_space *space_out) {
    if (!offload_take(&meter->offload)) {
        return false;
    }
    *space_out = meter->space;
    return true;
}
