/* tools/sim/report/timeline_internal.h - what timeline_gather.c gathers; timeline_svg.c and
 * timeline_text.c draw it. */
#ifndef TOOLS_SIM_REPORT_TIMELINE_INTERNAL_H
#define TOOLS_SIM_REPORT_TIMELINE_INTERNAL_H

#include "tools/sim/report/timeline.h"

/* How others hold a host. */
enum timeline_status {
    TIMELINE_UNKNOWN = 0, /* no other node is up, or none knows of it */
    TIMELINE_ALIVE,
    TIMELINE_SUSPECT,
    TIMELINE_DEAD,
    TIMELINE_LEFT,
    TIMELINE_STATUSES
};

struct timeline_cell {
    uint8_t most;  /* how most of the others hold it, at the end of the column */
    uint8_t worst; /* the worst that one of them thought, at any second of it */
    bool is_down;  /* at the end of the column */
};

/* A fault while it lasts, or a moment (to = from). Host SIM_NOBODY: the whole network. */
struct timeline_bar {
    uint64_t from_ns, to_ns;
    int64_t amount;
    uint32_t host;
    uint8_t kind; /* enum sim_action_kind */
};

enum timeline_curve { CURVE_FAILED, CURVE_DIVERTED, TIMELINE_CURVES };

struct timeline {
    struct sim *sim;
    uint32_t hosts;
    uint32_t columns;
    uint32_t seconds_per_column, seconds_pending;
    struct timeline_cell *cells;  /* by host and column */
    struct timeline_cell *column; /* being gathered */
    struct timeline_bar *bars;
    uint32_t bars_count, bars_lost;
    /* The peak share of requests in each column, including the one being gathered. */
    uint32_t requests_ppm[TIMELINE_CURVES][TIMELINE_COLUMNS_MAX + 1];
};

static inline struct timeline_cell timeline_cell(const struct timeline *timeline, uint32_t host,
                                                 uint32_t column) {
    return timeline->cells[(size_t)host * TIMELINE_COLUMNS_MAX + column];
}

/* The peak of the columns from `from` up to, but not including, `to`. */
uint32_t timeline_peak_ppm(const struct timeline *timeline, enum timeline_curve curve,
                           uint32_t from, uint32_t to);

static inline const char *timeline_curve_name(enum timeline_curve curve) {
    return curve == CURVE_FAILED ? "failed" : "diverted";
}

#endif
