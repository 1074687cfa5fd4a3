/* handlers.h - runs the operator's commands on cluster events; docs/operating/handlers.md is the
 * contract.
 *
 * The main thread calls these functions, and none but handlers_close waits for a handler. Events go
 * into a bounded queue, from which a dedicated thread runs one handler at a time, in order. The
 * queue and the thread are created for the first event that has a handler. */
#ifndef ADMIN_EVENTS_HANDLERS_H
#define ADMIN_EVENTS_HANDLERS_H

#include "admin/settings/option.h"

#include <henge/events.h>
#include <jansson.h>
#include <stdio.h>

enum {
    HANDLER_QUEUE_MAX = 1024, /* when it is full, the oldest event is dropped */
    HANDLER_SHUTDOWN_MS = 2000
};

struct handler_queue;

/* All zero is the initial state. */
struct handlers {
    struct handler_queue *queue;
    uint64_t dropped;
    uint64_t dropped_logged;
};

struct handler_counts {
    uint64_t runs;     /* completed, whatever the outcome */
    uint64_t failures; /* including timeouts */
    uint64_t timeouts;
    uint64_t dropped;
    uint64_t queued; /* not including the running one */
};

/* The configured handler that applies to the event, or HANDLER_KINDS. */
enum handler_kind handler_for_event(const struct handler_options *options,
                                    const struct henge_event *event);

/* Queues a run of that handler with `event` as its input. */
void handlers_submit(struct handlers *handlers, const struct admin_options *options,
                     enum handler_kind kind, const json_t *event);

/* Call it after a reload. The settings apply to every event whose handler has not yet started. */
void handlers_reconfigure(struct handlers *handlers, const struct handler_options *options);

/* Counts events that were lost before they reached the queue, if any handler is configured. */
void handlers_note_lost(struct handlers *handlers, const struct handler_options *options,
                        uint64_t lost);

/* Logs the events dropped since the last call. Call it periodically. */
void handlers_log_drops(struct handlers *handlers);

struct handler_counts handlers_counts(const struct handlers *handlers);

/* Prints the counters in the Prometheus text format. */
void handlers_print_metrics(const struct handlers *handlers, const char *node, FILE *out);

/* Lets the queue drain for up to HANDLER_SHUTDOWN_MS, then terminates the running handler and drops
 * the remaining events. Once is_urgent returns true, it kills the handler without waiting. */
void handlers_close(struct handlers *handlers, bool (*is_urgent)(void));

#endif
