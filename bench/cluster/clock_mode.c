/* bench/cluster/clock_mode.c - see clock_mode.h. */
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/slowed_clock.h"
#include <stdio.h>
#include <string.h>

static const char *const names[CLOCK_MODES] = {"real", "slowed", "slowed-bootstrap"};

const char *clock_mode_name(enum clock_mode mode) {
    return names[mode];
}

bool clock_mode_parse(const char *name, enum clock_mode *mode_out) {
    for (enum clock_mode mode = 0; mode < CLOCK_MODES; mode++) {
        if (strcmp(name, names[mode]) == 0) {
            *mode_out = mode;
            return true;
        }
    }
    return false;
}

static bool refuse(const char *what, const char *reason, enum clock_mode instead) {
    fprintf(stderr,
            "henge bench cluster: --clock %s cannot be combined with %s, because %s; use --clock "
            "%s\n",
            names[cluster.options.clock], what, reason, names[instead]);
    return false;
}

bool clock_mode_check(bool has_selected_phases) {
    static const char not_shared[] = "other processes cannot share the slowed clock";
    struct options *options = &cluster.options;
    if (options->clock == CLOCK_MODE_REAL) {
        return true;
    }
    if (cluster.ranks > 1) {
        return refuse("several ranks", not_shared, CLOCK_MODE_REAL);
    }
    if (options->has_processes) {
        return refuse("--processes", not_shared, CLOCK_MODE_REAL);
    }
    if (options->clock == CLOCK_MODE_SLOWED_BOOTSTRAP) {
        return true;
    }
    if (options->outside > 0) {
        return refuse("--outside", not_shared, CLOCK_MODE_SLOWED_BOOTSTRAP);
    }
    if (options->engine != NULL) {
        return refuse("--engine", not_shared, CLOCK_MODE_SLOWED_BOOTSTRAP);
    }
    if (options->loss_percent > 0) {
        return refuse("--loss", "TCP retransmits in real time", CLOCK_MODE_SLOWED_BOOTSTRAP);
    }
    if (options->has_phase[PHASE_SINGLE] && has_selected_phases) {
        return refuse("--phases single", not_shared, CLOCK_MODE_SLOWED_BOOTSTRAP);
    }
    if (options->has_phase[PHASE_SINGLE]) {
        phase_skip("single", not_shared);
        options->has_phase[PHASE_SINGLE] = false;
    }
    return true;
}

bool clock_mode_open(void) {
    if (cluster.options.clock == CLOCK_MODE_REAL) {
        return true;
    }
    const int error = slowed_clock_start();
    if (error != 0) {
        fail("cannot start the slowed clock, which needs /proc and a thread", strerror(error));
        return false;
    }
    /* The main thread injects faults and takes times, so it must not fall behind either. */
    slowed_clock_hooks.start(NULL, "main");
    return true;
}

void clock_mode_bootstrapped(void) {
    if (cluster.options.clock == CLOCK_MODE_SLOWED_BOOTSTRAP) {
        slowed_clock_stop();
        fprintf(stderr, "%shenge bench cluster: continuing in real time\n",
                cluster.is_terminal ? "\r\033[K" : "");
    }
}

const char *clock_mode_unit(const char *unit) {
    static const struct {
        const char *real, *slowed;
    } units[] = {{"s", "slowed s"}, {"ms", "slowed ms"}, {"/s", "/slowed s"}};
    for (size_t i = 0; slowed_clock_is_active() && i < sizeof(units) / sizeof(units[0]); i++) {
        if (strcmp(unit, units[i].real) == 0) {
            return units[i].slowed;
        }
    }
    return unit;
}
