/* Nodes of one runtime with a messenger each. The thread of the test polls them all. */
#ifndef TESTS_UNIT_MESSENGER_MESSENGER_WORLD_H
#define TESTS_UNIT_MESSENGER_MESSENGER_WORLD_H

#include "henge/henge.h"

enum { WORLD_NODES_MAX = 4, WORLD_CASE_S = 120 };

struct world {
    struct henge_runtime *runtime;
    bool has_loop;
    struct henge_node *nodes[WORLD_NODES_MAX];
    struct henge_reader *readers[WORLD_NODES_MAX];
    struct henge_messenger *messengers[WORLD_NODES_MAX]; /* NULL: the node has none */
    uint32_t count;
    uint32_t served[WORLD_NODES_MAX]; /* requests that world_serve has answered */
};

struct world_options {
    enum henge_transport transport;
    bool has_loop; /* threads = 0: this thread polls the runtime, too */
    bool is_encrypted;
    bool is_storage; /* the ring keeps dead members */
    struct henge_messenger_options messenger;
};

void world_begin(struct world *world, uint32_t nodes, const struct world_options *options);
void world_end(struct world *world);

/* Waits until the ring in that node's view has this many members. */
void world_await_ring(const struct world *world, uint32_t viewer, uint32_t members);

/* How many lines of the log contain the text. */
uint32_t world_logged(const char *text);
/* The slot of a node in the view of another one. */
uint32_t world_slot(struct world *world, uint32_t viewer, uint32_t node);
/* Polls the messengers of all nodes whose bit is set until `node` has an event. Other nodes' events
 * go to world_serve. Fails the test after half a minute. */
struct henge_message_event world_await(struct world *world, uint32_t node, uint32_t polled);
/* A hash whose first two owners are these nodes, in the view of the first node. */
uint64_t world_hash_of(struct world *world, uint32_t first, uint32_t second);
/* Destroys a node and its messenger, without a leave. */
void world_crash(struct world *world, uint32_t node);
/* Answers a request with its own payload. */
void world_serve(struct world *world, uint32_t node, const struct henge_message_event *event);

#endif
