/* membership/state/former_peer.h - where a member that is not in the table was last seen. */
#ifndef MEMBERSHIP_STATE_FORMER_PEER_H
#define MEMBERSHIP_STATE_FORMER_PEER_H

#include "henge/address.h"

struct former_peer {
    uint64_t name_hash; /* 0: unknown, because a release up to 0.5.0 has saved the address */
    struct henge_address address; /* family 0: there is no such peer */
};

#endif
