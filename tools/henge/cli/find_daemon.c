/* find_daemon.c - which daemon a command speaks to, and the error message if there is none.
 *
 * The socket is the one that was given, or the one of the daemon named after this host. If no
 * daemon listens there, /proc shows which henged processes run: one may just be starting, or the
 * only one may have another name. The packaged henge-kv and henge-rocks count as daemons too. */
#include "admin/common/clock.h"
#include "tools/henge/cli/command.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <pwd.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    /* Covers the time from a shell's `henged &` until /proc shows a process named henged. This
     * counts attempts instead of milliseconds, because a stalled machine delays both processes. */
    FORK_LOOKS = 25,
    START_MS = 10000, /* from there until it listens */
    POLL_MS = 20,
    DAEMONS_MAX = 1024,
    SHOWN_MAX = 8, /* in error messages */
    USER_BYTES = 64,
    PROC_PATH_BYTES = 64,
    SOCKETS_MAX = 64,      /* of one daemon */
    LISTENS_FLAG = 0x10000 /* __SO_ACCEPTCON in /proc/net/unix */
};

static const char SOCKET_LINK[] = "socket:[";

struct found_daemon {
    pid_t pid;
    uid_t user;
    bool is_readable;                 /* false: another user's, which only root may inspect */
    char control[CONTROL_PATH_BYTES]; /* "": it does not listen yet, or is not readable */
};

/* ---- the daemons in /proc ---- */

static bool is_henged(pid_t pid) {
    char path[PROC_PATH_BYTES];
    char name[32] = "";
    snprintf(path, sizeof(path), "/proc/%jd/comm", (intmax_t)pid);
    FILE *in = fopen(path, "re");
    if (in == NULL) {
        return false;
    }
    bool is_read = fgets(name, sizeof(name), in) != NULL;
    fclose(in);
    return is_read && strcmp(name, "henged\n") == 0;
}

/* The inode numbers of the process's sockets. False if this user may not see its descriptors. */
static bool sockets_read(pid_t pid, unsigned long inodes_out[SOCKETS_MAX], size_t *count_out) {
    char path[PROC_PATH_BYTES];
    snprintf(path, sizeof(path), "/proc/%jd/fd", (intmax_t)pid);
    DIR *dir = opendir(path);
    *count_out = 0;
    if (dir == NULL) {
        return false;
    }
    const struct dirent *entry;
    while ((entry = readdir(dir)) != NULL && *count_out < SOCKETS_MAX) {
        char target[PROC_PATH_BYTES];
        ssize_t bytes = readlinkat(dirfd(dir), entry->d_name, target, sizeof(target) - 1);
        target[bytes > 0 ? bytes : 0] = '\0';
        if (strncmp(target, SOCKET_LINK, strlen(SOCKET_LINK)) == 0) {
            inodes_out[(*count_out)++] = strtoul(target + strlen(SOCKET_LINK), NULL, 10);
        }
    }
    closedir(dir);
    return true;
}

/* Makes the path absolute: a relative one begins in the daemon's working directory. False if the
 * socket is not there. */
static bool path_complete(pid_t pid, const char *bound, char control_out[CONTROL_PATH_BYTES]) {
    char link[PROC_PATH_BYTES];
    char directory[CONTROL_PATH_BYTES] = "";
    if (bound[0] != '/') {
        snprintf(link, sizeof(link), "/proc/%jd/cwd", (intmax_t)pid);
        ssize_t bytes = readlink(link, directory, sizeof(directory) - 1);
        if (bytes <= 0) {
            return false;
        }
        directory[bytes] = '\0';
    }
    int printed = snprintf(control_out, CONTROL_PATH_BYTES, "%s%s%s", directory,
                           bound[0] != '/' ? "/" : "", bound);
    struct stat info;
    return printed < CONTROL_PATH_BYTES && stat(control_out, &info) == 0 && S_ISSOCK(info.st_mode);
}

/* Reads a line "Num RefCount Protocol Flags Type State Inode Path". Returns the path if the socket
 * listens and its inode is in the list, else NULL. */
static const char *listener_path(char *line, const unsigned long *inodes, size_t count) {
    enum { FLAGS = 3, INODE = 6 };
    unsigned long flags = 0;
    unsigned long inode = 0;
    char *rest = line;
    for (int field = 0; field <= INODE && rest != NULL; field++) {
        rest += strspn(rest, " ");
        const char *text = strsep(&rest, " \n");
        flags = field == FLAGS ? strtoul(text, NULL, 16) : flags;
        inode = field == INODE ? strtoul(text, NULL, 10) : inode;
    }
    if (rest == NULL || (flags & LISTENS_FLAG) == 0) {
        return NULL;
    }
    rest[strcspn(rest, "\n")] = '\0';
    for (size_t i = 0; i < count; i++) {
        if (inodes[i] == inode) {
            return rest;
        }
    }
    return NULL;
}

/* Finds the Unix socket on which the daemon listens; the path is empty if it does not listen. False
 * if this process cannot reach the socket. */
static bool control_read(struct found_daemon *daemon) {
    unsigned long inodes[SOCKETS_MAX];
    size_t count;
    char path[PROC_PATH_BYTES];
    char line[512];
    daemon->is_readable = sockets_read(daemon->pid, inodes, &count);
    if (!daemon->is_readable) {
        return true;
    }
    snprintf(path, sizeof(path), "/proc/%jd/net/unix", (intmax_t)daemon->pid);
    FILE *in = fopen(path, "re");
    if (in == NULL) {
        return false; /* it has ended */
    }
    const char *bound = NULL;
    while (bound == NULL && fgets(line, sizeof(line), in) != NULL) {
        bound = listener_path(line, inodes, count);
    }
    fclose(in);
    return bound == NULL || path_complete(daemon->pid, bound, daemon->control);
}

static int by_path(const void *a, const void *b) {
    const struct found_daemon *first = a;
    const struct found_daemon *second = b;
    return strverscmp(first->control, second->control);
}

/* The henged processes in /proc, ordered by the names of their sockets (n2 before n10). Leaves out
 * those whose socket cannot be reached from here, as in containers. Returns their number. */
static size_t daemons_search(struct found_daemon found_out[DAEMONS_MAX]) {
    size_t count = 0;
    DIR *dir = opendir("/proc");
    if (dir == NULL) {
        return 0;
    }
    const struct dirent *entry;
    while ((entry = readdir(dir)) != NULL && count < DAEMONS_MAX) {
        struct stat info;
        if (!isdigit((unsigned char)entry->d_name[0]) ||
            fstatat(dirfd(dir), entry->d_name, &info, 0) != 0) {
            continue;
        }
        struct found_daemon daemon = {.pid = (pid_t)strtol(entry->d_name, NULL, 10),
                                      .user = info.st_uid};
        if (is_henged(daemon.pid) && control_read(&daemon)) {
            found_out[count++] = daemon;
        }
    }
    closedir(dir);
    qsort(found_out, count, sizeof(*found_out), by_path);
    return count;
}

/* Appends the packaged servers whose sockets this user can connect to. Returns the new count. */
static size_t servers_add(struct found_daemon found[DAEMONS_MAX], size_t count) {
    static const char *const paths[] = {"/run/henge-kv/henge-kv.sock",
                                        "/run/henge-rocks/henge-rocks.sock"};
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]) && count < DAEMONS_MAX; i++) {
        if (control_path_try(paths[i]) == 0) {
            found[count] = (struct found_daemon){.user = geteuid(), .is_readable = true};
            snprintf(found[count++].control, CONTROL_PATH_BYTES, "%s", paths[i]);
        }
    }
    return count;
}

/* ---- error messages ---- */

static const char *user_name(uid_t user, char name_out[USER_BYTES]) {
    char buffer[4096];
    struct passwd entry;
    struct passwd *found = NULL;
    if (getpwuid_r(user, &entry, buffer, sizeof(buffer), &found) == 0 && found != NULL) {
        snprintf(name_out, USER_BYTES, "%s", found->pw_name);
    } else {
        snprintf(name_out, USER_BYTES, "#%u", (unsigned)user); /* the form that sudo -u accepts */
    }
    return name_out;
}

/* The owner of the socket, or of the directory that this user may not enter. */
static uid_t owner_of(const char *path) {
    char copy[CONTROL_PATH_BYTES];
    struct stat info;
    snprintf(copy, sizeof(copy), "%s", path);
    const char *part = copy;
    while (stat(part, &info) != 0) {
        if (strcmp(part, "/") == 0 || strcmp(part, ".") == 0) {
            return geteuid();
        }
        part = dirname(copy);
    }
    return info.st_uid;
}

static void daemons_list(const struct found_daemon *found, size_t count) {
    char user[USER_BYTES];
    for (size_t i = 0; i < count && i < SHOWN_MAX; i++) {
        if (found[i].control[0] != '\0') {
            fprintf(stderr, "  henge -s %s\n", found[i].control);
        } else if (found[i].is_readable) {
            fprintf(stderr, "  pid %jd is not listening yet\n", (intmax_t)found[i].pid);
        } else {
            fprintf(stderr, "  sudo -u %s henge    (pid %jd)\n", user_name(found[i].user, user),
                    (intmax_t)found[i].pid);
        }
    }
    if (count > SHOWN_MAX) {
        fprintf(stderr, "  and %zu more\n", count - SHOWN_MAX);
    }
}

static void failure_print(int error, const struct found_daemon *found, size_t count, bool has_own) {
    char user[USER_BYTES];
    if (common_options.is_control_given && error == EACCES &&
        owner_of(common_options.control) != geteuid()) {
        (void)user_name(owner_of(common_options.control), user);
        (void)command_fail("%s belongs to user %s; run: sudo -u %s henge -s %s",
                           common_options.control, user, user, common_options.control);
        return;
    }
    if (common_options.is_control_given) {
        (void)command_fail("no daemon answers at %s: %s%s", common_options.control, strerror(error),
                           count > 0 ? "; these daemons are running:" : "");
    } else if (has_own) {
        (void)command_fail("%zu daemons are running on this host; choose one:", count);
    } else {
        (void)command_fail(
            "no daemon is running as user %s; start henged, or specify its control socket "
            "with -s PATH%s",
            user_name(geteuid(), user), count > 0 ? ". Other users' daemons:" : "");
    }
    daemons_list(found, count);
}

/* ---- the choice ---- */

/* Root may use every socket, and asks the service that runs as another user. */
static bool is_own(const struct found_daemon *daemon) {
    return (daemon->user == geteuid() || geteuid() == 0) && daemon->control[0] != '\0';
}

/* Keeps only the daemons of this user that listen, if there are any. Returns how many it keeps. */
static size_t own_select(struct found_daemon *found, size_t count, bool *has_own_out) {
    size_t own = 0;
    for (size_t i = 0; i < count; i++) {
        if (is_own(&found[i])) {
            found[own++] = found[i];
        }
    }
    *has_own_out = own > 0;
    return own > 0 ? own : count;
}

/* No daemon listens on the expected socket. Uses the only other daemon, or lists all there are. */
static bool use_other_daemon(int error) {
    static struct found_daemon found[DAEMONS_MAX];
    bool has_own;
    size_t count = servers_add(found, daemons_search(found));
    count = own_select(found, count, &has_own);
    if (!common_options.is_control_given && has_own && count == 1) {
        memcpy(common_options.control, found[0].control, sizeof(common_options.control));
        return true;
    }
    failure_print(error, found, count, has_own);
    return false;
}

/* True if a daemon runs that does not listen yet. */
static bool is_any_starting(void) {
    static struct found_daemon found[DAEMONS_MAX];
    const size_t count = daemons_search(found);
    for (size_t i = 0; i < count; i++) {
        if (found[i].is_readable && found[i].control[0] == '\0') {
            return true;
        }
    }
    return false;
}

bool command_find_daemon(void) {
    char host[65];
    int error;
    uint64_t waited_ms;
    unsigned looks = 0;
    const uint64_t begin_ms = clock_ms();
    host_name_get(host, sizeof(host));
    do {
        if (!common_options.is_control_given && !control_path_find(host, common_options.control)) {
            common_options.control[0] = '\0';
        }
        error = control_path_try(common_options.control);
        if (error == 0) {
            return true;
        }
        if (common_options.is_control_given && error != ENOENT && error != ECONNREFUSED) {
            break; /* waiting does not help */
        }
        sleep_ms(POLL_MS);
        waited_ms = clock_ms() - begin_ms;
    } while (++looks < FORK_LOOKS || (waited_ms < START_MS && is_any_starting()));
    return use_other_daemon(error);
}
