/* core/diagnostics/conditions_call.h - what other threads ask of a node's conditions with
 * CONTROL_CONDITIONS. core/health/conditions.h serves it. */
#ifndef CORE_DIAGNOSTICS_CONDITIONS_CALL_H
#define CORE_DIAGNOSTICS_CONDITIONS_CALL_H

#include "henge/conditions.h"

/* Changes a condition of the application, reports on the files with secrets, or gathers the facts
 * for a stop check. Without any of those, restores `count` down members, and starts the health
 * report. */
struct conditions_call {
    struct stop_facts_call *stop_facts;
    const struct application_call *application;
    const struct exposed_secret *exposed_secret;
    const struct henge_down_member *saved;
    size_t count;
};

/* The caller's element may end after `cause`, the last field of the first release. */
static inline const struct henge_down_member *conditions_call_at(const struct conditions_call *call,
                                                                 size_t index) {
    return (const void *)((const char *)call->saved + index * call->saved->size_bytes);
}

#endif
