/* bench/cluster/busy.c - processes that compete with the nodes for CPU time; see cluster.h. */
#include "bench/cluster/cluster.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static int gate[2]; /* the children wait until they can read a byte */

/* Exits with its parent. */
static void spin(pid_t parent) {
    char byte = 0;
    close(gate[1]);
    if (read(gate[0], &byte, 1) == 1) {
        while (getppid() == parent) {
        }
    }
    _exit(0);
}

bool busy_prepare(void) {
    const pid_t parent = getpid();
    bool is_good = cluster.options.busy == 0 || pipe2(gate, O_CLOEXEC) == 0;
    for (uint32_t i = 0; is_good && i < cluster.options.busy; i++) {
        const pid_t child = fork();
        if (child == 0) {
            spin(parent);
        }
        is_good = child > 0;
    }
    return is_good || complain("--busy", cluster.options.busy, strerror(errno));
}

bool busy_begin(void) {
    static const char bytes[BUSY_MAX] = {0};
    const uint32_t busy = cluster.options.busy;
    return busy == 0 || write(gate[1], bytes, busy) == (ssize_t)busy ||
           complain("--busy", busy, strerror(errno));
}
