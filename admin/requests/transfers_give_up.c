/* transfers_give_up.c - see transfers_give_up.h. */
#include "admin/requests/transfers_give_up.h"
#include "admin/control/protocol.h"
#include "admin/requests/node_changes.h"

#include <henge/transfers.h>

static json_t *failure_of(const struct worker_context *context, const char *name,
                          enum henge_status status) {
    const char *text = henge_status_text(status);
    switch (status) {
    case HENGE_NOT_FOUND:
        return control_error(
            text,
            "give-up: %.63s is not refilling an empty disk, so it and the names "
            "after it were skipped. Name only the members that disks_missing "
            "lists in 'henge status'; if one is down, first start it with an empty "
            "disk",
            name);
    case HENGE_UNSUPPORTED:
        return control_error(text,
                             "give-up: %s has no store that uses transfers; run this on a member "
                             "of the store",
                             henge_node_name(context->node));
    default:
        return control_error(text, "give-up: %s", text);
    }
}

json_t *transfers_give_up_command(struct worker_context *context, const json_t *request) {
    const json_t *names = json_object_get(request, "members");
    if (json_array_size(names) == 0) {
        return control_error("invalid", "members must be a list of names");
    }
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        const enum henge_status status =
            name != nullptr ? henge_node_give_up_disk(context->node, name) : HENGE_INVALID;
        if (status != HENGE_OK) {
            return failure_of(context, name, status);
        }
    }
    return change_done(context->node);
}
