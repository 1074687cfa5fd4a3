/* core/health/condition_stores.c - see condition_stores.h. */
#include "core/health/condition_stores.h"
#include "core/diagnostics/condition_text.h"
#include "core/runtime/runtime_internal.h"
#include <inttypes.h>

/* A cluster contacts a seed or a dead member's address several times within this. */
constexpr uint64_t CONFLICT_SHOWN_NS = 60 * NS_PER_S;

bool stores_differ_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct store_conflict *conflict = membership_store_conflict(node->gossip->membership);
    return conflict->other != 0 && now_ns < conflict->at_ns + CONFLICT_SHOWN_NS;
}

void stores_differ_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct store_conflict *conflict = membership_store_conflict(node->gossip->membership);
    char address[HENGE_ADDRESS_TEXT_BYTES];
    (void)henge_address_format(&conflict->address, address);
    if (conflict->is_between_seeds) {
        CONDITION_CAUSE(out,
                        "the seed %s belongs to the store %" PRIx64 ", and another seed to the "
                        "store %" PRIx64 ", which began separately, so %s joins neither",
                        address, conflict->other, conflict->known, node->config.name);
        CONDITION_REMEDY(out, "remove the seeds of the wrong store; 'henge status' on a seed's "
                              "host shows the members of its cluster");
        return;
    }
    CONDITION_CAUSE(out,
                    "%s belongs to the store %" PRIx64 ", but the store %" PRIx64
                    ", which began separately, is at %s; they stay apart, and no data has changed",
                    node->config.name, conflict->known, conflict->other, address);
    CONDITION_REMEDY(out,
                     "first check that both sides run on their own volumes, and keep every disk. "
                     "If the address has been reused, take it out of the seeds. To join that "
                     "store, restart with an empty data_dir; to merge these keys into it, which "
                     "overwrites older values there, give this node only its seeds and start it "
                     "once as restored");
}
