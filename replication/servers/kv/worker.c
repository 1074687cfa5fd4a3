/* worker.c - a thread that does blocking disk I/O or long copies for the event loop. */
#include "replication/servers/kv/disk.h"

#include "replication/servers/frontend/support/allocator.h"

#include <errno.h>
#include <pthread.h>
#include <sys/eventfd.h>

static void *run(void *context) {
    struct worker *worker = context;
    allocator_isolate_thread();
    for (;;) {
        while (sem_wait(&worker->start) != 0) {
        }
        worker->error = worker->job(worker->context);
        sem_post(&worker->done);
        eventfd_write(worker->wake_fd, 1);
    }
    return NULL;
}

int worker_open(struct worker *worker, void *context, int wake_fd) {
    pthread_t thread;
    *worker = (struct worker){.context = context, .wake_fd = wake_fd};
    if (sem_init(&worker->start, 0, 0) != 0 || sem_init(&worker->done, 0, 0) != 0) {
        return errno;
    }
    return pthread_create(&thread, NULL, run, worker);
}

void worker_start(struct worker *worker, int (*job)(void *context)) {
    worker->job = job;
    worker->is_busy = true;
    sem_post(&worker->start);
}

int worker_finish(struct worker *worker, bool waits) {
    if (!worker->is_busy) {
        return 0;
    }
    while ((waits ? sem_wait(&worker->done) : sem_trywait(&worker->done)) != 0) {
        if (!waits) {
            return EINPROGRESS;
        }
    }
    worker->is_busy = false;
    return worker->error;
}
