/* io/stream/stream_hub.h - the internals of the stream hub, shared by stream_*.c only.
 *
 *   stream_hub.c      requests, replies, the stream lifecycle, deadlines
 *   stream_frames.c   frame encoding and decoding
 *
 * A hub stream exists from accept or connect until on_closed. The sink is called only from the
 * transport's callbacks, stream_hub_step and stream_hub_resume. I/O thread only. */
#ifndef IO_STREAM_STREAM_HUB_H
#define IO_STREAM_STREAM_HUB_H

#include "base/heap.h"
#include "base/list.h"
#include "io/stream/stream.h"

enum {
    FRAME_HEADER_BYTES = 2, /* the u16 length of a packet, or of a message in a payload */
    /* Per stream and direction. It holds five full frames, since the kernel's cost of sending a
     * member list depends mostly on the number of writes. */
    STREAM_BUFFER_BYTES = 8 * 1024
};
static_assert(STREAM_BUFFER_BYTES >= 2 * (FRAME_HEADER_BYTES + PACKET_BYTES_MAX),
              "a frame fits after the remainder of the previous one");

enum hub_state { HUB_FREE = 0, HUB_CONNECTING, HUB_OPEN, HUB_CLOSING };

struct hub_stream {
    uint32_t id;
    uint32_t next_free; /* while HUB_FREE; encoded like hub.first_free */
    uint32_t endpoint;
    enum hub_state state;
    bool is_server;
    bool is_half_open; /* accepted, but no authentic frame has arrived yet */
    bool is_good;      /* ended successfully */
    bool is_reading;   /* the transport is writing to `in` */
    bool is_writing;   /* the transport is reading from `out` */
    bool cannot_write; /* the peer has stopped reading, but may already have replied */
    struct henge_address peer;
    uint64_t request_token;
    uint64_t frames; /* authentic frames received */

    uint8_t *in; /* STREAM_BUFFER_BYTES of received, undecoded input */
    uint32_t in_bytes;
    uint32_t taken_bytes;   /* the part of in_bytes that has been delivered as frames */
    struct buffer *refused; /* a frame that the consumer could not accept yet */

    const uint8_t *payload; /* NULL if there is none, or it has been sent */
    size_t payload_bytes;
    size_t payload_at;
    uint64_t payload_token;
    bool has_payload;              /* a stream sends only one payload */
    struct seal_envelope envelope; /* for outgoing frames */
    uint32_t request_counter;      /* on a client, the counter of its first frame */
    uint8_t *out;                  /* STREAM_BUFFER_BYTES of sealed frames */
    uint32_t out_start;
    uint32_t out_end;

    struct list_link touched;   /* in hub.touched after progress, until its deadline is reset */
    struct list_link work;      /* in hub.to_write */
    struct list_link waiting;   /* in hub.waiting, for the consumer or for a buffer */
    struct list_link half_open; /* in hub.half_open, oldest first */
};

struct stream_hub {
    struct stream_hub_settings settings;
    struct stream_sink sink;
    struct memory *memory;
    struct hub_stream *streams; /* streams_max */
    uint32_t *by_slot;          /* transport slot -> index into `streams`; may be stale */
    uint32_t used_count;        /* streams from this index on have never been used */
    uint32_t first_free;        /* index + 1 of a previously used stream, or 0 */
    uint8_t *area;              /* backs `in` and `out` */
    uint32_t *in_use;           /* stream counts by endpoint */
    uint32_t open_count;        /* across all endpoints */
    uint64_t area_until_ns;     /* when to release its pages if idle; 0 once released */
    struct buffer_pool pool;
    struct heap deadlines; /* by index into `streams` */
    struct list_link touched;
    struct list_link to_write;
    struct list_link waiting;
    struct list_link half_open;
    uint32_t half_open_count;
    bool is_short_of_buffers; /* a stream in `waiting` needs a buffer */
};

/* stream_hub.c */
/* Starts closing the stream. The end is reported once the transport has closed it. */
void hub_close(struct stream_hub *hub, struct hub_stream *stream, bool is_good);
/* Reports that the payload is no longer in use. */
void hub_payload_done(struct stream_hub *hub, struct hub_stream *stream);
void hub_touch(struct stream_hub *hub, struct hub_stream *stream);
/* The first authentic frame has arrived, so the idle deadline applies from now on. */
void hub_authenticated(struct stream_hub *hub, struct hub_stream *stream);

/* stream_frames.c */
/* Decodes the received frames, and then reads more unless the consumer is full. */
void hub_pump_in(struct stream_hub *hub, struct hub_stream *stream);
/* Seals records and writes them. Closes the stream once a reply is fully written. */
void hub_pump_out(struct stream_hub *hub, struct hub_stream *stream);

#endif
