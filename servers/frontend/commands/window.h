/* window.h - how deep the clients' pipelines may be, within their budgets of bytes.
 *
 * A pipeline has to cover the round trip to the other members. Anything deeper only waits in the
 * engine's queues, in front of other clients' commands. So each client may have WINDOW_MIN commands
 * pending, and those that want more share the worker's window equally. As in FAST TCP (Wei, Jin,
 * Low and Hegde, 2006), the window grows for as long as that adds little to the latency.
 *
 * A script or block can take as long as thousands of other commands, so a full window of them could
 * time out. Each client has a further limit on those, which rises while they complete promptly.
 *
 * The functions run on the session's thread. */
#ifndef SERVERS_FRONTEND_COMMANDS_WINDOW_H
#define SERVERS_FRONTEND_COMMANDS_WINDOW_H

#include "servers/frontend/frontend.h"

enum {
    WINDOW_MIN = 256,
    WINDOW_BYTES = 2 * RESP_VALUE_MAX /* no command starts while a client is charged this much */
};

static inline bool window_is_full(const struct session *session) {
    const struct window *window = &session->clients->window;
    const size_t count = session->replies.count;
    return count >= WINDOW_MIN &&
           count * (window->users + !session->window.is_user) >= window->commands;
}

static inline bool window_admits_block(const struct session *session) {
    return session->window.blocks < session->window.blocks_max;
}

void window_open(struct session *session);
void window_block_started(struct session *session);
void window_block_completed(struct session *session, uint64_t started_ms);
void window_begin_turn(struct session *session);
void window_end_turn(struct session *session); /* after its commands have been started */
void window_close(struct session *session);
#endif
