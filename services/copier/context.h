/* services/copier/context.h - what the parts of a copier share. It belongs to the thread of the
 * copier, and copier.c has the overview. */
#ifndef SERVICES_COPIER_CONTEXT_H
#define SERVICES_COPIER_CONTEXT_H

#include "core/service/service.h"
#include "services/copier/meter.h"

struct copy_context {
    struct service_env *env;
    struct henge_transfers *transfers;
    struct henge_messenger *messenger;
    struct henge_reader *reader;
    uint64_t store; /* see struct transfers_identity */
    bool is_ordered;
    uint64_t now_ns; /* of the current step */
    struct meter meter;
};

#endif
