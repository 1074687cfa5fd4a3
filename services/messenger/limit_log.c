/* services/messenger/limit_log.c - see limit_log.h. */
#include "services/messenger/limit_log.h"
#include "services/messenger/messenger_internal.h"
#include <errno.h>

static const struct {
    enum henge_log_level level;
    const char *text;
} limits[LIMITS] = {
    [LIMIT_CONNECTIONS] = {HENGE_LOG_WARN, "cannot open or accept a connection, because it has "
                                           "reached connections_max; raise that option"},
    /* Applications may use this one for flow control. */
    [LIMIT_REQUESTS] = {HENGE_LOG_INFO, "refuses requests, because requests_max are in flight; "
                                        "retry when one has ended, or raise that option"},
    [LIMIT_SHARED_STREAMS] = {HENGE_LOG_WARN,
                              "cannot open a connection, because the runtime has all the "
                              "connections that threads = 0 allows; give the runtime threads"},
    [LIMIT_DESCRIPTORS] = {HENGE_LOG_WARN, "cannot open a connection, because no file descriptor "
                                           "is left; raise RLIMIT_NOFILE (ulimit -n)"},
    [LIMIT_PORTS] = {HENGE_LOG_WARN, "cannot open a connection, because no local address and port "
                                     "are available; check net.ipv4.ip_local_port_range"}};

SLOW_PATH void limit_log(struct henge_messenger *messenger, enum limit limit) {
    const struct service_env *env = messenger->env;
    uint32_t withheld;
    if (log_pace_is_due(&messenger->limit_paces[limit], limits[limit].text, env_now_ns(env),
                        &withheld)) {
        log_write(env->log, limits[limit].level, "%s: messenger \"%s\" of service %u %s",
                  env->config->name, messenger->name, messenger->settings.service,
                  limits[limit].text);
    }
}

void limit_log_connect_error(struct henge_messenger *messenger, int error) {
    if (error == EMFILE || error == ENFILE) {
        limit_log(messenger, LIMIT_DESCRIPTORS);
    } else if (error == EADDRNOTAVAIL) {
        limit_log(messenger, LIMIT_PORTS);
    }
}
