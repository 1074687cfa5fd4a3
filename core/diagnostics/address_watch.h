/* core/diagnostics/address_watch.h - notices when a node's IP address is removed from the host, for
 * example by DHCP or a failover. The sockets stay open then, but nothing reaches them.
 *
 * Only addresses that were on the host at the start are watched, so an advertised address
 * behind NAT is never reported. Gossip thread only. */
#ifndef CORE_DIAGNOSTICS_ADDRESS_WATCH_H
#define CORE_DIAGNOSTICS_ADDRESS_WATCH_H

#include "henge/address.h"

/* Zeroed, it watches nothing. */
struct address_watch {
    const struct henge_address *bound, *advertised; /* NULL: not watched */
    uint32_t link;
    uint64_t due_ns;
    const struct henge_address *lost; /* NULL: none */
};

/* The addresses must outlive the watch. `link` is the interface of link-local addresses. */
void address_watch_init(struct address_watch *watch, const struct henge_address *bound,
                        const struct henge_address *advertised, uint32_t link);
/* Checks at most once a second. It needs no timer, because the loss makes probes fail. */
void address_watch_step(struct address_watch *watch, uint64_t now_ns);

#endif
