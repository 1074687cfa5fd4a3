/* tools/sim/history/store/gate.c - see gate.h. */
#include "tools/sim/history/store/gate.h"
#include "base/clock.h"
#include "henge/maintenance.h"
#include "tools/sim/history/operator/choices.h"
#include <string.h>

enum { POLL_MS = 100 };

struct question {
    const struct servers *candidates;
    struct servers *allowed;
};

static void on_member(void *context, const struct henge_stop_member *member) {
    const struct question *question = context;
    for (uint32_t i = 0; i < question->candidates->count && member->is_stopping; i++) {
        struct server *server = question->candidates->all[i];
        if (strcmp(server->machine.name, member->name) == 0) {
            question->allowed->all[question->allowed->count++] = server;
        }
    }
}

static bool ask(struct cluster *cluster, struct machine *machine,
                const struct henge_stop_query *query, char reason_out[HENGE_REASON_BYTES]) {
    struct henge_stop_check *check;
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    enum henge_status status = henge_stop_check_create(machine_node(machine), &check);
    if (status != HENGE_OK) {
        snprintf(reason_out, HENGE_REASON_BYTES, "%s", henge_status_text(status));
        return false;
    }
    do {
        cluster_wait_ms(cluster, POLL_MS);
        (void)machine_node(machine);
        status = henge_stop_check_run(check, query, &report, reason_out, HENGE_REASON_BYTES);
    } while (status == HENGE_BUSY);
    henge_stop_check_destroy(check);
    return status == HENGE_OK && report.result == HENGE_STOP_SAFE;
}

void gate_await(struct store *store, const struct servers *candidates, uint32_t batch_max,
                uint32_t patience, struct gate_answer *answer_out) {
    struct cluster *cluster = store->cluster;
    const char *names[CLUSTER_PROCESSES_MAX];
    struct question question = {.candidates = candidates, .allowed = &answer_out->allowed};
    const struct henge_stop_query query = {.size_bytes = sizeof(query),
                                           .members = names,
                                           .members_count = candidates->count,
                                           .batch_max = batch_max,
                                           .on_member = on_member,
                                           .context = &question};
    const uint64_t end_ns =
        cluster->fleet.now_ns + (uint64_t)patience * cluster->shape.period_ms * NS_PER_MS;
    for (uint32_t i = 0; i < candidates->count; i++) {
        names[i] = candidates->all[i]->machine.name;
    }
    answer_out->allowed.count = 0;
    do {
        const struct servers side = cluster_side(cluster, 0);
        struct machine *machine = &any_of(&cluster->random, &side)->machine;
        if (ask(cluster, machine, &query, answer_out->reason)) {
            cluster_note(cluster, "  ok-to-stop on %s: yes", machine->name);
            store->counts.stops += answer_out->allowed.count;
            return;
        }
        cluster_note(cluster, "  ok-to-stop on %s: %s", machine->name, answer_out->reason);
        store->counts.refusals++;
        answer_out->allowed.count = 0;
        cluster_wait_ms(cluster, POLL_MS);
    } while (cluster->fleet.now_ns < end_ns);
}
