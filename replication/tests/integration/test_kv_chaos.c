/* replication/tests/integration/test_kv_chaos.c - no write that replication/servers/kv has
 * acknowledged is lost.
 *
 * Four processes keep three copies of each key. Clients write, delete and read through all of them
 * and note what was acknowledged. Meanwhile one process at a time is killed and started again
 * empty, drained and started again, stopped, or cut off. At the end every key is read.
 *
 * A second test runs processes that acknowledge one write without storing it (kv_losing.c): the
 * same check must find that one. KV_SEED repeats a run's choices. */
#include "replication/tests/integration/remove_tree.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    PROCESSES = 4,
    CLIENTS = 4,
    KEYS = 500, /* of each client */
    FAULTS = 8,
    FAULT_MS_MAX = 6000, /* now and then long enough for the others to declare it dead */
    TRIES = 5,           /* at the end: on a busy machine a command may time out */
    PATIENCE_S = 200,
    FIRST_GROUP = 47100 /* each process has its own group ID, so that nft knows its packets */
};

enum fault { KILL = 0, DRAIN, STOP, CUT_OFF, FAULT_KINDS };
static const char *const fault_names[] = {"killed", "drained", "stopped", "cut off"};

struct process {
    pid_t pid;
    FILE *output;
    char directory[32];
    unsigned gossip_port;
    _Atomic unsigned port; /* for clients; 0: it is down */
};

static struct process processes[PROCESSES];
static const char *program;
static atomic_bool is_over;

static uint32_t draw(uint32_t *random, uint32_t below) {
    *random = *random * 1664525 + 1013904223;
    return (uint32_t)((uint64_t)(*random >> 8) * below >> 24);
}

static void sleep_ms(unsigned ms) {
    const struct timespec time = {ms / 1000, (long)(ms % 1000) * 1000000};
    nanosleep(&time, NULL);
}

/* --- A connection of a client --- */

/* Returns NULL if the process cannot be reached. */
static FILE *dial(unsigned port) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)port),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval patience = {.tv_sec = 40}; /* a command ends within 20 s */
    const int fd = port == 0 ? -1 : socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) == 0 &&
        connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0) {
        return fdopen(fd, "r");
    }
    if (fd >= 0) {
        close(fd);
    }
    return NULL;
}

/* Sends an inline command and reads the reply: its line, or its value. False: there was none. */
static bool ask(FILE *link, const char *line, char *reply_out, size_t room) {
    const size_t size = strlen(line);
    if (send(fileno(link), line, size, MSG_NOSIGNAL) != (ssize_t)size ||
        fgets(reply_out, (int)room, link) == NULL) {
        return false;
    }
    if (reply_out[0] == '$' && reply_out[1] != '-') {
        const size_t bytes = strtoul(reply_out + 1, NULL, 10) + 2;
        if (bytes >= room || fread(reply_out, 1, bytes, link) != bytes) {
            return false;
        }
        reply_out[bytes] = '\0';
    }
    return true;
}

/* --- Processes --- */

static void start(int index) {
    struct process *process = &processes[index];
    char name[16];
    char zone[16];
    char seeds[256] = "";
    char members[16];
    char line[128] = "";
    int ends[2];
    for (int i = 0; i < PROCESSES; i++) {
        if (i != index && processes[i].gossip_port != 0) {
            const size_t used = strlen(seeds);
            snprintf(seeds + used, sizeof(seeds) - used, "%s127.0.0.1:%u", used > 0 ? "," : "",
                     processes[i].gossip_port);
        }
    }
    snprintf(name, sizeof(name), "kv-%d", index);
    snprintf(zone, sizeof(zone), "zone-%d", index);
    snprintf(members, sizeof(members), "%d", PROCESSES);
    cr_assert_eq(pipe(ends), 0);
    snprintf(process->directory, sizeof(process->directory), "/tmp/henge-kv.XXXXXX");
    cr_assert(mkdtemp(process->directory) != NULL);
    process->pid = fork();
    if (process->pid == 0) {
        const gid_t group = FIRST_GROUP + (gid_t)index;
        dup2(ends[1], STDOUT_FILENO);
        close(ends[0]);
        close(ends[1]);
        if (geteuid() == 0 && setresgid(group, group, group) != 0) {
            _exit(126);
        }
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        setenv("HENGE_NAME", name, 1);
        setenv("HENGE_ZONE", zone, 1);
        setenv("HENGE_JOIN", seeds, 1);
        setenv("HENGE_DATA_DIR", process->directory, 1);
        setenv("HENGE_SUSPICION_TOLERANCE_MS", "0", 1); /* see FAULT_MS_MAX */
        setenv("HENGE_TOPOLOGY_INIT_MEMBERS", members, 1);
        setenv("HENGE_PRESET", "lan", 1);
        setenv("HENGE_INSECURE", "yes", 1);
        execl(program, program, "0", members, (char *)NULL);
        _exit(127);
    }
    close(ends[1]);
    process->output = fdopen(ends[0], "r");
    cr_assert(fgets(line, sizeof(line), process->output) != NULL, "%s does not start", name);
    cr_assert_eq(sscanf(line, "henge 127.0.0.1:%u\n", &process->gossip_port), 1, "%s", line);
}

/* Waits until the process takes commands. */
static void wait_serving(int index) {
    char line[128] = "";
    unsigned port;
    cr_assert(fgets(line, sizeof(line), processes[index].output) != NULL);
    cr_assert_eq(sscanf(line, "pid %*d port %u\n", &port), 1, "%s", line);
    atomic_store(&processes[index].port, port);
}

static void end(int index, int signal) {
    struct process *process = &processes[index];
    int status;
    kill(process->pid, signal);
    cr_assert_eq(waitpid(process->pid, &status, 0), process->pid);
    cr_assert(signal == SIGKILL || status == 0, "process %d ended with %d", index, status);
    atomic_store(&process->port, 0);
    process->gossip_port = 0;
    fclose(process->output);
    remove_tree(process->directory);
}

/* Waits until all processes have the keys that they own. */
static void wait_settled(void) {
    char members[32];
    char reply[2048] = "";
    snprintf(members, sizeof(members), "members:%d\r\nsettled:1", PROCESSES);
    for (int i = 0, looks = 0; i < PROCESSES; looks++) {
        FILE *link = dial(atomic_load(&processes[i].port));
        const bool has_answer = link != NULL && ask(link, "info\r\n", reply, sizeof(reply));
        if (link != NULL) {
            fclose(link);
        }
        i = has_answer && strstr(reply, members) != NULL ? i + 1 : 0;
        cr_assert_lt(looks, PATIENCE_S * 20, "process %d is not settled: %s", i, reply);
        sleep_ms(i == 0 ? 50 : 0);
    }
}

/* --- Faults --- */

/* Drops all packets between the process and the others, but not those of its clients. Returns false
 * if this user may not change the kernel's packet filter. */
static bool cut_off(int index) {
    char command[1024];
    snprintf(command, sizeof(command),
             "nft -f - 2>/dev/null <<'END'\n"
             "table inet henge_kv_%d {\n"
             "  chain sent { type filter hook output priority 0;\n"
             "    meta skgid %d udp sport 0-65535 meta mark set 0x6b76\n"
             "    meta skgid %d tcp sport != %u meta mark set 0x6b76\n"
             "  }\n"
             "  chain received { type filter hook input priority 0;\n"
             "    meta mark 0x6b76 drop\n"
             "    udp dport %u drop\n"
             "    tcp dport %u drop\n"
             "  }\n"
             "}\nEND",
             (int)getpid(), FIRST_GROUP + index, FIRST_GROUP + index,
             atomic_load(&processes[index].port), processes[index].gossip_port,
             processes[index].gossip_port);
    return system(command) == 0; /* NOLINT(cert-env33-c) */
}

static void reconnect(void) {
    char command[128];
    snprintf(command, sizeof(command), "nft delete table inet henge_kv_%d 2>/dev/null",
             (int)getpid());
    (void)!system(command); /* NOLINT(cert-env33-c) */
}

static void disturb(int index, enum fault fault, unsigned ms) {
    struct process *process = &processes[index];
    if (fault == KILL || fault == DRAIN) {
        end(index, fault == KILL ? SIGKILL : SIGTERM);
        sleep_ms(ms);
        start(index);
        wait_serving(index);
    } else if (fault == STOP) {
        kill(process->pid, SIGSTOP);
        sleep_ms(ms);
        kill(process->pid, SIGCONT);
    } else if (cut_off(index)) {
        sleep_ms(ms);
        reconnect();
    } else {
        fprintf(stderr, "skipped partitions: needs root and nftables\n");
    }
}

/* --- Clients --- */

/* What is known of a key. Each change has a higher number, which is also the value. */
struct key {
    uint32_t acknowledged; /* the last change that was */
    bool is_deleted;       /* by that change */
    bool is_in_doubt;      /* a later change may or may not have happened: no further ones */
};

struct client {
    pthread_t thread;
    int number;
    uint32_t random;
    uint32_t changes;
    unsigned acknowledged_count, in_doubt_count, reads_count, unread_count;
    unsigned stale_count,
        lost_count; /* what was acknowledged and not found: before the end, at it */
    struct key keys[KEYS];
    FILE *links[PROCESSES];
    unsigned ports[PROCESSES]; /* of the links */
};

static struct client clients[CLIENTS];

/* Asks through a process at random. */
static bool ask_anybody(struct client *client, const char *line, char *reply_out, size_t room) {
    for (int tries = 0; tries < 100; tries++) {
        const uint32_t i = draw(&client->random, PROCESSES);
        const unsigned port = atomic_load(&processes[i].port);
        if (client->links[i] != NULL && client->ports[i] != port) {
            fclose(client->links[i]);
            client->links[i] = NULL;
        }
        if (client->links[i] == NULL) {
            client->links[i] = dial(port);
            client->ports[i] = port;
        }
        if (client->links[i] != NULL) {
            const bool has_answer = ask(client->links[i], line, reply_out, room);
            if (!has_answer) {
                fclose(client->links[i]);
                client->links[i] = NULL;
            }
            return has_answer;
        }
        sleep_ms(10);
    }
    return false;
}

static void change(struct client *client, uint32_t index) {
    struct key *key = &client->keys[index];
    const bool is_delete = draw(&client->random, 8) == 0;
    char line[64];
    char reply[256];
    client->changes++;
    if (is_delete) {
        snprintf(line, sizeof(line), "del key-%d-%u\r\n", client->number, index);
    } else {
        snprintf(line, sizeof(line), "set key-%d-%u %u\r\n", client->number, index,
                 client->changes);
    }
    if (ask_anybody(client, line, reply, sizeof(reply)) && reply[0] != '-') {
        *key = (struct key){.acknowledged = client->changes, .is_deleted = is_delete};
        client->acknowledged_count++;
    } else {
        key->is_in_doubt = true;
        client->in_doubt_count++;
    }
}

/* Returns false if there is no answer. */
static bool check(struct client *client, uint32_t index) {
    const struct key *key = &client->keys[index];
    char line[64];
    char reply[256];
    snprintf(line, sizeof(line), "get key-%d-%u\r\n", client->number, index);
    if (!ask_anybody(client, line, reply, sizeof(reply)) || reply[0] == '-') {
        return false;
    }
    const uint32_t value = reply[0] == '$' ? 0 : (uint32_t)strtoul(reply, NULL, 10);
    const bool is_there = value == key->acknowledged && !key->is_deleted;
    const bool is_gone = value == 0 && (key->is_deleted || key->acknowledged == 0);
    if (!is_there && !is_gone && !(key->is_in_doubt && (value == 0 || value > key->acknowledged))) {
        fprintf(stderr, "kv_chaos: %.*s: %s %u was acknowledged, and %u is there\n",
                (int)strcspn(line, "\r"), line, key->is_deleted ? "delete" : "set",
                key->acknowledged, value);
        client->lost_count++;
    }
    client->reads_count++;
    return true;
}

static void *run_client(void *context) {
    struct client *client = context;
    while (!atomic_load(&is_over)) {
        const uint32_t index = draw(&client->random, KEYS);
        if (!client->keys[index].is_in_doubt && draw(&client->random, 2) == 0) {
            change(client, index);
        } else {
            check(client, index);
        }
        sleep_ms(1);
    }
    client->stale_count = client->lost_count;
    client->lost_count = 0;
    for (uint32_t key = 0; key < KEYS; key++) {
        bool is_read = check(client, key);
        for (int tries = 1; tries < TRIES && !is_read; tries++) {
            is_read = check(client, key);
        }
        client->unread_count += !is_read;
    }
    return NULL;
}

/* --- Tests --- */

static void begin(const char *path, uint32_t seed) {
    program = path;
    atomic_store(&is_over, false);
    for (int i = 0; i < PROCESSES; i++) {
        start(i);
    }
    for (int i = 0; i < PROCESSES; i++) {
        wait_serving(i);
    }
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = (struct client){.number = i, .random = seed + (uint32_t)i};
        cr_assert_eq(pthread_create(&clients[i].thread, NULL, run_client, &clients[i]), 0);
    }
}

/* Lets the clients read all their keys, and ends the processes. Returns how many acknowledged
 * writes were not found. */
static unsigned finish(void) {
    struct client sum = {0};
    atomic_store(&is_over, true);
    for (int i = 0; i < CLIENTS; i++) {
        pthread_join(clients[i].thread, NULL);
        sum.acknowledged_count += clients[i].acknowledged_count;
        sum.in_doubt_count += clients[i].in_doubt_count;
        sum.reads_count += clients[i].reads_count;
        sum.unread_count += clients[i].unread_count;
        sum.stale_count += clients[i].stale_count;
        sum.lost_count += clients[i].lost_count;
    }
    fprintf(stderr,
            "kv_chaos: %u writes acknowledged, %u in doubt; %u reads, %u of them stale; lost %u\n",
            sum.acknowledged_count, sum.in_doubt_count, sum.reads_count, sum.stale_count,
            sum.lost_count);
    cr_assert_eq(sum.unread_count, 0, "no answer after all faults are over");
    for (int i = 0; i < PROCESSES; i++) {
        end(i, SIGINT);
    }
    return sum.lost_count + sum.stale_count;
}

Test(kv_chaos, no_acknowledged_write_is_lost, .timeout = 600, .fini = reconnect) {
    const char *chosen = getenv("KV_SEED");
    const uint32_t seed =
        chosen == NULL ? (uint32_t)time(NULL) : (uint32_t)strtoul(chosen, NULL, 10);
    uint32_t random = seed;
    fprintf(stderr, "kv_chaos: KV_SEED=%u\n", seed);
    begin(KV_PROGRAM, seed);
    for (int i = 0; i < FAULTS; i++) {
        const int index = (int)draw(&random, PROCESSES);
        const enum fault fault = (enum fault)(i % FAULT_KINDS);
        const unsigned ms = draw(&random, FAULT_MS_MAX);
        wait_settled();
        fprintf(stderr, "kv_chaos: process %d is %s for %u ms\n", index, fault_names[fault], ms);
        disturb(index, fault, ms);
    }
    wait_settled();
    cr_assert_eq(finish(), 0);
}

Test(kv_chaos, the_check_finds_a_write_that_was_not_stored, .timeout = 300) {
    begin(KV_LOSING_PROGRAM, 1);
    sleep_ms(3000);
    cr_assert_gt(finish(), 0);
}
