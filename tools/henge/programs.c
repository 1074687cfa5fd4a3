/* programs.c - `henge sim` and `henge bench`: programs of their own. They use the library's
 * internal functions, while `henge` itself only talks to daemons. */
#include "admin/common/sibling.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/hooks.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Replaces this process with `program`, which is in this program's directory when installed, at the
 * relative path `built` in a build directory, or in PATH. `title` is its name in usage lines.
 * Returns an exit code if it cannot be started. */
static int program_run(const char *program, const char *built, char *title, char **argv) {
    const char *const places[] = {program, built};
    char path[PATH_MAX];
    argv[0] = title;
    if (common_options.as_json) {
        (void)command_fail("--json must follow the command: %s --json", title);
        return COMMAND_USAGE;
    }
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        if (sibling_path(places[i], path)) {
            execv(path, argv);
        }
    }
    execvp(program, argv);
    return command_fail(
        "cannot run %s from henge's directory or from PATH: %s; install it, or build it "
        "with `cmake --build --preset release`",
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
        .doc = "Serves a daemon's read-only status page, Prometheus metrics (/metrics) and "
               "health checks (/healthz, /readyz) until interrupted. To serve them for the "
               "lifetime of the daemon, use 'henged --http' instead.\v"
               "The default address is 127.0.0.1:7980. There is no authentication: anyone who "
               "can reach the address can read every member's name, address and metadata.",
        .children = common_options_child};
    static char title[] = "henge http";
    static char port[] = "7980";
    char control[CONTROL_PATH_BYTES + sizeof("--control=")];
    char *address = port;
    command_parse(&argp, argc, argv, &address);
    if (common_options.member != NULL) {
        (void)command_fail("http does not support --on; run it on the host of %s",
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

/* These benchmarks are part of the replication layer. */
static int layer_bench_run(int argc, char **argv) {
    return command_hooks.refuse != NULL ? command_hooks.refuse(argv[0]) : bench_run(argc, argv);
}

static const struct verb benches[] = {
    {"lookup", "", "time to look up the owner of a key", bench_run},
    {"route", "", "time from a key to the address of a live owner", bench_run},
    {"follower", "", "cost and delay of following a view file", bench_run},
    {"ring_change", "", "time to update the ring after a membership change", bench_run},
    {"balance", "", "key distribution, and keys moved by a change", bench_run},
    {"formation", "", "balance of the rings that simulated nodes form", bench_run},
    {"placement", "", "partitions and the ring: peers, load and data movement", bench_run},
    {"sessions", "", "time to apply a ring change to 100,000 sessions", bench_run},
    {"swap", "", "reader latency while the ring is being replaced", bench_run},
    {"queue", "", "cost of passing a message between threads", bench_run},
    {"seal", "", "cost of encryption and authentication per packet", bench_run},
    {"wire", "", "cost of decoding, encoding and merging a packet", bench_run},
    {"net", "", "per-packet cost in the I/O thread", bench_run},
    {"messages", "", "messaging performance between two processes", bench_run},
    {"forwarding", "", "cost of a request, compared with plain sockets", bench_run},
    {"daemon", "", "resource usage of one henged in a large cluster", bench_run},
    {"cluster", "", "resource usage and detection times of N nodes", bench_run},
    {"topology", "", "time and traffic to spread a topology epoch", layer_bench_run},
    {"failover", "", "time from a member's failure to the next write", layer_bench_run},
    {"store", "", "a replicated store of any size under faults, in simulated time",
     layer_bench_run},
};
const struct verb_table bench_verbs = {
    .group = "bench ",
    .introduction = "Usage: henge bench NAME [OPTIONS]\n\n"
                    "Runs a benchmark and prints its main results, or all of them with --all.\n"
                    "--json prints one JSON object instead.\n"
                    "'henge bench NAME --help' lists its options.\n\n",
    .verbs = benches,
    .count = sizeof(benches) / sizeof(benches[0]),
    .notes = ""};

int verb_bench(int argc, char **argv) {
    return verb_table_run_group(&bench_verbs, argc, argv);
}
