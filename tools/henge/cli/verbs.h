/* verbs.h - tables of commands: `henge` has one, and so have `henge cluster` and `henge bench`.
 * Each
 * table gives the list in --help, the dispatch, and the suggestion for a mistyped command. */
#ifndef TOOLS_HENGE_CLI_VERBS_H
#define TOOLS_HENGE_CLI_VERBS_H

#include <stddef.h>
#include <stdio.h>

/* Runs one command; argv[0] is its full name, such as "cluster up". Returns an exit code. */
typedef int verb_function(int argc, char **argv);

struct verb {
    const char *name;
    const char *arguments; /* for the list in --help: "KEY [-n R]" */
    const char *summary;   /* one line */
    verb_function *run;
};

/* A heading in the list of commands, printed above the command named `first`. */
struct verb_section {
    const char *first, *heading;
};

enum { VERB_GROUPS_MAX = 4 };

struct verb_table {
    const char *group; /* "" or, with a blank behind it, the command before: "cluster " */
    const char *introduction, *notes; /* of the group's --help, before and after the list */
    const struct verb *verbs;
    size_t count;
    verb_function *fallback; /* optional; runs for a name that is neither listed nor a typo */
    const struct verb_section
        *sections; /* optional; in table order, terminated by an empty entry */
    /* The tables of those commands that have one; the rest is NULL. */
    const struct verb_table *groups[VERB_GROUPS_MAX];
};

/* Runs the command that argv[0] names. An unknown name is a usage error with a suggestion. */
int verb_table_run(const struct verb_table *table, int argc, char **argv);

/* For a command with subcommands: argv[1] names one in `table`, or is --help. */
int verb_table_run_group(const struct verb_table *table, int argc, char **argv);

/* The commands, one per line in columns. */
void verb_table_print(const struct verb_table *table, FILE *out);

extern const struct verb_table cluster_verbs, bench_verbs, keys_verbs;

/* completion.c: prints the script that completes the words of the table in this shell. False: it
 * knows no such shell. */
bool completion_print(const struct verb_table *table, const char *shell, FILE *out);

/* The commands of the table in henge.c, and those of `henge ring`. */
verb_function verb_status, verb_top, verb_check, verb_wait, verb_explain, verb_members, verb_info,
    verb_lookup, verb_ring, verb_ring_plan, verb_ring_install, verb_events, verb_change, verb_init,
    verb_report_check, verb_evict, verb_give_up, verb_http, verb_keygen, verb_cluster, verb_sim,
    verb_bench, verb_config, verb_reload, verb_keys, verb_topology_ok_to_stop;

/* The row of `henge topology` that every build has. */
#define VERB_OK_TO_STOP                                                                            \
    {                                                                                              \
        "ok-to-stop", "NAME...", "check whether members or zones can stop together",               \
            verb_topology_ok_to_stop                                                               \
    }

#endif
