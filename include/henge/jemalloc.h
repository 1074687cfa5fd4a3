/* henge/jemalloc.h - an allocator for henge_runtime_options, backed by a dedicated jemalloc arena.
 *
 * These functions are in a separate library, henge_jemalloc; libhenge itself does not depend on
 * jemalloc. Linking henge_jemalloc replaces malloc with jemalloc for the whole process.
 *
 * Each allocator uses one arena and no thread cache, so a runtime's memory can be measured and
 * freed as a unit. Creating an allocator also starts one jemalloc background thread, which returns
 * unused pages from all of the process's arenas to the operating system.
 *
 * Any thread may call these functions. An allocator must outlive the runtime that uses it.
 *
 *     struct henge_allocator allocator;
 *     if (henge_jemalloc_create(&allocator) == HENGE_OK) {
 *         struct henge_runtime_options options = {.size_bytes = sizeof(options),
 *                                                 .allocator = &allocator};
 *         ... create, use and destroy a runtime with these options ...
 *         henge_jemalloc_destroy(&allocator);
 *     }
 */
#ifndef HENGE_JEMALLOC_H
#define HENGE_JEMALLOC_H

#include <henge/runtime.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Creates an arena and initializes `allocator_out`. Returns HENGE_SYSTEM if jemalloc cannot create
 * or configure the arena. [may block] */
#define henge_jemalloc_create(allocator_out)                                                       \
    henge_jemalloc_create_sized((allocator_out), sizeof(struct henge_allocator))
/* Called by the macro above, which passes the size of the caller's struct. */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_jemalloc_create_sized(struct henge_allocator *allocator_out, size_t size_bytes);

/* Destroys the arena and frees all memory in it. Destroy the runtime first. [may block] */
HENGE_PUBLIC void henge_jemalloc_destroy(struct henge_allocator *allocator);

/* Reports the number of allocated and mapped bytes in the arena. Returns HENGE_SYSTEM if jemalloc
 * does not provide statistics. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_jemalloc_stats(const struct henge_allocator *allocator, size_t *allocated_bytes_out,
                     size_t *mapped_bytes_out);

#ifdef __cplusplus
}
#endif
#endif
