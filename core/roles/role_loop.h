/* core/roles/role_loop.h - what the gossip and detector roles have in common: send buffers, the
 * queues to io, their nodes' timers, and the list of nodes to step in this iteration.
 *
 * Owned by the role's thread. It is also the protocol's outbox: a message is written directly into
 * a send buffer, which is queued to io and comes back through `sent`. */
#ifndef CORE_ROLES_ROLE_LOOP_H
#define CORE_ROLES_ROLE_LOOP_H

#include "base/heap.h"
#include "core/node/node_halves.h"
#include "core/runtime/runtime_internal.h"
#include "membership/wire/outbox.h"

/* Detects a system suspend, during which CLOCK_BOOTTIME advances but CLOCK_MONOTONIC, the clock of
 * all deadlines, does not. */
struct suspend_watch {
    uint64_t ahead_ns; /* boot time minus monotonic time, at the last check */
    bool is_set;
};

struct role_loop_node {
    struct henge_node *node; /* NULL: not attached to this role */
    uint64_t attached_at;    /* earlier inbox messages concern a previous node with this ID */
    uint64_t deadline_ns;    /* as requested, before coalescing; TIME_NEVER = none */
    bool is_touched;
    bool is_waiting;
};

struct role_loop {
    struct henge_runtime *runtime;
    enum buffer_holder holder;
    struct queue *to_io;
    struct queue *returns;
    struct queue *sent;
    struct queue *inbox; /* from the role that learns of a detach through the others */
    uint64_t taken;      /* total messages taken from the inbox */
    uint64_t prefetched; /* how many of them have had their nodes prefetched */
    struct buffer_pool sends;
    struct buffer *open;          /* between begin and commit */
    struct role_loop_node *nodes; /* by id */
    struct henge_node *current;   /* the node whose message is being written */
    /* The packet being handled, or NULL. A reply to its sender uses the same key, because the
     * sender may have missed a key rotation. All other packets use key_id. */
    const struct buffer *received;
    uint8_t key_id;
    struct heap timers; /* by node id */
    uint32_t *touched;  /* IDs to step in this iteration */
    uint32_t touched_count;
    uint32_t *waiting; /* IDs that are waiting for the watermark */
    uint32_t waiting_count;
    uint64_t watermark_ns;       /* everything received earlier has been delivered */
    uint64_t watermark_asked_ns; /* 0 = not waiting for an answer */
    uint8_t wakes;               /* bit 1 << role for each role that needs waking */
    struct suspend_watch suspend;
    struct outbox outbox;
};

bool role_loop_init(struct role_loop *loop, struct henge_runtime *runtime,
                    enum buffer_holder holder, struct queue *inbox, struct queue *to_io,
                    struct queue *returns, struct queue *sent);
void role_loop_deinit(struct role_loop *loop);

void role_loop_attach(struct role_loop *loop, struct henge_node *node);
/* Takes the next inbox message, and the node that it concerns, which is NULL if it was detached. */
bool role_loop_take(struct role_loop *loop, struct role_message *message_out,
                    struct henge_node **node_out);

/* Marks a node to be stepped in this iteration. */
void role_loop_touch(struct role_loop *loop, uint32_t node);
/* Marks the nodes whose timers are due. */
void role_loop_touch_due(struct role_loop *loop, uint64_t now_ns);
/* Starts the step of the marked node at `index`. Returns NULL if it was detached. */
struct henge_node *role_loop_begin(struct role_loop *loop, uint32_t index);

/* Takes back the buffers that io has sent, and returns their number. */
uint32_t role_loop_collect(struct role_loop *loop);
/* Returns a received buffer to io. Some may stay queued while io sleeps, but far fewer than the
 * role's quota, so io never runs out (role_queues.h). */
void role_loop_return(struct role_loop *loop, struct buffer *buffer);
/* Starts handling a packet. role_loop_return ends it. */
void role_loop_receive(struct role_loop *loop, const struct buffer *buffer,
                       struct packet_source *source_out);

/* Echoes the packet being handled to its sender: see core/replay/replay_guard.h. */
void role_loop_send_back(struct role_loop *loop);

/* Sets a node's timer. With several nodes, it may fire slightly late (coalesced_deadline). A node
 * that waits for the watermark is not stepped before it arrives. */
void role_loop_timer(struct role_loop *loop, uint32_t node, struct node_timer timer,
                     uint64_t now_ns);
void role_loop_timer_clear(struct role_loop *loop, uint32_t node);
/* Records the watermark, and marks the nodes that were waiting for it. */
void role_loop_watermark(struct role_loop *loop, uint64_t time_ns);

/* Wakes the roles in `wakes`, except those on the same thread as `self`, and clears it. */
void roles_wake(struct henge_runtime *runtime, enum role_id self, uint8_t *wakes);

/* Returns how long the machine was suspended since the last call, or 0. */
uint64_t role_loop_suspended(struct role_loop *loop);
/* The arithmetic of role_loop_suspended. boot_ns was read between the other two. */
uint64_t suspend_watch_gap(struct suspend_watch *watch, uint64_t before_ns, uint64_t boot_ns,
                           uint64_t after_ns);

/* When many nodes share a thread, their timers are rounded up to a common grid, so that one wake-up
 * serves all of them and one serves all the replies. A thousand nodes that each probe once a second
 * would otherwise wake their thread 3,000 times a second, instead of 50. The grid is the largest
 * power of two within an eighth of the remaining time, so near deadlines stay accurate. */
#define COALESCE_MAX_NS (UINT64_C(1) << 26) /* 67 ms */
uint64_t coalesced_deadline(uint64_t deadline_ns, uint64_t now_ns);

#endif
