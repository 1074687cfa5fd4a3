/* timeline.c - see timeline.h. */
#include "replication/admin/load/timeline.h"
#include "admin/common/json_tools.h"

enum {
    NEWEST_AGE_MS = 2000, /* a younger point might fall in an interval that has only just begun */
    /* Limits the work of the first request. 1,000 members report their last five minutes. */
    ENTRIES_MAX = 60000,
    POINTS_MIN = 24
};

void load_timeline_advance(struct load_timeline *timeline, uint64_t wall_ms, size_t members) {
    const uint64_t newest = (wall_ms - NEWEST_AGE_MS) / LOAD_PERIOD_MS;
    uint64_t limit = ENTRIES_MAX / (members > 0 ? members : 1);
    limit = limit < POINTS_MIN ? POINTS_MIN : limit < LOAD_POINTS ? limit : LOAD_POINTS;
    /* If the clock was set back, the difference wraps around, and everything is requested. */
    const uint64_t missing = newest - timeline->newest;
    timeline->wanted = (uint32_t)(missing < limit ? missing : limit);
    timeline->newest = newest;
    for (uint64_t i = 0; i < timeline->wanted; i++) {
        timeline->points[(newest - i) % LOAD_POINTS] = (struct load_point){.number = newest - i};
    }
}

void load_timeline_ask(const struct load_timeline *timeline, uint64_t wall_ms, json_t *request) {
    const uint64_t newest_ms = timeline->newest * LOAD_PERIOD_MS;
    json_put_u64(request, "points", timeline->wanted);
    json_put_u64(request, "age_ms", wall_ms > newest_ms ? wall_ms - newest_ms : 0);
}

void load_timeline_add(struct load_timeline *timeline, const json_t *history) {
    for (size_t i = 0; i < timeline->wanted && i < json_array_size(history); i++) {
        struct load_point *point = &timeline->points[(timeline->newest - i) % LOAD_POINTS];
        const json_t *entry = json_array_get(history, i);
        const double period_ms = (double)json_integer_value(json_array_get(entry, 0));
        point->members++;
        point->stored_bytes += (double)json_integer_value(json_array_get(entry, 1));
        for (size_t group = 0; group < LOAD_GROUPS; group++) {
            load_rates_add(&point->rates[group], json_array_get(entry, 2 + group), period_ms);
        }
    }
}

static json_t *point_json(const struct load_point *point) {
    json_t *sample = json_pack("[IIo]", (json_int_t)(point->number * LOAD_PERIOD_MS / 1000),
                               (json_int_t)point->members, load_rate_json(point->stored_bytes));
    for (size_t group = 0; group < LOAD_GROUPS; group++) {
        const struct load_rates *rates = &point->rates[group];
        (void)json_array_append_new(sample, load_rate_json(load_rates_succeeded(rates)));
        (void)json_array_append_new(sample, load_rates_quantile_us(rates, 0.5));
        (void)json_array_append_new(sample, load_rates_quantile_us(rates, 0.99));
    }
    (void)json_array_append_new(sample, load_rate_json(point->rates[LOAD_READS].failed_per_s +
                                                       point->rates[LOAD_WRITES].failed_per_s));
    return sample;
}

json_t *load_timeline_json(const struct load_timeline *timeline) {
    json_t *samples = json_array();
    for (uint64_t age = LOAD_POINTS; age-- > 0;) {
        const struct load_point *point = &timeline->points[(timeline->newest - age) % LOAD_POINTS];
        if (point->number == timeline->newest - age && point->members > 0) {
            (void)json_array_append_new(samples, point_json(point));
        }
    }
    return json_pack("{si s[ssssssssss] so}", "period_ms", LOAD_PERIOD_MS, "columns", "time_s",
                     "members", "stored_bytes", "reads_per_s", "read_p50_us", "read_p99_us",
                     "writes_per_s", "write_p50_us", "write_p99_us", "failed_per_s", "samples",
                     samples);
}
