/* tools/sim/checkers/traffic/i34_recovery.c - I34: a fault does not outlive its cause.
 *
 * On a thin link or a slow host, the traffic that a fault provokes can cause losses, which provoke
 * more traffic: a metastable failure (Bronson et al., HotOS 2021). The other liveness checkers wait
 * for such limits to be lifted. This one judges while they remain, provided that they leave an idle
 * cluster ample headroom.
 *
 * MAJORITY_PERIODS after the last other fault, every node of a complete cluster has a majority.
 * After TRAFFIC_PERIODS, no uplink is half full, and the cluster sends under twice its idle
 * traffic in one of any two consecutive windows of WINDOW_PERIODS. */
#include "base/min_max.h"
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

enum {
    MAJORITY_PERIODS = 60,
    TRAFFIC_PERIODS = 120,
    WINDOW_PERIODS = 10,
    /* Per host and period. An idle host sends two packets and receives two, and takes about 220
     * bytes of the uplink of one of three zones. */
    UPLINK_BYTES_MIN = 2800,
    READ_PACKETS_MIN = 50,
    IDLE_PACKETS = 2,
    CONTACT_PACKETS = 6 /* per second, as in I15 */
};

struct recovery {
    uint64_t window_ns; /* when the window started */
    uint64_t packets;   /* sent before that */
    uint64_t (*offered_ns)[UPLINK_WAYS];
    bool is_busy;         /* the last window had twice the idle traffic */
    uint64_t reported_ns; /* the end of the fault that was reported last */
};

static bool init(struct watch *watch, void *state) {
    struct recovery *own = state;
    own->offered_ns = calloc(watch->hosts_count, sizeof(*own->offered_ns));
    return own->offered_ns != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct recovery *own = state;
    (void)watch;
    free(own->offered_ns);
}

static bool leaves_headroom(const struct watch *watch, uint32_t host, uint8_t kind) {
    const uint64_t amount = (uint64_t)sim_fault_amount(watch->sim, host, kind);
    if (kind == SIM_UPLINK) {
        /* Gossip does not slow down with the probes. */
        const uint64_t period_ms = time_earlier(watch->period_ns, NS_PER_S) / NS_PER_MS;
        return amount == 0 || amount * period_ms >= UPLINK_BYTES_MIN * UINT64_C(1000);
    }
    return kind == SIM_SLOW && amount <= watch->period_ns / READ_PACKETS_MIN;
}

/* When the last fault or action ended, which may be in the future. */
static uint64_t disturbed_ns(const struct watch *watch) {
    uint64_t last_ns = watch->last_act_ns;
    for (uint32_t kind = SIM_PAUSE; kind < SIM_ACTION_KINDS; kind++) {
        last_ns = time_later(last_ns, watch->network_ns[kind]);
        for (uint32_t host = 0; host < watch->hosts_count; host++) {
            const uint64_t end_ns = watch->hosts[host].fault_ns[kind];
            if (end_ns <= watch->now_ns || !leaves_headroom(watch, host, (uint8_t)kind)) {
                last_ns = time_later(last_ns, end_ns);
            }
        }
    }
    return last_ns;
}

/* Returns whether this time is that long after the last fault, which is reported only once. */
static bool is_overdue(struct watch *watch, struct recovery *own, uint64_t at_ns,
                       uint64_t periods) {
    const uint64_t period_ns =
        time_later(watch->period_ns * (1 + watch->skipped_periods), NS_PER_S);
    const uint64_t from_ns = disturbed_ns(watch);
    if (watch->is_heavy_always || from_ns > at_ns || at_ns - from_ns <= periods * period_ns ||
        own->reported_ns == from_ns) {
        return false;
    }
    own->reported_ns = from_ns;
    return true;
}

static void judge_majority(struct watch *watch, struct recovery *own) {
    uint32_t lacking = 0;
    bool is_complete = watch->up_count == watch->hosts_count;
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        lacking += watch->hosts[host].is_up && !watch->hosts[host].claims_majority;
        is_complete &= !watch->hosts[host].is_evicted;
    }
    watch->counts.majority_since_ns =
        lacking > 0 ? WATCH_NEVER : time_earlier(watch->counts.majority_since_ns, watch->now_ns);
    if (lacking > 0 && is_complete && watch_can_all_meet(watch) &&
        is_overdue(watch, own, watch->now_ns, MAJORITY_PERIODS)) {
        watch_report(watch, 34, SIM_NOBODY, SIM_NOBODY,
                     "%u nodes have no majority, although the fault has ended", lacking);
    }
}

/* Returns the load of the fullest uplink in the window that ends now. */
static uint64_t take_load_percent(const struct watch *watch, struct recovery *own) {
    uint64_t most_ns = 0;
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        for (enum uplink_way way = 0; way < UPLINK_WAYS; way++) {
            const uint64_t total_ns = sim_uplink_offered_ns(watch->sim, host, way);
            const uint64_t before_ns = own->offered_ns[host][way];
            /* An uplink that has replaced another one counts from zero. */
            most_ns = max_of(most_ns, total_ns >= before_ns ? total_ns - before_ns : total_ns);
            own->offered_ns[host][way] = total_ns;
        }
    }
    return 100 * most_ns / (watch->now_ns - own->window_ns);
}

/* On other networks, probes need retries even without a fault. */
static bool has_idle_level(const struct watch *watch) {
    const struct sim_network *network = &sim_settings(watch->sim)->network;
    return watch->is_quiet && watch->delayed_ns < watch->now_ns && network->duplicate_ppm == 0 &&
           network->replay_ppm == 0;
}

static void judge_traffic(struct watch *watch, struct recovery *own) {
    const uint64_t length_ns = watch->now_ns - own->window_ns;
    const uint64_t percent = take_load_percent(watch, own);
    const uint64_t packets = watch_packets_sent(watch) - own->packets;
    const uint64_t idle = IDLE_PACKETS * length_ns * watch->up_count / watch->period_ns +
                          CONTACT_PACKETS * (length_ns / NS_PER_S + 1);
    /* In a small cluster, one update or suspicion doubles the traffic of a single window. */
    const bool was_busy = own->is_busy;
    own->is_busy = packets >= 2 * idle;
    const bool is_excessive = percent >= 50 || (own->is_busy && was_busy);
    watch->counts.uplink_percent = percent;
    watch->counts.uplink_calm_since_ns =
        percent >= 50 ? WATCH_NEVER
                      : time_earlier(watch->counts.uplink_calm_since_ns, watch->now_ns);
    watch->counts.idle_since_ns =
        is_excessive ? WATCH_NEVER : time_earlier(watch->counts.idle_since_ns, watch->now_ns);
    if (is_excessive && has_idle_level(watch) &&
        is_overdue(watch, own, watch->now_ns, TRAFFIC_PERIODS)) {
        watch_report(watch, 34, SIM_NOBODY, SIM_NOBODY,
                     "%llu%% of the idle traffic, and %llu%% of an uplink, although the fault has "
                     "ended",
                     (unsigned long long)(100 * packets / idle), (unsigned long long)percent);
    }
    own->packets += packets;
    own->window_ns = watch->now_ns;
}

static void on_sample(struct watch *watch, void *state) {
    struct recovery *own = state;
    judge_majority(watch, own);
    if (watch->now_ns - own->window_ns >= WINDOW_PERIODS * time_later(watch->period_ns, NS_PER_S)) {
        judge_traffic(watch, own);
    }
}

const struct checker checker_recovery = {.number = 34,
                                         .state_bytes = sizeof(struct recovery),
                                         .init = init,
                                         .deinit = deinit,
                                         .on_sample = on_sample};
