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

#include "henge/health.h"
#include "henge/node.h"
#include <stdatomic.h>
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
    CONTROL_LOG,
};

/* Ownership of the call, and of everything that it points to, returns to the caller on
 * completion. */
struct control {
    enum control_kind kind;
    struct henge_node *node; /* NULL for LOG */
    /* JOIN, LEAVE, PREPARE_RESTART, DETACH, KEYS and AWAIT_READERS complete by this time. */
    uint64_t deadline_ns;

    /* The arguments, selected by `kind`. ATTACH, DETACH, PREPARE_RESTART and READ have none. */
    union {
        struct {
            const struct henge_address *seeds;
            size_t seeds_count;
            uint32_t leaves;      /* node->leaves when henge_node_join was called */
            bool only_begins;     /* the caller does not wait for the result */
            bool has_other_seeds; /* the caller has passed its own seeds */
            bool has_joined;      /* set once it only waits for the view that shows the result */
        } join;
        struct {
            bool only_begins; /* as for a join */
        } leave;
        struct {
            const char *key, *value;
            bool is_check; /* change nothing, and fill `reason` */
            char *reason;
            size_t reason_bytes;
        } set_pair;
        struct {
            enum henge_health health;
            bool is_storage; /* of a replica's storage, rather than the application's report */
        } set_health;
        struct {
            bool has_passed;
            uint32_t ttl_ms;
        } report_check;
        struct {
            const struct henge_address *seeds;
            size_t seeds_count;
            struct node_facts *facts_out;
        } maintain;
        struct {
            char *text_out;
            size_t text_bytes;
        } join_report;
        struct {
            const uint8_t *bytes;
            size_t size;
            uint64_t version; /* on completion, that of the ring which is installed */
            bool is_managed;  /* set on completion if the node follows a managed topology */
            char *
                outdated_out; /* after HENGE_UNSUPPORTED, the name of a member that cannot follow it */
        } install_ring;
        struct {
            const void *bytes;
            size_t size;
            bool is_restored; /* the record has come from data_dir */
        } adopt_topology;
        struct {
            const void *bytes;
            size_t size;
        } broadcast;
        struct {
            enum henge_log_level level;
            const char *line;
        } log;
        uint16_t weight;                         /* SET_WEIGHT */
        enum henge_ring_state ring_state;        /* SET_RING_STATE */
        bool is_serving;                         /* SET_SERVING */
        struct store_call *store;                /* STORE */
        struct topology_link_call *link;         /* TOPOLOGY_LINK */
        const char *member_name;                 /* EVICT */
        uint64_t view_number;                    /* AWAIT_READERS */
        struct henge_events *events;             /* SUBSCRIBE, UNSUBSCRIBE */
        struct broadcast_subscriber *subscriber; /* BROADCASTS_SUBSCRIBE and _UNSUBSCRIBE */
        const struct henge_config *config;       /* RECONFIGURE */
        struct key_round *round;                 /* KEYS */
        struct node_census *census; /* CENSUS: the one to start; NULL ends the current one */
        const struct conditions_call *conditions; /* CONDITIONS */
    };

    /* Set by control_run and the gossip thread. */
    struct control *next;
    bool has_begun;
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
