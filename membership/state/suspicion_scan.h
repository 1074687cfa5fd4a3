/* membership/state/suspicion_scan.h - one pass over all suspicions, which returns the actions that
 * are due under the rules of suspicion.h.
 *
 * No suspicion expires before the receive watermark has passed its timeout. Gossip thread only. */
#ifndef MEMBERSHIP_STATE_SUSPICION_SCAN_H
#define MEMBERSHIP_STATE_SUSPICION_SCAN_H

#include "membership/state/suspicion.h"

struct suspicion_scan {
    uint64_t watermark_ns;
    struct suspicion_timeouts timeouts;
    uint64_t next_ns;     /* when the next pass is due */
    uint32_t failed_zone; /* one with many firm suspicions, or NAME_NONE */
    uint32_t id;          /* the next suspicion to evaluate */
    bool is_watermark_wanted;
};
enum suspicion_action {
    SUSPICION_NO_ACTION,
    SUSPICION_FIRM,      /* notify the observer; returned once per suspicion */
    SUSPICION_CHALLENGE, /* challenge the suspect; repeated until suspicion_challenged */
    SUSPICION_EXPIRED,   /* declare the member dead */
    SUSPICION_QUERY,     /* expired, but the member must be queried first */
    SUSPICION_RECHECK    /* unconfirmed: probe the suspect and gossip the suspicion again */
};
/* Starts a pass. Returns false if none is due, or if this node is isolated and declares no deaths
 * before frozen_until_ns. Otherwise call suspicions_scan_next until it returns SUSPICION_NO_ACTION,
 * performing each action before the next call. */
bool suspicions_scan_begin(struct node_state *state, struct suspicion_scan *scan,
                           uint64_t watermark_ns, uint64_t frozen_until_ns);
enum suspicion_action suspicions_scan_next(struct node_state *state, struct suspicion_scan *scan,
                                           uint32_t *slot_out);
uint64_t suspicions_deadline(const struct suspicions *suspicions);

#endif
