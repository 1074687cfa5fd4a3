/* bench/cluster/loss.c - drops a share of all IP packets, both UDP and TCP; see cluster.h.
 *
 * The process enters a private network namespace, so its loopback device and firewall rules affect
 * no other process, and disappear when it exits. */
#include "bench/cluster/cluster.h"
#include <errno.h>
#include <net/if.h>
#include <sched.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static bool refused(const char *what) {
    fprintf(stderr,
            "henge bench cluster: --loss: %s: %s (this option needs nft and permission to create "
            "a network namespace)\n",
            what, strerror(errno));
    return false;
}

bool loss_prepare(void) {
    struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP | IFF_RUNNING};
    if (cluster.options.loss_percent <= 0) {
        return true;
    }
    if (unshare(CLONE_NEWNET) != 0) {
        return refused("unshare");
    }
    int descriptor = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is_up = descriptor >= 0 && ioctl(descriptor, SIOCSIFFLAGS, &request) == 0;
    if (descriptor >= 0) {
        close(descriptor);
    }
    return is_up || refused("lo");
}

/* Only incoming packets are dropped, so that each is sampled once. */
bool loss_begin(void) {
    char rules[256];
    char program[] = "nft";
    char *const words[] = {program, rules, NULL};
    pid_t nft;
    int result = -1;
    if (cluster.options.loss_percent <= 0) {
        return true;
    }
    snprintf(rules, sizeof(rules),
             "add table inet henge_bench; "
             "add chain inet henge_bench in { type filter hook input priority 0; }; "
             "add rule inet henge_bench in numgen random mod 1000 < %u drop",
             (unsigned)(cluster.options.loss_percent * 10));
    errno = posix_spawnp(&nft, program, NULL, NULL, words, environ);
    if (errno != 0) {
        return refused(program);
    }
    return (waitpid(nft, &result, 0) == nft && result == 0) || refused(program);
}
