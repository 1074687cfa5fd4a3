/* core/api/installed_ring.c - the public functions of henge/installed_ring.h, and those of
 * henge/ring_spec.h that need a node. The application's thread validates and serializes the
 * members. The gossip thread then installs the bytes, just as it does with those from other nodes
 * (core/node/gossip_placement.c). */
#include "henge/installed_ring.h"
#include "core/background/maintenance.h"
#include "core/runtime/registry.h"
#include "core/service/node_topology.h"
#include "ring/spec.h"
#include <inttypes.h>
#include <stdio.h>

static void explain(enum henge_status status, uint64_t version, uint64_t installed, char *reason,
                    size_t capacity) {
    if (status == HENGE_STALE) {
        snprintf(reason, capacity,
                 "version %" PRIu64 ": version %" PRIu64 " is already installed; use a "
                 "higher version",
                 version, installed);
    } else if (status == HENGE_REFUSED) {
        snprintf(reason, capacity,
                 "version %" PRIu64 " is already installed with different members; use a higher "
                 "version",
                 version);
    } else if (status == HENGE_FULL) {
        snprintf(reason, capacity,
                 "the ring is too large: raise ring.installed_bytes_max on every node");
    } else {
        snprintf(reason, capacity, "%s", henge_status_text(status));
    }
}

static enum henge_status install(struct henge_node *node, uint64_t version,
                                 const struct henge_ring_spec *spec, char *reason,
                                 size_t capacity) {
    struct memory *memory = &node->runtime->memory;
    char outdated[HENGE_NAME_BYTES] = "";
    struct control control = {.kind = CONTROL_INSTALL_RING,
                              .install_ring = {.version = version, .outdated_out = outdated}};
    uint8_t *bytes = NULL;
    enum henge_status status =
        ring_spec_write(memory, spec, &bytes, &control.install_ring.size, reason, capacity);
    if (status != HENGE_OK) {
        return status;
    }
    control.install_ring.bytes = bytes;
    status = node_control(node, &control);
    memory_release(memory, bytes, control.install_ring.size, HENGE_MEMORY_RING);
    if (status != HENGE_OK && control.install_ring.is_managed) {
        snprintf(reason, capacity,
                 "cannot install a ring: the cluster has a managed topology; change it with "
                 "henge_topology_change or 'henge topology'");
        return status;
    }
    if (status == HENGE_UNSUPPORTED) {
        snprintf(reason, capacity,
                 "%s does not support this kind of ring, and would route by another; upgrade every "
                 "member first, including routers, and evict those that are gone",
                 outdated);
        return status;
    }
    if (status != HENGE_OK) {
        explain(status, version, control.install_ring.version, reason, capacity);
        return status;
    }
    (void)maintenance_write(node); /* write failures are logged */
    return HENGE_OK;
}

enum henge_status henge_node_install_ring_spec(struct henge_node *node, uint64_t version,
                                               const struct henge_ring_spec *spec, char *reason_out,
                                               size_t reason_bytes) {
    char own_reason[HENGE_REASON_BYTES];
    char *reason = reason_out != NULL && reason_bytes > 0 ? reason_out : own_reason;
    const size_t capacity = reason == reason_out ? reason_bytes : sizeof(own_reason);
    reason[0] = '\0';
    if (version == 0) {
        snprintf(reason, capacity, "version 0 is invalid: versions start at 1");
        return HENGE_INVALID;
    }
    if (!node_enter(node)) {
        snprintf(reason, capacity, "%s", henge_status_text(HENGE_STOPPED));
        return HENGE_STOPPED;
    }
    const enum henge_status status = install(node, version, spec, reason, capacity);
    node_exit(node);
    return status;
}

enum henge_status henge_node_install_ring(struct henge_node *node, uint64_t version,
                                          const struct henge_ring_member *members, size_t count,
                                          char *reason_out, size_t reason_bytes) {
    const struct henge_ring_spec spec = {
        .size_bytes = sizeof(spec), .members = members, .members_count = count};
    return henge_node_install_ring_spec(node, version, &spec, reason_out, reason_bytes);
}

enum henge_status henge_view_ring_spec(const struct henge_view *view,
                                       struct henge_ring_spec **spec_out) {
    const struct installed_ring *ring = view_installed_ring(view);
    return ring != NULL ? ring_spec_copy(ring->bytes, ring->size, spec_out) : HENGE_NOT_FOUND;
}

uint64_t henge_view_installed_version(const struct henge_view *view) {
    return view->ring->installed_version;
}
