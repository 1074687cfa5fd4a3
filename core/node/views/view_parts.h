/* core/node/views/view_parts.h - interns the parts of views, so that the nodes of one gossip thread
 * share those in which they agree. Ten thousand nodes would otherwise hold 10^8 members.
 *
 * A part is an immutable array of up to VIEW_PART_MEMBERS members. It is reference-counted, and
 * retains their records. Any thread may read one, but only the gossip thread calls these. */
#ifndef CORE_NODE_VIEWS_VIEW_PARTS_H
#define CORE_NODE_VIEWS_VIEW_PARTS_H

#include "core/node/rings/ring_cache.h"

struct record_pool;
struct view_member;

/* Returns a new reference to a part with these members, or NULL if out of memory. */
const struct view_member *view_part_get(struct ring_cache *cache, const struct view_member *members,
                                        uint32_t count);
/* Returns its argument. */
const struct view_member *view_part_retain(const struct view_member *members);
/* NULL is ignored. */
void view_part_release(struct ring_cache *cache, struct record_pool *pool,
                       const struct view_member *members);

#endif
