/* own_node.c - see own_node.h. */
#include "tools/henged/own_node.h"
#include "admin/support/log.h"
#include "tools/daemon/hooks.h"
#include "tools/daemon/startup.h"

#include <henge/secrets.h>

#ifdef __GLIBC__
#include <malloc.h>
#endif

enum { STOP_WAIT_MS = 5000, LARGE_BLOCK_BYTES = 16 * 1024 };

/* Large blocks, such as rings, take no page before it is written, and go back to the system when
 * they are freed. By default glibc keeps them from the second one on, and it makes a heap for each
 * thread. */
void own_node_heap_configure(void) {
#ifdef __GLIBC__
    mallopt(M_MMAP_THRESHOLD, LARGE_BLOCK_BYTES);
    mallopt(M_TRIM_THRESHOLD, 4 * LARGE_BLOCK_BYTES);
    mallopt(M_TOP_PAD, LARGE_BLOCK_BYTES);
    mallopt(M_ARENA_MAX, 1);
#endif
}

void own_node_heap_trim(void) {
#ifdef __GLIBC__
    (void)malloc_trim(0);
#endif
}

int own_node_open(struct own_node *own) {
    char reason[HENGE_REASON_BYTES] = "";
    const int code = startup_prepare(&own->admin.options->config, &own->runtime);
    if (code != DAEMON_GO_ON) {
        return code;
    }
    enum henge_status status = henge_node_create_subscribed(
        own->runtime, &own->admin.options->config, ADMIN_EVENTS, ADMIN_EVENTS_CAPACITY, &own->node,
        &own->admin.events, reason, sizeof(reason));
    if (status != HENGE_OK) {
        return startup_failed("cannot create the node", status, reason);
    }
    const char *file = own->admin.options->file;
    status = file != nullptr ? henge_secret_watch_config(own->node, file) : HENGE_OK;
    if (status != HENGE_OK) {
        return startup_failed("cannot watch the config file", status, "");
    }
    struct henge_topology *topology = NULL;
    if (daemon_hooks.open_topology != NULL) {
        status =
            daemon_hooks.open_topology(own->node, &own->admin.options->config, &topology, reason);
    }
    if (status != HENGE_OK) {
        return startup_failed("cannot create the topology", status, reason);
    }
    const char *what;
    status = admin_attach(&own->admin, own->node, topology, &what);
    return status == HENGE_OK ? DAEMON_GO_ON : startup_failed(what, status, "");
}

void own_node_close(struct own_node *own, bool is_graceful) {
    const bool has_left = admin_stop(&own->admin);
    admin_detach(&own->admin);
    if (own->node != NULL) {
        henge_close(own->node, is_graceful && !has_left ? STOP_WAIT_MS : 0);
    } else if (own->runtime != NULL) {
        henge_runtime_destroy(own->runtime);
    }
}
