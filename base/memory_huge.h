/* base/memory_huge.h - allocates blocks that need huge pages from their first byte on, such as
 * tables that are read at random. Any thread. */
#ifndef BASE_MEMORY_HUGE_H
#define BASE_MEMORY_HUGE_H

#include "henge/runtime.h"

struct memory;

/* A large block starts at a huge page, and may grow by a seventh to fill it. For a small one, or
 * with the application's own allocator, this is memory_alloc_aligned. */
void *memory_alloc_huge(struct memory *memory, size_t bytes, size_t alignment,
                        enum henge_memory_tag tag);
/* As memory_release. */
void memory_release_huge(struct memory *memory, void *block, size_t bytes,
                         enum henge_memory_tag tag);

#endif
