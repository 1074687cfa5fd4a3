/* core/api/replication_present.c - replication_check.h for a build that has replication. */
#include "core/api/replication_check.h"

/* NOLINTNEXTLINE(readability-non-const-parameter): the other implementation writes it. */
bool replication_check(const struct henge_log *log, const struct henge_config *config, char *reason,
                       size_t reason_bytes) {
    (void)log;
    (void)config;
    (void)reason;
    (void)reason_bytes;
    return true;
}
