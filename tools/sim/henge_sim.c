/* tools/sim/henge_sim.c - the program henge-sim, called as `henge sim`: options, and what to do. */
#include "tools/sim/command.h"
#include "tools/sim/catalog.h"
#include "tools/sim/history/cluster/cluster.h"
#include <argp.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    OPTION_PROFILE = 256,
    OPTION_SCENARIO,
    OPTION_SWARM,
    OPTION_JSON,
    OPTION_TIMELINE,
    OPTION_SET,
    OPTION_VAR,
    OPTION_SEEDS,
    OPTION_LIST,
    OPTION_ACTIONS,
    OPTION_SETTLE,
    OPTION_SHRINK,
    OPTION_NO_CHECKS,
    OPTION_HISTORY,
    OPTION_STORE,
    OPTION_QUORUM,
    OPTION_LOGS
};

static const struct argp_option options[] = {
    {"nodes", 'n', "N", 0, "Number of nodes, 1..16384 (default: the scenario's, or 5)", 0},
    {"seed", 's', "S", 0, "Random seed (default 1)", 0},
    {"duration", 'd', "TIME", 0,
     "Virtual time to simulate, such as 60, 90s, 5m or 48h (default: "
     "the scenario's, or 60)",
     0},
    {"profile", OPTION_PROFILE, "NAME", 0, "Protocol profile: henge, lifeguard or classic", 0},
    {"scenario", OPTION_SCENARIO, "NAME|FILE", 0, "Scenario to run; --list shows the built-in ones",
     0},
    {"swarm", OPTION_SWARM, NULL, 0,
     "Generate the cluster size, network and faults from the seed, then heal all faults and "
     "require convergence",
     0},
    {"history", OPTION_HISTORY, NULL, 0,
     "Generate hours or days of maintenance and faults from the seed, and require that the cluster "
     "ends up healthy",
     0},
    {"store", OPTION_STORE, NULL, 0,
     "With --history, store data on the members, and require that an operator who obeys ok-to-stop "
     "loses no write and no quorum",
     0},
    {"quorum", OPTION_QUORUM, "all|some|none", 0,
     "With --store, add deletes and overlapping faults, and declare the store's quorum to the "
     "transfers on these members",
     0},
    {"logs", OPTION_LOGS, NULL, 0, "With --history, also print the nodes' logs", 0},
    {"settle", OPTION_SETTLE, NULL, 0,
     "After the scenario, heal all faults and require timely "
     "convergence",
     0},
    {"seeds", OPTION_SEEDS, "K", 0, "Run K times, with seeds S, S + 1, ...", 0},
    {"set", OPTION_SET, "KEY=VALUE", 0, "Apply a setting to every node, as in henged's config file",
     0},
    {"var", OPTION_VAR, "NAME=VALUE", 0, "Set a scenario variable", 0},
    {"shrink", OPTION_SHRINK, "SECONDS", 0,
     "Time to spend shrinking a failing run (default 20; 0 disables shrinking)", 0},
    {"no-checks", OPTION_NO_CHECKS, NULL, 0, "Measure only; do not check invariants", 0},
    {"json", OPTION_JSON, NULL, 0, "Print one JSON object per run", 0},
    {"timeline", OPTION_TIMELINE, "FILE.svg", 0,
     "Write a timeline of the run as SVG, or as text to standard "
     "output if FILE is -",
     0},
    {"list", OPTION_LIST, NULL, 0, "List the built-in scenarios", 0},
    {"actions", OPTION_ACTIONS, NULL, 0,
     "Print the scenario as individual actions, with random choices resolved, instead of running "
     "it",
     0},
    {0},
};

static const char doc[] =
    "Runs complete henge nodes in a deterministic simulation with virtual time, and checks the "
    "protocol's invariants. The same seed always produces the same run.\v"
    "Examples:\n"
    "  henge sim --nodes 100 --seed 7 --duration 60\n"
    "  henge sim --scenario ten-crashes --nodes 1000 --profile lifeguard\n"
    "  henge sim --scenario my.sim --var C=8 --json\n"
    "  henge sim --swarm --seeds 200\n"
    "  henge sim --history --seeds 100\n"
    "  henge sim --scenario flip-flop --nodes 60 --timeline flip.svg\n\n"
    "Exit codes: 0 no violation; 1 a violation (the output starts with the seed and a command "
    "that replays it); 2 invalid usage, invalid scenario or out of memory; 130 or 143 interrupted "
    "by SIGINT or SIGTERM, after printing partial results.";

static uint64_t parse_number(struct argp_state *state, const char *what, const char *text,
                             uint64_t min, uint64_t max) {
    char *end;
    errno = 0;
    unsigned long long number = strtoull(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || *text == '-' || number < min || number > max) {
        argp_error(state, "%s must be %" PRIu64 "..%" PRIu64 ", not \"%s\"", what, min, max, text);
    }
    return number;
}

static void add_pair(struct argp_state *state, struct command *command, const char *argument,
                     bool is_variable) {
    const char *equals = strchr(argument, '=');
    if (equals == NULL || equals == argument) {
        argp_error(state, "\"%s\" is not NAME=VALUE", argument);
        return;
    }
    if (command->pairs_count == COMMAND_PAIRS_MAX) {
        argp_error(state, "more than %d --set and --var options", COMMAND_PAIRS_MAX);
        return;
    }
    struct command_pair *pair = &command->pairs[command->pairs_count++];
    pair->is_variable = is_variable;
    pair->text = argument;
    pair->name_bytes = (size_t)(equals - argument);
}

static void list_scenarios(void) {
    for (const struct catalog_entry *entry = catalog; entry->name != NULL; entry++) {
        const char *text = entry->text;
        size_t bytes = strcspn(text, "\n");
        printf("%-22s %.*s\n", entry->name, text[0] == '#' ? (int)(bytes - 2) : 0, text + 2);
    }
}

static void parse_duration(struct argp_state *state, struct command *command,
                           const char *argument) {
    struct scenario words = {0};
    if (!scenario_time(&words, argument, &command->duration_ns) || command->duration_ns == 0) {
        argp_error(state, "duration: %s", words.reason);
    }
}

static enum declarers parse_declarers(struct argp_state *state, const char *argument) {
    for (enum declarers declarers = DECLARERS_NONE; declarers <= DECLARERS_ALL; declarers++) {
        if (strcmp(argument, declarers_name(declarers)) == 0) {
            return declarers;
        }
    }
    argp_error(state, "--quorum must be all, some or none, not \"%s\"", argument);
    return NO_QUORUM_STORE;
}

static bool parse_flag(struct command *command, int key) {
    switch (key) {
    case OPTION_SWARM:
        return command->is_swarm = true;
    case OPTION_HISTORY:
        return command->is_history = true;
    case OPTION_STORE:
        return command->has_store = true;
    case OPTION_LOGS:
        return command->has_logs = true;
    case OPTION_SETTLE:
        return command->is_settling = true;
    case OPTION_NO_CHECKS:
        return command->is_unchecked = true;
    case OPTION_JSON:
        return command->is_json = true;
    case OPTION_ACTIONS:
        return command->is_showing = true;
    default:
        return false;
    }
}

static void check_history_options(struct argp_state *state, const struct command *command) {
    bool has_variables = false;
    for (size_t i = 0; i < command->pairs_count; i++) {
        has_variables |= command->pairs[i].is_variable;
    }
    if (command->is_swarm || command->is_settling || command->is_unchecked || command->is_showing ||
        command->timeline != NULL || (command->fixed & SCENARIO_FIXED_PROFILE) || has_variables) {
        argp_error(state, "--history cannot be combined with --swarm, --settle, --no-checks, "
                          "--actions, --timeline, --profile or --var");
    }
    if (command->scenario != NULL && (command->nodes != 0 || command->duration_ns != 0)) {
        argp_error(state, "a named history cannot be combined with --nodes or --duration");
    }
    if (command->nodes == 1 || command->nodes > CLUSTER_MEMBERS_MAX) {
        argp_error(state, "a history has 2..%d nodes, not %" PRIu32, CLUSTER_MEMBERS_MAX,
                   command->nodes);
    }
    if (command->has_store && command->nodes == 2) {
        argp_error(state, "--store keeps three replicas, so it needs at least 3 nodes");
    }
    if (command->has_logs && command->is_json) {
        argp_error(state, "--json and --logs cannot both write to standard output");
    }
}

static void check_options(struct argp_state *state, const struct command *command) {
    if (command->is_history) {
        check_history_options(state, command);
    } else if (command->has_logs || command->has_store) {
        argp_error(state, "%s requires --history", command->has_logs ? "--logs" : "--store");
    }
    if (command->declarers != NO_QUORUM_STORE && !command->has_store) {
        argp_error(state, "--quorum requires --history --store");
    }
    if (command->is_swarm && command->scenario != NULL) {
        argp_error(state, "--swarm generates its own scenario and cannot be combined with "
                          "--scenario");
    }
    if (command->timeline != NULL && command->seeds > 1) {
        argp_error(state, "--timeline shows a single run and cannot be combined with --seeds");
    }
    if (command->timeline != NULL && command->is_showing) {
        argp_error(state, "--actions does not run the scenario and cannot be combined with "
                          "--timeline");
    }
    if (command->timeline != NULL && command->is_json && strcmp(command->timeline, "-") == 0) {
        argp_error(state, "--json and --timeline - cannot both write to standard output");
    }
}

static error_t parse(int key, char *argument, struct argp_state *state) {
    struct command *command = state->input;
    if (parse_flag(command, key)) {
        return 0;
    }
    switch (key) {
    case 'n':
        command->nodes = (uint32_t)parse_number(state, "nodes", argument, 1, SIM_HOSTS_MAX);
        command->fixed |= SCENARIO_FIXED_NODES;
        return 0;
    case 's':
        command->seed = parse_number(state, "seed", argument, 0, INT64_MAX);
        command->fixed |= SCENARIO_FIXED_SEED;
        return 0;
    case 'd':
        parse_duration(state, command, argument);
        command->fixed |= SCENARIO_FIXED_DURATION;
        return 0;
    case OPTION_PROFILE:
        command->profile = profile_of_name(argument);
        if (command->profile == NULL) {
            argp_error(state, "the profile must be henge, lifeguard or classic, not \"%s\"",
                       argument);
        }
        command->fixed |= SCENARIO_FIXED_PROFILE;
        return 0;
    case OPTION_SCENARIO:
        command->scenario = argument;
        return 0;
    case OPTION_QUORUM:
        command->declarers = parse_declarers(state, argument);
        return 0;
    case OPTION_SEEDS:
        command->fixed |= SCENARIO_FIXED_SEED;
        command->seeds = parse_number(state, "seeds", argument, 1, COMMAND_SEEDS_MAX);
        return 0;
    case OPTION_SET:
    case OPTION_VAR:
        add_pair(state, command, argument, key == OPTION_VAR);
        return 0;
    case OPTION_SHRINK:
        command->shrink_ms = parse_number(state, "shrink", argument, 0, 86400) * 1000;
        return 0;
    case OPTION_TIMELINE:
        command->timeline = argument;
        return 0;
    case OPTION_LIST:
        list_scenarios();
        exit(fflush(stdout) == 0 && !ferror(stdout) ? 0 : SIM_EXIT_ERROR);
    case ARGP_KEY_ARG:
        argp_error(state, "unexpected argument \"%s\"", argument);
        return EINVAL;
    case ARGP_KEY_END:
        check_options(state, command);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

int main(int argc, char **argv) {
    struct command command = {.seed = 1, .seeds = 1, .profile = &profile_henge, .shrink_ms = 20000};
    static const struct argp argp = {.options = options, .parser = parse, .doc = doc};
    argp_program_version = "henge-sim " HENGE_VERSION;
    argp_err_exit_status = SIM_EXIT_ERROR;
    error_t error = argp_parse(&argp, argc, argv, 0, NULL, &command);
    if (error != 0) {
        return SIM_EXIT_ERROR;
    }
    int flags = fcntl(STDOUT_FILENO, F_GETFL);
    if (flags == -1 || (flags & O_ACCMODE) == O_RDONLY) {
        fputs("henge-sim: cannot write to standard output\n", stderr);
        return SIM_EXIT_ERROR;
    }
    int code = command.is_history ? command_run_histories(&command) : command_run(&command);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fprintf(stderr, "henge-sim: cannot write the output: %s\n", strerror(errno));
        return SIM_EXIT_ERROR;
    }
    return code;
}
