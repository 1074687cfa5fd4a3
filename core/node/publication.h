/* core/node/publication.h - decides when to publish a changed view. A sans-I/O state machine.
 *
 * Member changes are published immediately, and then at most every PUBLICATION_MEMBERS_NS. While
 * changes continue, that interval doubles each time, up to PUBLICATION_STORM_NS, so a thousand
 * joins take tens of views instead of hundreds. If thousands of nodes share a thread, it grows
 * further, to limit their views to a tenth of the thread's time. A member's new generation is
 * published within PUBLICATION_GENERATION_NS, because its old address is useless.
 *
 * A new ring is more expensive for the application. The first change after an idle period is
 * published immediately. Later ones are batched until none has arrived for `window`, but for at
 * most `window_max`. A death waits while other members are suspected, for at most twice the minimum
 * suspicion timeout, so that ten crashes produce one ring version instead of ten (batching by cut,
 * after Suresh et al., Rapid, USENIX ATC 2018, section 4). */
#ifndef CORE_NODE_PUBLICATION_H
#define CORE_NODE_PUBLICATION_H

#include "base/clock.h"
#include <stdbool.h>
#include <stdint.h>

#define PUBLICATION_MEMBERS_NS (10 * NS_PER_MS)
#define PUBLICATION_STORM_NS (16 * PUBLICATION_MEMBERS_NS)
#define PUBLICATION_VIEW_NS 20 /* the cost of a view, per member */
#define PUBLICATION_GENERATION_NS (1 * NS_PER_MS)
#define PUBLICATION_AFFORD_NS (250 * NS_PER_MS)         /* no budget for a ring: ring_cache.h */
#define PUBLICATION_AFFORD_OVERLOADED_NS (2 * NS_PER_S) /* thousands of nodes may be asking */
#define PUBLICATION_RETRY_NS (10 * NS_PER_MS)           /* no memory, or a limit of view_limits.h */

struct publication {
    uint64_t window_ns;
    uint64_t window_max_ns;
    uint64_t members_published_ns;
    uint64_t members_interval_ns;
    uint64_t members_interval_max_ns;
    uint64_t ring_published_ns;
    uint64_t ring_first_ns; /* first change not yet published */
    uint64_t ring_last_ns;
    uint64_t death_ns; /* first death not yet published, TIME_NEVER = none */
    bool is_batched;   /* otherwise each ring change is due immediately (profile.h) */
    bool members_dirty;
    bool generation_dirty;
    bool ring_dirty;
    bool is_ring_ordered; /* by the application, which waits for it: publication_ring_ordered */
    bool is_ring_decided; /* publication_ring_installed */
};

void publication_init(struct publication *publication, uint64_t window_ns, uint64_t window_max_ns,
                      bool is_batched);
void publication_members_changed(struct publication *publication);
void publication_generation_changed(struct publication *publication);
void publication_ring_changed(struct publication *publication, uint64_t now_ns, bool is_death);
/* The application has changed the ring through this node, so it is published before that call
 * returns. */
void publication_ring_ordered(struct publication *publication);
/* A ring was installed or released, so there is nothing to wait for. */
void publication_ring_installed(struct publication *publication, uint64_t now_ns);
/* TIME_NEVER when there is nothing to publish. */
uint64_t publication_members_due(const struct publication *publication);
uint64_t publication_ring_due(const struct publication *publication, bool is_suspecting,
                              uint64_t suspicion_min_ns);
void publication_done(struct publication *publication, uint64_t now_ns, bool with_ring);
/* Sets the total number of members in the views of all nodes of the thread. */
void publication_shown(struct publication *publication, uint64_t members);
/* Makes the next view wait for the longest interval. An overloaded thread publishes so late that
 * its changes would not be recognized as a burst. */
void publication_slow_down(struct publication *publication);

#endif
