/* handler_process.c - see handler_process.h. */
#include "tools/admin/events/handler_process.h"
#include "tools/common/clock.h"
#include "tools/admin/settings/handler_options.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    POLL_MAX_MS = 32,    /* between two checks of whether the process has exited */
    TERMINATE_MS = 1000, /* from SIGTERM to SIGKILL */
    ARGUMENTS_MAX = HANDLER_COMMAND_BYTES / 2,
    ERROR_FD = 3,
    CHILD_FDS = 4
};

struct child {
    pid_t pid;
    int output_fd; /* -1 after the end of its output */
    struct handler_result *result;
};

/* Runs in the forked child, so it is limited to async-signal-safe calls. `fds` become descriptors 0
 * to 3; the last one receives the errno if the command cannot be started. */
static _Noreturn void child_exec(char *const *arguments, char *const *environment,
                                 int fds[CHILD_FDS], pid_t parent) {
    sigset_t none;
    sigemptyset(&none);
    for (int number = 1; number < NSIG; number++) {
        (void)signal(number, SIG_DFL);
    }
    /* The signal is sent when the forking thread exits, and that thread waits for the handler.
     * getppid detects a daemon that died before the signal was armed. */
    bool is_ready = prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent && setsid() >= 0;
    /* If henged was started without standard streams, a source may also be a destination. */
    for (int i = 0; is_ready && i < CHILD_FDS; i++) {
        const int moved = fds[i] < CHILD_FDS ? fcntl(fds[i], F_DUPFD, CHILD_FDS) : fds[i];
        is_ready = moved >= 0;
        fds[i] = is_ready ? moved : fds[i];
    }
    for (int i = 0; is_ready && i < CHILD_FDS; i++) {
        is_ready = dup3(fds[i], i, i == ERROR_FD ? O_CLOEXEC : 0) == i;
    }
    if (is_ready) {
        fds[ERROR_FD] = ERROR_FD;
        closefrom(CHILD_FDS);
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
        execve(arguments[0], arguments, environment);
    }
    const int error = errno;
    (void)!write(fds[ERROR_FD], &error, sizeof(error));
    _exit(127);
}

/* Uses fork, because posix_spawn cannot set a parent-death signal. Returns an errno. */
static int spawn(const struct handler_process *process, int input_fd, int output_fd,
                 pid_t *pid_out) {
    char words[HANDLER_COMMAND_BYTES];
    char *arguments[ARGUMENTS_MAX + 1] = {words};
    size_t count = 0;
    snprintf(words, sizeof(words), "%s", process->command);
    for (char *rest = words, *word; (word = strsep(&rest, " \t")) != NULL;) {
        if (word[0] != '\0') {
            arguments[count++] = word;
        }
    }
    int errors[2];
    if (pipe2(errors, O_CLOEXEC) != 0) {
        return errno;
    }
    const pid_t parent = getpid();
    *pid_out = fork();
    if (*pid_out == 0) {
        int fds[CHILD_FDS] = {input_fd, output_fd, output_fd, errors[1]};
        child_exec(arguments, process->environment, fds, parent);
    }
    int error = *pid_out < 0 ? errno : 0;
    close(errors[1]);
    if (error == 0 && TEMP_FAILURE_RETRY(read(errors[0], &error, sizeof(error))) > 0) {
        (void)waitpid(*pid_out, NULL, 0);
    }
    close(errors[0]);
    return error;
}

/* The input is written before the process starts, so a handler need not read it. Returns an
 * errno. */
static int child_start(const struct handler_process *process, struct child *child) {
    int input[2];
    int output[2];
    const size_t bytes = strlen(process->input);
    if (pipe2(input, O_CLOEXEC | O_NONBLOCK) != 0) {
        return errno;
    }
    int error = write(input[1], process->input, bytes) == (ssize_t)bytes ? 0 : EMSGSIZE;
    close(input[1]);
    if (error == 0 && pipe2(output, O_CLOEXEC) != 0) {
        error = errno;
    } else if (error == 0) {
        error = spawn(process, input[0], output[1], &child->pid);
        child->output_fd = output[0];
        close(output[1]);
    }
    close(input[0]);
    return error;
}

/* Waits up to `wait_ms` for output and keeps its end. Returns whether there was any. */
static bool output_read(struct child *child, int wait_ms) {
    char chunk[4096];
    char *kept = child->result->output;
    struct pollfd output = {.fd = child->output_fd, .events = POLLIN};
    if (poll(&output, 1, wait_ms) <= 0) {
        return false;
    }
    size_t used = strnlen(kept, HANDLER_OUTPUT_BYTES - 1);
    memcpy(chunk, kept, used);
    const ssize_t got = read(child->output_fd, chunk + used, sizeof(chunk) - used);
    if (got <= 0) {
        close(child->output_fd);
        child->output_fd = -1;
        return false;
    }
    used += (size_t)got;
    const size_t bytes = used < HANDLER_OUTPUT_BYTES ? used : HANDLER_OUTPUT_BYTES - 1;
    memcpy(kept, chunk + used - bytes, bytes);
    kept[bytes] = '\0';
    return true;
}

/* Does not reap the process: as a zombie it keeps the ID of its process group from being reused. */
static bool has_exited(const struct child *child) {
    siginfo_t info = {0};
    if (waitid(P_PID, (id_t)child->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
        info.si_pid == 0) {
        return false;
    }
    child->result->outcome = info.si_code == CLD_EXITED ? HANDLER_EXITED : HANDLER_SIGNALED;
    child->result->code = info.si_status;
    return true;
}

/* Returns false if the process is still running at `until_ms`, or `grace_ms` after cancellation. */
static bool exit_await(struct child *child, uint64_t until_ms, const _Atomic uint64_t *cancel_ms,
                       uint64_t grace_ms) {
    for (int wait_ms = 1; !has_exited(child); wait_ms += wait_ms < POLL_MAX_MS) {
        const uint64_t now_ms = clock_ms();
        const uint64_t canceled_ms = *cancel_ms;
        if (now_ms >= until_ms || (now_ms >= canceled_ms && now_ms - canceled_ms >= grace_ms)) {
            return false;
        }
        (void)output_read(child, wait_ms);
    }
    return true;
}

/* Reaps the whole group, because as process 1 of a container henged inherits its orphans. A process
 * that cannot be killed delays later handlers, but not the daemon's shutdown. */
static void group_reap(pid_t group, const _Atomic uint64_t *cancel_ms) {
    const uint64_t patience_ms = clock_ms() + TERMINATE_MS;
    (void)kill(-group, SIGKILL);
    for (pid_t reaped; (reaped = waitpid(-group, NULL, WNOHANG)) >= 0;) {
        const uint64_t now_ms = clock_ms();
        if (now_ms >= patience_ms && now_ms >= *cancel_ms) {
            return;
        }
        if (reaped == 0) {
            sleep_ms(now_ms < patience_ms ? 1 : POLL_MAX_MS);
        }
    }
}

void handler_process_run(const struct handler_process *process, struct handler_result *result_out) {
    enum { FINAL_READS_MAX = 32 }; /* more than a full pipe */
    struct child child = {.output_fd = -1, .result = result_out};
    *result_out = (struct handler_result){.outcome = HANDLER_NOT_STARTED};
    result_out->code = child_start(process, &child);
    if (child.pid > 0 && result_out->code == 0) {
        const uint64_t until_ms = clock_ms() + process->timeout_ms;
        if (!exit_await(&child, until_ms, process->cancel_ms, 0)) {
            const bool is_late = clock_ms() >= until_ms;
            (void)kill(-child.pid, SIGTERM);
            (void)exit_await(&child, clock_ms() + TERMINATE_MS, process->cancel_ms, TERMINATE_MS);
            result_out->outcome = is_late                    ? HANDLER_TIMED_OUT
                                  : *process->cancel_ms == 0 ? HANDLER_ABORTED
                                                             : HANDLER_CANCELED;
        }
        group_reap(child.pid, process->cancel_ms);
        for (int i = 0; i < FINAL_READS_MAX && output_read(&child, 0); i++) {
        }
    }
    if (child.output_fd >= 0) {
        close(child.output_fd);
    }
}
