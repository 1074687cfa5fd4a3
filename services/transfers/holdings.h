/* services/transfers/holdings.h - which ranges a store owns, stores, and has completely. Each
 * transition schedules the work that it causes. It belongs to the thread of the store.
 *
 *     stored     [==========================================]
 *     owned      [============================]  surplus       --> deleted
 *     complete   [==========]       [=========]  stalled
 *
 * Functions that return bool return false when out of memory, and can then be repeated. */
#ifndef SERVICES_TRANSFERS_HOLDINGS_H
#define SERVICES_TRANSFERS_HOLDINGS_H

#include "henge/ring.h"
#include "services/transfers/ranges.h"
#include "services/transfers/schedule.h"

/* How far `stored` can be trusted. */
enum content {
    CONTENT_KNOWN = 0,
    CONTENT_RESTORED, /* it rests on the state file alone, which may be out of date */
    CONTENT_UNKNOWN   /* until the first ring: then everything counts as stored */
};

struct holdings {
    struct memory *memory;
    struct schedule *schedule;
    struct ranges owns[2]; /* by enum henge_ring_which */
    struct ranges owned;   /* in either ring; until the first ring, whatever was stored */
    struct ranges complete;
    struct ranges stalled;  /* a fill is not enough: offers for these are fetched as handoffs */
    struct ranges outdated; /* their fills must start again, after a ring change */
    struct ranges unserved; /* stalled, and no source had a complete copy when last asked */
    /* Taken over from a leaving owner while another one is still a current owner. Until that has
     * gone too, these are complete only under the same next owners (ownership.c). */
    struct ranges provisional;
    struct ranges stored;  /* everything that the application may store */
    struct ranges deleted; /* recently: the application may still be removing them */
    uint64_t deleted_ns;
    enum content content;
};

struct holdings holdings_of(struct memory *memory, struct schedule *schedule);
void holdings_deinit(struct holdings *holdings);

/* The application may store these ranges as well. */
bool holdings_store(struct holdings *holdings, const struct ranges *ranges);
/* Treats what is stored as owned, so that the first ring hands off all that it does not confirm. */
bool holdings_resume(struct holdings *holdings, bool is_empty, enum content content);
/* The application stores nothing in the ranges that it does not own. */
bool holdings_forget_surplus(struct holdings *holdings);
/* Witnesses have vouched for the state file, so it is as good for a drain as for reads. */
void holdings_trust_content(struct holdings *holdings);
/* The application may store any key. */
bool holdings_assume_the_worst(struct holdings *holdings);

/* A ring change first gives up claims, which can fail, and then adopts the new ranges. */
bool holdings_keep_only(struct holdings *holdings, const struct ranges *owned);
/* These ranges must be filled again, by fetches that begin from now on. */
bool holdings_outdate(struct holdings *holdings, const struct ranges *ranges);
/* Exchanges the sets, so that the caller frees the previous ones. */
void holdings_adopt(struct holdings *holdings, struct ranges owns[2], struct ranges *owned);
void holdings_adopt_provisional(struct holdings *holdings, struct ranges *provisional);
void holdings_outdated_fills_cancelled(struct holdings *holdings);

/* A holder of the range is down or silent. Running out of memory only delays the handoffs. */
void holdings_stall(struct holdings *holdings, struct range range);
/* The sources of a stalled range have answered. Running out of memory only skews a report. */
void holdings_note_sources(struct holdings *holdings, struct range range, bool has_complete_copy);
/* A fill has arrived. The range must be owned. */
bool holdings_fill(struct holdings *holdings, struct range range);
/* Witnesses have confirmed that the range, which must be owned, is still complete. */
bool holdings_confirm(struct holdings *holdings, struct range range);
/* The member has missed writes, so nothing is complete. */
void holdings_miss_writes(struct holdings *holdings);
/* The disk is refused or retired. Its change of standing schedules the work. */
void holdings_revoke(struct holdings *holdings);
/* The application is about to delete everything. */
void holdings_discard(struct holdings *holdings);

/* The application gets a DELETE for the range, which must be surplus. */
bool holdings_delete(struct holdings *holdings, uint64_t now_ns, struct range range);
/* The application has yet to finish removing them. */
void holdings_extend_deletion(struct holdings *holdings, uint64_t now_ns);
/* Forgets the deleted ranges once the application has had time to remove them. */
void holdings_expire_deleted(struct holdings *holdings, uint64_t now_ns);

void holdings_verify(const struct holdings *holdings);

static inline bool holdings_have_next(const struct holdings *holdings) {
    return ranges_include(&holdings->complete, &holdings->owns[HENGE_RING_NEXT]);
}

static inline bool holdings_have_surplus(const struct holdings *holdings) {
    return !ranges_include(&holdings->owned, &holdings->stored);
}

#endif
