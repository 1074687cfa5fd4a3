/* replication/tests/oracle/data/managed/fetches.h - how a member carries out HENGE_TOPOLOGY_FETCH.
 *
 * It reads exactly as many sources as are needed, each in several parts, and moves on to the other
 * sources if they do not answer. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_FETCHES_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_FETCHES_H

#include "replication/tests/oracle/data/managed/messages.h"

void fetches_begin(struct member *member, const struct henge_topology_event *event);
void fetches_cancel(const struct member *member, uint64_t id);
void fetches_on_part(const struct message *part);
/* Sends the requests that are due, reports arrivals and sets copy_due_ms. */
void fetches_run(struct member *member);
uint32_t fetches_count(const struct member *member);
/* Forgets the member's fetches, because its process exits. */
void fetches_close(const struct member *member);

#endif
