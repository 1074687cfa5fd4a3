/* services/copier/scans.c - see scans.h.
 *
 * Each request is answered before the next one is taken, so a reply fails only if its connection
 * has closed, which the requester sees too. */
#include "services/copier/scans.h"
#include "base/hash.h"
#include <string.h>

static void reply(const struct scan *scan, const struct copy_context *context, const void *page) {
    uint8_t header[PAGE_REPLY_HEADER_BYTES];
    page_reply_encode(&scan->reply, header);
    (void)!henge_reply_with_header(context->messenger, scan->id, header, sizeof(header), page,
                                   scan->reply.kind == PAGE_FOLLOWS ? scan->reply.page_bytes : 0);
}

static void reject(const struct scan *scan, const struct copy_context *context) {
    (void)!henge_reject(context->messenger, scan->id);
}

/* A disk that the other members have yet to accept may have keys that were deleted long ago. */
static bool may_be_read(const struct copy_context *context) {
    const enum henge_transfers_state state = henge_transfers_get_state(context->transfers);
    return state == HENGE_TRANSFERS_INCOMPLETE || state == HENGE_TRANSFERS_COMPLETE;
}

static void clear_incomplete(struct scan *scan, const struct copy_context *context) {
    for (uint32_t i = 0; i < scan->request.ranges_count; i++) {
        const struct henge_hash_range range = scan->request.ranges[i];
        if (!henge_transfers_has(context->transfers, range.first - 1, range.last)) {
            scan->reply.complete[i / 8] &= (uint8_t) ~(1U << i % 8);
        }
    }
}

bool scan_begin(struct scan *scan, struct copy_context *context,
                const struct henge_message_event *event, struct henge_task *task_out) {
    scan->id = event->id;
    scan->reply = (struct page_reply){};
    if (!page_request_decode(event->payload, event->payload_bytes, &scan->request) ||
        scan->request.store != context->store || !may_be_read(context)) {
        reject(scan, context);
        return false;
    }
    const uint64_t wait_ns = meter_wait_ns(&context->meter, OUTGOING);
    if (wait_ns > 0) {
        scan->reply.kind = meter_is_paused(&context->meter) ? PAGE_PAUSED : PAGE_LIMITED;
        scan->reply.wait_ms = (uint32_t)((wait_ns + NS_PER_MS - 1) / NS_PER_MS);
        reply(scan, context, nullptr);
        return false;
    }
    memset(scan->reply.complete, UINT8_MAX, sizeof(scan->reply.complete));
    clear_incomplete(scan, context);
    range_set_assign(&scan->set, &scan->request);
    range_set_begin_task(&scan->set, HENGE_TASK_SCAN, scan->request.cursor, task_out);
    return true;
}

/* Returns what is wrong with the result of a scan, or nullptr. */
static const char *find_mistake(const struct scan *scan, const struct henge_task *task) {
    if (task->page == nullptr && task->page_bytes > 0) {
        return "has no page, but page_bytes is not 0";
    }
    if (task->page_bytes > PAGE_BYTES_MAX) {
        return "has a page of more than 512 MiB";
    }
    if (!task->is_finished &&
        memcmp(task->cursor, scan->request.cursor, sizeof(task->cursor)) == 0) {
        return "has neither advanced its cursor nor set is_finished";
    }
    return nullptr;
}

void scan_end(struct scan *scan, struct copy_context *context, const struct henge_task *task) {
    const char *mistake = task->has_failed ? nullptr : find_mistake(scan, task);
    if (mistake != nullptr) {
        log_write(context->env->log, HENGE_LOG_ERROR,
                  "%s: cannot send data, because the application's scan %s",
                  context->env->config->name, mistake);
    }
    if (task->has_failed || mistake != nullptr || !may_be_read(context)) {
        reject(scan, context);
        return;
    }
    const bool is_same =
        scan->request.has_digest && scan->request.digest == hash64(task->page, task->page_bytes);
    clear_incomplete(scan, context);
    scan->reply.kind = is_same ? PAGE_IS_SAME : PAGE_FOLLOWS;
    scan->reply.is_finished = task->is_finished;
    scan->reply.page_bytes = (uint32_t)task->page_bytes;
    memcpy(scan->reply.cursor, task->cursor, sizeof(task->cursor));
    meter_count(&context->meter, OUTGOING, task->page_bytes, !is_same);
    reply(scan, context, task->page);
}
