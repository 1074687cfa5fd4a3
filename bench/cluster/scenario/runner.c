/* bench/cluster/scenario/runner.c - see runner.h. */
#include "bench/cluster/scenario/runner.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/engine/engine.h"
#include "bench/cluster/engine/servers.h"
#include "bench/cluster/scenario/calls.h"
#include "bench/cluster/scenario/faults.h"
#include "bench/cluster/scenario/outside.h"
#include "bench/cluster/scenario/plan.h"
#include "bench/cluster/scenario/report.h"
#include "tools/sim/engine/event_queue.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/engine/sampling.h"
#include "tools/sim/scenario/scenario.h"
#include <stdlib.h>

enum { DRAIN_BATCH = 4096 };
#define SNAPSHOT_INTERVAL_NS (100 * NS_PER_MS)

/* The first two have an action as their item. */
enum step { STEP_ACTION, STEP_ACTION_END, STEP_MARK };

static struct {
    const struct sites *sites;
    struct event_queue steps; /* in the scenario's time */
    struct random random;
    struct site_command *commands; /* not sent yet */
    size_t commands_count, commands_capacity;
    uint64_t begin_ns, snapshot_ns;
    uint64_t lateness_ns;           /* the most that a step was behind its schedule */
    uint64_t hint_turns;            /* taken so far, over all hosts */
    uint32_t unanswered[NODES_MAX]; /* whom each host's request is waiting for, or SIM_NOBODY */
} runner;

/* Commands and observations. */

static void add_command(struct site_command command) {
    runner.commands = sim_reserve_one(runner.commands, runner.commands_count,
                                      &runner.commands_capacity, sizeof(command));
    runner.commands[runner.commands_count++] = command;
}

static void send_commands(void) {
    if (runner.commands_count > 0) {
        runner.sites->apply(runner.commands, runner.commands_count);
        recorder_applied(runner.commands, runner.commands_count);
        runner.commands_count = 0;
        for (uint32_t host = own_nodes(); host < cluster.options.nodes; host++) {
            server_set_paused(host, faults_has(host, SIM_PAUSE));
        }
    }
}

static void on_created(uint32_t host) {
    add_command((struct site_command){
        .kind = SITE_HOST_UP, .host = host, .address = cluster.nodes[host].address});
}

/* The command stops the node, so crashes are simultaneous however long the destruction takes. */
static void crash(uint32_t host, bool is_only_process) {
    if (calls_add(CALL_DESTROY, host, 0)) {
        recorder_boot(host, true);
        const bool is_silent = !is_only_process && random_below(&runner.random, 2) == 0;
        add_command((struct site_command){.kind = is_silent ? SITE_MACHINE_DOWN : SITE_PROCESS_DOWN,
                                          .host = host});
    }
}

/* Brings the recorder up to date, and returns the current time. */
static uint64_t observe(void) {
    static struct observation batch[DRAIN_BATCH];
    const uint64_t until_ns = plan_now_ns();
    size_t count;
    do {
        count = runner.sites->drain(batch, DRAIN_BATCH);
        for (size_t i = 0; i < count; i++) {
            recorder_advance(batch[i].at_ns);
            recorder_observe(&batch[i]);
            if (batch[i].kind == OBSERVED_LEAVE_ENDED && faults_is_up(batch[i].host)) {
                crash(batch[i].host, true);
            }
        }
    } while (count > 0 && batch[count - 1].at_ns < until_ns);
    recorder_advance(until_ns); /* later observations may still be on their way */
    return plan_now_ns();
}

/* Actions. */

static void join(uint32_t host, int64_t through) {
    if (through >= 0 && through != host) {
        (void)calls_add(CALL_JOIN, host, (uint32_t)through);
    }
}

static void start(uint32_t host, int64_t through) {
    if (calls_add(CALL_CREATE, host, 0)) {
        recorder_boot(host, false);
        join(host, through);
    }
}

static void hint(uint32_t host, uint32_t subject) {
    add_command((struct site_command){.kind = SITE_HINT, .host = host, .subject = subject});
}

/* A server's machine stays up, because the other servers would see its closed ports anyway. */
static void request_of_server(const struct sim_action *action, bool is_end, uint32_t host) {
    if (action->kind == SIM_START || is_end) {
        if (!server_is_running(host)) {
            recorder_boot(host, false);
            (void)server_start(host, action->amount);
            on_created(host);
        }
        return;
    }
    if (server_kill(host)) {
        recorder_boot(host, true);
        add_command((struct site_command){.kind = SITE_PROCESS_DOWN, .host = host});
    }
    if (action->kind == SIM_RESTART && (action->flag & SIM_RESTART_FORGETS)) {
        server_wipe(host);
    }
}

static void request(const struct sim_action *action, bool is_end, uint32_t host) {
    switch (action->kind) {
    case SIM_START:
        start(host, action->amount);
        break;
    case SIM_CRASH:
        crash(host, (action->flag & SIM_CRASH_PROCESS) != 0);
        break;
    case SIM_RESTART:
        if (is_end) {
            start(host, action->amount);
        } else {
            crash(host, false);
        }
        break;
    case SIM_JOIN:
        join(host, action->amount);
        break;
    case SIM_HINT:
        hint(host, (uint32_t)action->amount);
        break;
    default:
        (void)calls_add(action->kind == SIM_LEAVE ? CALL_LEAVE : CALL_METADATA, host, 0);
    }
}

static void act(const struct sim_action *action, uint32_t number, bool is_end, uint64_t now_ns) {
    recorder_action(action, is_end);
    scenario_report_action(action, is_end, now_ns);
    if (!sim_is_request(action->kind)) {
        add_command((struct site_command){.kind = is_end ? SITE_FAULT_END : SITE_FAULT_BEGIN,
                                          .number = number,
                                          .action = *action});
        return;
    }
    for (uint32_t i = 0; i < action->who.count; i++) {
        const uint32_t host = action->who.first + i * action->who.step;
        (plan_is_server(host) ? request_of_server : request)(action, is_end, host);
    }
}

static void schedule(enum step step, uint64_t at_ns, struct sim_action *action) {
    event_queue_push(&runner.steps,
                     &(struct event){.time_ns = at_ns, .item = action, .kind = step});
}

static void take_step(const struct event *step, uint64_t now_ns) {
    struct sim_action *action = step->item;
    runner.lateness_ns = max_of(runner.lateness_ns, now_ns - runner.begin_ns - step->time_ns);
    if (step->kind == STEP_MARK) {
        recorder_mark();
        return;
    }
    const uint32_t number = 1 + (uint32_t)(action - plan_scenario()->actions);
    act(action, number, step->kind == STEP_ACTION_END, now_ns);
    if (step->kind == STEP_ACTION && (action->duration_ns > 0 || action->kind == SIM_RESTART)) {
        schedule(STEP_ACTION_END, step->time_ns + action->duration_ns, action);
    }
}

/* Hints, from the same model of an application as in tools/sim/engine/hints.c. */

static bool is_answered(uint32_t client, uint32_t server) {
    const uint64_t loss_ppm = sim_round_trip_loss_ppm(faults_network_loss_ppm());
    return !sample_chance(&runner.random, loss_ppm) && faults_is_up(server) &&
           faults_is_receiving(server) && faults_is_receiving(client) &&
           faults_delivers(client, server) && faults_delivers(server, client);
}

static uint32_t first_unanswered(uint32_t client) {
    for (uint32_t i = 0; i < SIM_REQUESTS_PER_INTERVAL; i++) {
        const uint32_t server = (uint32_t)random_below(&runner.random, cluster.options.nodes);
        if (server != client && plan_is_owner(server) && !is_answered(client, server) &&
            recorder_prefers(client, server)) {
            return server;
        }
    }
    return SIM_NOBODY;
}

/* The hosts take turns, evenly over each interval. Missed intervals are skipped. */
static void give_hints(uint64_t elapsed_ns) {
    const uint64_t interval_ns = plan_scenario()->settings.hint_interval_ns;
    const uint32_t hosts = cluster.options.nodes;
    const uint64_t due = interval_ns > 0 ? elapsed_ns / (interval_ns / hosts) : 0;
    for (uint64_t turn = runner.hint_turns; turn < min_of(due, runner.hint_turns + hosts); turn++) {
        const uint32_t host = (uint32_t)(turn % hosts);
        if (runner.unanswered[host] != SIM_NOBODY) {
            hint(host, runner.unanswered[host]);
        }
        const bool sends = faults_is_up(host) && !faults_is_frozen(host) && !plan_is_server(host);
        runner.unanswered[host] = sends ? first_unanswered(host) : SIM_NOBODY;
    }
    runner.hint_turns = due;
}

/* The run. */

static void take_snapshot(uint64_t now_ns) {
    const struct impact_snapshot snapshot = recorder_take_worst();
    scenario_report_snapshot(&snapshot, recorder_take_worst_requests(), now_ns);
    runner.snapshot_ns = now_ns;
}

/* Returns false once the scenario is over. */
static bool iterate(void) {
    const uint64_t duration_ns = plan_scenario()->duration_ns;
    const uint64_t now_ns = observe();
    const uint64_t elapsed_ns = min_of(now_ns - runner.begin_ns, duration_ns);
    if (event_queue_time(&runner.steps) <= elapsed_ns) {
        recorder_advance(now_ns);
    }
    while (event_queue_time(&runner.steps) <= elapsed_ns) {
        const struct event step = event_queue_pop(&runner.steps);
        take_step(&step, now_ns);
    }
    engine_check();
    give_hints(elapsed_ns);
    send_commands();
    const bool has_calls = calls_step();
    send_commands();
    if (now_ns - runner.snapshot_ns >= SNAPSHOT_INTERVAL_NS) {
        take_snapshot(now_ns);
    }
    return !cluster.has_failed && (elapsed_ns < duration_ns || has_calls);
}

static void play(void) {
    while (iterate()) {
        watch_turn();
    }
}

/* Heals all faults, completes the restarts in progress, and waits until the nodes agree. */
static void settle(void) {
    const struct sim_action heal = {.kind = SIM_HEAL, .who = {0, cluster.options.nodes, 1}};
    const uint64_t now_ns = observe();
    act(&heal, 0, false, now_ns);
    while (runner.steps.count > 0) {
        const struct sim_action *action = event_queue_pop(&runner.steps).item;
        if (action->kind == SIM_RESTART) {
            act(action, 0, true, now_ns);
        }
    }
    const double until_s = now_s() + cluster.options.limit_s;
    while ((iterate() || !nodes_agree(RINGS)) && !cluster.has_failed) {
        if (now_s() > until_s) {
            agreement_fail("settle");
        }
        watch_turn();
    }
}

static void prepare(const struct scenario *scenario) {
    runner.random = random_of_seed(scenario->settings.seed);
    for (uint32_t host = 0; host < scenario->settings.hosts; host++) {
        runner.unanswered[host] = SIM_NOBODY;
    }
    schedule(STEP_MARK, scenario->mark_ns, NULL); /* precedes the actions of its instant */
    for (size_t i = 0; i < scenario->count; i++) {
        struct sim_action *action = &scenario->actions[i];
        if (!(plan_needs_bootstrap() && action->kind == SIM_START && action->at_ns == 0)) {
            schedule(STEP_ACTION, action->at_ns, action);
        }
    }
    recorder_open();
    recorder_advance(plan_now_ns());
    calls_open(on_created);
    send_commands();
}

/* The recorder assumes that all nodes agree at first, so check that once they are observed. */
static bool form_cluster(void) {
    if (!outside_prepare() || (plan_needs_bootstrap() && !bootstrap()) || !outside_wait() ||
        !engine_open()) {
        return false;
    }
    runner.sites->apply(&(struct site_command){.kind = SITE_OBSERVE}, 1);
    return (!plan_needs_bootstrap() || wait_agreed("before the scenario", RINGS)) && loss_begin() &&
           busy_begin();
}

bool scenario_run(const struct sites *sites) {
    struct recording recording;
    runner.sites = sites;
    if (!form_cluster()) {
        cluster.has_failed = true;
        outside_close();
        engine_close(NULL);
        return false;
    }
    prepare(plan_scenario());
    struct usage usage = usage_begin();
    const uint64_t own_cpu_ns = clock_thread_cpu_ns();
    phase_begin_timed("scenario", (double)plan_scenario()->duration_ns / NS_PER_S);
    scenario_report_open();
    engine_start_client();
    runner.begin_ns = plan_now_ns();
    play();
    if (plan_scenario()->is_settling && !cluster.has_failed) {
        settle();
    }
    take_snapshot(observe());
    take_snapshot(plan_now_ns()); /* an empty interval, which shows the final state */
    calls_close();
    outside_close();
    usage_end(&usage);
    row_real("scenario: CPU of the nodes", usage.cpu_s, "s");
    row_real("scenario: CPU of the runner", (double)(clock_thread_cpu_ns() - own_cpu_ns) / NS_PER_S,
             "s");
    row("scenario: lateness of actions, max", (double)runner.lateness_ns / NS_PER_MS, "ms");
    recorder_close(&recording);
    scenario_report_close(&recording);
    engine_close(scenario_json());
    free(runner.steps.events);
    free(runner.commands);
    return !cluster.has_failed;
}
