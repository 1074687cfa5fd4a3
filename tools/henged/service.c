/* service.c - see service.h. */
#include "tools/henged/service.h"
#include "admin/common/clock.h"
#include "admin/support/log.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

bool service_raise_fd_limit(unsigned needed, unsigned wanted) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        admin_log(HENGE_LOG_ERROR, "getrlimit: %s", strerror(errno));
        return false;
    }
    if (limit.rlim_cur >= wanted) {
        return true;
    }
    if (limit.rlim_max >= needed) {
        limit.rlim_cur = limit.rlim_max < wanted ? limit.rlim_max : wanted;
        if (setrlimit(RLIMIT_NOFILE, &limit) == 0) {
            return true;
        }
    }
    admin_log(HENGE_LOG_ERROR,
              "too few file descriptors: the limit on open files (RLIMIT_NOFILE, `ulimit -n`) is "
              "%llu, but henged needs %u",
              (unsigned long long)limit.rlim_max, needed);
    return false;
}

/* ---- signals ---- */

/* timeout(1) sends its signal twice in a row, which is one request to stop. A repeat therefore
 * interrupts the leave only after SIGNAL_ONCE_MS. Less is lost by not waiting for handlers, so
 * SIGNAL_DUPLICATE_MS is enough for that. */
enum { SIGNAL_DUPLICATE_MS = 50, SIGNAL_ONCE_MS = 1000 };

static bool was_on_terminal; /* henged was started on a terminal that still exists */
static uint64_t leaving_ms;
static atomic_bool is_stop_repeated;

/* True if there is a controlling terminal; standard input and output may be redirected. */
static bool is_on_terminal(void) {
    int fd = open("/dev/tty", O_RDONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0) {
        close(fd);
    }
    return fd >= 0;
}

/* signalfd would also report a signal that is ignored: add only those that are not. */
static void add_unless_ignored(sigset_t *signals, int signal) {
    struct sigaction before;
    if (sigaction(signal, NULL, &before) != 0 || before.sa_handler != SIG_IGN) {
        sigaddset(signals, signal);
    }
}

int service_signals_open(void) {
    sigset_t signals;
    int fd = -1;
    was_on_terminal = is_on_terminal();
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    add_unless_ignored(&signals, SIGINT);
    add_unless_ignored(&signals, SIGHUP);
    if (sigprocmask(SIG_BLOCK, &signals, NULL) == 0) {
        fd = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    }
    if (fd < 0) {
        admin_log(HENGE_LOG_ERROR, "signalfd: %s", strerror(errno));
    }
    return fd;
}

bool service_is_stop_repeated(void) {
    return is_stop_repeated;
}

static void on_signal_again(int number) {
    const uint64_t elapsed_ms = clock_ms() - leaving_ms;
    is_stop_repeated = elapsed_ms > SIGNAL_DUPLICATE_MS;
    if (elapsed_ms <= SIGNAL_ONCE_MS) {
        return;
    }
    (void)signal(number, SIG_DFL);
    (void)raise(number);
    _exit(128 + number); /* in process 1 of a container the kernel ignores the raised signal */
}

/* Leaving may wait for a resolver, or for members that do not answer, so a second signal terminates
 * henged immediately. */
static void second_signal_allow(void) {
    static const int numbers[] = {SIGTERM, SIGINT};
    /* SA_NODEFER: the handler raises the signal again, which must not be blocked. */
    const struct sigaction action = {.sa_handler = on_signal_again,
                                     .sa_flags = SA_RESTART | SA_NODEFER};
    sigset_t blocked;
    sigset_t wanted;
    leaving_ms = clock_ms();
    (void)sigprocmask(SIG_BLOCK, NULL, &blocked);
    sigemptyset(&wanted);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        if (sigismember(&blocked, numbers[i]) == 1) { /* the others are ignored */
            (void)sigaction(numbers[i], &action, NULL);
            sigaddset(&wanted, numbers[i]);
        }
    }
    (void)sigprocmask(SIG_UNBLOCK, &wanted, NULL);
}

static bool is_terminal_gone(void) {
    return was_on_terminal && !is_on_terminal();
}

void service_check_terminal(void) {
    static bool was_gone; /* its SIGHUP may still arrive: wait for one more check */
    bool is_gone = is_terminal_gone();
    if (is_gone && was_gone) {
        was_on_terminal = false;
    }
    was_gone = is_gone;
}

enum service_order service_order_take(int signal_fd) {
    struct signalfd_siginfo info;
    if (read(signal_fd, &info, sizeof(info)) != (ssize_t)sizeof(info)) {
        return SERVICE_GO_ON;
    }
    if (info.ssi_signo == SIGHUP && !is_terminal_gone()) {
        admin_log(HENGE_LOG_INFO, "SIGHUP: reloading the settings");
        return SERVICE_RELOAD;
    }
    second_signal_allow();
    admin_log(HENGE_LOG_INFO, "%s: stopping; send SIGTERM again to exit immediately",
              info.ssi_signo == SIGHUP   ? "the terminal was closed"
              : info.ssi_signo == SIGINT ? "SIGINT"
                                         : "SIGTERM");
    return SERVICE_STOP;
}
