/* tools/sim/command_history.c - `henge sim --history`: runs histories, and reports what they end
 * in. */
#include "base/clock.h"
#include "tools/sim/command.h"
#include "tools/sim/history/history.h"
#include "tools/sim/signals.h"
#include <inttypes.h>
#include <jansson.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define NS_PER_HOUR (3600 * NS_PER_S)

struct totals {
    uint64_t histories, failed, duration_ns, longest_ns, starts;
    uint64_t any[FINDING_KINDS], first[FINDING_KINDS]; /* histories with that finding */
    uint64_t example[FINDING_KINDS];                   /* a seed, if possible one of `first` */
    struct store_counts store;
};

static bool has_finding(const struct history_result *result, enum finding kind) {
    return (result->findings.mask & 1U << kind) != 0;
}

static void totals_add(struct totals *totals, uint64_t seed, const struct history_result *result) {
    totals->histories++;
    totals->failed += result->findings.mask != 0;
    totals->starts += result->starts;
    totals->store.writes += result->store.writes;
    totals->store.reads += result->store.reads;
    totals->store.stops += result->store.stops;
    totals->store.refusals += result->store.refusals;
    totals->store.deletes += result->store.deletes;
    totals->store.collections += result->store.collections;
    totals->store.old_disks += result->store.old_disks;
    totals->store.refused_disks += result->store.refused_disks;
    totals->store.cut_deletes += result->store.cut_deletes;
    totals->duration_ns += result->duration_ns;
    totals->longest_ns = time_later(totals->longest_ns, result->duration_ns);
    for (enum finding kind = 0; kind < FINDING_KINDS; kind++) {
        if (!has_finding(result, kind)) {
            continue;
        }
        const bool is_first = result->findings.first == kind;
        if (totals->any[kind] == 0 || (is_first && totals->first[kind] == 0)) {
            totals->example[kind] = seed;
        }
        totals->any[kind]++;
        totals->first[kind] += is_first;
    }
}

static void totals_print(const struct totals *totals) {
    printf("\n%" PRIu64 " histories, %" PRIu64 " with a lasting wrong state; %" PRIu64
           " simulated hours, at most %" PRIu64 " in one; %" PRIu64 " process starts\n",
           totals->histories, totals->failed, totals->duration_ns / NS_PER_HOUR,
           totals->longest_ns / NS_PER_HOUR, totals->starts);
    if (totals->store.writes > 0) {
        printf(
            "%" PRIu64 " acknowledged writes, %" PRIu64 " quorum reads; ok-to-stop allowed %" PRIu64
            " stops, and refused %" PRIu64 " times\n",
            totals->store.writes, totals->store.reads, totals->store.stops, totals->store.refusals);
    }
    if (totals->store.deletes > 0) {
        printf("%" PRIu64 " acknowledged deletes, %" PRIu64 " collections of tombstones; %" PRIu64
               " old disks booted, %" PRIu64 " were refused, %" PRIu64 " crashed while deleting\n",
               totals->store.deletes, totals->store.collections, totals->store.old_disks,
               totals->store.refused_disks, totals->store.cut_deletes);
    }
    if (totals->failed > 0) {
        printf("\n%-16s %9s %9s %9s\n", "wrong state", "histories", "as first", "seed");
    }
    for (enum finding kind = 0; kind < FINDING_KINDS; kind++) {
        if (totals->any[kind] > 0) {
            printf("%-16s %9" PRIu64 " %9" PRIu64 " %9" PRIu64 "  %s\n", finding_kinds[kind].name,
                   totals->any[kind], totals->first[kind], totals->example[kind],
                   finding_kinds[kind].meaning);
        }
    }
}

static void print_json(uint64_t seed, const char *replay, const struct history_result *result) {
    char hash[17];
    json_t *findings = json_object();
    for (enum finding kind = 0; kind < FINDING_KINDS; kind++) {
        if (has_finding(result, kind)) {
            (void)json_object_set_new(findings, finding_kinds[kind].name,
                                      json_string(result->findings.details[kind]));
        }
    }
    snprintf(hash, sizeof(hash), "%016" PRIx64, result->trace_hash);
    json_t *object =
        json_pack("{sIsssIsIssso}", "seed", (json_int_t)seed, "replay", replay, "duration_ms",
                  (json_int_t)(result->duration_ns / NS_PER_MS), "starts",
                  (json_int_t)result->starts, "trace_hash", hash, "findings", findings);
    (void)json_dumpf(object, stdout, JSON_COMPACT); /* main checks the stream */
    putchar('\n');
    json_decref(object);
}

static void print_result(const struct command *command, uint64_t seed,
                         const struct history_result *result) {
    const struct findings *findings = &result->findings;
    char *replay = command_replay(command, seed);
    if (command->is_json) {
        print_json(seed, replay, result);
    } else if (findings->mask != 0) {
        printf("seed %" PRIu64 " FAILS: %s\n  %s: %s\n", seed, replay,
               finding_kinds[findings->first].name, findings->details[findings->first]);
    }
    if (!command->is_json && command->seeds == 1) {
        printf("trace hash %016" PRIx64 "\n", result->trace_hash);
    }
    fflush(stdout);
    free(replay);
}

static const struct script *find_script(const struct command *command) {
    const struct script *scripts = command->declarers != NO_QUORUM_STORE ? directed_quorum_scripts
                                   : command->has_store                  ? directed_store_scripts
                                                                         : directed_scripts;
    const char *name = command->scenario;
    for (const struct script *script = scripts; script->name != NULL; script++) {
        if (strcmp(script->name, name) == 0) {
            return script;
        }
    }
    fprintf(stderr, "henge-sim: there is no history \"%s\"; choose one of:", name);
    for (const struct script *script = scripts; script->name != NULL; script++) {
        fprintf(stderr, " %s", script->name);
    }
    fputc('\n', stderr);
    return NULL;
}

int command_run_histories(const struct command *command) {
    const char *settings[COMMAND_PAIRS_MAX];
    struct totals totals = {0};
    struct history_result result;
    struct history_options options = {
        .has_store = command->has_store,
        .declarers = command->declarers,
        .members = command->nodes,
        .duration_ns = command->duration_ns,
        .settings = settings,
        .settings_count = command->pairs_count,
        .story = !command->is_json && (command->seeds == 1 || command->has_logs) ? stdout : NULL,
        .log = command->has_logs ? stdout : NULL,
        .is_stopped = signals_noted};
    for (size_t i = 0; i < command->pairs_count; i++) {
        settings[i] = command->pairs[i].text;
    }
    if (command->scenario != NULL && (options.script = find_script(command)) == NULL) {
        return SIM_EXIT_ERROR;
    }
    signals_note();
    /* A history must remove its directories even if the reader of its output has gone. */
    (void)signal(SIGPIPE, SIG_IGN);
    for (uint64_t i = 0; i < command->seeds && signals_noted() == 0 && !ferror(stdout); i++) {
        options.seed = command->seed + i;
        command_prepare_last_words(command, options.seed);
        if (!history_run(&options, &result)) {
            fprintf(stderr, "henge-sim: set: %s\n", result.problem);
            return SIM_EXIT_ERROR;
        }
        print_result(command, options.seed, &result);
        totals_add(&totals, options.seed, &result);
    }
    if (!command->is_json) {
        totals_print(&totals);
    }
    if (signals_noted() != 0) {
        return SIM_EXIT_SIGNAL + signals_noted();
    }
    return totals.failed > 0 ? SIM_EXIT_VIOLATION : SIM_EXIT_OK;
}
