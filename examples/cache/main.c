/* main.c - starts and stops a cache server that speaks memcached's text protocol. docs/caches.md in
 * henge's manual describes it. Build a member of a cluster, or else a single server:
 *
 *     engine="client.c main.c protocol.c record.c table.c -D_GNU_SOURCE -pthread"
 *     cc -O2 $engine cluster.c $(pkg-config --cflags --libs henge-admin) -o cache
 *     cc -O2 $engine standalone.c -o cache */
#include "backend.h"
#include "client.h"
#include "table.h"

#include <err.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum { DEFAULT_LOOPS_MAX = 4, LOOPS_MAX = 64, MEMORY_MB = 1024, MEMORY_MB_MAX = 1 << 24 };
enum { EXIT_USAGE = 2 };

struct table *table;
atomic_bool is_stopping;

unsigned number_setting(const char *name, unsigned default_value, unsigned max) {
    const char *text = getenv(name);
    char *end = NULL;
    const long value = text == NULL ? (long)default_value : strtol(text, &end, 10);
    if (value < 1 || value > max || (end != NULL && *end != '\0')) {
        errx(EXIT_USAGE, "%s must be from 1 to %u", name, max);
    }
    return (unsigned)value;
}

static bool is_loopback(const struct sockaddr *address) {
    const void *any = address;
    return address->sa_family == AF_INET
               ? ntohl(((const struct sockaddr_in *)any)->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET
               : IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)any)->sin6_addr);
}

/* The protocol has no credentials, so other machines get access only if the operator says so. */
static int listen_on(const char *host, const char *port) {
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV,
                                   .ai_socktype = SOCK_STREAM};
    const char *is_insecure = getenv("CACHE_INSECURE_CLIENTS");
    const long number = strtol(port, NULL, 10);
    struct addrinfo *address;
    if (number < 1 || number > UINT16_MAX || getaddrinfo(host, port, &hints, &address) != 0) {
        errx(EXIT_USAGE, "'%s %s' is not an IP address and a port", host, port);
    }
    if (!is_loopback(address->ai_addr) &&
        (is_insecure == NULL || strcmp(is_insecure, "yes") != 0)) {
        errx(EXIT_USAGE,
             "other machines could read and change all keys through %s, because it is not on "
             "loopback and requires no credentials. Listen on 127.0.0.1 or, on a trusted network, "
             "set CACHE_INSECURE_CLIENTS=yes",
             host);
    }
    const int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, address->ai_addr, address->ai_addrlen) != 0 || listen(fd, SOMAXCONN) != 0) {
        err(EXIT_FAILURE, "cannot listen on %s, port %s", host, port);
    }
    freeaddrinfo(address);
    return fd;
}

static void raise_descriptor_limit(void) {
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
}

static void stop(int signal) {
    (void)signal;
    is_stopping = true;
}

int main(int argc, char **argv) {
    if (argc != 3) {
        errx(EXIT_USAGE, "usage: cache IP PORT, with settings in CACHE_* and HENGE_*");
    }
    const long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    const unsigned loops = number_setting(
        "CACHE_LOOPS", cpus >= 1 && cpus < DEFAULT_LOOPS_MAX ? (unsigned)cpus : DEFAULT_LOOPS_MAX,
        LOOPS_MAX);
    table = table_create((size_t)number_setting("CACHE_MEMORY_MB", MEMORY_MB, MEMORY_MB_MAX) << 20);
    int listener = listen_on(argv[1], argv[2]);
    raise_descriptor_limit();
    const struct sigaction action = {.sa_handler = stop, .sa_flags = SA_RESTART};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);

    pthread_t threads[LOOPS_MAX];
    backend_start();
    for (unsigned i = 0; i < loops; i++) {
        if (pthread_create(&threads[i], NULL, serve_clients, &listener) != 0) {
            errx(EXIT_FAILURE, "cannot start a thread");
        }
    }
    backend_run();
    for (unsigned i = 0; i < loops; i++) {
        pthread_join(threads[i], NULL);
    }
    close(listener);
    backend_stop();
    return EXIT_SUCCESS;
}
