/* bench/messenger/messages_member.h - a member of a cluster that sends or answers messages. */
#ifndef BENCH_MESSENGER_MESSAGES_MEMBER_H
#define BENCH_MESSENGER_MESSAGES_MEMBER_H

#include "henge/messenger.h"
#include <stdint.h>

enum { MEMBER_WAIT_MS = 1000 };

struct member {
    struct henge_node *node;
    struct henge_messenger *messenger;
    uint64_t early_flush_bytes; /* set before member_open */
    uint32_t server_slot;       /* the client's: whom it sends to */
    uint64_t sent;              /* the client's: messages without answers, until now */
};

/* Opens a node on a free port of 127.0.0.1, and its messenger. The settings end with NULL. False:
 * the reason is printed. */
bool member_open(struct member *member, const char *const settings[][2]);
/* Writes the node's address for the client: see struct message_way. */
bool member_announce(const struct member *member, int ready);
/* Finds the slot of the member "server". */
bool member_find_server(struct member *member);
void member_close(struct member *member);

#endif
