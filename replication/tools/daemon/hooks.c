/* hooks.c - the replication layer's side of tools/daemon/hooks.h. */
#include "tools/daemon/hooks.h"
#include "admin/support/log.h"

static enum henge_status check_store(const struct henge_config *config, bool validates,
                                     char reason_out[HENGE_REASON_BYTES]) {
    struct henge_topology_store store;
    struct henge_topology_options options = {.size_bytes = sizeof(options)};
    if (config->topology_store[0] == '\0' && config->topology_init_members != 0) {
        admin_log(HENGE_LOG_WARN, "topology.init_members is ignored without topology.store");
    }
    const enum henge_status status =
        henge_topology_configure(config, &options, &store, reason_out, HENGE_REASON_BYTES);
    if (status != HENGE_OK) {
        return status;
    }
    if (store.close != NULL) {
        store.close(store.context);
    }
    return validates ? henge_store_validate(config, reason_out, HENGE_REASON_BYTES) : HENGE_OK;
}

static enum henge_status open_topology(struct henge_node *node, const struct henge_config *config,
                                       struct henge_topology **topology_out,
                                       char reason_out[HENGE_REASON_BYTES]) {
    struct henge_topology_store store = {0};
    struct henge_topology_options options = {.size_bytes = sizeof(options), .has_no_data = true};
    if (config->topology_store[0] == '\0') {
        return HENGE_OK;
    }
    const enum henge_status status =
        henge_topology_configure(config, &options, &store, reason_out, HENGE_REASON_BYTES);
    return status != HENGE_OK ? status
                              : henge_topology_create(node, &options, topology_out, reason_out,
                                                      HENGE_REASON_BYTES);
}

const struct daemon_hooks daemon_hooks = {.check_store = check_store,
                                          .open_topology = open_topology};
