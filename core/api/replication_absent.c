/* core/api/replication_absent.c - replication_check.h for a build with HENGE_REPLICATION=OFF. */
#include "core/api/replication_check.h"
#include <stdio.h>
#include <string.h>

#define ABSENT "henge was built without the managed topology and replication"

/* The runtime reads three of the topology.* settings itself. */
static bool needs_replication(const char *key) {
    return strncmp(key, "topology.", strlen("topology.")) == 0 &&
           strcmp(key, "topology.init_members") != 0 && strcmp(key, "topology.replicas") != 0 &&
           strcmp(key, "topology.stall_ms") != 0;
}

static bool differs(const struct henge_config *one, const struct henge_config *other,
                    const char *key) {
    char values[2][HENGE_PATH_BYTES];
    return henge_config_get(one, key, values[0], sizeof(values[0])) != HENGE_OK ||
           henge_config_get(other, key, values[1], sizeof(values[1])) != HENGE_OK ||
           strcmp(values[0], values[1]) != 0;
}

bool replication_check(const struct henge_log *log, const struct henge_config *config, char *reason,
                       size_t reason_bytes) {
    if (config->topology_store[0] != '\0') {
        snprintf(reason, reason_bytes,
                 "topology.store: " ABSENT "; unset it and set weight = 0 to only route requests, "
                 "or use a build with replication");
        return false;
    }
    struct henge_config defaults;
    henge_config_init_sized(&defaults, config->size_bytes, config->preset);
    const struct henge_config_key *setting;
    for (size_t i = 0; (setting = henge_config_describe(i)) != NULL; i++) {
        if (needs_replication(setting->key) && differs(config, &defaults, setting->key)) {
            log_write(log, HENGE_LOG_WARN, "%s: %s is ignored, because " ABSENT, config->name,
                      setting->key);
        }
    }
    return true;
}
