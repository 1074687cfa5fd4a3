/* background_join.h - retries joining the cluster until a seed answers or the node is asked to
 * leave.
 *
 * It alternates between the configured seeds and those of a `henge join` that timed out. Owned by
 * the worker's thread. */
#ifndef ADMIN_SUPPORT_BACKGROUND_JOIN_H
#define ADMIN_SUPPORT_BACKGROUND_JOIN_H

#include <henge/henge.h>
#include <jansson.h>
#include <stdatomic.h>
#include <stdint.h>

struct background_join {
    struct henge_node *node;
    const struct henge_config *config; /* NULL: no seeds */
    json_t *requested;                 /* the seeds of a `henge join`; NULL: none */
    bool is_active;
    bool is_failure_logged;
    unsigned tries;
    uint64_t begin_ms;
    bool is_alone; /* there are other seeds, and none has answered yet */
};

/* Starts with the seeds of `config`, if it has any. */
void background_join_init(struct background_join *join, struct henge_node *node,
                          const struct henge_config *config);

/* Starts again with these seeds as well; takes over the list. */
void background_join_begin(struct background_join *join, json_t *requested);

/* The node is a member, or has left. */
void background_join_end(struct background_join *join);

/* One try, of at most a second. A failure is not logged while the daemon stops. */
void background_join_try(struct background_join *join, const atomic_bool *is_stopping);

/* Finds a common mistake: a node that listens on loopback (the default) with seeds on other hosts.
 * Neither can reach the other. True if that is so; `text_out` then names the seed and the remedy.
 * [may block: resolves the names of seeds if the node listens on loopback] */
bool loopback_check(const struct henge_config *config, char *text_out, size_t text_bytes);

#endif
