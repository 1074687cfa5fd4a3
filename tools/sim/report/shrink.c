/* tools/sim/report/shrink.c - see shrink.h. */
#include "tools/sim/report/shrink.h"
#include "base/clock.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>
#include <string.h>

struct shrink {
    struct scenario *scenario; /* changed for the next trial */
    const struct run_options *options;
    uint64_t end_ns; /* of the time that may be spent */
    uint8_t invariant;
    struct run_result *trial;
    /* The smallest that fails. */
    struct sim_settings settings;
    uint64_t duration_ns;
    struct sim_action *actions;
    size_t count;
};

static bool is_out_of_time(const struct shrink *shrink) {
    return shrink->trial->is_interrupted || clock_monotonic_ns() >= shrink->end_ns;
}

/* Keeps the changes since the last trial if the scenario still fails. Else undoes them. */
static bool still_fails(struct shrink *shrink) {
    struct scenario *scenario = shrink->scenario;
    const struct run_result *trial = shrink->trial;
    run_scenario(scenario, shrink->options, shrink->trial);
    for (size_t i = 0; trial->is_done && i < trial->violations_kept; i++) {
        if (trial->violations[i].invariant == shrink->invariant) {
            shrink->settings = scenario->settings;
            shrink->duration_ns = scenario->duration_ns;
            shrink->count = scenario->count;
            memcpy(shrink->actions, scenario->actions, scenario->count * sizeof(*shrink->actions));
            return true;
        }
    }
    scenario->settings = shrink->settings;
    scenario->duration_ns = shrink->duration_ns;
    scenario->count = shrink->count;
    memcpy(scenario->actions, shrink->actions, shrink->count * sizeof(*shrink->actions));
    return false;
}

static bool drop_actions(struct shrink *shrink) {
    struct scenario *scenario = shrink->scenario;
    bool is_smaller = false;
    for (size_t part = scenario->count / 2; part > 0; part /= 2) {
        for (size_t from = 0; from + part <= scenario->count && !is_out_of_time(shrink);) {
            struct sim_action *dropped = &scenario->actions[from];
            scenario->count -= part;
            memmove(dropped, dropped + part, (scenario->count - from) * sizeof(*dropped));
            if (still_fails(shrink)) {
                is_smaller = true;
            } else {
                from += part;
            }
        }
    }
    return is_smaller;
}

static bool halve_durations(struct shrink *shrink) {
    struct scenario *scenario = shrink->scenario;
    bool is_smaller = false;
    for (size_t i = 0; i < scenario->count && !is_out_of_time(shrink); i++) {
        struct sim_action *action = &scenario->actions[i];
        while (action->duration_ns >= 2 * NS_PER_MS && !is_out_of_time(shrink)) {
            action->duration_ns /= 2;
            if (!still_fails(shrink)) {
                break;
            }
            is_smaller = true;
        }
    }
    return is_smaller;
}

/* Only the first `hosts` are there, and nothing is said of the others. */
static void keep_hosts(struct scenario *scenario, uint32_t hosts) {
    size_t kept = 0;
    sim_settings_hosts(&scenario->settings, hosts);
    for (size_t i = 0; i < scenario->count; i++) {
        struct sim_action action = scenario->actions[i];
        sim_hosts_trim(&action.who, hosts);
        sim_hosts_trim(&action.other, hosts);
        bool is_gone = action.amount >= hosts;
        if (is_gone && (action.kind == SIM_START || action.kind == SIM_RESTART)) {
            action.amount = -1;
        }
        if (action.who.count > 0 && (!sim_is_of_links(action.kind) || action.other.count > 0) &&
            !(is_gone &&
              (action.kind == SIM_EVICT || action.kind == SIM_JOIN || action.kind == SIM_HINT))) {
            scenario->actions[kept++] = action;
        }
    }
    scenario->count = kept;
}

static bool drop_hosts(struct shrink *shrink) {
    bool is_smaller = false;
    uint32_t step = shrink->settings.hosts / 2;
    while (step > 0 && !is_out_of_time(shrink)) {
        uint32_t before = shrink->settings.hosts;
        if (before < step + 2) {
            step = before > 2 ? before - 2 : 0;
            continue;
        }
        keep_hosts(shrink->scenario, before - step);
        if (still_fails(shrink)) {
            is_smaller = true;
        } else {
            step /= 2;
        }
    }
    return is_smaller;
}

/* The first or the last half of an action's hosts, as long as one of them will do. */
static bool narrow_hosts(struct shrink *shrink) {
    bool is_smaller = false;
    for (size_t i = 0; i < shrink->count && !is_out_of_time(shrink);) {
        struct sim_hosts *who = &shrink->scenario->actions[i].who;
        uint32_t half = who->count / 2;
        bool fails = false;
        for (int part = 0; half > 0 && part < 2 && !fails; part++) {
            who->first += part == 0 ? 0 : half * who->step;
            who->count = part == 0 ? half : who->count - half;
            who->step = who->count > 1 ? who->step : 1;
            fails = still_fails(shrink);
        }
        is_smaller |= fails;
        i += !fails;
    }
    return is_smaller;
}

/* Tries the default for each of the randomly drawn network settings. */
static bool calm_network(struct shrink *shrink) {
    struct sim_settings defaults;
    struct sim_settings *now = &shrink->scenario->settings;
    bool is_smaller = false;
    sim_settings_init(&defaults, now->hosts, now->seed);
    for (int part = 0; part < 4 && !is_out_of_time(shrink); part++) {
        if (part == 0) {
            now->network = defaults.network;
        } else if (part == 1) {
            now->network.loss_ppm = 0;
        } else if (part == 2) {
            now->network.delay_random_ns = defaults.network.delay_random_ns;
        } else {
            now->zones = 0;
        }
        bool is_changed =
            now->zones != shrink->settings.zones ||
            memcmp(&now->network, &shrink->settings.network, sizeof(now->network)) != 0;
        is_smaller |= is_changed && still_fails(shrink);
    }
    return is_smaller;
}

static bool cut_end(struct shrink *shrink) {
    bool is_smaller = false;
    while (shrink->duration_ns > NS_PER_S && !is_out_of_time(shrink)) {
        shrink->scenario->duration_ns = shrink->duration_ns / 4 * 3;
        if (!still_fails(shrink)) {
            break;
        }
        is_smaller = true;
    }
    return is_smaller;
}

void shrink_scenario(struct scenario *scenario, const struct run_options *options,
                     uint8_t invariant, uint64_t budget_ms) {
    if (scenario->actions == NULL) {
        return; /* nothing happens in it */
    }
    struct shrink shrink = {.scenario = scenario,
                            .options = options,
                            .end_ns = clock_monotonic_ns() + budget_ms * NS_PER_MS,
                            .invariant = invariant,
                            .trial = sim_zeroed(1, sizeof(struct run_result)),
                            .settings = scenario->settings,
                            .duration_ns = scenario->duration_ns,
                            .actions = sim_zeroed(scenario->count + 1, sizeof(*shrink.actions)),
                            .count = scenario->count};
    bool is_smaller = true;
    memcpy(shrink.actions, scenario->actions, scenario->count * sizeof(*shrink.actions));
    while (is_smaller && !is_out_of_time(&shrink)) {
        is_smaller = drop_actions(&shrink);
        is_smaller |= drop_hosts(&shrink);
        is_smaller |= narrow_hosts(&shrink);
        is_smaller |= halve_durations(&shrink);
        is_smaller |= cut_end(&shrink);
        is_smaller |= calm_network(&shrink);
    }
    free(shrink.trial);
    free(shrink.actions);
}
