/* services/copier/pulls.h - reads sets of ranges from their sources, page by page. It belongs to
 * the thread of the copier.
 *
 * A pull is one scan of one source. It gathers ranges until it begins, and ranges that are wanted
 * later go into that source's next pull, so a hash table is scanned once for many fetches.
 *
 *     gathering --> asking <--> awaiting a page --> ended --> taken by jobs.c
 *
 * Invariant: a page is merged only if all of its ranges are still wanted, and it is not older than
 * HENGE_PAGE_DEADLINE_MS. */
#ifndef SERVICES_COPIER_PULLS_H
#define SERVICES_COPIER_PULLS_H

#include "base/list.h"
#include "services/copier/context.h"
#include "services/copier/range_set.h"

/* One generation of a member. Its cursors and its completeness mean nothing to the next one. */
struct pull_source {
    uint32_t slot;
    uint64_t generation;
};

/* One range of a pull. */
struct part {
    struct henge_hash_range range;
    uint32_t job;     /* the index of the job that wants it */
    uint8_t source;   /* the index among that job's sources */
    bool is_urgent;   /* its keys are short of copies */
    bool is_complete; /* on the source, for every page so far */
};

enum pull_stage { PULL_GATHERING = 0, PULL_ASKING, PULL_AWAITING, PULL_READ, PULL_FAILED };

struct pull {
    struct list_link link;
    enum pull_stage stage;
    struct pull_source source;
    struct part *parts;
    uint32_t parts_count, parts_capacity;
    uint64_t cursor[HENGE_CURSOR_WORDS];
    uint64_t created_ns;
    uint64_t due_ns;      /* GATHERING, ASKING: not before this time */
    uint64_t request_id;  /* AWAITING */
    uint64_t asked_ns;    /* AWAITING */
    uint64_t answered_ns; /* of the last reply; 0: there has been none */
    bool is_paused;       /* that reply has said so */
};

struct pulls {
    struct copy_context *context;
    struct list_link all; /* oldest first */
    struct pull *current; /* the pull of the engine's task, if any */
    struct page_request request;
    struct range_set set;
    void *page; /* of a MERGE */
    size_t page_capacity;
    uint64_t failed_ns, log_ns; /* of the last failure, and when further ones are logged */
};

void pulls_open(struct pulls *pulls, struct copy_context *context);
void pulls_close(struct pulls *pulls);

/* Returns false if out of memory. */
bool pulls_add(struct pulls *pulls, struct pull_source source, struct part part);
/* Removes all parts of the job, and discards the pages that are in flight for them. */
void pulls_cancel(struct pulls *pulls, uint32_t job);

/* Returns a pull that has been read or has failed, or nullptr. Pass it to pulls_free. */
struct pull *pulls_take_ended(struct pulls *pulls);
void pulls_free(struct pulls *pulls, struct pull *pull);

/* Requests the pages that are due, and lowers *due_ns to when the next one is. Returns true with a
 * SCAN task if it first needs this member's own copy of a page, which only an ordered store has. */
bool pulls_ask(struct pulls *pulls, uint64_t *due_ns, struct henge_task *task_out);
/* Takes a HENGE_REQUEST_ENDED. Returns true with a MERGE task if it has brought records. */
bool pulls_receive(struct pulls *pulls, const struct henge_message_event *event,
                   struct henge_task *task_out);
/* Call it when a task of these two is done, before any other function except pulls_ask. */
void pulls_end_task(struct pulls *pulls, const struct henge_task *task);

/* Returns the slot of a member whose pause keeps keys short of copies, or HENGE_NO_SLOT. `self` is
 * that of this member. */
uint32_t pulls_find_pause(const struct pulls *pulls, uint32_t self);

#endif
