/* bench/cluster/results/child.c - see child.h. */
#include "bench/cluster/results/child.h"
#include "base/assert.h"
#include "bench/cluster/results/request.h"
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static const char self[] = "/proc/self/exe";

static volatile sig_atomic_t interruption;

static struct child {
    volatile sig_atomic_t pid; /* 0: the entry is free */
    FILE *output;
    size_t tag;
} children[CHILDREN_MAX];

static void on_signal(int number) {
    const int error = errno;
    interruption = number;
    for (size_t i = 0; i < CHILDREN_MAX; i++) {
        if (children[i].pid > 0) {
            kill(children[i].pid, SIGTERM);
        }
    }
    errno = error;
}

void catch_termination(void (*handler)(int number)) {
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    const struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        struct sigaction previous;
        /* A signal that nohup has disabled stays disabled. */
        if (sigaction(numbers[i], NULL, &previous) == 0 && previous.sa_handler != SIG_IGN) {
            sigaction(numbers[i], &action, NULL);
        }
    }
}

void child_catch_signals(void) {
    catch_termination(on_signal);
}

int child_interruption(void) {
    return interruption;
}

[[noreturn]] static void execute(const json_t *arguments, int output, pid_t parent) {
    char **words = calloc(json_array_size(arguments) + 2, sizeof(*words));
    signal(SIGTERM, SIG_DFL);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (words == NULL || interruption != 0 || getppid() != parent ||
        dup2(output, STDOUT_FILENO) < 0) {
        _exit(1);
    }
    words[0] = program_invocation_name;
    for (size_t i = 0; i < json_array_size(arguments); i++) {
        words[i + 1] = strdup(json_string_value(json_array_get(arguments, i)));
    }
    execv(self, words);
    request_error("cannot run %s: %s", self, strerror(errno));
    _exit(1);
}

static struct child *child_find(pid_t pid) {
    for (size_t i = 0; i < CHILDREN_MAX; i++) {
        if (children[i].pid == pid) {
            return &children[i];
        }
    }
    return NULL;
}

bool child_start(const json_t *arguments, size_t tag) {
    struct child *child = child_find(0);
    ASSERT(child != NULL);
    signal(SIGCHLD, SIG_DFL); /* if it were ignored, there would be no exit code */
    /* A pipe would stay open for as long as any process that the child has left behind. */
    FILE *output = fdopen(memfd_create("output", MFD_CLOEXEC), "r");
    const pid_t parent = getpid(), pid = output != NULL ? fork() : -1;
    if (pid == 0) {
        execute(arguments, fileno(output), parent);
    }
    if (pid < 0) {
        request_error("cannot start a process: %s", strerror(errno));
        if (output != NULL) {
            fclose(output);
        }
        return false;
    }
    child->output = output;
    child->tag = tag;
    child->pid = pid;
    if (interruption != 0) {
        kill(pid, SIGTERM); /* the signal came before the pid was known */
    }
    return true;
}

static bool has_children(void) {
    bool has_any = false;
    for (size_t i = 0; i < CHILDREN_MAX; i++) {
        has_any |= children[i].pid > 0;
    }
    return has_any;
}

bool child_collect(bool is_waiting, struct child_exit *exit_out) {
    struct child *child = NULL;
    int status = 0;
    /* A shell that has executed this program may have left it other children. */
    while (child == NULL) {
        const pid_t pid = has_children() ? waitpid(-1, &status, is_waiting ? 0 : WNOHANG) : 0;
        if (pid <= 0) {
            return false;
        }
        child = child_find(pid);
    }
    child->pid = 0;
    const bool is_readable = fseek(child->output, 0, SEEK_SET) == 0;
    *exit_out = (struct child_exit){
        .tag = child->tag,
        .code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status),
        .output = is_readable ? json_loadf(child->output, 0, NULL) : NULL};
    fclose(child->output);
    return true;
}
