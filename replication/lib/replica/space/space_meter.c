/* replication/lib/replica/space/space_meter.c - see space_meter.h. */
#include "replication/lib/replica/space/space_meter.h"
#include "base/min_max.h"
#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Listing the files costs far more than a statvfs. */
#define LISTING_NS (10 * NS_PER_S)
enum { FILES_MAX = 20000, DEPTH_MAX = 8, STAT_BLOCK_BYTES = 512 };

/* data_dir, or the directory of a shard. */
struct root {
    const char *path;
    uint32_t shards;
    bool exists;
    dev_t device;
    ino_t inode;
    uint64_t stored_bytes; /* as of the last listing */
};

struct space_meter {
    struct offload offload;
    size_t bytes; /* including the paths, which follow the roots */
    struct volume_summary summary;
    uint64_t listing_ns;
    uint32_t count;
    struct root roots[];
};

static DIR *directory_open(int parent, const char *name) {
    const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = fd >= 0 ? fdopendir(fd) : NULL;
    if (fd >= 0 && directory == NULL) {
        close(fd);
    }
    return directory;
}

/* Returns the first root that is this directory, or NULL. */
static const struct root *root_at(const struct space_meter *meter, dev_t device, ino_t inode) {
    for (const struct root *root = meter->roots; root < meter->roots + meter->count; root++) {
        if (root->exists && root->device == device && root->inode == inode) {
            return root;
        }
    }
    return NULL;
}

/* Blocks that are preallocated beyond the end of a file hold no records. */
static uint64_t used_bytes(const struct stat *file) {
    return min_of((uint64_t)file->st_blocks * STAT_BLOCK_BYTES,
                  (uint64_t)file->st_size + (uint64_t)file->st_blksize);
}

/* Returns the space that the first FILES_MAX files under a root use, without the other roots. */
static uint64_t files_bytes(const struct space_meter *meter, const struct root *root) {
    DIR *stack[DEPTH_MAX] = {directory_open(AT_FDCWD, root->path)};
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
            bytes += used_bytes(&file);
            if (S_ISDIR(file.st_mode) && depth < DEPTH_MAX &&
                root_at(meter, file.st_dev, file.st_ino) == NULL) {
                stack[depth] = directory_open(dirfd(directory), entry->d_name);
                depth += stack[depth] != NULL;
            }
        }
    }
    return bytes;
}

static void list_roots(struct space_meter *meter) {
    struct root *end = meter->roots + meter->count;
    for (struct root *root = meter->roots; root < end; root++) {
        struct stat directory = {0};
        root->exists = stat(root->path, &directory) == 0;
        root->device = directory.st_dev;
        root->inode = directory.st_ino;
    }
    for (struct root *root = meter->roots; root < end; root++) {
        const bool is_first = root_at(meter, root->device, root->inode) == root;
        root->stored_bytes = is_first ? files_bytes(meter, root) : 0;
    }
}

static struct volume volume_at(const char *path) {
    struct statvfs system;
    if (statvfs(path, &system) != 0) {
        return (struct volume){0};
    }
    return (struct volume){.capacity_bytes = (uint64_t)system.f_blocks * system.f_frsize,
                           .free_bytes = (uint64_t)system.f_bavail * system.f_frsize};
}

static void measure(struct offload *offload) {
    struct space_meter *meter = (struct space_meter *)offload;
    /* Each is at the index of its first root. The others stay zero. */
    struct volume volumes[1 + HENGE_SHARDS_MAX] = {{0}};
    uint64_t stored_bytes = 0;
    if (clock_monotonic_ns() >= meter->listing_ns) {
        list_roots(meter);
        meter->listing_ns = clock_monotonic_ns() + LISTING_NS;
    }
    for (uint32_t i = 0; i < meter->count; i++) {
        const struct root *root = &meter->roots[i];
        uint32_t first = 0;
        while (meter->roots[first].device != root->device) {
            first++;
        }
        if (first == i) {
            volumes[i] = volume_at(root->path);
        }
        volumes[first].shards += root->shards;
        stored_bytes += root->stored_bytes;
    }
    meter->summary = volumes_combine(volumes, meter->count);
    meter->summary.space.stored_bytes = meter->summary.space.capacity_bytes != 0 ? stored_bytes : 0;
}

struct space_meter *space_meter_create(struct memory *memory, const char *data_dir,
                                       const struct henge_replica_options *options) {
    struct root roots[1 + HENGE_SHARDS_MAX] = {{.path = data_dir, .shards = options->shards}};
    uint32_t count = 1;
    for (uint32_t i = 0; options->directories != NULL && i < options->shards; i++) {
        if (options->directories[i] != NULL) {
            roots[count++] = (struct root){.path = options->directories[i], .shards = 1};
            roots[0].shards--;
        }
    }
    size_t bytes = sizeof(struct space_meter) + count * sizeof(struct root);
    for (uint32_t i = 0; i < count; i++) {
        bytes += strlen(roots[i].path) + 1;
    }
    struct space_meter *meter = memory_alloc(memory, bytes, HENGE_MEMORY_CORE);
    if (meter == NULL) {
        return NULL;
    }
    *meter = (struct space_meter){.bytes = bytes, .count = count};
    char *path = (char *)&meter->roots[count];
    for (uint32_t i = 0; i < count; i++) {
        meter->roots[i] = (struct root){.path = path, .shards = roots[i].shards};
        const size_t path_bytes = strlen(roots[i].path) + 1;
        memcpy(path, roots[i].path, path_bytes);
        path += path_bytes;
    }
    return meter;
}

void space_meter_destroy(struct memory *memory, struct space_meter *meter) {
    if (meter != NULL) {
        (void)offload_close(&meter->offload);
        memory_release(memory, meter, meter->bytes, HENGE_MEMORY_CORE);
    }
}

void space_meter_begin(struct space_meter *meter, struct offload_owner owner) {
    offload_begin(&meter->offload, owner, measure);
}

bool space_meter_take(struct space_meter *meter, struct volume_summary *summary_out) {
    if (!offload_take(&meter->offload)) {
        return false;
    }
    *summary_out = meter->summary;
    return true;
}
