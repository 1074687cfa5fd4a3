/* window.c - see window.h. A sample is the latency of the slowest command of a full pipeline. That
 * of any single command would depend on whether its key has to be forwarded. */
#include "replication/servers/frontend/commands/window.h"

#include "base/min_max.h"
#include "replication/servers/frontend/support/clock.h"

enum {
    COMMAND_BYTES = 2048, /* allowed for the bookkeeping of a command, on all of its owners */
    /* At this rate a worker is limited by its CPU, which a deeper pipeline would not help. */
    COMMANDS_PER_MS = 128,
    /* Syncs and CPU time alone can make a pipeline take this long. To cover that part of its
     * latency too would gain little, and would delay every other client. */
    PROCESSING_MS = 16,
    LATENCY_PERCENT = 150, /* of the base, at which the window stops growing */
    /* It also stops at this fraction of the timeout, since on a thin link the base is mostly
     * queuing. */
    LATENCY_DIVISOR = 8,
    IDLE_MS = 2000 /* after which an unused window is forgotten, as in RFC 2861 */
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
/* Whether the members exchange little more than the command's arguments. */
static bool is_sized(const struct command_job *job) {
    switch (job->operation) {
    case EXISTS:
    case GET_EXPIRY:
    case SET:
    case DELETE:
    case SET_NX:
    case INCR:
    case INCR_BY:
        return true;
    case CHANGE: /* only the variants of SET reply with a status */
        return job->kind == STATUS || job->kind == STATUS_IF_APPLIED;
    default:
        return false;
    }
}

void window_command_started(struct session *session) {
    if (!is_sized(&session->job)) {
        session->window.last_unsized_reply = session->replies.flushed + session->replies.count;
    }
}

static void take_sample(struct clients *clients, const struct window_sample *sample) {
    struct window *window = &clients->window;
    const uint64_t latency_ms = max_of(sample->latency_ms, 1);
    /* If the network gets slower, the window shrinks to its minimum, and finds the new base. */
    window->base_ms = sample->is_minimal ? latency_ms : min_of(window->base_ms, latency_ms);
    const uint64_t target_ms = min_of(window->base_ms * LATENCY_PERCENT / 100,
                                      clients->limits.timeout_ms / LATENCY_DIVISOR);
    const uint64_t network_ms = window->base_ms - min_of(window->base_ms, PROCESSING_MS);
    window->bytes = sample->bytes * target_ms / latency_ms;
    window->commands_max = min_of(network_ms * COMMANDS_PER_MS, WINDOW_BYTES / COMMAND_BYTES);
}

void window_begin_turn(struct session *session) {
    struct window_sample *sample = &session->window.sample;
    struct clients *clients = session->clients;
    sample->latency_ms = max_of(sample->latency_ms, clients->now_ms - sample->oldest_ms);
    if (sample->bytes > 0 && session->replies.flushed >= sample->last_reply) {
        take_sample(clients, sample);
        sample->bytes = 0;
    }
    if (clients->now_ms >= clients->window.used_ms + IDLE_MS) {
        clients->window.bytes = 0;
    }
}

/* A client uses the window if its load is not 0. */
static void set_load(struct session *session, size_t load) {
    struct window *window = &session->clients->window;
    struct window_share *own = &session->window;
    window->users = window->users - (own->load > 0) + (load > 0);
    window->load = window->load - own->load + load;
    window->used_ms = load > 0 ? session->clients->now_ms : window->used_ms;
    own->load = load;
}

void window_end_turn(struct session *session) {
    const struct window *window = &session->clients->window;
    const struct replies *replies = &session->replies;
    const bool is_user = replies->count >= WINDOW_MIN && window_knows_load(session);
    set_load(session, is_user ? window_load(session) : 0);
    if (is_user && session->window.sample.bytes == 0 && window_is_full(session)) {
        const bool is_minimal = replies->count == WINDOW_MIN;
        session->window.sample = (struct window_sample){
            .bytes = is_minimal ? window->load : min_of(window->load, window->bytes),
            .is_minimal = is_minimal,
            .last_reply = replies->flushed + replies->count};
    }
    const struct reply *oldest = replies->first;
    session->window.sample.oldest_ms =
        oldest != NULL && oldest->started_ms != 0 ? oldest->started_ms : session->clients->now_ms;
}

void window_close(struct session *session) {
    set_load(session, 0);
}
