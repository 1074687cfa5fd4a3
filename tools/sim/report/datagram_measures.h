/* tools/sim/report/datagram_measures.h - counts the datagrams of all nodes by message type. It is
 * part of measures.h, and starts at the same mark. */
#ifndef TOOLS_SIM_REPORT_DATAGRAM_MEASURES_H
#define TOOLS_SIM_REPORT_DATAGRAM_MEASURES_H

#include "tools/sim/engine/sim.h"

enum { DATAGRAM_TYPES = UINT8_MAX + 1 };

struct datagram_counts {
    uint64_t of_type[DATAGRAM_TYPES]; /* by enum message_type; lost datagrams count too */
};

/* Adds every datagram from now on to `counts`, which must stay valid while the simulator runs. */
void datagram_measures_start(struct sim *sim, struct datagram_counts *counts);
/* The message type's name, or NULL if simulated nodes do not send it as a datagram. */
const char *datagram_type_name(uint32_t type);

#endif
