/* plans.h - parses a command on keys into the operation that executes it. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_UPDATES_PLANS_H
#define REPLICATION_SERVERS_FRONTEND_UPDATES_PLANS_H

#include "replication/servers/frontend/updates/changes.h"

/* Each key is a separate operation. The slices point into the command. */
struct plan {
    enum operation_kind operation;
    enum reply_kind reply;
    size_t keys; /* they follow the command's name; with SET, each is followed by its value */
    union {
        struct slice value;   /* SET_NX */
        int64_t amount;       /* INCR, INCR_BY */
        struct change change; /* CHANGE */
    };
};

/* The number of arguments has been checked. Returns an error, which is valid until the thread's
 * next call, or NULL. */
typedef const char *plan_function(const struct command *command, struct plan *plan_out);

plan_function plan_get, plan_mget, plan_exists, plan_type, plan_strlen;
plan_function plan_set, plan_setnx, plan_setex, plan_psetex, plan_mset, plan_getset, plan_append;
plan_function plan_increment, plan_decrement;
plan_function plan_del, plan_delifeq, plan_getdel;
plan_function plan_expire, plan_pexpire, plan_expireat, plan_pexpireat, plan_persist, plan_getex;
plan_function plan_ttl, plan_pttl, plan_expiretime, plan_pexpiretime;
#endif
