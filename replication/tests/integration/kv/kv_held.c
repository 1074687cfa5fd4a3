/* replication/tests/integration/kv/kv_held.c - replication/servers/kv with a graceful stop that
 * waits for a slow test. It does not time out, and does not end while the file that HOLD_FILE names
 * exists. */
#include "replication/servers/frontend/routing/departure.h"

#include <henge/replica.h>
#include <stdlib.h>
#include <unistd.h>

typeof(departure_may_stop) __real_departure_may_stop, __wrap_departure_may_stop;
#pragma GCC visibility push(default)
typeof(henge_replica_stop) __real_henge_replica_stop, __wrap_henge_replica_stop;
#pragma GCC visibility pop

bool __wrap_departure_may_stop(void *context) {
    const char *path = getenv("HOLD_FILE");
    const bool is_held = path != NULL && access(path, F_OK) == 0;
    return __real_departure_may_stop(context) && !is_held;
}

void __wrap_henge_replica_stop(struct henge_replica *replica, uint32_t timeout_ms) {
    __real_henge_replica_stop(replica, 100 * timeout_ms);
}
