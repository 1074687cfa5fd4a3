/* bench/cluster/command/cluster.c - what N full nodes cost, and how fast they learn of a change.
 *
 * N nodes run in this process, each with a UDP and a TCP port on 127.0.1.x, an identity and a view
 * that is read. Packets are real and encrypted. The phases use only the API in include/henge.
 *
 * The results are named here as in the JSON; results/wording.c has their labels. A single
 * measurement has no spread; crashes, joins and leaves are repeated, and show quartiles. CPU time
 * is this process's, without the measuring thread.
 * "Others' share" is the CPU time that other processes used while the cluster was idle: the higher
 * it is, the less reliable the run. "All agree" means that every node considers exactly the running
 * nodes ALIVE and none SUSPECT, and that all have the same member and ring fingerprints.
 *
 * - bootstrap: all nodes but the seed start and join through it, 64 at a time, or 512 if the seed
 *   has its own runtime. Timed from the first start until all see all, and until their rings, which
 *   lag by publish.window_ms, are equal. On the slowed clock, they join in waves: see bootstrap.c
 * - memory: the growth of the process's resident memory, 15 seconds after the bootstrap, and the
 *   bytes that the runtimes have allocated
 * - idle: --idle seconds without any change. Wake-ups are system calls that wake a thread. The rows
 *   "accusations" and "verdicts" count the suspicions and the declarations of death that nodes
 *   originated, and the rows "held" count those that they adopted
 * - single: one more node in a separate process, first embedded in an application and then as
 *   henged. Shows its resident memory, including code and libraries, and the private part of that
 * - update: a node changes its metadata, --updates times. Shows the delay until each other node
 *   reports the change, from the timestamps of the events, in whole milliseconds. The CPU time
 *   includes the pause of two seconds before each update
 * - crash: a node exits without leaving. Shows when the first of the others suspects it, when the
 *   first, half and all of them report it DEAD, and how long they take to agree after its restart
 * - join, leave: one more node joins and leaves, --changes times. Shows when each other node
 *   reports that, and when all agree
 * - restart of all: each node in turn, evenly over --restart-s, crashes and immediately restarts
 *   under the same name. Timed from the first crash until the last join has returned, and until all
 *   agree
 * - kill of a tenth: they crash simultaneously. Shows the time until the others agree, and how many
 *   rings each published meanwhile (median, quartiles and maximum over the nodes)
 * - churn: with --churn R, one of the last tenth leaves or returns R times a second, for --duration
 *   seconds. Shows the average share of nodes that had the majority's view; the average resident
 *   and allocated memory in the first and the last quarter; and the allocated memory before the
 *   churn and a few seconds after all agree again
 * - hint: like crash, but two more members have TCP connections to the node, and give a hint when
 *   those break. Shows when the first and all of the others report it SUSPECT, from which moment
 *   their routes flag it as down
 * - flood: one more member gives a million false hints a second, first about one node and then
 *   about all, for --idle seconds each. Shows the ratio of the cluster's bytes sent to those when
 *   idle, and the suspicions, deaths and new rings that the nodes report
 *
 * With --processes, every node is a separate henged that is queried over its control socket. The
 * phases and rows are the same, with these differences:
 *
 * - a node joins as with `henge join`, once its daemon answers. A crash is a SIGKILL, and a leave
 *   is a SIGTERM
 * - agreement is polled every 20 ms, and each answer takes 0.1 ms, so it may be noticed N/10 ms
 *   late. "Least that agreed" comes from samples two seconds apart. An idle cluster is not polled
 * - CPU time and memory are those of the daemons, which share pages. "Its share of pages" counts a
 *   page that n processes map as 1/n (Pss), and "private" counts only unshared pages
 *
 * With --loss P, everything runs in a private network namespace, which drops P percent of the
 * incoming IP packets after the bootstrap. With --busy N, N other processes then compete for the
 * CPUs. Everything takes longer, but no live node should be declared DEAD.
 *
 * Exit codes: 0 printed, 1 something timed out or could not be written, 2 usage. */
#include "bench/cluster/cluster.h"
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/engine/keeper.h"
#include "bench/cluster/results/commands.h"
#include "bench/cluster/results/output.h"
#include "bench/cluster/results/record.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/scenario/plan.h"
#include "bench/cluster/scenario/report.h"
#include "bench/cluster/scenario/runner.h"
#include "bench/cluster/scenario/simulate.h"
#include <stdio.h>

/* In the order of the names that --phases accepts. */
static void (*const phases[PHASES])(void) = {phase_idle, phase_single,  phase_update, phase_crash,
                                             phase_join, phase_restart, phase_kill,   phase_churn,
                                             phase_hint, phase_flood};

static bool run_phases(void) {
    if (!bootstrap() || !loss_begin() || !busy_begin()) {
        return false;
    }
    for (size_t i = 0; i < PHASES; i++) {
        if (cluster.options.has_phase[i]) {
            phases[i]();
        }
    }
    return true;
}

static bool run(void) {
    const struct options *options = &cluster.options;
    const uint32_t processes_count = options->has_processes ? options->nodes : cluster.ranks;
    row("setting: processes", processes_count + options->servers, "");
    row("setting: runtimes", processes_count * options->runtimes, "");
    row("setting: threads of each", options->config.threads, "");
    row("setting: packets lost", options->loss_percent, "%");
    row("setting: busy processes", options->busy, "");
    if (!(options->scenario != NULL ? scenario_run(ranks_sites()) : run_phases())) {
        return false;
    }
    phase_end();
    const struct totals totals = totals_now();
    ranks_add_rows();
    row("dropped: queue of the socket full", (double)totals.packets_dropped_kernel, "packets");
    row("dropped: receive buffers taken", (double)totals.packets_dropped_quota, "packets");
    row("dropped: nothing to send with", (double)totals.packets_dropped_send, "packets");
    row("whole run: peak resident memory", memory_kib(RESIDENT_MOST) / 1024, "MiB");
    row("whole run: joins not done in a minute", cluster.joins_late, "in all");
    row("whole run: verdicts, the right ones too", (double)totals.verdicts, "in all");
    return true;
}

/* Otherwise the cluster would never form, and the run would fail only after --limit. */
static bool members_fit(void) {
    const struct options *options = &cluster.options;
    const uint32_t members = options->nodes + options->outside;
    return members <= options->config.members_max ||
           (options->scenario != NULL && !plan_needs_bootstrap()) ||
           request_error("members_max is %u, but the cluster has %u members; raise it with --set",
                         options->config.members_max, members);
}

static bool dry_run(void) {
    if (!members_fit() || !loss_prepare() || !nodes_check()) {
        return false;
    }
    record_dry_run(&cluster.options.config, clock_mode_name(cluster.options.clock),
                   plan_scenario() != NULL ? plan_scenario()->settings.seed : 0, 0);
    return true;
}

static int run_without_nodes(void) {
    if (results_request.is_comparing) {
        return command_compare();
    }
    if (results_request.is_reading) {
        return command_read();
    }
    return request_is_sweep() ? command_sweep() : command_simulate();
}

static int run_command(int count, char **arguments) {
    const int code = options_parse(count, arguments);
    if (code >= 0) {
        return code;
    }
    if (cluster.ranks > 1 && !request_starts_nodes()) {
        fail("several ranks", "--sweep, --repeat, --simulate, --read and --compare need a single "
                              "rank; save each run with --output, and combine them with --read");
        return 2;
    }
    if (!output_prepare()) {
        return 1;
    }
    const char *scenario_path = request_argument("scenario");
    uint64_t hash;
    record_begin(scenario_path != NULL && plan_file_hash(scenario_path, &hash) ? &hash : NULL);
    if (!request_starts_nodes()) {
        return run_without_nodes();
    }
    if (results_request.is_dry_run) {
        return dry_run() ? 0 : 1;
    }
    watch_open();
    if (!members_fit() || !loss_prepare() || !busy_prepare() || !nodes_open() || !run()) {
        cluster.has_failed = true;
    }
    if (cluster.is_in_phase) { /* it has failed, possibly because it was suspended */
        phase_end();
    }
    if (cluster.is_terminal) {
        fputs("\r\033[K", stderr);
    }
    if (!record_finish(scenario_json())) {
        cluster.has_failed = true;
    }
    nodes_close();
    return cluster.has_failed ? 1 : 0;
}

int main(int count, char **arguments) {
    keeper_main(count, arguments);
    if (!ranks_open(arguments)) {
        return 2;
    }
    if (cluster.rank > 0) {
        return ranks_serve(options_parse, count, arguments);
    }
    const int code = run_command(count, arguments);
    ranks_close();
    return code;
}
