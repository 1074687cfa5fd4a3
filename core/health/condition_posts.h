/* core/health/condition_posts.h - carries the conditions that a service has evaluated and worded
 * to the gossip thread, which debounces and reports them.
 *
 * Neither thread waits for the other. A post stands until the service replaces or withdraws it, so
 * a service that stalls keeps its last conditions. One thread at a time may post a given condition.
 * The gossip thread is not woken, but it looks once a second while the node has a topology. */
#ifndef CORE_HEALTH_CONDITION_POSTS_H
#define CORE_HEALTH_CONDITION_POSTS_H

#include "core/diagnostics/condition_text.h"
#include "core/diagnostics/condition_state.h"

/* Posts the cause and the remedy of `state`, or withdraws the condition if that is NULL. Repeating
 * a post costs only a hash, so call it on every evaluation; that also retries a post for which
 * there was no memory, in which case it returns false. */
bool condition_post(struct henge_node *node, enum condition_id id,
                    const struct henge_condition_state *state);
/* The same for the topology's next step, which is the remedy of the node's conditions about dead
 * members. "" withdraws it. */
void condition_post_next_step(struct henge_node *node, const char *remedy);

/* Gossip thread. */
void condition_posts_take(struct henge_node *node);
/* When no other thread uses the node. */
void condition_posts_free(struct henge_node *node);

#endif
