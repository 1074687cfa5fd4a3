/* tests/nemesis/hangs.c - preloaded into kv, to make its disk or its main thread hang.
 *
 * The member has a fault for as long as /run/NAME.FAULT exists. */
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))
enum { RETRY_US = 20000, SLOW_SYNC_S = 1 };

static bool has(const char *fault) {
    char path[128];
    (void)snprintf(path, sizeof(path), "/run/%s.%s", getenv("HENGE_NAME"), fault);
    return access(path, F_OK) == 0;
}

static void await_disk(void) {
    while (has("disk_hangs")) {
        usleep(RETRY_US);
    }
    if (has("disk_slow")) {
        sleep(SLOW_SYNC_S);
    }
}

EXPORTED ssize_t pwrite(int fd, const void *bytes, size_t size, off_t offset) {
    if ((fcntl(fd, F_GETFL) & O_DSYNC) != 0) {
        await_disk();
    }
    return syscall(SYS_pwrite64, fd, bytes, size, offset);
}

EXPORTED int fsync(int fd) {
    await_disk();
    return (int)syscall(SYS_fsync, fd);
}

EXPORTED int fdatasync(int fd) {
    await_disk();
    return (int)syscall(SYS_fdatasync, fd);
}

EXPORTED int epoll_wait(int fd, struct epoll_event *events, int count, int timeout_ms) {
    while (gettid() == getpid() && has("application_hangs")) {
        usleep(RETRY_US);
    }
    return epoll_pwait(fd, events, count, timeout_ms, NULL);
}
