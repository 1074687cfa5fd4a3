/* services/transfers/move_report.c - measures how far this member's own join or drain is, and finds
 * what it is waiting for. That is only shown to operators, so it stays on this node, where
 * henge_node_move_progress reads it, and no rule depends on it. */
#include "services/transfers/transfers_internal.h"
#include <stdio.h>
#include <string.h>

constexpr uint64_t REPORT_NS = NS_PER_S; /* a report visits every peer */

#define SAY(report, ...) ((void)snprintf((report)->text, sizeof((report)->text), __VA_ARGS__))

/* Rounds down, and is 100 only if nothing is left. */
static uint64_t percent_done(double left, double all) {
    const double percent = left < all ? 100 * (1 - left / all) : 0;
    return left <= 0 ? 100 : percent >= 99 ? 99 : (uint64_t)percent;
}

static bool is_other_delay(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer != transfers->self && delays_member(transfers, peer);
}

/* --- Joins --- */

static uint64_t join_percent(const struct holdings *holdings) {
    const struct ranges *wanted = &holdings->owns[HENGE_RING_NEXT];
    struct range range;
    double missing = 0;
    for (uint64_t from = 0; ranges_find_difference(wanted, &holdings->complete, from, &range);
         from = range.last + 1) {
        missing += range_size(range);
        if (range.last == UINT64_MAX) {
            break;
        }
    }
    return wanted->count > 0 ? percent_done(missing, ranges_size(wanted)) : 0;
}

static bool is_source(const struct henge_transfers *transfers, const struct store_peer *peer) {
    for (uint32_t i = 0; peer != transfers->self && i < transfers->fetches_max; i++) {
        const struct fetch *fetch = &transfers->fetches.all[i];
        for (uint32_t k = 0; fetch->id != 0 && k < fetch->plan.candidates_count; k++) {
            if (fetch->plan.candidates[k].id == peer->id) {
                return peer->is_up;
            }
        }
    }
    return false;
}

static void describe_join(struct henge_transfers *transfers, struct move_report *report) {
    const struct store_peer *other = roster_find_other_replicas(transfers);
    const struct store_peer *obstacle = ownership_find_obstacle(transfers);
    char names[NAMES_BYTES];
    if (!belongs_to_store(transfers)) {
        SAY(report, "waiting to meet its store, or for 'henge init' to create one");
    } else if (other != nullptr) {
        SAY(report, "waiting for a restart with the same number of replicas as %s", other->name);
    } else if (disk_is_in_doubt(&transfers->disk)) {
        SAY(report, "waiting for a majority of the owners to accept its disk");
    } else if (transfers->holdings.stalled.count > 0 &&
               write_names(transfers, blocks_fill, names) > 0) {
        SAY(report, "waiting for %.200s, which may hold some of its data", names);
    } else if (write_names(transfers, is_source, names) > 0) {
        SAY(report, "fetching from %.200s", names);
    } else if (!transfers->progress.may_fetch) {
        SAY(report, "waiting for the ring to settle");
    } else if (report->percent < 100) {
        SAY(report, "asking the owners for its ranges");
    } else if (obstacle != nullptr) {
        SAY(report, "waiting for %s (down), which holds up a drain in its ranges", obstacle->name);
    } else if (write_names(transfers, is_other_delay, names) > 0) {
        SAY(report, "waiting for %.200s to finish joining too", names);
    } else {
        SAY(report, "waiting to become active");
    }
}

/* --- Drains --- */

/* The debts arise when the member leaves the next ring, and shrink with each receipt. Those to an
 * owner that is down are not worked out until it returns, so an average stands for them. */
static uint64_t drain_percent(struct henge_transfers *transfers) {
    struct move_progress *move = &transfers->move;
    const size_t owners = henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]);
    const double average =
        owners > 0 ? ranges_size(&transfers->holdings.stored) / (double)owners : 0;
    double owed = 0;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        owed += peer->is_owed_all && peer_is_owed(peer) ? average : ranges_size(&peer->debt);
    }
    move->most_owed = owed > move->most_owed ? owed : move->most_owed;
    return transfers->roster.is_departing ? percent_done(owed, move->most_owed) : 0;
}

static void describe_drain(const struct henge_transfers *transfers, struct move_report *report) {
    char names[NAMES_BYTES];
    if (transfers->release.drain != DRAIN_NONE) {
        SAY(report, "all of its data is handed off, so it can be stopped");
    } else if (!transfers->roster.is_departing) {
        SAY(report, "waiting for a next ring that gives it no keys");
    } else if (departure_lacks_successors(transfers)) {
        SAY(report, "waiting for another member, because too few would remain to take its keys");
    } else if (write_names(transfers, is_other_delay, names) > 0) {
        SAY(report, "waiting for %.200s to take over its data", names);
    } else {
        SAY(report, "waiting for the owners to confirm that they have its data");
    }
}

/* --- Reports --- */

void move_report_step(struct henge_transfers *transfers) {
    struct move_progress *move = &transfers->move;
    const enum henge_ring_state state = transfers->self->state;
    if (state == HENGE_RING_ACTIVE ? move->due_ns == 0 : transfers->now_ns < move->due_ns) {
        return;
    }
    struct move_report report = {};
    move->due_ns = transfers->now_ns + REPORT_NS;
    if (state == HENGE_RING_JOINING) {
        report.percent = join_percent(&transfers->holdings);
        describe_join(transfers, &report);
    } else if (state == HENGE_RING_DRAINING) {
        report.percent = drain_percent(transfers);
        describe_drain(transfers, &report);
    } else {
        *move = (struct move_progress){};
    }
    uint64_t words[COUNTERS_OF(struct move_report)];
    memcpy(words, &report, sizeof(words));
    counters_set(transfers->link->move, words, sizeof(words));
}

enum henge_status henge_node_move_progress(struct henge_node *node, uint32_t *percent_out,
                                           char *text_out, size_t text_bytes) {
    struct move_report report = {};
    struct store_call call = {.operation = STORE_READ_MOVE, .move = &report};
    struct control control = {.kind = CONTROL_STORE, .store = &call};
    const enum henge_status status = node_call(node, &control);
    *percent_out = (uint32_t)report.percent;
    (void)snprintf(text_out, text_bytes, "%s", report.text);
    return status;
}
