/* services/copier/scans.h - the source's side: turns a request for a page into a SCAN task, and the
 * task's result into the reply. It belongs to the thread of the copier.
 *
 * Invariant: a range is reported as complete only if it was so both before and after the scan. */
#ifndef SERVICES_COPIER_SCANS_H
#define SERVICES_COPIER_SCANS_H

#include "services/copier/context.h"
#include "services/copier/range_set.h"

struct scan {
    uint64_t id; /* of the request */
    struct page_request request;
    struct page_reply reply;
    struct range_set set;
};

/* Takes a HENGE_REQUEST_RECEIVED. Returns false if it has been answered without a task. */
bool scan_begin(struct scan *scan, struct copy_context *context,
                const struct henge_message_event *event, struct henge_task *task_out);
void scan_end(struct scan *scan, struct copy_context *context, const struct henge_task *task);

#endif
