/* services/transfers/expendable.h - the drivers that is_expendable adds to a store (see
 * transfers_internal.h). They belong to its thread, and do nothing without the option. */
#ifndef SERVICES_TRANSFERS_EXPENDABLE_H
#define SERVICES_TRANSFERS_EXPENDABLE_H

#include "services/transfers/state.h"
#include "services/transfers/store_wire.h"

/* forgetting.c */
/* Returns whether every member that may hold data has the option. O(members). */
bool forgetting_is_agreed(const struct henge_transfers *transfers);
/* Call this in each poll, before the changes are applied. */
void forgetting_watch(struct henge_transfers *transfers, bool has_majority, bool has_lost_majority);

/* Whether a peer stops being a holder, with or without a mark. */
enum forgetting_outcome { PEER_KEPT, PEER_FORGOTTEN, PEER_DROPPED };

/* Call this for each peer after a scan. */
enum forgetting_outcome forgetting_judge(struct henge_transfers *transfers,
                                         struct store_peer *peer);
/* Stores exchange ages instead of times, so their clocks need not agree. */
uint64_t forgetting_age_ns(const struct henge_transfers *transfers, const struct forgotten *mark);
void forgetting_mark(struct henge_transfers *transfers, struct store_peer *peer,
                     struct forgotten mark);
void forgetting_raise_questions(struct henge_transfers *transfers);
/* Returns whether this store has run without the peer at some point in that time. */
bool forgetting_has_ignored(const struct henge_transfers *transfers, const struct store_peer *peer,
                            uint64_t age_ns);
void forgetting_unmark(struct henge_transfers *transfers, struct store_peer *peer);
/* Returns whether this store has had a majority since it forgot the peer, or has been running in
 * that generation with one for that long. */
bool forgetting_had_majority(const struct henge_transfers *transfers, const struct store_peer *peer,
                             uint64_t generation, uint64_t age_ns);

/* leftovers.c */
/* Call this after the state file has been loaded. */
void leftovers_begin(struct henge_transfers *transfers);
/* Call it before the holdings follow a ring change. Returns false if out of memory. */
bool leftovers_move(struct henge_transfers *transfers, const struct ranges *lost,
                    const struct ranges *owned);
/* Everything that is stored may have missed writes. Call this after holdings_miss_writes. */
void leftovers_add_all(struct henge_transfers *transfers);
/* The peer's keys are gone. Call this while it is still a holder. */
void leftovers_lose_holder(struct henge_transfers *transfers, const struct store_peer *peer);
/* Drops the ranges that have been filled or deleted. */
void leftovers_prune(struct henge_transfers *transfers);
/* Returns false if no DELETE is due. */
bool leftovers_take_deletion(struct henge_transfers *transfers, struct range *range_out);
void leftovers_clear(struct henge_transfers *transfers);

/* reunion.c */
/* `generation` is this member's. */
void reunion_begin(struct henge_transfers *transfers, bool is_empty, uint64_t generation);
/* This member has been absent, so it may have been forgotten. */
void reunion_doubt(struct henge_transfers *transfers);
/* Updates is_suspended. Call it after the changes, and before the datagrams. */
void reunion_review(struct henge_transfers *transfers);
/* Returns whether the message has been handled, or must be dropped. */
bool reunion_receive(struct henge_transfers *transfers, struct store_peer *peer,
                     const struct store_header *header, struct bytes_reader *reader);
/* Returns when it next has work. */
uint64_t reunion_step(struct henge_transfers *transfers);
/* Returns whether the DELETE for all keys was due. */
bool reunion_take_deletion(struct henge_transfers *transfers);

/* Returns whether the store must neither fetch nor offer anything. */
static inline bool reunion_holds_up_transfers(const struct henge_transfers *transfers) {
    return transfers->reunion.is_suspended || transfers->reunion.round != 0 ||
           transfers->leftovers.doomed.count > 0;
}

#endif
