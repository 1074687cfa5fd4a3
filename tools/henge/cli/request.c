/* request.c - sends a command's request to the daemon and checks the reply; see command.h. */
#include "admin/common/json_tools.h"
#include "admin/common/utf8.h"
#include "admin/control/client.h"
#include "tools/henge/cli/command.h"

#include <inttypes.h>
#include <string.h>

json_t *command_request(const char *verb) {
    json_t *request = json_object();
    json_put_text(request, "verb", verb);
    return request;
}

json_t *command_addressed(json_t *request, unsigned timeout_ms) {
    if (common_options.member == NULL) {
        return request;
    }
    const unsigned all_ms = timeout_ms < COMMAND_CHANGE_MS ? timeout_ms : COMMAND_CHANGE_MS;
    json_t *outer = command_request("on");
    json_put_text(outer, "member", common_options.member);
    json_put(outer, "request", request);
    json_put_u64(outer, "timeout_ms", all_ms - all_ms / 10); /* the daemon can say who is silent */
    return outer;
}

/* The daemon's error message, and a line for each detail. */
static void refusal_print(const json_t *reply) {
    size_t index;
    json_t *detail;
    (void)command_fail(
        "%s", json_text(reply, "error", "the daemon rejected the request without giving a reason"));
    json_array_foreach(json_object_get(reply, "details"), index, detail) {
        fprintf(stderr, "  %s\n", json_is_string(detail) ? json_string_value(detail) : "");
    }
}

/* Returns the reply, even if it is an error. NULL after an error message. */
static json_t *exchange_verbatim(json_t *request, unsigned timeout_ms) {
    struct reason reason;
    if (!command_find_daemon()) {
        json_decref(request);
        return NULL;
    }
    request = command_addressed(request, timeout_ms);
    json_t *reply = control_client_ask(common_options.control, request, timeout_ms, &reason);
    json_decref(request);
    if (reply == NULL) {
        (void)command_fail("%s", reason.text);
    }
    return reply;
}

static json_t *exchange(json_t *request, unsigned timeout_ms) {
    json_t *reply = exchange_verbatim(request, timeout_ms);
    if (reply != NULL && !common_options.as_json) {
        utf8_make_printable(reply);
    }
    return reply;
}

/* Takes over the result of `exchange`, and returns that of command_ask. */
static json_t *accept_reply(json_t *reply) {
    if (reply != NULL && !json_flag(reply, "ok")) {
        refusal_print(reply);
        json_decref(reply);
        return NULL;
    }
    (void)json_object_del(reply, "ok");
    return reply;
}

json_t *command_ask(json_t *request, unsigned timeout_ms) {
    return accept_reply(exchange(request, timeout_ms));
}

json_t *command_ask_verbatim(json_t *request, unsigned timeout_ms) {
    json_t *reply = exchange_verbatim(request, timeout_ms);
    json_t *file = json_incref(json_object_get(reply, "file"));
    if (reply != NULL && !common_options.as_json) {
        (void)json_object_del(reply, "file");
        utf8_make_printable(reply);
    }
    json_put(reply, "file", file);
    return accept_reply(reply);
}

static int report_existence(const json_t *refusal, bool may_exist) {
    int code = COMMAND_OK;
    if (common_options.as_json) {
        json_t *document = json_pack("{sb}", "already_exists", true);
        code = command_print_json(document);
        json_decref(document);
    } else if (may_exist) {
        puts(json_text(refusal, "error", "it already exists"));
    } else {
        refusal_print(refusal);
    }
    return code == COMMAND_OK && !may_exist ? COMMAND_EXISTS : code;
}

json_t *command_ask_to_create(json_t *request, unsigned timeout_ms, bool may_exist, int *code_out) {
    json_t *reply = exchange(request, timeout_ms);
    if (json_flag(reply, "already_exists")) {
        *code_out = report_existence(reply, may_exist);
        json_decref(reply);
        return nullptr;
    }
    *code_out = COMMAND_FAILURE;
    reply = accept_reply(reply);
    if (reply != nullptr) {
        json_put_bool(reply, "already_exists", false);
    }
    return reply;
}

int command_ask_and_show(json_t *request, unsigned timeout_ms,
                         void (*show)(const json_t *document, FILE *out)) {
    json_t *reply = command_ask(request, timeout_ms);
    int code = reply != NULL ? command_show(reply, show) : COMMAND_FAILURE;
    json_decref(reply);
    return code;
}

/* What a command means under a managed topology, where that differs from gossip mode; or NULL. */
static const char *managed_remark(const char *verb) {
    static const char *const remarks[][2] = {
        {"leave", "it keeps any ranges, marked down; 'henge topology out NAME' re-replicates them"},
        {"evict",
         "an eviction moves no ranges; if the member owns any, run 'henge topology out NAME'"},
        {"drain",
         "its ranges move if enough members remain; 'henge wait --settled' blocks until they have"},
        {"activate",
         "it gets ranges again, unless it was taken out on request; see 'henge topology show'"},
        {"set-weight",
         "'henge topology show' has the weights in effect, and any change in progress"},
        {"set-serving", "this affects routes, but moves no primaries"},
        {"set-health", "health moves no ranges; 'henge topology drain NAME' does"}};
    for (size_t i = 0; i < sizeof(remarks) / sizeof(remarks[0]); i++) {
        if (strcmp(remarks[i][0], verb) == 0) {
            return remarks[i][1];
        }
    }
    return NULL;
}

static void gossip_drain_remark_print(const json_t *reply) {
    printf("'henge wait --drained %s' on another member blocks until it has left\n",
           json_text(reply, "name", "NAME"));
    if (json_flag(reply, "must_be_stopped")) {
        printf("henged does not leave by itself, so stop it once its data has been handed off\n");
    }
}

int command_ask_for_change(json_t *request, const char *done) {
    const bool is_drain = strcmp(json_text(request, "verb", ""), "drain") == 0;
    const bool is_activation = strcmp(json_text(request, "verb", ""), "activate") == 0;
    const char *remark = managed_remark(json_text(request, "verb", ""));
    json_t *reply = command_ask(request, COMMAND_CHANGE_MS);
    if (reply == NULL) {
        return COMMAND_FAILURE;
    }
    if (is_activation && strcmp(json_text(reply, "ring_state", ""), "joining") == 0) {
        done = "will be active once it has its tokens and its data";
    }
    int code = COMMAND_OK;
    if (common_options.as_json) {
        code = command_print_json(reply);
    } else {
        printf("%s %s; %" PRId64 " alive\n", json_text(reply, "name", "?"), done,
               json_number(reply, "members_alive", 0));
        if (remark != NULL && json_number(reply, "epoch", 0) != 0) {
            printf("managed topology: %s\n", remark);
        } else if (is_drain) {
            gossip_drain_remark_print(reply);
        }
        command_print_remarks(reply);
    }
    json_decref(reply);
    return code;
}
