/* commands.c - `henge cluster`: the table of its commands, and all of them except `up` (up.c). */
#include "tools/henge/cluster/cluster.h"
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <errno.h>
#include <string.h>

enum {
    DOWN_TIMEOUT_MS = 10000, /* a leave may take 5 s */
    STOP_TIMEOUT_MS = 10000,
    START_TIMEOUT_MS = 60000,
    CLUSTER_EXIT_DISAGREE = 3,
    JOIN_BYTES = HENGE_SEEDS_MAX * HENGE_ADDRESS_TEXT_BYTES
};

struct cluster_options {
    const struct cluster_command *command;
    char dir[CONTROL_PATH_BYTES];
    const char *name; /* of a daemon */
    bool with_watch;
};

/* What a command does with the cluster that is there. These return an exit code. */
typedef int cluster_function(struct cluster *cluster, const struct cluster_options *options);

static cluster_function down_run, status_run, signal_run, start_run;

static const struct cluster_command {
    const char *name;
    cluster_function *run;
    bool wants_name; /* of a daemon */
    int signal;
    const char *signaled; /* what it has done to a daemon */
    const char *doc;
} commands[] = {
    {"down", down_run,
     .doc = "Stops all daemons with SIGTERM, or SIGKILL if they do not exit, and removes the "
            "cluster's files. Does nothing if there is no cluster."},
    {"status", status_run,
     .doc = "Shows each local daemon's view of the cluster.\v"
            "Exit codes: 0 if the running daemons have converged, 1 if there is no cluster, 3 "
            "if they have not converged. With --json, the exit code is 0 instead of 3; check "
            "the \"agreed\" field."},
    {"kill", signal_run, true, SIGKILL, "killed",
     .doc = "Kills one daemon with SIGKILL to simulate a crash."},
    {"stop", signal_run, true, SIGTERM, "stopped",
     .doc = "Stops one daemon with SIGTERM. It leaves the cluster, unless ring.policy = storage "
            "lets it keep its keys."},
    {"start", start_run, true,
     .doc = "Restarts a stopped or killed daemon with the same name and data directory, on a "
            "new port, and waits for the cluster to converge."},
};

static error_t options_parse(int key, char *argument, struct argp_state *state) {
    struct cluster_options *options = state->input;
    switch (key) {
    case 'd':
        cluster_dir_parse(options->dir, argument, state);
        return 0;
    case 'f':
        options->with_watch = true;
        return 0;
    case ARGP_KEY_ARG:
        if (!options->command->wants_name || options->name != NULL) {
            return ARGP_ERR_UNKNOWN;
        }
        options->name = argument;
        return 0;
    case ARGP_KEY_END:
        if (options->command->wants_name && options->name == NULL) {
            argp_error(state, "missing daemon name, such as n1");
        }
        if (options->with_watch && common_options.as_json) {
            argp_error(state, "--watch cannot be combined with --json");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* `cluster` false: there was none. */
static int down_report(const char *dir, bool cluster, size_t stopped) {
    if (common_options.as_json) {
        json_t *document = json_object();
        json_put_text(document, "dir", dir);
        json_put_bool(document, "cluster", cluster);
        json_put_u64(document, "stopped", stopped);
        int code = command_print_json(document);
        json_decref(document);
        return code;
    }
    if (cluster) {
        printf("%zu daemons stopped, files removed from %s\n", stopped, dir);
    } else {
        printf("no cluster in %s\n", dir);
    }
    return COMMAND_OK;
}

/* Every command but `up`: parses its options, loads the cluster, and locks it unless it only reads.
 */
static int cluster_run(int argc, char **argv) {
    static const struct argp_option dir = {
        "dir", 'd', "DIR", 0, "Cluster directory (default: as for 'henge cluster up')", 1};
    static const struct argp_option watch = {
        "watch", 'f', NULL, 0, "Show a live table until interrupted", 1};
    const char *name = strrchr(argv[0], ' ') + 1; /* after "cluster" */
    const struct cluster_command *command = commands;
    while (strcmp(command->name, name) != 0) {
        command++;
    }
    const struct argp_option list[] = {
        dir, command->run == status_run ? watch : (struct argp_option){0}, {0}};
    const struct argp argp = {.options = list,
                              .parser = options_parse,
                              .args_doc = command->wants_name ? "NAME" : NULL,
                              .doc = command->doc,
                              .children = common_options_child};
    struct cluster_options options = {.command = command};
    struct reason reason = {""};
    command_parse(&argp, argc, argv, &options);
    struct cluster *cluster = cluster_at(options.dir);
    if (cluster == NULL) {
        return COMMAND_FAILURE;
    }
    int code;
    if (cluster_load(cluster, &reason) &&
        (command->run == status_run || cluster_lock(cluster, &reason))) {
        code = command->run(cluster, &options);
    } else if (reason.text[0] != '\0') {
        code = command_fail("%s", reason.text);
    } else if (command->run == down_run) {
        code = down_report(cluster->dir, false, 0);
    } else {
        code = command_fail("there is no cluster in %s", cluster->dir);
    }
    cluster_destroy(cluster);
    return code;
}

static int down_run(struct cluster *cluster, const struct cluster_options *options) {
    (void)options;
    size_t running = cluster_running_count(cluster);
    cluster_stop_all(cluster, DOWN_TIMEOUT_MS);
    size_t left = cluster_running_count(cluster);
    if (left > 0) {
        return command_fail("%zu daemons could not be stopped", left);
    }
    cluster_remove(cluster);
    return down_report(cluster->dir, true, running);
}

static int status_run(struct cluster *cluster, const struct cluster_options *options) {
    if (options->with_watch) {
        cluster_signals_catch();
        cluster_watch(cluster);
        return COMMAND_OK;
    }
    json_t *shown = cluster_rows(cluster);
    int code = cluster_is_agreed(shown) ? COMMAND_OK : CLUSTER_EXIT_DISAGREE;
    if (common_options.as_json) {
        shown = cluster_json(cluster, shown);
        code = command_print_json(shown);
    } else {
        (void)cluster_table_print(shown, SIZE_MAX, stdout);
        puts(cluster_agreement_text(shown));
    }
    json_decref(shown);
    return code;
}

/* Prints what was done to one daemon. */
static int one_report(const struct cluster_daemon *daemon, const char *what) {
    if (common_options.as_json) {
        json_t *document = json_object();
        json_put_text(document, "name", daemon->name);
        json_put_text(document, "done", what);
        json_put_u64(document, "pid", (uint64_t)daemon->pid);
        int code = command_print_json(document);
        json_decref(document);
        return code;
    }
    printf("%s (pid %jd) %s\n", daemon->name, (intmax_t)daemon->pid, what);
    return COMMAND_OK;
}

/* The daemon of that name. NULL after an error message if there is none, or if it runs and must
 * not, or the reverse. */
static struct cluster_daemon *daemon_require(struct cluster *cluster, const char *name,
                                             bool must_run) {
    struct cluster_daemon *daemon = cluster_find(cluster, name);
    if (daemon == NULL) {
        (void)command_fail("there is no daemon named %s in %s", name, cluster->dir);
        return NULL;
    }
    if (cluster_is_running(daemon) != must_run) {
        (void)command_fail("%s %s", name, must_run ? "is not running" : "is already running");
        return NULL;
    }
    return daemon;
}

static int signal_run(struct cluster *cluster, const struct cluster_options *options) {
    const struct cluster_daemon *daemon = daemon_require(cluster, options->name, true);
    if (daemon == NULL) {
        return COMMAND_FAILURE;
    }
    (void)kill(daemon->pid, options->command->signal);
    (void)kill(daemon->pid, SIGCONT);
    return cluster_wait_gone(daemon, clock_ms() + STOP_TIMEOUT_MS)
               ? one_report(daemon, options->command->signaled)
               : command_fail("%s (pid %jd) did not exit within %d s", daemon->name,
                              (intmax_t)daemon->pid, STOP_TIMEOUT_MS / 1000);
}

/* The addresses of the daemons that answer, in the form of henged's --join. */
static void seeds_gather(const struct cluster *cluster, char join_out[JOIN_BYTES]) {
    json_t *rows = cluster_rows(cluster);
    size_t used = 0;
    size_t seeds = 0;
    size_t index;
    const json_t *row;
    join_out[0] = '\0';
    json_array_foreach(rows, index, row) {
        const char *address = json_text(row, "address", "");
        if (address[0] != '\0' && seeds < HENGE_SEEDS_MAX) {
            used += (size_t)snprintf(join_out + used, JOIN_BYTES - used, "%s%s",
                                     seeds > 0 ? "," : "", address);
            seeds++;
        }
    }
    json_decref(rows);
}

static int start_run(struct cluster *cluster, const struct cluster_options *options) {
    struct cluster_daemon *daemon = daemon_require(cluster, options->name, false);
    char join[JOIN_BYTES];
    struct reason reason = {""};
    uint64_t deadline_ms = clock_ms() + START_TIMEOUT_MS;
    if (daemon == NULL) {
        return COMMAND_FAILURE;
    }
    seeds_gather(cluster, join);
    cluster_signals_catch();
    if (!cluster_spawn(cluster, daemon, join, &reason) ||
        !cluster_wait_ready(cluster, deadline_ms, &reason)) {
        if (cluster_is_running(daemon)) {
            (void)kill(daemon->pid, SIGKILL);
        }
        return command_fail("%s", reason.text);
    }
    json_t *rows = cluster_wait_agreed(cluster, deadline_ms);
    const bool is_agreed = cluster_is_agreed(rows);
    if (!is_agreed) {
        (void)cluster_table_print(rows, SIZE_MAX, stderr);
    }
    json_decref(rows);
    return is_agreed
               ? one_report(daemon, "is up, and the cluster has converged")
               : command_fail("%s is up, but the cluster has not converged yet", daemon->name);
}

static const struct verb verbs[] = {
    {"up", "[-n N] [OPTIONS]", "start N daemons and wait for them to converge", cluster_up},
    {"down", "", "stop all daemons and remove their files", cluster_run},
    {"status", "[--watch]", "show each daemon's view of the cluster", cluster_run},
    {"kill", "NAME", "kill one daemon to simulate a crash", cluster_run},
    {"stop", "NAME", "stop one daemon gracefully", cluster_run},
    {"start", "NAME", "restart a stopped or killed daemon", cluster_run},
};
const struct verb_table cluster_verbs = {
    .group = "cluster ",
    .introduction = "Usage: henge cluster COMMAND [OPTIONS]\n\n"
                    "Runs a test cluster of real daemons on this machine.\n\n",
    .verbs = verbs,
    .count = sizeof(verbs) / sizeof(verbs[0]),
    .notes = "\nAll commands accept --dir DIR. Run 'henge help cluster COMMAND' for details.\n"};

int verb_cluster(int argc, char **argv) {
    return verb_table_run_group(&cluster_verbs, argc, argv);
}
