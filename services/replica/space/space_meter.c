/* services/replica/space/space_meter.c - see space_meter.h. */
#include "services/replica/space/space_meter.h"
#include "base/clock.h"
#include "core/runtime/registry.h"
#include "core/threads/waker.h"
#include "services/messenger/extensions.h"
#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Listing the files costs far more than a statvfs. */
#define LISTING_NS (10 * NS_PER_S)
enum { FILES_MAX = 20000, DEPTH_MAX = 8, STAT_BLOCK_BYTES = 512 };

enum { METER_IDLE = 0, METER_BUSY, METER_CLOSED };

struct space_meter {
    const char *path;
    struct henge_messenger *messenger;
    pthread_t thread;
    uint32_t forks;
    /* The fields below belong to the thread while this is METER_BUSY. All of its accesses are
     * sequentially consistent, which hands them over. */
    _Atomic uint32_t state;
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

static void measure(struct space_meter *meter) {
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

static void *run(void *context) {
    struct space_meter *meter = context;
    pthread_setname_np(pthread_self(), "henge-space");
    for (uint32_t state; (state = atomic_load(&meter->state)) != METER_CLOSED;) {
        if (state == METER_IDLE) {
            futex_wait(&meter->state, METER_IDLE, TIME_NEVER);
            continue;
        }
        measure(meter);
        atomic_compare_exchange_strong(&meter->state, &state, METER_IDLE);
        messenger_wake(meter->messenger);
    }
    return NULL;
}

/* The thread blocks all signals, because they belong to the application. */
static bool start(struct space_meter *meter) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = pthread_create(&meter->thread, NULL, run, meter);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error == 0;
}

enum henge_status space_meter_create(struct memory *memory, const char *path,
                                     struct henge_messenger *messenger,
                                     struct space_meter **meter_out) {
    struct space_meter *meter = memory_alloc(memory, sizeof(*meter), HENGE_MEMORY_CORE);
    if (meter == NULL) {
        return HENGE_NO_MEMORY;
    }
    *meter = (struct space_meter){.path = path, .messenger = messenger, .forks = registry_forks()};
    if (messenger != NULL && !start(meter)) {
        memory_release(memory, meter, sizeof(*meter), HENGE_MEMORY_CORE);
        return HENGE_SYSTEM;
    }
    *meter_out = meter;
    return HENGE_OK;
}

void space_meter_destroy(struct memory *memory, struct space_meter *meter) {
    /* The child of a fork has no such thread. */
    if (meter != NULL && meter->messenger != NULL && meter->forks == registry_forks()) {
        atomic_store(&meter->state, METER_CLOSED);
        futex_wake_all(&meter->state);
        pthread_join(meter->thread, NULL);
    }
    memory_release(memory, meter, sizeof(*meter), HENGE_MEMORY_CORE);
}

void space_meter_begin(struct space_meter *meter) {
    if (meter->messenger == NULL) {
        measure(meter);
        return;
    }
    atomic_store(&meter->state, METER_BUSY);
    futex_wake_all(&meter->state);
}

bool space_meter_take(struct space_meter *meter, struct henge_space *space_out) {
    if (atomic_load(&meter->state) != METER_IDLE) {
        return false;
    }
    *space_out = meter->space;
    return true;
}
