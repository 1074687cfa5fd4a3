/* path.c - see path.h. */
#include "admin/control/path.h"
#include "base/parent_only.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* The $XDG_RUNTIME_DIR of this process; NULL: it has none. */
static const char *runtime_dir(void) {
    const char *dir = getenv("XDG_RUNTIME_DIR");
    return dir != NULL && dir[0] == '/' ? dir : NULL;
}

/* `dir` NULL: in /tmp. `name` NULL: the directory of a cluster. */
static bool path_in(const char *dir, const char *name, char path_out[CONTROL_PATH_BYTES]) {
    const unsigned user = (unsigned)geteuid();
    const size_t bytes = CONTROL_PATH_BYTES;
    int printed;
    if (name == NULL) {
        printed = dir != NULL ? snprintf(path_out, bytes, "%s/henge", dir)
                              : snprintf(path_out, bytes, "/tmp/henge-%u-cluster", user);
    } else {
        printed = dir != NULL ? snprintf(path_out, bytes, "%s/henge-%s.sock", dir, name)
                              : snprintf(path_out, bytes, "/tmp/henge-%u/%s.sock", user, name);
    }
    return printed >= 0 && printed < CONTROL_PATH_BYTES;
}

/* True if the path exists and belongs to this user. */
static bool is_own_file(const char *path) {
    struct stat info;
    return lstat(path, &info) == 0 && info.st_uid == geteuid();
}

int control_path_try(const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof(address.sun_path)) {
        return ENAMETOOLONG;
    }
    memcpy(address.sun_path, path, strlen(path) + 1);
    int fd = parent_only_socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    int error = fd < 0 ? errno : 0;
    if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) != 0) {
        error = errno == EAGAIN ? 0 : errno; /* the backlog is full: a busy daemon */
    }
    if (fd >= 0) {
        parent_only_close(fd);
    }
    return error;
}

/* A daemon that was killed leaves its socket file. */
static bool is_left_behind(const char *path) {
    return control_path_try(path) == ECONNREFUSED;
}

bool control_path_find(const char *name, char path_out[CONTROL_PATH_BYTES]) {
    char login[sizeof("/run/user/") + 10];
    snprintf(login, sizeof(login), "/run/user/%u", (unsigned)geteuid());
    const char *const dirs[] = {runtime_dir(), login, NULL};
    /* One that is not of a login was chosen by the user: look nowhere else. */
    const bool is_chosen = dirs[0] != NULL && strcmp(dirs[0], login) != 0;
    for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]) && !is_chosen; i++) {
        if (path_in(dirs[i], name, path_out) && is_own_file(path_out) &&
            (name == NULL || !is_left_behind(path_out))) {
            return true;
        }
    }
    return path_in(dirs[0], name, path_out);
}

bool control_path_default(const char *name, char path_out[CONTROL_PATH_BYTES]) {
    return path_in(runtime_dir(), name, path_out);
}

bool private_dir_ensure(const char *path, struct reason *reason) {
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return reason_set(reason, "cannot create directory %s: %s", path, strerror(errno));
    }
    return private_dir_check(path, reason);
}

bool private_dir_check(const char *path, struct reason *reason) {
    struct stat info;
    if (lstat(path, &info) != 0) {
        return reason_set(reason, "cannot read the attributes of %s: %s", path, strerror(errno));
    }
    /* Everybody may write to /tmp: another user may have created this path first. */
    if (!S_ISDIR(info.st_mode) || info.st_uid != geteuid()) {
        return reason_set(reason, "%s is not a directory owned by this user", path);
    }
    if ((info.st_mode & 077) != 0) {
        return reason_set(reason, "%s is accessible to other users (mode %o); run: chmod 700 %s",
                          path, (unsigned)(info.st_mode & 0777), path);
    }
    return true;
}

void host_name_get(char *name_out, size_t name_bytes) {
    if (name_bytes == 0) {
        return;
    }
    if (gethostname(name_out, name_bytes) != 0) {
        name_out[0] = '\0';
    }
    name_out[name_bytes - 1] = '\0';
}
