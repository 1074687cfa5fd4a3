/* export_request.c - see export_request.h. */
#include "replication/admin/topology/export_request.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"

#include <henge/henge.h>
#include <stdlib.h>

json_t *export_request(const struct henge_view *view) {
    static const char digits[] = "0123456789abcdef";
    const void *record;
    size_t size;
    if (henge_topology_export(view, &record, &size) != HENGE_OK) {
        return control_error(henge_status_text(HENGE_NOT_FOUND),
                             "the cluster has no managed topology, so there is nothing to export");
    }
    char *text = malloc(2 * size + 1);
    if (text == NULL) {
        return control_error(henge_status_text(HENGE_NO_MEMORY), "out of memory");
    }
    const uint8_t *bytes = record;
    for (size_t i = 0; i < size; i++) {
        text[2 * i] = digits[bytes[i] >> 4];
        text[2 * i + 1] = digits[bytes[i] & 15];
    }
    text[2 * size] = '\0';
    json_t *reply = json_object();
    json_put_u64(reply, "epoch", henge_view_epoch(view));
    json_put_text(reply, "record", text);
    free(text);
    return reply;
}

void export_amend(struct own_topology *own, json_t *reply) {
    own_topology_observe(own);
    json_t *summary = own_topology_summary(own, true);
    json_put_bool(reply, "is_held", json_flag(summary, "is_held"));
    if (!json_flag(summary, "is_settled")) {
        json_put_text(reply, "warning",
                      "the topology is not settled, so this record may be out of date; if you can, "
                      "run 'henge wait --settled' and export it again");
    }
    json_decref(summary);
}
