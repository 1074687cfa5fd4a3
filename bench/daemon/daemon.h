/* bench/daemon/daemon.h - the two daemons that bench/daemon/daemon.c measures, each in a cluster of
 * its own. */
#ifndef BENCH_DAEMON_DAEMON_H
#define BENCH_DAEMON_DAEMON_H

#include <stddef.h>
#include <sys/types.h>

struct subject {
    const char *name;
    bool has_goals;
    /* Makes the other members and waits until they see each other; `members` counts the measured
     * daemon, too. False, with the reason on standard error: it cannot be measured here. */
    bool (*open)(size_t members);
    void (*close)(void);
    /* Starts the daemon, always with the same name and address. */
    pid_t (*start)(void);
    /* How many members it sees alive, itself included. 0: it does not answer yet. */
    size_t (*ask)(void);
};

extern const struct subject subject_henged, subject_serf;

/* Starts a program that ends with this one and whose output goes nowhere. -1: it did not start. */
pid_t program_start(const char *const *words);
void program_stop(pid_t pid); /* kills it, and waits for its end */

/* "127.A.B.HOST", where A and B differ between runs of this program. */
enum { ADDRESS_BYTES = 24 };
const char *own_address(char text_out[ADDRESS_BYTES], size_t host);

#endif
