/* helper.h - threads that complete slow storage calls on behalf of one shard.
 *
 * Any thread may submit a job, and never waits for one to run. A job belongs to a call, so henge's
 * limits on the calls in flight also bound the queue. With one thread, jobs run in order. */
#ifndef REPLICATION_SERVERS_ROCKS_HELPER_H
#define REPLICATION_SERVERS_ROCKS_HELPER_H

#include <henge/storage.h>
#include <pthread.h>

enum { HELPER_THREADS_MAX = 8 };
#define HANDED_OVER HENGE_EMPTY /* which no storage call is completed with */

struct job {
    /* Returns the status of the call, or HANDED_OVER if something else completes it. */
    enum henge_status (*run)(const struct job *job);
    void *context;
    struct henge_storage_call *call;       /* may be NULL */
    uint64_t first, last;                  /* the hashes that it is about */
    uint64_t table;                        /* in which a read has failed */
    char space;                            /* of that read: RECORD or INDEX */
    const struct henge_record *key;        /* of a get */
    const struct henge_group_range *range; /* of a scan of a group */
    struct job *next;                      /* in the queue */
};

struct helper {
    pthread_t threads[HELPER_THREADS_MAX];
    uint32_t count; /* of the threads */
    pthread_mutex_t lock;
    pthread_cond_t has_work;
    struct job *first, *last;
    bool is_stopping;
};

/* Call helper_stop even if this fails. */
bool helper_start(struct helper *helper, const char *name, uint32_t threads);
/* Keeps its threads from preempting the one that submits, so that a burst costs one switch. */
void helper_defer_wakeups(const struct helper *helper);
enum henge_status helper_submit(struct helper *helper, struct job job); /* returns HANDED_OVER */
bool helper_has_backlog(struct helper *helper); /* a job is waiting for a thread */
void complete_call(struct henge_storage_call *call, enum henge_status status); /* or HANDED_OVER */
/* Runs the remaining jobs first. Ignores a zeroed helper. */
void helper_stop(struct helper *helper);
#endif
