/* server.h - the event loop of the operator interface. henged runs it on its main thread, and
 * henge_admin_open on a dedicated one. One thread at a time calls these functions, in this order:
 *
 *     listen -> attach -> turn ... turn -> stop -> detach -> close
 *
 * The struct starts zeroed, with `options` and `reload.source` set. After a failure, the remaining
 * steps from `stop` on still apply. */
#ifndef ADMIN_SERVER_H
#define ADMIN_SERVER_H

#include "admin/requests/state.h"

enum {
    ADMIN_CHECKS_PERIOD_MS = 5000,
    ADMIN_EVENTS_CAPACITY = 1024 /* a thousand joins cause a burst of that many events */
};

/* The worker waits for joins and leaves and reports them; the library logs conditions. */
#define ADMIN_EVENTS                                                                               \
    (HENGE_EVENTS_ALL &                                                                            \
     ~(1u << HENGE_JOIN_ENDED | 1u << HENGE_LEAVE_ENDED | 1u << HENGE_CONDITIONS_CHANGED))

/* Opens the control socket and the HTTP port. Clients wait in their backlogs until a turn. */
bool admin_listen(struct henge_admin *admin, struct reason *reason);

/* Starts following the node, and subscribes to ADMIN_EVENTS unless the node's creator has set
 * admin->events. `topology` is as for admin_hooks.open. After a failure, *what_out names the
 * step. */
enum henge_status admin_attach(struct henge_admin *admin, struct henge_node *node,
                               struct henge_topology *topology, const char **what_out);

enum admin_wake { ADMIN_TURNED, ADMIN_WOKEN, ADMIN_FAILED };

/* Waits for work, but not beyond due_ms, and does it. Returns ADMIN_WOKEN instead if wake_fd is
 * readable, and ADMIN_FAILED after logging an error. */
enum admin_wake admin_turn(struct henge_admin *admin, int wake_fd, uint64_t due_ms);

/* Saves the lists of members, and stops the worker. True if a request has made the node leave. */
bool admin_stop(struct henge_admin *admin);
/* Releases everything that belongs to the node. */
void admin_detach(struct henge_admin *admin);
/* Closes the sockets, and waits for the event handlers as handlers_close does. */
void admin_close(struct henge_admin *admin, bool (*is_urgent)(void));

#endif
