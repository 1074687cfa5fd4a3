/* programs.c - `henge sim` and `henge bench`: programs of their own. They use the library's
 * internal functions, while `henge` itself only talks to daemons. */
#include "tools/common/sibling.h"
#include "tools/henge/command.h"
#include "tools/henge/verbs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Replaces this process by `program`. That is beside this program where it is installed, at `built`
 * from here in a build directory, or in PATH. `title` stands for its name in usage lines. Returns
 * an exit code if it cannot be started. */
static int program_run(const char *program, const char *built, char *title, char **argv) {
    const char *const places[] = {program, built};
    char path[PATH_MAX];
    argv[0] = title;
    if (common_options.as_json) {
        (void)command_fail("--json comes after the command: %s --json", title);
        return COMMAND_USAGE;
    }
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        if (sibling_path(places[i], path)) {
            execv(path, argv);
        }
    }
    execvp(program, argv);
    return command_fail(
        "%s is neither beside this program nor in PATH: %s; `cmake --build --preset "
        "release` builds it",
        program, strerror(errno));
}

int verb_sim(int argc, char **argv) {
    static char title[] = "henge sim";
    (void)argc;
    return program_run("henge-sim", "henge-sim", title, argv);
}

static error_t http_parse(int key, char *argument, struct argp_state *state) {
    char **address = state->input;
    if (key != ARGP_KEY_ARG || state->arg_num > 0) {
        return ARGP_ERR_UNKNOWN;
    }
    *address = argument;
    return 0;
}

int verb_http(int argc, char **argv) {
    static const struct argp argp = {
        .parser = http_parse,
        .args_doc = "[PORT | ADDRESS:PORT]",
        .doc = "Serves a web page, metrics for Prometheus (/metrics) and health checks (/healthz, "
               "/readyz) of a daemon, read only, until it is interrupted. 'henged --http' does so "
               "as long as the daemon runs.\v"
               "The default is port 7980 of 127.0.0.1. Whoever can reach the address can read the "
               "names, addresses and metadata of all members.",
        .children = common_options_child};
    static char title[] = "henge http";
    static char port[] = "7980";
    char control[CONTROL_PATH_BYTES + sizeof("--control=")];
    char *address = port;
    command_parse(&argp, argc, argv, &address);
    if (common_options.member != NULL) {
        (void)command_fail("http does not work with --on: run it on the host of %s",
                           common_options.member);
        return COMMAND_USAGE;
    }
    if (!command_find_daemon()) {
        return COMMAND_FAILURE;
    }
    snprintf(control, sizeof(control), "--control=%s", common_options.control);
    char *arguments[] = {title, control, address, NULL};
    return program_run("henge-http", "henge-http", title, arguments);
}

static int bench_run(int argc, char **argv) {
    static char title[64];
    char program[64];
    char built[64];
    const char *name = strrchr(argv[0], ' ') + 1; /* after "bench" */
    (void)argc;
    snprintf(program, sizeof(program), "henge-bench-%s", name);
    snprintf(built, sizeof(built), "../bench/bench_%s", name);
    snprintf(title, sizeof(title), "henge %s", argv[0]);
    return program_run(program, built, title, argv);
}

static const struct verb benches[] = {
    {"lookup", "", "cost of asking the ring for the owner of a key", bench_run},
    {"ring_change", "", "cost of bringing a ring up to date", bench_run},
    {"balance", "", "how even a ring is, and how much a change moves", bench_run},
    {"sessions", "", "cost of a ring change for 100 000 sessions", bench_run},
    {"swap", "", "what readers notice while the ring is replaced", bench_run},
    {"queue", "", "cost of passing a message from one thread to another", bench_run},
    {"seal", "", "cost of encryption and authentication per packet", bench_run},
    {"wire", "", "cost of decoding, encoding and merging a packet", bench_run},
    {"net", "", "cost of a packet in the network thread", bench_run},
    {"messages", "", "cost of messages between two processes", bench_run},
    {"daemon", "", "cost of one henged in a large cluster", bench_run},
    {"cluster", "", "cost of N nodes, and how fast they detect changes", bench_run},
};
const struct verb_table bench_verbs = {
    .group = "bench ",
    .introduction = "Usage: henge bench NAME [OPTIONS]\n"
                    "Measures this machine and prints a table, or with --json one JSON object.\n"
                    "'henge bench NAME --help' lists the options.\n\n",
    .verbs = benches,
    .count = sizeof(benches) / sizeof(benches[0]),
    .notes = ""};

int verb_bench(int argc, char **argv) {
    return verb_table_run_group(&bench_verbs, argc, argv);
}
