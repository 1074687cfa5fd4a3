/* block.c - see block.h. The functions that run commands return the error with which the whole
 * block fails, or NULL. */
#include "replication/servers/frontend/updates/block.h"

#include "replication/servers/frontend/scripting/budget.h"
#include "replication/servers/frontend/scripting/script.h"
#include "replication/servers/frontend/scripting/shares.h"
#include "replication/servers/frontend/support/clock.h"
#include "replication/servers/frontend/updates/key_commands.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

struct block {
    struct draft *draft; /* NULL if it has no key */
    uint64_t now_ms;     /* without a draft; 0: unknown */
    bool hides_key;      /* from the running script: see block_run_locally */
    bool is_read_only;   /* the running script is */
    bool needs_time;     /* which is unknown */
    uint32_t seed;
    bool is_resp3;
};

/* The block is malformed, or uses something that a later release has added. */
static const char not_understood[] = "-ERR this member cannot run the block; nothing was changed";

void block_write_header(struct buffer *out, unsigned flags, size_t client_id) {
    static thread_local uint32_t seed, first_tag;
    if (seed == 0) {
        seed = (uint32_t)wall_ns();
        first_tag = seed >> 16; /* all threads have the same IDs for their clients */
    }
    /* A linear congruential generator, so that each block gets another seed. */
    seed = seed * 1664525 + 1013904223;
    buffer_append(out, &(uint8_t){(uint8_t)flags}, 1);
    buffer_append(out, &(uint32_t){htole32(seed)}, sizeof(seed) - 1);
    buffer_append(out, &(uint8_t){(uint8_t)(first_tag + client_id)}, 1);
}

static uint8_t tag_of(struct slice encoded) {
    return encoded.size >= BLOCK_HEADER_BYTES ? (uint8_t)encoded.bytes[BLOCK_HEADER_BYTES - 1] : 0;
}

bool block_may_run(struct slice encoded) {
    return shares_admit(tag_of(encoded));
}

/* --- Commands on the key --- */
/* Executes the plan on one of its keys, as the engine would. */
static struct result execute(struct draft *draft, const struct plan *plan,
                             const struct slice *key) {
    struct result result = {.existed = draft->value.bytes != NULL, .value = draft->value};
    enum update_code code = CODE_OK;
    if (plan->operation == GET_EXPIRY) {
        draft_read_times(draft);
        result.expires_ms = draft->expires_ms;
        result.now_ms = draft->now_ms;
    } else if (plan->operation == SET) {
        draft_set(draft, key[1]);
        draft_expire(draft, 0);
    } else if (plan->operation == DELETE) {
        draft_delete(draft);
    } else if (plan->operation == SET_NX && result.existed) {
        code = CODE_SKIPPED;
    } else if (plan->operation == SET_NX) {
        draft_set(draft, plan->value);
    } else if (plan->operation == INCR || plan->operation == INCR_BY) {
        code = change_increment(draft, plan->amount, &result.value);
    } else if (plan->operation == CHANGE) {
        code = change_apply(draft, &plan->change, &result.value);
    }
    result.outcome = change_outcome(code);
    result.is_applied = code == CODE_OK;
    return result;
}

static const char *run_plan(struct draft *draft, const struct key_command *definition,
                            const struct command *command, bool is_resp3, struct buffer *out) {
    struct plan plan;
    struct result result = {0};
    size_t found = 0;
    const char *error = definition->plan(command, &plan);
    if (error != NULL) {
        resp_write_text(out, error);
        return NULL;
    }
    if (plan.reply == VALUES) {
        resp_write_number(out, '*', plan.keys);
    }
    for (size_t i = 0; i < plan.keys && buffer_size(out) <= UPDATE_ARGUMENT_MAX; i++) {
        result = execute(draft, &plan,
                         &command->arguments[1 + i * signature_key_step(&definition->signature)]);
        found += result.existed;
        if (plan.reply == VALUES) {
            reply_write_result(VALUE, &result, found, is_resp3, out);
        }
    }
    reply_write_result(plan.reply, &result, found, is_resp3, out);
    return result.outcome == FULL ? OUT_OF_MEMORY : NULL;
}

static const char *check_keys(const struct block *block, const struct signature *signature,
                              const struct command *command) {
    if (block->draft == NULL || block->hides_key) {
        return "-ERR a script can access only the key in KEYS[1], and this one has none; nothing was changed";
    }
    const struct slice key = {block->draft->update->key, block->draft->update->key_bytes};
    for (size_t i = 1; i < signature_keys_end(signature, command);
         i += signature_key_step(signature)) {
        if (!slices_are_equal(command->arguments[i], key)) {
            return "-ERR a script can access only one key, the one in KEYS[1], because others may be on other members; nothing was changed";
        }
    }
    return NULL;
}

/* henge deletes a key whose new expiry time has passed, but a later command has to know now. */
static void expire_if_due(struct draft *draft) {
    if (draft->is_expiry_changed && henge_update_has_passed(draft->update, draft->expires_ms)) {
        draft_delete(draft);
    }
}

static const char *run_on_key(const struct block *block, const struct key_command *definition,
                              const struct command *command, bool is_resp3, struct buffer *out) {
    if (!signature_accepts(&definition->signature, command)) {
        signature_write_mismatch(&definition->signature, out);
        return NULL;
    }
    if (block->is_read_only && (definition->signature.flags & WRITES) != 0) {
        resp_write_text(out, "-ERR Write commands are not allowed from read-only scripts.");
        return NULL;
    }
    const char *failure = check_keys(block, &definition->signature, command);
    if (failure != NULL) {
        return failure;
    }
    expire_if_due(block->draft);
    if (definition->plan != NULL) {
        return run_plan(block->draft, definition, command, is_resp3, out);
    }
    return definition->apply(block->draft, command, out) ? NULL : OUT_OF_MEMORY;
}

/* --- Other commands --- */
/* It does not advance during a block. */
static void write_time(const struct block *block, struct buffer *out) {
    char digits[RESP_INTEGER_BYTES];
    if (block->draft != NULL) {
        draft_read_times(block->draft);
    }
    const int64_t ms = (int64_t)(block->draft != NULL ? block->draft->now_ms : block->now_ms);
    const int64_t parts[] = {ms / 1000, ms % 1000 * 1000};
    resp_write_number(out, '*', 2);
    for (size_t i = 0; i < 2; i++) {
        const struct slice text = resp_format_integer(parts[i], digits);
        resp_write_value(out, text.bytes, text.size);
    }
}

/* Runs any command but a script. */
static const char *run_plain(struct block *block, const struct command *command, bool is_resp3,
                             struct buffer *out) {
    const struct slice name = command->arguments[0];
    const struct key_command *definition = key_commands_find(name);
    if (definition != NULL) {
        return run_on_key(block, definition, command, is_resp3, out);
    }
    if (command->count == 1 && resp_is_word(name, "time")) {
        block->needs_time = block->draft == NULL && block->now_ms == 0;
        if (block->needs_time) {
            return "-ERR only a primary knows the time";
        }
        write_time(block, out);
    } else if (command->count == 1 && resp_is_word(name, "ping")) {
        resp_write_text(out, "+PONG");
    } else if (command->count == 2 && (resp_is_word(name, "ping") || resp_is_word(name, "echo"))) {
        resp_write_value(out, command->arguments[1].bytes, command->arguments[1].size);
    } else {
        return not_understood;
    }
    return NULL;
}

bool block_supports(struct slice name) {
    return resp_is_word(name, "ping") || resp_is_word(name, "echo") || resp_is_word(name, "time");
}

/* --- Scripts --- */
static const char *run_for_script(void *context, const struct command *command,
                                  struct buffer *out) {
    static thread_local char error[RESP_ERROR_BYTES];
    struct block *block = context;
    struct draft *draft = block->draft;
    const char *const before = draft != NULL ? draft->value.bytes : NULL;
    const char *failure = run_plain(block, command, false, out);
    if (failure == not_understood) {
        snprintf(error, sizeof(error),
                 "-ERR scripts cannot use the command '%.*s'; nothing was changed",
                 resp_shown_size(command->arguments[0]), command->arguments[0].bytes);
        return error;
    }
    /* The new value may be one of Lua's strings, which can be collected after this call. */
    const char *const after = draft != NULL ? draft->value.bytes : NULL;
    if (failure == NULL && after != NULL && after != before &&
        draft_resize(draft, draft->value.size) == NULL) {
        return OUT_OF_MEMORY;
    }
    /* A command on a large value is slow, even if the script sees little of it. */
    return failure == NULL && draft != NULL && draft->value.size > INPUT_MIN ? budget_check()
                                                                             : failure;
}

const char *block_parse_key_count(const struct command *command, size_t *count_out) {
    int64_t count;
    if (!resp_parse_integer(command->arguments[2], &count)) {
        return NOT_AN_INTEGER_ERROR;
    }
    *count_out = (size_t)count;
    return count < 0 ? "-ERR Number of keys can't be negative"
           : *count_out > command->count - 3
               ? "-ERR Number of keys can't be greater than number of args"
               : NULL;
}

static const char *run_script(struct block *block, const struct command *command,
                              struct buffer *out) {
    struct script_call call = {.source = command->arguments[1],
                               .keys = &command->arguments[3],
                               .seed = block->seed++,
                               .is_resp3 = block->is_resp3,
                               .execute = run_for_script,
                               .context = block};
    const bool is_eval_ro = resp_is_word(command->arguments[0], "eval_ro");
    const enum script_access access = script_declared_access(call.source);
    const char *error = block_parse_key_count(command, &call.key_count);
    if (error == NULL && is_eval_ro && access == SCRIPT_MAY_WRITE) {
        error = "-ERR a read-only command needs flags=no-writes in the script's #!lua line";
    }
    if (error != NULL) {
        resp_write_text(out, error);
        return NULL;
    }
    call.argument_count = command->count - 3 - call.key_count;
    block->hides_key =
        call.key_count == 0 && block->draft != NULL && block->draft->update->key_bytes == 0;
    block->is_read_only = is_eval_ro || access == SCRIPT_NO_WRITES;
    const char *failure = script_run(&call, out);
    block->hides_key = block->is_read_only = false;
    return failure;
}

/* --- The block --- */
static const char *run_command(struct block *block, const struct command *command,
                               struct buffer *out) {
    const struct slice name = command->arguments[0];
    if (command->count >= 3 && (resp_is_word(name, "eval") || resp_is_word(name, "eval_ro"))) {
        return run_script(block, command, out);
    }
    /* A known script is sent with its source. */
    if (resp_is_word(name, "evalsha") || resp_is_word(name, "evalsha_ro")) {
        resp_write_text(out, NO_SCRIPT_ERROR);
        return NULL;
    }
    return run_plain(block, command, block->is_resp3, out);
}

static const char *run_commands(struct block *block, struct slice rest, size_t *count_out,
                                struct buffer *out) {
    static thread_local struct slice *arguments;
    const char *failure = NULL;
    if (arguments == NULL) { /* only the pages that commands have needed become resident */
        arguments = allocate_uninitialized(RESP_ARGUMENTS_MAX * sizeof(*arguments));
    }
    budget_begin();
    for (*count_out = 0; failure == NULL && rest.size > 0; ++*count_out) {
        struct command command = {.arguments = arguments};
        const ssize_t used = resp_read_array(rest, &command);
        if (used <= 0 || command.count == 0) {
            return not_understood;
        }
        rest = (struct slice){rest.bytes + used, rest.size - (size_t)used};
        failure = run_command(block, &command, out);
        if (failure == NULL && buffer_size(out) > UPDATE_ARGUMENT_MAX) {
            failure = LONG_REPLY_ERROR;
        } else if (failure == NULL && rest.size > 0) {
            failure = budget_check();
        }
    }
    return failure;
}

/* Leaves the reply in `out`, which must be empty. */
static const char *run(struct block *block, struct slice encoded, struct buffer *out) {
    if (encoded.size < BLOCK_HEADER_BYTES || (uint8_t)encoded.bytes[0] >= BLOCK_FLAGS_END) {
        return not_understood;
    }
    const unsigned flags = (uint8_t)encoded.bytes[0];
    block->is_resp3 = (flags & BLOCK_IS_RESP3) != 0;
    memcpy(&block->seed, encoded.bytes + 1, sizeof(block->seed));
    block->seed = le32toh(block->seed);
    /* The array's header is written last, into this space. */
    (void)buffer_reserve(out, RESP_FRAME_MAX);
    out->end = RESP_FRAME_MAX;
    size_t count;
    const char *failure = run_commands(
        block,
        (struct slice){encoded.bytes + BLOCK_HEADER_BYTES, encoded.size - BLOCK_HEADER_BYTES},
        &count, out);
    shares_charge(tag_of(encoded), budget_end());
    out->begin = RESP_FRAME_MAX;
    if (failure == NULL && (flags & BLOCK_IS_ARRAY) != 0) {
        char header[RESP_FRAME_MAX];
        const size_t size = (size_t)snprintf(header, sizeof(header), "*%u\r\n", (unsigned)count);
        out->begin -= size;
        memcpy(buffer_bytes(out), header, size);
    }
    return failure;
}

enum update_code block_update(struct henge_update *update) {
    static thread_local struct buffer reply;
    const struct slice encoded = {update->argument, update->argument_bytes};
    if (!block_may_run(encoded)) {
        henge_update_postpone(update);
        return CODE_OK;
    }
    struct draft draft;
    draft_open(&draft, update);
    const char *failure = run(&(struct block){.draft = &draft}, encoded, &reply);
    if (failure == NULL) {
        draft_commit(&draft);
    } else {
        buffer_take(&reply, buffer_size(&reply));
        resp_write_text(&reply, failure);
    }
    henge_update_reply(update, buffer_bytes(&reply), buffer_size(&reply));
    buffer_take(&reply, buffer_size(&reply));
    draft_close(&draft);
    return failure == not_understood ? CODE_UNKNOWN_COMMAND : CODE_OK;
}

bool block_run_locally(struct slice encoded, uint64_t now_ms, struct buffer *reply_out) {
    struct block block = {.now_ms = now_ms};
    const char *failure = run(&block, encoded, reply_out);
    if (failure != NULL) {
        buffer_take(reply_out, buffer_size(reply_out));
        resp_write_text(reply_out, failure);
    }
    return !block.needs_time;
}
