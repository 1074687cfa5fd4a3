/* core/queues/control.h - control calls, which application threads make and the gossip thread
 * executes.
 *
 * A call is a struct on the caller's stack. The caller pushes it onto a list and waits. The gossip
 * thread takes the whole list and executes the calls in order (gossip_control.c). It keeps the
 * long-running ones, such as joins and leaves, so any number can be in progress. Every call
 * completes: on the gossip thread, by its deadline at the latest, or with HENGE_STOPPED once the
 * threads have exited. The list is then closed. */
#ifndef CORE_QUEUES_CONTROL_H
#define CORE_QUEUES_CONTROL_H

#include "henge/node.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct broadcast_subscriber;
struct conditions_call;
struct henge_events;
struct key_round;
struct node_census;
struct node_facts;
struct app_loop;
struct store_call;
struct topology_link_call;
struct waker;

enum control_kind {
    CONTROL_ATTACH = 1,
    CONTROL_DETACH,
    CONTROL_JOIN,
    CONTROL_LEAVE,
    CONTROL_SET_PAIR,
    CONTROL_SET_WEIGHT,
    CONTROL_SET_RING_STATE,
    CONTROL_SET_HEALTH,
    CONTROL_PREPARE_RESTART,
    CONTROL_SET_SERVING,
    CONTROL_REPORT_CHECK,
    CONTROL_STORE,         /* store_link.h */
    CONTROL_TOPOLOGY_LINK, /* topology_link.h */
    CONTROL_MAINTAIN,
    CONTROL_JOIN_REPORT,
    CONTROL_EVICT,
    CONTROL_INSTALL_RING,
    CONTROL_ADOPT_TOPOLOGY,
    CONTROL_AWAIT_READERS,
    CONTROL_READ, /* start building views */
    CONTROL_SUBSCRIBE,
    CONTROL_UNSUBSCRIBE,
    CONTROL_BROADCAST,
    CONTROL_BROADCASTS_SUBSCRIBE, /* subscribe this messenger */
    CONTROL_BROADCASTS_UNSUBSCRIBE,
    CONTROL_RECONFIGURE,
    CONTROL_KEYS,
    CONTROL_CENSUS, /* node_census.h */
    CONTROL_CONDITIONS,
    CONTROL_LOG, /* `value`, at the level `number`; it has no node */
};

enum { CONTROL_KEY_BYTES = 256 };

/* Ownership of the call, and of everything that it points to, returns to the caller on
 * completion. */
struct control {
    enum control_kind kind;
    /* JOIN, LEAVE, PREPARE_RESTART, DETACH, KEYS and AWAIT_READERS complete by this time. */
    uint64_t deadline_ns;
    const struct henge_address *seeds;
    size_t seeds_count;
    bool only_begins;     /* JOIN, LEAVE: the caller does not wait for the result */
    bool has_other_seeds; /* JOIN: the caller has passed its own seeds */
    uint32_t leaves;      /* JOIN: node->leaves when henge_node_join was called */
    const char *key, *value;
    uint64_t view_number;
    /* INSTALL_RING: on completion, the version of the ring that is installed. */
    uint64_t ring_version;
    const uint8_t *ring_bytes;
    size_t ring_size;
    bool is_managed;  /* INSTALL_RING: set if the node follows a managed topology */
    bool is_restored; /* ADOPT_TOPOLOGY: the record has come from data_dir */
    bool is_storage;  /* SET_HEALTH: of a replica's storage, rather than the application's report */
    bool has_passed;  /* REPORT_CHECK, whose `number` is the TTL in milliseconds */
    uint32_t number;  /* the weight, enum henge_ring_state or henge_health */
    struct store_call *store;
    struct topology_link_call *link;
    struct node_census *census; /* the one to start; NULL ends the current one */
    const struct conditions_call *conditions;
    struct henge_events *events;
    struct broadcast_subscriber *subscriber;
    const struct henge_config *config; /* RECONFIGURE */
    const void *payload;               /* BROADCAST, ADOPT_TOPOLOGY */
    size_t payload_bytes;
    struct node_facts *facts;
    struct key_round *round; /* KEYS */
    char *text_out;          /* JOIN_REPORT */
    size_t text_bytes;

    struct henge_node *node;

    /* Set by control_run and the gossip thread. */
    struct control *next;
    bool has_begun;
    bool has_joined; /* JOIN: only waiting for the view that shows the result */
    enum henge_status result;
    _Atomic uint32_t is_done;
};

struct control_list {
    _Atomic(struct control *) first; /* the newest; see control.c for a closed list */
    struct waker *gossip;
    const struct app_loop *loop;
};

/* Pushes the call, wakes the gossip thread, and waits for completion. The caller has entered the
 * node (registry.h). Returns HENGE_STOPPED if the list is closed. */
enum henge_status control_run(struct control_list *list, struct control *control);
/* The two halves of control_run, for a caller that continues in the meantime. After HENGE_STOPPED,
 * the list is closed and the call must not be awaited. */
enum henge_status control_begin(struct control_list *list, struct control *control);
void control_await(const struct control_list *list, struct control *control);

/* Starts accepting calls. Called before the threads start. */
void control_open(struct control_list *list);
bool control_is_open(const struct control_list *list);
/* Gossip thread: returns the new calls, oldest first. */
struct control *control_take(struct control_list *list);
bool control_is_waiting(const struct control_list *list);
/* Gossip thread: completes the call with control->result. Its memory then belongs to the caller
 * again. */
void control_finish(struct control *control);
/* Once the threads have exited, fails the calls in `begun`, those still queued, and all later ones
 * with HENGE_STOPPED. */
void control_close(struct control_list *list, struct control *begun);

#endif
