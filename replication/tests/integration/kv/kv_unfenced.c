/* replication/tests/integration/kv/kv_unfenced.c - linked into the libhenge of
 * replication/servers/kv to remove its fencing: replicas obey any primary. The nemesis test must
 * find the resulting violations.
 *
 * Tier: long. */
#include "henge/primary.h"

/* The linker defines this name. NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*) */
typeof(henge_view_admit) __wrap_henge_view_admit;

enum henge_status __wrap_henge_view_admit(const struct henge_view *view, uint64_t hash,
                                          uint32_t sender, uint64_t epoch) {
    (void)view;
    (void)hash;
    (void)sender;
    (void)epoch;
    return HENGE_OK;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */
