/* export_request.c - answers "topology export": {"epoch","record","is_held"}. The record is in
 * hexadecimal. */
#include "admin/requests/state.h"
#include "admin/common/json_tools.h"

#include <stdlib.h>

json_t *export_request(struct henge_admin *admin, const struct henge_view *view,
                       const json_t *request) {
    static const char digits[] = "0123456789abcdef";
    const void *record;
    size_t size;
    (void)admin;
    (void)request;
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

void export_amend(struct henge_admin *admin, const json_t *request, json_t *reply) {
    (void)request;
    own_topology_observe(&admin->topology);
    json_t *summary = own_topology_summary(&admin->topology, true);
    json_put_bool(reply, "is_held", json_flag(summary, "is_held"));
    if (!json_flag(summary, "is_settled")) {
        json_put_text(reply, "warning",
                      "the topology is not settled, so this record may be out of date; if you can, "
                      "run 'henge wait --settled' and export it again");
    }
    json_decref(summary);
}
