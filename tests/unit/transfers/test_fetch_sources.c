/* tests/unit/transfers/test_fetch_sources.c - henge/fetch.h, on top of scripted transfers. */
#include "henge/fetch.h"
#include <criterion/criterion.h>

enum { ID = 7, FIRST_SLOT = 10 };
enum outcome { FAILS, INCOMPLETE, COMPLETE, OUTCOMES };

struct henge_transfers {
    struct henge_transfer_event event;
    enum henge_status status; /* of the next call */
    unsigned arrivals;
};

enum henge_status henge_transfers_find(struct henge_transfers *transfers, uint64_t id,
                                       struct henge_transfer_event *event_out) {
    cr_assert_eq(id, ID);
    *event_out = transfers->event;
    return transfers->status;
}

enum henge_status henge_transfers_arrived(struct henge_transfers *transfers, uint64_t id) {
    cr_assert_eq(id, ID);
    transfers->arrivals += transfers->status == HENGE_OK;
    return transfers->status;
}

static struct henge_transfer_event fetch_from(uint32_t sources, uint32_t complete, uint32_t down) {
    struct henge_transfer_event event = {.id = ID,
                                         .sources_count = sources,
                                         .sources_complete = (uint8_t)complete,
                                         .sources_needed = 2,
                                         .sources_down = down};
    for (uint32_t i = 0; i < sources; i++) {
        event.sources[i] = (uint16_t)(FIRST_SLOT + i);
    }
    return event;
}

/* The digits of `outcomes` say what each source does. */
static void check_attempt(struct henge_transfer_event event, unsigned outcomes) {
    struct henge_transfers transfers = {.event = event};
    struct henge_fetch fetch;
    enum henge_status status;
    uint32_t slot, asked = 0, complete = 0, missed = event.sources_down;
    henge_fetch_begin(&fetch, &event);
    for (; (status = henge_fetch_next(&fetch, &transfers, &slot)) == HENGE_OK; asked++) {
        const enum outcome outcome = outcomes % OUTCOMES;
        cr_assert(asked < event.sources_count && slot == FIRST_SLOT + asked);
        cr_assert_lt(complete, event.sources_needed, "it reads more than it needs");
        if (outcome != FAILS) {
            henge_fetch_source_read(&fetch, outcome == COMPLETE);
            henge_fetch_source_read(&fetch, outcome == COMPLETE); /* it still counts once */
        }
        complete += outcome == COMPLETE && asked < event.sources_complete;
        missed += outcome == FAILS;
        outcomes /= OUTCOMES;
    }
    const bool has_quorum = complete >= event.sources_needed;
    const bool has_arrived = has_quorum || missed == 0;
    cr_assert(has_quorum || asked == event.sources_count);
    cr_assert_eq(status, has_arrived ? HENGE_EMPTY : HENGE_BUSY);
    cr_assert_eq(transfers.arrivals, has_arrived);
}

Test(fetch_sources, it_arrives_only_after_a_quorum_or_all_copies) {
    unsigned cases = 1;
    for (uint32_t sources = 0; sources <= HENGE_ROUTE_OWNERS_MAX; sources++, cases *= OUTCOMES) {
        for (unsigned outcomes = 0; outcomes < cases; outcomes++) {
            for (uint32_t complete = 0; complete <= sources; complete++) {
                struct henge_transfer_event event = fetch_from(sources, complete, 0);
                check_attempt(event, outcomes);
                check_attempt(fetch_from(sources, complete, 1), outcomes);
                event.sources_needed = UINT8_MAX;
                check_attempt(event, outcomes);
            }
        }
    }
}

Test(fetch_sources, after_a_pause_it_starts_over_with_the_current_sources) {
    struct henge_transfers transfers = {.event = fetch_from(1, 1, 1)};
    struct henge_fetch fetch;
    uint32_t slot;
    henge_fetch_begin(&fetch, &transfers.event);
    cr_assert_eq(henge_fetch_next(&fetch, &transfers, &slot), HENGE_OK);
    henge_fetch_source_read(&fetch, true);
    cr_assert_eq(henge_fetch_next(&fetch, &transfers, &slot), HENGE_BUSY);

    transfers.event = fetch_from(2, 2, 0);
    for (uint32_t i = 0; i < 2; i++) {
        cr_assert_eq(henge_fetch_next(&fetch, &transfers, &slot), HENGE_OK);
        cr_assert_eq(slot, FIRST_SLOT + i);
        henge_fetch_source_read(&fetch, true);
    }
    transfers.status = HENGE_NO_MEMORY;
    cr_assert_eq(henge_fetch_next(&fetch, &transfers, &slot), HENGE_BUSY);
    transfers.status = HENGE_OK;
    cr_assert_eq(henge_fetch_next(&fetch, &transfers, &slot), HENGE_EMPTY);
    cr_assert_eq(transfers.arrivals, 1);
}

Test(fetch_sources, a_cancelled_fetch_ends) {
    for (uint32_t down = 0; down <= 1; down++) {
        struct henge_transfers transfers = {fetch_from(0, 0, down), .status = HENGE_NOT_FOUND};
        struct henge_fetch fetch;
        uint32_t slot;
        henge_fetch_begin(&fetch, &transfers.event);
        cr_assert(down == 0 || henge_fetch_next(&fetch, &transfers, &slot) == HENGE_BUSY);
        cr_assert_eq(henge_fetch_next(&fetch, &transfers, &slot), HENGE_NOT_FOUND);
    }
}
