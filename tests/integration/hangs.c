/* tests/integration/hangs.c - preloaded into kv, to make its disk or its main thread hang.
 *
 * The member has a fault for as long as /run/NAME.FAULT exists. If the file of disk_slow
 * contains a number, a sync takes that many milliseconds instead of a second. Every sync also takes
 * $SYNC_DELAY_MS, for tests that cannot write to /run. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))
enum { RETRY_US = 20000, SLOW_SYNC_MS = 1000, PATH_BYTES = 128 };

static const char *path_of(const char *fault, char path[PATH_BYTES]) {
    (void)snprintf(path, PATH_BYTES, "/run/%s.%s", getenv("HENGE_NAME"), fault);
    return path;
}

static bool has(const char *fault) {
    char path[PATH_BYTES];
    return access(path_of(fault, path), F_OK) == 0;
}

static void await_disk(void) {
    while (has("disk_hangs")) {
        usleep(RETRY_US);
    }
    const char *delay = getenv("SYNC_DELAY_MS");
    if (delay != NULL) {
        usleep((useconds_t)strtol(delay, NULL, 10) * 1000);
    }
    char path[PATH_BYTES], text[16] = "";
    const int fd = open(path_of("disk_slow", path), O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        const long ms =
            read(fd, text, sizeof(text) - 1) > 0 ? strtol(text, NULL, 10) : SLOW_SYNC_MS;
        close(fd);
        usleep((useconds_t)ms * 1000);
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
