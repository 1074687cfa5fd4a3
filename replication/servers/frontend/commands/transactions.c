/* transactions.c - see transactions.h. */
#include "replication/servers/frontend/commands/transactions.h"

#include "replication/servers/frontend/commands/keys.h"
#include "replication/servers/frontend/commands/task.h"
#include "replication/servers/frontend/routing/routing.h"
#include "replication/servers/frontend/updates/block.h"

enum { QUEUED_BYTES_MAX = 64 * 1024 * 1024 };

#define ABORTED(why) "-EXECABORT " why "; nothing was changed"

static const char not_atomic[] = ABORTED(
    "a MULTI block is atomic only if all its commands are on one key; if you only need batching, "
    "set multi_across_keys = pipeline (KV_MULTI_ACROSS_KEYS), or use a pipeline without MULTI "
    "(in redis-py, transaction=False)");

static struct slice key_of(const struct transaction *transaction) {
    const size_t size = buffer_size(&transaction->key);
    return (struct slice){size > 0 ? buffer_bytes(&transaction->key) : "", size};
}

void transactions_reset(struct session *session) {
    buffer_free(&session->transaction.commands);
    buffer_free(&session->transaction.key);
    session->transaction = (struct transaction){0};
}

static void fail(struct transaction *transaction, const char *error) {
    transaction->error = transaction->error != NULL ? transaction->error : error;
    buffer_free(&transaction->commands);
}

void transactions_note_error(struct session *session) {
    if (session->transaction.state == QUEUING) {
        fail(&session->transaction, ABORTED("Transaction discarded because of previous errors"));
    }
}

/* --- Queuing --- */
static void note_key(struct transaction *transaction, struct slice key) {
    if (transaction->has_key) {
        transaction->is_atomic &= slices_are_equal(key, key_of(transaction));
    } else {
        buffer_append(&transaction->key, key.bytes, key.size);
        transaction->has_key = true;
    }
}

static bool reserve(struct buffer *buffer, size_t size) {
    return size <= buffer->room || ((size <= INPUT_MIN || size <= buffers_share()) &&
                                    buffer_resize(buffer, size + buffer->room / 2));
}

static void append(struct session *session, const struct command *command) {
    struct transaction *transaction = &session->transaction;
    const size_t size = buffer_size(&transaction->commands) + resp_command_size_max(command);
    if (!transaction->is_atomic && transaction->watched.state != UNWATCHED) {
        fail(transaction,
             ABORTED("after WATCH, all commands of a block must be on the watched key"));
    } else if (!transaction->is_atomic && !session->clients->pipelines_blocks) {
        fail(transaction, not_atomic);
    } else if (size > QUEUED_BYTES_MAX) {
        fail(transaction, ABORTED("the block exceeds the limit of 64 MiB"));
    } else if (transaction->error == NULL && !reserve(&transaction->commands, size)) {
        fail(transaction, ABORTED("there is no memory for the block"));
    } else if (transaction->error == NULL) {
        resp_write_command(&transaction->commands, command);
        transaction->count++;
    }
    session_reply(session, "+QUEUED");
}

void transactions_queue(struct session *session, const struct signature *signature,
                        const struct command *command) {
    struct transaction *transaction = &session->transaction;
    if ((signature->flags & (READS | WRITES)) == 0) {
        transaction->is_atomic &= block_supports(command->arguments[0]);
    } else {
        transaction->writes |= (signature->flags & WRITES) != 0;
        for (size_t i = 1; i < signature_keys_end(signature, command);
             i += signature_key_step(signature)) {
            note_key(transaction, command->arguments[i]);
        }
    }
    append(session, command);
}

void transactions_queue_script(struct session *session, const struct slice *key, bool writes,
                               const struct command *command) {
    session->transaction.writes |= writes;
    if (key != NULL) {
        note_key(&session->transaction, *key);
    }
    append(session, command);
}

/* --- Commands --- */
void transactions_multi(struct session *session, const struct command *command) {
    struct transaction *transaction = &session->transaction;
    (void)command;
    if (transaction->state == QUEUING) {
        session_reply(session, "-ERR MULTI calls can not be nested");
        transactions_note_error(session);
    } else {
        transaction->state = QUEUING;
        transaction->is_atomic = true;
        session_reply(session, "+OK");
    }
}

static void execute(struct session *session) {
    struct transaction *transaction = &session->transaction;
    const struct watched_key *watched = &transaction->watched;
    const struct buffer *commands = &transaction->commands;
    const struct slice key = key_of(transaction);
    if (transaction->error != NULL) {
        session_reply(session, transaction->error);
    } else if (watched->state == WATCHED_CHANGED) {
        resp_write_null_array(replies_now(&session->replies), session->replies.is_resp3);
    } else if (transaction->is_atomic) {
        keys_start_block(session, transaction->has_key ? &key : NULL,
                         BLOCK_IS_ARRAY | (transaction->writes ? 0 : BLOCK_ONLY_READS),
                         (struct slice){buffer_bytes(commands), buffer_size(commands)},
                         watched->state != UNWATCHED ? &watched->version : NULL);
    } else {
        resp_write_number(replies_now(&session->replies), '*', transaction->count);
        transaction->state = REPLAYING;
        return;
    }
    transactions_reset(session);
}

/* A watched block would be unconditional on another connection. */
static bool redirect(struct session *session) {
    const struct transaction *transaction = &session->transaction;
    return session->replies.is_cluster_port && transaction->has_key && transaction->error == NULL &&
           transaction->watched.state == UNWATCHED &&
           routing_redirect_block(session, key_of(transaction));
}

void transactions_exec(struct session *session, const struct command *command) {
    (void)command;
    if (session->transaction.state != QUEUING) {
        session_reply(session, "-ERR EXEC without MULTI");
    } else if (redirect(session)) {
        transactions_reset(session);
    } else {
        execute(session);
    }
}

bool transactions_next(struct session *session, struct command *command_out) {
    struct transaction *transaction = &session->transaction;
    struct buffer *commands = &transaction->commands;
    buffer_take(commands, transaction->replayed);
    if (buffer_size(commands) == 0) {
        transactions_reset(session);
        return false;
    }
    *command_out = (struct command){.arguments = session->clients->arguments};
    transaction->replayed = (size_t)resp_read_array(
        (struct slice){buffer_bytes(commands), buffer_size(commands)}, command_out);
    return true;
}

void transactions_discard(struct session *session, const struct command *command) {
    (void)command;
    if (session->transaction.state == QUEUING) {
        transactions_reset(session);
        session_reply(session, "+OK");
    } else {
        session_reply(session, "-ERR DISCARD without MULTI");
    }
}

/* --- WATCH --- */
bool transactions_is_watching(const struct session *session, struct slice key) {
    const struct transaction *transaction = &session->transaction;
    return transaction->watched.state != UNWATCHED && slices_are_equal(key, key_of(transaction));
}

/* A client that ignores the error must not have its block executed without the check. One that
 * heeds it sends no UNWATCH, so the key is forgotten, or no other could ever be watched. */
static void refuse_watch(struct session *session, const char *error) {
    if (session->transaction.state != QUEUING) {
        transactions_reset(session);
    }
    fail(&session->transaction, ABORTED("the WATCH before this block has failed"));
    session_reply(session, error);
}

static void take_version(struct task *task, enum operation_kind kind, const struct result *result) {
    (void)kind;
    if (task->session != NULL) {
        struct transaction *transaction = &task->session->transaction;
        transaction->watched = (struct watched_key){WATCHED, *result->version};
        /* The block may depend on an earlier WATCH that has failed, so the client starts over. */
        if (transaction->error != NULL) {
            transaction->error = NULL;
            transaction->watched.state = WATCHED_CHANGED;
        }
    }
}

/* A key that is watched already keeps its first version. */
static bool step_watch(struct task *task, struct session *session) {
    if (task->outcome != SUCCEEDED) {
        refuse_watch(session, reply_error(task->outcome));
    } else if (session->transaction.watched.state != UNWATCHED) {
        session_reply(session, "+OK");
    } else {
        (void)task_execute(task, GET_VERSION, key_of(&session->transaction), (struct slice){0});
        return false;
    }
    return true;
}

void transactions_watch(struct session *session, const struct command *command) {
    static const struct task_kind kind = {.step = step_watch, .take_result = take_version};
    struct transaction *transaction = &session->transaction;
    const struct slice key = transaction->has_key ? key_of(transaction) : command->arguments[1];
    bool is_one_key = true;
    for (size_t i = 1; i < command->count; i++) {
        is_one_key &= slices_are_equal(command->arguments[i], key);
    }
    if (transaction->state == QUEUING) {
        refuse_watch(session, "-ERR WATCH inside MULTI is not allowed");
    } else if (!is_one_key) {
        refuse_watch(
            session,
            "-ERR a connection can WATCH only one key at a time, because others may be on other members");
    } else if (!reserve(&transaction->key, key.size)) {
        refuse_watch(session, OUT_OF_MEMORY);
    } else {
        note_key(transaction, key);
        task_begin(session, allocate(sizeof(struct task)), &kind);
    }
}

void transactions_unwatch(struct session *session, const struct command *command) {
    (void)command;
    if (session->transaction.state == NOT_IN_TRANSACTION) {
        transactions_reset(session);
    }
    session_reply(session, "+OK");
}
