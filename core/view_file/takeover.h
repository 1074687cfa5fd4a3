/* core/view_file/takeover.h - decides when a new publisher may replace its predecessor's view.
 *
 * A restarted node at first knows only itself, and its ring would misroute nearly every key. Having
 * joined is not enough either: it may have no seeds, or a seed that has just restarted too. So
 * followers keep the old view until the node has caught up with it. The node knows every member
 * that was up in it, has built their ring, and has an installed ring or epoch that is no older.
 * Routers affect no route, so a node that has found other members does not wait for them.
 *
 * Members may have gone for good in the meantime, so the wait ends after TAKEOVER_WAIT_NS. That
 * time counts only while the node appears to be in its cluster. To give up on an owner, it must
 * know another member and have a ring that is not empty. For members without keys, either will do.
 *
 * No I/O. One thread at a time. */
#ifndef CORE_VIEW_FILE_TAKEOVER_H
#define CORE_VIEW_FILE_TAKEOVER_H

#include "base/clock.h"
#include "henge/reader.h"

#define TAKEOVER_WAIT_NS (5 * NS_PER_S)

/* Start with all zero. */
struct takeover {
    uint64_t deadline_ns; /* 0: the wait has not begun */
};

/* `old` is the view in the file, which is empty if there is none, and `own` is the node's. */
bool takeover_is_due(struct takeover *takeover, const struct henge_view *old,
                     const struct henge_view *own, uint64_t now_ns);

#endif
