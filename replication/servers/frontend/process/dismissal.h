/* dismissal.h - ends the clients' connections in a planned stop, while the engine still works.
 *
 * Client libraries reconnect when a connection closes, but pass an error reply to the application.
 * So every worker first stops reading commands and completes those that it has started, and only
 * then may the engine reject operations.
 *
 * The state belongs to the process. Only worker 0 may call these functions, except as noted. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_DISMISSAL_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_DISMISSAL_H

#include <stdint.h>

/* Call it for each worker before any of them runs. Returns false if out of descriptors. */
bool dismissal_add_worker(int epoll);
/* Begins the dismissal. Returns true once it is complete, or has timed out. */
bool dismissal_advance(void);
/* For struct henge_replica_options. Cluster clients are redirected first (departure.h). */
bool dismissal_may_stop(void *context);

/* Any thread may call these. */
void dismissal_wake_workers(void);
bool dismissal_has_begun(void);
void dismissal_note_worker_done(void); /* once for each */
#endif
