/* services/messenger/targets.c - resolves a message's target, and selects its connection. */
#include "services/messenger/messenger_internal.h"
#include "services/messenger/primary_route.h"

/* A node that has left gets no updates, so it must not keep routing by its view. */
static bool has_left_long_ago(const struct henge_messenger *messenger) {
    return messenger->left_ns != TIME_NEVER &&
           env_now_ns(messenger->env) >= messenger->left_ns + LEAVE_GRACE_NS;
}

enum henge_status connection_to(struct henge_messenger *messenger, const struct henge_view *view,
                                uint32_t slot, uint64_t generation, uint16_t service,
                                struct connection **connection_out) {
    struct henge_member member;
    const uint32_t *stream = map_find(&messenger->by_member, target_key(slot, service));
    struct connection *connection = stream != NULL ? connection_find(messenger, *stream) : NULL;
    if (connection == NULL) {
        if (henge_members_by_slot(view, slot, &member) != HENGE_OK ||
            (generation != 0 && generation != member.generation)) {
            return HENGE_NOT_FOUND;
        }
        if (member.status == HENGE_DEAD || member.status == HENGE_LEFT ||
            has_left_long_ago(messenger) ||
            !networks_contain(messenger->io.networks, &member.address)) {
            return HENGE_GONE;
        }
        connection = connection_open(messenger, &member, service);
    } else if (generation != 0 && generation != connection->generation) {
        return HENGE_NOT_FOUND;
    } else if (connection->close_ns != TIME_NEVER) { /* the member has left */
        return HENGE_GONE;
    } else {
        *target_entry(messenger, slot, service) = connection;
    }
    *connection_out = connection;
    return connection != NULL ? HENGE_OK : HENGE_FULL;
}

/* Returns HENGE_NO_SLOT if the hash has no such owner. */
static uint32_t owner_of(const struct henge_view *view, uint64_t hash, uint32_t owner) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    struct henge_route route;
    if (owner == 0) {
        return henge_ring_owner_hash(ring, hash);
    }
    return henge_ring_owners(ring, hash, (size_t)owner + 1, &route) == HENGE_OK &&
                   route.owners_count > owner
               ? route.owners[owner].slot
               : HENGE_NO_SLOT;
}

enum henge_status target_slot(const struct henge_view *view, const struct henge_message *message,
                              uint32_t *slot_out) {
    if (message->target == HENGE_TO_MEMBER) {
        *slot_out = message->slot;
        return HENGE_OK;
    }
    if (message->target == HENGE_TO_LIVE_OWNER) {
        struct henge_endpoint owner = {.slot = HENGE_NO_SLOT};
        const enum henge_status status =
            henge_view_locate(view, message->hash, message->owners, &owner);
        *slot_out = owner.slot;
        return status == HENGE_EMPTY ? HENGE_NOT_FOUND : status;
    }
    *slot_out = message->target == HENGE_TO_PRIMARY ? primary_route(view, message->hash)
                                                    : owner_of(view, message->hash, message->owner);
    return *slot_out != HENGE_NO_SLOT ? HENGE_OK : HENGE_NOT_FOUND;
}

SLOW_PATH enum henge_status target_connection(struct henge_messenger *messenger,
                                              const struct henge_message *message, uint16_t service,
                                              struct connection **connection_out) {
    const struct henge_view *view;
    uint32_t slot = HENGE_NO_SLOT;
    henge_reader_begin(messenger->reader, &view);
    messenger_check_view(messenger, view);
    enum henge_status status = target_slot(view, message, &slot);
    if (status == HENGE_OK) {
        status = connection_to(messenger, view, slot, target_generation(message), service,
                               connection_out);
    }
    henge_reader_end(messenger->reader);
    return status;
}
