/* remote.c - see remote.h. */
#include "admin/requests/remote.h"
#include "admin/common/json_tools.h"
#include "admin/requests/node_changes.h"

#include <stdlib.h>
#include <string.h>

enum { NS_PER_MS = 1000000 };

/* ---- asking ---- */

/* Only the member's numeric identifiers are kept after the call returns. */
static_assert(CONTROL_FOLLOWERS_MAX + WORKER_JOBS_MAX + REMOTE_CALLS_MAX + 8 <= CONTROL_CLIENTS_MAX,
              "waiting clients must leave control connections for health probes");

static bool member_find(const struct remote *remote, const char *name,
                        struct henge_member *member_out) {
    const struct henge_view *view;
    henge_reader_begin(remote->reader, &view);
    const bool is_known = henge_members_find(view, name, member_out) == HENGE_OK;
    henge_reader_end(remote->reader);
    return is_known;
}

static json_t *failed(const char *name, enum henge_status status, bool in_doubt) {
    const char *text = henge_status_text(status);
    const char *doubt = in_doubt ? "; the command may have been executed" : "";
    switch (status) {
    case HENGE_NOT_FOUND:
        return control_error(text, "no member is named \"%.64s\"; see 'henge members'", name);
    case HENGE_REFUSED:
        return control_error(
            text,
            "%s does not accept remote commands: its application has not enabled the operator "
            "interface (set HENGE_CONTROL or HENGE_REMOTE there)",
            name);
    case HENGE_GONE:
        return control_error(text,
                             "%s is gone, or its TCP port is closed%s; see 'henge explain %s'",
                             name, doubt, name);
    case HENGE_FULL:
        return control_error(text, "%d remote commands are already in flight; try again later",
                             REMOTE_CALLS_MAX);
    default:
        return control_error(text, "%s does not answer: %s%s", name, text, doubt);
    }
}

static struct remote_call *call_find(struct remote *remote, bool is_open) {
    for (size_t i = 0; i < REMOTE_CALLS_MAX; i++) {
        if ((remote->calls[i].client != CONTROL_NO_CLIENT) == is_open) {
            return &remote->calls[i];
        }
    }
    return NULL;
}

static enum henge_status message_send(struct remote *remote, const struct henge_message *message) {
    static const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                           .name = "henged --on",
                                                           .requests_max = REMOTE_CALLS_MAX,
                                                           .is_client = true,
                                                           .service = HENGE_SERVICE_DAEMON};
    enum henge_status status = message->payload != NULL ? HENGE_OK : HENGE_NO_MEMORY;
    if (status == HENGE_OK && remote->caller == NULL) {
        status = henge_messenger_create(remote->node, &options, &remote->caller);
    }
    remote->due_ms = 0;
    return status == HENGE_OK ? henge_request(remote->caller, message, NULL) : status;
}

json_t *remote_call(struct remote *remote, uint64_t client, const char *name, const json_t *request,
                    unsigned timeout_ms) {
    struct remote_call *call = call_find(remote, false);
    struct henge_member member;
    if (call == NULL || !member_find(remote, name, &member)) {
        return failed(name, call == NULL ? HENGE_FULL : HENGE_NOT_FOUND, false);
    }
    struct henge_message message = {.size_bytes = sizeof(message),
                                    .target = HENGE_TO_MEMBER,
                                    .slot = member.slot,
                                    .generation = member.generation,
                                    .timeout_ms = timeout_ms,
                                    .context = call};
    char *line = json_line(request, &message.payload_bytes);
    message.payload = line;
    const enum henge_status status = message_send(remote, &message);
    free(line);
    if (status != HENGE_OK) {
        return failed(name, status, false);
    }
    call->client = client;
    call->is_leave = strcmp(json_text(request, "verb", ""), "leave") == 0;
    snprintf(call->name, sizeof(call->name), "%s", name);
    return NULL;
}

static json_t *reply_of(const struct remote *remote, const struct henge_message_event *event) {
    const struct remote_call *call = event->context;
    struct henge_member member;
    if (event->status == HENGE_OK) {
        json_t *reply = json_loadb(event->payload, event->payload_bytes, 0, NULL);
        return reply != NULL ? reply : failed(call->name, HENGE_CORRUPT, true);
    }
    /* A leave ends the connection before its answer comes. */
    if (call->is_leave && member_find(remote, call->name, &member) && member.status == HENGE_LEFT) {
        json_t *reply = change_done(remote->node);
        json_put_text(reply, "name", call->name);
        json_put_u64(reply, "generation", member.generation);
        json_put_u64(reply, "version", member.version);
        return reply;
    }
    return failed(call->name, event->status, event->in_doubt);
}

int remote_fd(const struct remote *remote) {
    return remote->caller != NULL ? henge_messenger_fd(remote->caller) : -1;
}

void remote_turn(struct remote *remote, uint64_t now_ms) {
    struct henge_message_event event;
    uint64_t next_ns;
    if (remote->caller == NULL ||
        henge_messenger_poll(remote->caller, now_ms * NS_PER_MS, &next_ns) != HENGE_OK) {
        return;
    }
    remote->due_ms = next_ns / NS_PER_MS;
    while (henge_messenger_next(remote->caller, &event) == HENGE_OK) {
        if (event.type == HENGE_REQUEST_ENDED) {
            struct remote_call *call = event.context;
            json_t *reply = reply_of(remote, &event);
            if (remote->replies != NULL) {
                json_put(remote->replies, call->name, reply);
            } else {
                control_server_answer(remote->server, call->client, reply, now_ms);
            }
            call->client = CONTROL_NO_CLIENT;
        }
    }
    if (call_find(remote, true) == NULL) {
        remote_close(remote);
    }
}

void remote_close(struct remote *remote) {
    if (remote->caller != NULL) {
        henge_messenger_destroy(remote->caller);
        remote->caller = NULL;
    }
}

/* ---- answering ---- */

static void reply_send(struct henge_messenger *messenger, uint64_t id, json_t *reply) {
    size_t bytes = 0;
    char *line = reply != NULL ? json_line(reply, &bytes) : NULL;
    if (line == NULL || henge_reply(messenger, id, line, bytes) != HENGE_OK) {
        (void)!henge_reply(messenger, id, NULL, 0); /* no JSON: the caller reports that */
    }
    free(line);
    json_decref(reply);
}

/* For the log, which shows each request that changes the node. */
static void sender_put(const struct remote *remote, json_t *request, uint32_t slot) {
    const struct henge_view *view;
    struct henge_member sender;
    henge_reader_begin(remote->reader, &view);
    const bool is_known = henge_members_by_slot(view, slot, &sender) == HENGE_OK;
    json_put_text(request, "from", is_known ? sender.name : "an unknown member");
    henge_reader_end(remote->reader);
}

void remote_serve(struct remote *remote, struct henge_messenger *messenger,
                  const struct henge_message_event *event) {
    uint64_t place = 0;
    while (place < WORKER_JOBS_MAX + 1 && remote->is_waiting[place]) {
        place++;
    }
    json_t *reply = NULL;
    json_t *request =
        event->payload_bytes <= CONTROL_REQUEST_BYTES_MAX
            ? json_loadb(event->payload, event->payload_bytes, JSON_REJECT_DUPLICATES, NULL)
            : NULL;
    if (!json_is_object(request)) {
        (void)!henge_reject(messenger, event->id);
        json_decref(request);
        return;
    }
    sender_put(remote, request, event->slot);
    if (remote->handler.handle(remote->handler.context, REMOTE_CLIENT | place, request, &reply) ==
        CONTROL_LATER) {
        remote->waiting[place] = event->id;
        remote->is_waiting[place] = true;
    } else {
        reply_send(messenger, event->id, reply);
    }
    json_decref(request);
}

void remote_answer(struct remote *remote, struct henge_messenger *messenger, uint64_t client,
                   json_t *reply) {
    remote->is_waiting[client & ~REMOTE_CLIENT] = false;
    reply_send(messenger, remote->waiting[client & ~REMOTE_CLIENT], reply);
}
