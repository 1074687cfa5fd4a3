/* core/api/runtime_parts.h - creates and frees the parts of a runtime: keys, transport, roles and
 * threads. Called by the application thread that creates or destroys the runtime, while no other
 * thread uses it. */
#ifndef CORE_API_RUNTIME_PARTS_H
#define CORE_API_RUNTIME_PARTS_H

#include "core/runtime/runtime_internal.h"

/* Allocates a runtime with only its configuration and options. Returns NULL if out of memory. */
struct henge_runtime *runtime_allocate(const struct henge_config *config,
                                       const struct henge_runtime_options *options);
/* On failure, runtime->transport_reason may give the cause, and runtime_free frees what was
 * created. */
enum henge_status runtime_parts_create(struct henge_runtime *runtime);
/* Frees the runtime with its nodes and parts. Its threads must have exited. */
void runtime_free(struct henge_runtime *runtime);

#endif
