/* bench/cluster/results/child.c - see child.h. */
#include "bench/cluster/results/child.h"
#include "bench/cluster/results/request.h"
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static volatile sig_atomic_t interruption, running_pid;

static void on_signal(int number) {
    const int error = errno;
    interruption = number;
    if (running_pid > 0) {
        kill(running_pid, SIGTERM);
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

[[noreturn]] static void execute(const char *path, const json_t *arguments, int output,
                                 pid_t parent) {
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
    execvp(path, words);
    request_error("cannot run %s: %s", path, strerror(errno));
    _exit(1);
}

static int wait_for(pid_t child) {
    int status = 0;
    running_pid = child;
    if (interruption != 0) {
        kill(child, SIGTERM); /* the signal came before the pid was known */
    }
    const bool has_exited = waitpid(child, &status, 0) == child;
    running_pid = 0;
    if (!has_exited) {
        return 1;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int child_run(const char *path, const json_t *arguments, json_t **output_out) {
    /* A pipe would stay open for as long as any process that the child has left behind. */
    FILE *output = fdopen(memfd_create("output", MFD_CLOEXEC), "r");
    const pid_t parent = getpid(), child = output != NULL ? fork() : -1;
    if (child == 0) {
        execute(path, arguments, fileno(output), parent);
    }
    if (child < 0) {
        request_error("cannot start a process: %s", strerror(errno));
    }
    const int code = child > 0 ? wait_for(child) : 1;
    if (output_out != NULL) {
        *output_out =
            child > 0 && fseek(output, 0, SEEK_SET) == 0 ? json_loadf(output, 0, NULL) : NULL;
    }
    if (output != NULL) {
        fclose(output);
    }
    return code;
}
