/* workers.c - see workers.h. */
#include "replication/admin/replica_server/workers.h"

#include "replication/admin/replica_server/cpus.h"
#include "replication/admin/replica_server/directory.h"
#include "base/parent_only.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_S UINT64_C(1000000000)

enum phase { OPENING, POLLING, CLOSING };

struct worker {
    struct workers *all;
    uint32_t index;
    pthread_t thread;
    int cpu;               /* -1: any */
    struct lock_file lock; /* on the directory */
    char directory[PATH_MAX];
    union {
        struct henge_storage storage;
        uint8_t space[1024]; /* `open` may assign the larger struct of a later release */
    };
    enum henge_status status; /* of the phase that it has finished */
};

struct workers {
    struct henge_server_options options; /* only `context`, `open` and `close` stay valid */
    struct henge_replica *replica;
    void (*polled)(void *context);
    void *context;

    pthread_mutex_t lock;
    pthread_cond_t changed;
    enum phase phase;
    uint32_t finished; /* workers that have finished the phase */

    uint32_t count, started;
    struct worker each[];
};

int thread_start(pthread_t *thread_out, const char *name, void *(*run)(void *), void *argument) {
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS};
    sigset_t blocked, before;
    sigfillset(&blocked);
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        sigdelset(&blocked, faults[i]);
    }
    pthread_sigmask(SIG_SETMASK, &blocked, &before);
    const int error = pthread_create(thread_out, NULL, run, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error == 0) {
        (void)pthread_setname_np(*thread_out, name);
    }
    return error;
}

/* --- Phases --- */

/* Returns the next phase. */
static enum phase phase_finish(struct workers *workers) {
    pthread_mutex_lock(&workers->lock);
    const enum phase finished = workers->phase;
    workers->finished++;
    pthread_cond_broadcast(&workers->changed);
    while (workers->phase == finished) {
        pthread_cond_wait(&workers->changed, &workers->lock);
    }
    const enum phase next = workers->phase;
    pthread_mutex_unlock(&workers->lock);
    return next;
}

static void phase_await(struct workers *workers) {
    pthread_mutex_lock(&workers->lock);
    while (workers->finished < workers->started) {
        pthread_cond_wait(&workers->changed, &workers->lock);
    }
    pthread_mutex_unlock(&workers->lock);
}

static void phase_begin(struct workers *workers, enum phase phase) {
    phase_await(workers);
    pthread_mutex_lock(&workers->lock);
    workers->phase = phase;
    workers->finished = 0;
    pthread_cond_broadcast(&workers->changed);
    pthread_mutex_unlock(&workers->lock);
}

/* --- A worker's thread --- */

static enum henge_status poll_shard(struct workers *workers, uint32_t index) {
    struct henge_shard *shard = henge_replica_shard(workers->replica, index);
    struct pollfd readable = {.fd = henge_shard_fd(shard), .events = POLLIN};
    for (;;) {
        struct timespec now;
        uint64_t next_ns;
        clock_gettime(CLOCK_MONOTONIC, &now);
        const uint64_t now_ns = (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
        const enum henge_status status = henge_shard_poll(shard, now_ns, &next_ns);
        if (status != HENGE_OK) {
            return status;
        }
        if (index == 0) {
            workers->polled(workers->context);
        }
        if (next_ns > now_ns) {
            const struct timespec left = {.tv_sec = (time_t)((next_ns - now_ns) / NS_PER_S),
                                          .tv_nsec = (long)((next_ns - now_ns) % NS_PER_S)};
            (void)ppoll(&readable, 1, &left, NULL);
        }
    }
}

static void *worker_main(void *argument) {
    struct worker *worker = argument;
    const struct henge_server_options *options = &worker->all->options;
    worker->storage.size_bytes = sizeof(worker->storage);
    worker->status = options->open(options->context, worker->directory, &worker->storage);
    const bool is_open = worker->status == HENGE_OK;
    if (phase_finish(worker->all) == POLLING) {
        worker->status = poll_shard(worker->all, worker->index);
        (void)phase_finish(worker->all);
    }
    if (is_open && options->close != NULL) {
        options->close(worker->storage.context);
    }
    return NULL;
}

/* --- Directories --- */

static enum henge_status directory_failed(const char *path, char reason[HENGE_REASON_BYTES]) {
    snprintf(reason, HENGE_REASON_BYTES, "cannot use the directory %.800s: %s", path,
             strerror(errno));
    return HENGE_SYSTEM;
}

/* The lock comes before `open`, whose recovery would damage the files of a running process. */
static enum henge_status directory_claim(struct worker *worker, const char *given,
                                         const char *data_dir, char reason[HENGE_REASON_BYTES]) {
    char *path = worker->directory;
    const int length = given != NULL
                           ? snprintf(path, PATH_MAX, "%s", given)
                           : snprintf(path, PATH_MAX, "%s/shard-%u", data_dir, worker->index);
    errno = ENAMETOOLONG;
    const int created = length < PATH_MAX ? directory_open(path) : -1;
    if (created >= 0) {
        close(created);
        worker->lock = lock_file_open(path, O_RDONLY | O_DIRECTORY, 0);
    }
    if (worker->lock.fd < 0) {
        return directory_failed(path, reason);
    }
    if (flock(worker->lock.fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "%.800s is in use by another process or shard; give each its own directory", path);
        return HENGE_BUSY;
    }
    return HENGE_OK;
}

static enum henge_status directories_claim(struct workers *workers, const char *data_dir,
                                           char reason[HENGE_REASON_BYTES]) {
    const char *const *given = workers->options.directories;
    const int fd = directory_open(data_dir);
    if (fd < 0) {
        return directory_failed(data_dir, reason);
    }
    close(fd);
    enum henge_status status = HENGE_OK;
    for (uint32_t i = 0; status == HENGE_OK && i < workers->count; i++) {
        status =
            directory_claim(&workers->each[i], given != NULL ? given[i] : NULL, data_dir, reason);
    }
    return status;
}

/* --- CPUs --- */

static void cpus_choose(struct workers *workers) {
    const struct cpus cpus = cpus_allowed();
    if (cpus_suit_pinning(&cpus, workers->count, 0)) {
        for (uint32_t i = 0; i < workers->count; i++) {
            workers->each[i].cpu = cpus_at(&cpus, i);
        }
    }
}

/* Only a CPU that the application has named is required. */
static enum henge_status pin(const struct worker *worker, char reason[HENGE_REASON_BYTES]) {
    const int error = worker->cpu >= 0 ? cpus_pin(worker->thread, worker->cpu) : 0;
    if (error != 0 && worker->all->options.cpus != NULL) {
        snprintf(reason, HENGE_REASON_BYTES, "shard %u cannot run on CPU %d: %s", worker->index,
                 worker->cpu, strerror(error));
        return HENGE_INVALID;
    }
    return HENGE_OK;
}

/* --- The interface --- */

static struct workers *workers_create(const struct henge_server_options *options, uint32_t count) {
    struct workers *workers = calloc(1, sizeof(*workers) + count * sizeof(struct worker));
    if (workers == NULL) {
        return NULL;
    }
    workers->options = *options;
    workers->count = count;
    pthread_mutex_init(&workers->lock, NULL);
    pthread_cond_init(&workers->changed, NULL);
    for (uint32_t i = 0; i < count; i++) {
        workers->each[i] = (struct worker){.all = workers,
                                           .index = i,
                                           .cpu = options->cpus != NULL ? options->cpus[i] : -1,
                                           .lock = {.fd = -1}};
    }
    if (options->cpus == NULL) {
        cpus_choose(workers);
    }
    return workers;
}

static enum henge_status threads_start(struct workers *workers, char reason[HENGE_REASON_BYTES]) {
    for (; workers->started < workers->count; workers->started++) {
        struct worker *worker = &workers->each[workers->started];
        char name[32];
        snprintf(name, sizeof(name), "henge-shard-%u", worker->index);
        const int error = thread_start(&worker->thread, name, worker_main, worker);
        if (error != 0) {
            snprintf(reason, HENGE_REASON_BYTES, "cannot start a thread: %s", strerror(error));
            return HENGE_SYSTEM;
        }
    }
    return HENGE_OK;
}

enum henge_status workers_open(const struct henge_server_options *options, const char *data_dir,
                               uint32_t count, struct henge_storage *storages_out,
                               struct workers **workers_out, char reason[HENGE_REASON_BYTES]) {
    struct workers *workers = *workers_out = workers_create(options, count);
    if (workers == NULL) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = directories_claim(workers, data_dir, reason);
    if (status == HENGE_OK) {
        status = threads_start(workers, reason);
    }
    phase_await(workers);
    for (uint32_t i = 0; status == HENGE_OK && i < count; i++) {
        const struct worker *worker = &workers->each[i];
        if (worker->status != HENGE_OK) {
            snprintf(reason, HENGE_REASON_BYTES, "cannot open the storage in %.800s: %s",
                     worker->directory, henge_status_text(worker->status));
            return worker->status;
        }
        /* The application may have set the size of another release. */
        storages_out[i] = worker->storage;
        storages_out[i].size_bytes = sizeof(storages_out[i]);
        status = pin(worker, reason);
    }
    return status;
}

const char *workers_directory(const struct workers *workers, uint32_t index) {
    return workers->each[index].directory;
}

void workers_run(struct workers *workers, struct henge_replica *replica,
                 void (*polled)(void *context), void *context) {
    workers->replica = replica;
    workers->polled = polled;
    workers->context = context;
    phase_begin(workers, POLLING);
}

enum henge_status workers_wait(struct workers *workers) {
    phase_await(workers);
    return workers->each[0].status;
}

void workers_close(struct workers *workers) {
    if (workers == NULL) {
        return;
    }
    phase_begin(workers, CLOSING);
    for (uint32_t i = 0; i < workers->count; i++) {
        if (i < workers->started) {
            pthread_join(workers->each[i].thread, NULL);
        }
        lock_file_close(&workers->each[i].lock);
    }
    pthread_cond_destroy(&workers->changed);
    pthread_mutex_destroy(&workers->lock);
    free(workers);
}
