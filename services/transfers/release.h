/* services/transfers/release.h - decides when a store may give up data: by a DELETE of its surplus,
 * or by reporting that the member has drained. It sees only the facts that it is given, and belongs
 * to the thread of the store. */
#ifndef SERVICES_TRANSFERS_RELEASE_H
#define SERVICES_TRANSFERS_RELEASE_H

#include "base/clock.h"

/* Time for a drained member's last marker to spread before it leaves. */
#define CLEAR_SPREADS_NS (250 * NS_PER_MS)

struct release {
    uint64_t keep_ns;
    uint64_t view;       /* the first one without the ranges given up so far; 0: the next one */
    bool is_quiesced;    /* no reader uses a view before that */
    uint64_t calm_ns;    /* since when no data has to move; TIME_NEVER: some has to */
    uint64_t clear_ns;   /* when the marker began to say is_clear */
    bool is_clear_known; /* a member of the next ring has seen that */
    bool may_delete;
    enum { DRAIN_NONE = 0, DRAIN_DONE, DRAIN_REPORTED } drain;
};

/* What a poll has found. */
struct release_facts {
    bool is_informed;      /* the store would have noticed if an owner had restarted */
    bool is_calm;          /* the member is ACTIVE, and no data has to move anywhere */
    bool lacks_successors; /* too few owners remain to take over its copies */
    bool has_released;     /* it is ACTIVE, and the owners have taken over some of its surplus */
    bool is_draining;
    bool has_handed_off; /* they have taken over everything, and its marker says so */
};

struct release release_of(uint64_t keep_ns);

/* Readers of the present views may accept writes that this store has to hand off. */
void release_outdate_views(struct release *release);
void release_scanned(struct release *release, uint64_t view_number);
/* No reader uses a view before release->view. */
void release_quiesce(struct release *release);

/* Data has to move, which ends the calm. */
void release_disturb(struct release *release);
void release_announce_clear(struct release *release, uint64_t now_ns);
/* A next owner has named this member as out. That counts only if its marker is clear. */
void release_confirm_clear(struct release *release, bool is_clear);

/* Returns whether all owners have had their data for keep_ms. */
bool release_decide(struct release *release, const struct release_facts *facts, uint64_t now_ns);
/* Nothing is deleted until the next decision. */
void release_stop_deleting(struct release *release);
/* The member is not to leave, so it gets no DRAINED. */
void release_cancel_drain(struct release *release);
void release_report_drained(struct release *release);

void release_verify(const struct release *release);

#endif
