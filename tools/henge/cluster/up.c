/* up.c - `henge cluster up`: starts N daemons and waits until they agree. */
#include "tools/henge/cluster/cluster.h"
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/keys/keygen.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { DEFAULT_DAEMONS = 5, DEFAULT_TIMEOUT_S = 60, ZONES_MAX = 64, FAILED_TIMEOUT_MS = 500 };

struct up_options {
    char dir[CONTROL_PATH_BYTES];
    const char *preset, *transport, *threads;
    char *zones[ZONES_MAX];
    size_t zones_count;
    long daemons, timeout_s;
    bool with_watch, is_managed, has_partitions;
};

static const struct argp_option up_list[] = {
    {"count", 'n', "N", 0, "Number of daemons (default 5)", 1},
    {"dir", 'd', "DIR", 0,
     "Cluster directory (default $XDG_RUNTIME_DIR/henge, or /tmp/henge-UID-cluster)", 1},
    {"preset", 'p', "NAME", 0, "Protocol preset: lan, wan or local (default local)", 1},
    {"zones", 'z', "A,B,C", 0, "Zones, assigned round-robin (default a,b,c)", 1},
    {"transport", 't', "NAME", 0, "I/O backend: auto, io_uring or epoll", 1},
    {"threads", 'T', "N", 0, "Threads per daemon: 1, 2 or 3", 1},
    {"managed", 'm', NULL, 0,
     "Initialize a managed topology, with a topology store in the directory", 1},
    {"partitions", 'P', NULL, 0, "Like --managed, with topology.placement = partitions", 1},
    {"timeout", 'w', "SECONDS", 0, "How long to wait for convergence (default 60)", 1},
    {"watch", 'f', NULL, 0, "After startup, show a live table until interrupted", 1},
    {0}};

/* Zones are separated by commas, with or without blanks, or by blanks alone. */
static void zones_parse(struct up_options *options, char *argument, struct argp_state *state) {
    const bool has_commas = strchr(argument, ',') != NULL;
    char *zone;
    options->zones_count = 0;
    while ((zone = strsep(&argument, has_commas ? "," : " ")) != NULL) {
        zone += strspn(zone, " ");
        const size_t length = strcspn(zone, " ");
        if (zone[length + strspn(zone + length, " ")] != '\0') {
            argp_error(state, "--zones: '%s' contains a space; separate zones with commas", zone);
        } else if (length >= HENGE_LABEL_BYTES) {
            argp_error(state, "--zones: '%s' is longer than %d bytes", zone, HENGE_LABEL_BYTES - 1);
        } else if (options->zones_count == ZONES_MAX) {
            argp_error(state, "too many zones: the limit is %d", ZONES_MAX);
        } else if (length > 0 || has_commas) {
            zone[length] = '\0';
            options->zones[options->zones_count++] = zone;
        }
    }
}

static error_t up_parse(int key, char *argument, struct argp_state *state) {
    struct up_options *options = state->input;
    switch (key) {
    case 'n':
        options->daemons = command_parse_number(state, "-n", argument, 1, CLUSTER_DAEMONS_MAX);
        return 0;
    case 'd':
        cluster_dir_parse(options->dir, argument, state);
        return 0;
    case 'p':
        options->preset = argument;
        return 0;
    case 'z':
        zones_parse(options, argument, state);
        return 0;
    case 't':
        options->transport = argument;
        return 0;
    case 'T':
        options->threads = argument;
        return 0;
    case 'w':
        options->timeout_s = command_parse_seconds(state, "--timeout", argument, 3600);
        return 0;
    case 'f':
        options->with_watch = true;
        return 0;
    case 'm':
        options->is_managed = true;
        return 0;
    case 'P':
        options->is_managed = options->has_partitions = true;
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "unexpected argument: %s (henged's flags go after --)", argument);
        return EINVAL;
    case ARGP_KEY_END:
        if (options->with_watch && common_options.as_json) {
            argp_error(state, "--watch cannot be combined with --json");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static void flag_add(struct cluster *cluster, const char *flag, const char *value) {
    if (value != NULL) {
        (void)json_array_append_new(cluster->flags, json_string(flag));
        (void)json_array_append_new(cluster->flags, json_string(value));
    }
}

/* Names, zones and flags of the new daemons. */
static void cluster_plan(struct cluster *cluster, const struct up_options *options, int extra_count,
                         char **extra) {
    cluster_find_henged(cluster->henged);
    flag_add(cluster, "--preset", options->preset);
    flag_add(cluster, "--transport", options->transport);
    flag_add(cluster, "--threads", options->threads);
    flag_add(cluster, "--topology-placement", options->has_partitions ? "partitions" : NULL);
    for (int i = 0; i < extra_count; i++) {
        (void)json_array_append_new(cluster->flags, json_string(extra[i]));
    }
    cluster->count = (size_t)options->daemons;
    for (size_t i = 0; i < cluster->count; i++) {
        struct cluster_daemon *daemon = &cluster->daemons[i];
        *daemon = (struct cluster_daemon){.ready_fd = -1};
        snprintf(daemon->name, sizeof(daemon->name), "n%zu", i + 1);
        if (options->zones_count > 0) {
            snprintf(daemon->zone, sizeof(daemon->zone), "%s",
                     options->zones[i % options->zones_count]);
        }
    }
}

/* Creates the directory and locks it. Fails if a cluster runs in it. Removes the files of a cluster
 * that no longer runs. */
static bool dir_prepare(struct cluster *cluster, struct reason *reason) {
    char absolute[PATH_MAX];
    if (!private_dir_ensure(cluster->dir, reason)) {
        return false;
    }
    /* The longest socket name is nNNN.sock. */
    if (realpath(cluster->dir, absolute) == NULL ||
        strlen(absolute) + sizeof("/n200.sock") > CONTROL_PATH_BYTES) {
        return reason_set(
            reason,
            "%s: the path is too long for Unix sockets (at most %zu bytes); specify a shorter "
            "--dir",
            cluster->dir, CONTROL_PATH_BYTES - sizeof("/n200.sock"));
    }
    memcpy(cluster->dir, absolute, strlen(absolute) + 1);
    if (!cluster_lock(cluster, reason)) {
        return false;
    }
    struct cluster *old = cluster_create(cluster->dir);
    if (old == NULL) {
        return reason_set(reason, "out of memory");
    }
    const bool is_there = cluster_load(old, reason);
    const size_t running = is_there ? cluster_running_count(old) : 0;
    if (is_there && running == 0) {
        cluster_remove(old);
    }
    cluster_destroy(old);
    if (running > 0) {
        return reason_set(
            reason,
            "a cluster is already running in %s (%zu daemons); stop it first: henge cluster "
            "down --dir %s",
            cluster->dir, running, cluster->dir);
    }
    if (!is_there) {
        return reason->text[0] == '\0';
    }
    /* The removal may have deleted the directory, and the lock with it. */
    close(cluster->lock_fd);
    cluster->lock_fd = -1;
    return private_dir_ensure(cluster->dir, reason) && cluster_lock(cluster, reason);
}

/* Call it once the directory's absolute path is known. The flags after "--" take precedence. */
static void topology_plan(struct cluster *cluster) {
    (void)json_array_insert_new(cluster->flags, 0,
                                json_sprintf("--topology-store=file://%s/topology", cluster->dir));
    (void)json_array_insert_new(cluster->flags, 1,
                                json_sprintf("--topology-init-members=%zu", cluster->count));
}

static bool daemons_start(struct cluster *cluster, uint64_t deadline_ms, struct reason *reason) {
    char key[CLUSTER_FILE_BYTES];
    char seed[HENGE_ADDRESS_TEXT_BYTES];
    snprintf(key, sizeof(key), "%s/key", cluster->dir);
    (void)unlink(key); /* of an earlier start that failed */
    if (!keygen_write_file(key, NULL)) {
        return reason_set(reason, "cannot write %s: %s", key, strerror(errno));
    }
    if (!cluster_save(cluster, reason) ||
        !cluster_spawn(cluster, &cluster->daemons[0], "", reason) ||
        !cluster_wait_ready(cluster, deadline_ms, reason)) {
        return false;
    }
    json_t *first = cluster_row(cluster, &cluster->daemons[0]);
    snprintf(seed, sizeof(seed), "%s", json_text(first, "address", ""));
    json_decref(first);
    if (seed[0] == '\0') {
        reason_set(reason, "%s is not responding on its control socket", cluster->daemons[0].name);
        cluster_log_tail(cluster, &cluster->daemons[0], stderr);
        return false;
    }
    for (size_t i = 1; i < cluster->count; i++) {
        if (cluster_is_interrupted || !cluster_spawn(cluster, &cluster->daemons[i], seed, reason)) {
            return false;
        }
    }
    return cluster_wait_ready(cluster, deadline_ms, reason);
}

/* How long the daemons took to agree: until the last event of any of them. Polling would add the
 * time that it takes to ask all daemons one after the other. */
static uint64_t agreement_ms(const struct cluster *cluster, uint64_t begin_unix_ms,
                             uint64_t elapsed_ms) {
    const uint64_t last_ms = cluster_last_change_ms(cluster);
    return last_ms > begin_unix_ms && last_ms - begin_unix_ms < elapsed_ms ? last_ms - begin_unix_ms
                                                                           : elapsed_ms;
}

/* Takes the rows over. */
static int up_report(const struct cluster *cluster, json_t *rows, uint64_t elapsed_ms) {
    if (common_options.as_json) {
        json_t *document = cluster_json(cluster, rows);
        json_put(document, "seconds", json_real((double)elapsed_ms / 1000.0));
        int code = command_print_json(document);
        json_decref(document);
        return code;
    }
    (void)cluster_table_print(rows, SIZE_MAX, stdout);
    json_decref(rows);
    printf("%zu daemons converged after %.1f s: all members are ALIVE and have the same ring.\n",
           cluster->count, (double)elapsed_ms / 1000.0);
    printf("try:   henge -s %s/n1.sock %s\nstop:  henge cluster down --dir %s\n", cluster->dir,
           cluster_is_managed(cluster) ? "topology show" : "members", cluster->dir);
    return COMMAND_OK;
}

static int up_run(struct cluster *cluster, const struct up_options *options) {
    struct reason reason = {""};
    const uint64_t begin_unix_ms = time_now_ms();
    const uint64_t begin_ms = clock_ms();
    const uint64_t deadline_ms = begin_ms + (uint64_t)options->timeout_s * 1000;
    if (!dir_prepare(cluster, &reason)) {
        return command_fail("%s", reason.text);
    }
    if (options->is_managed) {
        topology_plan(cluster);
    }
    json_t *rows = NULL;
    if (daemons_start(cluster, deadline_ms, &reason)) {
        rows = cluster_wait_agreed(cluster, deadline_ms);
        if (!cluster_is_agreed(rows) && !cluster_is_interrupted) {
            (void)cluster_table_print(rows, SIZE_MAX, stderr);
            reason_set(&reason, "the cluster did not converge in time");
        }
    }
    if (!cluster_is_agreed(rows)) {
        json_decref(rows);
        cluster_stop_all(cluster, FAILED_TIMEOUT_MS);
        return command_fail(
            "%s; all daemons were stopped, and their logs remain in %s until `henge cluster down`",
            reason.text[0] != '\0' ? reason.text : "interrupted", cluster->dir);
    }
    int code =
        up_report(cluster, rows, agreement_ms(cluster, begin_unix_ms, clock_ms() - begin_ms));
    close(cluster->lock_fd);
    cluster->lock_fd = -1;
    if (options->with_watch && code == COMMAND_OK) {
        cluster_watch(cluster);
        printf("The cluster is still running.\n");
    }
    return code;
}

int cluster_up(int argc, char **argv) {
    static const struct argp argp = {
        .options = up_list,
        .parser = up_parse,
        .args_doc = "[-- HENGED-FLAGS]",
        .doc = "Starts N daemons, named n1 to nN, on 127.0.0.1 and waits for them to converge.\v"
               "The daemons listen on ephemeral ports and join through n1. Their key, sockets, "
               "logs, pid files and data are kept in one private directory, which 'henge cluster "
               "down' cleans up.",
        .children = common_options_child};
    static char zone_a[] = "a", zone_b[] = "b", zone_c[] = "c";
    struct up_options options = {.preset = "local",
                                 .zones = {zone_a, zone_b, zone_c},
                                 .zones_count = 3,
                                 .daemons = DEFAULT_DAEMONS,
                                 .timeout_s = DEFAULT_TIMEOUT_S};
    int own = 0; /* arguments before "--" */
    while (own < argc && strcmp(argv[own], "--") != 0) {
        own++;
    }
    command_parse(&argp, own, argv, &options);
    struct cluster *cluster = cluster_at(options.dir);
    if (cluster == NULL) {
        return COMMAND_FAILURE;
    }
    cluster_plan(cluster, &options, argc > own ? argc - own - 1 : 0, argv + own + 1);
    cluster_signals_catch();
    int code = up_run(cluster, &options);
    cluster_destroy(cluster);
    return code;
}
