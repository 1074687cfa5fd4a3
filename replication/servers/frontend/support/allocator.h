/* allocator.h - tunes jemalloc for a server whose values can be large. */
#ifndef REPLICATION_SERVERS_FRONTEND_SUPPORT_ALLOCATOR_H
#define REPLICATION_SERVERS_FRONTEND_SUPPORT_ALLOCATOR_H

#include <stddef.h>

/* Call it once, at the start. It has no effect with another allocator. */
void allocator_tune(void);
/* For a storage thread. Its long-lived copies would otherwise take the free blocks of the threads
 * that serve requests, and leave the page faults to them. */
void allocator_isolate_thread(void);
/* For a large table with random accesses, each of which would otherwise miss the TLB. */
void allocator_prefer_huge_pages(void *memory, size_t size);

#endif
