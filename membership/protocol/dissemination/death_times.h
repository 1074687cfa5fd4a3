/* death_times.h - aligns this node's removal delays with the cluster's.
 *
 * A DEAD member stays in the ring until the removal delay has passed since its death. Anti-entropy
 * compares live members only, so a node that was not there when a member died may lack that member,
 * or date its death differently. Such a node pulls the whole table of a member that was there, and
 * adopts its times of death. It does so after an absence (absence.h), and after it has found
 * long-running members other than by joining through one of them. The first member asked may be
 * catching up itself, so the node goes on asking random members until an answer changes nothing.
 * Meanwhile it omits the ages from the tables that it serves.
 *
 * Times from any other source are used only for members that this node does not know, because the
 * sender may have been partitioned itself. Idle without a removal delay, and with the storage
 * policy, which uses dead_records.h instead. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_DEATH_TIMES_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_DEATH_TIMES_H

#include "membership/protocol/exchange/pull.h"

enum { DEATH_TIMES_TRIES = 8 };

struct death_times {
    uint64_t source_name; /* name hash of the member to pull from; 0 for a random one */
    uint64_t due_ns;
    uint32_t confirmed; /* DEAD members within the delay that the current pull has dated */
    uint8_t tries_left; /* 0 if no pull is needed */
    bool is_pulling;
    bool is_unsettled; /* another pull must follow the current one */
};

/* Schedules a pull from the member with the given name hash. */
void death_times_want(struct death_times *times, struct node_state *state, uint64_t source_name,
                      uint64_t delay_ns);
/* The member in `slot` was not known before this message. */
void death_times_discovered(struct death_times *times, struct node_state *state,
                            const struct pulls *pulls, uint32_t slot,
                            const struct incoming_message *incoming);
/* A DEAD update from a peer's table has been merged. */
void death_times_receive(struct death_times *times, struct node_state *state,
                         const struct pulls *pulls, const struct update *update,
                         const struct incoming_message *incoming);
void death_times_step(struct death_times *times, struct node_state *state, struct pulls *pulls);
uint64_t death_times_deadline(const struct death_times *times);

#endif
