/* statistics.h - the fields of INFO that describe the process, under the names that Redis uses. */
#ifndef SERVERS_FRONTEND_COMMANDS_STATISTICS_H
#define SERVERS_FRONTEND_COMMANDS_STATISTICS_H

#include "servers/frontend/frontend.h"

#include <stdatomic.h>

/* Call these before the workers start. */
void statistics_open(uint16_t port);
void statistics_add_worker(const struct clients *clients);

/* For a counter in struct clients. Only its worker writes it, so that needs no locked
 * instruction. */
static inline void statistics_count(_Atomic uint64_t *counter) {
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + 1,
                          memory_order_relaxed);
}

/* Appends sections of INFO. The last one is Memory, to which the engine adds. Any worker. */
void statistics_describe(const struct session *session, struct buffer *text);
#endif
