/* A reader of the log that has stopped must not block the daemon. */
#include "admin/support/log.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool is_ready(int fd, short events) {
    struct pollfd one = {.fd = fd, .events = events};
    return poll(&one, 1, 0) == 1 && (one.revents & events) != 0;
}

/* A terminal that is nearly full: poll reports it as writable, but a line does not fit. */
static int terminal_nearly_full(int *screen_out) {
    char block[256];
    memset(block, 'x', sizeof(block));
    *screen_out = posix_openpt(O_RDWR | O_NOCTTY);
    cr_assert(*screen_out >= 0 && grantpt(*screen_out) == 0 && unlockpt(*screen_out) == 0);
    int terminal = open(ptsname(*screen_out), O_WRONLY | O_NOCTTY | O_NONBLOCK);
    cr_assert_geq(terminal, 0);
    for (int i = 0; i < 10000 && write(terminal, block, sizeof(block)) > 0; i++) {
    }
    for (int i = 0; i < 10000 && !is_ready(terminal, POLLOUT); i++) {
        cr_assert_gt(read(*screen_out, block, 64), 0);
    }
    cr_assert(is_ready(terminal, POLLOUT));
    cr_assert_eq(fcntl(terminal, F_SETFL, O_WRONLY), 0); /* as a shell hands it to a program */
    return terminal;
}

Test(admin_log, a_stopped_terminal_does_not_block_logging, .timeout = 60) {
    static char line[1500], shown[1 << 16];
    int screen;
    memset(line, 'y', sizeof(line) - 1);
    cr_assert_eq(dup2(terminal_nearly_full(&screen), STDERR_FILENO), STDERR_FILENO);
    admin_log_init(HENGE_LOG_INFO, false);
    for (int i = 0; i < 100; i++) {
        admin_log(HENGE_LOG_INFO, "%s", line);
    }
    size_t used = 0;
    for (int i = 0; i < 10000 && !strstr(shown, "lines lost before"); i++) {
        while (used < sizeof(shown) - 1 && is_ready(screen, POLLIN)) {
            ssize_t bytes = read(screen, shown + used, sizeof(shown) - 1 - used);
            cr_assert_gt(bytes, 0);
            used += (size_t)bytes;
            shown[used] = '\0';
        }
        admin_log(HENGE_LOG_INFO, "read again");
        usleep(1000);
    }
    cr_assert(strstr(shown, "lines lost before"));
}
