/* departure.h - keeps a stopping member running until its cluster clients have left.
 *
 * Many clients reload their table of slots only after MOVED, so to them a member that just closes
 * its connections has crashed. After handing over its primaries, a member therefore redirects for
 * as long as commands keep arriving on its cluster port, within a limit.
 *
 * The state belongs to the process. Times are on CLOCK_MONOTONIC. */
#ifndef REPLICATION_SERVERS_FRONTEND_ROUTING_DEPARTURE_H
#define REPLICATION_SERVERS_FRONTEND_ROUTING_DEPARTURE_H

#include <stdint.h>

bool departure_may_stop(void *context); /* as in struct henge_replica_options */
/* Any thread may call these. */
void departure_note_command(uint64_t now_ms); /* on a key, on the cluster port */
bool departure_has_clients(void);             /* there has been such a command recently */
bool departure_has_begun(void); /* the other members have taken over this one's slots */
#endif
