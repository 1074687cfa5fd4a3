/* return_notice.h - notifies a member that this node considered it dead.
 *
 * A member that raises its version for any reason is revived by its next update, possibly without
 * ever receiving the DEAD that it has overtaken. So every node that revives a member sends it a
 * notice, and retransmits it until it is acknowledged. absence.h interprets the notice.
 *
 * The first transmission is delayed at random, so that the member receives about 500 notices per
 * second in a cluster of any size. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_PARTITIONS_RETURN_NOTICE_H
#define MEMBERSHIP_PROTOCOL_PARTITIONS_RETURN_NOTICE_H

#include "membership/protocol/exchange/message_io.h"

/* A member can return through a third party while its link to this node stays broken, so there is
 * no limit on the tries. The interval doubles from a quarter of a period to eight periods, and is
 * no longer while the notice waits for the budget. */
enum { RETURN_NOTICE_DOUBLINGS = 5 };

struct return_notice {
    uint64_t name_hash;
    struct liveness liveness; /* the incarnation that was dead, with the status ALIVE */
    uint64_t returned_ns;
    uint64_t due_ns;
    uint32_t dead_ms;
    uint8_t kind; /* NOTICE_RETURNED or NOTICE_FOUND */
    bool was_kept, was_removed, had_majority;
    uint8_t doublings;
};

struct return_notices {
    struct return_notice *all; /* NULL while empty */
    uint32_t count, capacity;
    uint64_t due_ns; /* valid while count > 0; may be too early, never too late */
};

void return_notices_deinit(struct return_notices *notices, const struct node_state *state);
/* Schedules a notice. The caller sets all fields but returned_ns, due_ns and doublings. */
void return_notices_add(struct return_notices *notices, struct node_state *state,
                        const struct return_notice *notice);
/* Acknowledges a notice about this node. */
void return_notice_acknowledge(struct node_state *state, const struct update *update,
                               const struct incoming_message *incoming);
void return_notices_acknowledged(struct return_notices *notices, const struct node_state *state,
                                 const struct update *acknowledgement);
/* Call this for every message. A member that advertises an unreachable address may still receive
 * replies, so it gets its notice as one. */
void return_notices_contacted(struct return_notices *notices, struct node_state *state,
                              const struct incoming_message *incoming);
void return_notices_step(struct return_notices *notices, struct node_state *state);
uint64_t return_notices_deadline(const struct return_notices *notices);

#endif
