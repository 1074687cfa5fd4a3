/* services/messenger/limit.h - what can keep a messenger from opening a connection, or from sending
 * a request. */
#ifndef SERVICES_MESSENGER_LIMIT_H
#define SERVICES_MESSENGER_LIMIT_H

enum limit {
    LIMIT_CONNECTIONS = 0,
    LIMIT_REQUESTS,
    LIMIT_SHARED_STREAMS,
    LIMIT_DESCRIPTORS,
    LIMIT_PORTS,
    LIMITS
};

#endif
