/* replication/tests/oracle/data/replica/clients.h - submits operations, and checks their
 * outcomes. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_REPLICA_CLIENTS_H
#define REPLICATION_TESTS_ORACLE_DATA_REPLICA_CLIENTS_H

#include "replication/tests/oracle/data/managed/history.h"

enum { HOT_KEYS = 3 };

/* As in struct henge_operation. */
struct client_limits {
    uint32_t timeout_ms, delay_ms_max;
};

extern bool clients_expect_success; /* of the operations that begin now */

/* Submits an operation to a shard of a serving member. 0 is the default timeout. Returns NULL if
 * the member is stopping. One that is rejected by backpressure has ended as not executed. */
const struct client_operation *clients_submit(struct member *member, uint32_t shard, uint32_t key,
                                              enum action action, uint32_t timeout_ms);
/* The same for a random read or write. It reads if the key has very many writes in flight. */
const struct client_operation *clients_submit_random(struct member *member, uint32_t shard,
                                                     uint32_t key, bool is_write,
                                                     struct client_limits limits);
/* Cancels an operation in flight, unless it has to succeed or its shard's thread is not running. */
void clients_cancel(uint32_t id);
/* Whether the key has few operations in flight, both in all and on this member. */
bool clients_have_few(const struct member *member, uint32_t key);
/* Reads the key on the shard that stores it, if the member considers itself its primary. */
void clients_read_as_primary(struct member *member, uint32_t key);
void clients_check_deadlines(void);
uint32_t clients_in_flight(void);
/* Whether every operation that has to succeed has ended. */
bool clients_have_succeeded(void);
/* The member's process has exited, which leaves its operations in doubt. */
void clients_abandon(const struct member *member);
/* The update function. */
uint32_t clients_update(void *context, struct henge_update *update);

/* See struct workload. */
struct copy clients_preload(uint32_t key);
void clients_submit_anywhere(uint32_t key, bool is_write);
uint64_t clients_succeeded_ms(uint32_t key, bool is_write);

#endif
