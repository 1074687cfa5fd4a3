/* bench/daemon/daemon_henged.c - a henged in a cluster of nodes that run in this process; see
 * daemon.h. */
#include "bench/daemon/daemon.h"
#include "bench/common/crowd.h"
#include "bench/common/daemons.h"
#include "admin/common/json_tools.h"
#include "admin/control/client.h"
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ASK_TIMEOUT_MS = 5000, CONTROL_BYTES = 108 };
enum { HOST = 250 }; /* serf's agents count from 1 */

static struct crowd crowd;
static char directory[128];
static char control[CONTROL_BYTES + 32];

/* ---- programs ---- */

/* fork() would copy the page tables of a thousand nodes, and that counts as the program's start.
 * vfork() lets the child run in this process's memory until it is another program. */
pid_t program_start(const char *const *words) {
    const pid_t parent = getpid();
    const int nowhere = open("/dev/null", O_RDWR | O_CLOEXEC);
    /* prctl, getppid and dup2 touch no memory. NOLINTBEGIN(clang-analyzer-*) */
    const pid_t child = vfork();
    if (child == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() == parent && dup2(nowhere, STDOUT_FILENO) >= 0 &&
            dup2(nowhere, STDERR_FILENO) >= 0) {
            (void)execvp(words[0], (char *const *)words);
        }
        _exit(127);
    }
    /* NOLINTEND(clang-analyzer-*) */
    close(nowhere);
    return child;
}

void program_stop(pid_t pid) {
    if (pid > 0) {
        (void)kill(pid, SIGKILL);
        (void)waitpid(pid, NULL, 0);
    }
}

const char *own_address(char text_out[ADDRESS_BYTES], size_t host) {
    const unsigned run = (unsigned)getpid() % (200 * 250);
    snprintf(text_out, ADDRESS_BYTES, "127.%u.%u.%zu", 10 + run / 250, 1 + run % 250, host);
    return text_out;
}

/* ---- the other members ---- */

static bool open_all(size_t members) {
    daemons_begin(directory);
    snprintf(control, sizeof(control), "%s/henged.sock", directory);
    return crowd_open(&crowd, members > 1 ? members - 1 : 1);
}

static void close_all(void) {
    crowd_close(&crowd);
    daemons_end(directory);
}

/* ---- the daemon ---- */

static pid_t start(void) {
    char path[256];
    char address[ADDRESS_BYTES];
    char bind[ADDRESS_BYTES + 8];
    snprintf(path, sizeof(path), "%s/henged", daemon_bin());
    snprintf(bind, sizeof(bind), "%s:7946", own_address(address, HOST));
    const char *const words[] = {path,     "--name",      "henged", "--bind",  bind,
                                 "--join", crowd.seed,    "--key",  crowd_key, "--control",
                                 control,  "--log-level", "error",  NULL};
    return program_start(words);
}

static size_t ask(void) {
    struct reason reason;
    json_t *request = json_object();
    json_put_text(request, "verb", "info");
    json_t *reply = control_client_ask(control, request, ASK_TIMEOUT_MS, &reason);
    const size_t alive = (size_t)json_number(reply, "members_alive", 0);
    const size_t seen = reply != NULL && alive == 0 ? 1 : alive; /* it has no view yet */
    json_decref(request);
    json_decref(reply);
    return seen;
}

const struct subject subject_henged = {.name = "henged",
                                       .has_goals = true,
                                       .open = open_all,
                                       .close = close_all,
                                       .start = start,
                                       .ask = ask};
