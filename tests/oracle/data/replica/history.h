/* tests/oracle/data/replica/history.h - what the clients have seen, and the check that it is
 * linearizable.
 *
 * Every value is unique. It has one writer and, if an update made it, the value that it replaced as
 * its parent. So a result proves which operations have taken effect. Value 0 is an absent key. */
#ifndef TESTS_ORACLE_DATA_REPLICA_HISTORY_H
#define TESTS_ORACLE_DATA_REPLICA_HISTORY_H

#include "henge/replica.h"
#include "tests/oracle/data/managed/model.h"

/* The last three are updates, which reply with the value that they have found. */
enum action {
    ACTION_GET,
    ACTION_EXISTS,
    ACTION_PUT,
    ACTION_DELETE,
    ACTION_APPEND, /* replaces the value with a child of it */
    ACTION_TAKE,   /* deletes the key */
    ACTION_CREATE, /* sets the key if it is absent */
    ACTION_COUNT
};

#define SEEN_ANYTHING UINT32_MAX
#define SEEN_PRESENT (UINT32_MAX - 1)

struct client_operation {
    uint32_t id, key;
    enum action action;
    uint32_t member, shard;
    uint64_t begun, ended; /* positions among all events; `ended` is 0 while in flight */
    uint64_t begun_ms, deadline_ns;
    bool must_succeed;
    enum henge_outcome outcome;
    uint32_t seen;       /* the value before it, as far as its result tells */
    uint32_t last_value; /* that it has made */
    bool is_observed;    /* a result depends on one of its values */
};

extern const char *const action_names[ACTION_COUNT];

/* Records that an operation begins. The caller fills in where. */
struct client_operation *operations_begin(uint32_t key, enum action action);
void operations_end(struct client_operation *operation, enum henge_outcome outcome, uint32_t seen);
/* NULL: there is no such operation. */
struct client_operation *operations_at(uint32_t id);

/* Returns the value that the operation makes of `parent`, which is 0 for a put. */
uint32_t values_make(struct client_operation *writer, uint32_t parent);
/* Returns NULL if there is no such value. */
const struct client_operation *values_writer(uint32_t value);

/* Checks all operations on the key, none of which may be in flight. */
void operations_check(uint32_t key);

#endif
