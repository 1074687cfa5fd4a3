/* service.h - henged as a service: what the shell or service manager that starts it expects.
 *
 *     SIGTERM, SIGINT   leave the cluster and exit; another, at least a second later, skips leaving
 *     SIGHUP            the same if the terminal on which henged was started is closed; otherwise
 *                       read the settings again (reload.h)
 *
 * SIGINT and SIGHUP stay ignored if they were when henged was started, as by nohup and by `&` in a
 * script. Called by the main thread. */
#ifndef TOOLS_HENGED_SERVICE_H
#define TOOLS_HENGED_SERVICE_H

/* Raises the soft limit on open files towards `wanted`. False after an error in the log if the hard
 * limit is below `needed`: otherwise poll(2) and accept(2) would fail later, with a message that
 * names no cause. */
bool service_raise_fd_limit(unsigned needed, unsigned wanted);

/* Blocks the signals; call it before any thread starts. Returns a descriptor that is readable while
 * a signal waits, or -1 after an error in the log. */
int service_signals_open(void);

enum service_order { SERVICE_GO_ON = 0, SERVICE_STOP, SERVICE_RELOAD };

/* Reads one signal. After SERVICE_STOP, henged must leave and exit, and a second signal terminates
 * it immediately. */
enum service_order service_order_take(int signal_fd);

/* Call it every few seconds. After a terminal has closed without a SIGHUP, as with disown, a later
 * SIGHUP does not end henged. */
void service_check_terminal(void);

/* True once a second signal has asked henged to stop without further waiting. */
bool service_is_stop_repeated(void);

#endif
