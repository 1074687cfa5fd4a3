/* notify.c - see notify.h. */
#include "tools/daemon/notify.h"
#include "admin/support/log.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* Does what sd_notify(3) does: sends a datagram to the socket in $NOTIFY_SOCKET. A name that begins
 * with '@' is abstract. */
static void send_message(const char *message) {
    const char *path = getenv("NOTIFY_SOCKET");
    if (path == NULL || path[0] == '\0') {
        return;
    }
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t path_bytes = strlen(path);
    if ((path[0] != '/' && path[0] != '@') || path_bytes >= sizeof(address.sun_path)) {
        admin_log(HENGE_LOG_WARN, "NOTIFY_SOCKET is not a socket address: %s", path);
        return;
    }
    memcpy(address.sun_path, path, path_bytes);
    if (path[0] == '@') {
        address.sun_path[0] = '\0';
    }
    socklen_t bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + path_bytes);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || sendto(fd, message, strlen(message), MSG_NOSIGNAL | MSG_DONTWAIT,
                         (const struct sockaddr *)&address, bytes) < 0) {
        admin_log(HENGE_LOG_WARN, "cannot notify %s: %s", path, strerror(errno));
    }
    if (fd >= 0) {
        close(fd);
    }
}

void supervisor_ready(int ready_fd, const char *status_text) {
    char message[256];
    snprintf(message, sizeof(message), "READY=1\nSTATUS=%s\n", status_text);
    send_message(message);
    if (ready_fd >= 0) {
        static const char line[] = "ready\n";
        if (write(ready_fd, line, sizeof(line) - 1) != (ssize_t)(sizeof(line) - 1)) {
            admin_log(HENGE_LOG_WARN, "cannot write to the ready descriptor: %s", strerror(errno));
        }
        close(ready_fd);
    }
}

void supervisor_status(const char *status_text) {
    char message[256];
    snprintf(message, sizeof(message), "STATUS=%s\n", status_text);
    send_message(message);
}

void supervisor_alive(void) {
    send_message("WATCHDOG=1\n");
}

void supervisor_stopping(void) {
    send_message("STOPPING=1\n");
}
