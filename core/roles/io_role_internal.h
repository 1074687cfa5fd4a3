/* core/roles/io_role_internal.h - the state of the io role, and the functions that its files
 * share. I/O thread only. */
#ifndef CORE_ROLES_IO_ROLE_INTERNAL_H
#define CORE_ROLES_IO_ROLE_INTERNAL_H

#include "core/runtime/runtime_internal.h"
#include "io/stream/stream.h"

/* The progress of detaching a node. DETACH arrives through the detector, so the gossip thread's
 * earlier requests for the node may still be queued. They are processed first. */
struct io_detach {
    uint64_t after; /* ASKED: the value of gossip_taken to wait for */
    enum { DETACH_NONE = 0, DETACH_ASKED, DETACH_CLOSING, DETACH_CLOSED } stage;
};

struct io_endpoint {
    struct henge_node *node; /* NULL: none */
    uint32_t unchecked;      /* datagrams since the kernel's drop counter was last read */
    bool has_served;         /* a messenger of the node has been given a connection */
};

struct io_role {
    struct henge_runtime *runtime;
    struct stream_hub *hub;
    const struct transport_sink **stream_sinks; /* by slot; NULL = the hub's */
    struct henge_node **nodes;                  /* by id; NULL = not attached */
    struct io_detach *detaches;                 /* by id */
    uint32_t detaches_count;                    /* in progress */
    struct io_endpoint *endpoints;              /* indexed by the transport's endpoint number */
    uint32_t held[BUFFER_HOLDER_COUNT];         /* received datagrams that a role currently holds */
    uint32_t frames_held[BUFFER_HOLDER_COUNT];
    bool frames_refused;
    uint64_t gossip_taken; /* total messages taken from the gossip thread */
    bool watermark_wanted[BUFFER_HOLDER_COUNT];
    uint64_t watermark_from_ns; /* the first poll after the request */
    uint32_t watermark_polls;
    uint32_t sent;      /* sends that completed in this poll */
    bool has_delivered; /* the last poll delivered something else */
    uint64_t now_ns;
    uint64_t trim_ns;      /* when to trim its queues next */
    uint64_t check_due_ns; /* when to check the endpoints next */
    uint8_t wakes;         /* bit 1 << role for each role that needs waking */
    struct refusal_log refusals;
    struct log_pace outside; /* for addresses outside `networks` */
    struct seal_sender sender;
    struct heard_runs heard;
    struct keys_copy keys;
};

/* Refreshed for each packet, so that a key is accepted by the time its confirmation is sent. */
static inline const struct seal_keyring *io_keyring(struct io_role *role) {
    return &shared_keys_get(&role->runtime->keys, &role->keys)->keyring;
}

/* io_receive.c: the callbacks of the transport and of the stream hub. */
struct transport_sink io_transport_sink(struct io_role *role);
struct stream_sink io_stream_sink(struct io_role *role);

/* io_role_notify.c: messages to the other roles. */
void io_role_notify(struct io_role *role, enum buffer_holder holder,
                    const struct role_message *message);
void io_role_return_sent(struct io_role *role, struct buffer *buffer);
void io_role_payload_done(struct io_role *role, enum buffer_holder holder, uint32_t node,
                          uint64_t stream_payload_token);
void io_role_stream_ended(struct io_role *role, enum buffer_holder holder, uint32_t node,
                          uint64_t request_token, bool failed);

#endif
