/* keys.c - see keys.h. A command uses the oldest kind of operation that can express it, so that it
 * works in gossip mode and on older primaries whenever possible. */
#include "servers/frontend/commands/keys.h"

#include "servers/frontend/commands/updates.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

static void on_key(struct session *session, enum operation_kind operation, enum reply_kind kind,
                   const struct command *command, struct slice value) {
    operations_start(session, operation, kind, &command->arguments[1], 1, value);
}

/* Each key is a separate operation. */
static void on_keys(struct session *session, enum operation_kind operation, enum reply_kind kind,
                    const struct command *command) {
    operations_start(session, operation, kind, &command->arguments[1], command->count - 1,
                     (struct slice){0});
}

/* `kind` is the reply unless the change returns the old value. */
static void start_change(struct session *session, enum reply_kind kind,
                         const struct command *command, const struct change *change) {
    struct buffer *argument = &session->argument;
    if (change_size(change) > UPDATE_ARGUMENT_MAX) {
        session_reply(session, "-ERR the value and that of IFEQ exceed 16 MiB together");
    } else if (!buffer_resize(argument, change_size(change))) {
        session_reply(session, OUT_OF_MEMORY);
    } else {
        change_encode(change, argument);
        on_key(session, CHANGE, change->returns_value ? VALUE : kind, command,
               (struct slice){buffer_bytes(argument), buffer_size(argument)});
    }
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

/* Like the other parsers here, this replies with an error if it fails. */
static const struct option *find_option(struct session *session, struct slice name, unsigned in) {
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        if ((options[i].commands & in) != 0 && resp_is_word(name, options[i].name)) {
            return &options[i];
        }
    }
    session_reject_option(session, name);
    return NULL;
}

static int64_t unix_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Sets change->time_ms. This member's clock only serves to reject a time that would overflow. */
static bool parse_time(struct session *session, struct slice text, int64_t unit_ms, int64_t least,
                       struct change *change) {
    int64_t number;
    if (!resp_parse_integer(text, &number)) {
        session_reply(session, NOT_AN_INTEGER_ERROR);
        return false;
    }
    if (number < least || __builtin_mul_overflow(number, unit_ms, &change->time_ms) ||
        (change->expiry == EXPIRE_IN && change->time_ms > INT64_MAX - unix_ms())) {
        session_reply(session, "-ERR invalid expire time");
        return false;
    }
    return true;
}

/* Parses the options of SET or GETEX. They may have one condition and one way to set the expiry
 * time. As in Valkey, an option other than IFEQ may be repeated, and its last argument counts. */
static bool parse_options(struct session *session, const struct command *command, unsigned in,
                          struct change *change) {
    const struct option *timing = NULL;
    struct slice time = {0};
    for (size_t i = in == IN_SET ? 3 : 2; i < command->count; i++) {
        const struct option *option = find_option(session, command->arguments[i], in);
        if (option == NULL) {
            return false;
        }
        const bool has_argument = option->unit_ms > 0 || option->condition == IF_EQUAL;
        if (has_argument && i + 1 == command->count) {
            session_reply(session, MISSING_ARGUMENT_ERROR);
            return false;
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
            session_reply(session, conflicting_options);
            return false;
        }
    }
    return timing == NULL || timing->unit_ms == 0 ||
           parse_time(session, time, timing->unit_ms, 1, change);
}

/* --- Reads --- */
void keys_get(struct session *session, const struct command *command) {
    on_key(session, GET, VALUE, command, (struct slice){0});
}

void keys_mget(struct session *session, const struct command *command) {
    on_keys(session, GET, VALUES, command);
}

void keys_exists(struct session *session, const struct command *command) {
    on_keys(session, EXISTS, NUMBER, command);
}

void keys_type(struct session *session, const struct command *command) {
    on_keys(session, EXISTS, TYPE_NAME, command);
}

void keys_strlen(struct session *session, const struct command *command) {
    on_keys(session, GET, LENGTH, command);
}

/* --- Writes --- */
void keys_set(struct session *session, const struct command *command) {
    const struct slice value = command->arguments[2];
    if (command->count == 3) {
        keys_mset(session, command);
        return;
    }
    struct change change = {.action = SET_VALUE, .expiry = CLEAR_EXPIRY, .value = value};
    if (!parse_options(session, command, IN_SET, &change)) {
        return;
    }
    if (change.conditions == IF_ABSENT && change.expiry == CLEAR_EXPIRY && !change.returns_value) {
        on_key(session, SET_NX, STATUS_IF_APPLIED, command, value);
    } else {
        start_change(session, STATUS_IF_APPLIED, command, &change);
    }
}

void keys_setnx(struct session *session, const struct command *command) {
    on_key(session, SET_NX, NUMBER_IF_APPLIED, command, command->arguments[2]);
}

static void set_expiring(struct session *session, const struct command *command, int64_t unit_ms) {
    struct change change = {
        .action = SET_VALUE, .expiry = EXPIRE_IN, .value = command->arguments[3]};
    if (parse_time(session, command->arguments[2], unit_ms, 1, &change)) {
        start_change(session, STATUS, command, &change);
    }
}

void keys_setex(struct session *session, const struct command *command) {
    set_expiring(session, command, 1000);
}

void keys_psetex(struct session *session, const struct command *command) {
    set_expiring(session, command, 1);
}

void keys_mset(struct session *session, const struct command *command) {
    operations_start(session, SET, STATUS, &command->arguments[1], command->count / 2,
                     (struct slice){0});
}

void keys_append(struct session *session, const struct command *command) {
    start_change(session, INTEGER, command,
                 &(struct change){.action = APPEND_VALUE, .value = command->arguments[2]});
}

static void add(struct session *session, const struct command *command, int64_t sign) {
    enum { DIGITS_BYTES = 24 };
    int64_t amount = 1;
    if (command->count == 3 && !resp_parse_integer(command->arguments[2], &amount)) {
        session_reply(session, NOT_AN_INTEGER_ERROR);
    } else if (sign < 0 && amount == INT64_MIN) {
        session_reply(session, "-ERR decrement would overflow");
    } else if (sign * amount == 1) {
        on_key(session, INCR, INTEGER, command, (struct slice){0});
    } else {
        char *digits = buffer_reserve(&session->argument, DIGITS_BYTES);
        const int size = snprintf(digits, DIGITS_BYTES, "%" PRId64, sign * amount);
        on_key(session, INCR_BY, INTEGER, command, (struct slice){digits, (size_t)size});
    }
}

void keys_increment(struct session *session, const struct command *command) {
    add(session, command, 1);
}

void keys_decrement(struct session *session, const struct command *command) {
    add(session, command, -1);
}

/* --- Deletions --- */
void keys_del(struct session *session, const struct command *command) {
    on_keys(session, DELETE, NUMBER, command);
}

void keys_delifeq(struct session *session, const struct command *command) {
    start_change(session, NUMBER_IF_APPLIED, command,
                 &(struct change){.conditions = IF_EQUAL,
                                  .action = DELETE_VALUE,
                                  .expected = command->arguments[2]});
}

void keys_getdel(struct session *session, const struct command *command) {
    start_change(
        session, VALUE, command,
        &(struct change){.conditions = IF_PRESENT, .action = DELETE_VALUE, .returns_value = true});
}

/* --- Expiry --- */
static void expire(struct session *session, const struct command *command, enum expiry expiry,
                   int64_t unit_ms) {
    const unsigned both_ways = IF_EXTENDING | IF_SHORTENING;
    unsigned chosen = 0;
    for (size_t i = 3; i < command->count; i++) {
        const struct option *option = find_option(session, command->arguments[i], IN_EXPIRE);
        if (option == NULL) {
            return;
        }
        chosen |= option->condition;
    }
    struct change change = {.conditions = IF_PRESENT | chosen, .expiry = expiry};
    if (((chosen & IF_PERSISTENT) != 0 && chosen != IF_PERSISTENT) ||
        (chosen & both_ways) == both_ways) {
        session_reply(session, conflicting_options);
    } else if (parse_time(session, command->arguments[2], unit_ms, INT64_MIN, &change)) {
        start_change(session, NUMBER_IF_APPLIED, command, &change);
    }
}

void keys_expire(struct session *session, const struct command *command) {
    expire(session, command, EXPIRE_IN, 1000);
}

void keys_pexpire(struct session *session, const struct command *command) {
    expire(session, command, EXPIRE_IN, 1);
}

void keys_expireat(struct session *session, const struct command *command) {
    expire(session, command, EXPIRE_AT, 1000);
}

void keys_pexpireat(struct session *session, const struct command *command) {
    expire(session, command, EXPIRE_AT, 1);
}

void keys_persist(struct session *session, const struct command *command) {
    start_change(session, NUMBER_IF_APPLIED, command,
                 &(struct change){.conditions = IF_VOLATILE, .expiry = CLEAR_EXPIRY});
}

void keys_getex(struct session *session, const struct command *command) {
    struct change change = {.conditions = IF_PRESENT, .returns_value = true};
    if (command->count == 2) {
        keys_get(session, command);
    } else if (parse_options(session, command, IN_GETEX, &change)) {
        change.conditions |= change.expiry == CLEAR_EXPIRY ? IF_VOLATILE : 0; /* saves a write */
        start_change(session, VALUE, command, &change);
    }
}

void keys_ttl(struct session *session, const struct command *command) {
    on_keys(session, GET_EXPIRY, TTL_S, command);
}

void keys_pttl(struct session *session, const struct command *command) {
    on_keys(session, GET_EXPIRY, TTL_MS, command);
}

void keys_expiretime(struct session *session, const struct command *command) {
    on_keys(session, GET_EXPIRY, EXPIRY_S, command);
}

void keys_pexpiretime(struct session *session, const struct command *command) {
    on_keys(session, GET_EXPIRY, EXPIRY_MS, command);
}
