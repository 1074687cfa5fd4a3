/* base/networks.h - a short list of networks, as in "10.0.0.0/8, fd00::/8". Any thread. */
#ifndef BASE_NETWORKS_H
#define BASE_NETWORKS_H

#include "henge/address.h"

enum { NETWORKS_MAX = 8 };

struct networks {
    uint32_t count; /* 0 matches every address */
    struct network {
        uint8_t bytes[16];
        uint8_t family, bits;
    } list[NETWORKS_MAX];
};

/* Networks are separated by commas or spaces, and an address without a prefix length is a single
 * host. Returns NULL, or a pointer to the first network that is malformed or exceeds the limit. */
const char *networks_parse(const char *text, struct networks *networks_out);
bool networks_contain(const struct networks *networks, const struct henge_address *address);

#endif
