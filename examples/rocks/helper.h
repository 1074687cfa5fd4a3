/* helper.h - a thread that completes slow storage calls, in order, on behalf of one shard. */
#ifndef EXAMPLES_ROCKS_HELPER_H
#define EXAMPLES_ROCKS_HELPER_H

#include <henge/storage.h>
#include <pthread.h>

struct job {
    enum henge_status (*run)(const struct job *job); /* returns the status of the call */
    void *context;
    struct henge_storage_call *call; /* may be NULL */
    uint64_t first, last;            /* the hashes that it is about */
    uint64_t table;                  /* in which a read has failed */
    char space;                      /* of that read: RECORD or INDEX */
};

struct helper {
    pthread_t thread;
    int pipe[2]; /* the queue of jobs */
};

bool helper_start(struct helper *helper, const char *name);
void helper_submit(struct helper *helper, struct job job);
void helper_stop(struct helper *helper); /* runs the remaining jobs first */
#endif
