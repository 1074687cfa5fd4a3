/* own_node.h - the runtime and the node that henged runs. Main thread only. */
#ifndef TOOLS_HENGED_OWN_NODE_H
#define TOOLS_HENGED_OWN_NODE_H

#include "admin/server.h"

struct own_node {
    struct henge_runtime *runtime;
    struct henge_node *node;
    struct henge_admin admin;
};

/* Creates the runtime and the node, and attaches the operator interface. Returns DAEMON_GO_ON, or
 * an exit code after the reason has been logged. */
int own_node_open(struct own_node *own);
/* Destroys what own_node_open has created, also after it has failed. `is_graceful`: first
 * prepares for a restart if the member is to keep its keys, and otherwise leaves the cluster. */
void own_node_close(struct own_node *own, bool is_graceful);
/* Sets up malloc for a small heap. Call it before the first allocation, which would reserve 128 KiB
 * that large blocks are then cut from. */
void own_node_heap_configure(void);
/* Gives the free pages inside the heap back to the system. A join or a large reply leaves some. */
void own_node_heap_trim(void);

#endif
