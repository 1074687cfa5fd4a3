/* replication/lib/topology/health/journal.c - logs new epochs, and whatever blocks progress. */
#include "base/hash.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/topology/member/topology_internal.h"
#include <inttypes.h>
#include <stdio.h>

#define STALL_NS (60 * NS_PER_S)
#define READER_STALL_NS (5 * NS_PER_S)
#define SURVEY_NS (5 * NS_PER_S)
#define SEE_ADVICE "'henge topology show' has the next step"
/* In a larger cluster, other members' failures are logged at INFO only by the coordinators. */
enum { SMALL_ROSTER = 64, NAMES_MAX = 3 };

static void log_epochs(struct henge_topology *topology) {
    const struct topology_record *record = topology->record;
    struct journal *journal = &topology->journal;
    const uint64_t status_epoch = topology->self != NULL ? topology->self->status_epoch : 0;
    const bool matters =
        record->members_count <= SMALL_ROSTER || topology->steering.health != HENGE_STORE_UNKNOWN ||
        record->rings_epoch != journal->rings_epoch || status_epoch != journal->status_epoch;
    for (uint32_t i = 0; i < record->history_count; i++) {
        const struct topology_history *entry = &record->history[i];
        if (entry->epoch > journal->epoch &&
            (journal->epoch != 0 || entry->epoch == record->epoch)) {
            log_write(log_of(topology), matters ? HENGE_LOG_INFO : HENGE_LOG_DEBUG,
                      "%s: topology epoch %" PRIu64 ": %s", topology->env->config->name,
                      entry->epoch, entry->summary);
        }
    }
    journal->epoch = record->epoch;
    journal->rings_epoch = record->rings_epoch;
    journal->status_epoch = status_epoch;
}

static void log_change_stall(struct henge_topology *topology) {
    const struct survey *survey = &topology->survey;
    char names[NAMES_MAX * (HENGE_NAME_BYTES + 16)] = "";
    char text[512];
    size_t used = 0;
    for (uint32_t i = 0, count = 0; i < survey->record.members_count && count < NAMES_MAX; i++) {
        const struct topology_member *member = &survey->record.members[i];
        if (survey->members[i].is_waited_for) {
            used += (size_t)snprintf(names + used, sizeof(names) - used, "%s%s%s",
                                     count++ > 0 ? ", " : "", member->name,
                                     member->status == TOPOLOGY_DOWN ? " (down)" : "");
        }
    }
    (void)snprintf(text, sizeof(text),
                   "the topology change of epoch %" PRIu64 " has stalled, waiting for %s%s; %s",
                   survey->status.change_epoch, names,
                   survey->status.waiting_for > NAMES_MAX ? " and others" : "", SEE_ADVICE);
    log_problem(topology, &topology->journal.change_log, HENGE_LOG_WARN, text);
}

/* Only the coordinators watch a change, because that takes every member's report. */
static void watch_change(struct henge_topology *topology) {
    struct journal *journal = &topology->journal;
    const struct henge_topology_status *status = &topology->survey.status;
    if (!change_is_in_progress(topology->record) ||
        topology->steering.health == HENGE_STORE_UNKNOWN || topology->now_ns < journal->survey_ns) {
        return;
    }
    journal->survey_ns = topology->now_ns + SURVEY_NS;
    survey_refresh(topology);
    if (topology->record->change_epoch != journal->change_epoch ||
        status->progress > journal->change_progress) {
        journal->change_ns = topology->now_ns;
    }
    journal->change_epoch = topology->record->change_epoch;
    journal->change_progress = status->progress;
    if (status->waiting_for > 0 && topology->now_ns - journal->change_ns >= STALL_NS) {
        log_change_stall(topology);
    }
}

static void log_fetch_stall(struct henge_topology *topology, const struct fetch *fetch) {
    const struct henge_ring *ring = henge_view_ring(topology->view, HENGE_RING_CURRENT);
    char names[HENGE_ROUTE_OWNERS_MAX * (HENGE_NAME_BYTES + 16)] = "";
    char text[512];
    size_t used = 0;
    for (uint32_t i = 0; i < fetch->event.sources_count; i++) {
        const uint32_t slot = fetch->event.sources[i];
        const char *name = henge_ring_name(ring, slot);
        used += (size_t)snprintf(names + used, sizeof(names) - used, "%s%s%s", i > 0 ? ", " : "",
                                 name != NULL ? name : "?",
                                 henge_view_is_up(topology->view, slot) ? "" : " (down)");
    }
    (void)snprintf(
        text, sizeof(text),
        "no fetch has arrived for over a minute. One of them needs %u of: %.240s; " SEE_ADVICE,
        fetch->event.sources_needed, names);
    log_problem(topology, &topology->journal.fetch_log, HENGE_LOG_WARN, text);
}

static void watch_fetches(struct henge_topology *topology) {
    struct journal *journal = &topology->journal;
    const struct fetch *open = NULL;
    uint64_t mark = 0;
    bool lacks_sources = false;
    for (enum job_kind kind = 0; kind < JOB_COUNT; kind++) {
        mark += topology->jobs[kind].epoch + topology->jobs[kind].arrivals;
        lacks_sources |= topology->jobs[kind].lacks_sources;
    }
    if (mark != journal->fetch_mark) {
        journal->fetch_mark = mark;
        journal->fetch_ns = topology->now_ns;
    }
    for (uint32_t i = 0; mark != 0 && open == NULL && i < topology->options.fetches_max; i++) {
        open = topology->fetches[i].state == FETCH_RUNNING ? &topology->fetches[i] : NULL;
    }
    if (open == NULL && lacks_sources) {
        log_problem(topology, &journal->fetch_log, HENGE_LOG_WARN,
                    "some ranges cannot be fetched, because too many of their owners have lost "
                    "their disks; " SEE_ADVICE);
    } else if (open != NULL && topology->now_ns - journal->fetch_ns >= STALL_NS) {
        log_fetch_stall(topology, open);
    } else if (mark == 0) {
        log_pace_end(&journal->fetch_log);
    }
}

static void watch_readers(struct henge_topology *topology) {
    const struct readiness *readiness = &topology->readiness;
    if (readiness->quiesced_epoch == readiness->synced_epoch) {
        log_pace_end(&topology->journal.reader_log);
    } else if (topology->now_ns - readiness->awaited_ns >= READER_STALL_NS) {
        log_problem(topology, &topology->journal.reader_log, HENGE_LOG_WARN,
                    "cannot answer in the current epoch, because the application still holds a "
                    "view of an older one. End the section or unpin the view; "
                    "henge_stats.oldest_section_reader names the reader");
    }
}

/* A condition is logged only when it is raised, but the way out of an outage has several steps. */
static void watch_advice(struct henge_topology *topology) {
    struct advice_state *advice = &topology->advice;
    if (advice->text[0] == '\0' || !henge_condition_is_active(topology->node, "keys_unavailable")) {
        return;
    }
    const uint64_t hash = hash64_text(advice->text);
    if (hash != advice->logged_hash) {
        advice->logged_hash = hash;
        log_write(log_of(topology), HENGE_LOG_WARN, "%s: keys are unavailable; next step: %s",
                  topology->env->config->name, advice->text);
    }
}

void journal_step(struct henge_topology *topology) {
    if (topology->record->epoch != topology->journal.epoch) {
        log_epochs(topology);
    }
    watch_change(topology);
    watch_fetches(topology);
    watch_readers(topology);
    watch_advice(topology);
}
