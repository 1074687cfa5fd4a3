/* replication/tests/support/operations.h - records what the clients of a store see, for the
 * linearizability checker of services/simulation.
 *
 * Every value is unique. It has one writer and, if an update made it, the value that it replaced as
 * its parent. So a result proves which operations have taken effect. Value 0 is an absent key.
 * A process has one history, and must serialize its calls. */
#ifndef REPLICATION_TESTS_SUPPORT_OPERATIONS_H
#define REPLICATION_TESTS_SUPPORT_OPERATIONS_H

#include "henge/replica.h"
#include "replication/lib/simulation/linearizability.h"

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

#define SEEN_ANYTHING VALUE_ANY
#define SEEN_PRESENT VALUE_PRESENT

struct client_operation {
    uint32_t id, key;
    enum action action;
    uint32_t member, shard; /* a shard's operations on a key take effect in order */
    uint64_t begun, ended;  /* positions among all events; `ended` is 0 while in flight */
    uint64_t begun_ms, deadline_ns;
    struct henge_ticket *ticket;
    bool must_succeed;
    enum henge_outcome outcome; /* HENGE_IN_DOUBT while in flight */
    uint32_t seen;              /* the value before it, as far as its result tells */
    uint32_t last_value;        /* that it has made */
    bool is_observed;           /* a result depends on one of its values */
    bool is_expiry;             /* no client has submitted it: see operations_allow_expiry */

    /* For the caller, if it uses henge_shard_submit_with. */
    struct henge_terms terms;
    struct henge_key_info info;
    struct henge_record_version floor; /* the key's newest in any result before it began */
    uint64_t ttl_ms;                   /* that an update sets */
};

extern const char *const action_names[ACTION_COUNT];
extern uint64_t operations_now_ms; /* the caller's clock, for begun_ms */

/* Records that an operation begins. The caller fills in where. Keys are small numbers. */
struct client_operation *operations_begin(uint32_t key, enum action action);
void operations_end(struct client_operation *operation, enum henge_outcome outcome, uint32_t seen);
/* From now on, the value may disappear. That is a deletion in doubt, which finds no other value. */
void operations_allow_expiry(uint32_t value);
/* Returns what an operation that is done has left, as in struct register_operation. */
uint32_t operations_effect(struct client_operation *operation);
/* NULL: there is no such operation. */
struct client_operation *operations_at(uint32_t id);

/* Returns the value that the operation makes of `parent`, which is 0 for a put. */
uint32_t values_make(struct client_operation *writer, uint32_t parent);
/* Returns NULL if there is no such value. */
const struct client_operation *values_writer(uint32_t value);
/* Whether a series of updates, which may be empty, has made `value` of `ancestor`. */
bool values_descend(uint32_t value, uint32_t ancestor);

/* Checks a key after its last operation. Returns NULL if the operations are linearizable, or else
 * an explanation that is valid until the next call. */
const char *operations_violation(uint32_t key);

#endif
