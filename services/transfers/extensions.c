/* services/transfers/extensions.c - see extensions.h. */
#include "services/transfers/extensions.h"
#include "services/transfers/transfers_internal.h"

struct transfers_identity transfers_identity(const struct henge_transfers *transfers) {
    const struct store_link *link = transfers->link;
    return (struct transfers_identity){.node = transfers->node,
                                       .store = (uint64_t)link->role_id << 32 | link->name_id,
                                       .fetches_max = transfers->fetches_max};
}

bool transfers_restart_fetches(struct henge_transfers *transfers, uint32_t fetches_max) {
    struct henge_transfer_event event;
    fetches_cancel_all(transfers);
    while (fetches_next_cancelled(transfers, &event)) {
    }
    struct fetch *all =
        memory_alloc_array(&transfers->memory, fetches_max, sizeof(*all), HENGE_MEMORY_CORE);
    if (all == nullptr) {
        return false;
    }
    fetches_deinit(transfers);
    transfers->fetches.all = all;
    transfers->fetches_max = fetches_max;
    return true;
}

void transfers_extend_deletion(struct henge_transfers *transfers, uint64_t now_ns) {
    holdings_extend_deletion(&transfers->holdings, now_ns);
}

bool transfers_report_pause(struct henge_transfers *transfers,
                            const struct henge_condition_state *texts) {
    struct store_call call = {
        .operation = STORE_CONDITION, .condition = STORE_COPYING_PAUSED, .texts = texts};
    return store_call(transfers, &call) == HENGE_OK;
}
