/* core/runtime/registry.h - tracks this process's runtimes and nodes, and the calls in progress on
 * them.
 *
 * A call that may block is bracketed by node_enter and node_exit. A call on a destroyed node
 * therefore fails instead of reading freed memory, and nothing is freed until the last call has
 * returned. One process-wide lock protects the registry. Only application threads take it, and only
 * briefly; a runtime's event loops never do.
 *
 * After a fork, the child has its parent's runtimes but not their threads, so it treats them as
 * stopped (`is_inherited`). */
#ifndef CORE_RUNTIME_REGISTRY_H
#define CORE_RUNTIME_REGISTRY_H

#include "core/runtime/node_guard.h"
#include "core/runtime/runtime_internal.h"

void registry_add(struct henge_runtime *runtime);

/* Returns false if the runtime does not exist, or is being destroyed. */
bool runtime_enter(struct henge_runtime *runtime);
void runtime_exit(struct henge_runtime *runtime);
/* Enters the reader's runtime. Returns NULL if that has been destroyed. */
struct henge_runtime *runtime_enter_by_reader(const struct henge_reader *reader);
/* Requires registry_lock. True once henge_node_destroy or henge_runtime_destroy has begun. */
bool node_is_closing(const struct henge_node *node);
/* Enters the node with this ID. Returns NULL if there is none, or it is being created or
 * destroyed. */
struct henge_node *node_enter_by_id(struct henge_runtime *runtime, uint32_t id);

/* The caller has entered the runtime. Returns false if it is not in the phase `from`. */
bool runtime_phase_change(struct henge_runtime *runtime, enum runtime_phase from,
                          enum runtime_phase to);
/* Waits while another thread starts or stops the runtime. Returns true if it is running, in which
 * case the caller must stop it. */
bool runtime_stop_begin(struct henge_runtime *runtime);

/* Rejects new calls, and asks those in progress to finish. Returns false if the object does not
 * exist, or is already being destroyed. */
bool node_end(struct henge_node *node);
bool runtime_end(struct henge_runtime *runtime);
/* Waits until all calls except the caller's own have returned. */
void node_await_calls(struct henge_node *node);
void runtime_await_calls(struct henge_runtime *runtime);
/* Removes the node from its runtime. */
void registry_forget_node(struct henge_node *node);
void registry_forget(struct henge_runtime *runtime);

/* Prints a message and aborts. For API misuse that cannot be reported with a status. */
[[noreturn]] void fatal_misuse(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
