/* io/check/world.h - a test harness around one transport, whose endpoints all talk to each other.
 * Its sink records every callback, checks the invariants in io/transport/transport.h, and moves a
 * known byte pattern through streams. */
#ifndef IO_CHECK_WORLD_H
#define IO_CHECK_WORLD_H

#include "base/clock.h"
#include "io/transport/proactor.h"

enum {
    WORLD_ENDPOINTS_MAX = 128,
    WORLD_STREAMS_MAX = 64,
    WORLD_ARRIVALS_MAX = 32768,
    WORLD_SEND_BUFFERS = 256,
    WORLD_CHUNK_BYTES = 7000, /* per stream read or write; deliberately not a round size */
    WORLD_DEADLINE_S = 20
};

struct arrival {
    uint32_t endpoint;
    uint32_t bytes;
    uint32_t tag; /* the first four bytes, if the datagram has that many */
    struct henge_address peer;
};

/* The history of a stream, indexed by slot and reset with each new ID. */
struct world_stream {
    uint32_t id;
    uint32_t endpoint;
    struct henge_address peer;
    bool is_accepted; /* otherwise it was connected from here */
    bool is_open;
    bool is_connect_over;
    int connect_error;
    uint32_t closed; /* on_closed calls */
    bool has_ended;  /* a read returned 0 or an error */
    int32_t read_error;
    int32_t write_error;
    uint64_t to_write;
    uint64_t written;
    uint64_t read;
    bool is_write_in_flight;
    uint8_t in[WORLD_CHUNK_BYTES];
    uint8_t out[WORLD_CHUNK_BYTES];
};

/* Receives the first failure, outside of a poll. It must not return. */
typedef void (*world_fail)(void *context, const char *problem);

struct world {
    world_fail fail;
    void *fail_context;
    struct memory memory;
    struct transport *transport;
    struct buffer_pool pool; /* for sends */
    bool is_polling;
    const char *problem; /* found during this poll, and reported when it returns */
    /* How the sink behaves. */
    bool holds;            /* retain received datagrams */
    bool reads_streams;    /* read from each stream as soon as it opens */
    uint64_t writes_bytes; /* to write to each stream when it opens */
    struct buffer *held;
    uint32_t held_count;

    struct arrival arrivals[WORLD_ARRIVALS_MAX];
    uint32_t arrivals_count;
    uint32_t sends_done;
    uint32_t sends_failed;
    int last_send_error;
    uint32_t refusals;
    struct henge_address last_refused;
    uint32_t last_refused_endpoint;
    uint32_t endpoints_closed[WORLD_ENDPOINTS_MAX];
    uint32_t accepted_count;
    uint32_t closed_count;
    struct world_stream streams[WORLD_STREAMS_MAX];
};

/* Default settings, which a test case overrides as needed. */
struct transport_settings world_settings(enum henge_transport kind);
struct world *world_open(const struct transport_settings *settings, world_fail fail,
                         void *fail_context);
/* Also checks that the transport has freed all its memory. */
void world_destroy(struct world *world);
/* `problem` must outlive the world. */
void world_report_failure(struct world *world, const char *problem);
#define WORLD_EXPECT(world, condition)                                                             \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            world_report_failure((world), "assertion failed: " #condition);                        \
        }                                                                                          \
    } while (0)

uint32_t world_poll(struct world *world, uint64_t timeout_ns);
/* Polls until the condition holds, and fails if the deadline passes first. */
#define WORLD_UNTIL(world, condition)                                                              \
    do {                                                                                           \
        const uint64_t until_deadline = clock_monotonic_ns() + WORLD_DEADLINE_S * NS_PER_S;        \
        while (!(condition) && clock_monotonic_ns() < until_deadline) {                            \
            (void)world_poll((world), 20 * NS_PER_MS);                                             \
        }                                                                                          \
        if (!(condition)) {                                                                        \
            world_report_failure((world), "timed out waiting for: " #condition);                   \
        }                                                                                          \
    } while (0)
/* Polls until the transport has been idle for a while. */
void world_settle(struct world *world);

struct henge_address world_address(const char *text);
/* Opens and attaches an endpoint, on an address with port 0. */
uint32_t world_endpoint(struct world *world, const char *address, struct henge_address *bound_out);
/* The payload is derived from the tag and the offset. Returns false at sends_max. */
bool world_send(struct world *world, uint32_t from, const struct henge_address *to, uint32_t bytes,
                uint32_t tag);
uint32_t world_arrivals_of(const struct world *world, uint32_t endpoint);
void world_recycle_held(struct world *world);

/* The byte at offset `place` in a stream. The period is prime, so reordered chunks are detected. */
uint8_t world_pattern(uint64_t place);
struct world_stream *world_stream(struct world *world, uint32_t id);
/* The nth stream that this endpoint has accepted, or NULL if there is none. */
struct world_stream *world_accepted(struct world *world, uint32_t endpoint, uint32_t nth);
uint32_t world_connect(struct world *world, uint32_t endpoint, const struct henge_address *peer);
/* Takes over a connected socket. Returns NULL if the transport rejects it. */
struct world_stream *world_attach(struct world *world, uint32_t endpoint,
                                  const struct henge_address *peer, int descriptor);
void world_write(struct world *world, struct world_stream *stream, uint64_t bytes);
void world_read(struct world *world, struct world_stream *stream);
/* The number of descriptors that this process has open. */
uint32_t open_descriptors(void);

#endif
