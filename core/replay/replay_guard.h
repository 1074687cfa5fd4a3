/* core/replay/replay_guard.h - replay protection: which authentic packets a node accepts, and
 * how its own packets name their receivers. I/O thread only. docs/internals/protocol.md specifies
 * the format.
 *
 * A node accepts a packet that names it and whose counter it has not seen from that sender. A
 * recorded packet is therefore useless: its receiver has seen it, and it names no other node.
 *
 * A packet names its receiver either by address and generation, which are in the member table, or
 * by the receiver's random run ID, which each of that node's packets carries. A JOIN to a seed can
 * do neither. The seed returns it as a challenge, and keeps no state except the counter:
 *
 *     joining node                              seed
 *          |-- JOIN, unaddressed, counter c ----->|
 *          |<- the same bytes and c, from run r --|    c is less than 2 s old, so:
 *          |-- JOIN, for run r ------------------>|    accepted */
#ifndef CORE_REPLAY_REPLAY_GUARD_H
#define CORE_REPLAY_REPLAY_GUARD_H

#include "io/transport/buffers.h"
#include "io/crypto/replay_window.h"
#include "io/crypto/seal.h"

/* Per-node state. */
struct replay_guard {
    struct seal_run run;
    uint32_t address_tag; /* of the advertised address */
    struct replay_window window;
};

enum { HEARD_RUNS = 256 };

/* The run IDs last heard from recent addresses, shared by all nodes of a runtime. A miss costs a
 * challenge if the generation is unknown. It costs the packet if the address is not the advertised
 * one, but only requests that are retried go to such addresses. Starts zeroed. */
struct heard_runs {
    struct heard_run {
        uint32_t address_tag, run_tag;
        uint64_t generation;
        uint64_t until_ns; /* after this, another process may have the address */
    } cells[HEARD_RUNS];
};

/* `address` is the advertised one. Allocates nothing. */
void replay_guard_init(struct replay_guard *guard, const struct henge_config *config,
                       const struct henge_address *address, struct memory *memory);
/* Any thread, once the I/O thread is done with the node. It also accepts a zeroed struct. */
void replay_guard_deinit(struct replay_guard *guard);
uint64_t replay_guard_bytes_max(uint32_t members_max);

enum replay_guard_result {
    REPLAY_GUARD_ACCEPTED = 0,
    REPLAY_GUARD_CHALLENGE, /* to be returned to its sender as a challenge */
    REPLAY_GUARD_REPEAT,    /* a challenge: resend its message */
    REPLAY_GUARD_LATE, /* a challenge of an old packet, which only reveals the challenger's run */
    REPLAY_GUARD_REPLAYED, /* this and the following results reject the packet */
    REPLAY_GUARD_MISDIRECTED,
    REPLAY_GUARD_OLD_VERSION,
    REPLAY_GUARD_NO_MEMORY
};

static inline bool replay_guard_is_new(enum replay_guard_result result) {
    return result < REPLAY_GUARD_REPLAYED;
}

/* Checks an authentic datagram, or a frame of a request. `own_counter` is the counter that this
 * runtime would put in a packet now. */
enum replay_guard_result replay_guard_check(struct replay_guard *guard,
                                            const struct seal_opened *opened, bool is_frame,
                                            uint64_t own_counter);

/* A LOCATE on a stream is accepted whichever receiver it names, since its sender cannot know who is
 * behind a load balancer, and it changes nothing. Returns what to check in place of `opened`. */
struct seal_opened replay_guard_readdress(const struct replay_guard *guard,
                                          const struct buffer *buffer,
                                          const struct seal_opened *opened);

/* Call it for each datagram that is not a replay. */
void heard_runs_note(struct heard_runs *heard, const struct buffer *buffer, uint64_t now_ns);

/* Returns the receiver tag for a packet to this generation at this address, or 0 if there is
 * none. */
uint32_t replay_guard_receiver(const struct heard_runs *heard, const struct henge_address *address,
                               uint64_t generation, uint64_t now_ns);
/* The same for a datagram that is about to be sealed. */
uint32_t replay_guard_receiver_of(const struct replay_guard *guard, const struct heard_runs *heard,
                                  const struct buffer *buffer, uint64_t now_ns);

#endif
