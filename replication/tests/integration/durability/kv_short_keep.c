/* replication/tests/integration/durability/kv_short_keep.c - linked into replication/servers/kv, so
 * that it deletes the keys of other members after KEEP_MS instead of after a minute. */
#include "henge/transfers.h"

/* The linker defines these names. NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*) */
typeof(henge_transfers_create) __real_henge_transfers_create, __wrap_henge_transfers_create;

enum henge_status __wrap_henge_transfers_create(struct henge_node *node,
                                                const struct henge_transfers_options *options,
                                                struct henge_transfers **transfers_out) {
    struct henge_transfers_options changed = *options;
    changed.keep_ms = KEEP_MS;
    return __real_henge_transfers_create(node, &changed, transfers_out);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */
