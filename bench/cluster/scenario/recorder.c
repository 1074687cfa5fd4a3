/* bench/cluster/scenario/recorder.c - see recorder.h. */
#include "bench/cluster/scenario/recorder.h"
#include "base/min_max.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/engine/servers.h"
#include "bench/cluster/scenario/calls.h"
#include "bench/cluster/scenario/faults.h"
#include "bench/cluster/scenario/plan.h"
#include "tools/sim/checkers/truth/watch.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/report/detection.h"
#include "tools/sim/scenario/scenario.h"
#include <stdlib.h>
#include <string.h>

struct recorded_host {
    uint8_t *statuses; /* of each member; LEFT if it is unknown */
    uint64_t *owners;
    uint64_t generation; /* 0 until it changes */
    bool is_leaving;
    bool was_faulty;
};

static struct {
    uint32_t count;
    struct recorded_host *hosts;
    struct impact *impact;
    struct detection *detection;
    struct recording recording;
    struct impact_snapshot worst; /* of the current interval */
    uint64_t now_ns;
    bool is_marked;
    bool is_truth_stale, are_links_stale;
} recorder;

/* The truth. */

static enum reach_state state_of(const void *context, uint32_t host) {
    (void)context;
    if (!faults_is_up(host) || recorder.hosts[host].is_leaving) {
        return REACH_DOWN;
    }
    if (!faults_is_receiving(host)) {
        return REACH_SILENT;
    }
    const bool is_lossy = faults_has(host, SIM_LOSS_IN) || faults_has(host, SIM_LOSS_OUT);
    return is_lossy ? REACH_IMPAIRED : REACH_WORKING;
}

static bool is_owner(const void *context, uint32_t host) {
    (void)context;
    return plan_is_owner(host);
}

static bool delivers(const void *context, uint32_t from, uint32_t to) {
    (void)context;
    return faults_delivers(from, to);
}

/* As in the simulator, the next action already sees a start or a crash, however long that takes. */
static bool is_up(const void *context, uint32_t host) {
    (void)context;
    return calls_has_node(host) || server_is_running(host);
}

static bool was_faulty(const void *context, uint32_t host) {
    (void)context;
    return recorder.hosts[host].was_faulty;
}

static bool considers_live(const void *context, uint32_t host, uint32_t subject) {
    (void)context;
    return !plan_is_server(host) && recorder.hosts[host].statuses[subject] < HENGE_DEAD;
}

void recorder_open(void) {
    const struct sim_settings *settings = &plan_scenario()->settings;
    const struct detection_truth truth = {NULL, is_up, was_faulty, considers_live};
    const uint32_t count = settings->hosts;
    recorder.count = count;
    recorder.hosts = sim_zeroed(count, sizeof(*recorder.hosts));
    recorder.detection = detection_create(count, &truth);
    recorder.impact = impact_create(count, settings->zones > 0 ? (uint32_t)settings->zones : 1);
    if (recorder.impact == NULL) {
        sim_no_memory();
    }
    impact_limit_observers(recorder.impact, own_nodes());
    for (uint32_t i = 0; i < own_nodes(); i++) {
        struct recorded_host *host = &recorder.hosts[i];
        host->statuses = sim_zeroed(count, sizeof(*host->statuses)); /* all ALIVE */
        host->owners = sim_zeroed(member_set_words(count), sizeof(*host->owners));
        plan_owners(host->owners);
        impact_start(recorder.impact, i, host->owners);
    }
}

void recorder_close(struct recording *recording_out) {
    *recording_out = recorder.recording;
    recording_out->figures.update_bytes = UINT64_MAX;
    detection_finish(recorder.detection, &recording_out->figures);
    impact_finish(recorder.impact, &recording_out->figures.impact);
    detection_destroy(recorder.detection);
    impact_destroy(recorder.impact);
    for (uint32_t i = 0; i < recorder.count; i++) {
        free(recorder.hosts[i].statuses);
        free(recorder.hosts[i].owners);
    }
    free(recorder.hosts);
}

static void update_worst(void) {
    struct impact_snapshot now, *worst = &recorder.worst;
    if (!impact_snapshot(recorder.impact, &now)) {
        sim_no_memory();
    }
    worst->flagged = max_of(worst->flagged, now.flagged);
    worst->flagged_reachable = max_of(worst->flagged_reachable, now.flagged_reachable);
    worst->rings = max_of(worst->rings, now.rings);
    if (worst->observers == 0 ||
        now.agreeing * worst->observers < worst->agreeing * now.observers) {
        worst->agreeing = now.agreeing;
        worst->observers = now.observers;
    }
}

void recorder_advance(uint64_t now_ns) {
    if (recorder.is_truth_stale) {
        const struct reach_truth truth = {NULL, state_of, is_owner, delivers};
        impact_truth(recorder.impact, &truth);
        if (recorder.are_links_stale) {
            impact_links(recorder.impact, &truth);
        }
        recorder.is_truth_stale = recorder.are_links_stale = false;
    }
    update_worst();
    recorder.now_ns = time_later(recorder.now_ns, now_ns);
    impact_advance(recorder.impact, recorder.now_ns);
}

void recorder_mark(void) {
    recorder.is_marked = true;
    impact_mark(recorder.impact);
}

/* Actions. */

static bool makes_faulty(const struct sim_action *action) {
    const uint8_t kind = action->kind;
    if (kind == SIM_LINK_DELAY) {
        return (uint64_t)action->amount > WATCH_DELAY_LIGHT_NS;
    }
    return kind == SIM_CRASH || kind == SIM_RESTART || kind == SIM_LEAVE ||
           (sim_is_fault(kind) && !sim_is_of_network(kind));
}

static void add_to_fault_set(const struct sim_hosts *hosts) {
    for (uint32_t i = 0; i < hosts->count; i++) {
        recorder.hosts[hosts->first + i * hosts->step].was_faulty = true;
    }
}

void recorder_action(const struct sim_action *action, bool is_end) {
    if (makes_faulty(action)) {
        add_to_fault_set(&action->who);
        add_to_fault_set(&action->other);
    }
    for (uint32_t i = 0; action->kind == SIM_LEAVE && i < action->who.count; i++) {
        recorder.hosts[action->who.first + i * action->who.step].is_leaving = true;
        recorder.is_truth_stale = true;
    }
    if (recorder.is_marked) {
        detection_action(recorder.detection, action, is_end, recorder.now_ns);
    }
}

void recorder_boot(uint32_t host, bool is_end) {
    if (!is_end) {
        recorder.hosts[host].is_leaving = false;
    }
    /* A server does not report its generation, but that is at least the time of its start. */
    if (!is_end && plan_is_server(host)) {
        recorder.hosts[host].generation = clock_wall_ms();
    }
    detection_boot(recorder.detection, host, is_end);
}

void recorder_applied(const struct site_command *commands, size_t count) {
    for (size_t i = 0; i < count; i++) {
        recorder.is_truth_stale |= commands[i].kind != SITE_HINT;
        recorder.are_links_stale |=
            commands[i].kind == SITE_FAULT_END || sim_changes_links(commands[i].action.kind);
    }
}

/* Observations. */

static void count_verdict(uint32_t host, uint32_t subject) {
    struct checkers_counts *counts = &recorder.recording.counts;
    counts->verdicts++;
    if (!faults_is_up(subject)) {
        counts->verdicts_about_down++;
    } else if (recorder.hosts[subject].was_faulty) {
        counts->verdicts_about_faulty++;
    } else {
        counts->false_positives++;
        counts->false_positives_healthy += !recorder.hosts[host].was_faulty;
    }
}

static void observe_member(const struct observation *seen) {
    struct recorded_host *subject = &recorder.hosts[seen->subject];
    if (seen->subject == seen->host) {
        subject->generation = seen->generation;
        return;
    }
    recorder.hosts[seen->host].statuses[seen->subject] = seen->status;
    impact_route(recorder.impact, seen->host, seen->subject, seen->state);
    if ((seen->changes & DETECTION_DEAD) && faults_is_up(seen->subject) &&
        seen->generation >= subject->generation) {
        impact_death(recorder.impact, seen->host, seen->subject);
    }
    if (seen->is_verdict) {
        count_verdict(seen->host, seen->subject);
    }
    if (recorder.is_marked) {
        detection_change(recorder.detection, seen->host, seen->subject, seen->changes,
                         recorder.now_ns);
    }
}

void recorder_observe(const struct observation *observation) {
    struct recorded_host *host = &recorder.hosts[observation->host];
    switch (observation->kind) {
    case OBSERVED_MEMBER:
        observe_member(observation);
        break;
    case OBSERVED_PATH:
        impact_route(recorder.impact, observation->host, observation->subject, observation->state);
        break;
    case OBSERVED_OWNER_ADDED:
    case OBSERVED_OWNER_REMOVED:
        member_set_put(host->owners, observation->subject,
                       observation->kind == OBSERVED_OWNER_ADDED);
        break;
    case OBSERVED_RING:
        impact_ring(recorder.impact, observation->host, host->owners);
        break;
    case OBSERVED_START:
        host->generation = observation->generation;
        memset(host->statuses, HENGE_LEFT, recorder.count);
        impact_start(recorder.impact, observation->host, host->owners);
        break;
    case OBSERVED_ABSENCE:
        impact_absence(recorder.impact, observation->host);
        break;
    case OBSERVED_OVERFLOW:
        recorder.recording.overflows++;
        break;
    default:
        break;
    }
}

bool recorder_prefers(uint32_t host, uint32_t subject) {
    return recorder.hosts[host].statuses[subject] == HENGE_ALIVE &&
           impact_is_preferred(recorder.impact, host, subject);
}

struct request_shares recorder_take_worst_requests(void) {
    return impact_take_worst_requests(recorder.impact);
}

struct impact_snapshot recorder_take_worst(void) {
    update_worst();
    const struct impact_snapshot worst = recorder.worst;
    recorder.worst = (struct impact_snapshot){0};
    return worst;
}
