/* tests/support/hosts.h - whole runtimes in one thread and in simulated time, one for each node, on
 * a network whose datagrams a test can read, change, lose and forge. Unlike tools/sim it runs
 * sealing, files, messengers and the public calls. Calls of henge that wait let the time pass. */
#ifndef TESTS_SUPPORT_HOSTS_H
#define TESTS_SUPPORT_HOSTS_H

#include "henge/henge.h"
#include "henge/transport.h"

#ifndef HOSTS_MAX
#define HOSTS_MAX 16
#endif

enum { HOSTS_WAIT_MS = 120000 };

struct host_datagram {
    int from, to;
    size_t bytes;
    uint8_t data[HENGE_DATAGRAM_BYTES];
};

struct host {
    struct henge_config
        config; /* of its next start; hosts_begin makes "h0", "h1", ... with key 1 */
    const struct henge_allocator *allocator;
    const struct henge_log *log;
    int64_t clock_error_ms; /* of its wall clock */
    bool is_cut_off;
    bool has_no_streams;
    struct henge_runtime *runtime; /* NULL: it is down */
    struct henge_node *node;
};

extern struct host hosts[HOSTS_MAX];
/* Sees each datagram that is sent. False: it is lost. */
extern bool (*hosts_tap)(struct host_datagram *datagram);
/* Returns the host that a new connection reaches, in place of `to`. */
extern int (*hosts_stream_route)(int from, int to);
/* Sees what is written to a stream. */
extern void (*hosts_stream_tap)(const void *bytes, size_t count);
/* The client's end of the newest connection. The server's is the next number. */
extern int hosts_last_stream;

void hosts_begin(uint64_t seed);
void hosts_end(void);
void hosts_key(uint64_t number, uint8_t key_out[32]);

enum henge_status host_start(int host);
enum henge_status host_join(int host, int seed, unsigned timeout_ms);
/* As a crash, unless it has left. */
void host_stop(int host);
/* Pauses the runtime. Make no call on its node until it has resumed. */
void host_suspend(int host);
void host_resume(int host);
struct henge_stats host_stats(int host);

/* Past the tap. */
void hosts_deliver(const struct host_datagram *datagram);
/* Returns a stream for the test to use and to close; below 0: refused. */
int hosts_connect(int from, int to);
/* As in struct henge_transport_adapter. */
int host_read(int host, int stream, void *buffer, size_t capacity);
int host_write(int host, int stream, const void *bytes, size_t count);
void host_close(int host, int stream);
struct henge_address host_address(int host);
uint64_t hosts_now_ms(void);
void hosts_run(uint64_t ms);
/* Until each host that runs and is not cut off holds as many ALIVE as there are. False: not in
 * time. */
bool hosts_settle(void);

#endif
