/* scripts.c - see scripts.h. */
#include "replication/servers/frontend/commands/scripts.h"

#include "replication/servers/frontend/commands/keys.h"
#include "replication/servers/frontend/commands/script_store.h"
#include "replication/servers/frontend/commands/sweeps.h"
#include "replication/servers/frontend/commands/task.h"
#include "replication/servers/frontend/commands/transactions.h"
#include "replication/servers/frontend/updates/block.h"

#include <stdio.h>

static void refuse(struct session *session, const char *error) {
    session_reply(session, error);
    transactions_note_error(session);
}

const struct slice *scripts_key(const struct command *command) {
    size_t count;
    return block_parse_key_count(command, &count) == NULL && count > 0 ? &command->arguments[3]
                                                                       : NULL;
}

/* Only the command decides. A script's flag no-writes does not count. */
static bool is_read_only(const struct command *command) {
    const struct slice name = command->arguments[0];
    return resp_is_word(name, "eval_ro") || resp_is_word(name, "evalsha_ro");
}

/* An EVALSHA whose script is unknown is queued too, and fails when its turn comes. */
static void submit(struct session *session, const struct command *command) {
    const struct slice name = command->arguments[0];
    const bool writes = !is_read_only(command);
    if (session->transaction.state == QUEUING) {
        transactions_queue_script(session, scripts_key(command), writes, command);
    } else if (resp_is_word(name, "eval") || resp_is_word(name, "eval_ro")) {
        keys_start_as_block(session, scripts_key(command), writes ? 0 : BLOCK_ONLY_READS, command);
    } else {
        session_reply(session, NO_SCRIPT_ERROR);
    }
}

static void submit_as_eval(struct session *session, const struct command *command,
                           const struct buffer *source) {
    const char *name = is_read_only(command) ? "eval_ro" : "eval";
    command->arguments[0] = (struct slice){name, strlen(name)};
    command->arguments[1] = (struct slice){buffer_bytes(source), buffer_size(source)};
    submit(session, command);
}

/* --- Scripts in the cluster --- */
/* A task that reads or writes one script at a time. */
struct lookup {
    struct task task;      /* must be first */
    struct buffer command; /* a copy, in RESP */
    struct script_name name;
    enum { UNASKED = 0, MISSING, FOUND } answer;
    struct buffer source;  /* if FOUND by a read */
    struct buffer answers; /* SCRIPT EXISTS: the elements so far */
    size_t answered;
};

static struct slice key_of(const struct lookup *lookup) {
    return (struct slice){(const char *)&lookup->name, sizeof(lookup->name)};
}

static struct command command_of(const struct lookup *lookup) {
    struct command command = {.arguments = lookup->task.clients->arguments};
    (void)resp_read_array(
        (struct slice){buffer_bytes(&lookup->command), buffer_size(&lookup->command)}, &command);
    return command;
}

static void take_result(struct task *task, enum operation_kind kind, const struct result *result) {
    struct lookup *lookup = (struct lookup *)task;
    const struct slice source = {result->value.size > 0 ? result->value.bytes : "",
                                 result->value.size};
    struct script_name name;
    lookup->answer = kind == SET ? FOUND : MISSING;
    /* Any client can write to the key, so check that it holds this script. */
    if (kind == GET && result->existed && source.size <= SCRIPT_BYTES_MAX &&
        script_name_of(source, &name) && memcmp(&name, &lookup->name, sizeof(name)) == 0) {
        lookup->answer = FOUND;
        buffer_append(&lookup->source, source.bytes, source.size);
        script_cache_add(&name, source);
    }
}

static void release(struct task *task) {
    struct lookup *lookup = (struct lookup *)task;
    buffer_free(&lookup->command);
    buffer_free(&lookup->source);
    buffer_free(&lookup->answers);
}

/* `name` may be NULL. */
static void begin_lookup(struct session *session, const struct task_kind *kind,
                         const struct script_name *name, const struct command *command) {
    struct buffer copy = {0};
    if (!buffer_resize(&copy, resp_command_size_max(command))) {
        refuse(session, OUT_OF_MEMORY);
        return;
    }
    resp_write_command(&copy, command);
    struct lookup *lookup = allocate(sizeof(*lookup));
    lookup->command = copy;
    lookup->name = name != NULL ? *name : lookup->name;
    task_begin(session, &lookup->task, kind);
}

/* Replies with the error if an operation has failed. */
static bool has_failed(const struct task *task, struct session *session) {
    if (task->outcome != SUCCEEDED) {
        refuse(session, reply_error(task->outcome));
    }
    return task->outcome != SUCCEEDED;
}

/* --- EVAL and EVALSHA --- */
void scripts_eval(struct session *session, const struct command *command) {
    const struct slice source = command->arguments[1];
    const char *refusal = script_refusal(source.size);
    struct script_name name;
    if (refusal != NULL) {
        refuse(session, refusal);
        return;
    }
    if (script_name_of(source, &name)) {
        script_cache_add(&name, source);
    }
    submit(session, command);
}

static bool step_evalsha(struct task *task, struct session *session) {
    struct lookup *lookup = (struct lookup *)task;
    if (has_failed(task, session)) {
        return true;
    }
    if (lookup->answer == UNASKED) {
        (void)task_execute(task, GET, key_of(lookup), (struct slice){0});
        return false;
    }
    const struct command command = command_of(lookup);
    if (lookup->answer == FOUND) {
        submit_as_eval(session, &command, &lookup->source);
    } else {
        submit(session, &command);
    }
    return true;
}

void scripts_evalsha(struct session *session, const struct command *command) {
    static const struct task_kind kind = {step_evalsha, take_result, release};
    const char *refusal = script_refusal(0);
    struct script_name name;
    struct buffer source = {0};
    if (refusal != NULL) {
        refuse(session, refusal);
    } else if (!script_name_parse(command->arguments[1], &name)) {
        submit(session, command);
    } else if (script_cache_find(&name, &source)) {
        submit_as_eval(session, command, &source);
    } else {
        begin_lookup(session, &kind, &name, command);
    }
    buffer_free(&source);
}

/* --- SCRIPT --- */
static bool step_load(struct task *task, struct session *session) {
    const struct lookup *lookup = (struct lookup *)task;
    if (has_failed(task, session)) {
        return true;
    }
    const struct slice source = command_of(lookup).arguments[2];
    if (lookup->answer == UNASKED) {
        (void)task_execute(task, SET, key_of(lookup), source);
        return false;
    }
    script_cache_add(&lookup->name, source);
    resp_write_value(replies_now(&session->replies), lookup->name.sha, SCRIPT_SHA_BYTES);
    return true;
}

static void load(struct session *session, const struct command *command) {
    static const struct task_kind kind = {step_load, take_result, release};
    struct script_name name;
    struct buffer error = {0};
    if (!script_check(command->arguments[2], &error)) {
        replies_adopt(&session->replies, &error);
    } else if (!script_name_of(command->arguments[2], &name)) {
        session_reply(session, OUT_OF_MEMORY);
    } else {
        begin_lookup(session, &kind, &name, command);
    }
}

static bool step_exists(struct task *task, struct session *session) {
    struct lookup *lookup = (struct lookup *)task;
    if (has_failed(task, session)) {
        return true;
    }
    const struct command command = command_of(lookup);
    for (; 2 + lookup->answered < command.count; lookup->answered++) {
        if (lookup->answer == UNASKED &&
            script_name_parse(command.arguments[2 + lookup->answered], &lookup->name)) {
            if (!script_cache_find(&lookup->name, NULL)) {
                (void)task_execute(task, GET, key_of(lookup), (struct slice){0});
                return false;
            }
            lookup->answer = FOUND;
        }
        resp_write_number(&lookup->answers, ':', lookup->answer == FOUND);
        lookup->answer = UNASKED;
        buffer_free(&lookup->source);
    }
    resp_write_number(replies_now(&session->replies), '*', lookup->answered);
    replies_adopt(&session->replies, &lookup->answers);
    return true;
}

static void exists(struct session *session, const struct command *command) {
    enum { NAMES_MAX = 1024 };
    static const struct task_kind kind = {step_exists, take_result, release};
    if (command->count - 2 > NAMES_MAX) {
        session_reply(session, "-ERR SCRIPT EXISTS is limited to 1024 scripts");
    } else {
        begin_lookup(session, &kind, NULL, command);
    }
}

void scripts_script(struct session *session, const struct command *command) {
    const struct slice subcommand = command->arguments[1];
    const char *refusal = script_refusal(0);
    if (refusal != NULL) {
        session_reply(session, refusal);
    } else if (resp_is_word(subcommand, "load") && command->count == 3) {
        load(session, command);
    } else if (resp_is_word(subcommand, "exists") && command->count >= 3) {
        exists(session, command);
    } else if (resp_is_word(subcommand, "flush")) {
        sweeps_flush_scripts(session, command);
    } else if (resp_is_word(subcommand, "kill") && command->count == 2) {
        session_reply(session, "-NOTBUSY No scripts in execution right now.");
    } else {
        char error[RESP_ERROR_BYTES];
        snprintf(
            error, sizeof(error),
            "-ERR unknown subcommand or wrong number of arguments for '%.*s'; kv supports SCRIPT LOAD, EXISTS, FLUSH and KILL",
            resp_shown_size(subcommand), subcommand.bytes);
        session_reply(session, error);
    }
}
