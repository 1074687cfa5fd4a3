/* transfers_init.c - see transfers_init.h. */
#include "admin/requests/transfers_init.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"
#include "admin/requests/node_changes.h"

#include <henge/transfers.h>

enum { POLL_WAIT_MS = 5000 };

static json_t *already_exists(void) {
    json_t *error =
        control_error(henge_status_text(HENGE_REFUSED),
                      "init: the store already exists, so nothing has changed. New members "
                      "join it by themselves; if keys are unavailable, see 'henge status'");
    json_put_bool(error, "already_exists", true);
    return error;
}

json_t *transfers_init_command(struct worker_context *context, const json_t *request) {
    (void)request;
    const enum henge_status status = henge_node_initialize_transfers(context->node, POLL_WAIT_MS);
    const char *text = henge_status_text(status);
    const char *name = henge_node_name(context->node);
    switch (status) {
    case HENGE_OK:
        return change_done(context->node);
    case HENGE_REFUSED:
        return already_exists();
    case HENGE_NOT_FOUND:
        return control_error(text,
                             "init: %s has no store that uses transfers; run this on a member of "
                             "the store once it has started, or for a managed topology run 'henge "
                             "topology init'",
                             name);
    case HENGE_BUSY:
        return control_error(text,
                             "init: %s has yet to learn whether every member is new; try again, "
                             "and evict members that are gone for good",
                             name);
    case HENGE_TIMEOUT:
        return control_error(text,
                             "init: the application on %s has not polled its transfers for %d s; "
                             "check its log, and try again",
                             name, POLL_WAIT_MS / 1000);
    default:
        return control_error(text, "init: %s", text);
    }
}
