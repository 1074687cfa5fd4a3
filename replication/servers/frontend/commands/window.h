/* window.h - how deep the clients' pipelines may be, within their budgets of bytes.
 *
 * A pipeline has to cover the round trip to the other members. Anything deeper only waits in the
 * engine's queues, in front of other clients' commands. So each client may have WINDOW_MIN commands
 * pending, and those that want more share the worker's window equally. As in FAST TCP (Wei, Jin,
 * Low and Hegde, 2006), the window grows for as long as that adds little to the latency.
 *
 * The window is a number of bytes, since a link that carries thousands of small commands in time
 * may not carry as many large ones. The traffic of a command that reads or edits a stored value is
 * unknown until it is too late, so a client has only WINDOW_MIN while such a command is pending.
 *
 * A script or block can take as long as thousands of other commands, so a full window of them could
 * time out. Each client has a further limit on those, which rises while they complete promptly.
 *
 * The functions run on the session's thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_WINDOW_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_WINDOW_H

#include "replication/servers/frontend/frontend.h"

enum {
    WINDOW_MIN = 256,
    WINDOW_HEADER_BYTES = 64,         /* sent for a command, in addition to its arguments */
    WINDOW_BYTES = 2 * RESP_VALUE_MAX /* no command starts while a client is charged this much */
};

static inline size_t window_load(const struct session *session) {
    return session->replies.argument_bytes + session->replies.count * WINDOW_HEADER_BYTES;
}

static inline bool window_knows_load(const struct session *session) {
    return session->replies.flushed >= session->window.last_unsized_reply;
}

static inline bool window_is_full(const struct session *session) {
    const struct window *window = &session->clients->window;
    const size_t count = session->replies.count,
                 users = window->users + (session->window.load == 0);
    return count >= WINDOW_MIN &&
           (!window_knows_load(session) || window_load(session) * users >= window->bytes ||
            count * users >= window->commands_max);
}

static inline bool window_admits_block(const struct session *session) {
    return session->window.blocks < session->window.blocks_max;
}

void window_open(struct session *session);
void window_command_started(struct session *session); /* its job has just got the last reply */
void window_block_started(struct session *session);
void window_block_completed(struct session *session, uint64_t started_ms);
void window_begin_turn(struct session *session);
void window_end_turn(struct session *session); /* after its commands have been started */
void window_close(struct session *session);
#endif
