/* Pre-forked workers that route to Redis servers without being members of their cluster.
 *
 *     example_prefork VIEW_FILE 127.0.0.1:6380
 *
 * A client connects and sends a key on one line. A worker increments that key on its first live
 * owner, and replies with its own PID, the owner's name and the new value. SIGHUP replaces the
 * workers, and SIGTERM stops them. docs/followers.md shows how to set up the servers.
 *
 * Clients are not authenticated, so an address other than loopback needs
 * STORE_INSECURE_CLIENTS=yes. */
#include <henge/henge.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORKERS = 4, REPLICAS = 3, REFRESH_MS = 5, LINE_BYTES = 256 };

/* An outdated view is usually still correct, so a problem is only logged. */
static const struct henge_view *latest_view(struct henge_follower *follower) {
    static char logged[HENGE_REASON_BYTES];
    char problem[HENGE_REASON_BYTES] = "";
    const bool is_healthy =
        henge_follower_refresh(follower, REFRESH_MS, problem, sizeof(problem)) == HENGE_OK &&
        henge_follower_is_healthy(follower, problem, sizeof(problem));
    if (strcmp(problem, logged) != 0) {
        fprintf(stderr, "%s\n", is_healthy ? "the view is up to date" : problem);
        memcpy(logged, problem, sizeof(logged));
    }
    return henge_follower_view(follower);
}

static int socket_with_timeout(const struct sockaddr_storage *address) {
    const struct timeval timeout = {.tv_sec = 1};
    const int fd = socket(address->ss_family, SOCK_STREAM, 0);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
    return fd;
}

static bool read_line(int fd, char line[LINE_BYTES]) {
    for (size_t i = 0; i < LINE_BYTES && read(fd, &line[i], 1) == 1; i++) {
        if (line[i] == '\n') {
            line[i > 0 && line[i - 1] == '\r' ? i - 1 : i] = '\0';
            return true;
        }
    }
    return false;
}

/* A real worker would keep its connections, as henge/routing.h describes. */
static bool increment(const struct henge_member *server, const char *key, char reply[LINE_BYTES]) {
    const char *port = henge_member_metadata_get(server, "port");
    if (port == NULL) {
        return false;
    }
    struct henge_address redis = server->address;
    struct sockaddr_storage address;
    redis.port = (uint16_t)strtoul(port, NULL, 10);
    const socklen_t size = henge_address_to_sockaddr(&redis, &address);
    const int fd = socket_with_timeout(&address);
    const bool is_done = connect(fd, (struct sockaddr *)&address, size) == 0 &&
                         dprintf(fd, "*2\r\n$4\r\nINCR\r\n$%zu\r\n%s\r\n", strlen(key), key) > 0 &&
                         read_line(fd, reply) && reply[0] == ':';
    close(fd);
    return is_done;
}

static void serve(struct henge_follower *follower, int client) {
    char key[LINE_BYTES], reply[LINE_BYTES];
    struct henge_endpoint owner;
    struct henge_member server;
    if (!read_line(client, key)) {
        return;
    }
    const struct henge_view *view = latest_view(follower);
    if (henge_ring_has_own_hash(henge_view_ring(view, HENGE_RING_CURRENT))) {
        dprintf(client, "%d - failed: the installed ring needs another hash\n", getpid());
        return;
    }
    if (henge_view_locate(view, henge_ring_hash(key, strlen(key)), REPLICAS, &owner) != HENGE_OK ||
        henge_members_by_slot(view, owner.slot, &server) != HENGE_OK) {
        dprintf(client, "%d - failed\n", getpid());
        return;
    }
    const bool is_done = increment(&server, key, reply);
    dprintf(client, "%d %s %s\n", getpid(), server.name, is_done ? reply + 1 : "failed");
}

/* SIGTERM is blocked, so a worker finishes its request before it exits. */
static pid_t start_worker(struct henge_follower *follower, int listener) {
    const pid_t master = getpid(), worker = fork();
    if (worker < 0) {
        perror("fork");
        exit(1);
    }
    if (worker > 0) {
        return worker;
    }
    sigset_t pending;
    while (sigpending(&pending) == 0 && !sigismember(&pending, SIGTERM) && getppid() == master) {
        const int client = accept(listener, NULL, NULL);
        if (client >= 0) {
            serve(follower, client);
            close(client);
        }
    }
    _exit(0);
}

static void run_workers(struct henge_follower *follower, int listener) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    signal(SIGPIPE, SIG_IGN);
    for (int received = SIGHUP; received == SIGHUP;) {
        pid_t workers[WORKERS];
        latest_view(follower); /* the workers inherit it, and share its memory */
        for (int i = 0; i < WORKERS; i++) {
            workers[i] = start_worker(follower, listener);
        }
        sigwait(&signals, &received);
        for (int i = 0; i < WORKERS; i++) {
            kill(workers[i], SIGTERM);
        }
        for (int i = 0; i < WORKERS; i++) {
            waitpid(workers[i], NULL, 0);
        }
    }
}

static bool may_listen_on(const struct henge_address *address) {
    const char *is_insecure = getenv("STORE_INSECURE_CLIENTS");
    if (is_insecure != NULL && strcmp(is_insecure, "yes") == 0) {
        return true;
    }
    return address->family == 4 ? address->bytes[0] == IN_LOOPBACKNET
                                : memcmp(address->bytes, &in6addr_loopback, 16) == 0;
}

int main(int argc, char **argv) {
    struct henge_address own;
    struct henge_follower *follower;
    if (argc != 3 || henge_address_parse(argv[2], &own) != HENGE_OK ||
        henge_follower_create(argv[1], NULL, &follower) != HENGE_OK) {
        fprintf(stderr, "usage: %s VIEW_FILE ADDRESS:PORT\n", argv[0]);
        return 2;
    }
    if (!may_listen_on(&own)) {
        fprintf(stderr,
                "other machines could change any key through %s, because clients are not "
                "authenticated. Listen on 127.0.0.1, or set STORE_INSECURE_CLIENTS=yes on a "
                "trusted network\n",
                argv[2]);
        henge_follower_destroy(follower);
        return 2;
    }
    struct sockaddr_storage address;
    const socklen_t size = henge_address_to_sockaddr(&own, &address);
    const int listener = socket_with_timeout(&address);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    const bool is_listening =
        bind(listener, (struct sockaddr *)&address, size) == 0 && listen(listener, SOMAXCONN) == 0;
    if (is_listening) {
        run_workers(follower, listener);
    } else {
        perror(argv[2]);
    }
    henge_follower_destroy(follower);
    return is_listening ? 0 : 1;
}
