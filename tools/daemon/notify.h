/* notify.h - reports a daemon's state to its service manager, as sd_notify(3) does. Without
 * $NOTIFY_SOCKET, nothing is sent. Failures are only logged. */
#ifndef TOOLS_DAEMON_NOTIFY_H
#define TOOLS_DAEMON_NOTIFY_H

/* Sends "READY=1", and writes the line "ready" to the descriptor of --ready-fd (-1: none), which it
 * then closes. */
void supervisor_ready(int ready_fd, const char *status_text);

/* Sets the text that `systemctl status` shows. */
void supervisor_status(const char *status_text);

/* Sends a watchdog keep-alive: "WATCHDOG=1". */
void supervisor_alive(void);

/* Reports that the daemon has started to leave: "STOPPING=1". */
void supervisor_stopping(void);

#endif
