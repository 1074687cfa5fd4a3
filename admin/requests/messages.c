/* messages.c - the daemon's messenger: logs the broadcasts that arrive, and serves the requests of
 * other daemons. See state.h. */
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/common/utf8.h"
#include "admin/requests/state.h"
#include "admin/support/log.h"

#include <stdlib.h>
#include <string.h>

enum { BROADCASTS_WAITING_MAX = 64, NS_PER_MS = 1000000 };

void messages_open(struct henge_admin *admin) {
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .name = "henged",
                                                    .connections_max = REMOTE_CALLS_MAX,
                                                    .requests_max = 1,
                                                    .service = HENGE_SERVICE_DAEMON,
                                                    .broadcasts_max = BROADCASTS_WAITING_MAX};
    admin->remote = (struct remote){.node = admin->node,
                                    .reader = admin->reader,
                                    .server = admin->server,
                                    .handler = {.context = admin, .handle = request_handle}};
    const enum henge_status status =
        henge_messenger_create(admin->node, &options, &admin->messenger);
    if (status != HENGE_OK) {
        admin->messenger = NULL;
        admin_log(
            HENGE_LOG_WARN,
            "cannot start the messenger, so broadcasts and 'henge --on' are unavailable on this "
            "daemon: %s",
            henge_status_text(status));
    }
}

/* Programs may send any bytes: those that are no text are shown as utf8_printable does. */
static void received_log(const struct henge_admin *admin, const struct henge_message_event *event) {
    const struct henge_view *view;
    struct henge_member origin;
    char text[HENGE_BROADCAST_BYTES_MAX + 1] = "";
    memcpy(text, event->payload, event->payload_bytes);
    char *shown = utf8_printable(text);
    henge_reader_begin(admin->reader, &view);
    const bool is_known = henge_members_by_slot(view, event->slot, &origin) == HENGE_OK;
    admin_log(HENGE_LOG_INFO, "broadcast from %s: %s", is_known ? origin.name : "a former member",
              shown != NULL ? shown : "");
    henge_reader_end(admin->reader);
    free(shown);
}

void messages_turn(struct henge_admin *admin, uint64_t now_ms) {
    struct henge_message_event event;
    uint64_t next_ns;
    admin->messages_due_ms = UINT64_MAX;
    if (admin->messenger == NULL ||
        henge_messenger_poll(admin->messenger, now_ms * NS_PER_MS, &next_ns) != HENGE_OK) {
        return;
    }
    admin->messages_due_ms = next_ns / NS_PER_MS; /* immediately after events, to send replies */
    while (henge_messenger_next(admin->messenger, &event) == HENGE_OK) {
        if (event.type == HENGE_REQUEST_RECEIVED) {
            remote_serve(&admin->remote, admin->messenger, &event);
        } else if (event.type == HENGE_BROADCAST_RECEIVED) {
            received_log(admin, &event);
        } else if (event.type == HENGE_BROADCASTS_MISSED) {
            admin_log(HENGE_LOG_WARN, "%llu broadcasts arrived too fast to be logged",
                      (unsigned long long)event.missed);
        }
    }
}

void messages_flush(struct henge_admin *admin, uint64_t now_ms) {
    uint64_t next_ns;
    if (admin->messenger != NULL) {
        (void)!henge_messenger_poll(admin->messenger, now_ms * NS_PER_MS, &next_ns);
    }
}
