/* updates.c - see updates.h. */
#include "replication/servers/frontend/updates/updates.h"

#include "replication/servers/frontend/updates/block.h"
#include "replication/servers/frontend/updates/changes.h"

/* The command is the operation's kind minus SET_NX. */
static enum update_code apply(struct draft *draft, uint32_t command, struct slice argument,
                              struct slice *reply_out) {
    struct change change;
    int64_t amount;
    switch (command) {
    case 0: /* SET_NX */
        if (draft->value.bytes == NULL) {
            draft_set(draft, argument);
        }
        return CODE_OK;
    case INCR - SET_NX:
        return change_increment(draft, 1, reply_out);
    case INCR_BY - SET_NX:
        return resp_parse_integer(argument, &amount) ? change_increment(draft, amount, reply_out)
                                                     : CODE_NOT_AN_INTEGER;
    case CHANGE - SET_NX:
        return change_decode(argument, &change) ? change_apply(draft, &change, reply_out)
                                                : CODE_UNKNOWN_COMMAND;
    default:
        return CODE_UNKNOWN_COMMAND;
    }
}

uint32_t replicated_update(void *context, struct henge_update *update) {
    (void)context;
    if (update->command == BLOCK - SET_NX) {
        return block_update(update);
    }
    struct draft draft;
    struct slice reply = {0};
    draft_open(&draft, update);
    const enum update_code code = apply(
        &draft, update->command, (struct slice){update->argument, update->argument_bytes}, &reply);
    if (reply.bytes != NULL) {
        henge_update_reply(update, reply.bytes, reply.size);
    }
    draft_commit(&draft);
    draft_close(&draft);
    return code;
}
