/* core/api/runtime_parts.h - creates and frees the parts of a runtime: keys, transport, roles and
 * threads. Called by the application thread that creates or destroys the runtime, while no other
 * thread uses it. */
#ifndef CORE_API_RUNTIME_PARTS_H
#define CORE_API_RUNTIME_PARTS_H

#include "core/runtime/runtime_internal.h"

/* What the application supplies in struct henge_runtime_options. */
struct runtime_hooks {
    const struct henge_allocator *allocator;
    const struct henge_transport_adapter *adapter;
    struct henge_log log;
    struct henge_clock clock;
    struct henge_thread_hooks threads;
};

/* `given` may be NULL, or of another version (base/caller_struct.h). Returns NULL or an error. */
const char *runtime_hooks_read(const struct henge_runtime_options *given,
                               struct runtime_hooks *hooks);
/* Allocates a runtime with only its configuration and hooks. Returns NULL if out of memory. */
struct henge_runtime *runtime_allocate(const struct henge_config *config,
                                       const struct runtime_hooks *hooks);
/* On failure, runtime->transport_reason may give the cause, and runtime_free frees what was
 * created. */
enum henge_status runtime_parts_create(struct henge_runtime *runtime);
/* Frees the runtime with its nodes and parts. Its threads must have exited. */
void runtime_free(struct henge_runtime *runtime);

#endif
