/* anti_entropy.h - repairs differences between two members' tables, and
 * measures how many members agree.
 *
 *     A                                B
 *     |-- PING, ACK: fingerprint ----->|   the fingerprints differ
 *     |<-- SYNC: sum of each bucket ---|
 *     |--- SYNC: sum of each bucket -->|
 *     |<-> PULL, RECORDS ------------->|   each side fetches the buckets that differ
 *
 * A SYNC starts only if both fingerprints are older than the dissemination bound, because gossip
 * resolves more recent differences. Each node also sends a SYNC to a random member periodically,
 * and does so early after a repair that changed something, since there may be more to repair. This
 * lets a thousand nodes that join concurrently converge within two seconds.
 *
 * If the table is too full for a pulled record, the fingerprints keep differing, so only the
 * periodic SYNCs are sent for a while. In profiles with full sync, pairs of members periodically
 * exchange their whole tables without comparing them. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_ANTI_ENTROPY_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_ANTI_ENTROPY_H

#include "membership/protocol/exchange/pull.h"
#include "membership/rules/token_bucket.h"

struct peer_report {
    uint64_t fingerprint;
    uint64_t received_ns;
    uint32_t age_ms; /* the age of the peer's fingerprint when it was received */
    uint16_t slot;
    bool has_other_ring;
};

struct anti_entropy {
    uint32_t wanted_slot;         /* the target of the next step's SYNC, or NO_SLOT */
    struct token_bucket budget;   /* rate limit for SYNCs: SYNCS_PER_S, with a burst */
    uint64_t full_until_ns;       /* the table was full; differences are ignored until then */
    uint64_t paused_ns, pause_ns; /* start and length of an anti_entropy_pause */
    uint64_t lagging_until_ns;    /* anti_entropy_lagging */
    uint64_t random_due_ns, random_mean_ns; /* the mean doubles up to SYNC_PERIODS_RANDOM */
    uint32_t streamed_slot; /* a peer that has just answered only over a stream, or NO_SLOT */
    /* A process that has pinged this node over a stream, but is missing from the table: its
     * generation or 0, and the slot of its predecessor or NO_SLOT. */
    uint32_t unknown_slot;
    uint64_t unknown_generation;
    uint64_t stream_due_ns; /* while UDP is blocked: the earliest time for the next pull */
    struct memory *memory;
    struct peer_report *reports;
    uint32_t reports_count, reports_capacity; /* up to PEER_REPORTS_MAX */
    struct pulls pulls;
    struct agreement { /* cached for this fingerprint until until_ns */
        uint64_t fingerprint, until_ns;
        uint32_t permille;
        bool is_unanimous; /* no recent report differs, even one too young to count */
    } agreement;
};

void anti_entropy_init(struct anti_entropy *anti_entropy, struct memory *memory,
                       struct record_pool *pool);
void anti_entropy_deinit(struct anti_entropy *anti_entropy);
/* Records a peer's fingerprint from a PING or ACK. Returns false if it equals this node's, and so
 * did either that peer's previous one or those of all other peers. */
bool anti_entropy_peer_fingerprint(struct anti_entropy *anti_entropy, struct node_state *state,
                                   uint32_t slot, uint64_t fingerprint, uint64_t age_ns);
/* Records whether a peer with a recent fingerprint has this node's ring. Returns true if that has
 * changed. */
bool anti_entropy_peer_ring(struct anti_entropy *anti_entropy, uint32_t slot, bool is_other);
/* This node has a new ring, which invalidates earlier comparisons. */
void anti_entropy_ring_changed(struct anti_entropy *anti_entropy);
/* A repair has changed the table. There may be more to repair, so the next random SYNC is sent
 * early. */
void anti_entropy_repaired(struct anti_entropy *anti_entropy, struct node_state *state);
/* If a process that reaches this node only over streams is missing from the table, tries to fetch
 * its record from this address. Any other process there ignores the request. */
void anti_entropy_seek_unknown(struct anti_entropy *anti_entropy, struct node_state *state,
                               const struct henge_address *address);
/* The table was too full to accept a pulled member. */
void anti_entropy_table_full(struct anti_entropy *anti_entropy, struct node_state *state);
/* Stops sending and answering SYNCs while tables are known to differ. The pause is longer in an
 * overloaded process. */
void anti_entropy_pause(struct anti_entropy *anti_entropy, const struct node_state *state,
                        uint64_t pause_ns);
bool anti_entropy_is_paused(const struct anti_entropy *anti_entropy,
                            const struct node_state *state);
/* Records for this zone are waiting for a thin link. Pulling them would bypass that queue, so for a
 * while this node exchanges no SYNCs with the ALIVE members of other zones. */
void anti_entropy_lagging(struct anti_entropy *anti_entropy, const struct node_state *state);
void anti_entropy_step(struct anti_entropy *anti_entropy, struct node_state *state);
uint64_t anti_entropy_deadline(const struct anti_entropy *anti_entropy,
                               const struct node_state *state);
void anti_entropy_send(struct node_state *state, const struct henge_address *address,
                       uint64_t generation, uint8_t flags);
/* Handles a SYNC, and answers it if the tables differ. Returns true if it was a request, which
 * shows that the sender can reach this node. */
bool anti_entropy_receive(struct anti_entropy *anti_entropy, struct node_state *state,
                          struct incoming_message *incoming);
/* The fraction, in permille, of recently seen peers that have this node's fingerprint and ring. It
 * is read on every loop iteration, so the result is cached until it can change. */
uint32_t anti_entropy_agreement_permille(struct anti_entropy *anti_entropy,
                                         struct node_state *state);

#endif
