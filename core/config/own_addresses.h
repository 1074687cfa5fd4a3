/* core/config/own_addresses.h - resolves `bind` and `advertise`, which may name an interface or a
 * host, to the addresses that a node uses. Any thread; blocks only to resolve a host name. */
#ifndef CORE_CONFIG_OWN_ADDRESSES_H
#define CORE_CONFIG_OWN_ADDRESSES_H

#include "henge/config.h"

struct own_addresses {
    struct henge_address bind;
    struct henge_address advertised; /* port 0 stands for the port that is eventually bound */
    uint32_t link;                   /* interface index for link-local addresses, or 0 */
};

/* `config` must have passed henge_config_validate. On failure, writes the reason. */
bool own_addresses_resolve(const struct henge_config *config, struct own_addresses *out,
                           char *reason_out, size_t reason_bytes);

/* False only if no interface of this host currently has the address. */
bool own_address_is_assigned(const struct henge_address *address);

#endif
