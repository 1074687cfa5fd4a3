/* processes.c - starts, finds and stops the daemons of a local cluster; see cluster.h. */
#include "tools/henge/cluster/cluster.h"
#include "tools/henge/cli/command.h"
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/common/sibling.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { START_FIELD = 22, READY_FD = 3, GONE_POLL_MS = 20, KILL_TIMEOUT_MS = 10000 };

/* The state and start time of a process. False if it does not exist. */
static bool process_stat(pid_t pid, char *state_out, uint64_t *start_ticks_out) {
    char path[64];
    char text[1024];
    snprintf(path, sizeof(path), "/proc/%jd/stat", (intmax_t)pid);
    FILE *in = fopen(path, "re");
    if (in == NULL) {
        return false;
    }
    size_t bytes = fread(text, 1, sizeof(text) - 1, in);
    fclose(in);
    text[bytes] = '\0';
    /* Field 2 is the name, in parentheses, with any characters; 3 is the state, 22 the start time.
     */
    const char *at = strrchr(text, ')');
    for (int field = 3; field <= START_FIELD && at != NULL; field++) {
        at = strchr(at + 1, ' ');
        if (at != NULL && field == 3) {
            *state_out = at[1];
        }
    }
    if (at == NULL) {
        return false;
    }
    *start_ticks_out = strtoull(at + 1, NULL, 10);
    return true;
}

bool cluster_is_running(const struct cluster_daemon *daemon) {
    char state = '?';
    uint64_t start = 0;
    if (daemon->pid <= 1) {
        return false;
    }
    (void)waitpid(daemon->pid, NULL, WNOHANG); /* reaps it if this process started it */
    return process_stat(daemon->pid, &state, &start) && start == daemon->start_ticks &&
           state != 'Z' && state != 'X';
}

size_t cluster_running_count(const struct cluster *cluster) {
    size_t count = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        count += cluster_is_running(&cluster->daemons[i]);
    }
    return count;
}

void cluster_find_henged(char path_out[PATH_MAX]) {
    if (!sibling_path("henged", path_out) || access(path_out, X_OK) != 0) {
        snprintf(path_out, PATH_MAX, "henged"); /* execvp looks along PATH */
    }
}

/* Runs henged in the forked process. */
[[noreturn]] static void child_run(const char *log_path, int ready_fd, const char **arguments) {
    int null_fd = open("/dev/null", O_RDONLY);
    int log_fd = open(log_path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    if (null_fd < 0 || log_fd < 0 || dup2(null_fd, STDIN_FILENO) < 0 ||
        dup2(log_fd, STDOUT_FILENO) < 0 || dup2(log_fd, STDERR_FILENO) < 0) {
        _exit(126);
    }
    if (ready_fd == READY_FD) {
        (void)fcntl(ready_fd, F_SETFD, 0);
    } else if (dup2(ready_fd, READY_FD) < 0) {
        _exit(126);
    }
    (void)close_range(READY_FD + 1, ~0u, 0);
    (void)setsid();
    (void)unsetenv("NOTIFY_SOCKET"); /* systemd expects a notification from this program only */
    execvp(arguments[0], (char *const *)(uintptr_t)arguments); /* exec does not write to them */
    fprintf(stderr, "henge: cannot run %s: %s\n", arguments[0], strerror(errno));
    fflush(stderr);
    _exit(127);
}

static bool number_write(const struct cluster *cluster, const struct cluster_daemon *daemon,
                         const char *suffix, const char *text) {
    char path[CLUSTER_FILE_BYTES];
    FILE *out = fopen(cluster_file(cluster, daemon->name, suffix, path), "we");
    if (out == NULL) {
        return false;
    }
    fputs(text, out);
    return fclose(out) == 0;
}

static bool pid_write(const struct cluster *cluster, const struct cluster_daemon *daemon) {
    char pid[64];
    char process[64];
    snprintf(pid, sizeof(pid), "%jd\n", (intmax_t)daemon->pid);
    snprintf(process, sizeof(process), "%jd %" PRIu64 "\n", (intmax_t)daemon->pid,
             daemon->start_ticks);
    return number_write(cluster, daemon, "pid", pid) &&
           number_write(cluster, daemon, "process", process);
}

static bool fork_daemon(struct cluster *cluster, struct cluster_daemon *daemon,
                        const char **arguments, struct reason *reason) {
    char log_path[CLUSTER_FILE_BYTES];
    int ready[2];
    char state;
    cluster_file(cluster, daemon->name, "log", log_path);
    if (pipe2(ready, O_CLOEXEC) != 0) {
        return reason_set(reason, "pipe: %s", strerror(errno));
    }
    fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        child_run(log_path, ready[1], arguments);
    }
    close(ready[1]);
    if (pid < 0) {
        reason_set(reason, "fork: %s", strerror(errno));
        close(ready[0]);
        return false;
    }
    daemon->pid = pid;
    daemon->ready_fd = ready[0];
    if (!process_stat(pid, &state, &daemon->start_ticks) || !pid_write(cluster, daemon)) {
        reason_set(reason, "cannot record the pid of %s%s", daemon->name,
                   access("/proc/self/stat", F_OK) == 0
                       ? ""
                       : ": `henge cluster` needs /proc to find its daemons; mount it");
        (void)kill(pid, SIGKILL);
        return false;
    }
    return true;
}

bool cluster_spawn(struct cluster *cluster, struct cluster_daemon *daemon, const char *join,
                   struct reason *reason) {
    char control[CLUSTER_FILE_BYTES];
    char data[CLUSTER_FILE_BYTES];
    char key[CLUSTER_FILE_BYTES];
    cluster_file(cluster, daemon->name, "sock", control);
    cluster_file(cluster, daemon->name, "data", data);
    snprintf(key, sizeof(key), "%s/key", cluster->dir);
    (void)mkdir(data, 0700); /* henged reports a directory that it cannot use */
    const char *const own[][2] = {
        {"--name", daemon->name}, {"--bind", "127.0.0.1:0"}, {"--control", control},
        {"--key-file", key},      {"--data-dir", data},      {"--ready-fd", "3"},
        {"--log-level", "info"},  {"--zone", daemon->zone},  {"--join", join}};
    enum { OWN = sizeof(own) / sizeof(own[0]) };
    const size_t extra = json_array_size(cluster->flags);
    const char **arguments = calloc(1 + 2 * OWN + extra + 1, sizeof(*arguments));
    size_t used = 0;
    if (arguments == NULL) {
        return reason_set(reason, "out of memory");
    }
    arguments[used++] = cluster->henged;
    for (size_t i = 0; i < OWN; i++) {
        if (own[i][1][0] != '\0') { /* empty without a zone or a seed */
            arguments[used++] = own[i][0];
            arguments[used++] = own[i][1];
        }
    }
    for (size_t i = 0; i < extra; i++) {
        arguments[used++] = json_string_value(json_array_get(cluster->flags, i));
    }
    daemon->pid = 0; /* another process may have the old pid by now */
    bool is_started = fork_daemon(cluster, daemon, arguments, reason);
    free(arguments);
    return is_started;
}

/* Reads from a readiness pipe that is readable. False if the daemon ended without "ready". */
static bool ready_read(struct cluster_daemon *daemon) {
    char word[16];
    ssize_t bytes = read(daemon->ready_fd, word, sizeof(word));
    if (bytes < 0 && errno == EINTR) {
        return true;
    }
    close(daemon->ready_fd);
    daemon->ready_fd = -1;
    return bytes >= 5 && memcmp(word, "ready", 5) == 0;
}

bool cluster_wait_ready(struct cluster *cluster, uint64_t deadline_ms, struct reason *reason) {
    static struct pollfd fds[CLUSTER_DAEMONS_MAX];
    while (!cluster_is_interrupted) {
        size_t waiting = 0;
        for (size_t i = 0; i < cluster->count; i++) {
            fds[i] = (struct pollfd){.fd = cluster->daemons[i].ready_fd, .events = POLLIN};
            waiting += fds[i].fd >= 0;
        }
        uint64_t now_ms = clock_ms();
        if (waiting == 0) {
            return true;
        }
        if (now_ms >= deadline_ms) {
            return reason_set(reason, "%zu daemons did not start in time", waiting);
        }
        if (poll(fds, (nfds_t)cluster->count, (int)(deadline_ms - now_ms)) <= 0) {
            continue;
        }
        for (size_t i = 0; i < cluster->count; i++) {
            if (fds[i].revents != 0 && !ready_read(&cluster->daemons[i])) {
                cluster_log_tail(cluster, &cluster->daemons[i], stderr);
                return reason_set(reason, "%s did not start", cluster->daemons[i].name);
            }
        }
    }
    return reason_set(reason, "interrupted");
}

bool cluster_wait_gone(const struct cluster_daemon *daemon, uint64_t deadline_ms) {
    while (cluster_is_running(daemon)) {
        if (clock_ms() >= deadline_ms) {
            return false;
        }
        sleep_ms(GONE_POLL_MS);
    }
    return true;
}

void cluster_stop_all(struct cluster *cluster, unsigned timeout_ms) {
    const struct {
        int signal;
        unsigned timeout_ms;
    } turns[] = {{SIGTERM, timeout_ms}, {SIGKILL, KILL_TIMEOUT_MS}};
    for (size_t turn = 0; turn < sizeof(turns) / sizeof(turns[0]); turn++) {
        for (size_t i = 0; i < cluster->count; i++) {
            if (cluster_is_running(&cluster->daemons[i])) {
                (void)kill(cluster->daemons[i].pid, turns[turn].signal);
                /* A stopped process gets SIGTERM only when it runs again. */
                (void)kill(cluster->daemons[i].pid, SIGCONT);
            }
        }
        const uint64_t deadline_ms = clock_ms() + turns[turn].timeout_ms;
        for (size_t i = 0; i < cluster->count; i++) {
            (void)cluster_wait_gone(&cluster->daemons[i], deadline_ms);
        }
    }
}

volatile sig_atomic_t cluster_is_interrupted = 0;

static void signal_note(int signal) {
    (void)signal;
    cluster_is_interrupted = 1;
}

void cluster_signals_catch(void) {
    struct sigaction action = {.sa_handler = signal_note}; /* no SA_RESTART: interrupts waits */
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
}
