/* core/roles/key_spread.h - propagates the highest key set to every member. Gossip thread only.
 *
 *     A holds version 2                      B holds version 1
 *     |--- KEYS: I hold 2, and you? ------->|
 *     |<-- KEYS: I hold 1, my public key ---|
 *     |--- KEYS: the set, for you only ---->|
 *     |<-- KEYS: I hold 2 ------------------|
 *
 * The node on which an operator changes the keys queries every live member until each has
 * confirmed. A member that was away is notified when it sends a JOIN, a SYNC, or any packet under a
 * key other than the active one. It can decrypt the notice, because a reply uses the key of its
 * request (role_loop.h).
 *
 * Nothing is sent before the first change. With exchange_keys = no, nothing is sent or accepted. */
#ifndef CORE_ROLES_KEY_SPREAD_H
#define CORE_ROLES_KEY_SPREAD_H

#include "core/roles/role_loop.h"
#include "io/crypto/seal_session.h"
#include "membership/rules/token_bucket.h"

/* One round of a call in henge/keys.h: waits until all live members hold this node's set, and then
 * makes the change. */
struct key_round {
    /* Set by the caller. */
    enum key_change change;
    struct seal_key key;
    struct key_set_id id; /* the key set that the caller has saved */
    /* Results. */
    bool must_repeat; /* the set has changed: save it and start another round */
    uint32_t missing; /* members that have not confirmed */
    char first_missing[HENGE_NAME_BYTES];

    uint32_t next_slot; /* the next to query */
    uint64_t ask_ns;
    uint8_t confirmed[(UINT16_MAX + 1) / 8]; /* one bit per slot */
};

struct key_spread {
    struct role_loop *loop;
    struct keys_copy keys;
    struct seal_offer offer; /* the key pair with which this process receives sets */
    struct token_bucket answers;
    uint64_t changed_ns;
    uint64_t unusable_digest; /* of the last set that key_set_relabel has rejected */
};

void key_spread_init(struct key_spread *spread, struct role_loop *loop);
/* Returns true if the packet is for key_spread_receive instead of the membership. */
bool key_spread_takes(const struct key_spread *spread, const struct buffer *buffer);
/* `controls` are the calls in progress. These functions act on the node loop->current. */
void key_spread_receive(struct key_spread *spread, const struct buffer *buffer,
                        const struct control *controls, uint64_t now_ns);
/* Call this after receiving any other packet. */
void key_spread_notice(struct key_spread *spread, const struct buffer *buffer, uint64_t now_ns);
/* Returns the key for packets that are not replies, or 0 for the active key. */
uint8_t key_spread_key_id(struct key_spread *spread, uint64_t now_ns);
/* Returns true when the round has finished, and sets control->result. Otherwise, call it again at
 * the round's ask_ns. */
bool key_spread_round(struct key_spread *spread, struct control *control, uint64_t now_ns);

#endif
