/* bench/cluster/results/record.c - see record.h. */
#include "bench/cluster/results/record.h"
#include "base/clock.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/results/output.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/saturation.h"
#include <sched.h>
#include <string.h>
#include <unistd.h>

enum { VALUE_DIGITS = 4, TIME_DIGITS = 7, SETTING_BYTES = 4096, KIB = 1024 };

static json_t *scenario_hash;

void record_begin(const uint64_t *hash) {
    cluster.started_ms = clock_wall_ms();
    if (hash != NULL) {
        scenario_hash = json_sprintf("%016llx", (unsigned long long)*hash);
    }
}

static json_t *settings_json(const struct henge_config *config) {
    json_t *settings = json_object();
    const struct henge_config_key *key;
    char value[SETTING_BYTES];
    for (size_t i = 0; (key = henge_config_describe(i)) != NULL; i++) {
        if (henge_config_get(config, key->key, value, sizeof(value)) == HENGE_OK) {
            json_put_text(settings, key->key, value);
        }
    }
    /* Each node has its own. */
    json_object_del(settings, "name");
    json_object_del(settings, "bind");
    json_object_del(settings, "join");
    return settings;
}

json_t *record_create(const struct henge_config *config, const char *clock) {
    json_t *run = rows_json(), *parameters = request_parameters();
    cpu_set_t allowed;
    if (cluster.ranks > 1) {
        json_put(parameters, "ranks", json_sprintf("%u", cluster.ranks));
    }
    json_put_text(run, "version", henge_version_text());
    json_put_u64(run, "measures_version", MEASURES_VERSION);
    if (sched_getaffinity(0, sizeof(allowed), &allowed) == 0) {
        json_put_u64(run, "cpus_allowed", (uint64_t)CPU_COUNT(&allowed));
    }
    json_put_u64(run, "memory_bytes", (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)getpagesize());
    json_put_time(run, "started", cluster.started_ms);
    json_put_text(run, "clock", clock);
    json_put(run, "scenario_hash", json_incref(scenario_hash));
    json_put_bool(run, "failed", cluster.has_failed);
    json_put(parameters, "nodes", json_sprintf("%u", cluster.options.nodes));
    json_object_del(parameters, "simulate"); /* the clock says so */
    json_put(run, "parameters", parameters);
    json_put(run, "settings", settings_json(config));
    return run;
}

void record_dry_run(const struct henge_config *config, const char *clock, uint64_t seed,
                    double expected_kib) {
    if (results_request.is_json) {
        json_t *run = record_create(config, clock);
        json_put_u64(run, "seed", seed);
        json_put_u64(run, "expected_kib", (uint64_t)expected_kib);
        report_write_json(stdout, run);
        json_decref(run);
    }
}

static void phases_add(json_t *run) {
    json_t *phases = json_array();
    bool is_limited = false, is_suspended = false;
    for (uint32_t i = 0; i < cluster.phases_count; i++) {
        const double end_s = i + 1 < cluster.phases_count ? cluster.phase_begins_s[i + 1] : now_s();
        json_t *phase = json_object();
        json_put_text(phase, "name", cluster.phase_names[i]);
        json_put(phase, "begin_s", report_round(cluster.phase_begins_s[i], TIME_DIGITS));
        json_put(phase, "end_s", report_round(end_s, TIME_DIGITS));
        json_put(phase, "cpu_limited_s", report_round(cluster.phase_limited_s[i], VALUE_DIGITS));
        json_put(phase, "suspended_s", report_round(cluster.phase_suspended_s[i], VALUE_DIGITS));
        json_array_append_new(phases, phase);
        is_suspended |= cluster.phase_suspended_s[i] > 0;
        is_limited |= cluster.phase_limited_s[i] > 0;
    }
    json_put(run, "cpu_limited",
             saturation_is_measurable() ? json_boolean(is_limited) : json_null());
    json_put_bool(run, "suspended", is_suspended);
    json_put(run, "phases", phases);
}

static json_t *timeline_json(void) {
    json_t *timeline = json_array();
    for (size_t i = 0; i < cluster.samples_count; i++) {
        const double *values = cluster.samples[i].values;
        json_t *sample = json_object();
        json_put(sample, "at_s", report_round(cluster.samples[i].at_s, TIME_DIGITS));
        json_put_u64(sample, "nodes", (uint64_t)values[UP]);
        json_put(sample, "agreement", report_round(values[AGREED], VALUE_DIGITS));
        json_put(sample, "cpus", report_round(values[CPU], VALUE_DIGITS));
        json_put(sample, "resident_mib", report_round(values[RESIDENT_KIB] / KIB, VALUE_DIGITS));
        if (!cluster.options.has_processes) {
            json_put(sample, "allocated_mib",
                     report_round(values[ALLOCATED_KIB] / KIB, VALUE_DIGITS));
        }
        json_array_append_new(timeline, sample);
    }
    return timeline;
}

bool record_finish(json_t *scenario) {
    json_t *run = record_create(&cluster.options.config, clock_mode_name(cluster.options.clock));
    json_object_set(run, "options", results_request.options);
    if (scenario != NULL) { /* without --seed, the scenario has chosen it */
        json_put(results_request.options, "seed",
                 json_sprintf("%llu", (unsigned long long)json_number(scenario, "seed", 0)));
    }
    phases_add(run);
    json_put(run, "timeline", timeline_json());
    json_put(run, "scenario", json_incref(scenario));
    if (cluster.phases_count == 0) {
        /* A run that was refused must not replace earlier results. */
        memset(results_request.paths, 0, sizeof(results_request.paths));
    }
    const bool is_written = output_summarize(run);
    json_decref(run);
    return is_written;
}
