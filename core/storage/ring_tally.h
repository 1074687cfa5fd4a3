/* core/storage/ring_tally.h - a file with two counters that shows, after a crash, whether a store
 * had missed a ring change.
 *
 * An application accepts writes under a new ring as soon as it is published, but its store saves
 * the ring only with the next poll. So the gossip thread counts the rings that it publishes, and
 * the store counts those that it has saved. If the counts differ at the next start, the store may
 * hold keys that its state file does not know of. */
#ifndef CORE_STORAGE_RING_TALLY_H
#define CORE_STORAGE_RING_TALLY_H

#include <stdint.h>

/* Opens or creates the file, and restarts it at one ring published and none saved. Returns its
 * descriptor, or -1. *was_even_out: the previous run had saved every ring. Blocks. */
int ring_tally_open(const char *path, bool *was_even_out);
/* Gossip thread. With `in_thread`, a short-lived thread writes and syncs the count, so that a slow
 * disk cannot stall gossip. Otherwise the count goes to the page cache. */
void ring_tally_published(int fd, uint32_t count, bool in_thread);
/* The store's thread. Not synced: losing this count only costs a handoff of everything. */
void ring_tally_saved(int fd, uint32_t count);
/* The store's thread. Makes the counts differ until the next ring_tally_saved. It needs no space on
 * the disk, and no descriptor. */
void ring_tally_void(const char *path);

#endif
