/* topology.c - `henge topology`: inspects and changes a managed topology. It defines the layer's
 * command_hooks. tools/henge/topology/topology_show.c has the output. */
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"
#include "replication/tools/henge/commands.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/hooks.h"
#include "tools/henge/cli/show.h"

#include <errno.h>
#include <henge/topology.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { WATCH_MS = 1000, TIMEOUT_S = 10, TIMEOUT_MAX_S = 60, ANSWER_MS = 90000, WEIGHT_MAX = 100 };

/* ---- show and history ---- */

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t show_parse(int key, char *argument, struct argp_state *state) {
    (void)argument;
    if (key != 'w') {
        return ARGP_ERR_UNKNOWN;
    }
    *(bool *)state->input = true;
    return 0;
}

static int show_watch(void) {
    struct winsize size;
    json_t *reply;
    while ((reply = command_ask(command_request("topology"), COMMAND_ASK_MS)) != NULL) {
        if (!common_options.as_json && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 &&
            size.ws_row > 0) {
            fputs("\033[?7l\033[H\033[J", stdout); /* clear the screen, and do not wrap lines */
            show_topology_screen(reply, size.ws_row, stdout);
            fputs("\033[?7h", stdout);
        } else if (command_show(reply, show_topology) == COMMAND_OK && !common_options.as_json) {
            fputc('\n', stdout);
        }
        json_decref(reply);
        if (fflush(stdout) != 0 || ferror(stdout) != 0) {
            return command_fail_output();
        }
        sleep_ms(WATCH_MS);
    }
    return COMMAND_FAILURE;
}

static int topology_show(int argc, char **argv) {
    static const struct argp_option options[] = {
        {"watch", 'w', NULL, 0, "Refresh every second until interrupted", 0}, {0}};
    static const struct argp argp = {
        .options = options,
        .parser = show_parse,
        .doc = "Shows the epoch, the health of the topology store, the change in progress, and "
               "each member's status, weight and transfer progress.",
        .children = common_options_child};
    bool is_watching = false;
    command_parse(&argp, argc, argv, &is_watching);
    return is_watching
               ? show_watch()
               : command_ask_and_show(command_request("topology"), COMMAND_ASK_MS, show_topology);
}

static int topology_history(int argc, char **argv) {
    static const struct argp argp = {
        .doc = "Lists the last 64 epochs, with the member that proposed each and what changed.",
        .children = common_options_child};
    command_parse(&argp, argc, argv, NULL);
    return command_ask_and_show(command_request("topology history"), COMMAND_ASK_MS,
                                show_topology_history);
}

/* ---- changes ---- */

enum arguments { NOTHING = 0, NAMES, OLD_AND_NEW, NAME_AND_WEIGHT };

static const char *const argument_texts[] = {
    [NAMES] = "NAME...", [OLD_AND_NEW] = "OLD NEW", [NAME_AND_WEIGHT] = "NAME N"};

static const struct change {
    const char *kind;
    enum arguments arguments;
    const char *doc;
} changes[] = {
    {"init", NOTHING,
     "Converts the cluster to a managed topology, with the current ring as the first epoch. No "
     "data moves, unless this daemon has topology.placement = partitions, which also starts 'henge topology partition'. Every member that owns keys must be alive and have topology.store set. This "
     "cannot be undone.\vIt is never safe in a boot script, even with --if-not-exists: members that "
     "have lost their disks and their topology store would form a second, empty cluster.\n\n" COMMAND_EXISTS_DOC},
    {"partition", NOTHING,
     "Converts the placement from a ring to partitions, while the cluster keeps serving. Most of "
     "the data moves, and members store both their old and their new ranges meanwhile; --dry-run shows how "
     "much. The change can be aborted, but not undone once it has completed."},
    {"rebalance", NOTHING,
     "Evens out the partitions over the zones and members, while the cluster keeps serving. Use it "
     "when 'henge status' recommends it. The moves start once every owner is up and no hold is "
     "set; --dry-run shows how much data moves. It is refused if a member lacks the disk space. "
     "'henge topology abort' stops it, and moves nothing back."},
    {"hold", NOTHING,
     "Stops members that are down from being taken out automatically, until 'henge topology "
     "release'. Use it for maintenance longer than topology.out_after_s. Failover continues."},
    {"pause", NOTHING,
     "Sets a hold, and also pauses a change of partitions that is in progress, so that a backup "
     "can be taken. No data is re-replicated until 'henge topology release'. Failover continues."},
    {"release", NOTHING,
     "Ends a hold or a pause. Members that have been down for topology.out_after_s are then taken out."},
    {"drain", NAMES,
     "Moves the ranges of running members to the others, after any change in progress. They stay "
     "out until 'henge topology in'."},
    {"weight", NAME_AND_WEIGHT,
     "Sets a member's weight, and moves ranges accordingly. Unlike 'henge set-weight', this "
     "need not be run on that member."},
    {"out", NAMES,
     "Re-replicates the ranges of members on the others, without waiting for "
     "topology.out_after_s. This preempts a change that has stalled. They stay out until 'henge "
     "topology in'."},
    {"in", NAMES, "Gives ranges to running members that were drained or taken out."},
    {"replace", OLD_AND_NEW,
     "Gives the tokens of OLD to NEW, which must be in the same zone, so that data moves only to "
     "NEW. Run this before starting NEW, which otherwise joins with its own tokens."},
    {"abort", NOTHING,
     "Cancels the change in progress. Partitions that have already moved are moved back, and the command "
     "succeeds as soon as no quorum depends on the joiners. If it times out, keep each joiner running until "
     "'henge wait --drained' succeeds for it."},
    {"lost", NAMES,
     "Declares that members or their disks are gone for good, so that transfers stop waiting for "
     "them, and takes out those that are down. This is needed only if a range has lost a majority "
     "of its owners. Acknowledged writes that no other member has are lost; --dry-run shows how many keys are at risk. Stop the members "
     "first: if they are only partitioned, a key can have two primaries. Asks for confirmation "
     "on a terminal."},
    {"recover", NOTHING,
     "Rewrites a topology store that was wiped or restored from a backup, using the newest record among the "
     "members and an epoch far ahead. Every member must answer or be named with --lost. This is also the way out when most members are gone for good. "
     "Stop them first: if they are only partitioned, a key can have two primaries. It is "
     "refused if this member's topology store is outdated but another coordinator's is current."},
};

#define LOST_QUESTION "Declare them lost?"

struct change_input {
    const struct change *change;
    json_t *request, *changes;
    char text[256]; /* "replace n2 n6", for the reply */
    bool is_dry_run, is_confirmed, declares_lost, may_exist;
};

static void text_append(struct change_input *input, const char *word) {
    const size_t used = strlen(input->text);
    snprintf(input->text + used, sizeof(input->text) - used, "%s%s", used > 0 ? " " : "", word);
}

static void change_append(struct change_input *input, const char *kind, const char *name,
                          struct argp_state *state) {
    json_t *change = json_object();
    if (json_array_size(input->changes) == CONTROL_CHANGES_MAX) {
        argp_error(state, "too many members: the limit is %d", CONTROL_CHANGES_MAX);
    }
    input->declares_lost |= strcmp(kind, "lost") == 0;
    json_put_text(change, "kind", kind);
    if (name != NULL) {
        json_put_text(change, "name", name);
    }
    (void)json_array_append_new(input->changes, change);
}

static error_t argument_take(struct change_input *input, const char *argument,
                             struct argp_state *state) {
    const enum arguments arguments = input->change->arguments;
    json_t *first = json_array_get(input->changes, 0);
    if (arguments == NOTHING || (arguments != NAMES && state->arg_num >= 2)) {
        return ARGP_ERR_UNKNOWN;
    }
    if (arguments == NAMES || first == NULL) {
        change_append(input, input->change->kind, argument, state);
    } else if (arguments == OLD_AND_NEW) {
        json_put_text(first, "new_name", argument);
    } else {
        json_put_u64(first, "weight",
                     (uint64_t)command_parse_number(state, "the weight", argument, 0, WEIGHT_MAX));
    }
    text_append(input, argument);
    return 0;
}

static error_t change_parse(int key, char *argument, struct argp_state *state) {
    struct change_input *input = state->input;
    const enum arguments arguments = input->change->arguments;
    switch (key) {
    case 'n':
        input->is_dry_run = true;
        return 0;
    case 'i':
        input->may_exist = true;
        return 0;
    case 'y':
        input->is_confirmed = true;
        return 0;
    case 'e':
        json_put_u64(input->request, "if_epoch",
                     (uint64_t)command_parse_number(state, "--if-epoch", argument, 1, LONG_MAX));
        return 0;
    case 't':
        json_put_u64(input->request, "timeout_ms",
                     (uint64_t)command_parse_seconds(state, "--timeout", argument, TIMEOUT_MAX_S) *
                         1000);
        return 0;
    case 'l':
        change_append(input, "lost", argument, state);
        text_append(input, "--lost");
        text_append(input, argument);
        return 0;
    case 'E':
        change_append(input, "lost", HENGE_EMPTY_MEMBERS, state);
        text_append(input, "--empty");
        return 0;
    case ARGP_KEY_ARG:
        return argument_take(input, argument, state);
    case ARGP_KEY_END:
        if (json_array_size(input->changes) == 0 || (arguments > NAMES && state->arg_num < 2)) {
            argp_error(state, "missing argument: henge topology %s %s", input->change->kind,
                       argument_texts[arguments]);
            return EINVAL;
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* A plan that fails does not stop the change, since only the store can decide, so this may return
 * NULL. The caller owns the result. */
static json_t *plan_ask(const struct change_input *input) {
    json_t *request = json_copy(input->request);
    json_put_text(request, "verb", "topology plan");
    json_t *reply = command_ask(request, COMMAND_ASK_MS);
    json_t *plan = json_object_get(reply, "plan");
    plan = json_object_get(plan, "may_lose_writes") != NULL ? json_incref(plan) : NULL;
    json_decref(reply);
    return plan;
}

static bool has_grown(const json_t *before, const json_t *after, const char *key) {
    return json_fraction(after, key, 0) > json_fraction(before, key, 0);
}

/* More disks may be lost while the question is open, and the answer does not cover those. */
static bool loss_confirm(const struct change_input *input) {
    json_t *shown = plan_ask(input);
    if (shown != NULL) {
        fputs("henge: this ", stderr);
        show_topology_loss(shown, stderr);
    }
    bool is_confirmed = command_confirm(LOST_QUESTION);
    json_t *current = is_confirmed && shown != NULL ? plan_ask(input) : NULL;
    if (has_grown(shown, current, "may_lose_writes") ||
        has_grown(shown, current, "loses_all_data")) {
        fputs("henge: the topology has changed, and this now ", stderr);
        show_topology_loss(current, stderr);
        is_confirmed = false;
    }
    json_decref(shown);
    json_decref(current);
    return is_confirmed;
}

/* Only the operator can distinguish a member that is gone from one that is partitioned. */
static bool may_declare_lost(const struct change_input *input) {
    fputs("henge: warning: members that are declared lost must have been stopped for good, or have "
          "lost their disks. If they are only partitioned, they keep acknowledging writes, which "
          "will be lost.\n",
          stderr);
    return input->is_confirmed ||
           (isatty(STDIN_FILENO) ? loss_confirm(input) : command_confirm(LOST_QUESTION));
}

static void change_read(int argc, char **argv, struct change_input *input) {
    static const struct argp_option lost = {
        "lost", 'l', "NAME", 0, "A member that is gone for good; may be repeated", 0};
    static const struct argp_option empty = {
        "empty", 'E', NULL, 0, "Every member that has an empty disk", 0};
    static const struct argp_option yes = {"yes", 'y', NULL, 0, "Do not ask for confirmation", 0};
    static const struct argp_option if_not_exists = {
        "if-not-exists", 'i', NULL, 0, "Succeed if the topology already exists", 0};
    const struct change *change = input->change;
    const bool is_init = strcmp(change->kind, "init") == 0;
    const bool is_lost = strcmp(change->kind, "lost") == 0;
    const bool may_lose = is_lost || strcmp(change->kind, "recover") == 0;
    const struct argp_option options[] = {
        is_lost ? empty : lost,
        is_init ? if_not_exists : yes,
        {"dry-run", 'n', NULL, 0, "Only check the change, and show how much data would move", 0},
        {"if-epoch", 'e', "N", 0, "Fail unless the current epoch is N", 0},
        {"timeout", 't', "SECONDS", 0, "Give up after this long (1 to 60; default 10)", 0},
        {0}};
    const struct argp argp = {.options = options + (may_lose  ? 0
                                                    : is_init ? 1
                                                              : 2),
                              .parser = change_parse,
                              .args_doc = argument_texts[change->arguments],
                              .doc = change->doc,
                              .children = common_options_child};
    command_parse(&argp, argc, argv, input);
}

static int topology_change(int argc, char **argv) {
    const char *kind = argv[0] + strlen(command_hooks.topology.group);
    const struct change *change = changes;
    while (strcmp(change->kind, kind) != 0) {
        change++;
    }
    struct change_input input = {
        .change = change, .request = json_object(), .changes = json_array()};
    json_put(input.request, "changes", input.changes);
    json_put_u64(input.request, "timeout_ms", (uint64_t)TIMEOUT_S * 1000);
    text_append(&input, change->kind);
    if (change->arguments == NOTHING) {
        (void)json_array_append_new(input.changes, json_pack("{ss}", "kind", change->kind));
    }
    change_read(argc, argv, &input);
    if (input.declares_lost && !input.is_dry_run && !may_declare_lost(&input)) {
        json_decref(input.request);
        return command_fail("canceled: nothing was changed");
    }
    json_put_text(input.request, "verb", input.is_dry_run ? "topology plan" : "topology change");
    int code = COMMAND_FAILURE;
    json_t *reply = strcmp(kind, "init") == 0
                        ? command_ask_to_create(input.request, ANSWER_MS, input.may_exist, &code)
                        : command_ask(input.request, ANSWER_MS);
    if (reply == NULL) {
        return code;
    }
    json_put_text(reply, "request", input.text);
    json_put_bool(reply, "dry_run", input.is_dry_run);
    json_put_bool(reply, "declares_lost", input.declares_lost);
    code = command_show(reply, show_topology_change);
    json_decref(reply);
    return code;
}

static const struct verb verbs[] = {
    {"show", "[--watch]", "show the epoch, the members and any change in progress", topology_show},
    {"history", "", "list the recent epochs", topology_history},
    VERB_OK_TO_STOP,
    {"init", "", "convert the cluster to a managed topology", topology_change},
    {"partition", "", "convert the placement from a ring to partitions", topology_change},
    {"rebalance", "", "even out the partitions over the zones and members", topology_change},
    {"hold", "", "stop taking down members out automatically", topology_change},
    {"pause", "", "hold, and pause a change of partitions for a backup", topology_change},
    {"release", "", "end a hold or a pause", topology_change},
    {"drain", "NAME...", "move the ranges of running members to the others", topology_change},
    {"weight", "NAME N", "change a member's share of the ring", topology_change},
    {"out", "NAME...", "re-replicate the ranges of failed members now", topology_change},
    {"in", "NAME...", "bring back members that were drained or taken out", topology_change},
    {"replace", "OLD NEW", "give a failed member's ranges to a new member", topology_change},
    {"abort", "", "cancel the change in progress", topology_change},
    {"lost", "NAME...", "abandon the data of members that failed permanently", topology_change},
    {"recover", "", "rewrite a wiped or restored topology store", topology_change},
    {"export", "FILE", "save the record, before backing up all members", verb_topology_export},
    {"import", "FILE DIR...", "prepare restored data directories", verb_topology_import},
};

const struct command_hooks command_hooks = {
    .load = verb_load,
    .topology = {
        .group = "topology ",
        .introduction =
            "Usage: henge topology COMMAND [OPTIONS]\n\n"
            "Inspects and changes a managed topology: one agreed ring, and one primary\n"
            "per key.\n\n",
        .notes = "\nshow, history, ok-to-stop and --dry-run work on any daemon. Changes need a\n"
                 "daemon whose topology.store is a URL. They return once the change is recorded,\n"
                 "and its data then moves in the background.\n",
        .verbs = verbs,
        .count = sizeof(verbs) / sizeof(verbs[0])}};
