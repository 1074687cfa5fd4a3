/* Preloaded into store_driver. After its second send, which completes a TLS 1.3 handshake, the
 * client waits until the server has reset the connection. */
#include <poll.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PATIENCE_MS = 30000 };

__attribute__((visibility("default"))) ssize_t send(int fd, const void *bytes, size_t size,
                                                    int flags);

ssize_t send(int fd, const void *bytes, size_t size, int flags) {
    static thread_local unsigned sends;
    const ssize_t sent = syscall(SYS_sendto, fd, bytes, size, flags, NULL, 0);
    if (sent > 0 && ++sends % 2 == 0) {
        (void)poll(&(struct pollfd){.fd = fd}, 1, PATIENCE_MS);
    }
    return sent;
}
