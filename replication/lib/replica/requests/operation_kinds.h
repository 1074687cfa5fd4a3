/* operation_kinds.h - what the request path has to know about each kind of
 * operation. apply.c executes them. Any thread may call this. */
#ifndef REPLICATION_LIB_REPLICA_REQUESTS_OPERATION_KINDS_H
#define REPLICATION_LIB_REPLICA_REQUESTS_OPERATION_KINDS_H

#include "henge/load.h"
#include "henge/replica.h"

/* Reads a part of a page (part_wire.h). It is internal, and has the traits of an unknown kind. */
#define OP_PART ((enum henge_operation_kind)64)

struct operation_traits {
    bool is_known;
    bool has_argument; /* it takes `value`, which is ignored otherwise */
    bool may_write;    /* so it can end in doubt, and must not be repeated */
    bool returns_value;
    uint8_t load_kind; /* enum henge_load_kind, under which it is measured */
};

/* A member of a later release may forward an unknown kind. The switch has no default, so that the
 * build fails if a kind is missing. */
static inline struct operation_traits operation_traits(enum henge_operation_kind kind) {
    switch (kind) {
    case HENGE_OP_GET:
        return (struct operation_traits){
            .is_known = true, .returns_value = true, .load_kind = HENGE_LOAD_GET};
    case HENGE_OP_EXISTS:
        return (struct operation_traits){.is_known = true, .load_kind = HENGE_LOAD_EXISTS};
    case HENGE_OP_DELETE:
        return (struct operation_traits){
            .is_known = true, .may_write = true, .load_kind = HENGE_LOAD_DELETE};
    case HENGE_OP_PUT:
        return (struct operation_traits){
            .is_known = true, .has_argument = true, .may_write = true, .load_kind = HENGE_LOAD_PUT};
    case HENGE_OP_UPDATE:
        return (struct operation_traits){.is_known = true,
                                         .has_argument = true,
                                         .may_write = true,
                                         .returns_value = true,
                                         .load_kind = HENGE_LOAD_UPDATE};
    }
    return (struct operation_traits){.is_known = false};
}

#endif
