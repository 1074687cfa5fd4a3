/* core/runtime/seed_source.c - see seed_source.h. */
#include "core/runtime/seed_source.h"
#include "core/base/clock.h"
#include "core/config/config.h"
#include <arpa/nameser.h>
#include <errno.h>
#include <dirent.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <resolv.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    TEXT_BYTES_MAX = 64 * 1024, /* of a file or a program; what follows is ignored */
    DNS_ANSWER_BYTES = 16 * 1024,
    LOOK_MS = 10 /* how often a program is looked after that prints nothing */
};

#define PROGRAM_NS_MAX (10 * NS_PER_S) /* one that takes longer is ended */

/* ---- host:port ---- */

static bool address_of(const struct sockaddr *socket_address, struct henge_address *address) {
    *address = (struct henge_address){0};
    if (socket_address->sa_family == AF_INET) {
        struct sockaddr_in v4;
        memcpy(&v4, socket_address, sizeof(v4));
        memcpy(address->bytes, &v4.sin_addr, 4);
        address->port = ntohs(v4.sin_port);
        address->family = 4;
        return true;
    }
    if (socket_address->sa_family == AF_INET6) {
        struct sockaddr_in6 v6;
        memcpy(&v6, socket_address, sizeof(v6));
        memcpy(address->bytes, &v6.sin6_addr, 16);
        address->port = ntohs(v6.sin6_port);
        address->family = 6;
        return true;
    }
    return false;
}

size_t resolve_endpoint(const char *endpoint, struct henge_address *addresses, size_t room) {
    char host[HENGE_ENDPOINT_BYTES];
    if (room == 0) {
        return 0;
    }
    if (henge_address_parse(endpoint, &addresses[0]) == HENGE_OK) {
        return 1;
    }
    const char *colon = strrchr(endpoint, ':');
    if (colon == NULL || colon == endpoint || (size_t)(colon - endpoint) >= sizeof(host)) {
        return 0;
    }
    snprintf(host, sizeof(host), "%.*s", (int)(colon - endpoint), endpoint);
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    if (getaddrinfo(host, colon + 1, &hints, &found) != 0) {
        return 0;
    }
    size_t count = 0;
    for (struct addrinfo *each = found; each != NULL && count < room; each = each->ai_next) {
        if (address_of(each->ai_addr, &addresses[count])) {
            count++;
        }
    }
    freeaddrinfo(found);
    return count;
}

/* ---- SRV records ---- */

static unsigned get_u16(const uint8_t *at) {
    return (unsigned)at[0] << 8 | at[1];
}

/* A record is name, type u16, class u16, lifetime u32, data bytes u16, data. The data of SRV is
 * priority, weight and port, each u16, and the name of the host. */
enum { RECORD_HEAD_BYTES = 10, RECORD_DATA_BYTES_AT = 8, SRV_PORT_AT = 4, SRV_HOST_AT = 6 };

static size_t srv_resolve(const char *name, struct henge_address *addresses, size_t room) {
    uint8_t answer[DNS_ANSWER_BYTES];
    const int size = res_query(name, C_IN, T_SRV, answer, sizeof(answer));
    if (size < HFIXEDSZ || size > (int)sizeof(answer)) {
        return 0;
    }
    const uint8_t *const end = answer + size;
    const uint8_t *at = answer + HFIXEDSZ;
    unsigned questions = get_u16(answer + 4);
    unsigned records = get_u16(answer + 6);
    size_t count = 0;
    for (; questions > 0; questions--) {
        const int bytes = dn_skipname(at, end);
        if (bytes < 0 || end - at < bytes + QFIXEDSZ) {
            return 0;
        }
        at += bytes + QFIXEDSZ;
    }
    for (; records > 0 && count < room; records--) {
        const int bytes = dn_skipname(at, end);
        if (bytes < 0 || end - at < bytes + RECORD_HEAD_BYTES) {
            break;
        }
        at += bytes;
        const unsigned type = get_u16(at);
        const unsigned data_bytes = get_u16(at + RECORD_DATA_BYTES_AT);
        const uint8_t *data = at + RECORD_HEAD_BYTES;
        if ((size_t)(end - data) < data_bytes) {
            break;
        }
        char host[MAXDNAME];
        char endpoint[HENGE_ENDPOINT_BYTES];
        if (type == T_SRV && data_bytes > SRV_HOST_AT &&
            dn_expand(answer, end, data + SRV_HOST_AT, host, sizeof(host)) > 0 &&
            snprintf(endpoint, sizeof(endpoint), "%s:%u", host, get_u16(data + SRV_PORT_AT)) <
                (int)sizeof(endpoint)) {
            count += resolve_endpoint(endpoint, addresses + count, room - count);
        }
        at = data + data_bytes;
    }
    return count;
}

/* ---- text ---- */

struct text {
    size_t bytes;
    bool is_cut;              /* more was to come */
    char all[TEXT_BYTES_MAX]; /* ends with a NUL, as all of it is zero in the beginning */
};

/* Half of "host:port" may name another port. */
static void unfinished_drop(struct text *text) {
    while (text->bytes > 0 && strchr(" \t,;\r\n", text->all[text->bytes - 1]) == NULL) {
        text->all[--text->bytes] = '\0';
    }
}

/* One seed after the other, between blanks, commas and line ends. A '#' begins a comment. */
static size_t text_resolve(struct text *text, struct henge_address *addresses, size_t room) {
    size_t count = 0;
    if (text->is_cut || text->bytes == sizeof(text->all) - 1) {
        unfinished_drop(text);
    }
    for (char *lines = text->all, *line; (line = strsep(&lines, "\r\n")) != NULL;) {
        line[strcspn(line, "#")] = '\0';
        for (char *seed; count < room && (seed = strsep(&line, " \t,;")) != NULL;) {
            if (config_is_endpoint(seed)) {
                count += resolve_endpoint(seed, addresses + count, room - count);
            }
        }
    }
    return count;
}

/* Adds what comes within `wait_ms`. False: nothing, the end, or there is no room. */
static bool text_add(struct text *text, int fd, int wait_ms) {
    const size_t room = sizeof(text->all) - 1 - text->bytes;
    struct pollfd input = {.fd = fd, .events = POLLIN};
    if (room == 0 || poll(&input, 1, wait_ms) <= 0) {
        return false;
    }
    const ssize_t bytes = read(fd, text->all + text->bytes, room);
    text->bytes += bytes > 0 ? (size_t)bytes : 0;
    return bytes > 0;
}

static size_t file_resolve(const char *path, struct henge_address *addresses, size_t room) {
    struct text text = {0};
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a FIFO does not block */
    if (fd < 0) {
        return 0;
    }
    while (text_add(&text, fd, 0)) {
    }
    close(fd);
    return text_resolve(&text, addresses, room);
}

/* ---- programs ---- */

/* What the embedding program does with signals is not for its child: one that ignores SIGPIPE could
 * print for ever. A group of its own, so that its own children can be ended with it. */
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

/* Without glibc: those that are open now, as far as /proc tells. */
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

/* Starts the program with its output in `output_fd`, and no descriptor of this process but standard
 * error: not every embedding program opens its files and sockets with O_CLOEXEC. */
static bool program_start(const char *path, int output_fd, pid_t *pid_out) {
    char *const arguments[] = {(char *)(uintptr_t)path, NULL}; /* which nobody writes to */
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    if (posix_spawn_file_actions_init(&actions) != 0) {
        return false;
    }
    if (posix_spawnattr_init(&attributes) != 0) {
        (void)posix_spawn_file_actions_destroy(&actions);
        return false;
    }
    const bool is_started =
        posix_spawn_file_actions_adddup2(&actions, output_fd, STDOUT_FILENO) == 0 &&
        posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0) == 0 &&
        others_close(&actions) && attributes_set(&attributes) &&
        posix_spawn(pid_out, path, &actions, &attributes, arguments, environ) == 0;
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return is_started;
}

/* Reads until the program ends; false if it does not. Its output may end later, if this process has
 * forked meanwhile, or earlier, if the program closes it. An embedding program that waits for all
 * its children, or ignores SIGCHLD, leaves an ECHILD here. */
static bool program_read(pid_t pid, int fd, struct text *text) {
    const uint64_t until_ns = clock_monotonic_ns() + PROGRAM_NS_MAX;
    bool has_ended = false;
    while (!has_ended && text->bytes < sizeof(text->all) - 1 && clock_monotonic_ns() < until_ns) {
        has_ended = waitpid(pid, NULL, WNOHANG) != 0;
        while (text_add(text, fd, has_ended ? 0 : LOOK_MS)) {
        }
        if (!has_ended) {
            (void)poll(NULL, 0, 1); /* a program ends a moment after its output */
        }
    }
    return has_ended;
}

/* What a program prints before it fails or is ended may be half of a list, which is better than
 * none. */
static size_t program_resolve(const char *path, struct henge_address *addresses, size_t room) {
    struct text text = {0};
    int output[2];
    pid_t pid;
    if (pipe2(output, O_CLOEXEC) != 0) {
        return 0;
    }
    const bool is_started = program_start(path, output[1], &pid);
    close(output[1]);
    if (is_started && !program_read(pid, output[0], &text)) {
        text.is_cut = true;
        (void)kill(-pid, SIGKILL);
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR) {
        }
    }
    close(output[0]);
    return text_resolve(&text, addresses, room);
}

size_t resolve_seed(const char *seed, struct henge_address *addresses, size_t room) {
    if (!config_is_seed_source(seed)) {
        return resolve_endpoint(seed, addresses, room);
    }
    const char *name = strchr(seed, ':') + 1;
    return seed[0] == 's'   ? srv_resolve(name, addresses, room)
           : seed[0] == 'f' ? file_resolve(name, addresses, room)
                            : program_resolve(name, addresses, room);
}
