/* core/diagnostics/address_watch.c - see address_watch.h. */
#include "core/diagnostics/address_watch.h"
#include "base/clock.h"
#include "io/transport/socket.h"
#include <string.h>

/* Wildcard and loopback addresses do not go away. */
static bool is_permanent(const struct henge_address *address) {
    static const uint8_t zeros[16];
    if (address->family == 4) {
        return address->bytes[0] == 127 || address->bytes[0] == 0;
    }
    return memcmp(address->bytes, zeros, sizeof(zeros) - 1) == 0;
}

static const struct henge_address *if_watchable(const struct henge_address *address,
                                                uint32_t link) {
    return is_permanent(address) || socket_address_is_absent(address, link) ? NULL : address;
}

void address_watch_init(struct address_watch *watch, const struct henge_address *bound,
                        const struct henge_address *advertised, uint32_t link) {
    const bool is_same = memcmp(bound->bytes, advertised->bytes, sizeof(bound->bytes)) == 0;
    *watch = (struct address_watch){.bound = if_watchable(bound, link),
                                    .advertised = is_same ? NULL : if_watchable(advertised, link),
                                    .link = link};
}

static const struct henge_address *if_lost(const struct henge_address *address, uint32_t link) {
    return address != NULL && socket_address_is_absent(address, link) ? address : NULL;
}

void address_watch_step(struct address_watch *watch, uint64_t now_ns) {
    if (now_ns < watch->due_ns) {
        return;
    }
    watch->due_ns = now_ns + NS_PER_S;
    watch->lost = if_lost(watch->bound, watch->link);
    if (watch->lost == NULL) {
        watch->lost = if_lost(watch->advertised, watch->link);
    }
}
