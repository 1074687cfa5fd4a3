/* bench/cluster/engine/keeper.h - runs a shell command, and controls every process that it starts.
 *
 *     benchmark ---- socket ----> keeper ----> sh -c COMMAND ----> ...
 *
 * The keeper is this program under another name, in a separate session. As a subreaper, it remains
 * the ancestor of all that the command starts, even of a daemon. It kills them when the socket is
 * closed, which the kernel does however the benchmark exits. Main thread only. */
#ifndef BENCH_CLUSTER_ENGINE_KEEPER_H
#define BENCH_CLUSTER_ENGINE_KEEPER_H

#include <sys/types.h>

struct keeper {
    pid_t pid; /* 0: not running */
    int socket;
    int exit_code; /* of the latest command's shell, or of the first orphan that failed */
    double cpu_s;  /* of all commands that have ended, and their descendants */
};

struct keeper_command {
    const char *text;
    char *const *environment;
    int input;       /* a descriptor, or -1 for /dev/null */
    const char *log; /* the file to which all output is appended */
};

/* Returns 0, or an errno. */
int keeper_start(struct keeper *keeper, const struct keeper_command *command);
/* Sends a signal to all of the command's processes, without waiting. */
void keeper_signal(const struct keeper *keeper, int number);
/* Returns true, once, when the command has failed or the last of its processes has exited. */
bool keeper_has_ended(struct keeper *keeper);
/* Kills all of the command's processes, and waits until they are gone. */
void keeper_kill(struct keeper *keeper);

/* Call this first in main. If this process is a keeper, it does not return. */
void keeper_main(int count, char **arguments);

#endif
