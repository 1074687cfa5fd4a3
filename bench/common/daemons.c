/* bench/common/daemons.c - see daemons.h. */
#include "bench/common/daemons.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Beside this program, where it is installed, or in tools/ beside its folder, where it was built.
 */
static const char *bin_find(void) {
    static char bin[512];
    char program[sizeof(bin) + 16];
    ssize_t bytes = readlink("/proc/self/exe", bin, sizeof(bin) - sizeof("/../tools"));
    bin[bytes > 0 ? bytes : 0] = '\0';
    char *slash = strrchr(bin, '/');
    if (slash) {
        *slash = '\0';
        snprintf(program, sizeof(program), "%s/henged", bin);
        if (access(program, X_OK) != 0) {
            memcpy(slash, "/../tools", sizeof("/../tools"));
        }
    }
    return bin;
}

const char *daemon_bin(void) {
    const char *bin = getenv("HENGE_BIN");
    return bin ? bin : bin_find();
}

uint64_t daemon_now_ms(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_nsec / 1000000;
}

void daemon_sleep_ms(unsigned ms) {
    struct timespec time = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000L};
    nanosleep(&time, NULL);
}

int daemon_run(const char *command, char *output, size_t room) {
    FILE *pipe = popen(command, "re");
    size_t used = 0;
    char rest[4096];
    if (!pipe) {
        return -1;
    }
    while (output && used + 1 < room) {
        size_t got = fread(output + used, 1, room - 1 - used, pipe);
        if (got == 0) {
            break;
        }
        used += got;
    }
    if (output) {
        output[used] = '\0';
    }
    while (fread(rest, 1, sizeof(rest), pipe) > 0) {
    }
    int status = pclose(pipe);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

enum { DIRECTORIES_MAX = 4 };
static char open_directories[DIRECTORIES_MAX][128];

/* At exit: what has not been ended belongs to a failed test. */
static void leftovers_show(void) {
    for (size_t index = 0; index < DIRECTORIES_MAX; index++) {
        char command[1200];
        if (open_directories[index][0]) {
            fprintf(stderr, "--- logs in %s\n", open_directories[index]);
            snprintf(command, sizeof(command), "tail -n 15 %s/*.log >&2 2>/dev/null; rm -rf %s",
                     open_directories[index], open_directories[index]);
            daemon_run(command, NULL, 0);
        }
    }
}

static void directory_note(const char *from, const char *to) {
    for (size_t index = 0; index < DIRECTORIES_MAX; index++) {
        if (strcmp(open_directories[index], from) == 0) {
            snprintf(open_directories[index], sizeof(open_directories[index]), "%.127s", to);
            return;
        }
    }
    abort(); /* more at once than DIRECTORIES_MAX, or one that was never begun */
}

void daemons_begin(char directory[128]) {
    static bool is_registered;
    char command[512];
    snprintf(directory, 128, "/tmp/henge-test-XXXXXX");
    if (!mkdtemp(directory) || (!is_registered && atexit(leftovers_show) != 0)) {
        abort();
    }
    is_registered = true;
    directory_note("", directory);
    snprintf(command, sizeof(command), "umask 077 && %s/henge keygen > %s/key", daemon_bin(),
             directory);
    if (daemon_run(command, NULL, 0) != 0) {
        fprintf(stderr,
                "cannot generate a key with %s/henge; set HENGE_BIN to the directory that "
                "contains it\n",
                daemon_bin());
        exit(1);
    }
}

void daemons_end(const char *directory) {
    char command[256];
    snprintf(command, sizeof(command), "rm -rf %s", directory);
    daemon_run(command, NULL, 0);
    directory_note(directory, "");
}

struct arguments {
    const char *all[DAEMON_FLAGS_MAX];
    size_t count;
};

static void add(struct arguments *arguments, const char *flag, const char *value) {
    if (arguments->count + 3 > DAEMON_FLAGS_MAX) {
        abort();
    }
    arguments->all[arguments->count++] = flag;
    if (value) {
        arguments->all[arguments->count++] = value;
    }
}

static bool has_flag(const char *const *flags, const char *flag) {
    for (; flags && *flags; flags++) {
        if (strcmp(*flags, flag) == 0) {
            return true;
        }
    }
    return false;
}

static void add_default(struct arguments *arguments, const char *const *flags, const char *flag,
                        const char *value) {
    if (value && !has_flag(flags, flag)) {
        add(arguments, flag, value);
    }
}

static void exec_daemon(const char *directory, const char *name, const char *const *flags) {
    char program[512], control[256], log[256], key[256];
    struct arguments arguments = {.count = 0};
    snprintf(program, sizeof(program), "%s/henged", daemon_bin());
    snprintf(control, sizeof(control), "%s/%s.sock", directory, name);
    snprintf(log, sizeof(log), "%s/%s.log", directory, name);
    snprintf(key, sizeof(key), "%s/key", directory);
    add(&arguments, program, NULL);
    add_default(&arguments, flags, "--preset", "local");
    add(&arguments, "--name", name);
    add(&arguments, "--control", control);
    add_default(&arguments, flags, "--bind", "127.0.0.1:0");
    if (!has_flag(flags, "--insecure")) {
        add_default(&arguments, flags, "--key-file", key);
    }
    add_default(&arguments, flags, "--threads", getenv("HENGE_TEST_THREADS"));
    add_default(&arguments, flags, "--affinity", getenv("HENGE_TEST_AFFINITY"));
    add_default(&arguments, flags, "--transport", getenv("HENGE_TEST_TRANSPORT"));
    for (; flags && *flags; flags++) {
        add(&arguments, *flags, NULL);
    }
    arguments.all[arguments.count] = NULL;
    int out = open(log, O_WRONLY | O_CREAT | O_APPEND, 0600);
    dup2(out, STDOUT_FILENO);
    dup2(out, STDERR_FILENO);
    execv(program, (char *const *)(uintptr_t)arguments.all);
    _exit(127);
}

void daemon_spawn(struct daemon *daemon, const char *directory, const char *name,
                  const char *const *flags, void (*prepare)(void)) {
    *daemon = (struct daemon){.pid = 0};
    snprintf(daemon->name, sizeof(daemon->name), "%s", name);
    snprintf(daemon->directory, sizeof(daemon->directory), "%s", directory);
    fflush(NULL);
    daemon->pid = fork();
    if (daemon->pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (prepare) {
            prepare();
        }
        exec_daemon(directory, name, flags);
    }
}

void daemon_log_show(const struct daemon *daemon) {
    char command[512];
    char text[4096];
    snprintf(command, sizeof(command), "tail -n 15 %s/%s.log", daemon->directory, daemon->name);
    daemon_run(command, text, sizeof(text));
    fprintf(stderr, "--- log of %s\n%s", daemon->name, text);
}

int daemon_stop(struct daemon *daemon, int signal) {
    int status = 0;
    if (daemon->pid == 0) {
        return 0;
    }
    kill(daemon->pid, signal);
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS; daemon_now_ms() < until_ms;) {
        if (waitpid(daemon->pid, &status, WNOHANG) == daemon->pid) {
            daemon->pid = 0;
            return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
        }
        daemon_sleep_ms(5);
    }
    kill(daemon->pid, SIGKILL);
    waitpid(daemon->pid, &status, 0);
    daemon->pid = 0;
    return -1000;
}
