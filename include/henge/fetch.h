/* henge/fetch.h - chooses the sources of a FETCH, and reports its arrival when enough were read.
 *
 * A fetch must read enough complete copies to overlap with every write quorum, or else every copy
 * that exists (henge/transfers.h). A struct henge_fetch keeps that count, so the engine only has to
 * copy a range from one member:
 *
 *     struct henge_fetch fetch;
 *     uint32_t slot;
 *     henge_fetch_begin(&fetch, &event);
 *     enum henge_status status = henge_fetch_next(&fetch, transfers, &slot);
 *     if (status == HENGE_OK) {
 *         ... merge the range from that member, and make it durable ...
 *         henge_fetch_source_read(&fetch, is_complete); // unless that has failed
 *     }
 *
 * Repeat henge_fetch_next while it returns HENGE_OK or HENGE_BUSY, and keep polling the transfers
 * meanwhile. Make all calls on the thread that polls them. examples/quorum/upgrade.c does this
 * without blocking. An engine that uses henge/copier.h needs none of it. */
#ifndef HENGE_FETCH_H
#define HENGE_FETCH_H

#include <henge/transfers.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A plain value that needs no cleanup: after HENGE_TRANSFER_CANCELLED, just stop using it. */
struct henge_fetch {
    struct henge_transfer_event event; /* the FETCH, with its ID and its range */
    /* The rest is private. These have a bit for each of the event's sources. */
    uint32_t tried, read, complete;
    uint32_t is_paused;
};

/* Starts the fetch that a HENGE_TRANSFER_FETCH asks for. [wait-free] */
HENGE_PUBLIC void henge_fetch_begin(struct henge_fetch *fetch,
                                    const struct henge_transfer_event *event);

/* Chooses the next source, or calls henge_transfers_arrived if no more are needed. So everything
 * that has been copied must be as durable as an acknowledged write before this call.
 *
 *   HENGE_OK         Copy the range from the member in *slot_out.
 *   HENGE_BUSY       A source that is needed is down or has failed, or memory is short. Call again
 *                    after a pause, such as 100 ms, to start over with the current sources.
 *   HENGE_EMPTY      The fetch has arrived. Poll the transfers.
 *   HENGE_NOT_FOUND  The fetch was cancelled, or has arrived before.
 *
 * O(members). [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_fetch_next(struct henge_fetch *fetch, struct henge_transfers *transfers, uint32_t *slot_out);

/* Reports that the whole range has been copied from the source that henge_fetch_next chose last.
 * `is_complete` is whether henge_transfers_view_has was true there for every part that it sent. A
 * source that is not reported counts as failed. [wait-free] */
HENGE_PUBLIC void henge_fetch_source_read(struct henge_fetch *fetch, bool is_complete);

#ifdef __cplusplus
}
#endif
#endif
