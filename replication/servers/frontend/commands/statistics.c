/* statistics.c - see statistics.h. */
#include "replication/servers/frontend/commands/statistics.h"

#include "replication/servers/frontend/support/clock.h"

#include <henge/replica.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* Libraries choose their commands by this. Valkey, whose replies kv has, reports the same. */
#define REDIS_VERSION "7.2.4"

static struct {
    uint16_t port;
    uint64_t start_ns;
    const struct clients *workers[HENGE_SHARDS_MAX];
    size_t workers_count;
    atomic_size_t connected, connections; /* at present; so far */
} process;

void statistics_open(uint16_t port) {
    process.port = port;
    process.start_ns = now_ns();
}

void statistics_add_worker(const struct clients *clients) {
    process.workers[process.workers_count++] = clients;
}

void statistics_add_client(void) {
    atomic_fetch_add_explicit(&process.connected, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&process.connections, 1, memory_order_relaxed);
}

void statistics_remove_client(void) {
    atomic_fetch_sub_explicit(&process.connected, 1, memory_order_relaxed);
}

size_t clients_total(void) {
    return atomic_load_explicit(&process.connected, memory_order_relaxed);
}

__attribute__((format(printf, 2, 3))) static void append(struct buffer *text, const char *format,
                                                         ...) {
    enum { SECTION_BYTES = 512 };
    va_list arguments;
    va_start(arguments, format);
    text->end +=
        (size_t)vsnprintf(buffer_reserve(text, SECTION_BYTES), SECTION_BYTES, format, arguments);
    va_end(arguments);
}

/* Clients wait for "loading:0" before they send commands. */
static void describe_server(const struct session *session, struct buffer *text) {
    const uint64_t uptime_s = (now_ns() - process.start_ns) / 1000000000;
    append(text,
           "# Server\r\nhenge_version:%.64s\r\nredis_version:" REDIS_VERSION "\r\nredis_mode:%s\r\n"
           "arch_bits:%zu\r\nprocess_id:%d\r\ntcp_port:%u\r\nuptime_in_seconds:%" PRIu64 "\r\n"
           "uptime_in_days:%" PRIu64 "\r\nloading:0\r\n",
           session->clients->engine.version,
           session->replies.is_cluster_port ? "cluster" : "standalone", 8 * sizeof(void *),
           (int)getpid(), process.port, uptime_s, uptime_s / 86400);
}

/* No command blocks, in the sense of BLPOP, and no key is evicted. */
static void describe_activity(const struct clients *clients, struct buffer *text) {
    const uint64_t connections = atomic_load_explicit(&process.connections, memory_order_relaxed);
    uint64_t commands = 0;
    for (size_t i = 0; i < process.workers_count; i++) {
        commands += atomic_load_explicit(&process.workers[i]->commands, memory_order_relaxed);
    }
    append(text,
           "# Clients\r\nconnected_clients:%zu\r\nblocked_clients:0\r\n"
           "# Stats\r\ntotal_connections_received:%" PRIu64 "\r\ntotal_commands_processed:%" PRIu64
           "\r\n"
           "rejected_commands:%zu\r\nevicted_clients:%zu\r\nevicted_keys:0\r\n",
           clients_total(), connections, commands, clients->rejected, clients->evicted);
}

static void describe_cpu(struct buffer *text) {
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        append(text, "# CPU\r\nused_cpu_sys:%ld.%06ld\r\nused_cpu_user:%ld.%06ld\r\n",
               (long)usage.ru_stime.tv_sec, (long)usage.ru_stime.tv_usec,
               (long)usage.ru_utime.tv_sec, (long)usage.ru_utime.tv_usec);
    }
}

/* used_memory leaves out the pages of mapped files, which are a cache. */
static void describe_memory(struct buffer *text) {
    char line[256], *field = line;
    FILE *file = fopen("/proc/self/statm", "re");
    append(text, "# Memory\r\n");
    if (file != NULL && fgets(line, sizeof(line), file) != NULL) {
        const uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
        (void)strtoull(field, &field, 10); /* the virtual size */
        const uint64_t resident = strtoull(field, &field, 10) * page;
        const uint64_t used = resident - strtoull(field, &field, 10) * page;
        append(text,
               "used_memory:%" PRIu64 "\r\nused_memory_human:%.2fM\r\nused_memory_rss:%" PRIu64
               "\r\n",
               used, (double)used / (1 << 20), resident);
    }
    if (file != NULL) {
        fclose(file);
    }
    append(text, "maxmemory:0\r\nmaxmemory_policy:noeviction\r\n");
}

void statistics_describe(const struct session *session, struct buffer *text) {
    describe_server(session, text);
    describe_activity(session->clients, text);
    describe_cpu(text);
    describe_memory(text);
}
