/* tests/support/later.h - public structs as an application passes them that was built against a
 * later release. */
#ifndef TESTS_SUPPORT_LATER_H
#define TESTS_SUPPORT_LATER_H

#include <stddef.h>

/* The type with one more field. */
#define LATER_TYPE(type)                                                                           \
    struct {                                                                                       \
        typeof_unqual(type) known;                                                                 \
        size_t added;                                                                              \
    }

/* Points to a copy of `value` whose further field is `added`. Valid in the enclosing block. */
#define LATER(value, added)                                                                        \
    ((typeof_unqual(value) *)later_with_size(&(LATER_TYPE(value)){value, added},                   \
                                             sizeof(LATER_TYPE(value))))

static inline void *later_with_size(void *later, size_t size_bytes) {
    *(size_t *)later = size_bytes;
    return later;
}

#endif
