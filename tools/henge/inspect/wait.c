/* wait.c - `henge wait`: blocks until the cluster reaches the state that a script needs. */
#include "admin/common/clock.h"
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

enum {
    MEMBERS_MAX = 100000,
    TIMEOUT_S = 60,
    TIMEOUT_MAX_S = 3600,
    POLL_MS = 100,
    ROSTER_POLL_MS = 400, /* the roster of a large cluster is a large reply */
    STABLE_MS = 2000,
    OPTION_RING_READY = 256, /* no short forms */
    OPTION_STABLE,
    OPTION_SETTLED,
    OPTION_SERVING,
    OPTION_UP,
    OPTION_DRAINED
};

struct wait_options {
    long alive; /* 0: not asked for */
    long timeout_s;
    bool ring_ready, stable, settled, serving, up, drained;
    char **names; /* for `up` or `drained` */
    int names_count;
};

static error_t options_check(const struct wait_options *options, struct argp_state *state) {
    if (options->up + options->drained != (options->names_count > 0)) {
        argp_error(state, "use either --up or --drained, with the names of members");
        return EINVAL;
    }
    if (options->alive == 0 && !options->ring_ready && !options->stable && !options->settled &&
        !options->serving && options->names_count == 0) {
        argp_error(state, "missing condition: --alive N, --ring-ready, --stable, --settled, "
                          "--serving, --up or --drained");
        return EINVAL;
    }
    return 0;
}

static error_t wait_parse(int key, char *argument, struct argp_state *state) {
    struct wait_options *options = state->input;
    switch (key) {
    case 'a':
        options->alive = command_parse_number(state, "--alive", argument, 1, MEMBERS_MAX);
        return 0;
    case 't':
        options->timeout_s = command_parse_seconds(state, "--timeout", argument, TIMEOUT_MAX_S);
        return 0;
    case OPTION_RING_READY:
        options->ring_ready = true;
        return 0;
    case OPTION_STABLE:
        options->stable = true;
        return 0;
    case OPTION_SETTLED:
        options->settled = true;
        return 0;
    case OPTION_SERVING:
        options->serving = true;
        return 0;
    case OPTION_UP:
        options->up = true;
        return 0;
    case OPTION_DRAINED:
        options->drained = true;
        return 0;
    case ARGP_KEY_ARGS:
        options->names = state->argv + state->next;
        options->names_count = state->argc - state->next;
        return 0;
    case ARGP_KEY_END:
        return options_check(options, state);
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* What a managed topology is still doing, or NULL. */
static const char *topology_activity(const json_t *info) {
    const json_t *topology = json_object_get(info, "topology");
    if (json_is_object(json_object_get(topology, "change")) ||
        json_number(topology, "queued", 0) > 0) {
        return "a topology change is in progress";
    }
    return json_number(topology, "catching_up", 0) > 0 ? "members are catching up" : NULL;
}

/* Why the topology is not settled, or NULL if it is. */
static const char *topology_unsettled(const json_t *info) {
    const json_t *topology = json_object_get(info, "topology");
    if (!json_flag(topology, "is_managed")) {
        return "the cluster has no managed topology; in gossip mode, use --stable instead";
    }
    if (json_number(topology, "down", 0) > 0) {
        return "members are down";
    }
    if (topology_activity(info) != NULL) {
        return topology_activity(info);
    }
    if (json_number(topology, "unrecorded", 0) > 0) {
        return "members have failed or restarted, and no epoch records it";
    }
    if (strcmp(json_text(topology, "store", "ok"), "ok") != 0) {
        return "the topology store is unavailable, so the topology is frozen";
    }
    if (!json_flag(topology, "is_settled")) {
        return "members are suspected, are not serving, are behind, have damaged ranges or cannot use the topology store";
    }
    const bool is_draining = strcmp(json_text(info, "ring_state", ""), "draining") == 0;
    return is_draining && json_number(json_object_get(topology, "self"), "weight", 0) > 0
               ? "this node's drain has not started; a coordinator's log says why"
               : NULL;
}

/* --- Named members --- */

static const json_t *roster_find(const json_t *roster, const char *name) {
    return json_find_named(json_object_get(roster, "members"), name);
}

/* Why the member is not up, or NULL if it is. */
static const char *why_not_up(const json_t *member) {
    const int64_t weight = json_number(member, "weight", 0);
    const char *status = json_text(member, "status", "");
    if (json_number(member, "next_weight", 0) > weight) {
        return "is still joining";
    }
    if (weight == 0) {
        return "owns no keys";
    }
    if (strcmp(status, "UP") != 0) {
        return strcmp(status, "DOWN") == 0 ? "is down" : "is catching up";
    }
    return strcmp(json_text(member, "presence", ""), "recorded") != 0
               ? "is suspected or has restarted, and no epoch records it"
               : NULL;
}

/* A member leaves the roster once it has drained and stopped. But a name that was never there may
 * be misspelled, and the caller would then stop a member that still has its keys. */
static const char *why_not_drained(const json_t *member, bool was_listed) {
    if (member == NULL) {
        return was_listed ? NULL : "is not a member of the topology";
    }
    return json_number(member, "weight", 0) + json_number(member, "next_weight", 0) > 0
               ? "still owns keys"
               : NULL;
}

struct members_state {
    uint64_t since_ms; /* since when all are as wanted; 0: they are not */
    bool were_listed;  /* the roster has had all of them */
};

/* What the named members are missing; "" if nothing. Gossip takes a moment to show that a member
 * has restarted, so their state has to last. */
static const char *members_missing(const struct wait_options *options, const json_t *roster,
                                   struct members_state *state, uint64_t now_ms) {
    static char text[256];
    bool are_listed = true;
    if (!json_flag(roster, "is_managed")) {
        return "the cluster has no managed topology; in gossip mode, 'henge explain NAME' shows a "
               "member's state";
    }
    text[0] = '\0';
    for (int i = 0; i < options->names_count; i++) {
        const json_t *member = roster_find(roster, options->names[i]);
        const char *why =
            options->up ? why_not_up(member) : why_not_drained(member, state->were_listed);
        are_listed &= member != NULL;
        if (why != NULL && text[0] == '\0') {
            snprintf(text, sizeof(text), "%s %s", options->names[i], why);
        }
    }
    state->were_listed |= are_listed;
    if (text[0] != '\0') {
        state->since_ms = 0;
        return text;
    }
    state->since_ms = state->since_ms != 0 ? state->since_ms : now_ms;
    return now_ms - state->since_ms < STABLE_MS ? "the members' state has not lasted for 2 s" : "";
}

/* In gossip mode, a drain ends when the member leaves. One that is dead or was evicted may not have
 * handed off its keys. `list` is the reply to "members". Returns NULL if the member has left. */
static const char *why_not_left(const json_t *list, const char *name) {
    const json_t *former = json_find_named(json_object_get(list, "former"), name);
    const json_t *member = former != NULL ? former : roster_find(list, name);
    const char *status = json_text(member, "status", "");
    if (member == NULL) {
        return "is not a member of the cluster";
    }
    if (strcmp(status, "LEFT") == 0) {
        return NULL;
    }
    if (former != NULL) {
        return "is dead or was evicted, so its drain may be incomplete";
    }
    if (strcmp(json_text(member, "ring_state", ""), "draining") != 0) {
        return "is not draining";
    }
    return json_object_get(json_object_get(member, "metadata"), "henge.arrived") != NULL
               ? "is still draining; its log names the members that it is waiting for"
               : "is still draining; if it is a henged, stop it once its data has been handed off";
}

/* Like members_missing, for --drained in gossip mode. */
static const char *departures_missing(const struct wait_options *options, const json_t *list,
                                      const json_t *info) {
    static char text[256];
    for (int i = 0; i < options->names_count; i++) {
        const char *why = why_not_left(list, options->names[i]);
        if (why != NULL) {
            snprintf(text, sizeof(text), "%s %s", options->names[i], why);
            return text;
        }
    }
    return json_flag(info, "ring_pending") ? "the ring has not caught up with the membership" : "";
}

/* --- The whole cluster --- */

/* The cluster as it was when it last changed. */
struct calm {
    char fingerprints[80]; /* of members and ring, and the epoch */
    uint64_t since_ms;     /* 0: it is changing, or the members do not agree */
    char blocker[512];     /* the worst condition that rules out stability, or "" */
};

static void blocker_find(struct calm *calm, const json_t *info) {
    json_t *conditions = health_conditions(info);
    size_t index;
    const json_t *condition;
    calm->blocker[0] = '\0';
    json_array_foreach(conditions, index, condition) {
        if (json_flag(condition, "blocks_stability")) {
            snprintf(calm->blocker, sizeof(calm->blocker), "%s [%s]",
                     json_text(condition, "cause", "?"), json_text(condition, "name", "?"));
            break;
        }
    }
    json_decref(conditions);
}

static void calm_update(struct calm *calm, const json_t *info, uint64_t now_ms) {
    char fingerprints[sizeof(calm->fingerprints)];
    blocker_find(calm, info);
    const bool is_settled = calm->blocker[0] == '\0' &&
                            json_number(info, "members_suspect", 0) == 0 &&
                            json_number(info, "agreement_permille", 0) == 1000 &&
                            !json_flag(info, "ring_pending") && topology_activity(info) == NULL;
    snprintf(fingerprints, sizeof(fingerprints), "%s %s %" PRId64,
             json_text(info, "view_fingerprint", ""), json_text(info, "ring_fingerprint", ""),
             json_number(info, "topology_epoch", 0));
    if (!is_settled) {
        calm->since_ms = 0;
    } else if (calm->since_ms == 0 || strcmp(fingerprints, calm->fingerprints) != 0) {
        calm->since_ms = now_ms;
    }
    memcpy(calm->fingerprints, fingerprints, sizeof(fingerprints));
}

/* What is missing yet; "" if nothing is. */
static const char *missing(const struct wait_options *options, const json_t *info,
                           const struct calm *calm, uint64_t now_ms) {
    static char text[96];
    const int64_t alive = json_number(info, "members_alive", 0);
    if (alive < options->alive) {
        snprintf(text, sizeof(text), "%" PRId64 " of %ld members are alive", alive, options->alive);
        return text;
    }
    const int64_t not_serving = json_number(info, "members_not_serving", 0);
    if (options->serving && not_serving > 0) {
        snprintf(text, sizeof(text), "%" PRId64 " %s not serving; see 'henge status'", not_serving,
                 not_serving == 1 ? "member is" : "members are");
        return text;
    }
    const int64_t joining = json_number(info, "members_joining", 0);
    /* A managed topology reports a join as a change instead. */
    if (options->ring_ready && joining > 0 && json_number(info, "topology_epoch", 0) == 0) {
        snprintf(text, sizeof(text), "%" PRId64 " %s still joining; see 'henge status'", joining,
                 joining == 1 ? "member is" : "members are");
        return text;
    }
    if (options->ring_ready && json_flag(info, "ring_pending")) {
        return "the ring has not caught up with the membership";
    }
    if (options->settled && topology_unsettled(info) != NULL) {
        return topology_unsettled(info);
    }
    if ((options->ring_ready || options->stable) && topology_activity(info) != NULL) {
        return topology_activity(info);
    }
    /* The coordinator batches requests briefly, so a settled topology may be about to change. */
    if ((options->stable || options->settled) &&
        (calm->since_ms == 0 || now_ms - calm->since_ms < STABLE_MS)) {
        return calm->blocker[0] != '\0'
                   ? calm->blocker
                   : "the cluster is still changing, or its members disagree about the membership or the ring";
    }
    return "";
}

static void show_waited(const json_t *document, FILE *out) {
    const int64_t alive = json_number(document, "alive", 0);
    fprintf(out, "%" PRId64 " %s alive after %.1f s\n", alive,
            alive == 1 ? "member is" : "members are",
            (double)json_number(document, "waited_ms", 0) / 1000);
}

static int waited(const json_t *info, uint64_t ms) {
    json_t *document = json_object();
    json_put(document, "alive", json_integer(json_number(info, "members_alive", 0)));
    json_put_text(document, "ring_fingerprint", json_text(info, "ring_fingerprint", ""));
    json_put_u64(document, "waited_ms", ms);
    const int code = command_show(document, show_waited);
    json_decref(document);
    return code;
}

static int timed_out(const json_t *info, long timeout_s, const char *what) {
    const json_t *topology = json_object_get(info, "topology");
    const char *advice = json_flag(topology, "is_settled") ? "" : json_text(topology, "advice", "");
    return command_fail("timed out after %ld s: %s%s%s", timeout_s, what,
                        advice[0] != '\0' ? "; next step: " : "", advice);
}

/* Returns NULL after an error message. A daemon that cannot read the cluster's managed topology can
 * judge only the conditions that do not depend on it. */
static json_t *info_ask(const struct wait_options *options) {
    json_t *info = command_ask(command_request("info"), COMMAND_ASK_MS);
    const char *error = json_text(info, "topology_error", NULL);
    if (error != NULL &&
        (options->ring_ready || options->stable || options->settled || options->names_count > 0)) {
        (void)command_fail("%s", error);
        json_decref(info);
        return NULL;
    }
    return info;
}

static int wait_for(const struct wait_options *options) {
    struct calm calm = {.since_ms = 0};
    struct members_state members = {.since_ms = 0};
    const bool has_names = options->names_count > 0;
    const uint64_t begin_ms = clock_ms();
    for (;;) {
        json_t *info = info_ask(options);
        const bool awaits_departure =
            options->drained && !json_flag(json_object_get(info, "topology"), "is_managed");
        const char *verb = awaits_departure ? "members" : "topology";
        json_t *roster =
            info != NULL && has_names ? command_ask(command_request(verb), COMMAND_ASK_MS) : NULL;
        if (info == NULL || (has_names && roster == NULL)) {
            json_decref(info);
            return COMMAND_FAILURE;
        }
        const uint64_t now_ms = clock_ms();
        calm_update(&calm, info, now_ms);
        const char *what = "";
        if (has_names) {
            what = awaits_departure ? departures_missing(options, roster, info)
                                    : members_missing(options, roster, &members, now_ms);
        }
        what = what[0] != '\0' ? what : missing(options, info, &calm, now_ms);
        json_decref(roster);
        const bool is_late = now_ms - begin_ms >= (uint64_t)options->timeout_s * 1000;
        if (what[0] == '\0' || is_late) {
            const int code = what[0] == '\0' ? waited(info, now_ms - begin_ms)
                                             : timed_out(info, options->timeout_s, what);
            json_decref(info);
            return code;
        }
        json_decref(info);
        sleep_ms(has_names ? ROSTER_POLL_MS : POLL_MS);
    }
}

int verb_wait(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"alive", 'a', "N", 0, "At least N members are alive", 0},
        {"ring-ready", OPTION_RING_READY, NULL, 0, "All live members own their keys", 0},
        {"stable", OPTION_STABLE, NULL, 0,
         "This node is in the majority, no member is suspected, views and rings agree, no topology change or catch-up is in progress, every live owner has its data, and nothing has changed for 2 s",
         0},
        {"settled", OPTION_SETTLED, NULL, 0,
         "Like --stable, and all members of the managed topology are up and the topology store is available",
         0},
        {"serving", OPTION_SERVING, NULL, 0,
         "Every live member is serving. Add --alive N to also wait for members that are stopped",
         0},
        {"up", OPTION_UP, NULL, 0,
         "The named members have joined and caught up, and have been up for 2 s, whatever the others do",
         0},
        {"drained", OPTION_DRAINED, NULL, 0,
         "The named members own no keys, whatever the others do. In gossip mode, they have left the cluster, so ask a member that stays",
         0},
        {"timeout", 't', "SECONDS", 0, "Exit with 1 after this long (default 60)", 0},
        {0}};
    static const struct argp argp = {
        .options = list,
        .parser = wait_parse,
        .args_doc = "[NAME...]",
        .doc = "Blocks until the given conditions all hold at the same time.",
        .children = common_options_child};
    struct wait_options options = {.timeout_s = TIMEOUT_S};
    command_parse(&argp, argc, argv, &options);
    return wait_for(&options);
}
