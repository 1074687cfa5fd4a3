/* core/node/stores/stop_decision.c - see stop_decision.h. */
#include "core/node/stores/stop_decision.h"
#include <stdio.h>
#include <string.h>

struct decision {
    struct stop_survey *survey;
    const struct henge_stop_query *query;
};

static const char *zone_of(const struct candidate *member) {
    return member->record != NULL ? record_zone(member->record) : "";
}

/* --- Quorums --- */

/* The owners of one range in one ring. */
struct quorum {
    const struct layout *layout;
    int which;
    size_t index;
    const uint16_t *slots;
    uint32_t count;
    int spare_before, spare; /* votes beyond a majority: now, and once the members have stopped */
    bool is_affected;        /* one of them would stop */
};

static bool has_vote(const struct decision *decision, const struct quorum *quorum, uint32_t i) {
    const struct candidate *member = &decision->survey->members[quorum->slots[i]];
    return (member->complete[quorum->layout->ring] >> quorum->which & 1) != 0;
}

typedef void quorum_visitor(struct decision *decision, const struct quorum *quorum, void *context);

static void visit_ring(struct decision *decision, const struct layout *layout, int which,
                       quorum_visitor *visit, void *context) {
    const size_t points = henge_ring_points_count(layout->rings[which]);
    if (which == HENGE_RING_NEXT && layout->rings[0] == layout->rings[1]) {
        return;
    }
    for (size_t index = 0; index < points; index++) {
        struct quorum quorum = {.layout = layout,
                                .which = which,
                                .index = index,
                                .slots = &layout->owners[which][index * layout->replicas]};
        for (uint32_t i = 0; i < layout->replicas && quorum.slots[i] != HENGE_NO_SLOT; i++) {
            const bool is_stopping = decision->survey->members[quorum.slots[i]].is_stopping;
            const bool votes = has_vote(decision, &quorum, i);
            quorum.count++;
            quorum.spare_before += votes;
            quorum.spare += votes && !is_stopping;
            quorum.is_affected |= is_stopping;
        }
        quorum.spare_before -= (int)quorum.count / 2 + 1;
        quorum.spare -= (int)quorum.count / 2 + 1;
        if (quorum.count > 0) {
            visit(decision, &quorum, context);
        }
    }
}

/* Adds the range to the report in `context`. */
static void count_range(struct decision *decision, const struct quorum *quorum, void *context) {
    const struct henge_stop_query *query = decision->query;
    struct henge_stop_report *sum = context;
    struct henge_ring_range range;
    if (quorum->spare >= 0 || (query->is_local && !quorum->is_affected) ||
        !filled_range_at(quorum->layout->rings[quorum->which], quorum->index, &range)) {
        return;
    }
    const double share = ((double)(range.until - range.after - 1) + 1) / 0x1p64;
    sum->ranges++;
    sum->without_quorum += share;
    sum->already_without_quorum += quorum->spare_before < 0 ? share : 0;
    struct henge_stop_range reported = {.size_bytes = sizeof(reported),
                                        .after = range.after,
                                        .until = range.until,
                                        .ring = (enum henge_ring_which)quorum->which,
                                        .owners_count = quorum->count};
    for (uint32_t i = 0; i < quorum->count; i++) {
        reported.owners[i] = decision->survey->members[quorum->slots[i]].name;
    }
    if (query->on_range != NULL) {
        query->on_range(query->context, &reported);
    }
}

/* Reports the shares of the worst ring, and returns the number of owners per key in that ring. */
static size_t count_ranges(struct decision *decision, struct henge_stop_report *report) {
    size_t owners = 0;
    for (uint32_t i = 0; i < RINGS * decision->survey->layouts_count; i++) {
        const struct layout *layout = &decision->survey->layouts[i / RINGS];
        struct henge_stop_report sum = {0};
        visit_ring(decision, layout, (int)(i % RINGS), count_range, &sum);
        report->ranges += sum.ranges;
        if (sum.without_quorum > report->without_quorum) {
            report->without_quorum = sum.without_quorum;
            report->already_without_quorum = sum.already_without_quorum;
            owners = henge_ring_members_count(layout->rings[i % RINGS]);
            owners = owners < layout->replicas ? owners : layout->replicas;
        }
    }
    return owners;
}

/* --- Majorities --- */

struct majority {
    uint32_t remaining, all;
};

/* Counts the owners of a role, or all of them if that is NULL. */
static struct majority majority_of(const struct decision *decision, const char *role) {
    const struct stop_facts *facts = decision->survey->facts;
    const uint64_t role_hash = role != NULL ? hash64_text(role) : 0;
    struct majority majority = {0};
    uint32_t lost = 0;
    for (uint32_t i = 0; i < facts->absent_count; i++) {
        const uint64_t own = facts->absent[i].role_hash;
        majority.all += role == NULL || own == 0 || own == role_hash;
    }
    for (uint32_t slot = 0; slot < decision->survey->slots; slot++) {
        const struct candidate *member = &decision->survey->members[slot];
        if (member->is_live && (member->is_owner || member->record->weight > 0) &&
            (role == NULL || strcmp(record_role(member->record), role) == 0)) {
            const bool remains = member->is_present && !member->is_stopping;
            majority.all++;
            majority.remaining += remains;
            lost += member->is_alive && !remains;
        }
    }
    /* Newcomers do not vote yet, so the electorate can be smaller. It may include all that stop. */
    const struct majority voters = {
        .remaining = facts->electorate.alive > lost ? facts->electorate.alive - lost : 0,
        .all = head_count_total(facts->electorate)};
    return role == NULL && is_majority(majority.remaining, majority.all) ? voters : majority;
}

/* A store also counts the holders that are gone, but have neither handed off nor been evicted. */
static bool keeps_store_majority(const struct decision *decision, int ring,
                                 char reason[HENGE_REASON_BYTES]) {
    const struct stop_survey *survey = decision->survey;
    const struct henge_ring *current = view_ring_at(survey->view, ring, HENGE_RING_CURRENT);
    const struct henge_ring *next = view_ring_at(survey->view, ring, HENGE_RING_NEXT);
    const uint32_t missing = survey->uses[ring].missing;
    struct majority majority = {.all = missing};
    for (uint32_t slot = 0; slot < survey->slots; slot++) {
        if (henge_ring_name(current, slot) != NULL || henge_ring_name(next, slot) != NULL) {
            majority.all++;
            majority.remaining +=
                survey->members[slot].is_present && !survey->members[slot].is_stopping;
        }
    }
    if (missing == 0 || is_majority(majority.remaining, majority.all)) {
        return true;
    }
    (void)snprintf(reason, HENGE_REASON_BYTES,
                   "only %u of the %u members that hold data would remain, which is no majority, "
                   "because %u went away without a complete drain; restart or evict those",
                   majority.remaining, majority.all, missing);
    return false;
}

static bool keeps_majorities(const struct decision *decision, char reason[HENGE_REASON_BYTES]) {
    for (int ring = 0; ring < VIEW_RINGS_MAX; ring++) {
        if (view_ring_at(decision->survey->view, ring, HENGE_RING_CURRENT) == NULL) {
            continue;
        }
        const char *role = ring > 0 ? decision->survey->view->role_rings[ring - 1].role : NULL;
        const struct majority majority = majority_of(decision, role);
        if (majority.all > 0 && !is_majority(majority.remaining, majority.all)) {
            (void)snprintf(reason, HENGE_REASON_BYTES,
                           "only %u of the %u owners%s%s would remain, which is no majority",
                           majority.remaining, majority.all, role != NULL ? " with the role " : "",
                           role != NULL ? role : "");
            return false;
        }
        if (!keeps_store_majority(decision, ring, reason)) {
            return false;
        }
    }
    return true;
}

/* --- The query --- */

static enum henge_status select_members(struct decision *decision, char *reason) {
    const struct henge_stop_query *query = decision->query;
    const size_t count = query->members_count + query->zones_count;
    for (size_t i = 0; i < count; i++) {
        const bool is_zone = i >= query->members_count;
        const char *name = is_zone ? query->zones[i - query->members_count] : query->members[i];
        bool is_known = false;
        for (uint32_t slot = 0; slot < decision->survey->slots; slot++) {
            struct candidate *member = &decision->survey->members[slot];
            if (member->name != NULL &&
                strcmp(is_zone ? zone_of(member) : member->name, name) == 0) {
                member->is_named = is_known = true;
            }
        }
        if (!is_known) {
            (void)snprintf(reason, HENGE_REASON_BYTES, "%s named \"%.80s\"",
                           is_zone ? "no member is in a zone" : "there is no member", name);
            return HENGE_NOT_FOUND;
        }
    }
    for (uint32_t slot = 0; slot < decision->survey->slots; slot++) {
        struct candidate *member = &decision->survey->members[slot];
        member->is_named |= count == 0 && member->is_owner;
        member->is_stopping = member->is_named && query->batch_max == 0;
    }
    return HENGE_OK;
}

/* Call this before any member is selected to stop. */
static bool reaches_majority(const struct decision *decision) {
    char unused[HENGE_REASON_BYTES];
    return keeps_majorities(decision, unused);
}

static void mark_needed(struct decision *decision, const struct quorum *quorum, void *unused) {
    (void)unused;
    for (uint32_t i = 0; quorum->spare <= 0 && i < quorum->count; i++) {
        decision->survey->members[quorum->slots[i]].is_needed |=
            quorum->spare < 0 || has_vote(decision, quorum, i);
    }
}

/* Returns the first candidate of the zone that has the most, or NULL if there is none. */
static struct candidate *first_of_largest_zone(const struct decision *decision) {
    struct candidate *first = NULL;
    uint32_t most = 0;
    for (uint32_t slot = 0; slot < decision->survey->slots; slot++) {
        struct candidate *member = &decision->survey->members[slot];
        uint32_t count = 0;
        for (uint32_t other = slot; member->is_named && other < decision->survey->slots; other++) {
            count += decision->survey->members[other].is_named &&
                     strcmp(zone_of(&decision->survey->members[other]), zone_of(member)) == 0;
        }
        first = count > most ? member : first;
        most = count > most ? count : most;
    }
    return first;
}

/* Greedy. The members of a zone share few keys, so the largest zone comes first. */
static void choose_batch(struct decision *decision) {
    struct candidate *first = first_of_largest_zone(decision);
    char reason[HENGE_REASON_BYTES];
    uint32_t chosen = 0;
    bool is_marked = false;
    for (uint32_t i = 0; i < 2 * decision->survey->slots && chosen < decision->query->batch_max;
         i++) {
        struct candidate *member = &decision->survey->members[i % decision->survey->slots];
        if (!member->is_named ||
            (strcmp(zone_of(member), zone_of(first)) == 0) != (i < decision->survey->slots)) {
            continue;
        }
        for (uint32_t k = 0; !is_marked && k < RINGS * decision->survey->layouts_count; k++) {
            visit_ring(decision, &decision->survey->layouts[k / RINGS], (int)(k % RINGS),
                       mark_needed, NULL);
        }
        member->is_stopping = !member->is_needed;
        member->is_stopping = member->is_stopping && keeps_majorities(decision, reason);
        is_marked = !member->is_stopping;
        chosen += member->is_stopping;
    }
    if (chosen == 0 && first != NULL) {
        first->is_stopping = true;
    }
}

/* Returns the role of a stopping member whose stores use a ring that this node lacks, or NULL. */
static const char *unknown_role(const struct decision *decision) {
    struct markers markers;
    for (uint32_t slot = 0; slot < decision->survey->slots; slot++) {
        const struct candidate *member = &decision->survey->members[slot];
        if (!member->is_stopping || member->record == NULL) {
            continue;
        }
        record_markers(member->record, &markers);
        for (uint32_t i = 0; i < markers.count; i++) {
            if (view_ring_index(decision->survey->view, markers.all[i].role_id) < 0) {
                return record_role(member->record);
            }
        }
    }
    return NULL;
}

static void report_members(const struct decision *decision, struct henge_stop_report *report) {
    const struct henge_stop_query *query = decision->query;
    for (uint32_t slot = 0; slot < decision->survey->slots; slot++) {
        const struct candidate *member = &decision->survey->members[slot];
        const struct henge_stop_member reported = {.size_bytes = sizeof(reported),
                                                   .name = member->name,
                                                   .zone = zone_of(member),
                                                   .problem =
                                                       member->is_owner ? member->problem : NULL,
                                                   .is_stopping = member->is_stopping};
        report->stopping += member->is_stopping;
        if (query->on_member != NULL && (member->is_stopping || reported.problem != NULL)) {
            query->on_member(query->context, &reported);
        }
    }
}

static enum henge_stop_result evaluate(struct decision *decision, struct henge_stop_report *report,
                                       char *reason) {
    const size_t owners = count_ranges(decision, report);
    const char *role = unknown_role(decision);
    const char *doubt = decision->survey->facts->doubt;
    if (doubt != NULL || decision->survey->view->is_ring_pending) {
        (void)snprintf(
            reason, HENGE_REASON_BYTES,
            "this node's view may be outdated, because %s; try again, or ask another node",
            doubt != NULL ? doubt : "its ring is about to change");
        return HENGE_STOP_STALE_VIEW;
    }
    if (role != NULL) {
        (void)snprintf(
            reason, HENGE_REASON_BYTES,
            "this node lacks the ring in which the role \"%s\" stores data; ask a member "
            "that has it in ring.roles",
            role);
        return HENGE_STOP_STALE_VIEW;
    }
    if (report->ranges > 0) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "%.3g%% of the keys would have no quorum of healthy owners%s",
                       100 * report->without_quorum,
                       owners < 3 ? "; with fewer than three replicas, a quorum needs all of them"
                                  : "");
        return HENGE_STOP_NO_QUORUM;
    }
    return keeps_majorities(decision, reason) ? HENGE_STOP_SAFE : HENGE_STOP_NO_MAJORITY;
}

enum henge_status stop_decide(const struct henge_view *view, const struct stop_facts *facts,
                              const struct henge_stop_query *query, struct memory *memory,
                              struct henge_stop_report *report_out,
                              char reason[HENGE_REASON_BYTES]) {
    struct stop_survey survey;
    struct decision decision = {.survey = &survey, .query = query};
    *report_out = (struct henge_stop_report){.size_bytes = report_out->size_bytes};
    reason[0] = '\0';
    enum henge_status status = HENGE_NO_MEMORY;
    if (stop_survey_take(&survey, view, facts, memory)) {
        report_out->reaches_majority = reaches_majority(&decision);
        status = select_members(&decision, reason);
    }
    if (status == HENGE_OK) {
        if (query->batch_max > 0) {
            choose_batch(&decision);
        }
        report_members(&decision, report_out);
        report_out->result = evaluate(&decision, report_out, reason);
    }
    stop_survey_release(&survey);
    return status;
}
