/* moves.h - when primaries last moved, which tells whether clients may have an outdated table of
 * slots. The state belongs to the process, and any thread may call these functions. Times are on
 * CLOCK_MONOTONIC. */
#ifndef REPLICATION_SERVERS_FRONTEND_ROUTING_MOVES_H
#define REPLICATION_SERVERS_FRONTEND_ROUTING_MOVES_H

#include <henge/reader.h>
#include <stdint.h>

/* Clients have this long to fetch a new table. A longer time costs more duplicates in SCAN. */
enum { MOVES_RECENT_MS = 2 * 60 * 1000 };

/* Returns the last epoch in which a slot's primary or owners changed. A move is dated when this
 * function first sees it, so call it whenever the epoch may have changed. */
uint64_t moves_observe(const struct henge_view *view, uint64_t now_ms);
/* Call it when a client gets a table that leaves out a primary. If that is only suspected, no epoch
 * records it. */
void moves_note_incomplete_table(uint64_t now_ms);
bool moves_are_recent(uint64_t now_ms);
#endif
