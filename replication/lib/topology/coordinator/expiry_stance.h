/* expiry_stance.h - what a member's gossip record says about expiry. See enable_expiry.c. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_EXPIRY_STANCE_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_EXPIRY_STANCE_H

enum expiry_stance {
    EXPIRY_UNCONCERNED = 0, /* it runs neither a topology nor a replica */
    EXPIRY_UNSUPPORTED,     /* by its storage engine */
    EXPIRY_SUPPORTED,
    EXPIRY_WANTED
};

#endif
