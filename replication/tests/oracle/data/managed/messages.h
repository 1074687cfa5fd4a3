/* replication/tests/oracle/data/managed/messages.h - messages that are delayed, reordered and lost.
 *
 * They share the links of network.h. A message waits for a paused process, and may reach a later
 * process of the same member. */
#ifndef REPLICATION_TESTS_ORACLE_DATA_MANAGED_MESSAGES_H
#define REPLICATION_TESTS_ORACLE_DATA_MANAGED_MESSAGES_H

#include "replication/tests/oracle/data/managed/model.h"

enum { PART_KEYS = 16, PARTS = MANAGED_KEYS / PART_KEYS };

enum message_type {
    MESSAGE_READ,
    MESSAGE_WRITE,
    MESSAGE_CONFIRM,
    MESSAGE_REPLY, /* to any of the above */
    MESSAGE_FETCH,
    MESSAGE_PART
};

struct message {
    enum message_type type;
    struct member *from, *to;
    uint64_t id;    /* of the round or fetch; unique in the run */
    uint64_t epoch; /* the fencing token, or the epoch of the fetch */
    bool is_admitted;
    uint64_t stale_epoch; /* of a reply: as in the replica's struct host */
    uint32_t key;         /* the first one, for a fetch */
    uint64_t after, until, missed_since;
    struct copy copies[PART_KEYS]; /* only a fetch uses more than one */
};

uint64_t messages_new_id(void);
void messages_send(const struct message *message);
/* Sends the message back to its sender. */
void messages_reply(struct message *message, enum message_type type, bool is_admitted);
/* Takes a message that is due for a responsive member. Returns false if there is none. */
bool messages_take(struct message *message_out);

#endif
