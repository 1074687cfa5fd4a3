/* tools/sim/command.c - does what the command line asks for: runs seeds, reports them, and makes a
 * failing run smaller. */
#include "base/assert.h"
#include "base/clock.h"
#include "tools/sim/command.h"
#include "tools/sim/report/report.h"
#include "tools/sim/report/shrink.h"
#include "tools/sim/signals.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/report/summary.h"
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROGRESS_NS (200 * NS_PER_MS)

__attribute__((format(printf, 1, 2))) static int fail(const char *format, ...) {
    va_list arguments;
    fputs("henge-sim: ", stderr);
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    return SIM_EXIT_ERROR;
}

/* A progress line on a terminal, so that a long run is seen to live. */
struct progress {
    bool is_shown;    /* is there a terminal? */
    bool is_there;    /* a line to be cleared */
    uint64_t last_ns; /* when it was shown, else the beginning */
    uint64_t seed;
};

static bool on_progress(void *context, const struct sim *sim, uint64_t until_ns) {
    struct progress *progress = context;
    uint64_t now_ns = progress->is_shown ? clock_monotonic_ns() : 0;
    if (progress->is_shown && now_ns - progress->last_ns > PROGRESS_NS) {
        progress->last_ns = now_ns;
        progress->is_there = true;
        fprintf(stderr, "\rseed %" PRIu64 "  %" PRIu64 " of %" PRIu64 " s  %" PRIu64 " events ",
                progress->seed, sim_now_ns(sim) / NS_PER_S, until_ns / NS_PER_S, sim_events(sim));
    }
    return signals_noted() == 0;
}

static void progress_clear(const struct progress *progress) {
    if (progress->is_there) {
        fputs("\r\033[K", stderr);
    }
}

/* Where the timeline goes. NULL: errno says why not; asked for before the run, which may take long.
 */
static FILE *open_timeline(const char *path) {
    if (strcmp(path, "-") == 0) {
        return stdout;
    }
    /* Opened by this name, a file would be written from its start, where the report stands. */
    const int fd = strcmp(path, "/dev/stdout") == 0 ? dup(STDOUT_FILENO) : -1;
    return fd >= 0 ? fdopen(fd, "w") : fopen(path, "w");
}

static bool draw_timeline(const struct timeline *timeline, const char *title, FILE *out) {
    if (out == stdout) {
        return timeline_write_text(timeline, out);
    }
    bool ok = timeline_write_svg(timeline, title, out);
    return fclose(out) == 0 && ok;
}

/* The smallest run that fails the same way, as a scenario that can be read again. */
static void shrink(const struct command *command, struct scenario *scenario,
                   const struct run_options *options, const struct run_result *result) {
    uint8_t invariant = result->violations[0].invariant;
    if (command->shrink_ms == 0) {
        return;
    }
    if (isatty(STDERR_FILENO) == 1) {
        fprintf(stderr, "shrinking the failing scenario ...\n");
    }
    shrink_scenario(scenario, options, invariant, command->shrink_ms);
    /* With JSON, nothing else may be written to standard output. */
    FILE *out = command->is_json ? stderr : stdout;
    fprintf(out,
            "# Smaller scenario that still fails %s. Save it and run: henge sim --scenario FILE\n",
            checkers_invariants[invariant - 1].name);
    scenario_write(scenario, out);
    fputs("# End.\n", out);
    fflush(out);
}

static int report(const struct command *command, const struct report_head *head,
                  const struct run_result *result) {
    if (command->is_json) {
        json_t *object = report_json(head, result);
        bool ok = object != NULL &&
                  json_dumpf(object, stdout, JSON_COMPACT | JSON_REAL_PRECISION(12)) == 0 &&
                  putchar('\n') != EOF;
        json_decref(object);
        fflush(stdout);
        if (!ok) {
            return fail("cannot write the report");
        }
    } else if (command->seeds > 1) {
        if (result->violations_count > 0) {
            report_violations(head, result, stdout);
        }
        if (result->is_done) {
            report_line(head, result, stdout);
        }
        fflush(stdout);
    } else {
        report_text(head, result, stdout);
    }
    return result->violations_count > 0 ? SIM_EXIT_VIOLATION : SIM_EXIT_OK;
}

void command_prepare_last_words(const struct command *command, uint64_t seed) {
    static char *words;
    char *before = words;
    char *replay = command_replay(command, seed);
    if (asprintf(&words, "\nseed %" PRIu64 " FAILS: %s\n", seed, replay) < 0) {
        sim_no_memory();
    }
    signals_last_words(words);
    free(replay);
    free(before);
}

/* One seed, its scenario prepared. */
static int run_seed(const struct command *command, struct scenario *scenario,
                    struct run_result *result) {
    struct progress progress = {.is_shown = isatty(STDERR_FILENO) == 1,
                                .last_ns = clock_monotonic_ns(),
                                .seed = scenario->settings.seed};
    struct run_options options = {.mask = command->is_unchecked ? 0 : CHECKERS_ALL,
                                  .timeline = command->timeline != NULL ? timeline_create() : NULL,
                                  .on_progress = on_progress,
                                  .context = &progress};
    FILE *picture = command->timeline != NULL ? open_timeline(command->timeline) : NULL;
    if (command->timeline != NULL && picture == NULL) {
        timeline_destroy(options.timeline);
        return fail("%s: %s", command->timeline, strerror(errno));
    }
    char *replay = command_replay(command, scenario->settings.seed);
    run_scenario(scenario, &options, result);
    progress_clear(&progress);
    /* What else would prevent it command_scenario has looked at. */
    ASSERT(result->is_done || result->is_interrupted);
    struct report_head head = {.scenario = command->is_swarm           ? "swarm"
                                           : command->scenario != NULL ? command->scenario
                                                                       : "",
                               .replay = replay,
                               .settings = &scenario->settings};
    int code = report(command, &head, result);
    bool is_drawn = picture == NULL || draw_timeline(options.timeline, replay, picture);
    timeline_destroy(options.timeline);
    free(replay);
    if (!is_drawn) {
        return fail("%s: %s", command->timeline, strerror(errno));
    }
    if (code == SIM_EXIT_VIOLATION && result->is_done) {
        progress.is_shown = false;
        options.timeline = NULL;
        shrink(command, scenario, &options, result);
    }
    return code;
}

/* All seeds; what is summed up goes to `summary`. */
static int run_seeds(const struct command *command, struct scenario *scenario,
                     struct run_result *result, struct summary *summary) {
    int worst = SIM_EXIT_OK;
    bool has_lines = command->seeds > 1 && !command->is_json && !command->is_showing;
    if (has_lines) {
        report_line_head(stdout);
    }
    for (uint64_t i = 0; i < command->seeds && worst != SIM_EXIT_ERROR && signals_noted() == 0;
         i++) {
        int code = SIM_EXIT_OK;
        command_prepare_last_words(command, command->seed + i);
        if (!command_scenario(command, command->seed + i, scenario)) {
            code = fail("%s", scenario->reason);
        } else if (command->is_showing) {
            scenario_write(scenario, stdout);
        } else {
            code = run_seed(command, scenario, result);
        }
        if (!command->is_showing && code != SIM_EXIT_ERROR) {
            summary_add(summary, scenario->settings.seed, result);
        }
        scenario_deinit(scenario);
        worst = code > worst ? code : worst;
    }
    if (has_lines && worst != SIM_EXIT_ERROR) {
        char *replay = command_replay(command, summary->first_failed_seed);
        if (signals_noted() != 0) {
            printf("\ninterrupted after %" PRIu64 " of %" PRIu64 " seeds\n", summary->runs,
                   command->seeds);
        }
        summary_print(summary, replay, stdout);
        free(replay);
    }
    return worst == SIM_EXIT_ERROR || signals_noted() == 0 ? worst
                                                           : SIM_EXIT_SIGNAL + signals_noted();
}

int command_run(const struct command *command) {
    struct run_result *result = sim_zeroed(1, sizeof(*result));
    struct scenario *scenario = sim_zeroed(1, sizeof(*scenario));
    struct summary summary = {0};
    signals_note();
    int code = run_seeds(command, scenario, result, &summary);
    summary_deinit(&summary);
    free(result);
    free(scenario);
    return code;
}
