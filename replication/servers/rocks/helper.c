#include "replication/servers/rocks/helper.h"

#include "replication/servers/frontend/support/allocator.h"
#include "replication/servers/frontend/frontend.h"

#include <sched.h>
#include <stdlib.h>

void complete_call(struct henge_storage_call *call, enum henge_status status) {
    if (call != NULL && status != HANDED_OVER) {
        henge_storage_done(call, status);
    }
}

/* Returns NULL once the helper has stopped. */
static struct job *take_job(struct helper *helper) {
    pthread_mutex_lock(&helper->lock);
    while (helper->first == NULL && !helper->is_stopping) {
        pthread_cond_wait(&helper->has_work, &helper->lock);
    }
    struct job *job = helper->first;
    helper->first = job != NULL ? job->next : NULL;
    const bool has_more = helper->first != NULL;
    pthread_mutex_unlock(&helper->lock);
    if (has_more) {
        pthread_cond_signal(&helper->has_work);
    }
    return job;
}

static void *run_jobs(void *helper) {
    allocator_isolate_thread();
    for (struct job *job; (job = take_job(helper)) != NULL; free(job)) {
        complete_call(job->call, job->run(job));
    }
    return NULL;
}

bool helper_start(struct helper *helper, const char *name, uint32_t threads) {
    *helper =
        (struct helper){.lock = PTHREAD_MUTEX_INITIALIZER, .has_work = PTHREAD_COND_INITIALIZER};
    for (; helper->count < threads; helper->count++) {
        if (pthread_create(&helper->threads[helper->count], NULL, run_jobs, helper) != 0) {
            return false;
        }
        (void)pthread_setname_np(helper->threads[helper->count], name);
    }
    return true;
}

void helper_defer_wakeups(const struct helper *helper) {
    for (uint32_t i = 0; i < helper->count; i++) {
        (void)pthread_setschedparam(helper->threads[i], SCHED_BATCH, &(struct sched_param){0});
    }
}

/* Wakes one thread, which wakes the next, so that a burst costs the caller only one wakeup. */
enum henge_status helper_submit(struct helper *helper, struct job job) {
    struct job *queued = allocate(sizeof(*queued));
    *queued = job;
    queued->next = NULL;
    pthread_mutex_lock(&helper->lock);
    const bool was_empty = helper->first == NULL;
    *(was_empty ? &helper->first : &helper->last->next) = queued;
    helper->last = queued;
    pthread_mutex_unlock(&helper->lock);
    if (was_empty) {
        pthread_cond_signal(&helper->has_work);
    }
    return HANDED_OVER;
}

bool helper_has_backlog(struct helper *helper) {
    pthread_mutex_lock(&helper->lock);
    const bool has_backlog = helper->first != NULL;
    pthread_mutex_unlock(&helper->lock);
    return has_backlog;
}

void helper_stop(struct helper *helper) {
    if (helper->count == 0) {
        return;
    }
    pthread_mutex_lock(&helper->lock);
    helper->is_stopping = true;
    pthread_mutex_unlock(&helper->lock);
    pthread_cond_broadcast(&helper->has_work);
    for (uint32_t i = 0; i < helper->count; i++) {
        pthread_join(helper->threads[i], NULL);
    }
}
