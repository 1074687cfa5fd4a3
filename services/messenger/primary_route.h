/* services/messenger/primary_route.h - the receiver of HENGE_TO_PRIMARY. Any thread. */
#ifndef SERVICES_MESSENGER_PRIMARY_ROUTE_H
#define SERVICES_MESSENGER_PRIMARY_ROUTE_H

#include "henge/primary.h"

/* Returns HENGE_NO_SLOT if the key has no primary or, in gossip mode, no owner. */
static inline uint32_t primary_route(const struct henge_view *view, uint64_t hash) {
    return henge_view_epoch(view) != 0
               ? henge_view_primary(view, hash, NULL)
               : henge_ring_owner_hash(henge_view_ring(view, HENGE_RING_CURRENT), hash);
}

#endif
