/* top.c - `henge top`: a full-screen member list with sorting and filtering, refreshed every
 * second.
 *
 * It uses only a few escape sequences, which all current terminals support. terminal_leave restores
 * the terminal on exit, and from a handler before a signal terminates or stops the process. */
#include "tools/henge/inspect/top.h"
#include "admin/common/clock.h"
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "admin/common/utf8.h"
#include "admin/control/client.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

enum { REFRESH_MS = 1000, ASK_MS = 2000, LINES = 24, COLUMNS = 80, SCREEN_BYTES = 64 * 1024 };

/* ---- the terminal ---- */

static struct termios terminal_before;

/* Signal handlers call these two. */
static void terminal_write(const char *sequences) {
    if (write(STDOUT_FILENO, sequences, strlen(sequences)) < 0) {
        return; /* the terminal has gone */
    }
}

/* The second screen, without a cursor, wrapped lines, echo, and input by lines. */
static void terminal_enter(void) {
    struct termios raw = terminal_before;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    terminal_write("\033[?1049h\033[?25l\033[?7l");
}

static void terminal_leave(void) {
    terminal_write("\033[0m\033[?7h\033[?25h\033[?1049l");
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &terminal_before);
}

static void on_end(int signal_number) {
    terminal_leave();
    (void)signal(signal_number, SIG_DFL);
    (void)raise(signal_number); /* when this returns */
}

static void on_stop(int signal_number) {
    (void)signal_number;
    terminal_leave();
    (void)raise(SIGSTOP);
    terminal_enter();
}

static void on_resize(int signal_number) {
    (void)signal_number; /* it interrupts ppoll */
}

/* SIGTSTP and SIGWINCH come only in ppoll, with the mask *waiting_out: they would interrupt a
 * request to the daemon. */
static void signals_handle(sigset_t *waiting_out) {
    static const int ends[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGPIPE, SIGABRT, SIGSEGV, SIGBUS};
    sigset_t held;
    sigemptyset(&held);
    sigaddset(&held, SIGTSTP);
    sigaddset(&held, SIGWINCH);
    (void)sigprocmask(SIG_BLOCK, &held, waiting_out);
    sigdelset(waiting_out, SIGTSTP);
    sigdelset(waiting_out, SIGWINCH);
    for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++) {
        (void)signal(ends[i], on_end);
    }
    (void)signal(SIGTSTP, on_stop);
    (void)signal(SIGWINCH, on_resize);
}

/* ---- the daemon ---- */

/* NULL with the reason. command_ask would write it across the screen. */
static json_t *ask(const char *verb, const char *where, struct reason *reason) {
    json_t *request = command_request(verb);
    if (where != NULL) {
        json_put_text(request, "where", where);
    }
    request = command_addressed(request, ASK_MS);
    json_t *reply = control_client_ask(common_options.control, request, ASK_MS, reason);
    json_decref(request);
    utf8_make_printable(reply);
    if (reply != NULL && !json_flag(reply, "ok")) {
        (void)reason_set(reason, "%s",
                         json_text(reply, "error", "the daemon rejected the request"));
        json_decref(reply);
        return NULL;
    }
    return reply;
}

static void replace(json_t **old, json_t *new) {
    json_decref(*old);
    *old = new;
}

/* If the daemon does not answer, the last answers stay, with the reason. */
static void refresh(struct top *top) {
    struct reason reason = {""};
    json_t *info = ask("info", NULL, &reason);
    json_t *members = info != NULL ? ask("members", NULL, &reason) : NULL;
    json_t *ring = members != NULL ? ask("ring", NULL, &reason) : NULL;
    if (ring != NULL) {
        replace(&top->health, health_document(info, members, ring));
        replace(&top->ring, ring);
        if (top_is_where(top) && !top->is_typing) {
            json_t *some = ask("members", top->filter, &reason);
            if (some != NULL) {
                replace(&members, some);
            }
        }
        replace(&top->members, json_incref(members));
    }
    json_decref(members);
    json_decref(info);
    snprintf(top->problem, sizeof(top->problem), "%s", reason.text);
}

/* ---- */

static bool show(struct top *top) {
    struct winsize size = {0};
    const bool is_known = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0;
    fputs("\033[H\033[J", stdout);
    top_print(top, is_known ? size.ws_row : LINES, is_known ? size.ws_col : COLUMNS, stdout);
    return fflush(stdout) == 0;
}

/* The bytes of the first key: an escape sequence ends with a letter or '~'. */
static size_t key_bytes(const char *typed, size_t bytes) {
    size_t end = 2;
    if (bytes < 3 || typed[0] != '\033' || typed[1] != '[') {
        return 1;
    }
    while (end + 1 < bytes && (typed[end] < '@' || typed[end] > '~')) {
        end++;
    }
    return end + 1;
}

/* Waits for keys until then. False: quit, or the terminal has gone. */
static bool keys_take(struct top *top, uint64_t until_ms, const sigset_t *waiting) {
    char typed[64];
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    const uint64_t now_ms = clock_ms();
    const uint64_t wait_ms = until_ms > now_ms ? until_ms - now_ms : 0;
    const struct timespec wait = {.tv_sec = (time_t)(wait_ms / 1000),
                                  .tv_nsec = (long)(wait_ms % 1000) * 1000000};
    const int ready = ppoll(&input, 1, &wait, waiting);
    if (ready <= 0) {
        return ready == 0 || errno == EINTR;
    }
    const ssize_t bytes = read(STDIN_FILENO, typed, sizeof(typed));
    bool goes_on = bytes > 0;
    for (size_t at = 0; goes_on && at < (size_t)bytes;) {
        const size_t key = key_bytes(typed + at, (size_t)bytes - at);
        goes_on = top_key(top, typed + at, key);
        at += key;
    }
    return goes_on;
}

static int run(struct top *top) {
    sigset_t waiting;
    uint64_t due_ms = clock_ms() + REFRESH_MS;
    signals_handle(&waiting);
    terminal_enter();
    bool is_shown = show(top);
    while (is_shown && keys_take(top, due_ms, &waiting)) {
        if (clock_ms() >= due_ms) {
            refresh(top);
            due_ms = clock_ms() + REFRESH_MS;
        }
        is_shown = show(top);
    }
    terminal_leave();
    return is_shown ? COMMAND_OK : command_fail_output();
}

int verb_top(int argc, char **argv) {
    static const struct argp argp = {
        .doc = "Shows a full-screen member list, refreshed every second.\v"
               "Press n, z, s, h, r or l to sort by name, zone, state, share, round-trip time or "
               "time last seen, and the same key again to reverse the order. Press / to filter "
               "by any text, or by tags as in 'henge members --where'. The arrow and page keys "
               "scroll, and q quits.",
        .children = common_options_child};
    static char buffer[SCREEN_BYTES];
    struct top top = {.order = 'n'};
    command_parse(&argp, argc, argv, NULL);
    if (common_options.as_json || isatty(STDOUT_FILENO) == 0 ||
        tcgetattr(STDIN_FILENO, &terminal_before) != 0) {
        return command_fail("%s; use 'henge members --watch'",
                            common_options.as_json       ? "top does not support --json"
                            : isatty(STDOUT_FILENO) == 0 ? "standard output is not a terminal"
                                                         : "standard input is not a terminal");
    }
    if (!command_find_daemon()) {
        return COMMAND_FAILURE;
    }
    refresh(&top);
    int code = COMMAND_OK;
    if (top.health == NULL) {
        code = command_fail("%s", top.problem);
    } else {
        (void)setvbuf(stdout, buffer, _IOFBF, sizeof(buffer)); /* a screen in one piece */
        code = run(&top);
    }
    json_decref(top.health);
    json_decref(top.members);
    json_decref(top.ring);
    return code;
}
