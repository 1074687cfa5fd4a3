/* bench/cluster/engine/keeper.c - see keeper.h. Each byte on the socket is a signal's number. */
#include "bench/cluster/engine/keeper.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SOCKET_FILENO = 3, STAT_BYTES = 256, EXIT_CANNOT_RUN = 127, EXIT_SIGNAL = 128 };

static char keeper_name[] = "henge-keeper";

static int exit_code_of(int status) {
    return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL + WTERMSIG(status);
}

/* In the keeper. */

struct process {
    long pid, parent;
};

/* `directory` is that of a process in /proc. Returns zeros if the process is gone. */
static struct process process_read(int directory) {
    char text[STAT_BYTES] = "";
    const int file = openat(directory, "stat", O_RDONLY | O_CLOEXEC);
    if (file >= 0) {
        (void)!read(file, text, sizeof(text) - 1);
        close(file);
    }
    const char *name_end = strrchr(text, ')'); /* "PID (NAME) STATE PARENT ..." */
    if (name_end == NULL) {
        return (struct process){0, 0};
    }
    return (struct process){strtol(text, NULL, 10), strtol(name_end + strlen(") S"), NULL, 10)};
}

/* Signals each process before its children, so that it cannot react or start more of them. Using
 * its directory as a pidfd rules out a reused pid. Returns the number of children signaled.
 * NOLINTNEXTLINE(misc-no-recursion): as deep as the tree of processes */
static unsigned signal_descendants(long parent, int number) {
    DIR *all = opendir("/proc");
    unsigned count = 0;
    if (all == NULL) {
        return 0;
    }
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): the keeper has one thread */
    for (const struct dirent *entry; (entry = readdir(all)) != NULL;) {
        const bool is_process = entry->d_name[0] >= '1' && entry->d_name[0] <= '9';
        const int directory =
            is_process ? openat(dirfd(all), entry->d_name, O_RDONLY | O_CLOEXEC) : -1;
        if (directory < 0) {
            continue;
        }
        const struct process process = process_read(directory);
        if (process.parent == parent) {
            count += syscall(SYS_pidfd_send_signal, directory, number, NULL, 0) == 0;
            (void)signal_descendants(process.pid, number);
        }
        close(directory);
    }
    closedir(all);
    return count;
}

static pid_t shell_start(const char *text) {
    const pid_t child = fork();
    if (child == 0) {
        sigset_t none;
        sigemptyset(&none);
        pthread_sigmask(SIG_SETMASK, &none, NULL);
        close(SOCKET_FILENO);
        setpgid(0, 0); /* so that a script's `kill 0` spares the keeper */
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        execl("/bin/sh", "sh", "-c", text, (char *)NULL);
        perror("cannot run /bin/sh");
        _exit(EXIT_CANNOT_RUN);
    }
    return child;
}

/* Returns false once the command is over. A shell that succeeds may leave processes in the
 * background. The keeper inherits them, and the first failure among them is the command's. */
static bool reap(int *code_out) {
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        *code_out = *code_out == 0 ? exit_code_of(status) : *code_out;
    }
    return pid == 0 && *code_out == 0;
}

/* Returns the exit code, when the command is over or has to be killed. */
static int supervise(long self, int signals) {
    struct pollfd sources[] = {{SOCKET_FILENO, POLLIN, 0}, {signals, POLLIN, 0}};
    struct signalfd_siginfo received;
    uint8_t number;
    int code = 0;
    while (reap(&code)) {
        if (poll(sources, 2, -1) < 0) {
            continue;
        }
        if (sources[0].revents != 0) {
            if (read(SOCKET_FILENO, &number, 1) != 1) {
                return EXIT_SIGNAL + SIGKILL;
            }
            (void)signal_descendants(self, number);
        } else if (read(signals, &received, sizeof(received)) > 0 &&
                   received.ssi_signo != SIGCHLD) {
            return EXIT_SIGNAL + (int)received.ssi_signo;
        }
    }
    return code;
}

void keeper_main(int count, char **arguments) {
    if (count != 2 || strcmp(arguments[0], keeper_name) != 0) {
        return;
    }
    static const int numbers[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT};
    sigset_t handled;
    sigemptyset(&handled);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        sigaddset(&handled, numbers[i]);
    }
    pthread_sigmask(SIG_BLOCK, &handled, NULL);
    prctl(PR_SET_NAME, keeper_name);
    const long self = process_read(open("/proc/self", O_RDONLY | O_CLOEXEC)).pid;
    const int signals = signalfd(-1, &handled, SFD_CLOEXEC);
    const bool is_ready = self > 0 && signals >= 0 && prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
    const pid_t shell = is_ready ? shell_start(arguments[1]) : -1;
    if (shell < 0) {
        perror("cannot start the command");
        _exit(EXIT_CANNOT_RUN);
    }
    const int code = supervise(self, signals);
    /* Orphans become the keeper's children, so this ends only when no descendant is left. */
    while (signal_descendants(self, SIGKILL) > 0) {
        (void)waitpid(-1, NULL, 0);
    }
    _exit(code);
}

/* In the benchmark. */

static int spawn(pid_t *pid_out, const struct keeper_command *command, int socket) {
    char *const arguments[] = {keeper_name, (char *)(uintptr_t)command->text, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t all;
    posix_spawn_file_actions_init(&files);
    if (command->input >= 0) {
        posix_spawn_file_actions_adddup2(&files, command->input, STDIN_FILENO);
    } else {
        posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    }
    posix_spawn_file_actions_adddup2(&files, socket, SOCKET_FILENO);
    posix_spawn_file_actions_addclosefrom_np(&files, SOCKET_FILENO + 1);
    posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, command->log,
                                     O_WRONLY | O_CREAT | O_APPEND, 0600);
    posix_spawn_file_actions_adddup2(&files, STDOUT_FILENO, STDERR_FILENO);
    sigfillset(&all);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF);
    const int error = posix_spawn(pid_out, "/proc/self/exe", &files, &attributes, arguments,
                                  command->environment);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return error;
}

int keeper_start(struct keeper *keeper, const struct keeper_command *command) {
    int ends[2];
    pid_t pid;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        return errno;
    }
    const int error = spawn(&pid, command, ends[1]);
    close(ends[1]);
    if (error != 0) {
        close(ends[0]);
        return error;
    }
    keeper->pid = pid;
    keeper->socket = ends[0];
    return 0;
}

void keeper_signal(const struct keeper *keeper, int number) {
    const uint8_t byte = (uint8_t)number;
    (void)send(keeper->socket, &byte, 1, MSG_NOSIGNAL);
}

static bool collect(struct keeper *keeper, int options) {
    struct rusage usage = {0};
    int status = 0;
    if (TEMP_FAILURE_RETRY(wait4(keeper->pid, &status, options, &usage)) == 0) {
        return false;
    }
    close(keeper->socket);
    keeper->pid = 0;
    keeper->exit_code = exit_code_of(status);
    keeper->cpu_s += (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                     (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
    return true;
}

bool keeper_has_ended(struct keeper *keeper) {
    return keeper->pid != 0 && collect(keeper, WNOHANG);
}

void keeper_kill(struct keeper *keeper) {
    if (keeper->pid != 0) {
        (void)shutdown(keeper->socket, SHUT_WR);
        (void)collect(keeper, 0);
    }
}
