/* Hides IORING_FEAT_NO_IOWAIT, so that a program runs as on a kernel before Linux 6.15. */
#include "io/uring/uring_loop.h"
#include <dlfcn.h>

int io_uring_queue_init_params(unsigned entries, struct io_uring *ring,
                               struct io_uring_params *params) {
    int (*real)(unsigned, struct io_uring *, struct io_uring_params *);
    *(void **)&real = dlsym(RTLD_NEXT, "io_uring_queue_init_params");
    const int result = real(entries, ring, params);
    if (result == 0) {
        ring->features &= ~(unsigned)KERNEL_FEATURE_NO_IOWAIT;
    }
    return result;
}
