/* explain.c - `henge explain`: gathers the facts about a member or a key, and explains a key.
 * explain_member.c has the text for a member. */
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/verbs.h"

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
            argp_error(
                state,
                "specify either a member or a key: henge explain MEMBER, or henge explain --key KEY");
            return EINVAL;
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static void share(json_t *document, const char *key, const json_t *value) {
    json_put(document, key, json_incref((json_t *)(uintptr_t)value));
}

/* Adds the conditions and prints the document. Takes ownership of it. */
static int document_show(json_t *document, void (*show)(const json_t *document, FILE *out)) {
    json_t *info = command_ask(command_request("info"), COMMAND_ASK_MS);
    share(document, "self", json_object_get(info, "name"));
    share(document, "conditions", json_object_get(info, "conditions"));
    const int code = info != NULL ? command_show(document, show) : COMMAND_FAILURE;
    json_decref(info);
    json_decref(document);
    return code;
}

/* ---- a member ---- */

/* The most recent events about the member, in chronological order. */
static json_t *events_about(const json_t *events, const char *name) {
    json_t *list = json_array();
    for (size_t i = json_array_size(events); i-- > 0 && json_array_size(list) < EVENTS_SHOWN;) {
        json_t *event = json_array_get(events, i);
        if (strcmp(json_text(event, "name", ""), name) == 0) {
            (void)json_array_insert(list, 0, event);
        }
    }
    return list;
}

/* NULL if the daemon knows nothing of this member. Removes the per-member fields from `ring`. */
static json_t *member_document(const json_t *members, json_t *ring, const json_t *events,
                               const char *name) {
    json_t *placement = json_object_get(ring, "placement");
    /* The record in `placement` comes from the same view as the ring. */
    const json_t *member = placement != NULL
                               ? json_object_get(placement, "record")
                               : json_find_named(json_object_get(members, "members"), name);
    const json_t *former = json_find_named(json_object_get(members, "former"), name);
    const json_t *owner = json_find_named(json_object_get(ring, "members"), name);
    if (member == NULL && former == NULL && owner == NULL &&
        json_object_get(placement, "roster") == NULL &&
        json_fraction(placement, "next_share", 0) <= 0) {
        return NULL;
    }
    json_t *document = json_object();
    json_put_text(document, "name", name);
    share(document, "member", member);
    share(document, "former", former);
    share(document, "owner", owner);
    share(document, "placement", placement);
    json_put_bool(document, "ring_pending", json_flag(ring, "ring_pending"));
    json_put(document, "events", events_about(json_object_get(events, "events"), name));
    (void)json_object_del(placement, "record");
    (void)json_object_del(ring, "placement");
    (void)json_object_del(ring, "members");
    share(document, "ring", ring);
    return document;
}

static json_t *ring_ask(const char *name) {
    json_t *request = command_request("ring");
    json_put_text(request, "placement_of", name);
    return command_ask(request, COMMAND_ASK_MS);
}

static int member_explain(const char *name) {
    int code = COMMAND_FAILURE;
    json_t *members = command_ask(command_request("members"), COMMAND_ASK_MS);
    json_t *ring = members != NULL ? ring_ask(name) : NULL;
    json_t *events = ring != NULL ? command_ask(command_request("events"), COMMAND_ASK_MS) : NULL;
    if (events != NULL) {
        json_t *document = member_document(members, ring, events, name);
        code = document != NULL
                   ? document_show(document, show_explain)
                   : command_fail("%s does not know %s: it never joined this cluster, or left more "
                                  "than a week ago; 'henge members --all' lists the known names",
                                  json_text(members, "self", "this node"), name);
    }
    json_decref(members);
    json_decref(ring);
    json_decref(events);
    return code;
}

/* ---- a key ---- */

/* An installed ring has its own zones, so the zone that a member advertises is not cited. */
static void step_explain(const json_t *step, bool is_installed, FILE *out) {
    const char *outcome = json_text(step, "verdict", "");
    const char *zone = is_installed ? "" : json_text(step, "zone", "");
    const char *name = json_text(step, "name", "?");
    if (strcmp(outcome, "again") == 0) {
        return; /* another point of a member that is already an owner */
    }
    if (strcmp(outcome, "zone taken") == 0) {
        fprintf(out, "  %s is skipped: %s%s already has an owner\n", name,
                zone[0] != '\0' ? "zone " : "its zone", zone);
    } else {
        fprintf(out, "  %s is %s (%s%s%spoint %s)\n", name, outcome, zone[0] != '\0' ? "zone " : "",
                zone, zone[0] != '\0' ? ", " : "", json_text(step, "until", "?"));
    }
}

static void walk_explain(const json_t *document, FILE *out) {
    const json_t *explain = json_object_get(document, "explain");
    const json_t *walk = json_object_get(explain, "walk");
    size_t index;
    const json_t *element;
    if (json_array_size(walk) == 0) {
        fputs("The installed table lists the owners of its partition:\n", out);
        json_array_foreach(json_object_get(document, "owners"), index, element) {
            fprintf(out, "  %s is owner %zu\n", json_text(element, "name", "?"), index + 1);
        }
        return;
    }
    fprintf(out, "Walking the ring's %" PRId64 " points clockwise from that hash:\n",
            json_number(explain, "ranges_count", 0));
    json_array_foreach(walk, index, element) {
        step_explain(element, json_number(document, "installed_version", 0) != 0, out);
    }
    /* The daemon truncates a long walk, such as one to a zone with few points. */
    json_array_foreach(json_object_get(document, "owners"), index, element) {
        if (json_find_named(walk, json_text(element, "name", "")) == NULL) {
            fprintf(out, "  %s is owner %zu (further along the ring)\n",
                    json_text(element, "name", "?"), index + 1);
        }
    }
}

static void owners_explain(const json_t *document, FILE *out) {
    size_t index;
    const json_t *element;
    json_array_foreach(json_object_get(document, "owners"), index, element) {
        const char *name = json_text(element, "name", "?");
        if (json_flag(element, "not_serving")) {
            fprintf(out, "%s is not serving, %s.\n", name,
                    json_flag(element, "up") ? "but nor is any other owner, so routes still use it"
                                             : "so routes skip it");
        } else if (!json_flag(element, "up")) {
            fprintf(out, "%s is down but still in the ring; 'henge explain %s' shows why.\n", name,
                    name);
        }
        if (json_flag(element, "unreachable")) {
            fprintf(out,
                    "%s does not answer this node directly, so this node prefers another owner.\n",
                    name);
        }
        if (json_flag(element, "leaving")) {
            fprintf(out, "%s gives up this key once the joins and drains in progress complete.\n",
                    name);
        }
    }
    json_array_foreach(json_object_get(document, "pending"), index, element) {
        fprintf(out, "%s becomes an owner once the joins and drains in progress complete.\n",
                json_text(element, "name", "?"));
    }
}

static void roles_explain(const json_t *roles, FILE *out) {
    size_t index;
    const json_t *role;
    json_array_foreach(roles, index, role) {
        const json_t *owners = json_object_get(role, "owners");
        fprintf(out, "Owners in the ring of role %s (ring.roles):%s", json_text(role, "role", "?"),
                json_array_size(owners) == 0 ? " none" : "");
        for (size_t i = 0; i < json_array_size(owners); i++) {
            const char *name = json_string_value(json_array_get(owners, i));
            fprintf(out, "%s %s", i > 0 ? "," : "", name != NULL ? name : "?");
        }
        fputc('\n', out);
    }
}

void show_explain_key(const json_t *document, FILE *out) {
    fprintf(out, "Key %s hashes to %s.\n", json_text(document, "key", "?"),
            json_text(document, "hash", "?"));
    if (json_array_size(json_object_get(document, "owners")) == 0) {
        fputs("It has no owner, because the ring is empty.\n", out);
    } else {
        walk_explain(document, out);
        owners_explain(document, out);
    }
    roles_explain(json_object_get(document, "roles"), out);
    show_primary(document, out);
    show_ring_installed(document, out);
    show_ring_pending(document, out);
    show_explain_conditions(document, out);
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
    json_put_bool(request, "all_replicas", true);
    json_put_bool(request, "explain", true);
    json_t *reply = command_ask(request, COMMAND_ASK_MS);
    return reply != NULL ? document_show(reply, show_explain_key) : COMMAND_FAILURE;
}

int verb_explain(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"key", 'k', "KEY", 0, "Explain which members own this key", 0}, {0}};
    static const struct argp argp = {
        .options = list,
        .parser = explain_parse,
        .args_doc = "MEMBER\n--key KEY",
        .doc =
            "Explains a member's state and its share of the current ring, or how a key's owners are chosen and which is its primary, followed by the active health conditions of the node that answers.",
        .children = common_options_child};
    struct explain_options options = {0};
    command_parse(&argp, argc, argv, &options);
    return options.key != NULL ? key_explain(options.key) : member_explain(options.member);
}
