/* services/copier/jobs.h - the fetches that are in flight. It belongs to the thread of the copier.
 *
 * A job is one FETCH. henge/fetch.h decides which of its sources must be read, and pulls.h reads
 * them. Invariant: a source is reported as read only when its last page has been merged. */
#ifndef SERVICES_COPIER_JOBS_H
#define SERVICES_COPIER_JOBS_H

#include "henge/fetch.h"
#include "services/copier/pulls.h"

struct job {
    struct henge_fetch fetch; /* its event has the ID 0 if the job is unused */
    uint64_t generations[HENGE_ROUTE_OWNERS_MAX];
    uint32_t wanted, ended, read, complete; /* a bit for each source */
    uint32_t awaited;                       /* the source that the fetch has chosen, or 0 */
    uint64_t retry_ns;                      /* when to start over; 0: it is running */
    uint64_t backoff_ns;
};

struct jobs {
    struct copy_context *context;
    struct pulls *pulls;
    struct job *all;
    uint32_t capacity; /* the transfers' fetches_max */
    uint64_t retry_ns; /* no job is retried earlier */
};

/* Returns false if out of memory. */
bool jobs_open(struct jobs *jobs, struct pulls *pulls, uint32_t capacity);
void jobs_close(struct jobs *jobs);

/* Takes a FETCH or a CANCELLED. */
void jobs_take_event(struct jobs *jobs, const struct henge_transfer_event *event);

/* Takes the pulls that have ended, retries the jobs that are due, and reports arrivals. Returns
 * whether it has done anything, in which case the transfers may have work. */
bool jobs_advance(struct jobs *jobs);

#endif
