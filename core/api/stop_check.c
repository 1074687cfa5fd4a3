/* core/api/stop_check.c - struct henge_stop_check: gathers the facts for
 * core/node/stores/stop_decision.h.
 *
 * A view can be outdated in two ways. It may list a process that has since crashed or restarted, so
 * a census asks the very generation that the view lists. And a running process may have withdrawn a
 * claim a moment ago, so its answer counts only once its record has arrived. A member of 0.8.0 does
 * not name its record, so the check also lasts at least as long as gossip takes. */
#include "core/api/stop_check.h"
#include "base/caller_struct.h"
#include "core/health/conditions.h"
#include "core/health/stop_facts.h"
#include "core/node/stores/stop_decision.h"
#include "core/runtime/node_guard.h"
#include "core/runtime/runtime_internal.h"
#include "core/service/node_census.h"
#include "membership/state/record_marks.h"
#include <stdio.h>
#include <string.h>

#define ANSWER_NS NS_PER_S
#define ANSWER_NS_PER_MEMBER (NS_PER_MS / 10) /* a census paces its queries */
#define RESULT_LIFETIME_NS (2 * NS_PER_S)

struct asked_member {
    uint64_t generation;
    bool has_answered;
};

struct henge_stop_check {
    struct memory memory;
    struct henge_node *node;
    struct henge_reader *reader;

    /* The roll call. The arrays have `capacity` elements. */
    struct node_census *census; /* NULL: it has ended */
    uint64_t *name_hashes;
    struct asked_member *asked;
    struct map by_name; /* the index in those arrays */
    uint32_t capacity, silent;
    uint64_t began_ns, ended_ns;
    bool has_met_topology;

    struct stop_facts_call call;
};

/* --- Queries and results --- */

static bool are_names(const char *const *names, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (names == NULL || names[i] == NULL) {
            return false;
        }
    }
    return true;
}

bool stop_query_read(const struct henge_stop_query *given, struct henge_stop_query *query,
                     char reason[HENGE_REASON_BYTES]) {
    const size_t first_bytes = CALLER_STRUCT_FIRST_BYTES(struct henge_stop_query, context);
    *query = (struct henge_stop_query){.size_bytes = sizeof(*query)};
    if (given != NULL && caller_struct_has_size(given, first_bytes) &&
        !caller_struct_read(query, sizeof(*query), first_bytes, given)) {
        (void)snprintf(reason, HENGE_REASON_BYTES, CALLER_STRUCT_UNKNOWN("henge_stop_query"));
        return false;
    }
    if (are_names(query->members, query->members_count) &&
        are_names(query->zones, query->zones_count) &&
        (query->members_count > 0 || query->zones_count > 0 || query->batch_max > 0)) {
        return true;
    }
    (void)snprintf(reason, HENGE_REASON_BYTES,
                   "the query needs its size_bytes, and a member, a zone or a batch size");
    return false;
}

void stop_result_check_releases(const struct henge_view *view, const struct henge_stop_query *query,
                                struct henge_stop_report *report, char reason[HENGE_REASON_BYTES]) {
    const struct record *unsupported = NULL;
    struct henge_member member;
    size_t named = 0;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (member.status > HENGE_SUSPECT || record_is_supported(member.record)) {
            continue;
        }
        unsupported = member.record;
        for (size_t k = 0; k < query->members_count; k++) {
            named += strcmp(query->members[k], member.name) == 0;
        }
    }
    if (unsupported == NULL ||
        (named > 0 && named == query->members_count && query->zones_count == 0)) {
        return;
    }
    char release[RELEASE_TEXT_BYTES];
    boot_id_release_text(record_boot_id(unsupported), release);
    report->result = HENGE_STOP_STALE_VIEW;
    (void)snprintf(reason, HENGE_REASON_BYTES,
                   "%s runs %s, which cannot be in one cluster with this release; upgrade it "
                   "to " OLDEST_SUPPORTED_RELEASE " or later before you stop any other member",
                   unsupported->name, release);
}

enum henge_status stop_result_write(enum henge_status status,
                                    const struct henge_stop_report *report, const char *reason,
                                    struct henge_stop_report *report_out, char *reason_out,
                                    size_t reason_bytes) {
    if (status == HENGE_OK) {
        caller_struct_write(report_out,
                            CALLER_STRUCT_FIRST_BYTES(struct henge_stop_report, failing_over),
                            report, sizeof(*report));
    }
    if (reason_out != NULL && reason_bytes > 0) {
        (void)snprintf(reason_out, reason_bytes, "%s",
                       status == HENGE_OK || reason[0] != '\0' ? reason
                                                               : henge_status_text(status));
    }
    return status;
}

/* --- Facts --- */

static void release_absent(struct henge_stop_check *check) {
    memory_release(&check->memory, check->call.absent,
                   check->call.absent_capacity * sizeof(*check->call.absent), HENGE_MEMORY_CORE);
}

/* Returns HENGE_BUSY if the list of absent owners has had to grow. */
static enum henge_status gather_facts(struct henge_stop_check *check) {
    const struct conditions_call call = {.stop_facts = &check->call};
    struct control control = {.kind = CONTROL_CONDITIONS, .conditions = &call};
    const enum henge_status status = node_control(check->node, &control);
    if (status != HENGE_OK || check->call.facts.absent_count <= check->call.absent_capacity) {
        return status;
    }
    release_absent(check);
    check->call.absent = memory_alloc_array(&check->memory, check->call.facts.absent_count,
                                            sizeof(*check->call.absent), HENGE_MEMORY_CORE);
    check->call.absent_capacity = check->call.absent != NULL ? check->call.facts.absent_count : 0;
    return check->call.absent != NULL ? HENGE_BUSY : HENGE_NO_MEMORY;
}

/* --- The roll call --- */

static enum henge_status list_members(struct henge_stop_check *check,
                                      const struct henge_view *view) {
    struct henge_member member;
    if (view->topology != NULL) {
        return HENGE_UNSUPPORTED;
    }
    check->capacity = view->count;
    check->name_hashes =
        memory_alloc_array(&check->memory, check->capacity, sizeof(uint64_t), HENGE_MEMORY_CORE);
    check->asked = memory_alloc_array(&check->memory, check->capacity, sizeof(*check->asked),
                                      HENGE_MEMORY_CORE);
    bool has_memory = check->name_hashes != NULL && check->asked != NULL;
    for (size_t i = 0; has_memory && henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (member.status == HENGE_ALIVE) {
            check->name_hashes[check->silent] = hash64_text(member.name);
            check->asked[check->silent].generation = member.generation;
            has_memory = map_set(&check->by_name, check->name_hashes[check->silent], check->silent);
            check->silent++;
        }
    }
    return has_memory ? HENGE_OK : HENGE_NO_MEMORY;
}

static enum henge_status begin_roll_call(struct henge_stop_check *check) {
    const struct henge_view *view;
    enum henge_status status = henge_reader_create(check->node, "stop check", &check->reader);
    if (status == HENGE_OK) {
        status = gather_facts(check);
    }
    if (status != HENGE_OK && status != HENGE_BUSY) {
        return status;
    }
    henge_reader_begin(check->reader, &view);
    status = list_members(check, view);
    henge_reader_end(check->reader);
    check->began_ns = runtime_now_ns(check->node->runtime);
    return status != HENGE_OK
               ? status
               : node_census_begin(check->node, CENSUS_WITH_RECORDS, check->name_hashes,
                                   check->silent, -1, &check->census);
}

/* Returns HENGE_OK if the roll call has ended, and did so recently. */
static enum henge_status continue_roll_call(struct henge_stop_check *check) {
    const uint64_t now_ns = runtime_now_ns(check->node->runtime);
    if (check->census != NULL) {
        struct census_answer answer;
        while (node_census_next(check->census, &answer)) {
            check->asked[answer.index].has_answered = true;
            check->has_met_topology |= answer.id.epoch != 0;
            check->silent--;
        }
        const uint64_t earliest_ns = check->began_ns + check->call.spread_ns;
        const uint64_t latest_ns = earliest_ns + ANSWER_NS + check->capacity * ANSWER_NS_PER_MEMBER;
        if (now_ns < (check->silent == 0 ? earliest_ns : latest_ns)) {
            return HENGE_BUSY;
        }
        check->ended_ns = time_earlier(now_ns, latest_ns); /* in case of a pause */
        node_census_end(check->node, check->census);
        check->census = NULL;
    }
    return now_ns - check->ended_ns > RESULT_LIFETIME_NS ? HENGE_STALE : HENGE_OK;
}

static bool has_answered(const void *context, const struct record *record) {
    const struct henge_stop_check *check = context;
    const uint32_t *index = map_find(&check->by_name, record->name_hash);
    return index != NULL && check->asked[*index].has_answered &&
           check->asked[*index].generation == record->held_generation;
}

/* --- Calls --- */

enum henge_status henge_stop_check_create(struct henge_node *node,
                                          struct henge_stop_check **check_out) {
    struct memory first;
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    memory_init(&first, &node->runtime->memory.allocator);
    struct henge_stop_check *check = memory_alloc_zeroed(&first, sizeof(*check), HENGE_MEMORY_CORE);
    enum henge_status status = HENGE_NO_MEMORY;
    if (check != NULL) {
        memory_init(&check->memory, &first.allocator);
        check->node = node;
        check->by_name = map_of(&check->memory, HENGE_MEMORY_CORE);
        status = begin_roll_call(check);
    }
    node_exit(node);
    if (status == HENGE_OK) {
        *check_out = check;
    } else {
        henge_stop_check_destroy(check);
    }
    return status;
}

static enum henge_status decide(struct henge_stop_check *check,
                                const struct henge_stop_query *query,
                                struct henge_stop_report *report, char *reason) {
    const struct henge_view *view;
    enum henge_status status = continue_roll_call(check);
    status = status == HENGE_OK ? gather_facts(check) : status;
    if (status != HENGE_OK) {
        return status;
    }
    if (check->has_met_topology) {
        check->call.facts.doubt = "another member has a managed topology";
    }
    check->call.facts.has_answered = has_answered;
    check->call.facts.context = check;
    henge_reader_begin(check->reader, &view);
    status = view->topology != NULL
                 ? HENGE_UNSUPPORTED
                 : stop_decide(view, &check->call.facts, query, &check->memory, report, reason);
    if (status == HENGE_OK) {
        stop_result_check_releases(view, query, report, reason);
    }
    henge_reader_end(check->reader);
    return status;
}

enum henge_status henge_stop_check_run(struct henge_stop_check *check,
                                       const struct henge_stop_query *query,
                                       struct henge_stop_report *report_out, char *reason_out,
                                       size_t reason_bytes) {
    struct henge_stop_query own;
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    char reason[HENGE_REASON_BYTES] = "";
    enum henge_status status = HENGE_INVALID;
    if (stop_query_read(query, &own, reason)) {
        status = HENGE_STOPPED;
        if (node_enter(check->node)) {
            status = decide(check, &own, &report, reason);
            node_exit(check->node);
        }
    }
    return stop_result_write(status, &report, reason, report_out, reason_out, reason_bytes);
}

void henge_stop_check_destroy(struct henge_stop_check *check) {
    struct memory last;
    if (check == NULL) {
        return;
    }
    const bool has_node = node_enter(check->node);
    node_census_end(has_node ? check->node : NULL, check->census);
    if (has_node) {
        node_exit(check->node);
    }
    if (check->reader != NULL) {
        henge_reader_destroy(check->reader);
    }
    map_deinit(&check->by_name);
    release_absent(check);
    memory_release(&check->memory, check->name_hashes, check->capacity * sizeof(uint64_t),
                   HENGE_MEMORY_CORE);
    memory_release(&check->memory, check->asked, check->capacity * sizeof(*check->asked),
                   HENGE_MEMORY_CORE);
    memory_init(&last, &check->memory.allocator);
    memory_release(&last, check, sizeof(*check), HENGE_MEMORY_CORE);
}
