/* tools/sim/checkers/detection/i12_crashes.c - I12: every crash is declared by all live nodes
 * within the SWIM bound, plus the time in which isolation withholds verdicts. A refutation wins
 * over its accusation.
 *
 * The bound: with round robin one prober reaches a member within 2N - 1 periods. L live probers of
 * N members leave it unprobed for k periods with a probability of about e^(-kL/N), so
 * PROBED_PERIODS * N/L are enough with 10^-10. Where many are down many probes fail, and local
 * health stretches the periods. Then come the longest suspicion and the dissemination of the
 * verdict. The time runs while no fault is under way. At the end no live member is held DEAD. */
#include "membership/detector/timeouts.h"
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

enum { PROBED_PERIODS = 24, SLACK_PERIODS = 3 };

struct crash {
    uint64_t at_ns; /* 0: none that is waited for */
    uint64_t generation;
};

struct crashes {
    struct crash *hosts;
};

static bool init(struct watch *watch, void *state) {
    struct crashes *own = state;
    own->hosts = calloc(watch->hosts_count, sizeof(*own->hosts));
    return own->hosts != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct crashes *own = state;
    (void)watch;
    free(own->hosts);
}

uint64_t crashes_bound_ns(const struct watch *watch) {
    uint64_t live = watch->up_count == 0 ? 1 : watch->up_count;
    uint64_t members = live + watch->missed;
    uint64_t probed = PROBED_PERIODS * members / live;
    probed = probed > 2 * members - 1 ? 2 * members - 1 : probed;
    probed *= 1 + watch->skipped_periods;
    /* Fully stretched when a quarter and more are down. */
    uint64_t stretch = 4 * watch->missed >= members
                           ? LOCAL_HEALTH_MAX
                           : LOCAL_HEALTH_MAX * 4 * watch->missed / members;
    /* The freeze lasts at most one longest suspicion; it may come when a third is silent at once.
     */
    uint64_t frozen_ns = watch->suspicion_max_ns;
    return (probed * (1 + stretch) + SLACK_PERIODS) * watch->period_ns + watch->suspicion_max_ns +
           frozen_ns + watch->dissemination_ns;
}

static void on_boot(struct watch *watch, void *state, uint32_t host, bool is_end) {
    struct crashes *own = state;
    const struct host_facts *facts = &watch->hosts[host];
    watch->missed -= own->hosts[host].at_ns != 0;
    own->hosts[host] = (struct crash){0};
    if (!is_end || facts->is_leaving || facts->issued_count == 0) {
        return;
    }
    watch->missed++;
    own->hosts[host] =
        (struct crash){.at_ns = watch->now_ns, .generation = facts->issued[0].generation};
}

static void check(struct watch *watch, uint32_t subject, struct crash *crash) {
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        if (!watch->hosts[host].is_up || watch->hosts[host].is_leaving) {
            continue;
        }
        const struct member *held = sim_look(watch->sim, host, subject);
        if (held != NULL && held->status < HENGE_DEAD &&
            member_generation(held) <= crash->generation) {
            watch_report(watch, 12, host, subject,
                         "crashed %llu ms ago, but is still considered %s",
                         (unsigned long long)((watch->now_ns - crash->at_ns) / 1000000),
                         watch_status_text(held->status));
        }
    }
    crash->at_ns = 0;
    watch->missed--;
}

static void on_sample(struct watch *watch, void *state) {
    struct crashes *own = state;
    if (watch->calm_ns == WATCH_NEVER || watch->is_heavy_always) {
        return;
    }
    uint64_t bound_ns = crashes_bound_ns(watch);
    for (uint32_t subject = 0; subject < watch->hosts_count; subject++) {
        struct crash *crash = &own->hosts[subject];
        /* Whoever booted since needs his time too: the last boot starts it anew. */
        uint64_t since_ns =
            time_later(time_later(crash->at_ns, watch->calm_ns), watch->last_boot_ns);
        if (crash->at_ns != 0 && watch->now_ns > since_ns + bound_ns) {
            check(watch, subject, crash);
        }
    }
}

/* Held DEAD, or buried so long ago that it is forgotten. One that has moved, remembers nobody and
 * whose seed has moved too cannot refute: it does not hear of it until its seed's name is resolved
 * again. */
static void check_living(struct watch *watch, uint32_t host, uint32_t subject) {
    if (!watch->hosts[subject].is_up || watch->hosts[subject].is_leaving ||
        !watch_can_meet(watch, host, subject)) {
        return;
    }
    const struct member *held = sim_look(watch->sim, host, subject);
    if (held == NULL) {
        watch_report(watch, 12, host, subject, "is alive, but unknown to this node");
    } else if (held->status == HENGE_DEAD) {
        watch_report(watch, 12, host, subject, "is alive, but considered DEAD at (%llu, %u)",
                     (unsigned long long)member_generation(held), held->version);
    }
}

/* Accusations that nobody may hold any more. */
static void on_finish(struct watch *watch, void *state) {
    (void)state;
    uint64_t since_ns = time_later(watch->calm_ns, watch->last_boot_ns);
    if (watch->calm_ns == WATCH_NEVER || watch->is_heavy_always ||
        watch->now_ns < since_ns + crashes_bound_ns(watch)) {
        return;
    }
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        if (!watch->hosts[host].is_up || watch->hosts[host].is_leaving) {
            continue;
        }
        for (uint32_t subject = 0; subject < watch->hosts_count; subject++) {
            check_living(watch, host, subject);
        }
    }
}

const struct checker checker_crashes = {.number = 12,
                                        .state_bytes = sizeof(struct crashes),
                                        .init = init,
                                        .deinit = deinit,
                                        .on_boot = on_boot,
                                        .on_sample = on_sample,
                                        .on_finish = on_finish};
