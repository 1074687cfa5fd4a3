/* services/transfers/fetch_sources.c - see henge/fetch.h. It uses only the public interface of the
 * transfers.
 *
 * Sources are tried in order, so the bits of `tried` are contiguous, and its highest is the current
 * source. */
#include "henge/fetch.h"

static uint32_t count_of(uint32_t sources) {
    return (uint32_t)__builtin_popcount(sources);
}

void henge_fetch_begin(struct henge_fetch *fetch, const struct henge_transfer_event *event) {
    *fetch = (struct henge_fetch){.event = *event};
}

static enum henge_status conclude(struct henge_fetch *fetch, struct henge_transfers *transfers,
                                  bool has_quorum) {
    const bool has_read_all = fetch->read == fetch->tried && fetch->event.sources_down == 0;
    if (!has_quorum && !has_read_all) {
        fetch->is_paused = true;
        return HENGE_BUSY;
    }
    const enum henge_status status = henge_transfers_arrived(transfers, fetch->event.id);
    if (status == HENGE_NO_MEMORY) {
        return HENGE_BUSY; /* the counts still hold, so the next call repeats only the report */
    }
    return status == HENGE_OK ? HENGE_EMPTY : status;
}

enum henge_status henge_fetch_next(struct henge_fetch *fetch, struct henge_transfers *transfers,
                                   uint32_t *slot_out) {
    if (fetch->is_paused) {
        struct henge_transfer_event event;
        const enum henge_status status = henge_transfers_find(transfers, fetch->event.id, &event);
        if (status != HENGE_OK) {
            return status;
        }
        henge_fetch_begin(fetch, &event);
    }
    const uint32_t source = count_of(fetch->tried);
    const bool has_quorum = count_of(fetch->complete) >= fetch->event.sources_needed;
    if (has_quorum || source == fetch->event.sources_count) {
        return conclude(fetch, transfers, has_quorum);
    }
    fetch->tried |= 1U << source;
    *slot_out = fetch->event.sources[source];
    return HENGE_OK;
}

void henge_fetch_source_read(struct henge_fetch *fetch, bool is_complete) {
    const uint32_t current = fetch->tried & ~(fetch->tried >> 1);
    fetch->read |= current;
    /* A source that the event does not list as complete may have caught up only during the read. */
    if (is_complete && count_of(fetch->tried) <= fetch->event.sources_complete) {
        fetch->complete |= current;
    }
}
