/* replication/tests/integration/kv/frontend_rig.h - the Redis front end on a mock engine and a
 * clock that the test can advance, with clients on loopback. Everything runs on one thread.
 *
 * A key is a number. `SET key "size:tag"` stores a value of that size that starts with the tag, so
 * a small command can cause a large reply. */
#ifndef REPLICATION_TESTS_INTEGRATION_KV_FRONTEND_RIG_H
#define REPLICATION_TESTS_INTEGRATION_KV_FRONTEND_RIG_H

#include "replication/servers/frontend/connections/listeners.h"

#include <time.h>

enum { KEYS = 1024, EXPECTED_MAX = 8192, TIMEOUT_MS = 3600 * 1000, TAG_BYTES = 8 };

struct value {
    size_t size; /* 0: absent */
    unsigned tag;
};

/* It completes operations in random order, except for those on one key. */
struct mock {
    struct value values[KEYS];
    enum admission admissions[KEYS];
    bool hangs[KEYS];
    size_t capacity; /* beyond this many operations, new ones have to wait */
    size_t pending, attempts, executed, cancelled;
    struct time_limits limits; /* of the last attempt */
    size_t peak_bytes;         /* of the front end's buffers */
};

struct peer {
    int fd;
    struct buffer out, in;
    struct {
        char line[24]; /* a prefix of the reply's first line */
        struct value value;
    } expected[EXPECTED_MAX];
    size_t sent, received; /* commands; replies */
    size_t skipped;        /* what remains of the current value */
    bool is_paused;        /* it does not read */
    bool is_closed;        /* by the server */
};

extern struct mock mock;
extern struct clients clients;

void rig_open(uint32_t delay_ms_max);
uint32_t rig_random(uint32_t below);
void rig_advance_clock(uint64_t ms);
void rig_complete_all(void); /* the pending operations, none of which may hang */
void rig_step(void);         /* one iteration of every event loop; checks the replies that arrive */
#define RIG_UNTIL(condition)                                                                       \
    for (const time_t began = time(NULL); !(condition); rig_step()) {                              \
        if (time(NULL) > began + 120) {                                                            \
            cr_assert_fail("never true: %s", #condition);                                          \
        }                                                                                          \
    }

struct peer *peer_open(void);
void peer_close(struct peer *peer);
/* Queues an inline command, and the start of the reply that it must get. */
__attribute__((format(printf, 3, 4))) void peer_send(struct peer *peer, const char *reply,
                                                     const char *format, ...);
void peer_get(struct peer *peer, unsigned key, struct value expected);
void peer_expect(struct peer *peer, size_t index, struct value value); /* from a GET */
static inline bool peer_is_answered(const struct peer *peer) {
    return peer->received == peer->sent && peer->skipped == 0;
}
#endif
