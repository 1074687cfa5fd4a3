/* mover.h - moves data when the ring changes. henge decides what to fetch and what to delete
 * (henge/transfers.h), and the mover does it.
 *
 * It is part of the writer, which calls the last four functions in this order, and commits before
 * the last one. None of them waits for another member. */
#ifndef EXAMPLES_QUORUM_MOVER_H
#define EXAMPLES_QUORUM_MOVER_H

#include "rpc.h"

#include <henge/fetch.h>

enum fetch_stage { NO_FETCH = 0, NEEDS_SOURCE, NEEDS_PAGE, AWAITS_PAGE };

struct mover {
    struct worker *worker;
    enum fetch_stage stage;
    struct henge_fetch fetch;
    uint64_t retry_ns;   /* NEEDS_SOURCE: not before this time */
    struct pull pull;    /* from the current source */
    bool is_complete;    /* all pages so far have come from a complete copy */
    struct round *round; /* AWAITS_PAGE */
};

/* Returns NULL if henge has refused the disk. */
struct henge_transfers *mover_create_transfers(const struct store *store);

/* Polls the transfers. Returns the time of the next poll. */
uint64_t mover_poll(struct mover *mover);

/* Carries out the events of the transfers. */
void mover_take_events(struct mover *mover, MDB_txn *txn);

/* Merges the page that it has asked for, if that has arrived. */
void mover_take_page(struct mover *mover, MDB_txn *txn);

/* Asks for the next page, or completes the fetch. Returns when the writer must run again. */
uint64_t mover_continue(struct mover *mover);

#endif
