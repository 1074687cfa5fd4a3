/* tests/support/held.h - counts what this process holds that could keep another from starting. */
#ifndef TESTS_SUPPORT_HELD_H
#define TESTS_SUPPORT_HELD_H

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

enum { HELD_DESCRIPTORS_MAX = 200 };

static inline int held_lines(const char *path, const char *text) {
    char line[512];
    int count = 0;
    FILE *file = fopen(path, "re");
    while (file != NULL && fgets(line, sizeof(line), file) != NULL) {
        count += strstr(line, text) != NULL;
    }
    return file != NULL && fclose(file) == 0 ? count : -1;
}

/* Sockets with an address, file locks, and the descriptors and mappings of io_uring. */
static inline int held_count(void) {
    int count = held_lines("/proc/self/maps", "[io_uring]");
    for (int fd = 0; fd < HELD_DESCRIPTORS_MAX; fd++) {
        struct sockaddr_storage name;
        socklen_t bytes = sizeof(name);
        char path[64];
        if (getsockname(fd, (struct sockaddr *)&name, &bytes) == 0) {
            count += bytes > sizeof(name.ss_family);
        } else if (fcntl(fd, F_GETFD) >= 0) {
            (void)snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", fd);
            count += held_lines(path, "lock:") + held_lines(path, "SqMask:");
        }
    }
    return count;
}

#endif
