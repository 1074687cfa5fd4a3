/* slow_reports.h - detects members that are reachable but slow for many of
 * their peers.
 *
 *     a late ACK -> SLOW to that member -> it counts the reports -> a mark in its record
 *
 * In a large cluster a node rarely probes the same member twice, so no prober can decide alone.
 * However, every member receives about one probe per period, from all over the cluster, so it does
 * the counting itself. It marks itself slow after SLOW_REPORTS reports within twice as many
 * periods, at most SLOW_REPORTS_OF_ONE of them from any one member. The mark is cleared
 * SLOW_HOLD_PERIODS after that condition last held.
 *
 * The detector chooses which ACKs to report (core/node/detector_node.c). Nothing is sent while ACKs
 * arrive in time.
 *
 * A congested link delays every member behind it. Each of them would gossip its mark, and later its
 * removal, which would keep the link full. So late ACKs from a congested zone are reported only if
 * they keep coming from the same member. */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_SLOW_REPORTS_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_SLOW_REPORTS_H

#include "membership/protocol/exchange/message_io.h"

enum { SLOW_REPORTS = 8, SLOW_REPORTS_OF_ONE = 4, SLOW_HOLD_PERIODS = 20 };

struct slow_reports {
    struct slow_report {
        uint64_t until_ns; /* when it expires */
        uint64_t reporter; /* name hash */
    } * last;              /* circular buffer of SLOW_REPORTS; NULL before the first */
    uint64_t slow_until_ns;
    uint16_t due_slot;  /* the member that the next step notifies, or 0 */
    uint16_t late_slot; /* the member that replied late last */
    uint8_t next;       /* index of the oldest report */
    bool is_found_slow;
};

void slow_reports_deinit(struct slow_reports *reports, const struct node_state *state);
/* The member in this slot has replied late. The next step may notify it. */
void slow_reports_note(struct slow_reports *reports, struct node_state *state, uint32_t slot);
void slow_reports_receive(struct slow_reports *reports, struct node_state *state,
                          const struct incoming_message *incoming);
/* Sends the pending report. Returns true if is_found_slow has changed and the record must be
 * republished. */
bool slow_reports_step(struct slow_reports *reports, const struct node_state *state);
uint64_t slow_reports_deadline(const struct slow_reports *reports);

#endif
