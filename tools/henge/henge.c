/* henge.c - the table of all commands, and what stands before the command on the command line. */
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/hooks.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

static verb_function verb_completion;

static int load_run(int argc, char **argv) {
    return command_hooks.load(argc, argv);
}

static int topology_run(int argc, char **argv) {
    return verb_table_run_group(&command_hooks.topology, argc, argv);
}

/* A summary may have 52 characters. Beyond that, argp wraps the line in --help. */
static const struct verb verbs[] = {
    {"status", "", "summarize the cluster and its active problems", verb_status},
    {"members", "[--watch]", "list current and former members", verb_members},
    {"top", "", "full-screen member list, sorted and filtered", verb_top},
    {"load", "[--all]", "show capacity, throughput, latency and hot keys", load_run},
    {"check", "", "one-line health check for monitoring systems", verb_check},
    {"wait", "CONDITION", "block until a condition holds", verb_wait},
    {"explain", "MEMBER", "explain a member's state, or a key's placement", verb_explain},
    {"events", "[--follow]", "show recent membership and ring events", verb_events},
    {"info", "", "show this node's state and counters", verb_info},
    {"lookup", "KEY [-n R]", "show the owners of a key", verb_lookup},
    {"ring", "[COMMAND]", "show each member's share; plan or install a ring", verb_ring},

    {"join", "ADDRESS...", "join a cluster through any of its members", verb_change},
    {"init", "", "initialize a new store, once, on any one member", verb_init},
    {"leave", "", "leave the cluster without stopping the daemon", verb_change},
    {"drain", "", "announce that this node is about to leave", verb_change},
    {"activate", "", "cancel a drain", verb_change},
    {"evict", "NAME...", "remove other members from the cluster", verb_evict},
    {"give-up", "NAME...", "give up the lost disks of members of a store", verb_give_up},
    {"set-meta", "KEY=VALUE...", "set or remove this node's metadata", verb_change},
    {"set-weight", "N", "change this node's share of the ring", verb_change},
    {"set-health", "STATE", "report this node as healthy, slow or failing", verb_change},
    {"set-serving", "yes|no", "make routes use or skip this node", verb_change},
    {"report-check", "pass|fail", "report the result of a health check", verb_report_check},
    {"broadcast", "TEXT", "send a short message to all members", verb_change},
    {"topology", "COMMAND", "inspect or change a managed topology", topology_run},

    {"config", "", "show the effective settings and their sources", verb_config},
    {"reload", "", "reload the daemon's settings", verb_reload},
    {"keygen", "[FILE]", "generate a cluster key file", verb_keygen},
    {"keys", "COMMAND", "rotate the cluster key without downtime", verb_keys},
    {"http", "[PORT]", "serve the status page, metrics and health checks", verb_http},
    {"completion", "SHELL", "print a completion script for bash, zsh or fish", verb_completion},

    {"cluster", "COMMAND", "run a local test cluster of real daemons", verb_cluster},
    {"sim", "[OPTIONS]", "simulate a cluster under injected faults", verb_sim},
    {"bench", "NAME", "run a benchmark on this machine", verb_bench},
};
static const struct verb_section sections[] = {{"status", "Inspection commands"},
                                               {"join", "Membership commands"},
                                               {"config", "Configuration commands"},
                                               {"cluster", "Testing commands"},
                                               {NULL, NULL}};
static const struct verb_table table = {
    .group = "",
    .verbs = verbs,
    .count = sizeof(verbs) / sizeof(verbs[0]),
    .sections = sections,
    .groups = {&cluster_verbs, &bench_verbs, &keys_verbs, &command_hooks.topology}};

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t completion_parse(int key, char *argument, struct argp_state *state) {
    const char **shell = state->input;
    if (key != ARGP_KEY_ARG || *shell != NULL) {
        return ARGP_ERR_UNKNOWN;
    }
    *shell = argument;
    return 0;
}

static int verb_completion(int argc, char **argv) {
    static const struct argp argp = {
        .parser = completion_parse,
        .args_doc = "SHELL",
        .doc = "Prints a script that completes commands and options in bash, zsh or fish.\v"
               "To enable completion, add the matching line to your shell's startup file (in "
               "zsh, after compinit):\n\n"
               "  source <(henge completion bash)\n"
               "  source <(henge completion zsh)\n"
               "  henge completion fish | source",
        .children = common_options_child};
    const char *shell = NULL;
    command_parse(&argp, argc, argv, &shell);
    if (shell != NULL && completion_print(&table, shell, stdout)) {
        return COMMAND_OK;
    }
    (void)command_fail("missing or unsupported shell; specify bash, zsh or fish");
    return COMMAND_USAGE;
}

/* Stops at the first argument, which is the command: the rest of the line is for its own parser.
 * argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t front_parse(int key, char *argument, struct argp_state *state) {
    int *verb_index = state->input;
    (void)argument;
    if (key != ARGP_KEY_ARG) {
        return ARGP_ERR_UNKNOWN;
    }
    *verb_index = state->next - 1;
    state->next = state->argc;
    return 0;
}

/* Adds the list of commands to --help. */
static char *help_filter(int key, const char *text, void *input) {
    (void)input;
    if (key != ARGP_KEY_HELP_POST_DOC) {
        return (char *)(uintptr_t)text;
    }
    char *list = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&list, &bytes);
    if (out == NULL) {
        return NULL;
    }
    verb_table_print(&table, out);
    fputs("\nRun 'henge help COMMAND' for details, or see henge(1).\n"
          "Exit codes: 0 success, 1 failure, 2 usage error.",
          out);
    fclose(out);
    return list;
}

static const struct argp front_argp = {.parser = front_parse,
                                       .args_doc = "COMMAND [ARGUMENTS]",
                                       .doc = "Queries and controls a henge daemon.\v",
                                       .children = common_options_child,
                                       .help_filter = help_filter};

/* `henge help COMMAND [COMMAND]` is `henge COMMAND [COMMAND] --help`. */
static int help(int argc, char **argv) {
    enum { WORDS_MAX = 2 };
    static char option[] = "--help";
    static char program[] = "henge";
    char *words[WORDS_MAX + 2] = {program}; /* the last stays NULL */
    int count = 0;
    while (count < WORDS_MAX && count + 1 < argc) {
        words[count] = argv[count + 1];
        count++;
    }
    if (count > 0) {
        words[count] = option;
        return verb_table_run(&table, count + 1, words);
    }
    words[1] = option;
    return (int)argp_parse(&front_argp, 2, words, 0, NULL, NULL); /* prints the help and exits */
}

static bool environment_read(void) {
    const char *control = getenv("HENGE_CONTROL");
    if (control == NULL || control[0] == '\0') {
        return true;
    }
    if (strlen(control) >= sizeof(common_options.control)) {
        (void)command_fail("HENGE_CONTROL is longer than %zu bytes",
                           sizeof(common_options.control) - 1);
        return false;
    }
    memcpy(common_options.control, control, strlen(control) + 1);
    common_options.is_control_given = true;
    return true;
}

static int run(int argc, char **argv) {
    if (argc > 0 && strcmp(argv[0], "help") == 0) {
        return help(argc, argv);
    }
    if (argc > 0 && strcmp(argv[0], "version") == 0) {
        puts(argp_program_version);
        return COMMAND_OK;
    }
    return verb_table_run(&table, argc, argv);
}

int main(int argc, char **argv) {
    int verb_index = argc;
    /* Assigned, not defined: libc's argp would not see a definition in this program. */
    argp_program_version = "henge " HENGE_VERSION;
    argp_err_exit_status = COMMAND_USAGE;
    if (!environment_read() ||
        argp_parse(&front_argp, argc, argv, ARGP_IN_ORDER, NULL, &verb_index) != 0) {
        return COMMAND_USAGE;
    }
    int code = run(argc - verb_index, argv + verb_index);
    if ((fflush(stdout) != 0 || ferror(stdout) != 0) && code == COMMAND_OK) {
        return command_fail_output();
    }
    return code;
}
