/* key_commands.c - see key_commands.h. The most frequent commands come first. */
#include "replication/servers/frontend/updates/key_commands.h"

#include <stdio.h>

static const struct key_command commands[] = {
    {{"get", 2, 2, READS}, .plan = plan_get},
    {{"set", 3, ANY, WRITES}, .plan = plan_set},
    {{"setnx", 3, 3, WRITES}, .plan = plan_setnx},
    {{"incr", 2, 2, WRITES}, .plan = plan_increment},
    {{"incrby", 3, 3, WRITES}, .plan = plan_increment},
    {{"decr", 2, 2, WRITES}, .plan = plan_decrement},
    {{"decrby", 3, 3, WRITES}, .plan = plan_decrement},
    {{"del", 2, ANY, WRITES | MANY_KEYS}, .plan = plan_del},
    {{"exists", 2, ANY, READS | MANY_KEYS}, .plan = plan_exists},
    {{"mget", 2, ANY, READS | MANY_KEYS}, .plan = plan_mget},
    {{"mset", 3, ANY, WRITES | MANY_KEYS | PAIRS}, .plan = plan_mset},
    {{"setex", 4, 4, WRITES}, .plan = plan_setex},
    {{"psetex", 4, 4, WRITES}, .plan = plan_psetex},
    {{"getex", 2, ANY, WRITES}, .plan = plan_getex},
    {{"getdel", 2, 2, WRITES}, .plan = plan_getdel},
    {{"delifeq", 3, 3, WRITES}, .plan = plan_delifeq},
    {{"unlink", 2, ANY, WRITES | MANY_KEYS}, .plan = plan_del},
    {{"append", 3, 3, WRITES}, .plan = plan_append},
    {{"strlen", 2, 2, READS}, .plan = plan_strlen},
    {{"type", 2, 2, READS}, .plan = plan_type},
    {{"expire", 3, ANY, WRITES}, .plan = plan_expire},
    {{"pexpire", 3, ANY, WRITES}, .plan = plan_pexpire},
    {{"expireat", 3, ANY, WRITES}, .plan = plan_expireat},
    {{"pexpireat", 3, ANY, WRITES}, .plan = plan_pexpireat},
    {{"persist", 2, 2, WRITES}, .plan = plan_persist},
    {{"ttl", 2, 2, READS}, .plan = plan_ttl},
    {{"pttl", 2, 2, READS}, .plan = plan_pttl},
    {{"expiretime", 2, 2, READS}, .plan = plan_expiretime},
    {{"pexpiretime", 2, 2, READS}, .plan = plan_pexpiretime},
    {{"getset", 3, 3, WRITES}, .plan = plan_getset},
    {{"incrbyfloat", 3, 3, WRITES}, .apply = strings_incrbyfloat},
    {{"getrange", 4, 4, READS}, .apply = strings_getrange},
    {{"setrange", 4, 4, WRITES}, .apply = strings_setrange},
    {{"getbit", 3, 3, READS}, .apply = strings_getbit},
    {{"setbit", 4, 4, WRITES}, .apply = strings_setbit},
    {{"bitcount", 2, ANY, READS}, .apply = strings_bitcount},
};

size_t key_commands_count(void) {
    return sizeof(commands) / sizeof(commands[0]);
}

const struct key_command *key_commands_at(size_t index) {
    return &commands[index];
}

const struct key_command *key_commands_find(struct slice name) {
    for (size_t i = 0; i < key_commands_count(); i++) {
        if (signature_has_name(&commands[i].signature, name)) {
            return &commands[i];
        }
    }
    return NULL;
}

void signature_write_mismatch(const struct signature *signature, struct buffer *out) {
    char error[RESP_ERROR_BYTES];
    snprintf(error, sizeof(error), "-ERR wrong number of arguments for '%s' command",
             signature->name);
    resp_write_text(out, error);
}
