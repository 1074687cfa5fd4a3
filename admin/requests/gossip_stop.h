/* gossip_stop.h - shares one struct henge_stop_check among the clients that ask "topology
 * ok-to-stop" in gossip mode. Checks are numbered, and a ticket is the number of the first one that
 * started after the client's question. The server's thread only. */
#ifndef ADMIN_REQUESTS_GOSSIP_STOP_H
#define ADMIN_REQUESTS_GOSSIP_STOP_H

#include <henge/maintenance.h>

struct gossip_stop {
    struct henge_stop_check *check; /* NULL: there is none */
    uint64_t number;                /* of the latest check */
    uint64_t used_ms;               /* when a client last waited for it */
    bool has_ended;
};

/* Like henge_topology_check_stop. Call it outside any section. */
enum henge_status gossip_stop_check(struct gossip_stop *stop, struct henge_node *node,
                                    const struct henge_stop_query *query, uint64_t *ticket,
                                    struct henge_stop_report *report_out,
                                    char reason_out[HENGE_REASON_BYTES]);
/* Ends a check that its clients have abandoned. */
void gossip_stop_turn(struct gossip_stop *stop, uint64_t now_ms);
void gossip_stop_close(struct gossip_stop *stop);

#endif
