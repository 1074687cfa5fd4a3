/* bench/messenger/messages_bare.c - messages over TCP with plain liburing.
 *
 * Each message has a header of 16 bytes. Small messages are copied into one buffer and sent in one
 * write; a message of SINGLE_BYTES or more gets a separate write, without a copy. At most one read
 * and one write are in flight.
 *
 * The encrypted variant makes each write one record of ChaCha20-Poly1305: length, ciphertext, tag.
 *
 * It leaves out what a messenger promises beyond that: members, deadlines, limits, reconnection,
 * and the exchange of keys. */
#include "bench/messenger/messages_ways.h"
#include "base/clock.h"
#include <errno.h>
#include <liburing.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum message_type { MESSAGE = 'M', REQUEST = 'R', ANSWER = 'A' };

struct header {
    uint32_t bytes; /* of the payload */
    uint32_t type;
    uint64_t id;
};
static_assert(sizeof(struct header) == 16, "as on the wire");

enum {
    SINGLE_BYTES = 16384,
    TEXT_MAX = (int)sizeof(struct header) + MESSAGE_BYTES_MAX, /* of a write */
    LENGTH_BYTES = (int)sizeof(uint32_t),
    TAG_BYTES = (int)crypto_aead_chacha20poly1305_ietf_ABYTES,
    RECORD_MAX = LENGTH_BYTES + TEXT_MAX + TAG_BYTES,
    RECEIVE_BYTES = 4 * RECORD_MAX,
    RING_ENTRIES = 8
};

enum operation { SEND, RECEIVE }; /* user_data */

/* One end of the connection. Its thread owns it. */
struct line {
    struct io_uring ring;
    int socket;
    bool is_server, is_sealed;
    bool is_broken; /* or closed by the other side */
    bool is_sending, is_receiving;
    size_t sending_bytes;
    uint64_t records_sent, records_received;
    /* Received bytes: the text from `at` to `text_end` is read as messages. From `record` to `end`
     * nothing is decrypted yet; without encryption that is nothing. */
    size_t at, text_end, record, end;
    /* Small messages collect in one of the texts while the other one is being sent. */
    unsigned filling;
    size_t filled;
    uint8_t texts[2][TEXT_MAX];
    uint8_t single[TEXT_MAX]; /* a message that is written separately */
    uint8_t sealed[RECORD_MAX];
    uint8_t received[RECEIVE_BYTES];
};

static const uint8_t payload[SINGLE_BYTES];

/* Each direction has a separate key, so the record number is a sufficient nonce. */
struct record_key {
    uint8_t key[crypto_aead_chacha20poly1305_ietf_KEYBYTES];
    uint8_t nonce[crypto_aead_chacha20poly1305_ietf_NPUBBYTES];
};

static struct record_key record_key_of(bool from_server, uint64_t number) {
    struct record_key key = {.key = {from_server ? 'S' : 'C'}};
    memcpy(key.nonce, &number, sizeof(number));
    return key;
}

/* Encrypts the text into line->sealed and returns the size of the record. */
static size_t record_close(struct line *line, const uint8_t *text, size_t text_bytes) {
    const struct record_key key = record_key_of(line->is_server, line->records_sent++);
    const uint32_t bytes = (uint32_t)text_bytes + TAG_BYTES;
    memcpy(line->sealed, &bytes, LENGTH_BYTES);
    (void)crypto_aead_chacha20poly1305_ietf_encrypt(line->sealed + LENGTH_BYTES, NULL, text,
                                                    text_bytes, line->sealed, LENGTH_BYTES, NULL,
                                                    key.nonce, key.key);
    return LENGTH_BYTES + bytes;
}

/* Decrypts the next record in place, once it has arrived completely. */
static void record_open(struct line *line) {
    uint8_t *record = line->received + line->record;
    const size_t there = line->end - line->record;
    uint32_t bytes;
    if (there < LENGTH_BYTES) {
        return;
    }
    memcpy(&bytes, record, LENGTH_BYTES);
    if (bytes < TAG_BYTES || bytes > RECORD_MAX - LENGTH_BYTES) {
        line->is_broken = true;
        return;
    }
    if (there < LENGTH_BYTES + bytes) {
        return;
    }
    const struct record_key key = record_key_of(!line->is_server, line->records_received++);
    uint8_t *text = record + LENGTH_BYTES;
    if (crypto_aead_chacha20poly1305_ietf_decrypt(text, NULL, NULL, text, bytes, record,
                                                  LENGTH_BYTES, key.nonce, key.key) != 0) {
        line->is_broken = true;
        return;
    }
    line->at = line->record + LENGTH_BYTES;
    line->text_end = line->at + bytes - TAG_BYTES;
    line->record += LENGTH_BYTES + bytes;
}

/* The next message; its payload is not looked at. False: it has not arrived completely. */
static bool take(struct line *line, struct header *header_out) {
    if (line->at == line->text_end && line->record < line->end) {
        record_open(line);
    }
    const size_t there = line->text_end - line->at;
    if (there < sizeof(*header_out)) {
        return false;
    }
    memcpy(header_out, line->received + line->at, sizeof(*header_out));
    if (header_out->bytes > MESSAGE_BYTES_MAX) {
        line->is_broken = true;
        return false;
    }
    if (there < sizeof(*header_out) + header_out->bytes) {
        return false;
    }
    line->at += sizeof(*header_out) + header_out->bytes;
    return true;
}

static void send_start(struct line *line, const uint8_t *text, size_t bytes) {
    if (line->is_sealed) {
        bytes = record_close(line, text, bytes);
        text = line->sealed;
    }
    struct io_uring_sqe *entry = io_uring_get_sqe(&line->ring);
    io_uring_prep_send(entry, line->socket, text, bytes, MSG_WAITALL | MSG_NOSIGNAL);
    io_uring_sqe_set_data64(entry, SEND);
    line->sending_bytes = bytes;
    line->is_sending = true;
}

/* Returns false if the buffer is full until a write completes. */
static bool put(struct line *line, enum message_type type, uint64_t id, uint32_t bytes) {
    const struct header header = {bytes, type, id};
    const size_t whole = sizeof(header) + bytes;
    if (bytes >= SINGLE_BYTES) {
        if (line->is_sending || line->filled > 0) {
            return false;
        }
        memcpy(line->single, &header, sizeof(header));
        send_start(line, line->single, whole);
        return true;
    }
    if (line->filled + whole > TEXT_MAX) {
        return false;
    }
    uint8_t *to = line->texts[line->filling] + line->filled;
    memcpy(to, &header, sizeof(header));
    memcpy(to + sizeof(header), payload, bytes);
    line->filled += whole;
    return true;
}

static void receive_start(struct line *line) {
    if (line->at == line->text_end) {
        line->at = line->text_end = line->record;
    }
    /* What is left of a message moves to the front when the next one might not fit behind it. */
    if (line->at == line->end || RECEIVE_BYTES - line->end < RECORD_MAX) {
        memmove(line->received, line->received + line->at, line->end - line->at);
        line->text_end -= line->at;
        line->record -= line->at;
        line->end -= line->at;
        line->at = 0;
    }
    if (line->end < RECEIVE_BYTES) {
        struct io_uring_sqe *entry = io_uring_get_sqe(&line->ring);
        io_uring_prep_recv(entry, line->socket, line->received + line->end,
                           RECEIVE_BYTES - line->end, 0);
        io_uring_sqe_set_data64(entry, RECEIVE);
        line->is_receiving = true;
    }
}

static void completed(struct line *line, const struct io_uring_cqe *cqe) {
    if (cqe->user_data == SEND) {
        line->is_sending = false;
        line->is_broken |= cqe->res < 0 || (size_t)cqe->res != line->sending_bytes;
        return;
    }
    line->is_receiving = false;
    if (cqe->res <= 0) {
        line->is_broken = true;
        return;
    }
    line->end += (size_t)cqe->res;
    if (!line->is_sealed) {
        line->text_end = line->record = line->end;
    }
}

/* Starts what can be started, and sleeps until something has ended. */
static bool turn(struct line *line) {
    if (!line->is_sending && line->filled > 0) {
        send_start(line, line->texts[line->filling], line->filled);
        line->filling ^= 1;
        line->filled = 0;
    }
    if (!line->is_receiving) {
        receive_start(line);
    }
    if (io_uring_submit_and_wait(&line->ring, 1) < 0) {
        return false;
    }
    struct io_uring_cqe *cqe;
    for (unsigned ready = io_uring_cq_ready(&line->ring); ready > 0; ready--) {
        if (io_uring_peek_cqe(&line->ring, &cqe) != 0) {
            break;
        }
        completed(line, cqe);
        io_uring_cqe_seen(&line->ring, cqe);
    }
    return !line->is_broken;
}

static void line_close(struct line *line) {
    if (line->ring.ring_fd >= 0) {
        io_uring_queue_exit(&line->ring);
    }
    if (line->socket >= 0) {
        close(line->socket);
    }
    free(line);
}

/* Takes the socket. NULL: the reason is printed. */
static struct line *line_open(int socket, bool is_server, bool is_sealed) {
    struct io_uring_params params = {.flags =
                                         IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN};
    struct line *line = calloc(1, sizeof(*line));
    if (line == NULL) {
        close(socket);
        return NULL;
    }
    line->socket = socket;
    line->is_server = is_server;
    line->is_sealed = is_sealed;
    line->ring.ring_fd = -1;
    const int result = io_uring_queue_init_params(RING_ENTRIES, &line->ring, &params);
    if (result < 0) {
        line->ring.ring_fd = -1;
        fprintf(
            stderr,
            "henge bench messages: the reference loop needs io_uring: %s; only --probes runs without it\n",
            strerrordesc_np(-result));
        line_close(line);
        return NULL;
    }
    if (sodium_init() < 0) {
        fputs("henge bench messages: cannot initialize libsodium\n", stderr);
        line_close(line);
        return NULL;
    }
    return line;
}

static void answer_all(struct line *line) {
    struct header message = {0};
    bool is_waiting = false; /* an answer is waiting for buffer space */
    do {
        while (is_waiting || take(line, &message)) {
            is_waiting = message.type == REQUEST && !put(line, ANSWER, message.id, message.bytes);
            if (is_waiting) {
                break;
            }
        }
    } while (turn(line));
}

static int without_delay(int socket) {
    const int yes = 1;
    if (socket < 0 || setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes)) != 0) {
        perror("henge bench messages: cannot set up a connection");
        return -1;
    }
    return socket;
}

int bare_accept(int ready) {
    char address[MESSAGE_ADDRESS_BYTES] = "";
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t name_bytes = sizeof(name);
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener < 0 || bind(listener, (const struct sockaddr *)&name, name_bytes) != 0 ||
        listen(listener, 1) != 0 ||
        getsockname(listener, (struct sockaddr *)&name, &name_bytes) != 0) {
        perror("henge bench messages: cannot listen");
        return -1;
    }
    snprintf(address, sizeof(address), "%u", ntohs(name.sin_port));
    if (write(ready, address, sizeof(address)) != sizeof(address)) {
        return -1;
    }
    const int socket = without_delay(accept4(listener, NULL, NULL, SOCK_CLOEXEC));
    close(listener);
    return socket;
}

static void serve(int ready, bool is_sealed) {
    const int socket = bare_accept(ready);
    struct line *line = socket < 0 ? NULL : line_open(socket, true, is_sealed);
    if (line != NULL) {
        answer_all(line);
        line_close(line);
    }
}

static void serve_plain(int ready) {
    serve(ready, false);
}

static void serve_sealed(int ready) {
    serve(ready, true);
}

int bare_connect(const char *address) {
    const struct sockaddr_in name = {.sin_family = AF_INET,
                                     .sin_port = htons((uint16_t)strtoul(address, NULL, 10)),
                                     .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int socket_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (socket_ < 0 || connect(socket_, (const struct sockaddr *)&name, sizeof(name)) != 0) {
        perror("henge bench messages: cannot connect");
        return -1;
    }
    return without_delay(socket_);
}

static void *client_connect(const char *address, bool is_sealed) {
    const int socket = bare_connect(address);
    return socket < 0 ? NULL : line_open(socket, false, is_sealed);
}

static void *connect_plain(const char *address) {
    return client_connect(address, false);
}

static void *connect_sealed(const char *address) {
    return client_connect(address, true);
}

static bool client_request(void *client, uint32_t bytes, uint32_t count, uint32_t in_flight,
                           uint64_t *times_ns) {
    struct line *line = client;
    struct header answer;
    uint32_t sent = 0, answered = 0;
    uint64_t begin_ns = clock_monotonic_ns();
    while (answered < count) {
        while (sent < count && sent - answered < in_flight && put(line, REQUEST, sent, bytes)) {
            sent++;
        }
        if (!turn(line)) {
            return false;
        }
        while (take(line, &answer)) {
            if (answer.type != ANSWER || answer.id != answered || answer.bytes != bytes) {
                return false;
            }
            if (times_ns != NULL) {
                const uint64_t now_ns = clock_monotonic_ns();
                times_ns[answered] = now_ns - begin_ns;
                begin_ns = now_ns;
            }
            answered++;
        }
    }
    return true;
}

/* TCP keeps the order, so the answer to a last request says that all have arrived. */
static bool client_send(void *client, uint32_t bytes, uint32_t count) {
    for (uint32_t sent = 0; sent < count;) {
        if (put(client, MESSAGE, sent, bytes)) {
            sent++;
        } else if (!turn(client)) {
            return false;
        }
    }
    return client_request(client, sizeof(uint64_t), 1, 1, NULL);
}

static void client_disconnect(void *client) {
    line_close(client);
}

const struct message_way message_bare = {
    .serve = serve_plain,
    .connect = connect_plain,
    .send = client_send,
    .request = client_request,
    .disconnect = client_disconnect,
};

const struct message_way message_bare_sealed = {
    .serve = serve_sealed,
    .connect = connect_sealed,
    .send = client_send,
    .request = client_request,
    .disconnect = client_disconnect,
};
