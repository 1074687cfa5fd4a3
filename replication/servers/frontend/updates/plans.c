/* plans.c - see plans.h. A command uses the simplest kind of operation that can express it, so
 * that it works in gossip mode whenever possible. */
#include "replication/servers/frontend/updates/plans.h"
#include <stdckdint.h>

#include "replication/servers/frontend/support/clock.h"

/* Like the parsers below, these return what a plan_function does. */
static const char *on_keys(struct plan *plan, enum operation_kind operation, enum reply_kind reply,
                           size_t keys) {
    plan->operation = operation;
    plan->reply = reply;
    plan->keys = keys;
    return NULL;
}

/* `reply` applies unless the change returns the old value. */
static const char *as_change(struct plan *plan, enum reply_kind reply,
                             const struct change *change) {
    plan->change = *change;
    return on_keys(plan, CHANGE, change->returns_value ? VALUE : reply, 1);
}

/* --- Options --- */
enum { IN_SET = 1, IN_GETEX = 2, IN_EXPIRE = 4 };

static const struct option {
    const char *name;
    unsigned commands, condition;
    enum expiry expiry;
    int64_t unit_ms; /* of its argument, if that is a time */
} options[] = {{"nx", IN_SET, .condition = IF_ABSENT},
               {"xx", IN_SET, .condition = IF_PRESENT},
               {"ifeq", IN_SET, .condition = IF_EQUAL},
               {"get", IN_SET, .condition = 0},
               {"keepttl", IN_SET, .expiry = KEEP_EXPIRY},
               {"persist", IN_GETEX, .expiry = CLEAR_EXPIRY},
               {"ex", IN_SET | IN_GETEX, .expiry = EXPIRE_IN, .unit_ms = 1000},
               {"px", IN_SET | IN_GETEX, .expiry = EXPIRE_IN, .unit_ms = 1},
               {"exat", IN_SET | IN_GETEX, .expiry = EXPIRE_AT, .unit_ms = 1000},
               {"pxat", IN_SET | IN_GETEX, .expiry = EXPIRE_AT, .unit_ms = 1},
               {"nx", IN_EXPIRE, .condition = IF_PERSISTENT},
               {"xx", IN_EXPIRE, .condition = IF_VOLATILE},
               {"gt", IN_EXPIRE, .condition = IF_EXTENDING},
               {"lt", IN_EXPIRE, .condition = IF_SHORTENING}};

static const char conflicting_options[] = "-ERR syntax error: these options exclude each other";

static const struct option *find_option(struct slice name, unsigned in) {
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        if ((options[i].commands & in) != 0 && resp_is_word(name, options[i].name)) {
            return &options[i];
        }
    }
    return NULL;
}

/* Sets change->time_ms. This member's clock only serves to reject a time that would overflow. */
static const char *parse_time(struct slice text, int64_t unit_ms, int64_t least,
                              struct change *change) {
    int64_t number;
    if (!resp_parse_integer(text, &number)) {
        return NOT_AN_INTEGER_ERROR;
    }
    if (number < least || ckd_mul(&change->time_ms, number, unit_ms) ||
        (change->expiry == EXPIRE_IN &&
         change->time_ms > INT64_MAX - (int64_t)(wall_ns() / 1000000))) {
        return "-ERR invalid expire time";
    }
    return NULL;
}

/* Parses the options of SET or GETEX. They may have one condition and one way to set the expiry
 * time. As in Valkey, an option other than IFEQ may be repeated, and its last argument counts. */
static const char *parse_options(const struct command *command, unsigned in,
                                 struct change *change) {
    const struct option *timing = NULL;
    struct slice time = {0};
    for (size_t i = in == IN_SET ? 3 : 2; i < command->count; i++) {
        const struct option *option = find_option(command->arguments[i], in);
        if (option == NULL) {
            return resp_unsupported_option(command->arguments[i]);
        }
        const bool has_argument = option->unit_ms > 0 || option->condition == IF_EQUAL;
        if (has_argument && i + 1 == command->count) {
            return MISSING_ARGUMENT_ERROR;
        }
        bool conflicts = false;
        if (resp_is_word(command->arguments[i], "get")) {
            change->returns_value = true;
        } else if (option->condition != 0) {
            conflicts = (change->conditions & (IF_EQUAL | ~option->condition)) != 0;
            change->conditions |= option->condition;
            change->expected = has_argument ? command->arguments[++i] : change->expected;
        } else {
            conflicts = timing != NULL && timing != option;
            timing = option;
            change->expiry = option->expiry;
            time = has_argument ? command->arguments[++i] : time;
        }
        if (conflicts) {
            return conflicting_options;
        }
    }
    return timing != NULL && timing->unit_ms > 0 ? parse_time(time, timing->unit_ms, 1, change)
                                                 : NULL;
}

/* --- Reads --- */
const char *plan_get(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, GET, VALUE, command->count - 1);
}

const char *plan_mget(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, GET, VALUES, command->count - 1);
}

const char *plan_exists(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, EXISTS, NUMBER, command->count - 1);
}

const char *plan_type(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, EXISTS, TYPE_NAME, command->count - 1);
}

const char *plan_strlen(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, GET, LENGTH, command->count - 1);
}

/* --- Writes --- */
const char *plan_set(const struct command *command, struct plan *plan_out) {
    if (command->count == 3) {
        return plan_mset(command, plan_out);
    }
    struct change change = {
        .action = SET_VALUE, .expiry = CLEAR_EXPIRY, .value = command->arguments[2]};
    const char *error = parse_options(command, IN_SET, &change);
    if (error != NULL) {
        return error;
    }
    if (change.conditions == IF_ABSENT && change.expiry == CLEAR_EXPIRY && !change.returns_value) {
        plan_out->value = change.value;
        return on_keys(plan_out, SET_NX, STATUS_IF_APPLIED, 1);
    }
    return as_change(plan_out, STATUS_IF_APPLIED, &change);
}

const char *plan_setnx(const struct command *command, struct plan *plan_out) {
    plan_out->value = command->arguments[2];
    return on_keys(plan_out, SET_NX, NUMBER_IF_APPLIED, 1);
}

static const char *set_expiring(const struct command *command, int64_t unit_ms, struct plan *plan) {
    struct change change = {
        .action = SET_VALUE, .expiry = EXPIRE_IN, .value = command->arguments[3]};
    const char *error = parse_time(command->arguments[2], unit_ms, 1, &change);
    return error != NULL ? error : as_change(plan, STATUS, &change);
}

const char *plan_setex(const struct command *command, struct plan *plan_out) {
    return set_expiring(command, 1000, plan_out);
}

const char *plan_psetex(const struct command *command, struct plan *plan_out) {
    return set_expiring(command, 1, plan_out);
}

const char *plan_mset(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, SET, STATUS, command->count / 2);
}

const char *plan_getset(const struct command *command, struct plan *plan_out) {
    return as_change(plan_out, VALUE,
                     &(struct change){.action = SET_VALUE,
                                      .expiry = CLEAR_EXPIRY,
                                      .returns_value = true,
                                      .value = command->arguments[2]});
}

const char *plan_append(const struct command *command, struct plan *plan_out) {
    return as_change(plan_out, INTEGER,
                     &(struct change){.action = APPEND_VALUE, .value = command->arguments[2]});
}

static const char *add(const struct command *command, int64_t sign, struct plan *plan) {
    int64_t amount = 1;
    if (command->count == 3 && !resp_parse_integer(command->arguments[2], &amount)) {
        return NOT_AN_INTEGER_ERROR;
    }
    if (sign < 0 && amount == INT64_MIN) {
        return "-ERR decrement would overflow";
    }
    plan->amount = sign * amount;
    return on_keys(plan, plan->amount == 1 ? INCR : INCR_BY, INTEGER, 1);
}

const char *plan_increment(const struct command *command, struct plan *plan_out) {
    return add(command, 1, plan_out);
}

const char *plan_decrement(const struct command *command, struct plan *plan_out) {
    return add(command, -1, plan_out);
}

/* --- Deletions --- */
const char *plan_del(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, DELETE, NUMBER, command->count - 1);
}

const char *plan_delifeq(const struct command *command, struct plan *plan_out) {
    return as_change(plan_out, NUMBER_IF_APPLIED,
                     &(struct change){.conditions = IF_EQUAL,
                                      .action = DELETE_VALUE,
                                      .expected = command->arguments[2]});
}

const char *plan_getdel(const struct command *command, struct plan *plan_out) {
    (void)command;
    return as_change(
        plan_out, VALUE,
        &(struct change){.conditions = IF_PRESENT, .action = DELETE_VALUE, .returns_value = true});
}

/* --- Expiry --- */
static const char *expire(const struct command *command, enum expiry expiry, int64_t unit_ms,
                          struct plan *plan) {
    const unsigned both_ways = IF_EXTENDING | IF_SHORTENING;
    unsigned chosen = 0;
    for (size_t i = 3; i < command->count; i++) {
        const struct option *option = find_option(command->arguments[i], IN_EXPIRE);
        if (option == NULL) {
            return resp_unsupported_option(command->arguments[i]);
        }
        chosen |= option->condition;
    }
    if (((chosen & IF_PERSISTENT) != 0 && chosen != IF_PERSISTENT) ||
        (chosen & both_ways) == both_ways) {
        return conflicting_options;
    }
    struct change change = {.conditions = IF_PRESENT | chosen, .expiry = expiry};
    const char *error = parse_time(command->arguments[2], unit_ms, INT64_MIN, &change);
    return error != NULL ? error : as_change(plan, NUMBER_IF_APPLIED, &change);
}

const char *plan_expire(const struct command *command, struct plan *plan_out) {
    return expire(command, EXPIRE_IN, 1000, plan_out);
}

const char *plan_pexpire(const struct command *command, struct plan *plan_out) {
    return expire(command, EXPIRE_IN, 1, plan_out);
}

const char *plan_expireat(const struct command *command, struct plan *plan_out) {
    return expire(command, EXPIRE_AT, 1000, plan_out);
}

const char *plan_pexpireat(const struct command *command, struct plan *plan_out) {
    return expire(command, EXPIRE_AT, 1, plan_out);
}

const char *plan_persist(const struct command *command, struct plan *plan_out) {
    (void)command;
    return as_change(plan_out, NUMBER_IF_APPLIED,
                     &(struct change){.conditions = IF_VOLATILE, .expiry = CLEAR_EXPIRY});
}

const char *plan_getex(const struct command *command, struct plan *plan_out) {
    if (command->count == 2) {
        return plan_get(command, plan_out);
    }
    struct change change = {.conditions = IF_PRESENT, .returns_value = true};
    const char *error = parse_options(command, IN_GETEX, &change);
    change.conditions |= change.expiry == CLEAR_EXPIRY ? IF_VOLATILE : 0; /* saves a write */
    return error != NULL ? error : as_change(plan_out, VALUE, &change);
}

const char *plan_ttl(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, GET_EXPIRY, TTL_S, command->count - 1);
}

const char *plan_pttl(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, GET_EXPIRY, TTL_MS, command->count - 1);
}

const char *plan_expiretime(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, GET_EXPIRY, EXPIRY_S, command->count - 1);
}

const char *plan_pexpiretime(const struct command *command, struct plan *plan_out) {
    return on_keys(plan_out, GET_EXPIRY, EXPIRY_MS, command->count - 1);
}
