/* statistics.h - the fields of INFO that describe the process, under the names that Redis uses. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_STATISTICS_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_STATISTICS_H

#include "replication/servers/frontend/frontend.h"

#include <stdatomic.h>

/* Call these before the workers start. */
void statistics_open(uint16_t port);
void statistics_add_worker(const struct clients *clients);

/* The connections of the whole process. Any thread. */
void statistics_add_client(void);
void statistics_remove_client(void);
size_t clients_total(void);

/* Only the worker writes its counter, so that needs no locked instruction. */
static inline void statistics_count_command(struct clients *clients) {
    const uint64_t count = atomic_load_explicit(&clients->commands, memory_order_relaxed);
    atomic_store_explicit(&clients->commands, count + 1, memory_order_relaxed);
}

/* Appends sections of INFO. The last one is Memory, to which the engine adds. Any worker. */
void statistics_describe(const struct session *session, struct buffer *text);
#endif
