/* evict.c - `henge evict`: removes members from the cluster. That needs --yes if this node may be
 * on the minority side of a partition, or if disks are missing. */
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <stdlib.h>
#include <string.h>

enum { OPTION_DEAD = 0x200 };

struct eviction {
    json_t *names; /* an object that serves as an ordered set */
    bool takes_dead, is_confirmed;
};

static error_t evict_parse(int key, char *argument, // NOLINT(readability-non-const-parameter)
                           struct argp_state *state) {
    struct eviction *eviction = state->input;
    switch (key) {
    case 'y':
        eviction->is_confirmed = true;
        return 0;
    case OPTION_DEAD:
        eviction->takes_dead = true;
        return 0;
    case ARGP_KEY_ARG:
        if (json_object_set_new(eviction->names, argument, json_true()) != 0) {
            argp_error(state, "the name is not valid UTF-8");
        }
        return 0;
    case ARGP_KEY_END:
        if (eviction->takes_dead == (json_object_size(eviction->names) > 0)) {
            argp_error(state, "%s",
                       eviction->takes_dead ? "give either names or --dead, not both"
                                            : "missing member: henge evict NAME");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static void add_dead(json_t *names, const json_t *members) {
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (strcmp(json_text(member, "status", ""), "DEAD") == 0) {
            json_put_bool(names, json_text(member, "name", ""), true);
        }
    }
}

/* Returns false if the daemon does not reply. */
static bool find_dead(json_t *names) {
    json_t *reply = command_ask(command_request("members"), COMMAND_ASK_MS);
    if (reply == NULL) {
        return false;
    }
    add_dead(names, json_object_get(reply, "members"));
    add_dead(names, json_object_get(reply, "former"));
    json_decref(reply);
    return true;
}

enum reach { REACH_UNKNOWN, REACH_MINORITY, REACH_MAJORITY };

/* A node needs several seconds to notice a partition, so this has it ask the members now. */
static enum reach take_roll_call(const char *name) {
    json_t *request = command_request("topology ok-to-stop");
    json_put(request, "members", json_pack("[s]", name));
    json_t *reply = stop_check_ask(request);
    const enum reach reach = reply == NULL ? REACH_UNKNOWN
                             : json_is_false(json_object_get(reply, "reaches_majority"))
                                 ? REACH_MINORITY
                                 : REACH_MAJORITY;
    json_decref(reply);
    json_decref(request);
    return reach;
}

static enum reach reach_of(const json_t *info) {
    json_t *conditions = health_conditions(info);
    /* A node that has just restarted knows that it lacks a majority before it raises an alarm. */
    const bool is_minority = json_is_false(json_object_get(info, "has_majority")) ||
                             json_find_named(conditions, "no_majority") != NULL ||
                             json_find_named(conditions, "isolated") != NULL ||
                             json_find_named(conditions, "holders_missing") != NULL;
    json_decref(conditions);
    if (is_minority) {
        return REACH_MINORITY;
    }
    /* Under a managed topology, an eviction moves no ranges. */
    const bool is_managed = json_number(info, "topology_epoch", 0) != 0;
    return is_managed ? REACH_MAJORITY : take_roll_call(json_text(info, "name", ""));
}

/* Evictions shorten the list of voters, so enough of them give a minority a majority while the
 * other side still has its own. They add up, so each one needs the flag, and not just the last.
 * There is no prompt, because a script that has a terminal would wait for the answer forever. */
static bool may_evict(const struct eviction *eviction) {
    if (eviction->is_confirmed) {
        return true;
    }
    json_t *info = command_ask(command_request("info"), COMMAND_ASK_MS);
    const enum reach reach = info != NULL ? reach_of(info) : REACH_UNKNOWN;
    if (reach == REACH_MINORITY) {
        (void)command_fail("no member was evicted, because %s cannot reach a majority. If the "
                           "network is partitioned, the others are still serving, and an eviction "
                           "could let both sides accept writes. Make sure that the members to "
                           "evict have stopped for good, and then add --yes",
                           json_text(info, "name", "this node"));
    }
    json_decref(info);
    return reach == REACH_MAJORITY;
}

static json_t *request_for(const char *name) {
    json_t *request = command_request("evict");
    json_put_text(request, "name", name);
    return request;
}

/* One failure does not stop the other evictions. */
static int evict_many(const struct eviction *eviction) {
    json_t *evicted = json_array(), *failed = json_array(), *unused;
    const char *name;
    bool is_managed = false;
    json_object_foreach(eviction->names, name, unused) {
        json_t *request = request_for(name);
        json_put_bool(request, "if_dead", eviction->takes_dead);
        json_t *reply = command_ask(request, COMMAND_CHANGE_MS);
        json_append_text(reply != NULL ? evicted : failed, name);
        is_managed |= json_number(reply, "epoch", 0) != 0;
        if (reply != NULL && !common_options.as_json) {
            printf("%s has evicted %s\n", json_text(reply, "name", "?"), name);
        }
        json_decref(reply);
    }
    bool has_failed = json_array_size(failed) > 0;
    json_t *document = json_pack("{soso}", "evicted", evicted, "failed", failed);
    if (common_options.as_json) {
        has_failed |= command_print_json(document) != COMMAND_OK;
    } else if (json_object_size(eviction->names) == 0) {
        puts("no member is dead");
    } else if (is_managed) {
        puts("managed topology: evictions move no ranges; 'henge topology out NAME' does");
    }
    json_decref(document);
    return has_failed ? COMMAND_FAILURE : COMMAND_OK;
}

static int evict(const struct eviction *eviction) {
    if ((eviction->takes_dead && !find_dead(eviction->names)) || !may_evict(eviction)) {
        return COMMAND_FAILURE;
    }
    if (eviction->takes_dead || json_object_size(eviction->names) > 1) {
        return evict_many(eviction);
    }
    const char *name = json_object_iter_key(json_object_iter(eviction->names));
    char done[128];
    snprintf(done, sizeof(done), "has evicted %.63s", name);
    return command_ask_for_change(request_for(name), done);
}

int verb_evict(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"dead", OPTION_DEAD, NULL, 0, "Evict every member that 'henge members' reports as dead",
         0},
        {"yes", 'y', NULL, 0, "Evict even without a majority", 0},
        {0}};
    static const struct argp argp = {
        .options = list,
        .parser = evict_parse,
        .args_doc = "[NAME...]",
        .doc =
            "Removes other members, dead or alive, from the cluster.\v"
            "If a member is alive, its daemon keeps running outside the cluster until "
            "'henge join' is run there, or rejoins automatically if rejoin_after_eviction is "
            "set. If this node cannot reach a majority, the members may only be partitioned, so "
            "the command needs --yes. "
            "If one eviction fails, the others are still made, and the exit code is 1. "
            "Under a managed topology, a member keeps its ranges: use 'henge topology out' or 'henge topology replace'.",
        .children = common_options_child};
    struct eviction eviction = {.names = json_object()};
    command_parse(&argp, argc, argv, &eviction);
    const int code = evict(&eviction);
    json_decref(eviction.names);
    return code;
}
