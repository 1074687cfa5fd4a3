/* base/address.h - address classification, and the interface of a link-local address.
 *
 * The interface in "[fe80::1%eth0]:7946" is meaningful only on this host, so struct henge_address
 * omits it and nodes exchange addresses without it. That works because all link-local addresses in
 * a cluster are on the same link: a node that can reach one can reach them all. Each I/O endpoint
 * has one interface, which its sockets use. Any thread. */
#ifndef BASE_ADDRESS_H
#define BASE_ADDRESS_H

#include "henge/address.h"
#include <string.h>

/* fe80::/10 */
static inline bool address_is_link_local(const struct henge_address *address) {
    return address->family == 6 && address->bytes[0] == 0xfe && (address->bytes[1] & 0xc0) == 0x80;
}

/* 0.0.0.0 or :: */
static inline bool address_is_wildcard(const struct henge_address *address) {
    static const uint8_t zeros[sizeof(address->bytes)];
    return memcmp(address->bytes, zeros, sizeof(zeros)) == 0;
}

/* Stores in *link_out the index of the interface that `text` specifies by name or number, or 0 if
 * it specifies none. Returns false if this host has no such interface. [non-blocking] */
bool address_link(const char *text, uint32_t *link_out);

#endif
