/* core/discovery/seed_source.c - see seed_source.h.
 *
 * Seed files and program output, up to 64 KiB, list addresses separated by newlines, blanks or
 * commas. Encoding, comments and quotes work as in a config file. An invalid entry is skipped, and
 * the log names the file, the line and the cause.
 *
 * Closing a node does not wait for a seed program. The program, and the thread that reads its
 * output, can outlive henge_close until the program exits or times out, so the library must not be
 * unloaded in the meantime. */
#include "core/discovery/seed_source.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/plain_text.h"
#include "core/config/config.h"
#include "core/config/host_port.h"
#include "core/config/seed_list.h"
#include "core/discovery/seed_srv.h"
#include <errno.h>
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    TEXT_BYTES_MAX = 64 * 1024, /* of a file or a command's output; the rest is ignored */
    SHOWN_BYTES = 72,           /* of an invalid seed in a message */
    EXIT_CHECK_MS = 10          /* how often a silent command is checked for exit */
};

#define COMMAND_NS_MAX (10 * NS_PER_S) /* a command that takes longer is killed */

/* ---- text ---- */

struct text {
    size_t bytes;
    bool is_cut;              /* the input was truncated */
    int read_error;           /* errno, or 0 */
    char all[TEXT_BYTES_MAX]; /* NUL-terminated, because it starts out zeroed */
};

/* A truncated "host:port" could name the wrong port. */
static void unfinished_drop(struct text *text) {
    while (text->bytes > 0 && strchr(" \t,;\r\n", text->all[text->bytes - 1]) == NULL) {
        text->all[--text->bytes] = '\0';
    }
}

/* Receives the seeds of a file or command. With a capacity of 0, only their syntax is checked. */
struct output {
    struct henge_address *addresses;
    size_t count, capacity;
    size_t items; /* seen so far, valid or not */
    struct seed_query *query;
};

/* A valid seed is printable ASCII, so any other byte is escaped to make it visible. */
static void item_problem(struct output *out, unsigned line, const char *item, const char *error) {
    char shown[SHOWN_BYTES] = "";
    for (size_t used = 0; *item != '\0' && used + sizeof("\\xff") <= sizeof(shown); item++) {
        const unsigned char byte = (unsigned char)*item;
        used += (size_t)snprintf(shown + used, sizeof(shown) - used,
                                 byte >= ' ' && byte <= '~' ? "%c" : "\\x%02x", byte);
    }
    seed_query_problem(out->query, "line %u: \"%s\": %s", line, shown, error);
}

static void item_resolve(struct output *out, unsigned line, const char *item) {
    struct host_port parsed;
    const char *error = host_port_parse(item, &parsed);
    if (error != NULL) {
        item_problem(out, line, item, "srv:, file: and exec: can be used only in `join`");
    } else if ((parsed.is_numeric || out->count < out->capacity) &&
               !host_port_resolve_more(&parsed, out->addresses, &out->count, out->capacity,
                                       &error)) {
        item_problem(out, line, item, error);
    }
}

/* As in a config file, a leading ';' starts a comment and a YAML document marker is ignored. */
static void line_resolve(struct output *out, unsigned number, char *line) {
    line[strcspn(line, "#")] = '\0';
    struct seed_list list = seed_list_begin(line);
    if (list.rest[0] == ';' || strcmp(list.rest, "---") == 0) {
        return;
    }
    list.rest += strncmp(list.rest, "- ", 2) == 0 ? 2 : 0; /* an item of a YAML list */
    for (const char *item, *error; (item = seed_list_next(&list, &error)) != NULL; out->items++) {
        if (error != NULL) {
            item_problem(out, number, item, error);
        } else {
            item_resolve(out, number, item);
        }
    }
}

/* An invalid item is reported and skipped, so that one typo does not disable the other seeds. */
static void text_resolve(struct text *text, struct output *out) {
    unsigned number = 0;
    if (text->bytes == sizeof(text->all) - 1) {
        seed_query_problem(out->query, "only the first 64 KiB are read; shorten the list");
        text->is_cut = true;
    }
    if (text->is_cut) {
        unfinished_drop(text);
    }
    const char *error = plain_text_make(text->all, &text->bytes, sizeof(text->all));
    if (error != NULL) {
        seed_query_problem(out->query, "the seed list %s", error);
    }
    /* Complete seeds are still usable after an error, but fragments of UTF-16 are not. */
    if (error != NULL && strchr(text->all, ':') == NULL) {
        return;
    }
    for (char *lines = text->all, *line; (line = strsep(&lines, "\r\n")) != NULL;) {
        line_resolve(out, ++number, line);
    }
    if (out->items == 0 && out->query->problems == 0) {
        seed_query_problem(out->query, "the seed list is empty");
    }
}

/* Appends what arrives within `wait_ms`. Returns false on a timeout, end of file or full buffer. */
static bool text_add(struct text *text, int fd, int wait_ms) {
    const size_t available = sizeof(text->all) - 1 - text->bytes;
    struct pollfd input = {.fd = fd, .events = POLLIN};
    if (available == 0 || poll(&input, 1, wait_ms) <= 0) {
        return false;
    }
    const ssize_t bytes = read(fd, text->all + text->bytes, available);
    text->read_error = bytes < 0 ? errno : 0;
    text->bytes += bytes > 0 ? (size_t)bytes : 0;
    return bytes > 0;
}

static void file_resolve(const char *path, struct output *out) {
    struct text text = {0};
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a FIFO does not block */
    if (fd < 0) {
        seed_query_problem(out->query, "cannot open the file: %s", strerror(errno));
        return;
    }
    while (text_add(&text, fd, 0)) {
    }
    close(fd);
    if (text.read_error != 0) {
        seed_query_problem(out->query, "cannot read the file: %s", strerror(text.read_error));
        text.is_cut = true;
    }
    text_resolve(&text, out);
}

/* ---- commands ---- */

/* The child must not inherit the application's signal settings: one that ignores SIGPIPE could
 * print forever. It gets a new process group, so that its own children can be killed with it. */
static bool attributes_set(posix_spawnattr_t *attributes) {
    sigset_t none;
    sigset_t usual;
    sigemptyset(&none);
    sigemptyset(&usual);
    sigaddset(&usual, SIGPIPE);
    sigaddset(&usual, SIGCHLD);
    return posix_spawnattr_setsigmask(attributes, &none) == 0 &&
           posix_spawnattr_setsigdefault(attributes, &usual) == 0 &&
           posix_spawnattr_setpgroup(attributes, 0) == 0 &&
           posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                                    POSIX_SPAWN_SETPGROUP) == 0;
}

/* Without glibc, closes the descriptors that /proc currently lists. */
static bool others_close(posix_spawn_file_actions_t *actions) {
#ifdef __GLIBC__
    return posix_spawn_file_actions_addclosefrom_np(actions, STDERR_FILENO + 1) == 0;
#else
    DIR *open_ones = opendir("/proc/self/fd");
    bool is_done = open_ones != NULL;
    for (const struct dirent *entry; is_done && (entry = readdir(open_ones)) != NULL;) {
        const int fd = (int)strtol(entry->d_name, NULL, 10);
        is_done = fd <= STDERR_FILENO || posix_spawn_file_actions_addclose(actions, fd) == 0;
    }
    if (open_ones != NULL) {
        closedir(open_ones);
    }
    return is_done;
#endif
}

/* Starts the command with its output on `output_fd`. It inherits only standard error, because not
 * every application opens its files and sockets with O_CLOEXEC. Returns an errno. */
static int command_start(const char *path, int output_fd, pid_t *pid_out) {
    char *const arguments[] = {(char *)(uintptr_t)path, NULL}; /* never modified */
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    if (posix_spawn_file_actions_init(&actions) != 0) {
        return ENOMEM;
    }
    if (posix_spawnattr_init(&attributes) != 0) {
        (void)posix_spawn_file_actions_destroy(&actions);
        return ENOMEM;
    }
    const bool is_prepared =
        posix_spawn_file_actions_adddup2(&actions, output_fd, STDOUT_FILENO) == 0 &&
        posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0) == 0 &&
        others_close(&actions) && attributes_set(&attributes);
    const int error = is_prepared
                          ? posix_spawn(pid_out, path, &actions, &attributes, arguments, environ)
                          : ENOMEM;
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return error;
}

/* Reads until the command exits, and returns false if it does not. Its output may stay open longer,
 * if this process has forked in the meantime, or be closed earlier by the command. If the
 * application reaps all its children or ignores SIGCHLD, the wait fails with ECHILD. */
static bool command_read(pid_t pid, int fd, struct text *text, int *status_out) {
    const uint64_t until_ns = clock_monotonic_ns() + COMMAND_NS_MAX;
    bool has_ended = false;
    while (!has_ended && text->bytes < sizeof(text->all) - 1 && clock_monotonic_ns() < until_ns) {
        has_ended = waitpid(pid, status_out, WNOHANG) != 0;
        while (text_add(text, fd, has_ended ? 0 : EXIT_CHECK_MS)) {
        }
        if (!has_ended) {
            (void)poll(NULL, 0, 1); /* a command exits shortly after closing its output */
        }
    }
    return has_ended;
}

/* A command that fails or is killed may have printed a partial list, which is better than none. */
static void command_resolve(const char *path, struct output *out) {
    struct text text = {0};
    int output[2];
    int status = 0;
    pid_t pid = 0;
    if (pipe2(output, O_CLOEXEC) != 0) {
        seed_query_problem(out->query, "cannot run the program: %s", strerror(errno));
        return;
    }
    const int error = command_start(path, output[1], &pid);
    close(output[1]);
    if (error != 0) {
        seed_query_problem(out->query, "cannot run the program: %s", strerror(error));
    } else if (!command_read(pid, output[0], &text, &status)) {
        seed_query_problem(out->query, "the program was killed for exceeding 10 s or 64 KiB");
        text.is_cut = true;
        (void)kill(-pid, SIGKILL);
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR) {
        }
    } else if (WIFSIGNALED(status)) {
        seed_query_problem(out->query, "the program died of signal %d", WTERMSIG(status));
    } else if (WEXITSTATUS(status) != 0) {
        seed_query_problem(out->query, "the program exited with status %d", WEXITSTATUS(status));
    }
    close(output[0]);
    text_resolve(&text, out);
}

/* ---- any seed ---- */

static void host_resolve(const char *seed, struct output *out) {
    struct host_port parsed;
    const char *error = host_port_parse(seed, &parsed);
    if (error != NULL) {
        seed_query_problem(out->query, "%s", error);
        return;
    }
    out->count = host_port_resolve(&parsed, out->addresses, out->capacity, &error);
    if (out->count == 0) {
        seed_query_problem(out->query, "the host name cannot be resolved: %s", error);
    }
}

/* If no address has the node's family, all are kept, so that the join can report on them. */
static void drop_other_family(struct output *out) {
    const uint8_t family = out->query->family;
    size_t kept = 0;
    ASSERT(out->count == 0 || out->addresses != nullptr);
    for (size_t i = 0; i < out->count; i++) {
        if (family == 0 || out->addresses[i].family == family) {
            out->addresses[kept++] = out->addresses[i];
        }
    }
    if (kept > 0) {
        out->count = kept;
    } else if (out->count > 0) {
        seed_query_problem(
            out->query,
            "it has only IPv%u addresses, but this node uses IPv%u; change `bind` or the seed",
            out->addresses[0].family, family);
    }
}

static void append_problem_count(struct seed_query *query) {
    const size_t used = strlen(query->problem);
    if (query->problems > 1) {
        snprintf(query->problem + used, sizeof(query->problem) - used, " (first of %u problems)",
                 query->problems);
    }
}

size_t resolve_seed(const char *seed, struct henge_address *addresses_out, size_t capacity,
                    struct seed_query *query) {
    struct output out = {.addresses = addresses_out, .capacity = capacity, .query = query};
    if (!config_is_seed_source(seed)) {
        host_resolve(seed, &out);
    } else if (seed[0] == 's') {
        out.count = seed_srv_resolve(seed + strlen("srv:"), addresses_out, capacity, query);
    } else if (seed[0] == 'f') {
        file_resolve(seed + strlen("file:"), &out);
    } else {
        command_resolve(seed + strlen("exec:"), &out);
    }
    drop_other_family(&out);
    append_problem_count(query);
    return out.count;
}

void seed_source_check(const char *seed, struct seed_query *query) {
    struct stat info;
    if (!config_is_seed_source(seed) || seed[0] == 's') {
        return;
    }
    const char *path = strchr(seed, ':') + 1;
    if (seed[0] == 'e' && faccessat(AT_FDCWD, path, X_OK, AT_EACCESS) != 0) {
        seed_query_problem(query, "cannot run the program: %s", strerror(errno));
    }
    /* Reading a FIFO would consume its contents. */
    if (seed[0] == 'f' && (stat(path, &info) != 0 || !S_ISFIFO(info.st_mode))) {
        (void)resolve_seed(seed, NULL, 0, query);
    }
}
