/* tools/sim/report/timeline_gather.c - gathers what timeline.h draws. When there are too many
 * columns, every two become one. */
#include "base/clock.h"
#include "base/min_max.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/report/timeline_internal.h"
#include <math.h>
#include <stdlib.h>

struct timeline *timeline_create(void) {
    return sim_zeroed(1, sizeof(struct timeline));
}

void timeline_destroy(struct timeline *timeline) {
    if (timeline != NULL) {
        free(timeline->cells);
        free(timeline->column);
        free(timeline->bars);
        free(timeline);
    }
}

static void add_bar(struct timeline *timeline, const struct sim_action *action, uint32_t host) {
    uint64_t now_ns = sim_now_ns(timeline->sim);
    if (timeline->bars_count == TIMELINE_BARS_MAX) {
        timeline->bars_lost++;
        return;
    }
    bool is_fault = sim_is_fault(action->kind);
    bool is_open = is_fault && action->duration_ns == 0;
    timeline->bars[timeline->bars_count++] = (struct timeline_bar){
        .from_ns = now_ns,
        .to_ns = is_open ? UINT64_MAX : now_ns + (is_fault ? action->duration_ns : 0),
        .amount = action->amount,
        .host = host,
        .kind = action->kind};
}

/* HEAL, or another fault of the same kind, ends a bar before its time. */
static void end_bars(struct timeline *timeline, uint32_t host, uint8_t kind) {
    uint64_t now_ns = sim_now_ns(timeline->sim);
    for (uint32_t i = 0; i < timeline->bars_count; i++) {
        struct timeline_bar *bar = &timeline->bars[i];
        bool is_kind = kind == SIM_HEAL || (kind == bar->kind && !sim_is_of_links(kind));
        if (bar->host == host && is_kind && bar->to_ns > now_ns) {
            bar->to_ns = now_ns;
        }
    }
}

static void add_bars(struct timeline *timeline, const struct sim_action *action,
                     const struct sim_hosts *hosts) {
    for (uint32_t i = 0; i < hosts->count; i++) {
        uint32_t host = hosts->first + i * hosts->step;
        end_bars(timeline, host, action->kind);
        if (action->kind != SIM_HEAL) {
            add_bar(timeline, action, host);
        }
    }
}

static void on_action(void *context, struct sim *sim, const struct sim_action *action,
                      bool is_end) {
    struct timeline *timeline = context;
    (void)sim;
    if (is_end) {
        return; /* known from its beginning */
    }
    bool is_network = sim_is_of_network(action->kind);
    bool is_heal_of_all = action->kind == SIM_HEAL && action->who.count >= timeline->hosts;
    if (is_network || is_heal_of_all) {
        end_bars(timeline, SIM_NOBODY, action->kind);
    }
    if (is_network) {
        add_bar(timeline, action, SIM_NOBODY);
        return;
    }
    add_bars(timeline, action, &action->who);
    if (sim_is_of_links(action->kind)) {
        add_bars(timeline, action, &action->other);
    }
}

bool timeline_attach(struct timeline *timeline, struct sim *sim) {
    uint32_t hosts = sim_settings(sim)->hosts;
    *timeline = (struct timeline){.sim = sim, .hosts = hosts, .seconds_per_column = 1};
    if (hosts > TIMELINE_HOSTS_MAX) {
        return false;
    }
    timeline->cells = sim_zeroed((size_t)hosts * TIMELINE_COLUMNS_MAX, sizeof(*timeline->cells));
    timeline->column = sim_zeroed(hosts, sizeof(*timeline->column));
    timeline->bars = sim_zeroed(TIMELINE_BARS_MAX, sizeof(*timeline->bars));
    struct sim_observer observer = {.context = timeline, .on_action = on_action};
    sim_observe(sim, &observer);
    return true;
}

static struct timeline_cell look(const struct timeline *timeline, uint32_t subject) {
    static const uint8_t statuses[] = {[HENGE_ALIVE] = TIMELINE_ALIVE,
                                       [HENGE_SUSPECT] = TIMELINE_SUSPECT,
                                       [HENGE_DEAD] = TIMELINE_DEAD,
                                       [HENGE_LEFT] = TIMELINE_LEFT};
    uint32_t holders[TIMELINE_STATUSES] = {0};
    struct timeline_cell cell = {.is_down = !sim_is_up(timeline->sim, subject)};
    for (uint32_t at = 0; at < timeline->hosts; at++) {
        if (at != subject && sim_is_up(timeline->sim, at)) {
            const struct member *member = sim_look(timeline->sim, at, subject);
            uint8_t status = member != NULL ? statuses[member->status] : TIMELINE_UNKNOWN;
            holders[status]++;
            cell.worst = status > cell.worst ? status : cell.worst;
        }
    }
    for (int status = 1; status < TIMELINE_STATUSES; status++) {
        cell.most = holders[status] > holders[cell.most] ? (uint8_t)status : cell.most;
    }
    return cell;
}

static struct timeline_cell later(struct timeline_cell before, struct timeline_cell now) {
    now.worst = before.worst > now.worst ? before.worst : now.worst;
    return now;
}

uint32_t timeline_peak_ppm(const struct timeline *timeline, enum timeline_curve curve,
                           uint32_t from, uint32_t to) {
    uint32_t peak_ppm = 0;
    for (uint32_t i = from; i < to && i <= timeline->columns; i++) {
        peak_ppm = max_of(peak_ppm, timeline->requests_ppm[curve][i]);
    }
    return peak_ppm;
}

static void raise_peak(uint32_t *peak_ppm, double share) {
    *peak_ppm = max_of(*peak_ppm, (uint32_t)lround(share * SIM_MILLION));
}

static void halve(struct timeline *timeline) {
    for (enum timeline_curve curve = 0; curve < TIMELINE_CURVES; curve++) {
        for (uint32_t i = 0; i <= TIMELINE_COLUMNS_MAX; i++) {
            timeline->requests_ppm[curve][i] = timeline_peak_ppm(timeline, curve, 2 * i, 2 * i + 2);
        }
    }
    for (uint32_t host = 0; host < timeline->hosts; host++) {
        struct timeline_cell *row = timeline->cells + (size_t)host * TIMELINE_COLUMNS_MAX;
        for (size_t i = 0; i < TIMELINE_COLUMNS_MAX / 2; i++) {
            row[i] = later(row[2 * i], row[2 * i + 1]);
        }
    }
    timeline->columns = TIMELINE_COLUMNS_MAX / 2;
    timeline->seconds_per_column *= 2;
}

void timeline_second(struct timeline *timeline, struct request_shares requests) {
    raise_peak(&timeline->requests_ppm[CURVE_FAILED][timeline->columns], requests.failed);
    raise_peak(&timeline->requests_ppm[CURVE_DIVERTED][timeline->columns], requests.diverted);
    for (uint32_t host = 0; host < timeline->hosts; host++) {
        timeline->column[host] = later(timeline->column[host], look(timeline, host));
    }
    if (++timeline->seconds_pending < timeline->seconds_per_column) {
        return;
    }
    if (timeline->columns == TIMELINE_COLUMNS_MAX) {
        halve(timeline);
        if (timeline->seconds_pending < timeline->seconds_per_column) {
            return;
        }
    }
    for (uint32_t host = 0; host < timeline->hosts; host++) {
        timeline->cells[(size_t)host * TIMELINE_COLUMNS_MAX + timeline->columns] =
            timeline->column[host];
        timeline->column[host] = (struct timeline_cell){0};
    }
    timeline->columns++;
    timeline->seconds_pending = 0;
}
