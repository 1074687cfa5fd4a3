/* core/service/service.c - see service.h. */
#include "core/service/service.h"
#include "core/threads/app_loop.h"
#include "core/runtime/runtime_internal.h"

struct service_env *node_env(struct henge_node *node) {
    return &node->env;
}

void service_pause(uint64_t timeout_ns) {
    app_loop_pause(timeout_ns);
}
