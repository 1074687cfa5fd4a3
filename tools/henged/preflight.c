/* preflight.c - see preflight.h. */
#include "tools/henged/preflight.h"
#include "admin/control/server.h"
#include "tools/henged/listen_check.h"
#include "admin/support/log.h"
#include "tools/henged/service.h"
#include "admin/support/web_page.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Below DESCRIPTORS_WANTED, the control server accepts fewer clients. */
enum {
    DESCRIPTORS_MIN = 64 + CONTROL_SPARED_DESCRIPTORS,
    DESCRIPTORS_WANTED = CONTROL_CLIENTS_MAX + CONTROL_SPARED_DESCRIPTORS
};

/* An existing socket is accepted, so that validation works while the daemon is running. */
static bool control_check(const struct admin_options *options, struct reason *reason) {
    char copy[CONTROL_PATH_BYTES];
    struct stat info;
    memcpy(copy, options->control, sizeof(copy));
    char *directory = dirname(copy);
    if (admin_options_own_control_dir(options)) {
        if (lstat(directory, &info) != 0 && errno == ENOENT) {
            directory = dirname(directory);
        } else if (!private_dir_check(directory, reason)) {
            return false;
        }
    }
    const int error = lstat(options->control, &info) == 0 ? 0 : errno;
    if (error == 0 && !S_ISSOCK(info.st_mode)) {
        return reason_set(reason, "%s exists and is not a socket; choose another path",
                          options->control);
    }
    if (error == ENOTDIR || faccessat(AT_FDCWD, directory, W_OK | X_OK, AT_EACCESS) != 0) {
        return reason_set(reason, "cannot create %s: %s; %s must be a writable directory",
                          options->control, strerror(errno), directory);
    }
    return true;
}

bool preflight_run(const struct admin_options *options) {
    struct reason reason;
    bool is_ok = service_raise_fd_limit(DESCRIPTORS_MIN, DESCRIPTORS_WANTED);
    if (!control_check(options, &reason)) {
        admin_log(HENGE_LOG_ERROR, "control: %s", reason.text);
        is_ok = false;
    }
    if (!web_page_validate(options->http, &reason) || !listen_check_overlap(options, &reason)) {
        admin_log(HENGE_LOG_ERROR, "http: %s", reason.text);
        is_ok = false;
    }
    if (options->validate) { /* a real start reports these when it binds */
        listen_check_warn(options);
    }
    return is_ok;
}
