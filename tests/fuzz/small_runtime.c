/* tests/fuzz/small_runtime.c - a runtime without threads has room for thousands of streams. To
 * allocate and to scan them would be most of a fuzzer's work, so it gets the pools of one with
 * threads. */
#include "core/queues/role_queues.h"

typeof(pool_sizes_of) __real_pool_sizes_of, __wrap_pool_sizes_of;
struct pool_sizes __wrap_pool_sizes_of(const struct henge_config *config) {
    struct henge_config threaded = *config;
    threaded.threads = 1;
    struct pool_sizes sizes = __real_pool_sizes_of(&threaded);
    sizes.messenger_streams = 64; /* without threads, messengers use the runtime's transport */
    return sizes;
}
