/* core/runtime/node_internal.h - what node.c and reader.c do for the files around them. */
#ifndef CORE_RUNTIME_NODE_INTERNAL_H
#define CORE_RUNTIME_NODE_INTERNAL_H

#include "core/runtime/runtime_internal.h"

/* Sections and pins that are left when a node or its runtime is destroyed are a mistake of the
 * program, which another thread may be about to end: they are named in the log after the first, and
 * end the program after the second (runtime->destroy_wait_ns). */
#define DESTROY_TELL_NS (1 * NS_PER_S)
#define DESTROY_WAIT_NS (30 * NS_PER_S)

/* The two halves of a node: made and freed on the gossip thread. */
enum henge_status node_begin(struct henge_node *node, uint64_t now_ns);
void node_finish(struct henge_node *node);

/* Frees a node whose halves are gone or whose runtime has stopped. Any thread. */
void node_free(struct henge_node *node);

/* reader.c: does the program still hold a view, by a section or a pin? The gossip thread, or any
 * when it has ended. */
bool node_is_held(const struct henge_node *node);
/* What holds it, and what to call. Any thread. */
void node_holder_describe(const struct henge_node *node, char *text, size_t room);
/* Readers that outlive their node begin no section any more; the log names them. */
void node_readers_bar(struct henge_node *node);
/* Gossip thread. An event about the node itself. It comes after those of the members, and after the
 * view that shows them. */
void node_event_tell(struct henge_node *node, enum henge_event_type type, enum henge_status result,
                     uint64_t now_ns);

#endif
