/* log.c - see log.h. */
#include "admin/support/log.h"
#include "admin/common/json_tools.h"
#include "admin/common/clock.h"
#include "admin/common/utf8.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LINE_BYTES_MAX = 2048 };

/* A reload changes them while other threads log. */
static _Atomic(enum henge_log_level) log_level = HENGE_LOG_INFO;
static atomic_bool log_as_json;

/* Standard error, opened again without blocking if it is a pipe or a terminal. A full pipe or a
 * stopped terminal must not block a thread that logs. O_NONBLOCK on the inherited descriptor would
 * also change it for the other processes that share it. */
static struct {
    int fd;
    bool is_socket;
} sink = {.fd = STDERR_FILENO};

static thread_local const struct henge_log *bound;

static const char *const level_words[] = {"error", "warn", "info", "debug"};

static void sink_open(void) {
    struct stat info;
    if (fstat(STDERR_FILENO, &info) != 0) {
        return;
    }
    sink.is_socket = S_ISSOCK(info.st_mode);
    if (S_ISFIFO(info.st_mode) || S_ISCHR(info.st_mode)) {
        int fd = open("/proc/self/fd/2", O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
        sink.fd = fd >= 0 ? fd : STDERR_FILENO; /* may belong to another user; poll() then prevents
                                                   most blocking */
    }
}

const struct henge_log *admin_log_bind(const struct henge_log *log) {
    const struct henge_log *before = bound;
    bound = log;
    return before;
}

const struct henge_log *admin_log_bound(void) {
    return bound;
}

void admin_log_change(enum henge_log_level level, bool as_json) {
    log_level = level;
    log_as_json = as_json;
}

void admin_log_init(enum henge_log_level level, bool as_json) {
    admin_log_change(level, as_json);
    sink_open();
}

bool admin_log_level_parse(const char *text, enum henge_log_level *level_out) {
    for (size_t i = 0; i < sizeof(level_words) / sizeof(level_words[0]); i++) {
        if (strcasecmp(text, level_words[i]) == 0) {
            *level_out = (enum henge_log_level)i;
            return true;
        }
    }
    return false;
}

const char *admin_log_level_text(enum henge_log_level level) {
    return (size_t)level < sizeof(level_words) / sizeof(level_words[0]) ? level_words[level] : "?";
}

static ssize_t sink_put(const char *text, size_t bytes) {
    return sink.is_socket ? send(sink.fd, text, bytes, MSG_DONTWAIT | MSG_NOSIGNAL)
                          : write(sink.fd, text, bytes);
}

/* True if the whole line was written. After a partial line, the next one starts on a new line. */
static bool sink_write(const char *text, size_t bytes) {
    static bool is_cut;
    struct pollfd out = {.fd = sink.fd, .events = POLLOUT};
    if (poll(&out, 1, 0) == 0 || (is_cut && sink_put("\n", 1) != 1)) {
        return false;
    }
    ssize_t written = sink_put(text, bytes);
    is_cut = written > 0 && written < (ssize_t)bytes;
    return written == (ssize_t)bytes;
}

/* Counts the lines that are dropped. The next line that is written is followed by their number. */
static void line_write(const char *line, size_t bytes) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static unsigned lost;
    char notice[64];
    pthread_mutex_lock(&lock);
    if (!sink_write(line, bytes)) {
        lost++;
    } else if (lost > 0) {
        int count =
            snprintf(notice, sizeof(notice),
                     log_as_json ? "{\"lines_lost\": %u}\n" : "(%u lines lost before)\n", lost);
        lost = sink_write(notice, (size_t)count) ? 0 : lost;
    }
    pthread_mutex_unlock(&lock);
}

/* Messages quote metadata and requests, which must not control a terminal or forge a line. */
static void text_write(const char *time, enum henge_log_level level, const char *message) {
    char text[LINE_BYTES_MAX];
    char *escaped = utf8_printable(message);
    int bytes = snprintf(text, sizeof(text) - 1, "%s %-5s %s", time, admin_log_level_text(level),
                         escaped != NULL ? escaped : "(message lost: out of memory)");
    free(escaped);
    size_t used = bytes < 0 ? 0 : (size_t)bytes;
    used = used > sizeof(text) - 2 ? sizeof(text) - 2 : used;
    text[used++] = '\n';
    line_write(text, used);
}

static void json_write(const char *time, enum henge_log_level level, const char *message,
                       json_t *fields) {
    json_t *object = json_object();
    json_put_text(object, "time", time);
    json_put_text(object, "level", admin_log_level_text(level));
    json_put_text(object, "message", message);
    (void)json_object_update_missing(object, fields);
    size_t bytes = 0;
    char *text = json_line(object, &bytes);
    if (text != NULL) {
        line_write(text, bytes);
    }
    free(text);
    json_decref(object);
}

static void bound_write(enum henge_log_level level, const char *message) {
    char *escaped = bound->write != NULL && level <= bound->level ? utf8_printable(message) : NULL;
    if (escaped != NULL) {
        bound->write(bound->context, level, escaped);
        free(escaped);
    }
}

void admin_log_fields(enum henge_log_level level, const char *message, json_t *fields) {
    if (bound != NULL) {
        bound_write(level, message);
        return;
    }
    if (level > log_level) {
        return;
    }
    char time[TIME_TEXT_BYTES];
    (void)time_text(time_now_ms(), time);
    if (log_as_json) {
        json_write(time, level, message, fields);
    } else {
        text_write(time, level, message);
    }
}

void admin_log_hook(void *context, enum henge_log_level level, const char *line) {
    (void)context;
    admin_log_fields(level, line, NULL);
}

void admin_log(enum henge_log_level level, const char *format, ...) {
    char line[LINE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    admin_log_hook(NULL, level, line);
}
