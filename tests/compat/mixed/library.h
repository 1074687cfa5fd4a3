/* tests/compat/mixed/library.h - the public functions of one libhenge.so, so that a process can run
 * several releases side by side. One thread. */
#ifndef TESTS_COMPAT_MIXED_LIBRARY_H
#define TESTS_COMPAT_MIXED_LIBRARY_H

#include "henge/henge.h"
#include "henge/stats.h"

#define LIBRARY_FUNCTIONS(X)                                                                       \
    X(config_init_sized)                                                                           \
    X(config_set)                                                                                  \
    X(runtime_create)                                                                              \
    X(runtime_start)                                                                               \
    X(runtime_poll)                                                                                \
    X(runtime_destroy) X(node_create) X(node_join) X(node_hint_failure) X(node_destroy)            \
        X(events_subscribe) X(events_next) X(events_unsubscribe) X(reader_create) X(reader_begin)  \
            X(reader_end) X(reader_destroy) X(view_ring) X(view_self) X(members_count)             \
                X(ring_version) X(ring_name) X(ring_members_count) X(stats_get)

#define LIBRARY_FIELD(name) __typeof__(henge_##name) *(name);
struct library {
    const char *path;
    LIBRARY_FUNCTIONS(LIBRARY_FIELD)
};

/* Exits if the file is not such a library. */
void library_load(struct library *library, const char *path);
/* Returns how many absences the node of this view has counted. */
uint32_t library_absences(const struct library *library, const struct henge_view *view);

#endif
