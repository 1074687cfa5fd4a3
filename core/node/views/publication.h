/* core/node/views/publication.h - decides when to publish a view, and whether with a new ring.
 * Gossip thread only.
 *
 * Member changes are published immediately, and then at most every PUBLICATION_MEMBERS_NS. While
 * changes continue, that interval doubles each time, up to PUBLICATION_STORM_NS, so a thousand
 * joins take tens of views instead of hundreds. If thousands of nodes share a thread, it grows
 * further, to limit their views to a tenth of the thread's time. A member's new generation is
 * published within PUBLICATION_GENERATION_NS, because its old address is useless.
 *
 * A new ring is more expensive for the application. The first change after an idle period is
 * published immediately. Later ones are batched until none has arrived for `window`, but for at
 * most `window_max`.
 *
 * A fault that hits many members gives one ring, because its batch stays open for as long as the
 * outcome is undecided (batching by cut, after Suresh et al., Rapid, USENIX ATC 2018, section 4):
 *
 * - A death waits while other members are suspected, or are about to end their removal delay.
 * - While a partition heals, any other change waits until none has followed for a probe period,
 *   or for `window` once all members are back.
 *
 * The founders of a store give none. They own the keys while all of them are JOINING
 * (ring_content.h), so the first that became ACTIVE would take the whole ring, and have to hand it
 * back piece by piece. Their activations therefore wait for each other.
 *
 * A trickle of faults could keep a batch open forever. Its length is therefore limited, to what a
 * single fault with that many changes takes to detect.
 *
 * Failover waits for a new topology epoch, so an epoch is never batched. */
#ifndef CORE_NODE_VIEWS_PUBLICATION_H
#define CORE_NODE_VIEWS_PUBLICATION_H

#include "base/clock.h"
#include "membership/membership.h"

#define PUBLICATION_MEMBERS_NS (10 * NS_PER_MS)
#define PUBLICATION_STORM_NS (16 * PUBLICATION_MEMBERS_NS)
#define PUBLICATION_VIEW_NS 20 /* the cost of a view, per member */
#define PUBLICATION_GENERATION_NS (1 * NS_PER_MS)
#define PUBLICATION_AFFORD_NS (250 * NS_PER_MS)         /* no budget for a ring: ring_cache.h */
#define PUBLICATION_AFFORD_OVERLOADED_NS (2 * NS_PER_S) /* thousands of nodes may be asking */
#define PUBLICATION_RETRY_NS (10 * NS_PER_MS)           /* no memory, or a limit of view_set.h */

/* Both of these states only move down their list, until a view returns them to the top. */
enum members_urgency {
    MEMBERS_PUBLISHED,
    MEMBERS_BATCHING, /* due after the interval */
    MEMBERS_URGENT,   /* a new generation, or an absence of this node */
};

enum ring_urgency {
    RING_PUBLISHED, /* nothing has changed since the last view that rebuilt the rings */
    RING_BATCHING,  /* due when the batch ends */
    RING_ORDERED, /* this node has changed itself: also due before the application's call returns */
    RING_DECIDED, /* a ring was installed or released: due immediately */
};

struct publication_settings {
    uint64_t window_ns;
    uint64_t window_max_ns;
    uint64_t removal_delay_ns;
    uint64_t probe_period_ns;
    bool is_batched; /* otherwise each ring change is due immediately (profile.h) */
};

struct publication {
    struct publication_settings settings;
    uint64_t not_before_ns; /* after a failed publication */
    bool is_epoch_pending;  /* no view has the newest topology record yet */

    struct {
        enum members_urgency state;
        uint64_t first_ns; /* the first unpublished change */
        uint64_t published_ns;
        uint64_t interval_ns, interval_max_ns;
    } members;

    struct {
        enum ring_urgency state;
        uint64_t first_ns, last_ns; /* the first and the last unpublished change */
        uint64_t death_ns;          /* the last of them that is a death, or TIME_NEVER */
        uint64_t update_ns;         /* the last one about a live member, or TIME_NEVER */
        uint32_t changes;           /* their number */
        uint32_t activations;       /* those that have made a founder ACTIVE */
        uint64_t published_ns;
        uint64_t not_before_ns; /* after a ring has exceeded the build budget */
        uint64_t removal_ns;    /* when the next DEAD member leaves the ring, or TIME_NEVER */
    } ring;
};

/* What the membership is doing. */
struct publication_facts {
    bool is_catching_up; /* more members are about to arrive */
    /* The rest is read only if publication_expects_ring. */
    bool is_suspecting;
    uint64_t suspicion_min_ns;
    uint64_t healing_until_ns; /* membership_healing_until */
    bool awaits_members;       /* membership_awaits_members */
    uint32_t alive, dead;      /* members */
    uint32_t joining;          /* live members in that ring state */
};

struct publication_due {
    bool members, ring;
};

void publication_init(struct publication *publication, const struct publication_settings *settings);
void publication_reconfigure(struct publication *publication,
                             const struct publication_settings *settings, uint64_t now_ns);

/* Changes. */

/* A member has changed, which may call for a new member list. */
void publication_member_changed(struct publication *publication, const struct member_change *change,
                                uint64_t now_ns);
/* The same for the ring, if that follows the membership. `record` is the one after the change. */
void publication_ring_member_changed(struct publication *publication,
                                     const struct member_change *change, struct record *record,
                                     uint64_t now_ns);
/* Instead of that, if the change is that a founder has become ACTIVE. */
void publication_founder_activated(struct publication *publication, uint64_t now_ns);
/* This node has learned that it was absent, which needs a view even if no member has changed. */
void publication_absence_found(struct publication *publication, uint64_t now_ns);
/* The ring has a member that is being forgotten. */
void publication_ring_outdated(struct publication *publication, uint64_t now_ns);
/* A ring was installed or released. */
void publication_ring_installed(struct publication *publication, uint64_t now_ns);
/* Makes the next poll work out again which DEAD members leave the ring, and when. */
void publication_removals_changed(struct publication *publication, uint64_t now_ns);
void publication_epoch_adopted(struct publication *publication);

/* Decisions. */

/* Returns what to publish now, apart from an epoch. Reads the table only if a removal is due. */
struct publication_due publication_poll(struct publication *publication,
                                        const struct publication_facts *facts,
                                        const struct table *table, uint64_t now_ns);
/* Returns when something is next due, or TIME_NEVER. */
uint64_t publication_deadline(const struct publication *publication,
                              const struct publication_facts *facts);

static inline bool publication_is_epoch_due(const struct publication *publication,
                                            uint64_t now_ns) {
    return publication->is_epoch_pending && now_ns >= publication->not_before_ns;
}

static inline bool publication_has_members(const struct publication *publication) {
    return publication->members.state != MEMBERS_PUBLISHED;
}

static inline bool publication_has_ring(const struct publication *publication) {
    return publication->ring.state != RING_PUBLISHED;
}

static inline bool publication_expects_ring(const struct publication *publication) {
    return publication_has_ring(publication) || publication->ring.removal_ns != TIME_NEVER;
}

/* Returns whether the application needs a new ring to read its own write. */
static inline bool publication_is_ring_ordered(const struct publication *publication) {
    return publication->ring.state >= RING_ORDERED;
}

/* Returns whether the next view must rebuild the rings even if they are not due. A view never shows
 * torn rings, or one topology record with the rings of another. */
static inline bool publication_requires_ring(const struct publication *publication, bool is_torn) {
    return is_torn || (publication->is_epoch_pending && publication_has_ring(publication));
}

/* Events wait for the view that shows them, unless that view could not be published. */
static inline bool publication_holds_events(const struct publication *publication,
                                            uint64_t now_ns) {
    return publication_has_members(publication) && now_ns >= publication->not_before_ns;
}

/* Outcomes. */

void publication_done(struct publication *publication, uint64_t now_ns, bool with_ring);
/* Memory ran out, or too many views are alive. */
void publication_failed(struct publication *publication, uint64_t now_ns);
/* The thread has no budget for building the ring. */
void publication_ring_postponed(struct publication *publication, uint64_t now_ns,
                                bool is_overloaded);
/* Sets the total number of members in the views of all nodes of the thread. */
void publication_shown(struct publication *publication, uint64_t members);
/* Makes the next view wait for the longest interval. An overloaded thread publishes so late that
 * its changes would not be recognized as a burst. */
void publication_slow_down(struct publication *publication);

/* Asserts that the times agree with the states. */
void publication_verify(const struct publication *publication);

#endif
