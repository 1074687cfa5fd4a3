/* slow_reports.c - see slow_reports.h. */
#include "membership/protocol/liveness/slow_reports.h"
#include "membership/state/node_state.h"

void slow_reports_deinit(struct slow_reports *reports, const struct node_state *state) {
    memory_release(state->memory, reports->last, SLOW_REPORTS * sizeof(*reports->last),
                   HENGE_MEMORY_MEMBER);
}

/* Returns false if out of memory. */
static bool ensure_allocated(struct slow_reports *reports, const struct node_state *state) {
    if (reports->last == NULL) {
        reports->last = memory_alloc_array(state->memory, SLOW_REPORTS, sizeof(*reports->last),
                                           HENGE_MEMORY_MEMBER);
    }
    return reports->last != NULL;
}

static bool has_enough_reporters(const struct slow_reports *reports) {
    for (uint32_t i = 0; i < SLOW_REPORTS; i++) {
        uint32_t same = 0;
        for (uint32_t j = 0; j < SLOW_REPORTS; j++) {
            same += reports->last[j].reporter == reports->last[i].reporter;
        }
        if (same > SLOW_REPORTS_OF_ONE) {
            return false;
        }
    }
    return true;
}

void slow_reports_receive(struct slow_reports *reports, struct node_state *state,
                          const struct incoming_message *incoming) {
    const uint64_t period_ns = state->settings.probe_period_ns;
    const uint64_t reporter = incoming->header.source_name_hash;
    const uint32_t slot = table_find(&state->table, reporter);
    incoming_trailing(state, incoming);
    if (slot == NO_SLOT || member_at(state, slot)->status >= HENGE_DEAD ||
        !ensure_allocated(reports, state)) {
        return;
    }
    reports->last[reports->next] = (struct slow_report){
        .until_ns = state->now_ns + 2 * period_ns * SLOW_REPORTS, .reporter = reporter};
    reports->next = (uint8_t)((reports->next + 1) % SLOW_REPORTS);
    if (reports->last[reports->next].until_ns > state->now_ns && has_enough_reporters(reports)) {
        reports->slow_until_ns = state->now_ns + SLOW_HOLD_PERIODS * period_ns;
    }
}

void slow_reports_note(struct slow_reports *reports, struct node_state *state, uint32_t slot) {
    /* One slow member is enough to make a small zone look congested. */
    if (slot == reports->late_slot ||
        !repeat_budget_is_congested(node_state_budget(state, slot), state->now_ns)) {
        reports->due_slot = (uint16_t)slot;
    }
    reports->late_slot = (uint16_t)slot;
}

/* If the outbox is full the report is dropped, since more will follow. */
static void report(const struct node_state *state, const struct member *member) {
    if (member->record == NULL || member->status >= HENGE_DEAD) {
        return;
    }
    struct bytes_writer writer = message_begin(state, MESSAGE_SLOW);
    if (writer.start != NULL) {
        (void)message_commit(state, &writer, &member->record->address, member_generation(member));
    }
}

bool slow_reports_step(struct slow_reports *reports, const struct node_state *state) {
    if (reports->due_slot != 0 && node_state_is_active(state)) {
        report(state, member_at(state, reports->due_slot));
    }
    reports->due_slot = 0;
    const bool before = reports->is_found_slow;
    reports->is_found_slow = state->now_ns < reports->slow_until_ns;
    return reports->is_found_slow != before;
}

uint64_t slow_reports_deadline(const struct slow_reports *reports) {
    return reports->is_found_slow ? reports->slow_until_ns : TIME_NEVER;
}
