/* replication/tests/nemesis/brief_tombstones.c - preloaded into kv or rocks of any release, so that
 * tombstones are collected during a test.
 *
 * Tier: long, started by hand. */
#include "henge/replica.h"
#include <dlfcn.h>
#include <string.h>

__attribute__((visibility("default"))) enum henge_status
henge_replica_create(struct henge_node *node, const struct henge_replica_options *options,
                     struct henge_replica **replica_out, char *reason_out, size_t reason_bytes) {
    struct henge_replica_options changed = {0};
    typeof(henge_replica_create) *create;
    const void *address = dlsym(RTLD_NEXT, "henge_replica_create");
    memcpy(&create, &address, sizeof(create));
    memcpy(&changed, options, options->size_bytes);
    changed.tombstone_age_s = 2;
    return create(node, &changed, replica_out, reason_out, reason_bytes);
}
