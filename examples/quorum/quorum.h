/* quorum.h - reads and writes of one key, which any member can coordinate.
 *
 * Both calls block, and return false if they could not reach a quorum in time. A write that has
 * failed may still take effect. */
#ifndef EXAMPLES_QUORUM_QUORUM_H
#define EXAMPLES_QUORUM_QUORUM_H

#include "store.h"

/* Replaces `record`, of which only the key is set, with the latest version. That is a tombstone if
 * the key does not exist. The result points into `space`. */
bool quorum_read(struct worker *worker, struct record *record, struct buffer *space);

/* Stores a value or a tombstone, under a new version. */
bool quorum_write(struct worker *worker, struct record record);

#endif
