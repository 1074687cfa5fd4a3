/* keys.c - see keys.h. */
#include "replication/servers/frontend/commands/keys.h"

#include "replication/servers/frontend/commands/task.h"
#include "replication/servers/frontend/updates/block.h"
#include "replication/servers/frontend/updates/strings.h"

static struct slice contents_of(const struct buffer *buffer) {
    return (struct slice){buffer_bytes(buffer), buffer_size(buffer)};
}

/* --- Blocks --- */
/* Makes space in session->argument for the header, the commands, a version and the key. */
static bool begin_block(struct session *session, const struct slice *key, unsigned flags,
                        size_t size) {
    if (BLOCK_HEADER_BYTES + size > UPDATE_ARGUMENT_MAX) {
        session_reply(
            session,
            "-ERR the commands of a block, or a script and its arguments, exceed the limit of 16 MiB; nothing was changed");
        return false;
    }
    if (!buffer_resize(&session->argument, BLOCK_HEADER_BYTES + size +
                                               sizeof(struct henge_record_version) +
                                               (key != NULL ? key->size : 0))) {
        session_reply(session, OUT_OF_MEMORY);
        return false;
    }
    block_write_header(&session->argument, flags | (session->replies.is_resp3 ? BLOCK_IS_RESP3 : 0),
                       session->id);
    return true;
}

static void run_without_key(struct session *session) {
    static const struct slice empty_key = {"", 0};
    const struct slice block = contents_of(&session->argument);
    const struct engine *engine = &session->clients->engine;
    struct buffer reply = {0};
    if (block_run_locally(block, engine->now_ms(engine->self), &reply)) {
        buffer_append(replies_now(&session->replies), buffer_bytes(&reply), buffer_size(&reply));
    } else {
        buffer_bytes(&session->argument)[0] |= BLOCK_ONLY_READS;
        operations_start_block(session, BLOCK, &empty_key, block, false, 0);
    }
    buffer_free(&reply);
}

struct postponed_block {
    struct task task; /* must be first */
    struct buffer encoded;
};

static bool step_postponed(struct task *task, struct session *session) {
    struct postponed_block *block = (struct postponed_block *)task;
    if (!block_may_run(contents_of(&block->encoded))) {
        session->wait = (struct wait){FOR_ENGINE, task->clients->now_ms};
        return false;
    }
    session->argument = block->encoded;
    block->encoded = (struct buffer){0};
    run_without_key(session);
    return true;
}

static void release_postponed(struct task *task) {
    buffer_free(&((struct postponed_block *)task)->encoded);
}

static void start_without_key(struct session *session) {
    static const struct task_kind kind = {.step = step_postponed, .release = release_postponed};
    if (block_may_run(contents_of(&session->argument))) {
        run_without_key(session);
        return;
    }
    struct postponed_block *block = allocate(sizeof(*block));
    block->encoded = session->argument;
    session->argument = (struct buffer){0};
    task_begin(session, &block->task, &kind);
}

static void start_block(struct session *session, enum operation_kind operation,
                        const struct slice *key, size_t result_bytes) {
    struct buffer *argument = &session->argument;
    const size_t size = buffer_size(argument);
    if (key == NULL) {
        start_without_key(session);
        return;
    }
    buffer_append(argument, key->bytes, key->size); /* the job may outlive the original */
    operations_start_block(session, operation,
                           &(struct slice){buffer_bytes(argument) + size, key->size},
                           (struct slice){buffer_bytes(argument), size},
                           !block_only_reads(buffer_bytes(argument)), result_bytes);
}

void keys_start_as_block(struct session *session, const struct slice *key, unsigned flags,
                         const struct command *command) {
    if (begin_block(session, key, flags, resp_command_size_max(command))) {
        resp_write_command(&session->argument, command);
        start_block(
            session, BLOCK, key,
            resp_is_word(command->arguments[0], "getrange") ? strings_getrange_bytes(command) : 0);
    }
}

void keys_start_block(struct session *session, const struct slice *key, unsigned flags,
                      struct slice commands, const struct henge_record_version *version) {
    if (begin_block(session, key, flags, commands.size)) {
        buffer_append(&session->argument, commands.bytes, commands.size);
        buffer_append(&session->argument, version, version != NULL ? sizeof(*version) : 0);
        start_block(session, version != NULL ? WATCHED_BLOCK : BLOCK, key, 0);
    }
}

/* --- Plans --- */
/* Sets the value of the plan's operation. Returns an error, or NULL. */
static const char *encode(const struct plan *plan, struct buffer *argument,
                          struct slice *value_out) {
    if (plan->operation == SET_NX) {
        *value_out = plan->value;
    } else if (plan->operation == INCR_BY) {
        *value_out =
            resp_format_integer(plan->amount, buffer_reserve(argument, RESP_INTEGER_BYTES));
    } else if (plan->operation == CHANGE) {
        const size_t size = change_size(&plan->change);
        if (size > UPDATE_ARGUMENT_MAX) {
            return "-ERR the value and that of IFEQ exceed 16 MiB together";
        }
        if (!buffer_resize(argument, size)) {
            return OUT_OF_MEMORY;
        }
        change_encode(&plan->change, argument);
        *value_out = contents_of(argument);
    }
    return NULL;
}

void keys_start(struct session *session, const struct key_command *definition,
                const struct command *command) {
    const struct slice *keys = &command->arguments[1];
    if (definition->plan == NULL) {
        keys_start_as_block(session, keys,
                            (definition->signature.flags & READS) != 0 ? BLOCK_ONLY_READS : 0,
                            command);
        return;
    }
    struct plan plan;
    struct slice value = {0};
    const char *error = definition->plan(command, &plan);
    if (error == NULL) {
        error = encode(&plan, &session->argument, &value);
    }
    if (error != NULL) {
        session_reply(session, error);
    } else {
        operations_start(session, plan.operation, plan.reply, keys, plan.keys, value);
    }
}
