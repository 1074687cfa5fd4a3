/* changes.h - increments and conditional writes, which the primary applies to a draft. The codes
 * and the encoding are sent between members, so their meanings must never change. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_UPDATES_CHANGES_H
#define REPLICATION_SERVERS_FRONTEND_UPDATES_CHANGES_H

#include "replication/servers/frontend/updates/draft.h"

enum update_code {
    CODE_OK = 0,
    CODE_NOT_AN_INTEGER,
    CODE_WOULD_OVERFLOW,
    CODE_UNKNOWN_COMMAND,
    CODE_SKIPPED, /* a condition of a change was false */
    CODE_TOO_LARGE,
    CODE_NO_MEMORY
};

enum condition {
    IF_ABSENT = 1,
    IF_PRESENT = 2,
    IF_EQUAL = 4,       /* to `expected` */
    IF_PERSISTENT = 8,  /* the key has no expiry time */
    IF_VOLATILE = 16,   /* it has one */
    IF_EXTENDING = 32,  /* the new expiry time is later; a persistent key's is infinite */
    IF_SHORTENING = 64, /* it is earlier */
    CONDITIONS_END = 128
};

/* The argument of CHANGE, which implements all conditional writes and all writes of expiry times.
 * If every condition holds, it applies `action` and `expiry`. */
struct change {
    unsigned conditions;
    enum action { KEEP_VALUE = 0, SET_VALUE, APPEND_VALUE, DELETE_VALUE, ACTIONS_END } action;
    enum expiry { KEEP_EXPIRY = 0, CLEAR_EXPIRY, EXPIRE_IN, EXPIRE_AT, EXPIRIES_END } expiry;
    bool returns_value; /* the old one; otherwise APPEND_VALUE returns the new size, in decimal */
    int64_t time_ms;    /* relative to the primary's clock, or Unix time; if past, it deletes */
    struct slice expected, value;
};

size_t change_size(const struct change *change);
void change_encode(const struct change *change, struct buffer *out);
/* Returns false if the change is malformed, or uses something that a later release has added. */
bool change_decode(struct slice argument, struct change *change_out);

/* These leave the draft as it was unless they return CODE_OK, and set *reply_out only if there is a
 * reply. It is valid until the draft is changed again. */
enum update_code change_apply(struct draft *draft, const struct change *change,
                              struct slice *reply_out);
enum update_code change_increment(struct draft *draft, int64_t amount, struct slice *reply_out);
enum outcome change_outcome(uint32_t code);
#endif
