/* tests/fuzz/daemon.h - henged's handlers of requests, on a node of tests/support/hosts.h that has
 * joined another. What the worker's thread would do is done at once. */
#ifndef TESTS_FUZZ_DAEMON_H
#define TESTS_FUZZ_DAEMON_H

#include "admin/requests/state.h"

/* The one of the last input, unless that has changed it. It listens on "socket". */
struct henge_admin *daemon_get(void);
/* The reply, at once. `client` as for request_handle. */
json_t *daemon_ask(uint64_t client, const json_t *request);
/* One turn of the control server, which does not wait. */
void daemon_turn(void);

#endif
