/* key_commands.h - the table of the commands on keys, which clients, scripts and MULTI blocks
 * share. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_UPDATES_KEY_COMMANDS_H
#define REPLICATION_SERVERS_FRONTEND_UPDATES_KEY_COMMANDS_H

#include "replication/servers/frontend/updates/plans.h"
#include "replication/servers/frontend/updates/strings.h"

enum { ANY = RESP_ARGUMENTS_MAX };
enum { READS = 1, WRITES = 2, MANY_KEYS = 4, PAIRS = 8, SIGNATURE_FLAGS_END = 16 };

struct signature {
    const char *name;
    size_t least, most; /* argument count, including the name */
    unsigned flags;     /* with READS or WRITES, the first argument is a key */
};

/* It has one of the two functions. */
struct key_command {
    struct signature signature;
    plan_function *plan;
    string_function *apply;
};

const struct key_command *key_commands_find(struct slice name); /* NULL if there is none */
const struct key_command *key_commands_at(size_t index);
size_t key_commands_count(void);

/* Most names differ in their first letter, so comparing that one inline saves most of a search. */
static inline bool signature_has_name(const struct signature *signature, struct slice name) {
    return name.size > 0 && (name.bytes[0] | 0x20) == signature->name[0] &&
           resp_is_word(name, signature->name);
}

static inline bool signature_accepts(const struct signature *signature,
                                     const struct command *command) {
    return command->count >= signature->least && command->count <= signature->most &&
           ((signature->flags & PAIRS) == 0 || command->count % 2 == 1);
}

/* The keys are the arguments from 1 up to signature_keys_end, at this distance. */
static inline size_t signature_key_step(const struct signature *signature) {
    return (signature->flags & PAIRS) != 0 ? 2 : 1;
}

static inline size_t signature_keys_end(const struct signature *signature,
                                        const struct command *command) {
    return (signature->flags & MANY_KEYS) != 0 ? command->count : 2;
}

void signature_write_mismatch(const struct signature *signature, struct buffer *out);
#endif
