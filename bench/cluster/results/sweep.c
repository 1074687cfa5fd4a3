/* bench/cluster/results/sweep.c - executes the runs of sweep_plan.h. See commands.h.
 *
 * Each run is a new process, so it inherits no heap or sockets, and its crash loses nothing else.
 * Runs start in the order of their indexes, so all combinations run once before any is repeated.
 * A temporary disturbance of the machine then shows as spread rather than as a trend, and an
 * interrupted sweep still has whole curves.
 *
 * A run on real nodes has the machine to itself. Simulations are deterministic, so they share it.
 * They finish in any order, but the files list them by index. */
#include "base/clock.h"
#include "base/min_max.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/results/child.h"
#include "bench/cluster/results/commands.h"
#include "bench/cluster/results/output.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/resume.h"
#include <math.h>
#include <sched.h>
#include <string.h>
#include <time.h>

/* Rewriting the files of a large sweep can take longer than a small simulation. So they are saved
 * only once the runs that they lack have taken this many times as long as the previous save. */
enum { SAVE_RATIO = 10 };

struct slot {
    json_t *run; /* NULL until it has finished */
    bool is_resumed, is_running;
    uint64_t begin_ns;
};

struct sweep {
    struct sweep_plan plan;
    struct slot slots[RUNS_MAX];
    size_t jobs;
    double free_kib;            /* before the first run */
    size_t next;                /* the first index that has been neither started nor skipped */
    size_t to_finish, finished; /* by this process */
    uint64_t begin_ns;
    double unsaved_s, save_cpu_s;
};

static bool has_results(const json_t *run) {
    return json_array_size(json_object_get(run, "rows")) > 0;
}

/* A run that has failed with results is a finding. One without, such as after a kill, is not. */
static bool is_due(const struct slot *slot) {
    return !has_results(slot->run);
}

/* Saving. */

/* A fast combination can finish its second run before a slow one its first. That repetition is held
 * back, so that the files cover every combination before they repeat any. */
static json_t *document_create(const struct sweep *sweep) {
    json_t *runs = json_array();
    bool is_covered = true;
    for (size_t index = 0; index < sweep->plan.runs; index++) {
        const struct slot *slot = &sweep->slots[index];
        if (index < sweep->plan.points) {
            is_covered &= slot->run != NULL;
        }
        if (slot->run != NULL && (index < sweep->plan.points || is_covered || slot->is_resumed)) {
            json_array_append(runs, slot->run);
        }
    }
    return json_pack("{sssisoso}", "bench", "cluster", "planned", (int)sweep->plan.runs,
                     RESUME_COMBINATIONS, resume_combinations(&sweep->plan), "runs", runs);
}

static void interim_save(struct sweep *sweep) {
    const clock_t begin = clock();
    json_t *document = document_create(sweep);
    if (json_array_size(json_object_get(document, "runs")) > 0) {
        struct results results = results_open(document, NULL);
        (void)output_save(&results); /* the next save may succeed, and includes these runs */
        results_close(&results);
    }
    json_decref(document);
    sweep->unsaved_s = 0;
    sweep->save_cpu_s = (double)(clock() - begin) / CLOCKS_PER_SEC;
}

/* Takes ownership of the output. */
static void run_finish(struct sweep *sweep, struct child_exit child) {
    struct slot *slot = &sweep->slots[child.tag];
    slot->is_running = false;
    if (child.code != 0 && child_interruption() != 0) {
        json_decref(child.output);
        return;
    }
    json_decref(slot->run);
    slot->run =
        child.output != NULL ? child.output : sweep_plan_placeholder(&sweep->plan, child.tag);
    const bool has_failed = child.code != 0 || !has_results(slot->run);
    json_put_bool(slot->run, "failed", has_failed);
    json_put_u64(slot->run, "exit_code", (uint64_t)child.code);
    json_put_u64(slot->run, RESUME_INDEX, child.tag);
    sweep->finished++;
    sweep->unsaved_s += (double)(clock_monotonic_ns() - slot->begin_ns) / NS_PER_S;
    if (has_failed) {
        request_error("run %zu failed with exit code %d", child.tag + 1, child.code);
    }
}

/* Starting. */

static size_t jobs_allowed(void) {
    cpu_set_t allowed;
    if (results_request.jobs > 0) {
        return results_request.jobs;
    }
    const int cpus = sched_getaffinity(0, sizeof(allowed), &allowed) == 0 ? CPU_COUNT(&allowed) : 1;
    return min_of((size_t)cpus, (size_t)CHILDREN_MAX);
}

/* Whether the run can start now. It always can if no other is running. */
static bool run_fits(const struct sweep *sweep, size_t index) {
    bool is_simulated = true;
    double needed_kib = 0;
    size_t count = 0;
    for (size_t i = 0; i <= index; i++) {
        const json_t *dry_run = json_array_get(sweep->plan.dry_runs, i % sweep->plan.points);
        if (i == index || sweep->slots[i].is_running) {
            is_simulated &= strcmp(json_text(dry_run, "clock", ""), "simulated") == 0;
            needed_kib += json_fraction(dry_run, "expected_kib", 0);
            count++;
        }
    }
    return count == 1 || (is_simulated && count <= sweep->jobs && needed_kib <= sweep->free_kib);
}

static void progress_show(const struct sweep *sweep, size_t index) {
    const struct sweep_plan *plan = &sweep->plan;
    json_t *placeholder = sweep_plan_placeholder(plan, index);
    char label[LABEL_BYTES];
    fprintf(stderr, "Run %zu of %zu%s%s", index + 1, plan->runs,
            json_object_size(plan->axes) > 0 ? ": " : "",
            run_label(placeholder, plan->axes, NULL, label));
    /* Sizes differ too much in duration for an estimate before each has run once. */
    if (sweep->finished >= plan->points) {
        const double run_s =
            (double)(clock_monotonic_ns() - sweep->begin_ns) / NS_PER_S / (double)sweep->finished;
        fprintf(stderr, " (about %.0f min left)",
                ceil(run_s * (double)(sweep->to_finish - sweep->finished) / 60));
    }
    fputc('\n', stderr);
    json_decref(placeholder);
}

static void run_start(struct sweep *sweep, size_t index) {
    json_t *arguments = sweep_plan_arguments(&sweep->plan, index);
    progress_show(sweep, index);
    sweep->slots[index].is_running = true;
    sweep->slots[index].begin_ns = clock_monotonic_ns();
    if (!child_start(arguments, index)) {
        run_finish(sweep, (struct child_exit){.tag = index, .code = 1});
    }
    json_decref(arguments);
}

static void runs_start(struct sweep *sweep) {
    for (; sweep->next < sweep->plan.runs && child_interruption() == 0; sweep->next++) {
        if (!is_due(&sweep->slots[sweep->next])) {
            continue;
        }
        if (!run_fits(sweep, sweep->next)) {
            return;
        }
        run_start(sweep, sweep->next);
    }
}

/* The whole sweep. */

static void runs_execute(struct sweep *sweep) {
    struct child_exit child;
    for (size_t index = 0; index < sweep->plan.runs; index++) {
        sweep->to_finish += is_due(&sweep->slots[index]);
    }
    sweep->jobs = jobs_allowed();
    sweep->free_kib = machine_free_kib();
    sweep->begin_ns = clock_monotonic_ns();
    child_catch_signals();
    for (runs_start(sweep); child_collect(true, &child); runs_start(sweep)) {
        do {
            run_finish(sweep, child);
        } while (child_collect(false, &child));
        if (sweep->unsaved_s > SAVE_RATIO * sweep->save_cpu_s) {
            interim_save(sweep);
        }
    }
}

/* Returns the exit code. */
static int sweep_finish(const struct sweep *sweep) {
    json_t *document = document_create(sweep), *runs = json_object_get(document, "runs"), *run;
    const size_t count = json_array_size(runs);
    size_t i;
    /* If no run has finished, earlier files of the same names are worth more than empty ones. */
    bool is_good = count > 0 && output_summarize(document);
    if (is_good && count < sweep->plan.runs && results_request.paths[FORMAT_JSON] != NULL) {
        request_error("to continue the sweep, run the same command with --resume");
    }
    json_array_foreach(runs, i, run) {
        is_good &= !json_flag(run, "failed");
    }
    json_decref(document);
    if (child_interruption() != 0) {
        return 128 + child_interruption();
    }
    return is_good ? 0 : 1;
}

static bool sweep_resume(struct sweep *sweep) {
    json_t *runs = resume_load(&sweep->plan, results_request.paths[FORMAT_JSON]), *run;
    const bool is_loaded = runs != NULL;
    size_t done = 0, i;
    json_array_foreach(runs, i, run) {
        struct slot *slot = &sweep->slots[json_number(run, RESUME_INDEX, 0)];
        *slot = (struct slot){.run = json_incref(run), .is_resumed = true};
        done += !is_due(slot);
    }
    if (done > 0 && !results_request.is_dry_run) {
        fprintf(stderr, "Resuming after %zu of %zu runs\n", done, sweep->plan.runs);
    }
    json_decref(runs);
    return is_loaded;
}

int command_sweep(void) {
    static struct sweep sweep;
    int code = sweep_plan_open(&sweep.plan);
    if (code == 0 && results_request.is_resuming && !sweep_resume(&sweep)) {
        code = 1;
    }
    if (code == 0 && !results_request.is_dry_run) {
        runs_execute(&sweep);
        code = sweep_finish(&sweep);
    }
    for (size_t index = 0; index < RUNS_MAX; index++) {
        json_decref(sweep.slots[index].run);
    }
    sweep_plan_close(&sweep.plan);
    return code;
}
