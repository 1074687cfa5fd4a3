/* membership/protocol/slow_reports.h - finds members that are reachable, but slow for many.
 *
 *     a late answer to a probe -> SLOW to that member -> it counts them -> a mark in its record
 *
 * In a large cluster a node rarely probes the same member twice, so no node can judge alone. But
 * every member gets about one probe per period, from all sides. So the member itself counts: it is
 * found slow after SLOW_REPORTS within twice as many periods, of which at most SLOW_REPORTS_OF_ONE
 * are of one member. The mark ends SLOW_HOLD_PERIODS after that was last true.
 *
 * The detector half chooses the answers that are reported (core/node/detector_node.c). Nothing is
 * sent while answers come in time, and nothing to a member that does not know the message. */
#ifndef MEMBERSHIP_PROTOCOL_SLOW_REPORTS_H
#define MEMBERSHIP_PROTOCOL_SLOW_REPORTS_H

#include "membership/protocol/message_io.h"

enum { SLOW_REPORTS = 8, SLOW_REPORTS_OF_ONE = 4, SLOW_HOLD_PERIODS = 20 };

struct slow_reports {
    struct slow_report {
        uint64_t until_ns; /* when it no longer counts */
        uint64_t reporter; /* name hash */
    } * last;              /* SLOW_REPORTS, as a ring; NULL before the first one */
    uint64_t slow_until_ns;
    uint32_t due_slot; /* the member that the next step tells; 0: none */
    uint8_t next;      /* index of the oldest report */
    bool is_found_slow;
};

void slow_reports_deinit(struct slow_reports *reports, const struct node_state *state);
/* The member in this slot has answered late. True: the next step tells it. */
bool slow_reports_note(struct slow_reports *reports, const struct node_state *state, uint32_t slot);
void slow_reports_receive(struct slow_reports *reports, struct node_state *state,
                          const struct incoming_message *incoming);
/* Sends the report that is due. True if is_found_slow has changed, and the record must be
 * renewed. */
bool slow_reports_step(struct slow_reports *reports, const struct node_state *state);
uint64_t slow_reports_deadline(const struct slow_reports *reports);

#endif
