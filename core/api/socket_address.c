/* core/api/socket_address.c - converts between struct henge_address and socket addresses. */
#include "henge/address.h"
#include "io/transport/socket.h"
#include <netinet/in.h>
#include <string.h>

uint32_t henge_address_to_sockaddr(const struct henge_address *address,
                                   struct sockaddr_storage *sockaddr_out) {
    return sockaddr_of_address(address, 0, sockaddr_out);
}

/* Converts "::ffff:10.0.0.5", which a dual-stack socket reports, to "10.0.0.5". */
static void unmap(struct henge_address *address) {
    static const uint8_t prefix[12] = {[10] = 0xff, [11] = 0xff};
    if (address->family == 6 && memcmp(address->bytes, prefix, sizeof(prefix)) == 0) {
        memmove(address->bytes, address->bytes + sizeof(prefix), 4);
        memset(address->bytes + 4, 0, sizeof(prefix));
        address->family = 4;
    }
}

enum henge_status henge_address_from_sockaddr(const struct sockaddr *sockaddr,
                                              struct henge_address *address_out) {
    struct sockaddr_storage storage = {.ss_family = sockaddr->sa_family};
    struct henge_address address;
    if (sockaddr->sa_family == AF_INET) {
        memcpy(&storage, sockaddr, sizeof(struct sockaddr_in));
    } else if (sockaddr->sa_family == AF_INET6) {
        memcpy(&storage, sockaddr, sizeof(struct sockaddr_in6));
    }
    if (!address_of_sockaddr(&storage, &address)) {
        return HENGE_INVALID;
    }
    unmap(&address);
    *address_out = address;
    return HENGE_OK;
}
