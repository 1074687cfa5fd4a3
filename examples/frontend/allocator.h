/* allocator.h - tunes jemalloc for a server whose values can be large. */
#ifndef EXAMPLES_FRONTEND_ALLOCATOR_H
#define EXAMPLES_FRONTEND_ALLOCATOR_H

/* Call it once, at the start. It has no effect with another allocator. */
void allocator_tune(void);
#endif
