/* bench/daemon/daemon_serf.c - a serf agent in a cluster of other agents; see daemon.h.
 *
 * An agent answers requests over TCP: two MessagePack maps, {"Command", "Seq"} and the arguments
 * (serf's docs/agent/rpc.html). `stats` returns the number of members. */
#include "bench/daemon/daemon.h"
#include "base/clock.h"
#include "bench/common/daemons.h"
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum { AGENTS_MAX = 200, RPC_PORT = 7373, FORM_LIMIT_S = 20, FORM_POLL_MS = 50, ANSWER_S = 5 };

static pid_t agents[AGENTS_MAX + 1]; /* the measured one is not among them */
static size_t agents_count;

/* Agent `host`, which joins through agent 1. */
static pid_t agent_start(size_t host) {
    char address[ADDRESS_BYTES];
    char seed[ADDRESS_BYTES];
    char name[32], bind[64], rpc[64], join[64];
    (void)own_address(address, host);
    snprintf(name, sizeof(name), "-node=agent%zu", host);
    snprintf(bind, sizeof(bind), "-bind=%s:7946", address);
    snprintf(rpc, sizeof(rpc), "-rpc-addr=%s:%d", address, RPC_PORT);
    snprintf(join, sizeof(join), "-retry-join=%s", own_address(seed, 1));
    const char *const words[] = {"serf",
                                 "agent",
                                 name,
                                 bind,
                                 rpc,
                                 "-encrypt=a2V5IG9mIGEgYmVuY2gsIHRoYXQgaXMgbm8gc2VjcmU=",
                                 "-retry-interval=1s",
                                 "-log-level=err",
                                 host > 1 ? join : NULL,
                                 NULL};
    return program_start(words);
}

static int agent_connect(size_t host) {
    char text[ADDRESS_BYTES];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(RPC_PORT)};
    const struct timeval limit = {.tv_sec = ANSWER_S};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -1;
    }
    (void)inet_pton(AF_INET, own_address(text, host), &address.sin_addr);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

/* The number behind "members" in the answer, a text of at most 31 bytes; 0 if it is not there. */
static size_t members_in(const char *answer, size_t bytes) {
    static const char word[] = "\xa7members";
    const char *found = memmem(answer, bytes, word, sizeof(word) - 1);
    return found != NULL ? strtoul(found + sizeof(word), NULL, 10) : 0;
}

/* The members that the agent knows; 0: it does not answer yet. */
static size_t agent_ask(size_t host) {
    static const char requests[] = "\x82\xa7"
                                   "Command\xa9"
                                   "handshake\xa3"
                                   "Seq\x00"
                                   "\x81\xa7"
                                   "Version\x01"
                                   "\x82\xa7"
                                   "Command\xa5"
                                   "stats\xa3"
                                   "Seq\x01";
    char answer[4096];
    size_t used = 0;
    size_t members = 0;
    ssize_t bytes = 1;
    const int fd = agent_connect(host);
    if (fd >= 0 && send(fd, requests, sizeof(requests) - 1, MSG_NOSIGNAL) > 0) {
        while (members == 0 && bytes > 0 && used < sizeof(answer) - 1) {
            bytes = recv(fd, answer + used, sizeof(answer) - 1 - used, 0);
            used += bytes > 0 ? (size_t)bytes : 0;
            answer[used] = '\0';
            members = members_in(answer, used);
        }
    }
    if (fd >= 0) {
        close(fd);
    }
    return members;
}

static void close_all(void) {
    for (size_t host = 1; host <= agents_count; host++) {
        program_stop(agents[host]);
    }
}

static bool open_all(size_t members) {
    /* A constant command. NOLINTNEXTLINE(cert-env33-c) */
    if (system("command -v serf >/dev/null") != 0) {
        fprintf(stderr, "serf is not in PATH; skipping it\n");
        return false;
    }
    agents_count = members > 1 ? members - 1 : 1;
    const uint64_t until_ns = clock_monotonic_ns() + FORM_LIMIT_S * NS_PER_S;
    fprintf(stderr, "starting %zu serf agents ...\n", agents_count);
    for (size_t host = 1; host <= agents_count; host++) {
        agents[host] = agent_start(host);
        while (host == 1 && agent_ask(1) == 0 && clock_monotonic_ns() < until_ns) {
            daemon_sleep_ms(FORM_POLL_MS); /* the others join through it */
        }
    }
    size_t complete = 1;
    while (complete <= agents_count && clock_monotonic_ns() < until_ns) {
        if (agent_ask(complete) == agents_count) {
            complete++;
        } else {
            daemon_sleep_ms(FORM_POLL_MS);
        }
    }
    if (complete <= agents_count) {
        fprintf(stderr, "the serf cluster did not form in %d s; skipping it\n", FORM_LIMIT_S);
        close_all();
    }
    return complete > agents_count;
}

static pid_t start(void) {
    return agent_start(agents_count + 1);
}

static size_t ask(void) {
    return agent_ask(agents_count + 1);
}

const struct subject subject_serf = {
    .name = "serf agent", .open = open_all, .close = close_all, .start = start, .ask = ask};
