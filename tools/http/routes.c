/* routes.c - see routes.h. */
#include "tools/http/routes.h"
#include "admin/common/clock.h"
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "admin/control/client.h"
#include "tools/http/circle.h"
#include "tools/http/history.h"
#include "tools/http/page_files.h"
#include "tools/http/readiness.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    ASK_MS = 2000, /* a monitor gives up after some seconds */
    HTTP_OK = 200,
    HTTP_BAD_REQUEST = 400,
    HTTP_NOT_FOUND = 404,
    HTTP_UNAVAILABLE = 503
};

static const char type_of_json[] = "application/json";
static const char type_of_text[] = "text/plain; charset=utf-8";

/* ---- answers ---- */

/* Takes over the document. */
static struct answer json_answer(unsigned status, json_t *document) {
    struct answer answer = {.status = status, .type = type_of_json};
    answer.bytes = json_line(document, &answer.count);
    json_decref(document);
    return answer;
}

static struct answer error_answer(unsigned status, const char *text) {
    json_t *error = json_object();
    json_put_text(error, "error", text);
    return json_answer(status, error);
}

/* Ends the text with a line end, which the daemon's reasons and hints have not. */
static struct answer text_answer(unsigned status, const char *text) {
    const size_t count = strlen(text);
    const bool has_end = count > 0 && text[count - 1] == '\n';
    char *line = NULL;
    if (asprintf(&line, "%s%s", text, has_end ? "" : "\n") < 0) {
        return (struct answer){.status = status, .type = type_of_text};
    }
    return (struct answer){
        .status = status, .type = type_of_text, .bytes = line, .count = count + !has_end};
}

/* ---- the daemon ---- */

/* Takes over the request. The reply may be an {"error"}; NULL with the reason if none came. */
static json_t *ask(const struct site *site, json_t *request, struct reason *reason) {
    json_t *reply = control_client_ask(site->control, request, ASK_MS, reason);
    json_decref(request);
    return reply;
}

static json_t *request_of(const char *verb) {
    json_t *request = json_object();
    json_put_text(request, "verb", verb);
    return request;
}

/* What the daemon says, as JSON. */
static struct answer pass_on(const struct site *site, json_t *request) {
    struct reason reason;
    json_t *reply = ask(site, request, &reason);
    if (reply == NULL) {
        return error_answer(HTTP_UNAVAILABLE, reason.text);
    }
    return json_answer(json_object_get(reply, "error") == NULL ? HTTP_OK : HTTP_BAD_REQUEST, reply);
}

/* ---- one function for each path ---- */

typedef struct answer route_function(const struct site *site, const struct query *query);

static struct answer info_answer(const struct site *site, const struct query *query) {
    (void)query;
    return pass_on(site, request_of("info"));
}

static struct answer members_answer(const struct site *site, const struct query *query) {
    (void)query;
    return pass_on(site, request_of("members"));
}

static struct answer ring_answer(const struct site *site, const struct query *query) {
    (void)query;
    return pass_on(site, request_of("ring"));
}

static struct answer download_answer(const struct site *site, const struct query *query) {
    (void)query;
    return pass_on(site, request_of("ring download"));
}

static struct answer topology_answer(const struct site *site, const struct query *query) {
    (void)query;
    return pass_on(site, request_of("topology"));
}

static struct answer epochs_answer(const struct site *site, const struct query *query) {
    (void)query;
    return pass_on(site, request_of("topology history"));
}

/* It must never ask with_keys: the daemon's setting http_keys decides about their names. */
static struct answer load_answer(const struct site *site, const struct query *query) {
    json_t *request = request_of("load");
    (void)query;
    json_put_bool(request, "with_history", true);
    return pass_on(site, request);
}

/* A name that is not UTF-8 becomes null, which the daemon rejects. */
static json_t *names_of(const char *list) {
    json_t *names = json_array();
    while (list != NULL && *list != '\0') {
        const size_t bytes = strcspn(list, ",");
        json_t *name = json_stringn(list, bytes);
        (void)json_array_append_new(names, name != NULL ? name : json_null());
        list += bytes + (list[bytes] == ',');
    }
    return names;
}

static struct answer stop_answer(const struct site *site, const struct query *query) {
    json_t *request = request_of("topology ok-to-stop");
    json_put(request, "members", names_of(query->members));
    json_put(request, "zones", names_of(query->zones));
    if (query->ticket != NULL) {
        json_put(request, "ticket", json_integer(strtoll(query->ticket, NULL, 10)));
    }
    return pass_on(site, request);
}

/* Not a number: 0, for which a lookup is refused with the range, and no event is listed. */
static void count_put(json_t *request, const struct query *query) {
    if (query->count != NULL) {
        json_put(request, "count", json_integer(strtol(query->count, NULL, 10)));
    }
}

static struct answer events_answer(const struct site *site, const struct query *query) {
    json_t *request = request_of("events");
    count_put(request, query);
    return pass_on(site, request);
}

static struct answer lookup_answer(const struct site *site, const struct query *query) {
    json_t *request = request_of("lookup");
    json_t *key = query->key != NULL ? json_string(query->key) : NULL;
    if (query->key != NULL && key == NULL) {
        json_decref(request);
        return error_answer(HTTP_BAD_REQUEST, "the key is not UTF-8");
    }
    json_put(request, "key", key);
    count_put(request, query);
    json_put_bool(request, "all_replicas",
                  query->all_replicas != NULL && strcmp(query->all_replicas, "yes") == 0);
    json_put_bool(request, "explain", true);
    return pass_on(site, request);
}

static struct answer circle_answer(const struct site *site, const struct query *query) {
    struct reason reason = {""};
    json_t *request = request_of("ring");
    (void)query;
    json_put_bool(request, "saved", true);
    json_t *reply = ask(site, request, &reason);
    json_t *circle = circle_json(reply);
    json_decref(reply);
    if (circle == NULL) {
        return error_answer(HTTP_UNAVAILABLE, reason.text[0] != '\0'
                                                  ? reason.text
                                                  : "the daemon did not send the ring");
    }
    return json_answer(HTTP_OK, circle);
}

static struct answer status_answer(const struct site *site, const struct query *query) {
    static const char *const verbs[] = {"info", "members", "ring"};
    struct reason reason = {""};
    struct answer answer = {0};
    json_t *replies[3] = {NULL};
    size_t count = 0;
    (void)query;
    while (count < 3 && answer.status == 0) {
        replies[count] = ask(site, request_of(verbs[count]), &reason);
        if (!json_flag(replies[count++], "ok")) {
            answer =
                error_answer(HTTP_UNAVAILABLE, json_text(replies[count - 1], "error", reason.text));
        }
    }
    if (answer.status == 0) {
        answer = json_answer(HTTP_OK, health_document(replies[0], replies[1], replies[2]));
    }
    while (count > 0) {
        json_decref(replies[--count]);
    }
    return answer;
}

/* The page asks every two seconds, so this has the conclusions of status_answer without the cost of
 * its lists. The time lets it show ages whatever the browser's clock says. */
static struct answer overview_answer(const struct site *site, const struct query *query) {
    static const char *const conclusions[] = {"level", "findings", "transfers"};
    struct reason reason = {""};
    json_t *request = request_of("info");
    (void)query;
    json_put_bool(request, "with_moves", true);
    json_t *info = ask(site, request, &reason);
    if (!json_flag(info, "ok")) {
        const struct answer answer =
            error_answer(HTTP_UNAVAILABLE, json_text(info, "error", reason.text));
        json_decref(info);
        return answer;
    }
    json_t *status = health_document(info, NULL, NULL);
    for (size_t i = 0; i < sizeof(conclusions) / sizeof(conclusions[0]); i++) {
        json_put(info, conclusions[i], json_incref(json_object_get(status, conclusions[i])));
    }
    json_decref(status);
    json_put_u64(info, "time_ms", time_now_ms());
    return json_answer(HTTP_OK, info);
}

static struct answer history_answer(const struct site *site, const struct query *query) {
    (void)query;
    return json_answer(HTTP_OK, history_json(site->history));
}

static struct answer metrics_answer(const struct site *site, const struct query *query) {
    struct reason reason = {""};
    (void)query;
    json_t *reply = ask(site, request_of("metrics"), &reason);
    const char *text = json_text(reply, "text", NULL);
    struct answer answer =
        text != NULL ? text_answer(HTTP_OK, text)
                     : text_answer(HTTP_UNAVAILABLE, json_text(reply, "error", reason.text));
    if (text != NULL) {
        answer.type = "text/plain; version=0.0.4; charset=utf-8";
    }
    json_decref(reply);
    return answer;
}

static struct answer health_answer(const struct site *site, const struct query *query) {
    struct reason reason = {""};
    json_t *request = request_of("info");
    (void)query;
    json_put_bool(request, "brief", true);
    json_t *reply = ask(site, request, &reason);
    struct answer answer = reply != NULL ? text_answer(HTTP_OK, "the daemon answers\n")
                                         : text_answer(HTTP_UNAVAILABLE, reason.text);
    json_decref(reply);
    return answer;
}

static struct answer readiness_answer(const json_t *info, const struct query *query) {
    static const unsigned statuses[] = {[READINESS_READY] = HTTP_OK,
                                        [READINESS_UNREADY] = HTTP_UNAVAILABLE,
                                        [READINESS_BAD_QUERY] = HTTP_BAD_REQUEST};
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    if (out == NULL) {
        return text_answer(HTTP_UNAVAILABLE, "out of memory");
    }
    const enum readiness readiness = readiness_of(info, query->include, query->exclude, out);
    const struct answer answer =
        text_answer(statuses[readiness], fclose(out) == 0 ? text : "out of memory");
    free(text);
    return answer;
}

static struct answer ready_answer(const struct site *site, const struct query *query) {
    struct reason reason = {""};
    json_t *info = ask(site, request_of("info"), &reason);
    const struct answer answer =
        json_flag(info, "ok")
            ? readiness_answer(info, query)
            : text_answer(HTTP_UNAVAILABLE, json_text(info, "error", reason.text));
    json_decref(info);
    return answer;
}

static const struct route {
    const char *path;
    route_function *answer;
} routes[] = {
    {"/api/status", status_answer},
    {"/api/info", info_answer},
    {"/api/overview", overview_answer},
    {"/api/members", members_answer},
    {"/api/ring", ring_answer},
    {"/api/ring/saved", download_answer},
    {"/api/events", events_answer},
    {"/api/lookup", lookup_answer},
    {"/api/circle", circle_answer},
    {"/api/history", history_answer},
    {"/api/load", load_answer},
    {"/metrics", metrics_answer},
    {"/healthz", health_answer},
    {"/readyz", ready_answer},
    {"/api/topology", topology_answer},
    {"/api/topology/history", epochs_answer},
    {"/api/topology/ok-to-stop", stop_answer},
};

struct answer site_answer(const struct site *site, const char *path, const struct query *query) {
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        if (strcmp(path, routes[i].path) == 0) {
            return routes[i].answer(site, query);
        }
    }
    for (const struct page_file *file = page_files; file->path != NULL; file++) {
        if (strcmp(path, file->path) == 0) {
            return (struct answer){.status = HTTP_OK,
                                   .type = file->type,
                                   .bytes = file->bytes,
                                   .count = file->count,
                                   .is_static = true};
        }
    }
    return text_answer(HTTP_NOT_FOUND, "page not found; the status page is at /\n");
}
