/* sweeps.c - see sweeps.h. A flush holds one page of keys at a time. KEYS has to hold its whole
 * reply, which begins with the number of keys, so it fails if that is too large. */
#include "replication/servers/frontend/commands/sweeps.h"

#include "replication/servers/frontend/commands/glob.h"
#include "replication/servers/frontend/commands/script_store.h"
#include "replication/servers/frontend/commands/task.h"

#include <henge/scan.h>
#include <stdio.h>

enum { PAGE_KEYS = 1024 };

struct sweep {
    struct task task; /* must be first */
    enum purpose { LIST_KEYS, DELETE_KEYS, DELETE_SCRIPTS } purpose;
    struct buffer pattern;
    uint64_t hash; /* of the next page */
    bool is_at_end, has_deleted;
    /* LIST_KEYS: the elements of the reply. Otherwise those to delete, each after its size. */
    struct buffer keys;
    size_t count;
};

static enum outcome add_key(struct sweep *sweep, struct slice key) {
    struct buffer *keys = &sweep->keys;
    const size_t size = buffer_size(keys) + key.size + RESP_FRAME_MAX;
    if (size > ARRAY_BYTES_MAX) {
        return REPLY_TOO_LARGE;
    }
    if (size > keys->room &&
        ((size > REPLIES_MIN && size > buffers_share()) || !buffer_resize(keys, size + size / 2))) {
        return NO_MEMORY;
    }
    if (sweep->purpose == LIST_KEYS) {
        resp_write_value(keys, key.bytes, key.size);
    } else {
        buffer_append(keys, &key.size, sizeof(key.size));
        buffer_append(keys, key.bytes, key.size);
    }
    sweep->count++;
    return SUCCEEDED;
}

static void take_result(struct task *task, enum operation_kind kind, const struct result *result) {
    struct sweep *sweep = (struct sweep *)task;
    if (kind != LIST) {
        return;
    }
    const struct slice pattern = {buffer_bytes(&sweep->pattern), buffer_size(&sweep->pattern)};
    struct matched_page page;
    if (!glob_match_page(sweep->purpose == LIST_KEYS ? pattern : GLOB_ALL, result->page, &page)) {
        task->outcome = PATTERN_TOO_SLOW;
        return;
    }
    for (size_t i = 0; i < page.count && task->outcome == SUCCEEDED; i++) {
        const struct slice key = {page.entries[i].key, page.entries[i].key_bytes};
        if (sweep->purpose == DELETE_SCRIPTS ? is_script_key(key) : page.is_selected[i]) {
            task->outcome = add_key(sweep, key);
        }
    }
    sweep->is_at_end = page.is_last;
    sweep->hash = page.next_hash;
    matched_page_free(&page);
}

static void delete_keys(struct sweep *sweep) {
    while (buffer_size(&sweep->keys) > 0) {
        struct slice key = {buffer_bytes(&sweep->keys) + sizeof(key.size), 0};
        memcpy(&key.size, buffer_bytes(&sweep->keys), sizeof(key.size));
        if (!task_execute(&sweep->task, DELETE, key, (struct slice){0})) {
            return;
        }
        sweep->has_deleted = true;
        buffer_take(&sweep->keys, sizeof(key.size) + key.size);
    }
}

static void reply(struct sweep *sweep, struct session *session) {
    const enum outcome outcome = sweep->task.outcome;
    if (outcome != SUCCEEDED && sweep->has_deleted) {
        char error[2 * RESP_ERROR_BYTES];
        const char *cause = strchr(reply_error(outcome), ' ') + 1;
        snprintf(
            error, sizeof(error),
            "-INDOUBT the flush is incomplete (%.*s); some keys may have been deleted, so repeat it",
            (int)strcspn(cause, ";"), cause);
        session_reply(session, error);
    } else if (outcome != SUCCEEDED) {
        session_reply(session, reply_error(outcome));
    } else if (sweep->purpose == LIST_KEYS) {
        resp_write_number(replies_now(&session->replies), '*', sweep->count);
        replies_adopt(&session->replies, &sweep->keys);
    } else {
        session_reply(session, "+OK");
    }
}

static bool step(struct task *task, struct session *session) {
    struct sweep *sweep = (struct sweep *)task;
    const bool has_deletions = sweep->purpose != LIST_KEYS && buffer_size(&sweep->keys) > 0;
    if (task->outcome != SUCCEEDED || (sweep->is_at_end && !has_deletions)) {
        reply(sweep, session);
        return true;
    }
    if (has_deletions) {
        delete_keys(sweep);
    } else {
        const struct henge_scan scan = {.size_bytes = sizeof(scan),
                                        .hash = sweep->hash,
                                        .keeps_groups_whole = true,
                                        .keys_max = PAGE_KEYS};
        (void)task_execute(task, LIST, (struct slice){"", 0},
                           (struct slice){(const char *)&scan, sizeof(scan)});
    }
    return false;
}

static void release(struct task *task) {
    struct sweep *sweep = (struct sweep *)task;
    buffer_free(&sweep->pattern);
    buffer_free(&sweep->keys);
}

static struct sweep *begin(struct session *session, enum purpose purpose) {
    static const struct task_kind kind = {step, take_result, release};
    struct sweep *sweep = allocate(sizeof(*sweep));
    sweep->purpose = purpose;
    task_begin(session, &sweep->task, &kind);
    return sweep;
}

void sweeps_keys(struct session *session, const struct command *command) {
    const struct slice pattern = command->arguments[1];
    buffer_append(&begin(session, LIST_KEYS)->pattern, pattern.bytes, pattern.size);
}

/* The reply waits for the deletions even with ASYNC, because later commands must not see the
 * keys. */
static void flush(struct session *session, const struct command *command, size_t option,
                  enum purpose purpose) {
    if (command->count > option && !resp_is_word(command->arguments[option], "sync") &&
        !resp_is_word(command->arguments[option], "async")) {
        session_reject_option(session, command->arguments[option]);
    } else if (command->count > option + 1) {
        session_reject_option(session, command->arguments[option + 1]);
    } else {
        if (purpose == DELETE_SCRIPTS) {
            script_cache_clear();
        }
        (void)begin(session, purpose);
    }
}

void sweeps_flush_keys(struct session *session, const struct command *command) {
    flush(session, command, 1, DELETE_KEYS);
}

void sweeps_flush_scripts(struct session *session, const struct command *command) {
    flush(session, command, 2, DELETE_SCRIPTS);
}
