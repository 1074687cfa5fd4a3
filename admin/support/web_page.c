/* web_page.c - see web_page.h. */
#include "admin/support/web_page.h"
#include "admin/common/clock.h"
#include "admin/common/sibling.h"
#include "admin/support/log.h"
#include "admin/control/path.h"
#include "base/parent_only.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static const char program[] = "henge-http";
enum {
    CHILD_LISTEN_FD = 3,
    CALM_MS = 60 * 1000, /* what runs for so long was started well */
    PAUSE_MS = 5 * 1000,
    PAUSE_MAX_MS = 3600 * 1000,
    IN_USE_LOOK_MS = 20
};

static const char *search_path(void) {
    const char *places = getenv("PATH");
    return places != NULL ? places : "/usr/bin:/bin";
}

static bool is_in_directory(const char *file, const char *subdirectory, char path_out[PATH_MAX]) {
    const char *slash = strrchr(file, '/');
    return slash != NULL &&
           snprintf(path_out, PATH_MAX, "%.*s/%s%s", (int)(slash - file), file, subdirectory,
                    program) < PATH_MAX &&
           access(path_out, X_OK) == 0;
}

/* Covers the build tree, PREFIX/lib and PREFIX/lib/ARCHITECTURE. */
static bool is_near_library(char path_out[PATH_MAX]) {
    Dl_info library;
    return dladdr(program, &library) != 0 && library.dli_fname != NULL &&
           strstr(library.dli_fname, "libhenge-admin") != NULL &&
           (is_in_directory(library.dli_fname, "", path_out) ||
            is_in_directory(library.dli_fname, "../bin/", path_out) ||
            (strstr(library.dli_fname, "-linux-") != NULL &&
             is_in_directory(library.dli_fname, "../../bin/", path_out)));
}

/* Looks next to the executable, where libhenge-admin.so is installed, and then in PATH, where an
 * empty entry is the working directory. */
static bool program_find(char path_out[PATH_MAX]) {
    if ((sibling_path(program, path_out) && access(path_out, X_OK) == 0) ||
        is_near_library(path_out)) {
        return true;
    }
    for (const char *at = search_path();; at++) {
        const int bytes = (int)strcspn(at, ":");
        snprintf(path_out, PATH_MAX, "%.*s%s%s", bytes, at, bytes > 0 ? "/" : "", program);
        if (access(path_out, X_OK) == 0) {
            return true;
        }
        at += bytes;
        if (*at == '\0') {
            return false;
        }
    }
}

bool web_page_validate(const char *address, struct reason *reason) {
    char path[PATH_MAX];
    if (address[0] == '\0') {
        return true;
    }
    return http_address_check(address, reason) &&
           (program_find(path) ||
            reason_set(reason, "%s was not found next to %s or in PATH; install it or unset http",
                       program, program_invocation_short_name));
}

/* Standard input is the pipe that ends with the parent, descriptor 3 the socket, and no other one
 * is open there but standard output and error. Returns an errno. */
static int child_start(pid_t *pid_out, int keepalive_fd, int listen_fd, const char *control) {
    char path[PATH_MAX];
    char search[PATH_MAX];
    char listen_option[] = "--listen-fd=3";
    char control_option[CONTROL_PATH_BYTES + sizeof("--control=")];
    char *arguments[] = {(char *)(uintptr_t)program, listen_option, control_option, NULL};
    char *environment[] = {search, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    snprintf(control_option, sizeof(control_option), "--control=%s", control);
    snprintf(search, sizeof(search), "PATH=%s", search_path());
    sigemptyset(&none);
    int error = posix_spawn_file_actions_init(&actions);
    if (error != 0) {
        return error;
    }
    error = posix_spawnattr_init(&attributes);
    if (error == 0) {
        (void)posix_spawn_file_actions_adddup2(&actions, keepalive_fd, STDIN_FILENO);
        (void)posix_spawn_file_actions_adddup2(&actions, listen_fd, CHILD_LISTEN_FD);
        (void)posix_spawn_file_actions_addclosefrom_np(&actions, CHILD_LISTEN_FD + 1);
        (void)posix_spawnattr_setsigmask(&attributes, &none);
        (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
        error = program_find(path)
                    ? posix_spawn(pid_out, path, &actions, &attributes, arguments, environment)
                    : ENOENT;
        (void)posix_spawnattr_destroy(&attributes);
    }
    (void)posix_spawn_file_actions_destroy(&actions);
    return error;
}

/* If a forked child kept the writing end, henge-http would outlive this process, with its port. */
static bool keepalive_open(int ends[2]) {
    parent_only_lock();
    bool is_open = pipe2(ends, O_CLOEXEC) == 0;
    if (is_open && parent_only_take(ends[1]) < 0) {
        close(ends[0]);
        is_open = false;
    }
    parent_only_unlock();
    return is_open;
}

bool web_page_start(struct web_page *page, const char *control) {
    int keepalive[2];
    page->started_ms = clock_ms();
    if (!keepalive_open(keepalive)) {
        admin_log(HENGE_LOG_ERROR, "http: %s", strerror(errno));
        return false;
    }
    /* If standard input was closed, the socket may be descriptor 0, which the child replaces. */
    parent_only_lock();
    const int listen_fd =
        parent_only_take(fcntl(page->listen_fd, F_DUPFD_CLOEXEC, CHILD_LISTEN_FD));
    parent_only_unlock();
    const int error =
        listen_fd >= 0 ? child_start(&page->pid, keepalive[0], listen_fd, control) : errno;
    if (listen_fd >= 0) {
        parent_only_close(listen_fd);
    }
    close(keepalive[0]);
    if (error != 0) {
        parent_only_close(keepalive[1]);
        page->pid = 0;
        admin_log(HENGE_LOG_ERROR, "http: cannot run %s, which must be next to %s or in PATH: %s",
                  program, program_invocation_short_name, strerror(error));
        return false;
    }
    page->keepalive_fd = keepalive[1];
    return true;
}

/* If the parent was killed and is restarted immediately, its last child may still be exiting. */
static int listen_on(const char *address, unsigned in_use_ms, struct reason *reason) {
    const uint64_t until_ms = clock_ms() + in_use_ms;
    int fd = http_listen(address, reason);
    bool is_in_use = fd < 0 && errno == EADDRINUSE;
    if (is_in_use && in_use_ms >= 1000) {
        admin_log(HENGE_LOG_WARN, "http: %s; retrying for %u s", reason->text, in_use_ms / 1000);
    }
    while (is_in_use && clock_ms() < until_ms) {
        (void)poll(NULL, 0, IN_USE_LOOK_MS);
        fd = http_listen(address, reason);
        is_in_use = fd < 0 && errno == EADDRINUSE;
    }
    return fd;
}

bool web_page_open(struct web_page *page, const char *address, unsigned in_use_ms,
                   struct reason *reason) {
    if (address[0] == '\0') {
        return true;
    }
    page->listen_fd = listen_on(address, in_use_ms, reason);
    page->is_open = page->listen_fd >= 0;
    if (page->is_open && http_url(page->listen_fd, page->url)) {
        admin_log(HENGE_LOG_INFO, "http: the page is at %s%s", page->url,
                  http_is_local(page->listen_fd)
                      ? ""
                      : "; anyone who can reach it can read the names, addresses and "
                        "metadata of all members");
    }
    return page->is_open;
}

/* A program that ends as soon as it is started, again and again, is started ever less often. */
static void pause_set(struct web_page *page) {
    const bool was_calm = clock_ms() - page->started_ms >= CALM_MS;
    const unsigned longer_ms = page->pause_ms == 0 ? PAUSE_MS : 2 * page->pause_ms;
    page->pause_ms = was_calm ? 0 : longer_ms < PAUSE_MAX_MS ? longer_ms : PAUSE_MAX_MS;
}

/* An error of waitpid also means that it has ended: SIGCHLD may be ignored, or an application
 * may have reaped it. */
static bool has_ended(const struct web_page *page) {
    return waitpid(page->pid, NULL, WNOHANG) != 0;
}

void web_page_check(struct web_page *page, const char *control) {
    if (!page->is_open) {
        return;
    }
    if (page->pid != 0 && has_ended(page)) {
        pause_set(page);
        admin_log(HENGE_LOG_WARN, "http: %s exited; restarting it", program);
        parent_only_close(page->keepalive_fd);
        page->pid = 0;
    }
    if (page->pid == 0 && clock_ms() - page->started_ms >= page->pause_ms &&
        !web_page_start(page, control)) {
        pause_set(page);
    }
}

/* SIGKILL also ends a stopped process. It has nothing to save. */
void web_page_close(struct web_page *page) {
    if (!page->is_open) {
        return;
    }
    parent_only_close(page->listen_fd);
    if (page->pid != 0) {
        parent_only_close(page->keepalive_fd);
        if (!has_ended(page)) {
            (void)kill(page->pid, SIGKILL);
            (void)waitpid(page->pid, NULL, 0);
        }
    }
    page->is_open = false;
}
