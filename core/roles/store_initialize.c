/* core/roles/store_initialize.c - see store_initialize.h. */
#include "core/roles/store_initialize.h"
#include "core/roles/store_record.h"
#include "core/runtime/runtime_internal.h"

static enum henge_status outcome_of(const struct henge_node *node) {
    static const enum henge_status by_precedence[] = {HENGE_TIMEOUT, HENGE_BUSY, HENGE_OK,
                                                      HENGE_REFUSED};
    for (size_t i = 0; i < sizeof(by_precedence) / sizeof(by_precedence[0]); i++) {
        for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
            if (link->initialized == by_precedence[i]) {
                return link->initialized;
            }
        }
    }
    return HENGE_NOT_FOUND;
}

enum henge_status store_initialize_call(struct henge_node *node, const struct store_call *call) {
    if (call->operation == STORE_INITIALIZED) {
        call->link->initialized = call->initialized;
        return HENGE_OK;
    }
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (call->operation == STORE_INITIALIZE_BEGIN) {
            link->must_initialize = true;
            link->initialized = HENGE_TIMEOUT;
            store_link_wake(link);
        } else if (call->operation == STORE_INITIALIZE_END) {
            link->must_initialize = false;
        }
    }
    return outcome_of(node);
}
