/* core/diagnostics/node_log.h - a node's log messages: that it is out of its cluster, that its
 * table or ring is full, what is wrong with the network, and who sends the packets that it rejects.
 *
 * Each line names the remedy. It is written when the condition appears, and repeated at growing
 * intervals while it lasts (base/log_pace.h). No memory is allocated. */
#ifndef CORE_DIAGNOSTICS_NODE_LOG_H
#define CORE_DIAGNOSTICS_NODE_LOG_H

#include "base/log.h"
#include "base/log_pace.h"
#include "core/node/gossip_node.h"
#include "henge/config.h"

enum { NODE_LOG_PEERS = 8 }; /* unreachable peers that are tracked individually */

/* Gossip thread. Records what has been logged so far. */
struct node_log {
    const struct henge_log *log;
    const struct henge_config *config;
    const struct henge_address *address; /* advertised */
    uint64_t members_refused;
    uint64_t ring_conflicts, name_disputes;
    uint64_t evicted_generation;
    uint32_t merges, refusals;
    struct log_pace merge, refusal;
    bool is_ring_refused;
    bool is_silent;
    bool is_unreachable;    /* this node */
    uint32_t join_outcomes; /* how seeds have failed */
    struct log_pace full, join, far, unreachable, conflict, evicted, dispute;
    struct node_log_peer {
        uint64_t name_hash;
        uint64_t logged_ns; /* the least recently logged entry is replaced */
        struct log_pace pace;
    } peers[NODE_LOG_PEERS];
};

/* Logs the detector's PROBE_FAILED and PEER_FAR reports. */
void node_log_detector_message(struct node_log *log, const struct gossip_node *node,
                               const struct role_message *message, uint64_t now_ns);
/* Call this after each step of the node. */
void node_log_step(struct node_log *log, const struct gossip_node *node, uint64_t now_ns);
/* Called when a join attempt has failed or succeeded, respectively. */
void node_log_not_joined(struct node_log *log, const struct gossip_node *node, bool is_refused,
                         uint64_t now_ns);
void node_log_joined(struct node_log *log);

enum {
    REFUSAL_SENDERS = 16, /* tracked; a new one replaces the least recently heard */
    REFUSAL_LINES = 10
};

/* I/O thread. Logs which host sends packets that a node rejects, and why. Without this, a wrong key
 * or label looks like a dead network on both sides. A flood is cheap and produces few lines: all
 * senders share a burst of REFUSAL_LINES lines, and one more per minute. */
struct refusal_log {
    const struct henge_log *log;
    struct refused_sender {
        struct henge_address address;
        uint64_t heard_ns;
        struct log_pace pace;
    } senders[REFUSAL_SENDERS];
    uint64_t spent_until_ns; /* each line adds a minute; at most REFUSAL_LINES minutes ahead */
};

/* A `sender` with port 0 is a host whose port is meaningless, as with streams. `why` completes the
 * sentence "dropping packets from HOST: ". */
void refusal_log_write(struct refusal_log *refusals, const char *node_name,
                       const struct henge_address *sender, const char *why, uint64_t now_ns);

#endif
