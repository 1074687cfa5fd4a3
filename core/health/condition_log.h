/* core/health/condition_log.h - the log entries for a health condition. Gossip thread. */
#ifndef CORE_HEALTH_CONDITION_LOG_H
#define CORE_HEALTH_CONDITION_LOG_H

#include "core/runtime/runtime_internal.h"

static inline void condition_log_raised(const struct henge_node *node, const char *name,
                                        enum henge_severity severity, const char *cause,
                                        const char *remedy) {
    log_write(&node->runtime->log,
              severity == HENGE_SEVERITY_CRITICAL ? HENGE_LOG_ERROR : HENGE_LOG_WARN,
              "%s: condition %s raised: %s; %s", node->config.name, name, cause, remedy);
}

/* It is a warning, because a log that shows only warnings must not end on a condition that is
 * over. */
static inline void condition_log_cleared(const struct henge_node *node, const char *name) {
    log_write(&node->runtime->log, HENGE_LOG_WARN, "%s: condition %s cleared", node->config.name,
              name);
}

#endif
