/* gossip_stop.c - see gossip_stop.h. */
#include "admin/requests/gossip_stop.h"
#include "admin/common/clock.h"

enum { ABANDONED_MS = 4000 };

enum henge_status gossip_stop_check(struct gossip_stop *stop, struct henge_node *node,
                                    const struct henge_stop_query *query, uint64_t *ticket,
                                    struct henge_stop_report *report_out,
                                    char reason_out[HENGE_REASON_BYTES]) {
    gossip_stop_turn(stop, clock_ms());
    if (*ticket == 0 || *ticket > stop->number || stop->check == NULL) {
        *ticket = stop->number + 1;
        if (stop->check != NULL && !stop->has_ended) {
            return HENGE_BUSY; /* a node runs one at a time */
        }
        gossip_stop_close(stop);
        const enum henge_status status = henge_stop_check_create(node, &stop->check);
        if (status != HENGE_OK) {
            return status;
        }
        stop->number++;
    }
    const enum henge_status status =
        henge_stop_check_run(stop->check, query, report_out, reason_out, HENGE_REASON_BYTES);
    stop->used_ms = clock_ms();
    stop->has_ended |= status == HENGE_OK || status == HENGE_NOT_FOUND;
    if (status == HENGE_STALE) {
        gossip_stop_close(stop);
    }
    return status == HENGE_STALE ? HENGE_BUSY : status;
}

void gossip_stop_turn(struct gossip_stop *stop, uint64_t now_ms) {
    if (stop->check != NULL && now_ms > stop->used_ms + ABANDONED_MS) {
        gossip_stop_close(stop);
    }
}

void gossip_stop_close(struct gossip_stop *stop) {
    henge_stop_check_destroy(stop->check);
    stop->check = NULL;
    stop->has_ended = false;
}
