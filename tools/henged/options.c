/* options.c - see options.h. */
#include "tools/henged/options.h"
#include "tools/daemon/loader.h"

#include <ctype.h>

/* Of the setting `threads`, until all sources have been read; and with a CPU for each of them. */
enum { THREADS_NOT_GIVEN = 0xffff, THREADS_ALL = 3 };

#define SUMMARY "Runs one node of a henge cluster in the foreground.\v"

static const char short_help[] = SUMMARY
    "Example:\n"
    "  henge keygen cluster.key\n"
    "  henged --key-file cluster.key --bind eth0 --join 10.0.0.1\n\n"
    "These are the most common options. Run `henged --help-all` for the rest, and for environment "
    "variables, signals and exit codes.";

static const char full_help[] = SUMMARY
    "Every setting can also be given in the config file (probe.period_ms = 1s) or in the "
    "environment (HENGE_PROBE_PERIOD_MS=1s). Flags override the environment, which overrides the "
    "file. HENGE_CONFIG names the config file, and HENGE_CONTROL names the control socket for both "
    "henged and henge. `henge reload` applies settings marked \"reload\" without a restart.\n\n"
    "On SIGTERM or SIGINT, henged leaves the cluster and exits. With ring.policy = storage, a "
    "member that has a weight in a gossip ring and is not draining keeps its keys instead: it has "
    "routes skip it, and exits without leaving. A second signal exits immediately. "
    "SIGHUP reloads the settings, unless henged's terminal has been closed, in which case it acts "
    "like SIGTERM. SIGINT and SIGHUP stay ignored if they were ignored at startup, as under nohup "
    "or in a script's background job.\n\n"
    "Exit codes: 0 clean exit, 2 invalid usage or configuration, 1 any other failure.";

static void defaults_set(struct admin_options *options) {
    *options = (struct admin_options){.log_level = HENGE_LOG_INFO};
    admin_daemon_defaults(&options->config);
}

const struct program henged_program = {.name = "henged",
                                       .short_help = short_help,
                                       .full_help = full_help,
                                       .config_variable = "HENGE_CONFIG",
                                       .defaults = defaults_set};

/* Keeps what was given at the start, which counts again in a reload. */
static struct loader loader = {.program = &henged_program};

/* From all sources. False: each mistake has been named. */
static bool assemble(struct admin_options *options, const struct admin_options *before,
                     FILE *complaints) {
    struct henge_config *config = &options->config;
    char reason[HENGE_REASON_BYTES] = "";
    defaults_set(options);
    const uint32_t threads = config->threads;
    config->threads = THREADS_NOT_GIVEN;
    loader_read(&loader, options, before, complaints);
    if (config->threads == THREADS_NOT_GIVEN) {
        config->threads = isdigit((unsigned char)config->affinity[0]) != 0 ? THREADS_ALL : threads;
    }
    options->is_control_default = options->control[0] == '\0';
    if (options->is_control_default && !control_path_default(config->name, options->control)) {
        loader_complain(&loader, "", "control: the default path is too long; set --control");
    }
    if (loader.errors == 0 && (options->validate || !options->print_config) &&
        henge_config_validate(config, reason, sizeof(reason)) != HENGE_OK) {
        loader_complain(&loader, "", reason);
    }
    const char *data_dir = (before != NULL ? before : options)->config.data_dir; /* in force */
    if (config->ring_policy == HENGE_RING_POLICY_STORAGE && config->weight > 0 &&
        data_dir[0] == '\0') {
        loader_complain(&loader, "",
                        "data_dir: required with ring.policy = storage, because servers that "
                        "restart together would forget the others, and give their keys away; set "
                        "it to a persistent directory, and restart henged");
    }
    if (config->threads == 0) {
        loader_complain(
            &loader, "",
            "threads: 0 is only for applications with their own event loop; henged needs 1..3");
    }
    return loader.errors == 0;
}

int henged_options_parse(int argc, char **argv, struct admin_options *options_out) {
    loader_open(&loader, argc, argv);
    return assemble(options_out, NULL, stderr) ? DAEMON_GO_ON : DAEMON_EXIT_USAGE;
}

bool henged_options_read_again(const struct admin_options *before,
                               struct admin_options *options_out, char *reasons_out,
                               size_t reasons_bytes) {
    reasons_out[0] = '\0';
    FILE *complaints = fmemopen(reasons_out, reasons_bytes, "w");
    if (complaints == NULL) {
        snprintf(reasons_out, reasons_bytes, "out of memory\n");
        return false;
    }
    const bool is_good = assemble(options_out, before, complaints);
    (void)fclose(complaints);
    reasons_out[reasons_bytes - 1] = '\0';
    return is_good;
}
