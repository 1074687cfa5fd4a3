/* routing.h - Redis Cluster routing, which lets a client send each command to its key's primary.
 *
 * Nothing in the protocol shows whether a client can follow a redirection, so a process listens on
 * two ports. The plain port forwards every command. The cluster port answers MOVED, and it is the
 * one that CLUSTER SLOTS names, so a client that has fetched the slots ends up there.
 *
 * A redirection is only advice: the replica forwards whatever is accepted for another primary.
 * Each worker thread has its own struct routing. */
#ifndef REPLICATION_SERVERS_FRONTEND_ROUTING_ROUTING_H
#define REPLICATION_SERVERS_FRONTEND_ROUTING_ROUTING_H

#include "replication/servers/frontend/routing/endpoints.h"
#include "replication/servers/frontend/routing/slots.h"

#include <henge/replica.h>

/* --- routing.c: which member serves a slot --- */
struct routing {
    struct henge_reader *reader;
    uint64_t stable_epoch;          /* other members have had time to receive this one */
    uint64_t next_epoch, stable_ns; /* a later epoch, and when it becomes stable */
};

/* Returns text to append to a reason from the replica, which does not know kv's settings. */
const char *routing_advice(const char *reason);
void routing_configure(struct henge_replica_options *options);
/* Returns the slot's primary, or this member if that is not alive. */
uint32_t routing_member(const struct henge_view *view, uint32_t slot);
/* Whether the table of slots names this member for a slot of which it is not the primary. */
bool routing_stands_in(const struct henge_view *view);
/* Call it before each batch of commands. */
void routing_turn(struct routing *routing, uint64_t now_ms);
/* Replies with MOVED and returns true if the client should send a command on these keys
 * elsewhere. Of `count` arguments, every `step`th is a key. */
bool routing_redirect(struct session *session, const struct slice *keys, size_t count, size_t step);
/* The same for EXEC. Fewer clients can resend a block, so only a stopping member asks for that. */
bool routing_redirect_block(struct session *session, struct slice key);
/* Appends a section of INFO. `routing` is NULL without a cluster port. */
void routing_describe(const struct routing *routing, struct buffer *text);

/* --- layout.c: the CLUSTER command --- */
/* Some clients compare this text. */
#define ROUTING_DISABLED "-ERR This instance has cluster support disabled"

void layout_command(struct session *session, const struct command *command);
/* Whether the session has fetched a table of slots, and today's would list other members. */
bool layout_is_outdated(const struct session *session, const struct henge_view *view);
#endif
