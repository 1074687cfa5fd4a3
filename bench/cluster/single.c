/* bench/cluster/single.c - one more node, in a separate process: what does embedding it cost an
 * application? See cluster.h.
 *
 * Two processes are measured in turn, both with the cluster's settings: bench_single, a minimal
 * application with a node and a reader, and henged. "Resident" includes code and shared libraries,
 * and "its own" counts only pages that no other process maps. */
#include "bench/cluster/cluster.h"
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    SETTLE_S = 35, /* after a join: memory kept for the next change has gone by then */
    GOAL_KIB = 8192,
    WORDS_MAX = FLAGS_MAX + 8
};

/* An installed program is in the same directory as this one, but a built one is not. */
static bool find(const char *installed, const char *built, char path[PATH_MAX]) {
    char self[PATH_MAX] = "";
    const ssize_t bytes = readlink("/proc/self/exe", self, sizeof(self) - 1);
    const int folder = bytes > 0 ? (int)(strrchr(self, '/') - self) : 0;
    for (int i = 0; i < 2; i++) {
        if (snprintf(path, PATH_MAX, "%.*s/%s", folder, self, i == 0 ? installed : built) <
                PATH_MAX &&
            access(path, X_OK) == 0) {
            return true;
        }
    }
    snprintf(path, PATH_MAX, "%s is not installed", installed);
    phase_skip("single", path);
    return false;
}

/* The child always exits with this process. fork would pause all nodes while it copies the page
 * tables of their gigabytes, and then make each page fault again. */
static pid_t start(const char *const *words) {
    /* NOLINTBEGIN(clang-analyzer-*fork): the child only makes system calls */
    const pid_t parent = getpid();
    const pid_t child = vfork();
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        if (getppid() == parent) {
            execv(words[0], (char *const *)words);
        }
        _exit(127);
    }
    /* NOLINTEND(clang-analyzer-*fork) */
    return child;
}

/* `own` are the program's own arguments, which precede the settings. */
static void measure(const char *path, const char *const *own, const char *resident_name,
                    const char *own_name) {
    const char *words[WORDS_MAX] = {path};
    size_t count = 1;
    while (own[count - 1] != NULL) {
        words[count] = own[count - 1];
        count++;
    }
    for (uint32_t i = 0; i < cluster.options.flags_count; i++) {
        words[count++] = cluster.options.flags[i];
    }
    const pid_t process = start(words);
    if (process < 0) {
        fail(path, strerror(errno));
        return;
    }
    cluster.up++;
    if (wait_agreed(resident_name, MEMBERS)) {
        wait_s(SETTLE_S);
        row_goal(resident_name, process_memory_kib(process, RESIDENT_EXACT), "KiB", GOAL_KIB);
        row(own_name,
            process_memory_kib(process, PRIVATE_CLEAN) + process_memory_kib(process, PRIVATE_DIRTY),
            "KiB");
    }
    kill(process, SIGTERM);
    waitpid(process, NULL, 0);
    cluster.up--;
    (void)wait_agreed("leave of the single node", MEMBERS);
}

void phase_single(void) {
    char path[PATH_MAX], address[HENGE_ADDRESS_TEXT_BYTES];
    char join[32 + HENGE_ADDRESS_TEXT_BYTES], bind[sizeof(join)], control[64];
    phase_begin("single");
    henge_address_format(&cluster.nodes[0].address, address);
    snprintf(join, sizeof(join), "--join=%s", address);
    snprintf(bind, sizeof(bind), "--bind=%s", extra_member_bind(address));
    snprintf(control, sizeof(control), "--control=/tmp/henge-bench-%d.sock", getpid());
    const char *const embedded[] = {"--name=single", bind, join, NULL};
    const char *const daemon[] = {"--preset=lan", "--name=single",     bind, join,
                                  control,        "--log-level=error", NULL};
    if (find("henge-bench-single", "bench_single", path)) {
        measure(path, embedded, "single node: resident", "single node: of it its own");
    }
    if (find("henged", "../tools/henged", path)) {
        measure(path, daemon, "single henged: resident", "single henged: of it its own");
    }
}
