/* tests/compat/mixed/updates.h - how long each change of metadata takes to reach each member.
 *
 * Updates are numbered from 1, and that number is the new value. One thread. */
#ifndef TESTS_COMPAT_MIXED_UPDATES_H
#define TESTS_COMPAT_MIXED_UPDATES_H

#include <stddef.h>
#include <stdint.h>

/* One update on its way to one member. */
struct delivery {
    uint32_t number, origin, observer;
    uint64_t since_ns;
};

/* All zero: there has been none. */
struct updates {
    uint32_t count;
    uint64_t delivered;
    uint64_t slowest_ns; /* a delivery that a crash has cut short counts until then */
    struct delivery *pending;
    size_t pending_count, pending_capacity;
};

void updates_expect(struct updates *updates, struct delivery delivery);
/* The observer sees this update of `origin`, which supersedes the earlier ones. */
void updates_seen(struct updates *updates, uint32_t observer, uint32_t origin, uint32_t number,
                  uint64_t now_ns);
/* The host's process has ended, so nothing is expected from it or by it any more. */
void updates_stop(struct updates *updates, uint32_t host, uint64_t now_ns);

#endif
