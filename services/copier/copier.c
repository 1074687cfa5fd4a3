/* services/copier/copier.c - the functions of henge/copier.h.
 *
 *     transfers --FETCH--> jobs.c --ranges--> pulls.c <--pages-- scans.c on the source
 *         |                                      |                  |
 *       DELETE                                   v                  v
 *         '--------------> DROP                MERGE              SCAN          the engine's tasks
 *
 * The engine has one task at a time, and events are taken only between tasks. That gives the order
 * that the transfers require without any further rule: a merge is durable before its arrival is
 * reported, no page lands behind a drop, and no page is read from a range that is half dropped. */
#include "base/caller_struct.h"
#include "base/hash.h"
#include "core/diagnostics/condition_text.h"
#include "core/roles/messenger_io.h"
#include "io/epoll/wakeup.h"
#include "io/transport/reason.h"
#include "services/copier/jobs.h"
#include "services/copier/scans.h"
#include "services/transfers/extensions.h"
#include <errno.h>
#include <string.h>

enum { SERVICE_FIRST = 32768 };

enum task_origin { NO_TASK = 0, FROM_SCANS, FROM_PULLS, FROM_DELETES };

struct henge_copier {
    struct copy_context context;
    struct henge_node *node;
    uint32_t own_fetches_max; /* of the transfers, before this copier */
    struct wakeup wakeup;

    struct henge_task task;
    enum task_origin origin;

    struct jobs jobs;
    struct pulls pulls;
    struct scan scan;
    struct range_set deletes; /* to be dropped before anything else happens */
    uint64_t drop_cursor[HENGE_CURSOR_WORDS];
    bool is_drained;      /* the engine has yet to hear that */
    uint32_t paused_slot; /* that copying_paused names, or HENGE_NO_SLOT */
};

/* --- Creating --- */

static enum henge_status open(struct henge_copier *copier) {
    struct copy_context *context = &copier->context;
    const struct henge_messenger_options options = {
        .size_bytes = sizeof(options),
        .name = "copier",
        .requests_max = 64,
        .message_bytes_max = PAGE_REPLY_HEADER_BYTES + PAGE_BYTES_MAX,
        .service = SERVICE_FIRST +
                   hash64_pair(context->store, 0) % (HENGE_SERVICE_DAEMON - SERVICE_FIRST)};
    enum henge_status status = henge_reader_create(copier->node, "copier", &context->reader);
    if (status == HENGE_OK) {
        status = henge_messenger_create(copier->node, &options, &context->messenger);
    }
    if (status != HENGE_OK) {
        return status;
    }
    if (!wakeup_open(&copier->wakeup, henge_transfers_fd(context->transfers),
                     henge_messenger_fd(context->messenger))) {
        log_write(context->env->log, HENGE_LOG_ERROR, "%s: cannot create a copier: %s",
                  context->env->config->name, error_text(errno));
        return HENGE_SYSTEM;
    }
    const uint32_t fetches_max = context->is_ordered ? copier->own_fetches_max : PAGE_RANGES_MAX;
    return jobs_open(&copier->jobs, &copier->pulls, fetches_max) &&
                   transfers_restart_fetches(context->transfers, fetches_max)
               ? HENGE_OK
               : HENGE_NO_MEMORY;
}

static void copier_free(struct henge_copier *copier) {
    struct copy_context *context = &copier->context;
    jobs_close(&copier->jobs);
    pulls_close(&copier->pulls);
    meter_deinit(&context->meter);
    wakeup_close(&copier->wakeup);
    if (context->messenger != nullptr) {
        henge_messenger_destroy(context->messenger);
    }
    if (context->reader != nullptr) {
        henge_reader_destroy(context->reader);
    }
    memory_release(context->env->memory, copier, sizeof(*copier), HENGE_MEMORY_CORE);
}

enum henge_status henge_copier_create(struct henge_transfers *transfers,
                                      const struct henge_copier_options *given,
                                      struct henge_copier **copier_out) {
    struct henge_copier_options options = {.size_bytes = sizeof(options)};
    if (!caller_struct_read(&options, sizeof(options), sizeof(options), given)) {
        return HENGE_INVALID;
    }
    const struct transfers_identity identity = transfers_identity(transfers);
    struct service_env *env = node_env(identity.node);
    struct henge_copier *copier =
        memory_alloc_zeroed(env->memory, sizeof(*copier), HENGE_MEMORY_CORE);
    if (copier == nullptr) {
        return HENGE_NO_MEMORY;
    }
    const uint64_t now_ns = env_now_ns(env);
    copier->context = (struct copy_context){.env = env,
                                            .transfers = transfers,
                                            .store = identity.store,
                                            .is_ordered = options.is_ordered,
                                            .now_ns = now_ns,
                                            .meter = meter_of(&env->counters->copying, now_ns)};
    copier->node = identity.node;
    copier->own_fetches_max = identity.fetches_max;
    copier->wakeup = WAKEUP_CLOSED;
    copier->paused_slot = HENGE_NO_SLOT;
    pulls_open(&copier->pulls, &copier->context);
    const enum henge_status status = open(copier);
    if (status == HENGE_OK) {
        *copier_out = copier;
    } else {
        copier_free(copier);
    }
    return status;
}

void henge_copier_destroy(struct henge_copier *copier) {
    struct henge_transfers *transfers = copier->context.transfers;
    if (copier->paused_slot != HENGE_NO_SLOT) {
        (void)transfers_report_pause(transfers, &(struct henge_condition_state){});
    }
    (void)transfers_restart_fetches(transfers, copier->own_fetches_max);
    copier_free(copier);
}

int henge_copier_fd(const struct henge_copier *copier) {
    return copier->wakeup.fd;
}

/* --- Tasks --- */

static void end_task(struct henge_copier *copier) {
    const struct henge_task *task = &copier->task;
    switch (copier->origin) {
    case FROM_SCANS:
        scan_end(&copier->scan, &copier->context, task);
        break;
    case FROM_PULLS:
        pulls_end_task(&copier->pulls, task);
        break;
    case FROM_DELETES:
        memcpy(copier->drop_cursor, task->cursor, sizeof(task->cursor));
        if (task->is_finished) {
            memset(copier->drop_cursor, 0, sizeof(copier->drop_cursor));
            copier->deletes.count = 0;
        }
        break;
    case NO_TASK:
        break;
    }
    copier->origin = NO_TASK;
}

static void take_events(struct henge_copier *copier) {
    struct range_set *deletes = &copier->deletes;
    struct henge_transfer_event event;
    while (deletes->count < PAGE_RANGES_MAX &&
           henge_transfers_next(copier->context.transfers, &event) == HENGE_OK) {
        if (event.type == HENGE_TRANSFER_DELETE) {
            deletes->all[deletes->count++] = range_of_event(&event);
        } else if (event.type == HENGE_TRANSFER_DRAINED) {
            copier->is_drained = true;
        } else {
            jobs_take_event(&copier->jobs, &event);
        }
    }
}

/* Returns true with a task. Otherwise lowers *due_ns to the time of the next step. */
static bool take_messages(struct henge_copier *copier, uint64_t *due_ns) {
    struct copy_context *context = &copier->context;
    struct henge_message_event event;
    uint64_t messenger_ns = TIME_NEVER;
    (void)!henge_messenger_poll(context->messenger, context->now_ns, &messenger_ns);
    while (copier->origin == NO_TASK &&
           henge_messenger_next(context->messenger, &event) == HENGE_OK) {
        if (event.type == HENGE_REQUEST_RECEIVED) {
            const bool has_task = scan_begin(&copier->scan, context, &event, &copier->task);
            copier->origin = has_task ? FROM_SCANS : NO_TASK;
        } else if (event.type == HENGE_REQUEST_ENDED) {
            const bool has_task = pulls_receive(&copier->pulls, &event, &copier->task);
            copier->origin = has_task ? FROM_PULLS : NO_TASK;
            *due_ns = context->now_ns;
        }
    }
    /* The source scans the next page while the engine merges this one. */
    if (copier->origin == FROM_PULLS && !context->is_ordered) {
        (void)pulls_ask(&copier->pulls, due_ns, nullptr);
    }
    (void)!henge_messenger_flush(context->messenger, context->now_ns, &messenger_ns);
    *due_ns = time_earlier(*due_ns, messenger_ns);
    return copier->origin != NO_TASK;
}

static void report_pause(struct henge_copier *copier) {
    const struct copy_context *context = &copier->context;
    struct henge_condition_state state = {};
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(context->reader, &view);
    const uint32_t slot = pulls_find_pause(&copier->pulls, henge_view_self(view));
    if (slot != copier->paused_slot && henge_members_by_slot(view, slot, &member) == HENGE_OK) {
        CONDITION_CAUSE(&state,
                        "%s cannot fetch ranges that it owns, because copying is paused on %s, so "
                        "their keys are short of copies",
                        context->env->config->name, member.name);
        CONDITION_REMEDY(&state,
                         "set transfers.mb_per_s on %s to a rate or to unlimited, and run "
                         "'henge reload' there",
                         member.name);
    }
    henge_reader_end(context->reader);
    if (slot != copier->paused_slot && transfers_report_pause(context->transfers, &state)) {
        copier->paused_slot = slot;
    }
}

/* Returns HENGE_OK with a task, or HENGE_EMPTY with the time of the next step. */
static enum henge_status step(struct henge_copier *copier, uint64_t *due_ns) {
    struct copy_context *context = &copier->context;
    const bool is_dropping = copier->deletes.count > 0;
    if (is_dropping) {
        transfers_extend_deletion(context->transfers, context->now_ns);
    }
    const enum henge_status status =
        henge_transfers_poll(context->transfers, context->now_ns, due_ns);
    if (status != HENGE_OK) {
        return status;
    }
    if (!is_dropping) {
        take_events(copier);
    }
    if (copier->deletes.count > 0) {
        range_set_begin_task(&copier->deletes, HENGE_TASK_DROP, copier->drop_cursor, &copier->task);
        copier->origin = FROM_DELETES;
        return HENGE_OK;
    }
    if (copier->is_drained) {
        copier->is_drained = false;
        copier->task = (struct henge_task){.type = HENGE_TASK_DRAINED};
        return HENGE_OK;
    }
    *due_ns = jobs_advance(&copier->jobs) ? context->now_ns
                                          : time_earlier(*due_ns, copier->jobs.retry_ns);
    report_pause(copier);
    if (pulls_ask(&copier->pulls, due_ns, &copier->task)) {
        copier->origin = FROM_PULLS;
        return HENGE_OK;
    }
    return take_messages(copier, due_ns) ? HENGE_OK : HENGE_EMPTY;
}

static void read_clock(struct copy_context *context) {
    context->now_ns = time_later(context->now_ns, env_now_ns(context->env));
    meter_step(&context->meter, context->now_ns);
}

enum henge_status henge_copier_next(struct henge_copier *copier, unsigned timeout_ms,
                                    struct henge_task **task_out) {
    struct copy_context *context = &copier->context;
    read_clock(context);
    const uint64_t deadline_ns = context->now_ns + timeout_ms * NS_PER_MS;
    end_task(copier);
    for (;; read_clock(context)) {
        uint64_t due_ns;
        const enum henge_status status = step(copier, &due_ns);
        if (status != HENGE_EMPTY) {
            *task_out = status == HENGE_OK ? &copier->task : nullptr;
            return status;
        }
        const uint64_t now_ns = context->now_ns;
        const bool may_wait = now_ns < deadline_ns;
        due_ns = time_later(may_wait ? time_earlier(due_ns, deadline_ns) : due_ns, now_ns);
        wakeup_after(&copier->wakeup, due_ns - now_ns);
        if (!may_wait) {
            return HENGE_EMPTY;
        }
        if (messenger_io_of(copier->node).loop != nullptr) {
            service_pause(due_ns -
                          now_ns); /* with `threads = 0`, the runtime has to keep running */
        } else {
            wakeup_wait(&copier->wakeup);
        }
    }
}
