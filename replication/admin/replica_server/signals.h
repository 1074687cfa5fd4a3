/* signals.h - turns SIGINT and SIGTERM into a graceful stop of one server. Any thread. */
#ifndef REPLICATION_ADMIN_REPLICA_SERVER_SIGNALS_H
#define REPLICATION_ADMIN_REPLICA_SERVER_SIGNALS_H

/* Returns false if another server has the signals. */
bool signals_reserve(void);
/* After signals_reserve. `stop` runs in a signal handler. */
void signals_install(void (*stop)(void *context), void *context);
/* After signals_reserve. Restores the earlier handlers, and waits for a `stop` that is running. */
void signals_release(void);

#endif
