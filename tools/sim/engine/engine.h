/* tools/sim/engine/engine.h - the parts of the simulator's engine, shared by its files only. sim.h
 * is its public API.
 *
 *     engine.c          creates a simulation, runs its events, answers questions about it
 *     trace.c           the running hash over all that happens, and the observers
 *     actions.c         actions of a scenario: starting and ending them
 *     host.c            a host's addresses; starting and stopping its node
 *     host_clock.c      a host's clocks
 *     inbox.c           the socket: packets for a host that does not read them yet
 *     node_scheduler.c  the two halves of a node: their input, and when they step
 *     hooks.h           a host's application under a managed topology
 *     hints.c           a host's application that reports failed requests
 *     links.c           cuts and delays between groups of hosts
 *     uplinks.c         links of limited capacity, shared by a group of hosts
 *     network.c         datagrams in flight
 *     stream.c          open streams
 *
 * An instant has two phases. First everything that happens at this time: packets are handed to the
 * halves of their nodes, which may answer. Then every host that was touched steps both halves,
 * repeatedly while either has sent the other a message. */
#ifndef TOOLS_SIM_ENGINE_ENGINE_H
#define TOOLS_SIM_ENGINE_ENGINE_H

#include "base/clock.h"
#include "base/map.h"
#include "base/random.h"
#include "tools/sim/engine/event_queue.h"
#include "tools/sim/engine/hooks.h"
#include "tools/sim/engine/model_store.h"
#include "tools/sim/engine/packet.h"
#include "tools/sim/engine/sampling.h"
#include "tools/sim/engine/sim.h"

enum {
    SIM_OBSERVERS_MAX = 16,
    SIM_PEERS_KEPT = 64,         /* as in the runtime */
    SIM_STREAMS_PER_HOST = 128,  /* as in the runtime */
    SIM_LINK_BYTES = 256 * 1024, /* wait for a host's limited link */
    SIM_PORT = 7946,
    SIM_PORT_OF_CLIENTS = 40000, /* the source port of connections, which has no listener */
    SIM_ADDRESSES_MAX = 1 << 24, /* three bytes of an address */
    SIM_HELD_MAX = 65536         /* packets that wait in the network for one deaf host */
};

/* No packet arrives at the instant at which it was sent. */
#define SIM_DELAY_MIN_NS NS_PER_US
/* The least time between two steps: the threads of the runtime need as long for a round. */
#define SIM_STEP_MIN_NS (10 * NS_PER_US)
#define SIM_LEAVE_NS (10 * NS_PER_S)
/* A limited link drops what would wait for longer, as routers do. */
#define SIM_LINK_WAIT_NS (2 * NS_PER_S)
/* 2026-01-01: the date at which every run starts. */
#define SIM_WALL_START_MS UINT64_C(1767225600000)

enum sim_event_kind {
    EVENT_ACTION = 1,  /* item: struct scheduled */
    EVENT_ACTION_ENDS, /* item: struct scheduled */
    EVENT_RESTART,     /* item: struct scheduled; host */
    EVENT_REQUEST,     /* item: struct scheduled; a stalled host is asked again */
    EVENT_PACKET,      /* item: struct packet */
    EVENT_REFUSED,     /* item: an undeliverable struct packet, returning to its sender */
    EVENT_READ,        /* a slow host has read one packet */
    EVENT_WAKE_GOSSIP, /* a deadline; ignored unless it is the one that is armed */
    EVENT_WAKE_DETECTOR,
    EVENT_RESOLVED, /* the name of a host that moved resolves to its new address */
    EVENT_STREAM,   /* item: struct stream; host: enum stream_part; ignored unless armed */
    EVENT_WAKE_MANAGED,
    EVENT_HINTS /* item: the struct host whose answer is overdue, or NULL */
};

enum host_role { HOST_GOSSIP = 0, HOST_DETECTOR, HOST_ROLES };

/* One half of a node. Its input waits: packets, and messages from io or from the other half. */
struct role {
    struct packet_chain input;
    uint32_t packets, messages; /* waiting; messages: from the other half */
    uint32_t packets_most;      /* of `packets`, since the last step */
    bool is_dirty;              /* has had input since its last step */
    uint64_t deadline_ns;       /* virtual, TIME_NEVER = none */
    uint64_t armed_ns;          /* of the wake-up that is in the queue */
    uint64_t armed_number;
    uint64_t watermark_ns; /* on the node's clock */
};

struct fault {
    int64_t amount;
    uint64_t action; /* number of the action that it comes from, 0 = none */
};

/* A cut or a delay of what its host sends to some others. */
struct link_fault {
    struct link_fault *next;
    const struct scheduled *scheduled;
};

struct uplink {
    struct uplink *next; /* the one that was added before */
    uint64_t bytes_per_s;
    bool is_shared;
    uint64_t free_ns[UPLINK_WAYS]; /* when the queue will be empty */
    uint64_t offered_ns[UPLINK_WAYS];
};

struct host {
    struct sim *sim;
    uint32_t number;
    uint32_t address;        /* the one that its record names; numbers stand for 10.x.y.z */
    uint32_t second_address; /* of HIDDEN and TWO_ADDRESSES; UINT32_MAX: none yet */
    bool is_up;
    bool is_touched; /* steps at the end of this instant */
    bool is_leaving;
    bool awaits_data;     /* while it boots: SIM_RESTART_AWAITS_DATA */
    bool is_machine_down; /* together with its process: no packet is refused */
    uint32_t boots;
    uint32_t metadata_sets;
    uint64_t booted_ns;
    uint64_t generation_kept; /* persisted, 0 = none */
    uint32_t peers_kept_count;
    struct former_peer peers_kept[SIM_PEERS_KEPT]; /* likewise */
    struct saved_owners *owners_kept;              /* likewise; NULL: none */
    struct installed_ring *ring_kept;              /* likewise; NULL: none */
    struct topology_blob *topology_kept;           /* likewise */
    uint64_t disk_id;                              /* likewise; 0: none */
    uint32_t seed_host;                            /* known by a name, which is resolved again */
    uint64_t name_hash;

    /* Clocks: node time = clock_node_ns + (virtual - clock_ns) * (1 + drift). */
    uint64_t clock_ns, clock_node_ns;
    int64_t drift_ppm;
    int64_t wall_step_ms;

    struct live_status live_status;
    struct gossip_node *gossip;
    struct detector_node *detector;
    struct managed *managed; /* NULL: gossip mode */
    struct role roles[HOST_ROLES];

    struct packet_chain inbox; /* waits in the socket */
    uint32_t inbox_datagrams;
    uint64_t read_number;     /* of the pending EVENT_READ; 0: none */
    struct packet_chain held; /* waits in the network, while it is deaf */
    uint64_t inbox_drops;     /* not yet reported to the detector */
    uint64_t link_free_ns;    /* SIM_CAPACITY: when all that waits will have left */
    uint32_t streams;

    struct fault faults[SIM_ACTION_KINDS];
    struct link_fault *link_faults;
    struct uplink *uplink; /* SIM_UPLINK; otherwise NULL */
    struct sim_traffic traffic;
};

/* A scheduled action. Never moved: events point to it. */
struct scheduled {
    struct scheduled *next;
    uint64_t number;
    struct sim_action action;
};

struct stream;

struct sim {
    struct sim_settings settings;
    struct memory memory;       /* of what the engine takes from core/ */
    struct memory nodes_memory; /* of the nodes */
    struct record_pool *record_pool;
    struct ring_cache *rings;
    struct peer_interning *peer_interning;
    struct epoch_domain *epochs;

    uint64_t now_ns;
    bool is_stopped;
    uint64_t events_done;
    uint64_t trace_hash;
    struct event_queue queue;
    struct random random, hints_random;

    struct host *hosts;
    struct map names;  /* name hash -> host */
    uint32_t *touched; /* hosts that step at the end of this instant: a ring buffer */
    uint32_t touched_first, touched_count;
    uint32_t verify_credit; /* in members; see node_scheduler.c */
    uint32_t *residents;    /* host by address, SIM_NOBODY = none */
    size_t addresses_count, addresses_capacity;
    uint32_t *free_addresses; /* given up by hosts that moved */
    size_t free_addresses_count, free_addresses_capacity;

    struct sim_network network; /* as it is now */
    struct fault network_faults[SIM_ACTION_KINDS];
    struct uplink *uplinks;
    struct scheduled *scheduled;
    uint64_t scheduled_count;

    struct stream **streams; /* by slot; see stream.c */
    size_t streams_count, streams_capacity;
    struct stream *streams_unused;
    struct sim_counts counts;
    struct model_store topology_store;

    uint8_t message[PACKET_BODY_MAX]; /* the outbox's one at a time */
    struct sim_observer observers[SIM_OBSERVERS_MAX];
    uint32_t observers_count;
};

/* engine.c */
static inline uint64_t sim_push(struct sim *sim, uint64_t time_ns, uint32_t kind, uint32_t host,
                                void *item) {
    struct event event = {.time_ns = time_ns > sim->now_ns ? time_ns : sim->now_ns,
                          .item = item,
                          .host = host,
                          .kind = kind};
    return event_queue_push(&sim->queue, &event);
}

/* host.c */
void host_join(struct host *host, int64_t through, uint64_t now_ns);
void host_seed_moved(struct sim *sim, uint32_t moved);
void host_boot(struct host *host, int64_t join_through);
void host_end(struct host *host);
/* The same at the end of a simulation: keeps nothing for a restart. */
void host_destroy_node(struct host *host);
void host_ring_forget(struct host *host);
/* Erases what was kept. */
void host_topology_forget(struct host *host);
uint64_t host_node_ns(const struct host *host, uint64_t virtual_ns);
/* The first virtual time at which the host's clock shows this. */
uint64_t host_virtual_ns(const struct host *host, uint64_t node_ns);
void host_drift_set(struct host *host, int64_t ppm);
uint64_t host_wall_ms(const struct host *host);
/* Gives up its address and takes another. */
void host_move(struct host *host);
struct henge_address host_address_of(uint32_t address);
/* The address that its packets come from. */
uint32_t host_source_address(const struct host *host);
/* Gives it a second address, if it has none. */
void host_add_address(struct host *host);
/* The host that gets what is sent to the address, or SIM_NOBODY. */
uint32_t host_reached_at(const struct sim *sim, uint32_t address);
/* The same by its full form. *address_out is its number, UINT32_MAX: it has none. */
uint32_t host_at(const struct sim *sim, const struct henge_address *address, uint32_t *address_out);
/* Three stages (base/prefetch.h) of loading the host and its node. */
void host_prefetch(const struct host *host, uint32_t stage);
static inline bool host_has(const struct host *host, enum sim_action_kind fault) {
    return host->faults[fault].action != 0;
}

static inline bool host_has_store(const struct host *host) {
    return host->number < host->sim->settings.topology_stores;
}

/* inbox.c */
/* A packet has come to the host; takes it over. */
void inbox_arrive(struct host *host, struct packet *packet);
void inbox_read_event(struct host *host, uint64_t number);
/* The host reads again, or faster: all that may be read now. */
void inbox_resume(struct host *host);
/* Not deaf any more. */
void inbox_release_held(struct host *host);
/* In the node's clock: all that arrived before has been read. */
uint64_t inbox_watermark_ns(const struct host *host);
void inbox_clear(struct host *host);

/* node_scheduler.c */
/* Hands a packet to the half of its channel; takes it over. */
void scheduler_packet(struct host *host, struct packet *packet);
/* Hands over a message of io: STREAM_PAYLOAD_DONE, STREAM_ENDED. */
void scheduler_io_message(struct host *host, enum host_role to, const struct role_message *message);
/* The host steps at the end of this instant. */
void scheduler_touch(struct host *host);
void scheduler_detector_notified(struct host *host);
/* Steps with all that has waited while the host was stalled. */
void scheduler_resume(struct host *host);
void scheduler_wake(struct host *host, enum host_role role, uint64_t number);
void scheduler_run(struct host *host);
void scheduler_clear(struct host *host);
void scheduler_arm(struct host *host, enum host_role role, uint64_t deadline_ns);
static inline bool scheduler_is_stalled(const struct host *host, enum host_role role) {
    return host_has(host, SIM_PAUSE) ||
           host_has(host, role == HOST_GOSSIP ? SIM_STALL_GOSSIP : SIM_STALL_DETECTOR);
}
bool scheduler_to_detector(void *context, const struct role_message *message);
bool scheduler_to_gossip(void *context, const struct role_message *message);

/* network.c */
struct outbox network_outbox(struct host *host);
void network_arrive(struct sim *sim, struct packet *packet);
/* Notifies the sender that the destination port is closed. */
void network_refused(struct sim *sim, struct packet *packet);
/* The delay of a packet that the host sends now. `to` may be SIM_NOBODY. */
uint64_t network_delay_ns(struct host *host, uint32_t to);
/* When the last of these bytes leaves the host's own link; false: too many wait. */
bool network_link_ns(struct host *host, size_t bytes, bool may_drop, uint64_t *left_ns_out);

size_t network_payload_max(const struct sim *sim);
/* Appends what a later version might add to a message, if it fits. Returns the new length. */
size_t network_later_append(struct host *host, uint8_t *message, size_t bytes, size_t capacity);

/* stream.c. These three are hooks of an outbox: `context` is the host that opens or answers. */
bool stream_open(void *context, const struct packet_target *target, const uint8_t *stream_payload,
                 size_t stream_payload_bytes, uint64_t stream_payload_token,
                 uint64_t request_token);
stream_answer_function stream_reply, stream_reply_packed;
/* Three stages of loading what the event will need. */
void stream_prefetch(struct sim *sim, const struct event *event, uint32_t stage);
void stream_event(struct sim *sim, const struct event *event);
/* A frame has been handed over: the next may come. */
void stream_consumed(struct sim *sim, uint32_t id, bool is_from_client);
/* The host is going down. */
void stream_host_gone(struct host *host);

/* actions.c */
void action_begin(struct sim *sim, const struct scheduled *scheduled);
void action_end(struct sim *sim, const struct scheduled *scheduled);
void action_restart(struct host *host, const struct scheduled *scheduled);
void action_request(struct host *host, const struct scheduled *scheduled);

/* links.c */
void links_fault_begins(struct host *host, const struct scheduled *scheduled);
/* Ends the host's cuts and delays that come from this action; 0: all actions. */
void links_fault_ends(struct host *host, uint64_t action);
/* What faults add to the network's delay. `to` may be SIM_NOBODY. */
uint64_t links_delay_ns(const struct host *from, uint32_t to);

/* uplinks.c */
/* Puts the action's hosts behind a new uplink. */
void uplinks_add(struct sim *sim, const struct sim_action *action);
void uplinks_destroy(struct sim *sim);
/* Advances *time_ns to when the packet has passed the uplinks on its way. Returns false if one of
 * them drops it. `to` may be SIM_NOBODY. */
bool uplinks_pass(const struct host *from, uint32_t to, size_t bytes, uint64_t *time_ns);
/* The host has sent a packet that a partition will drop. */
void uplinks_waste(const struct host *from, size_t bytes);
bool uplinks_are_full(const struct host *from, const struct host *to);

/* hints.c */
void hints_start(struct sim *sim);
void hints_event(struct host *host, const struct host *timed_out);
void hints_give(struct host *host, int64_t whom);

/* trace.c */
/* Kinds of what is hashed; events of the queue count from 1. */
enum trace_kind {
    TRACE_SEND = 100,
    TRACE_CHANGE,
    TRACE_EVENT,
    TRACE_BOOT,
    TRACE_END,
    TRACE_FRAME,
    TRACE_STEP,
    TRACE_BROADCAST
};

void trace_note(struct sim *sim, uint32_t kind, uint32_t host, uint64_t detail);
void trace_send(struct host *from, uint32_t to, uint8_t channel, const uint8_t *message,
                size_t bytes);
/* Hooks of a gossip_node: `context` is its host. */
void trace_change(void *context, const struct member_change *change);
void trace_path(void *context, uint32_t slot);
void trace_event(void *context, const struct henge_event *event);
void trace_broadcast(void *context, const struct broadcast_message *message);
void trace_commit(struct host *host);
void trace_gossip_step(struct host *host);
void trace_step(struct host *host);
void trace_boot(struct host *host, bool is_end);
void trace_action(struct sim *sim, const struct sim_action *action, bool is_end);

#endif
