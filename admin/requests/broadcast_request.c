/* broadcast_request.c - sends the text of `henge broadcast` to all members. See state.h. */
#include "admin/common/json_tools.h"
#include "admin/requests/state.h"
#include "admin/requests/node_changes.h"

#include <string.h>

json_t *broadcast_request(struct henge_admin *admin, const struct henge_view *view,
                          const json_t *request) {
    const char *text = json_text(request, "text", NULL);
    (void)view;
    if (text == NULL) {
        return control_error("invalid", "the text to broadcast is missing");
    }
    if (admin->messenger == NULL) {
        return control_error(
            henge_status_text(HENGE_UNSUPPORTED),
            "broadcasts are unavailable on this daemon; see its log for the cause");
    }
    const enum henge_status status = henge_broadcast(admin->messenger, text, strlen(text));
    switch (status) {
    case HENGE_OK:
        return change_done(admin->node);
    case HENGE_INVALID:
        return control_error(henge_status_text(status),
                             "broadcast: the message is too long (%zu bytes); it must be at most "
                             "%d bytes and fit in one datagram (datagram_bytes)",
                             strlen(text), HENGE_BROADCAST_BYTES_MAX);
    case HENGE_FULL:
        return control_error(henge_status_text(status),
                             "broadcast: too many broadcasts in flight; try again in a second");
    default:
        return control_error(henge_status_text(status), "broadcast: %s", henge_status_text(status));
    }
}
