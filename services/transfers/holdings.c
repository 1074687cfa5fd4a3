/* services/transfers/holdings.c - see holdings.h. */
#include "services/transfers/holdings.h"
#include "base/assert.h"

/* Time for the application to carry out a DELETE before the state file forgets the range. */
#define DELETING_NS (10 * NS_PER_S)

/* What rests on the set of complete ranges. */
enum { COMPLETE_CHORES = CHORE_PUBLISH | CHORE_REPLAN | CHORE_FIND_UNCONTESTED };

struct holdings holdings_of(struct memory *memory, struct schedule *schedule) {
    return (struct holdings){.memory = memory, .schedule = schedule};
}

void holdings_deinit(struct holdings *holdings) {
    struct ranges *sets[] = {&holdings->owns[0],  &holdings->owns[1], &holdings->owned,
                             &holdings->complete, &holdings->stalled, &holdings->outdated,
                             &holdings->stored,   &holdings->deleted, &holdings->provisional,
                             &holdings->unserved};
    for (size_t i = 0; i < sizeof(sets) / sizeof(sets[0]); i++) {
        ranges_clear(sets[i], holdings->memory);
    }
}

/* --- Content --- */

bool holdings_store(struct holdings *holdings, const struct ranges *ranges) {
    return ranges_unite(&holdings->stored, holdings->memory, ranges);
}

bool holdings_resume(struct holdings *holdings, bool is_empty, enum content content) {
    holdings->content = content;
    ranges_clear(&holdings->owned, holdings->memory);
    if (is_empty) {
        ranges_clear(&holdings->stored, holdings->memory);
    }
    return ranges_unite(&holdings->owned, holdings->memory, &holdings->stored);
}

bool holdings_forget_surplus(struct holdings *holdings) {
    return !holdings_have_surplus(holdings) ||
           ranges_intersect(&holdings->stored, holdings->memory, &holdings->owned);
}

void holdings_trust_content(struct holdings *holdings) {
    if (holdings->content == CONTENT_RESTORED) {
        holdings->content = CONTENT_KNOWN;
    }
}

bool holdings_assume_the_worst(struct holdings *holdings) {
    if (!ranges_add(&holdings->stored, holdings->memory, RANGE_ALL)) {
        return false;
    }
    holdings->content = CONTENT_KNOWN;
    return true;
}

/* --- Ring changes --- */

bool holdings_keep_only(struct holdings *holdings, const struct ranges *owned) {
    schedule_add(holdings->schedule, CHORE_PUBLISH);
    return ranges_intersect(&holdings->complete, holdings->memory, owned) &&
           ranges_intersect(&holdings->stalled, holdings->memory, owned) &&
           ranges_intersect(&holdings->unserved, holdings->memory, owned);
}

bool holdings_outdate(struct holdings *holdings, const struct ranges *ranges) {
    return ranges_unite(&holdings->outdated, holdings->memory, ranges) &&
           ranges_subtract(&holdings->complete, holdings->memory, ranges);
}

static void swap(struct ranges *one, struct ranges *other) {
    const struct ranges kept = *one;
    *one = *other;
    *other = kept;
}

void holdings_adopt(struct holdings *holdings, struct ranges owns[2], struct ranges *owned) {
    swap(&holdings->owns[HENGE_RING_CURRENT], &owns[HENGE_RING_CURRENT]);
    swap(&holdings->owns[HENGE_RING_NEXT], &owns[HENGE_RING_NEXT]);
    swap(&holdings->owned, owned);
    schedule_add(holdings->schedule, CHORE_PUBLISH);
}

void holdings_adopt_provisional(struct holdings *holdings, struct ranges *provisional) {
    swap(&holdings->provisional, provisional);
}

void holdings_outdated_fills_cancelled(struct holdings *holdings) {
    ranges_clear(&holdings->outdated, holdings->memory);
}

/* --- Completeness --- */

void holdings_stall(struct holdings *holdings, struct range range) {
    (void)ranges_add(&holdings->stalled, holdings->memory, range);
}

void holdings_note_sources(struct holdings *holdings, struct range range, bool has_complete_copy) {
    if (has_complete_copy) {
        (void)ranges_remove(&holdings->unserved, holdings->memory, range);
    } else {
        (void)ranges_add(&holdings->unserved, holdings->memory, range);
    }
}

static bool mark_complete(struct holdings *holdings, struct range range) {
    return ranges_remove(&holdings->stalled, holdings->memory, range) &&
           ranges_remove(&holdings->unserved, holdings->memory, range) &&
           ranges_add(&holdings->complete, holdings->memory, range);
}

bool holdings_fill(struct holdings *holdings, struct range range) {
    if (!mark_complete(holdings, range)) {
        return false;
    }
    schedule_add(holdings->schedule, CHORE_PUBLISH_SOON);
    return true;
}

bool holdings_confirm(struct holdings *holdings, struct range range) {
    schedule_add(holdings->schedule, COMPLETE_CHORES);
    return mark_complete(holdings, range);
}

void holdings_miss_writes(struct holdings *holdings) {
    ranges_clear(&holdings->complete, holdings->memory);
    schedule_add(holdings->schedule, COMPLETE_CHORES);
}

void holdings_revoke(struct holdings *holdings) {
    ranges_clear(&holdings->complete, holdings->memory);
}

/* --- Deletion --- */

void holdings_discard(struct holdings *holdings) {
    /* Shrinks the set, so a failure only repeats a part of the DELETE. */
    (void)ranges_intersect(&holdings->stored, holdings->memory, &holdings->owned);
    if (holdings->content == CONTENT_RESTORED) {
        holdings->content = CONTENT_KNOWN;
    }
}

bool holdings_delete(struct holdings *holdings, uint64_t now_ns, struct range range) {
    ASSERT(!ranges_overlap(&holdings->owned, range));
    if (!ranges_add(&holdings->deleted, holdings->memory, range) ||
        !ranges_remove(&holdings->stored, holdings->memory, range)) {
        return false;
    }
    holdings->deleted_ns = now_ns;
    return true;
}

void holdings_extend_deletion(struct holdings *holdings, uint64_t now_ns) {
    holdings->deleted_ns = now_ns;
}

void holdings_expire_deleted(struct holdings *holdings, uint64_t now_ns) {
    if (holdings->deleted.count > 0 && now_ns - holdings->deleted_ns >= DELETING_NS) {
        ranges_clear(&holdings->deleted, holdings->memory);
        schedule_save(holdings->schedule);
    }
}

void holdings_verify(const struct holdings *holdings) {
    ranges_verify(&holdings->owned);
    ranges_verify(&holdings->complete);
    ranges_verify(&holdings->stored);
    ASSERT(ranges_include(&holdings->stored, &holdings->owned));
    ASSERT(ranges_include(&holdings->owned, &holdings->complete));
    ASSERT(ranges_include(&holdings->owned, &holdings->stalled));
    ASSERT(ranges_include(&holdings->owns[HENGE_RING_CURRENT], &holdings->provisional));
    ASSERT(holdings->content != CONTENT_UNKNOWN || holdings->complete.count == 0);
    for (uint32_t i = 0; i < holdings->stalled.count; i++) {
        ASSERT(!ranges_overlap(&holdings->complete, holdings->stalled.all[i]));
    }
}
