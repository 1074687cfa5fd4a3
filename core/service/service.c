/* core/service/service.c - see service.h. */
#include "core/service/service.h"
#include "core/runtime/runtime_internal.h"

struct service_env *node_env(struct henge_node *node) {
    return &node->env;
}
