/* window.c - see window.h. A sample is the latency of the slowest command of a full pipeline. That
 * of any single command would depend on whether its key has to be forwarded. */
#include "servers/frontend/commands/window.h"

#include "base/min_max.h"
#include "servers/frontend/support/clock.h"

enum {
    COMMAND_BYTES = 2048, /* allowed for the bookkeeping of a command, on all of its owners */
    /* At this rate a worker is limited by its CPU, which a deeper pipeline would not help. */
    COMMANDS_PER_MS = 128,
    /* Syncs and CPU time alone can make a pipeline take this long. To cover that part of its
     * latency too would gain little, and would delay every other client. */
    PROCESSING_MS = 16,
    LATENCY_PERCENT = 150 /* of the base, at which the window stops growing */
};

enum { FIRST_BLOCKS_MAX = 16, PROMPT_DIVISOR = 16 /* of the timeout */ };

/* --- Scripts and blocks --- */
void window_open(struct session *session) {
    session->window.blocks_max = FIRST_BLOCKS_MAX;
    session->window.block_base_ms = UINT64_MAX;
}

void window_block_started(struct session *session) {
    session->window.blocks++;
}

void window_block_completed(struct session *session, uint64_t started_ms) {
    const struct clients *clients = session->clients;
    struct window_share *own = &session->window;
    const uint64_t latency_ms = now_ns() / 1000000 - started_ms;
    /* Only the wait counts, and not the time that every block spends on the network. */
    own->block_base_ms = min_of(own->block_base_ms, latency_ms);
    if (latency_ms - own->block_base_ms > clients->limits.timeout_ms / PROMPT_DIVISOR) {
        own->blocks_max -= own->blocks_max > 1;
    } else if (own->blocks_max < WINDOW_MIN && 2 * session->replies.count >= own->blocks_max) {
        own->blocks_max++;
    }
    own->blocks--;
    session->replies.completed(&session->replies); /* the next one may be waiting */
}

/* --- All commands --- */
static void take_sample(struct window *window, const struct window_sample *sample,
                        uint64_t latency_ms) {
    /* If the network gets slower, the window shrinks to its minimum, and finds the new base. */
    window->base_ms = sample->is_minimal ? latency_ms : min_of(window->base_ms, latency_ms);
    const size_t wanted = sample->commands * window->base_ms * LATENCY_PERCENT / (100 * latency_ms);
    const uint64_t network_ms = window->base_ms - min_of(window->base_ms, PROCESSING_MS);
    const size_t most = min_of(network_ms * COMMANDS_PER_MS, WINDOW_BYTES / COMMAND_BYTES);
    window->commands = min_of(wanted, most);
}

void window_begin_turn(struct session *session) {
    struct window_sample *sample = &session->window.sample;
    struct clients *clients = session->clients;
    sample->latency_ms = max_of(sample->latency_ms, clients->now_ms - sample->oldest_ms);
    if (sample->commands > 0 && session->replies.flushed >= sample->last_reply) {
        take_sample(&clients->window, sample, max_of(sample->latency_ms, 1));
        sample->commands = 0;
    }
}

static void set_user(struct session *session, bool is_user) {
    session->clients->window.users += (size_t)is_user - (size_t)session->window.is_user;
    session->window.is_user = is_user;
}

void window_end_turn(struct session *session) {
    const struct window *window = &session->clients->window;
    const struct replies *replies = &session->replies;
    set_user(session, replies->count >= WINDOW_MIN);
    if (session->window.sample.commands == 0 && window_is_full(session)) {
        session->window.sample =
            (struct window_sample){.commands = max_of(window->commands, window->users * WINDOW_MIN),
                                   .is_minimal = replies->count == WINDOW_MIN,
                                   .last_reply = replies->flushed + replies->count};
    }
    const struct reply *oldest = replies->first;
    session->window.sample.oldest_ms =
        oldest != NULL && oldest->started_ms != 0 ? oldest->started_ms : session->clients->now_ms;
}

void window_close(struct session *session) {
    set_user(session, false);
}
