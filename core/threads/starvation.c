/* core/threads/starvation.c - see starvation.h. */
#include "core/threads/starvation.h"
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

void starvation_open(struct starvation_watch *watch) {
    const int descriptor = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
    *watch = (struct starvation_watch){.is_open = descriptor >= 0, .descriptor = descriptor};
}

void starvation_close(struct starvation_watch *watch) {
    if (watch->is_open) {
        (void)close(watch->descriptor);
        watch->is_open = false;
    }
}

bool starvation_update(struct starvation_watch *watch, uint64_t ran_ns, uint64_t waited_ns) {
    const uint64_t run_ns = ran_ns - watch->ran_ns;
    const uint64_t wait_ns = waited_ns - watch->waited_ns;
    watch->ran_ns = ran_ns;
    watch->waited_ns = waited_ns;
    return wait_ns >= STARVATION_WAIT_NS && wait_ns / STARVATION_RATIO >= run_ns;
}

bool starvation_check(struct starvation_watch *watch, uint64_t now_ns) {
    if (!watch->is_open || now_ns - watch->checked_ns < STARVATION_INTERVAL_NS) {
        return false;
    }
    watch->checked_ns = now_ns;
    char text[64] = ""; /* "RAN WAITED SLICES" */
    if (pread(watch->descriptor, text, sizeof(text) - 1, 0) <= 0) {
        return false;
    }
    char *rest = NULL;
    const uint64_t ran_ns = strtoull(text, &rest, 10);
    return starvation_update(watch, ran_ns, strtoull(rest, NULL, 10));
}
