/* scripted_peers.h - one real membership, whose peers the test plays.
 *
 * The node is member 0, and a period is one second. Only the timers of the list of owners
 * and the return notices run, so no status changes unless the test changes it.
 * Peers answer quorum checks, and nothing else. Ranges of members include both ends. */
#ifndef TESTS_UNIT_MEMBERSHIP_MAJORITY_SCRIPTED_PEERS_H
#define TESTS_UNIT_MEMBERSHIP_MAJORITY_SCRIPTED_PEERS_H

#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/owners/owners_internal.h"
#include "membership/state/record_marks.h"
#include <criterion/criterion.h>

enum { PEERS_MAX = 300, START_MS = 1000000000 };

/* Durations are in milliseconds. */
#define SECOND UINT64_C(1000)
#define HOUR (3600 * SECOND)

/* Changes to a peer's record take effect with its next `announce` or `boot`. */
struct scripted_peer {
    char name[16];
    const char *role;
    uint64_t generation;
    uint32_t version, marks;
    uint16_t weight;
    uint8_t minor; /* of its release */
    uint8_t ring_state;
    bool is_placed; /* the installed ring names it, if there is one */
    bool is_silent; /* it ignores quorum checks */
    uint32_t queries;
};

/* How many messages of one type the node has sent, and the last of them. */
struct sent_messages {
    uint32_t count, to;
    struct bytes_reader body;
    uint8_t bytes[MESSAGE_BYTES_MAX];
};

struct environment {
    bool is_outbox_full;
    uint32_t stream; /* on which messages arrive; 0 for datagrams */
    uint64_t watermark_lag_ns;
};

extern struct membership *node;
extern struct node_state *self;
extern struct scripted_peer peers[PEERS_MAX];
extern struct sent_messages sent[MESSAGE_OWNERS + 1];
extern struct environment environment;

/* Resets everything, and starts a node that knows `members` owners, including itself. */
void start(uint32_t members);
/* The same, and runs until the node has a current list. */
void form(uint32_t members);
void stop(void);
/* Steps the node now, and at each of its deadlines. */
void run(uint64_t duration_ms);
/* Advances the clock without a step. */
void skip(uint64_t duration_ms);
void clear_sent(void);

uint64_t hash_of(uint32_t number);
uint32_t slot_of(uint32_t number);
struct henge_address address_of(uint32_t number);
struct missing_member *entry_of(uint32_t number);
bool is_voter(uint32_t number);

/* The process is ALIVE at a higher version. */
void announce(uint32_t number);
/* A new process joins, or replaces the member's previous one. */
void boot(uint32_t number);
void set_weight(uint32_t number, uint16_t weight);
void suspect(uint32_t number);
void declare_dead(uint32_t number);
/* A peer's table has an owner that is new to the node, and has been dead for nine seconds. */
void discover_dead(uint32_t number);
void leave(uint32_t number);
void evict(uint32_t number);
/* Drops a DEAD or LEFT member from the table. */
void forget(uint32_t number);
void silence(uint32_t number);
void for_each(uint32_t first, uint32_t last, void (*action)(uint32_t number));
/* Its strings point into the item. */
struct missing_member missing_member_of(const struct wire_owner *item);
/* Adds a voter from a saved member list. */
void restore(uint32_t number, enum missing_kind kind);

/* The buffer is valid until the next call. */
struct bytes_writer message_from(uint32_t sender, enum message_type type);
void deliver(uint32_t source, const struct bytes_writer *message);
void deliver_update(uint32_t sender, const struct update *update);
/* Unless the message states its voters, it has as many as the node. Unless it has a summary, a
 * request is that of a new node, and a page is of a young cluster with the same live owners. */
void deliver_owners(uint32_t sender, struct wire_owners message, const struct wire_owner *items,
                    size_t count);
/* An item of an OWNERS message, about something that happened to a voter a minute ago. */
struct wire_owner item_of(uint32_t number, enum owner_item_kind kind);

#define ROWS(table) (sizeof(table) / sizeof((table)[0]))

#define assert_group(group, alive_count, suspect_count, missing_count)                             \
    do {                                                                                           \
        const struct head_count found = self->owners->groups[group];                               \
        cr_assert(found.alive == (alive_count) && found.suspect == (suspect_count) &&              \
                      found.missing == (missing_count),                                            \
                  "%u alive, %u suspect, %u missing", found.alive, found.suspect, found.missing);  \
    } while (0)

#endif
