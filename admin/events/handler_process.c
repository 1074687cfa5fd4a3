/* handler_process.c - see handler_process.h.
 *
 *     application --> supervisor --> handler
 *
 * An application that ignores SIGCHLD or reaps its own children would discard the handler's exit
 * status, so the handler's parent is a supervisor process, which returns the result in memory.
 * Neither is forked: that would copy the application's page tables and write-protect its memory. */
#include "admin/events/handler_process.h"
#include "admin/common/clock.h"
#include "admin/settings/handler_options.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    POLL_MAX_MS = 32,    /* between two checks of whether the process has exited */
    TERMINATE_MS = 1000, /* from SIGTERM to SIGKILL */
    ARGUMENTS_MAX = HANDLER_COMMAND_BYTES / 2,
    OUTPUT_FD = 3,
    HANDLER_STACK_BYTES = 32 * 1024,
    SUPERVISOR_STACK_BYTES = 96 * 1024 /* includes the handler's */
};

/* Shared by the calling thread, the supervisor and, until it executes the command, the handler. */
struct run {
    const struct handler_process *process;
    char *arguments[ARGUMENTS_MAX + 1];
    pid_t application, supervisor, handler;
    bool adopts_orphans;
    int exec_error;
    struct handler_result result;
};

/* glibc's clone under its other name. ThreadSanitizer would take `clone` for a fork. */
int libc_clone(int (*function)(void *), void *stack, int flags, void *argument,
               ...) __asm__("__clone");

/* Runs `function` in a new process that shares this one's memory, as posix_spawn does. The caller
 * is suspended until that process exits or executes a program, so the process may use the caller's
 * stack and thread-local storage. */
static pid_t run_in_process(int (*function)(void *), struct run *run, char *stack_end) {
    return libc_clone(function, stack_end, CLONE_VM | CLONE_VFORK | SIGCHLD, run);
}

/* getppid detects a parent that died before the signal was armed. */
static bool die_with(pid_t parent) {
    return prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent;
}

/* --- The handler --- */

/* It is not instrumented, because it would leave a sanitizer with a frame that never returns. */
__attribute__((no_sanitize("address", "thread"))) static int handler_main(void *context) {
    struct run *run = context;
    sigset_t none;
    sigemptyset(&none);
    if (die_with(run->supervisor) && setsid() >= 0 && sigprocmask(SIG_SETMASK, &none, NULL) == 0) {
        execve(run->arguments[0], run->arguments, run->process->environment);
    }
    run->exec_error = errno;
    return EXIT_FAILURE;
}

/* --- The supervisor ---
 *
 * Its descriptors and signal dispositions are private, but a sanitizer's record of them is in the
 * shared memory. So it changes them with raw system calls. */

static void signals_reset(void) {
    static const uint64_t default_action[8]; /* at least as large as the kernel's struct */
    for (int number = 1; number < NSIG; number++) {
        (void)syscall(SYS_rt_sigaction, number, default_action, NULL, NSIG / 8);
    }
}

/* Replaces the application's descriptors with the handler's standard streams and OUTPUT_FD. The
 * input is written in advance, so a handler need not read it. Sets errno on failure. */
static bool streams_open(const char *input) {
    int ends[2]; /* the lowest free descriptors: first 0 and 1, and then 1 and 2 */
    const size_t bytes = strlen(input);
    closefrom(0);
    errno = EMSGSIZE;
    return syscall(SYS_pipe2, ends, O_NONBLOCK) == 0 &&
           syscall(SYS_write, ends[1], input, bytes) == (long)bytes &&
           syscall(SYS_close, ends[1]) == 0 && syscall(SYS_pipe2, ends, 0) == 0 &&
           syscall(SYS_dup3, ends[0], OUTPUT_FD, O_CLOEXEC) == OUTPUT_FD &&
           syscall(SYS_dup3, ends[1], STDOUT_FILENO, 0) == STDOUT_FILENO;
}

/* Waits up to `wait_ms` for output and keeps its end. Returns whether there was any. */
static bool output_read(struct run *run, int wait_ms) {
    char chunk[4096];
    char *kept = run->result.output;
    struct pollfd output = {.fd = OUTPUT_FD, .events = POLLIN};
    if (poll(&output, 1, wait_ms) <= 0) {
        return false;
    }
    size_t used = strnlen(kept, HANDLER_OUTPUT_BYTES - 1);
    memcpy(chunk, kept, used);
    const ssize_t got = syscall(SYS_read, OUTPUT_FD, chunk + used, sizeof(chunk) - used);
    if (got <= 0) {
        return false;
    }
    used += (size_t)got;
    const size_t bytes = used < HANDLER_OUTPUT_BYTES ? used : HANDLER_OUTPUT_BYTES - 1;
    memcpy(kept, chunk + used - bytes, bytes);
    kept[bytes] = '\0';
    return true;
}

/* Does not reap the process: as a zombie it keeps the ID of its process group from being reused. */
static bool has_exited(struct run *run) {
    siginfo_t info = {0};
    if (waitid(P_PID, (id_t)run->handler, &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
        info.si_pid == 0) {
        return false;
    }
    run->result.outcome = info.si_code == CLD_EXITED ? HANDLER_EXITED : HANDLER_SIGNALED;
    run->result.code = info.si_status;
    return true;
}

/* Returns false if the process is still running at `until_ms`, or `grace_ms` after cancellation. */
static bool exit_await(struct run *run, uint64_t until_ms, const _Atomic uint64_t *cancel_ms,
                       uint64_t grace_ms) {
    for (int wait_ms = 1; !has_exited(run); wait_ms += wait_ms < POLL_MAX_MS) {
        const uint64_t now_ms = clock_ms();
        const uint64_t canceled_ms = *cancel_ms;
        if (now_ms >= until_ms || (now_ms >= canceled_ms && now_ms - canceled_ms >= grace_ms)) {
            return false;
        }
        (void)output_read(run, wait_ms);
    }
    return true;
}

/* Reaps the whole group, because the supervisor may inherit its orphans. A process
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

static void supervise(struct run *run) {
    enum { FINAL_READS_MAX = 32 }; /* more than a full pipe */
    const struct handler_process *process = run->process;
    const uint64_t until_ms = clock_ms() + process->timeout_ms;
    if (!exit_await(run, until_ms, process->cancel_ms, 0)) {
        const bool is_late = clock_ms() >= until_ms;
        (void)kill(-run->handler, SIGTERM);
        (void)exit_await(run, clock_ms() + TERMINATE_MS, process->cancel_ms, TERMINATE_MS);
        run->result.outcome = is_late                    ? HANDLER_TIMED_OUT
                              : *process->cancel_ms == 0 ? HANDLER_ABORTED
                                                         : HANDLER_CANCELED;
    }
    group_reap(run->handler, process->cancel_ms);
    for (int i = 0; i < FINAL_READS_MAX && output_read(run, 0); i++) {
    }
}

static struct handler_result not_started(int error) {
    return (struct handler_result){.outcome = HANDLER_NOT_STARTED, .code = error};
}

static int supervisor_main(void *context) {
    struct run *run = context;
    alignas(16) char stack[HANDLER_STACK_BYTES];
    run->supervisor = getpid();
    signals_reset();
    (void)prctl(PR_SET_CHILD_SUBREAPER, (unsigned long)run->adopts_orphans, 0UL, 0UL, 0UL);
    if (!die_with(run->application) || !streams_open(run->process->input) ||
        (run->handler = run_in_process(handler_main, run, stack + sizeof(stack))) < 0) {
        run->result = not_started(errno);
        return EXIT_FAILURE;
    }
    supervise(run);
    if (run->exec_error != 0) {
        run->result = not_started(run->exec_error);
    }
    return EXIT_SUCCESS;
}

/* --- The calling thread --- */

/* If the application would inherit the handler's orphans, as process 1 of a container does, the
 * supervisor takes its place. */
static bool would_adopt_orphans(void) {
    int is_subreaper = 0;
    return getpid() == 1 || (prctl(PR_GET_CHILD_SUBREAPER, &is_subreaper) == 0 && is_subreaper);
}

static void words_split(char *words, char **arguments_out) {
    arguments_out[0] = words;
    for (char *word; (word = strsep(&words, " \t")) != NULL;) {
        if (word[0] != '\0') {
            *arguments_out++ = word;
        }
    }
}

void handler_process_run(const struct handler_process *process, struct handler_result *result_out) {
    alignas(16) char stack[SUPERVISOR_STACK_BYTES];
    char words[HANDLER_COMMAND_BYTES];
    /* A shared mapping, because Valgrind and qemu-user turn this kind of clone into a fork. */
    struct run *run =
        mmap(NULL, sizeof(*run), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (run == MAP_FAILED) {
        *result_out = not_started(errno);
        return;
    }
    /* This result stands if the supervisor is killed, which kills the handler too. */
    *run = (struct run){.process = process,
                        .application = getpid(),
                        .adopts_orphans = would_adopt_orphans(),
                        .result = {.outcome = HANDLER_SIGNALED, .code = SIGKILL}};
    snprintf(words, sizeof(words), "%s", process->command);
    words_split(words, run->arguments);
    /* The application's signal handlers must not run in the supervisor. */
    sigset_t all, before;
    sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    const pid_t supervisor = run_in_process(supervisor_main, run, stack + sizeof(stack));
    if (supervisor < 0) {
        run->result = not_started(errno);
    } else {
        (void)waitpid(supervisor, NULL, 0); /* fails if the application has reaped it */
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    *result_out = run->result;
    (void)munmap(run, sizeof(*run));
}
