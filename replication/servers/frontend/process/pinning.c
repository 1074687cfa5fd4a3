/* pinning.c - see pinning.h. */
#include "replication/servers/frontend/process/pinning.h"

#include "replication/servers/frontend/support/log.h"

#include <stdio.h>
#include <string.h>

enum { SPARE_CPUS = 1 }; /* for syncs and compactions */

bool pinning_configure(struct pinning *pinning, const struct server_settings *settings,
                       char *reason) {
    const uint32_t workers = (uint32_t)settings->shards;
    pinning->cpus = cpus_allowed();
    if (strcmp(settings->pin, "auto") == 0) {
        pinning->is_enabled = cpus_suit_pinning(&pinning->cpus, workers, SPARE_CPUS);
        return true;
    }
    pinning->is_enabled = strcmp(settings->pin, "yes") == 0;
    if (!pinning->is_enabled && strcmp(settings->pin, "no") != 0) {
        snprintf(reason, HENGE_REASON_BYTES, "pin or KV_PIN must be auto, yes or no");
        return false;
    }
    if (pinning->is_enabled && pinning->cpus.count < workers) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "pin = yes needs a CPU for each of the %u workers, but this process may use only "
                 "%u; unset it",
                 workers, pinning->cpus.count);
        return false;
    }
    return true;
}

void pinning_apply(const struct pinning *pinning, uint32_t index, pthread_t thread) {
    const int cpu = cpus_at(&pinning->cpus, index);
    const int error = pinning->is_enabled ? cpus_pin(thread, cpu) : 0;
    if (error != 0) {
        server_log(HENGE_LOG_WARN, "a worker runs unpinned, because it cannot use CPU %d: %s", cpu,
                   strerror(error));
    }
}
