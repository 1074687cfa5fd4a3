#include "examples/rocks/helper.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static void complete(const struct job *job, enum henge_status status) {
    if (job->call != NULL) {
        henge_storage_done(job->call, status);
    }
}

static void *run_jobs(void *context) {
    const struct helper *helper = context;
    struct job job;
    while (TEMP_FAILURE_RETRY(read(helper->pipe[0], &job, sizeof(job))) == sizeof(job)) {
        complete(&job, job.run(&job));
    }
    return NULL;
}

bool helper_start(struct helper *helper, const char *name) {
    if (pipe2(helper->pipe, O_CLOEXEC) != 0) {
        return false;
    }
    if (pthread_create(&helper->thread, NULL, run_jobs, helper) != 0) {
        close(helper->pipe[0]);
        close(helper->pipe[1]);
        return false;
    }
    (void)pthread_setname_np(helper->thread, name);
    return true;
}

/* A job is smaller than PIPE_BUF, so it is written and read as a whole. */
void helper_submit(struct helper *helper, struct job job) {
    if (TEMP_FAILURE_RETRY(write(helper->pipe[1], &job, sizeof(job))) != sizeof(job)) {
        complete(&job, HENGE_SYSTEM);
    }
}

void helper_stop(struct helper *helper) {
    close(helper->pipe[1]);
    pthread_join(helper->thread, NULL);
    close(helper->pipe[0]);
}
