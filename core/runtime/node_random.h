/* core/runtime/node_random.h - a node's secrets and IDs, which are random except in simulations. */
#ifndef CORE_RUNTIME_NODE_RANDOM_H
#define CORE_RUNTIME_NODE_RANDOM_H

#include "henge/node.h"

/* In a simulated run, the bytes are derived from the seed and `purpose` (1, 2, ...). Any thread. */
enum henge_status node_random_bytes(const struct henge_node *node, uint64_t purpose,
                                    uint8_t *bytes_out, size_t size);

#endif
