/* departure.c - see departure.h. */
#include "replication/servers/frontend/routing/departure.h"

#include "replication/servers/frontend/support/clock.h"

#include <stdatomic.h>

enum {
    IDLE_MS = 2000,
    DEPARTURE_MS_MAX = 5000, /* a container runtime kills the process after 10 s by default */
    RESOLUTION_MS = 50       /* so that the workers rarely write to a shared cache line */
};

static _Atomic uint64_t began_ms, command_ms;

bool departure_has_clients(void) {
    return now_ns() / 1000000 < command_ms + IDLE_MS;
}

bool departure_may_stop(void *context) {
    const uint64_t now_ms = now_ns() / 1000000;
    (void)context;
    if (began_ms == 0) {
        began_ms = now_ms;
    }
    return !departure_has_clients() || now_ms >= began_ms + DEPARTURE_MS_MAX;
}

void departure_note_command(uint64_t now_ms) {
    if (now_ms >= command_ms + RESOLUTION_MS) {
        command_ms = now_ms;
    }
}

bool departure_has_begun(void) {
    return began_ms != 0;
}
