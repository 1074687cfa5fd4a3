/* transfers_give_up.c - see transfers_give_up.h. */
#include "admin/requests/transfers_give_up.h"
#include "admin/control/protocol.h"
#include "admin/requests/node_changes.h"

#include <henge/transfers.h>
#include <stdlib.h>

static json_t *failure_of(const struct worker_context *context, enum henge_status status) {
    const char *text = henge_status_text(status);
    switch (status) {
    case HENGE_NOT_FOUND:
        return control_error(text,
                             "give-up: nothing was given up, because not all of these members are "
                             "refilling an empty disk. Name only those that disks_missing lists in "
                             "'henge status'; if one is down, first start it with an empty disk");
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
    const json_t *members = json_object_get(request, "members");
    const size_t count = json_array_size(members);
    if (count == 0) {
        return control_error("invalid", "members must be a list of names");
    }
    const char **names = (const char **)calloc(count, sizeof(*names));
    enum henge_status status = names != nullptr ? HENGE_OK : HENGE_NO_MEMORY;
    for (size_t i = 0; status == HENGE_OK && i < count; i++) {
        names[i] = json_string_value(json_array_get(members, i));
        status = names[i] != nullptr ? HENGE_OK : HENGE_INVALID;
    }
    if (status == HENGE_OK) {
        status = henge_node_give_up_disks(context->node, names, count);
    }
    free((void *)names);
    return status == HENGE_OK ? change_done(context->node) : failure_of(context, status);
}
