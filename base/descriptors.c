/* base/descriptors.c - see descriptors.h.
 *
 * Listing /proc/self/fd would take time for each descriptor, and would itself need one. Instead,
 * one poll tests evenly spaced numbers below the limit, and marks those that are not open. The
 * kernel always allocates the lowest free number, so that sample is a good estimate. */
#include "base/descriptors.h"
#include <limits.h>
#include <poll.h>
#include <sys/resource.h>

enum { SAMPLES = 40 };

unsigned descriptors_used_percent(void) {
    struct pollfd samples[SAMPLES];
    struct rlimit limit;
    unsigned open_count = 0;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur > INT_MAX) {
        return 0;
    }
    for (unsigned i = 0; i < SAMPLES; i++) {
        samples[i] = (struct pollfd){.fd = (int)(limit.rlim_cur * (2 * i + 1) / SAMPLES / 2)};
    }
    if (poll(samples, SAMPLES, 0) < 0) {
        return 0;
    }
    for (unsigned i = 0; i < SAMPLES; i++) {
        open_count += (samples[i].revents & POLLNVAL) == 0;
    }
    return open_count * 100 / SAMPLES;
}
