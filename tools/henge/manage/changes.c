/* changes.c - the commands that change the daemon's node or its membership, or send a message to
 * all members: join, leave, the four set- commands, broadcast, drain and activate. Each
 * row of the table describes one command's arguments and output. */
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <henge/config.h>
#include <henge/health.h>

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { WEIGHT_MAX = 100 };

/* Adds an argument of the command line to the request. ARGP_ERR_UNKNOWN: it has too many. */
typedef error_t take_function(json_t *request, char *argument, struct argp_state *state);

/* One or more addresses, separated by commas. */
static error_t take_addresses(json_t *request, char *text, struct argp_state *state) {
    json_t *addresses = json_object_get(request, "addresses");
    char *address;
    if (addresses == NULL) {
        addresses = json_array();
        json_put(request, "addresses", addresses);
    }
    while ((address = strsep(&text, ",")) != NULL) {
        /* Adds the default port. The daemon reports what is wrong with an address that has one. */
        struct henge_config parsed;
        char reason[HENGE_REASON_BYTES];
        henge_config_init(&parsed, HENGE_PRESET_LAN);
        if (henge_config_set(&parsed, "join", address, reason, sizeof(reason)) == HENGE_OK &&
            parsed.seeds_count == 1) {
            address = parsed.seeds[0];
        } else if (strchr(address, ':') == NULL) {
            argp_error(state, "invalid address \"%s\": expected HOST or HOST:PORT", address);
        }
        if (json_array_size(addresses) == HENGE_SEEDS_MAX) {
            argp_error(state, "too many addresses: the limit is %d", HENGE_SEEDS_MAX);
        }
        (void)json_array_append_new(addresses, json_string(address));
    }
    return 0;
}

/* KEY=VALUE, or KEY= to remove the pair. */
static error_t take_pair(json_t *request, char *key, struct argp_state *state) {
    char *equals = strchr(key, '=');
    if (equals == NULL || equals == key) {
        argp_error(state, "invalid metadata pair \"%s\": expected KEY=VALUE", key);
        return EINVAL;
    }
    *equals = '\0';
    if (json_object_get(request, "pairs") == NULL) {
        json_put(request, "pairs", json_object());
    }
    json_t *value = equals[1] != '\0' ? json_string(equals + 1) : json_null();
    if (value == NULL || json_object_set_new(json_object_get(request, "pairs"), key, value) != 0) {
        argp_error(state, "%s: not valid UTF-8", key);
    }
    return 0;
}

static error_t take_weight(json_t *request, char *argument, struct argp_state *state) {
    if (json_object_get(request, "weight") != NULL) {
        return ARGP_ERR_UNKNOWN;
    }
    const long weight = command_parse_number(state, "the weight", argument, 0, WEIGHT_MAX);
    json_put_u64(request, "weight", (uint64_t)weight);
    return 0;
}

static error_t take_health(json_t *request, char *argument, struct argp_state *state) {
    if (json_object_get(request, "health") != NULL) {
        return ARGP_ERR_UNKNOWN;
    }
    for (int health = HENGE_HEALTHY; health <= HENGE_FAILING; health++) {
        if (strcmp(argument, henge_health_text((enum henge_health)health)) == 0) {
            json_put_text(request, "health", argument);
            return 0;
        }
    }
    argp_error(state, "the health must be healthy, slow or failing, not \"%s\"", argument);
    return EINVAL;
}

static error_t take_serving(json_t *request, char *argument, struct argp_state *state) {
    if (json_object_get(request, "is_serving") != NULL) {
        return ARGP_ERR_UNKNOWN;
    }
    if (strcmp(argument, "yes") != 0 && strcmp(argument, "no") != 0) {
        argp_error(state, "the state must be yes or no, not \"%s\"", argument);
        return EINVAL;
    }
    json_put_bool(request, "is_serving", strcmp(argument, "yes") == 0);
    return 0;
}

static error_t take_text(json_t *request, char *argument, struct argp_state *state) {
    json_t *text = json_string(argument);
    if (json_object_get(request, "text") != NULL) {
        argp_error(state, "too many arguments; quote the text if it contains spaces");
    }
    if (text == NULL) {
        argp_error(state, "the text is not valid UTF-8");
    }
    json_put(request, "text", text);
    return 0;
}

static const struct change {
    const char *verb;
    take_function *take; /* NULL: no arguments */
    const char *arguments, *missing;
    bool has_timeout;
    const char *done; /* "n1 has left" */
    const char *doc;
} changes[] = {
    {"join", take_addresses, "HOST[:PORT]...", "missing address: henge join HOST:PORT", true,
     "has joined",
     "Joins a cluster through any of the given members, and blocks until the join "
     "completes or times out."},
    {"leave", NULL, NULL, NULL, true, "has left",
     "Leaves the cluster gracefully. The daemon keeps running, and can rejoin with "
     "'henge join'."},
    {"set-meta", take_pair, "KEY=VALUE...", "missing pair: henge set-meta KEY=VALUE", false,
     "has updated its metadata",
     "Sets metadata on this node. KEY= with no value removes the key. The keys role, "
     "region and zone set the member fields of the same name."},
    {"set-weight", take_weight, "N", "missing weight: henge set-weight N", false,
     "has updated its weight",
     "Sets this node's weight, from 0 to 100. A node of weight 2 owns twice as many "
     "keys as a node of weight 1, and a node of weight 0 owns none. With a data_dir, "
     "the weight persists across restarts until the configured weight changes."},
    {"set-health", take_health, "healthy|slow|failing",
     "missing state: henge set-health healthy, slow or failing", false, "has updated its health",
     "Advertises this node's health to all members, until it is set again or the "
     "daemon restarts. By default, a slow node sheds half of its keys and a failing "
     "node sheds all of them, unless too many members are unhealthy. The health.* "
     "settings control this policy. Under a managed topology, no keys move, but a failing "
     "member is marked down if others can take over."},
    {"set-serving", take_serving, "yes|no", "missing state: henge set-serving yes or no", false,
     "has updated its serving state",
     "Advertises whether this node accepts requests, until it is set again or the daemon "
     "restarts with the value of health.serving. Routes skip a node that is not serving, "
     "unless no live owner of the key is. No keys move. 'yes' does not override a watchdog "
     "that has stalled, or a health check that has failed or expired."},
    {"broadcast", take_text, "TEXT", "missing text: henge broadcast TEXT", false,
     "has sent the broadcast",
     "Sends a message of up to 512 bytes to all live members. henged logs the message, "
     "and applications that embed henge receive it through henge/messenger.h."},
    {"drain", NULL, NULL, NULL, false, "is draining",
     "Announces that this node is about to leave, by setting its ring state to "
     "\"draining\". The node keeps its keys until it leaves, and 'henge activate' "
     "cancels the drain. Under a managed topology, its ranges start to move immediately. With a data_dir, the state persists across restarts. The command returns immediately; 'henge wait --drained NAME' on another member blocks until the drain has finished."},
    {"activate", NULL, NULL, NULL, false, "is active",
     "Cancels a drain by setting this node's ring state back to \"active\"."},
};

struct change_input {
    const struct change *change;
    json_t *request;
    long timeout_s; /* 0: the daemon's default */
};

static error_t change_parse(int key, char *argument, struct argp_state *state) {
    struct change_input *input = state->input;
    const struct change *change = input->change;
    if (key == 't') {
        input->timeout_s = command_parse_seconds(state, "--timeout", argument, 60);
        return 0;
    }
    if (key == 'f') {
        json_put_bool(input->request, "force", true);
        return 0;
    }
    if (key == ARGP_KEY_ARG && change->take != NULL) {
        return change->take(input->request, argument, state);
    }
    if (key == ARGP_KEY_NO_ARGS && change->missing != NULL) {
        argp_error(state, "%s", change->missing);
    }
    return ARGP_ERR_UNKNOWN;
}

int verb_change(int argc, char **argv) {
    static const struct argp_option timeout[] = {
        {"timeout", 't', "SECONDS", 0, "Give up after this long (1 to 60; default 5)", 0}, {0}};
    static const struct argp_option force[] = {
        {"force", 'f', NULL, 0,
         "Drain a storage engine even if its keys are left with fewer owners than replicas", 0},
        {0}};
    const struct change *change = changes;
    while (strcmp(change->verb, argv[0]) != 0) {
        change++;
    }
    const bool is_drain = strcmp(change->verb, "drain") == 0;
    const struct argp argp = {.options = change->has_timeout ? timeout
                                         : is_drain          ? force
                                                             : NULL,
                              .parser = change_parse,
                              .args_doc = change->arguments,
                              .doc = change->doc,
                              .children = common_options_child};
    struct change_input input = {.change = change, .request = command_request(change->verb)};
    command_parse(&argp, argc, argv, &input);
    if (input.timeout_s > 0) {
        json_put_u64(input.request, "timeout_ms", (uint64_t)input.timeout_s * 1000);
    }
    return command_ask_for_change(input.request, change->done);
}
