/* core/runtime/registry.h - the runtimes and nodes of this process, and the calls inside them.
 *
 * A call that may block begins with node_enter and ends with node_exit. So a call on a destroyed
 * node is answered instead of reading freed memory, and nothing is freed before the last call has
 * returned. The process has one lock for this. Only application threads take it, for a moment; the
 * threads of a runtime never do.
 *
 * After fork the child has the runtimes of its parent, but not their threads. For the child they
 * have stopped: `is_inherited`. */
#ifndef CORE_RUNTIME_REGISTRY_H
#define CORE_RUNTIME_REGISTRY_H

#include "core/runtime/runtime_internal.h"

void registry_add(struct henge_runtime *runtime);

/* False: it does not exist, or is being destroyed. */
bool runtime_enter(struct henge_runtime *runtime);
void runtime_exit(struct henge_runtime *runtime);
/* The runtime of the reader; NULL: it has been destroyed. */
struct henge_runtime *runtime_enter_by_reader(const struct henge_reader *reader);
/* Readers are created, destroyed and disabled under the registry's lock. So a node that ends finds
 * every reader of it, and a new reader finds that the node ends. Nothing is called under the lock
 * that takes another lock or logs. */
void registry_lock(void);
void registry_unlock(void);
/* With the lock held: henge_node_destroy or henge_runtime_destroy has begun. */
bool node_is_closing(const struct henge_node *node);
/* Enters its runtime too. */
bool node_enter(struct henge_node *node);
/* Enters the node with this id. NULL: there is none, or it is being created or destroyed. */
struct henge_node *node_enter_by_id(struct henge_runtime *runtime, uint32_t id);
void node_exit(struct henge_node *node);
/* Enters the node, has the gossip thread carry the call out, and exits. HENGE_STOPPED: the node
 * does not exist, or its runtime has stopped. */
enum henge_status node_call(struct henge_node *node, struct control *control);

/* The caller has entered the runtime. False: it is not in the phase `from`. */
bool runtime_phase_change(struct henge_runtime *runtime, enum runtime_phase from,
                          enum runtime_phase to);
/* Waits while another thread starts or stops it. True: it runs, and the caller has to stop it. */
bool runtime_stop_begin(struct henge_runtime *runtime);

/* No further call enters; those inside are to end soon. False: it does not exist, or somebody
 * destroys it already. */
bool node_end(struct henge_node *node);
bool runtime_end(struct henge_runtime *runtime);
/* Waits until all calls but the caller's own have left. */
void node_await_calls(struct henge_node *node);
void runtime_await_calls(struct henge_runtime *runtime);
/* Takes the node out of its runtime. */
void registry_forget_node(struct henge_node *node);
void registry_forget(struct henge_runtime *runtime);

/* Changes in the child when this process forks. Wait-free. */
extern __attribute__((visibility("hidden"))) _Atomic uint32_t registry_forks_count;
static inline uint32_t registry_forks(void) {
    return atomic_load_explicit(&registry_forks_count, memory_order_relaxed);
}

/* A mistake of the program that cannot be answered by a status: says which, and aborts. */
_Noreturn void program_error(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
