/* explain.c - `henge explain`: why a member is where it is, or a key. */
#include "tools/common/clock.h"
#include "tools/common/json_tools.h"
#include "tools/henge/command.h"
#include "tools/henge/show.h"
#include "tools/henge/verbs.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

enum { OWNERS = 3, EVENTS_SHOWN = 5 };

struct explain_options {
    const char *member, *key;
};

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t explain_parse(int key, char *argument, struct argp_state *state) {
    struct explain_options *options = state->input;
    switch (key) {
    case 'k':
        options->key = argument;
        return 0;
    case ARGP_KEY_ARG:
        if (options->member != NULL) {
            return ARGP_ERR_UNKNOWN;
        }
        options->member = argument;
        return 0;
    case ARGP_KEY_END:
        if ((options->member == NULL) == (options->key == NULL)) {
            argp_error(state, "name a member or a key: henge explain MEMBER, henge explain --key "
                              "KEY");
            return EINVAL;
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const json_t *find(const json_t *list, const char *name) {
    size_t index;
    const json_t *element;
    json_array_foreach(list, index, element) {
        if (strcmp(json_text(element, "name", ""), name) == 0) {
            return element;
        }
    }
    return NULL;
}

/* ---- a member ---- */

static bool is_text(const json_t *object, const char *key, const char *text) {
    return strcmp(json_text(object, key, ""), text) == 0;
}

/* Why a live member owns no keys, or that it does. */
static void ring_explain(const json_t *document, const json_t *member, FILE *out) {
    const json_t *owner = json_object_get(document, "owner");
    if (owner != NULL) {
        fprintf(out, "It owns %.2f %% of the keys, by %" PRId64 " points of the ring.\n",
                json_fraction(owner, "share", 0) * 100, json_number(owner, "points", 0));
        if (is_text(member, "ring_state", "draining")) {
            fputs("It is draining: it gives them up when it leaves. 'henge activate' there undoes "
                  "that.\n",
                  out);
        }
    } else if (json_flag(member, "is_reduced") && json_number(member, "weight", 1) == 0) {
        fputs("It owns no keys, because of its health.\n", out);
    } else if (json_number(member, "weight", 1) == 0) {
        fputs("It owns no keys, because its weight is 0: 'henge set-weight 1' there.\n", out);
    } else if (is_text(member, "ring_state", "joining")) {
        fputs("It owns no keys, because it is joining. That ends by itself, after seconds if it is "
              "new.\nIt lasts up to ten minutes if the member was wrongly declared dead or is "
              "often suspected,\nand as long as nothing reaches its address: the log of its daemon "
              "says which.\n",
              out);
    } else if (json_flag(document, "ring_pending")) {
        fputs("It owns no keys yet: the ring follows in a moment.\n", out);
    } else {
        fputs("It owns no keys: the program has installed a ring without it, or it has another "
              "role.\n",
              out);
    }
}

static void health_explain(const json_t *member, FILE *out) {
    const char *health = json_text(member, "health_state", "healthy");
    const bool is_reduced = json_flag(member, "is_reduced");
    if (strcmp(health, "healthy") != 0) {
        fprintf(out, "It says that it is %s. 'henge set-health healthy' there undoes that.\n",
                health);
        if (is_reduced) {
            fprintf(out, "It has given up keys, by its setting health.%s_percent.\n", health);
        } else {
            fprintf(out,
                    "It keeps its keys: it has just said so, its health.%s_percent is 100,\nor too "
                    "many members are ill (health.members_percent).\n",
                    health);
        }
    } else if (is_reduced) {
        fputs("It is healthy again, and takes its keys back after ring.rejoin_hold_ms.\n", out);
    }
    if (json_flag(member, "is_found_slow")) {
        fputs(
            "It is reachable, but slow for many members: it answers them later than\n"
            "health.slow_ms. Look at the CPU and the network of its host. 'henge set-health slow'\n"
            "there moves keys away.\n",
            out);
    }
    if (is_text(member, "henge_version", "") && json_object_get(member, "features") != NULL) {
        fputs("It runs an older henge, which tells neither version nor health.\n", out);
    }
}

static void former_explain(const json_t *former, FILE *out) {
    const char *name = json_text(former, "name", "?");
    const char *reason = json_text(former, "reason", "");
    fprintf(out,
            "%s is %s since %.19sZ%s%s.\nIts keys belong to the members behind it on the "
            "ring.\n",
            name, json_text(former, "status", "?"), json_text(former, "since", "?"),
            reason[0] != '\0' ? ": " : "", reason);
    if (is_text(former, "status", "DEAD")) {
        fprintf(out, "Start henged at %s again, or 'henge evict %s' if it will not return.\n",
                json_text(former, "address", "?"), name);
    } else {
        fputs("It becomes a member again by 'henge join HOST:PORT' there, or by a restart.\n", out);
    }
}

static void present_explain(const json_t *document, const json_t *member, FILE *out) {
    const int64_t seen_ms = json_number(member, "last_seen_ms", -1);
    fprintf(out, "%s is %s at %s", json_text(member, "name", "?"), json_text(member, "status", "?"),
            json_text(member, "address", "?"));
    if (seen_ms >= 0) {
        fprintf(out, ", last contact %.1f s ago", (double)seen_ms / 1000);
    }
    fputs(".\n", out);
    if (is_text(member, "status", "SUSPECT")) {
        fputs("It does not answer probes. Within seconds it answers again, or is declared dead;\n"
              "until then it keeps its keys, and lookups say that it is down.\n",
              out);
    }
    health_explain(member, out);
    ring_explain(document, member, out);
}

void show_explain(const json_t *document, FILE *out) {
    const json_t *member = json_object_get(document, "member");
    const json_t *former = json_object_get(document, "former");
    const json_t *events = json_object_get(document, "events");
    if (former != NULL) {
        former_explain(former, out);
    } else {
        present_explain(document, member, out);
    }
    if (json_array_size(events) > 0) {
        fputc('\n', out);
    }
    for (size_t i = 0; i < json_array_size(events); i++) {
        show_event(json_array_get(events, i), out);
    }
}

/* The last events about the member, the latest last. */
static json_t *events_about(const json_t *events, const char *name) {
    json_t *list = json_array();
    for (size_t i = json_array_size(events); i-- > 0 && json_array_size(list) < EVENTS_SHOWN;) {
        json_t *event = json_array_get(events, i);
        if (is_text(event, "name", name)) {
            (void)json_array_insert(list, 0, event);
        }
    }
    return list;
}

/* Takes over nothing. NULL: nobody has heard of this member. */
static json_t *member_document(const json_t *members, const json_t *ring, const json_t *events,
                               const char *name) {
    const json_t *member = find(json_object_get(members, "members"), name);
    const json_t *former = find(json_object_get(members, "former"), name);
    if (member == NULL && former == NULL) {
        return NULL;
    }
    json_t *document = json_object();
    json_put(document, "member", json_incref((json_t *)(uintptr_t)member));
    json_put(document, "former", json_incref((json_t *)(uintptr_t)former));
    json_put(document, "owner",
             json_incref((json_t *)(uintptr_t)find(json_object_get(ring, "members"), name)));
    json_put_bool(document, "ring_pending", json_flag(ring, "ring_pending"));
    json_put(document, "events", events_about(json_object_get(events, "events"), name));
    return document;
}

static int member_explain(const char *name) {
    int code = COMMAND_FAILURE;
    json_t *members = command_ask(command_request("members"), COMMAND_ASK_MS);
    json_t *ring = members != NULL ? command_ask(command_request("ring"), COMMAND_ASK_MS) : NULL;
    json_t *events = ring != NULL ? command_ask(command_request("events"), COMMAND_ASK_MS) : NULL;
    if (events != NULL) {
        json_t *document = member_document(members, ring, events, name);
        code = document != NULL
                   ? command_show(document, show_explain)
                   : command_fail("%s does not know %s: it has never joined this cluster, or is "
                                  "gone for more than a week",
                                  json_text(members, "self", "this node"), name);
        json_decref(document);
    }
    json_decref(members);
    json_decref(ring);
    json_decref(events);
    return code;
}

/* ---- a key ---- */

static void step_explain(const json_t *step, FILE *out) {
    const char *verdict = json_text(step, "verdict", "");
    const char *zone = json_text(step, "zone", "");
    const char *name = json_text(step, "name", "?");
    if (strcmp(verdict, "again") == 0) {
        return; /* a further point of an owner */
    }
    if (strcmp(verdict, "zone taken") == 0) {
        fprintf(out, "  %s is skipped: zone %s has an owner already\n", name, zone);
    } else {
        fprintf(out, "  %s is %s%s%s, by its point %s\n", name, verdict,
                zone[0] != '\0' ? ", in zone " : "", zone, json_text(step, "until", "?"));
    }
}

void show_explain_key(const json_t *document, FILE *out) {
    const json_t *explain = json_object_get(document, "explain");
    const json_t *owners = json_object_get(document, "owners");
    size_t index;
    const json_t *element;
    fprintf(out, "The key %s has the hash %s.\n", json_text(document, "key", "?"),
            json_text(document, "hash", "?"));
    if (json_array_size(owners) == 0) {
        fputs("It has no owner: the ring has no member.\n", out);
        return;
    }
    fprintf(out, "The ring has %" PRId64 " points. From the hash on, clockwise:\n",
            json_number(explain, "ranges_count", 0));
    json_array_foreach(json_object_get(explain, "walk"), index, element) {
        step_explain(element, out);
    }
    json_array_foreach(owners, index, element) {
        if (!json_flag(element, "up")) {
            fprintf(out, "%s is down: ask the next owner.\n", json_text(element, "name", "?"));
        }
    }
    json_array_foreach(json_object_get(document, "pending"), index, element) {
        fprintf(out, "%s will be an owner when it has joined.\n", json_text(element, "name", "?"));
    }
    show_ring_pending(document, out);
}

static int key_explain(const char *text) {
    json_t *key = json_string(text);
    if (key == NULL) {
        (void)command_fail("the key is not UTF-8");
        return COMMAND_USAGE;
    }
    json_t *request = command_request("lookup");
    json_put(request, "key", key);
    json_put_u64(request, "count", OWNERS);
    json_put_bool(request, "explain", true);
    return command_ask_and_show(request, COMMAND_ASK_MS, show_explain_key);
}

int verb_explain(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"key", 'k', "KEY", 0, "Explain which members own this key", 0}, {0}};
    static const struct argp argp = {
        .options = list,
        .parser = explain_parse,
        .args_doc = "MEMBER\n--key KEY",
        .doc = "Explains why a member is suspected, slow, gone or without keys, and what to do; "
               "or why "
               "a key has its three owners.",
        .children = common_options_child};
    struct explain_options options = {0};
    command_parse(&argp, argc, argv, &options);
    return options.key != NULL ? key_explain(options.key) : member_explain(options.member);
}
