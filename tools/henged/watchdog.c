/* watchdog.c - see watchdog.h. */
#include "tools/henged/watchdog.h"
#include "admin/support/log.h"
#include "tools/daemon/notify.h"

#include <stdlib.h>
#include <unistd.h>

enum { CHECKS_PER_TIMEOUT = 6, PERIOD_MIN_MS = 10, MISSES_LOGGED = 3 };

/* Returns 0 if the variable is unset or not a number. */
static uint64_t environment_number(const char *name) {
    const char *text = getenv(name);
    if (text == NULL || text[0] < '0' || text[0] > '9') {
        return 0;
    }
    char *end;
    const uint64_t number = strtoull(text, &end, 10);
    return *end == '\0' ? number : 0;
}

void watchdog_init(struct watchdog *watchdog) {
    const uint64_t timeout_us = environment_number("WATCHDOG_USEC");
    const uint64_t pid = environment_number("WATCHDOG_PID");
    const bool is_enabled = timeout_us > 0 && (pid == 0 || pid == (uint64_t)getpid());
    const uint64_t period_ms = timeout_us / 1000 / CHECKS_PER_TIMEOUT;
    *watchdog =
        (struct watchdog){.period_ms = period_ms > PERIOD_MIN_MS ? period_ms : PERIOD_MIN_MS,
                          .due_ms = is_enabled ? 0 : UINT64_MAX};
}

/* Returns NULL if every loop has made progress. */
static const char *stalled_loop(const struct watchdog *watchdog, const struct henge_stats *stats) {
    if (stats->turns_io == watchdog->turns_io) {
        return "network";
    }
    if (stats->turns_gossip == watchdog->turns_gossip) {
        return "gossip";
    }
    return stats->turns_detector == watchdog->turns_detector ? "failure detector" : NULL;
}

void watchdog_check(struct watchdog *watchdog, struct henge_node *node, uint64_t now_ms) {
    if (now_ms < watchdog->due_ms) {
        return;
    }
    watchdog->due_ms = now_ms + watchdog->period_ms;
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    const char *stalled =
        henge_stats_get(node, &stats) == HENGE_OK ? stalled_loop(watchdog, &stats) : "runtime";
    if (stalled == NULL) {
        supervisor_alive();
        watchdog->turns_io = stats.turns_io;
        watchdog->turns_gossip = stats.turns_gossip;
        watchdog->turns_detector = stats.turns_detector;
        watchdog->misses = 0;
    } else if (++watchdog->misses == MISSES_LOGGED) {
        admin_log(HENGE_LOG_ERROR,
                  "watchdog: the %s loop has stalled; the service manager will restart henged "
                  "unless it resumes",
                  stalled);
    }
    /* An idle thread sleeps indefinitely, which would look like a stall. */
    henge_runtime_wake(henge_node_runtime(node));
}
