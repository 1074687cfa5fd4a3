/* tools/sim/engine/sim.h - the deterministic simulator's engine: many whole nodes, one virtual
 * clock, one seed.
 *
 * Each host runs the very gossip_node and detector_node of the runtime; what the engine replaces is
 * threads, queues, sockets and clocks. A run is a function of (settings, actions): the same ones
 * give the same trace hash, on every machine and with every compiler; so there is no floating point
 * in the engine's sampling, no address and no clock in anything that is decided. Time is
 * nanoseconds since the start of the run. What goes wrong is a list of plain actions, whether a
 * scenario file, a swarm seed or a program wrote it, so that a failing list can be made smaller.
 *
 * One thread. */
#ifndef TOOLS_SIM_ENGINE_SIM_H
#define TOOLS_SIM_ENGINE_SIM_H

#include "core/node/detector_node.h"
#include "core/node/gossip_node.h"
#include "henge/config.h"
#include "membership/rules/profile.h"
#include <stdint.h>

enum {
    SIM_HOSTS_MAX = 16384,
    /* Sealing, as on the real wire; IP and UDP headers are not counted. */
    SIM_PACKET_OVERHEAD = 52,
    SIM_REQUESTS_PER_INTERVAL = 16, /* of a host that gives hints */
    SIM_MILLION = 1000000
};

/* How a program ends that could not do what it was asked to. */
enum { SIM_EXIT_ERROR = 2 };

#define SIM_NOBODY UINT32_MAX
#define SIM_REPLAY_MAX_NS UINT64_C(10000000000) /* the longest delay of a replayed packet */

/* Hosts first, first + step, ..., `count` of them. */
struct sim_hosts {
    uint32_t first, count, step;
};
/* Takes out those that are not there: only hosts 0..hosts-1 are. Else the step is at least 1. */
void sim_hosts_trim(struct sim_hosts *set, uint32_t hosts);

static inline bool sim_hosts_has(const struct sim_hosts *set, uint32_t host) {
    return set->count > 0 && host >= set->first && (host - set->first) % set->step == 0 &&
           (host - set->first) / set->step < set->count;
}

/* The whole network, when nothing is wrong with any host. */
struct sim_network {
    uint64_t delay_ns;        /* one way, the fixed part */
    uint64_t delay_random_ns; /* mean of an exponential part; it reorders */
    uint64_t loss_ppm;        /* of datagrams, each way; a stream is slowed, not torn */
    uint64_t duplicate_ppm;   /* sent twice */
    uint64_t replay_ppm;      /* comes once more, up to 10 s later */
};

static inline uint64_t sim_round_trip_loss_ppm(uint64_t one_way_ppm) {
    return 2 * one_way_ppm - one_way_ppm * one_way_ppm / SIM_MILLION;
}

struct sim_settings {
    uint64_t seed;
    uint32_t hosts; /* numbers 0..hosts-1; all are down at first. Host i is named "n<i>" */
    uint64_t zones; /* host i is in zone "z<i % zones>"; 0: no zones */
    struct henge_config config; /* of every node; name, addresses and seeds are the engine's */
    const struct profile *profile;
    struct sim_network network;
    uint64_t inbox_packets; /* what a socket holds for a host that does not read (1024) */
    /* Not 0: a managed topology, initialized once all hosts are up. So many hosts, starting with
     * host 0, have access to the store. */
    uint64_t topology_stores;
    struct sim_hosts routers;  /* have weight 0 */
    uint64_t hint_interval_ns; /* not 0: all hosts give hints about failed requests (hints.c) */
    bool builds_views;         /* real views and rings; else their numbers and fingerprints only */
};
/* LAN preset, profile henge, 0.25 ms + 0.05 ms one way, no loss, one virtual node per member (a
 * thousand rings of a thousand members in one process), views up to 64 hosts. */
void sim_settings_init(struct sim_settings *settings, uint32_t hosts, uint64_t seed);
/* Another number of hosts, with what follows from it: members_max, builds_views. */
void sim_settings_hosts(struct sim_settings *settings, uint32_t hosts);

#define SIM_METADATA_KEY "sim"

enum sim_action_kind {
    /* What is asked of nodes. */
    SIM_START = 1, /* amount: host to join through, -1 = none. One that is up is left alone */
    SIM_CRASH,    /* exits without leaving; sent packets still arrive. Every second crash also takes
                     the machine down; otherwise it reports the closed port */
    SIM_RESTART,  /* crashes (if up) and starts again after duration_ns, joining through `amount` as
                     START does; flag: enum sim_restart */
    SIM_LEAVE,    /* gracefully; ends when the leave is done */
    SIM_JOIN,     /* a node that is up joins through host `amount` */
    SIM_METADATA, /* gives SIM_METADATA_KEY a new value */
    SIM_EVICT,    /* each of `who` evicts host `amount`, if it knows it */
    /* Faults: last for duration_ns, 0 = until HEAL. A second one of a kind replaces the first. */
    SIM_PAUSE,          /* SIGSTOP: nothing runs; packets wait in the socket, up to its size */
    SIM_STALL_GOSSIP,   /* only that role stalls; its packets and messages wait */
    SIM_STALL_DETECTOR, /* likewise */
    SIM_DEAF,     /* what is sent to it waits in the network until the end; its timers run on and it
                     sends */
    SIM_SLOW,     /* amount: ns of work per packet; more wait in the socket */
    SIM_LOSS_IN,  /* amount: ppm of what is sent to it */
    SIM_LOSS_OUT, /* amount: ppm of what it sends */
    SIM_CUT,      /* nothing passes from `who` to `other`: one way; several cuts add up */
    SIM_DELAY,    /* amount: ns more, on all that it sends */
    SIM_CAPACITY, /* amount: bytes per second that it can send; 256 KiB wait, the rest is lost */
    SIM_CLOCK_STEP,    /* amount: ms by which its wall clock jumps; for good */
    SIM_CLOCK_DRIFT,   /* amount: ppm by which its timers run fast (+) or slow (-) */
    SIM_LATER_VERSION, /* its messages carry bytes behind the known ones, and unknown types */
    SIM_HIDDEN,        /* nothing reaches the address that its record names: it sends from another
                          one, and gets the answers there */
    SIM_TWO_ADDRESSES, /* likewise, but the address of its record is reached too */
    SIM_DUPLICATE,     /* amount: ppm, of the whole network; `who` is not looked at */
    SIM_REPLAY,        /* likewise */
    SIM_LOSS,          /* likewise: of all datagrams, each way */
    SIM_HEAL,          /* ends every fault of `who`, and with all hosts those of the network */
    /* Later ones stand here, so that older runs keep their trace hashes. */
    SIM_BROADCAST,       /* asked of nodes: sends `amount` bytes to all members */
    SIM_EARLIER_VERSION, /* a fault: it ignores broadcasts */
    SIM_INSTALL,         /* a request: each of `who` installs the ring of version `amount`, in which
                          all hosts but some own keys; every tenth version gives the ring back */
    SIM_HINT,            /* a request: henge_node_hint_failure about host `amount` */
    SIM_LINK_DELAY, /* a fault: `amount` ns more from `who` to `other`; the longest one applies */
    SIM_UPLINK,     /* a fault: `who` share a link to all others, which carries `amount` bytes per
                       second for each of them, in each direction */
    SIM_ACTION_KINDS
};

/* Is it asked of nodes? */
static inline bool sim_is_request(uint8_t kind) {
    return kind < SIM_PAUSE || kind == SIM_BROADCAST || kind == SIM_INSTALL || kind == SIM_HINT;
}

/* Does it last for duration_ns? */
static inline bool sim_is_fault(uint8_t kind) {
    return !sim_is_request(kind) && kind != SIM_HEAL && kind != SIM_CLOCK_STEP;
}

/* Does it befall the whole network, not `who`? */
static inline bool sim_is_of_network(uint8_t kind) {
    return kind == SIM_DUPLICATE || kind == SIM_REPLAY || kind == SIM_LOSS;
}

/* Does it affect what `who` sends to `other`? */
static inline bool sim_is_of_links(uint8_t kind) {
    return kind == SIM_CUT || kind == SIM_LINK_DELAY;
}

/* Can its start or its end change sim_delivers? */
static inline bool sim_changes_links(uint8_t kind) {
    return sim_is_of_links(kind) || kind == SIM_DELAY || kind == SIM_HEAL;
}

enum { SIM_CRASH_PROCESS = 1 }; /* a flag of SIM_CRASH: the machine stays up */

enum sim_restart {
    SIM_RESTART_OTHER_ADDRESS = 1,
    SIM_RESTART_FORGETS = 2,    /* the persisted generation is lost */
    SIM_RESTART_AWAITS_DATA = 4 /* as with ring.await_data, and the data never arrives */
};

struct sim_action {
    uint64_t at_ns;
    uint64_t duration_ns;
    int64_t amount;
    struct sim_hosts who, other;
    uint8_t kind; /* enum sim_action_kind */
    uint8_t flag;
};

struct model_store; /* model_store.h */
struct sim;

/* What checkers and measures hear; any may be NULL. They look, and change nothing. */
struct sim_observer {
    void *context;
    /* A node's table has changed; the member is as after the change. */
    void (*on_change)(void *context, struct sim *sim, uint32_t host,
                      const struct member_change *change);
    void (*on_event)(void *context, struct sim *sim, uint32_t host,
                     const struct henge_event *event);
    /* The host has found the member in this slot unreachable, or reachable again. */
    void (*on_path)(void *context, struct sim *sim, uint32_t host, uint32_t slot);
    /* The application on this host receives a broadcast, from its own node or another one. */
    void (*on_broadcast)(void *context, struct sim *sim, uint32_t host,
                         const struct broadcast_message *message);
    /* The topology store has committed a record from this host. */
    void (*on_commit)(void *context, struct sim *sim, uint32_t host);
    /* The gossip half has stepped. If it published a ring, its table has not changed since. */
    void (*on_gossip_step)(void *context, struct sim *sim, uint32_t host);
    /* A turn of this host is over. */
    void (*on_step)(void *context, struct sim *sim, uint32_t host);
    /* A datagram leaves; `to` is SIM_NOBODY when no host has the address. `message` as the
     * protocol wrote it. */
    void (*on_send)(void *context, struct sim *sim, uint32_t from, uint32_t to, uint8_t channel,
                    const uint8_t *message, size_t bytes);
    /* An action begins; a fault ends (is_end). Its hosts have been trimmed. */
    void (*on_action)(void *context, struct sim *sim, const struct sim_action *action, bool is_end);
    /* A node has just been created on this host; is about to be destroyed (is_end). */
    void (*on_boot)(void *context, struct sim *sim, uint32_t host, bool is_end);
};

/* Do they keep the limits that sim_create demands? */
bool sim_settings_are_valid(const struct sim_settings *settings);
/* NULL: settings that break a limit. Out of memory ends the program (sim_memory.h). */
struct sim *sim_create(const struct sim_settings *settings);
void sim_destroy(struct sim *sim);
/* Up to 16, asserted, called in this order. The struct is copied. */
void sim_observe(struct sim *sim, const struct sim_observer *observer);

/* Actions for later; those of one instant happen in this order. */
void sim_schedule(struct sim *sim, const struct sim_action *actions, size_t count);
void sim_act(struct sim *sim, const struct sim_action *action); /* now; at_ns is not looked at */
/* Runs all that happens up to and at until_ns; the time is then until_ns. */
void sim_run(struct sim *sim, uint64_t until_ns);
/* Ends sim_run after the current event; for observers that have seen enough. */
void sim_stop(struct sim *sim);

const struct sim_settings *sim_settings(const struct sim *sim);
uint64_t sim_now_ns(const struct sim *sim);
uint64_t sim_events(const struct sim *sim);
/* Over all that happened: kinds, hosts, times, packet bytes, changes. */
uint64_t sim_trace_hash(const struct sim *sim);

/* Looking at hosts. */
bool sim_is_up(const struct sim *sim, uint32_t host);
bool sim_is_cut(const struct sim *sim, uint32_t from, uint32_t to);
/* The link is neither cut nor delayed by half a probe period or more. */
bool sim_delivers(const struct sim *sim, uint32_t from, uint32_t to);
/* The host has a fault that may keep it from answering any other host. */
bool sim_is_impaired(const struct sim *sim, uint32_t host);
/* The amount of the host's fault of this kind, or 0 if it has none. */
int64_t sim_fault_amount(const struct sim *sim, uint32_t host, uint8_t kind);
/* It has one that surely does: it is paused, deaf or hidden. */
bool sim_is_silent(const struct sim *sim, uint32_t host);
/* Its weight is not 0. */
bool sim_is_owner(const struct sim *sim, uint32_t host);
/* False while it has an earlier version. */
bool sim_knows_broadcasts(const struct sim *sim, uint32_t host);
/* Of a host that is up. `now` in the node's own clock is sim_node_now_ns. */
const struct gossip_node *sim_gossip(const struct sim *sim, uint32_t host);
const struct detector_node *sim_detector(const struct sim *sim, uint32_t host);
uint64_t sim_node_now_ns(const struct sim *sim, uint32_t host);
uint64_t sim_booted_ns(const struct sim *sim, uint32_t host);
/* SIM_NOBODY when no host has this name. */
uint32_t sim_host_of_name_hash(const struct sim *sim, uint64_t name_hash);
uint64_t sim_name_hash(const struct sim *sim, uint32_t host);
struct henge_address sim_address(const struct sim *sim, uint32_t host);
/* Does this host live at the address? */
bool sim_is_at(const struct sim *sim, uint32_t host, const struct henge_address *address);
/* The member as `at` (up) holds `subject`; NULL: not known there. */
const struct member *sim_look(const struct sim *sim, uint32_t at, uint32_t subject);
/* How the lookups of `at` (up) treat `subject`. */
enum slot_state sim_route_state(const struct sim *sim, uint32_t at, uint32_t subject);

/* The topology record of a host that is up; all 0: none. */
struct topology_id sim_topology_id(const struct sim *sim, uint32_t host);
/* The run by which a managed topology identifies the process on a host that is up. */
uint64_t sim_topology_run(const struct sim *sim, uint32_t host);
const struct model_store *sim_topology_store(const struct sim *sim);

struct sim_traffic {
    uint64_t packets, bytes; /* sent, with SIM_PACKET_OVERHEAD */
    uint64_t stream_bytes;
    uint64_t packets_channel[3], bytes_channel[3]; /* by enum channel */
};
const struct sim_traffic *sim_traffic(const struct sim *sim, uint32_t host);

enum uplink_way { UPLINK_OUT, UPLINK_IN, UPLINK_WAYS };
/* How long the host's uplink would have needed for all that was offered to it; 0 without one. */
uint64_t sim_uplink_offered_ns(const struct sim *sim, uint32_t host, enum uplink_way way);

/* What became of packets, over the whole run. */
struct sim_counts {
    uint64_t arrived;           /* at the socket of one that is up */
    uint64_t lost, cut, nobody; /* in transit; at a partition; sent to a closed port */
    uint64_t duplicated, replayed;
    uint64_t link_full;  /* dropped: too many wait to leave */
    uint64_t inbox_full; /* dropped: too many wait for one who does not read */
    uint64_t streams, streams_failed;
};
const struct sim_counts *sim_counts(const struct sim *sim);
/* What all nodes hold now, tables and rings and records. */
size_t sim_memory_bytes(const struct sim *sim);

#endif
