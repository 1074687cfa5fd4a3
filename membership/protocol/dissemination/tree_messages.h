/* tree_messages.h - sends the requests and answers of the tree (tree.h), directly or through a
 * relay. A relay keeps no state, and an answer takes the same way back. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_MESSAGES_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_MESSAGES_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/wire/tree_wire.h"

/* What it takes to answer a request later. */
struct tree_requester {
    uint64_t key;        /* of the request */
    uint64_t generation; /* of the member at `address`; 0 if there is no node to answer */
    uint64_t behind;     /* the requester if that member is a relay, and else 0 */
    uint64_t received_ns;
    uint32_t stamp_us;
    struct henge_address address;
};

enum { TREE_FINISHED_KEYS = 16 };

/* The latest requests that this node has worked on. If its answer is lost, the request is repeated,
 * and need not be carried out again. Start with all zero. */
struct tree_finished {
    uint64_t keys[TREE_FINISHED_KEYS];
    bool are_done[TREE_FINISHED_KEYS]; /* or else declined */
    uint32_t next;
};

struct tree_requester tree_requester_of(const struct node_state *state,
                                        const struct incoming_message *incoming,
                                        const struct wire_tree *request);
/* An answer that cannot be sent counts as lost. */
void tree_answer(const struct node_state *state, const struct tree_requester *requester,
                 enum tree_kind kind);
/* Answers DONE or DECLINED, and remembers that. */
void tree_finish(struct tree_finished *finished, const struct node_state *state,
                 const struct tree_requester *requester, enum tree_kind kind);
/* Repeats the answer to a request that has been finished. Returns false if there is none. */
bool tree_answer_again(const struct tree_finished *finished, const struct node_state *state,
                       const struct tree_requester *requester, bool may_decline);

/* The update that carries the record in this slot, which may be NO_SLOT. Returns false if there is
 * nothing that the tree could send. */
bool tree_update_of(const struct node_state *state, uint32_t slot, struct update *update_out);
/* Sends a request to a live member, through `relay` unless that is NO_TARGET. Returns false if it
 * could not be sent. */
bool tree_request(struct node_state *state, struct wire_tree request, uint64_t target,
                  uint64_t relay);
/* Passes on a message that has TREE_TO_RELAY. */
void tree_relay(struct node_state *state, const struct incoming_message *incoming,
                struct wire_tree message);

/* The repeat interval in a network that is no slower than the dissemination bound assumes. */
uint64_t tree_interval_ns(const struct node_state *state);
/* The value of stamp_us for a request that is sent now. */
uint32_t tree_stamp_us(const struct node_state *state);
/* The most bytes of updates that a request from this node can have. */
size_t tree_capacity(const struct node_state *state);
/* What a request adds to its updates on the link, including encryption, UDP and IP. */
enum { TREE_OVERHEAD_BYTES = MESSAGE_HEADER_BYTES + WIRE_TREE_BYTES_MAX + 52 + 28 };

#endif
