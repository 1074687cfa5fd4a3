/* replication/tests/integration/test_kv.c - replication/servers/kv as its users see it: three
 * processes of replication/examples/kv/run, asked over the Redis protocol. */
#include "replication/tests/integration/remove_tree.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    PROCESSES = 3,
    PATIENCE_S = 60,
    VALUE_MAX = 16 * 1024 * 1024,
    LOOKS_MAX = 3000, /* 20 ms apart */
    MIB = 1024 * 1024
};

static pid_t run;
static FILE *run_output;
static pid_t pids[PROCESSES];
static unsigned ports[PROCESSES];

static void begin_program(const char *program) {
    int ends[2];
    cr_assert_eq(pipe(ends), 0);
    run = fork();
    if (run == 0) {
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        dup2(ends[1], STDOUT_FILENO);
        close(ends[0]);
        close(ends[1]);
        setenv("KV_PROGRAM", program, 1);
        setenv("HENGE_PROBE_PERIOD_MS", "1000",
               1); /* on a busy machine nobody seems dead at once */
        execl(KV_RUN, KV_RUN, "0", "0", "0", (char *)NULL);
        _exit(127);
    }
    close(ends[1]);
    run_output = fdopen(ends[0], "r");
    for (int i = 0; i < PROCESSES; i++) {
        char line[64] = "";
        cr_assert(fgets(line, sizeof(line), run_output) != NULL, "process %d has not started", i);
        cr_assert_eq(sscanf(line, "pid %d port %u\n", &pids[i], &ports[i]), 2, "it said: %s", line);
    }
}

static void begin(void) {
    begin_program(KV_PROGRAM);
}

static void begin_hurried(void) {
    begin_program(KV_HURRIED_PROGRAM);
}

/* The script ends with its processes: nobody holds the pipe any more. */
static void end(void) {
    int status = -1;
    kill(run, SIGINT);
    waitpid(run, &status, 0);
    cr_expect_eq(status, 0, "run ended with status %d", status);
    cr_expect_eq(fgetc(run_output), EOF);
    fclose(run_output);
}

TestSuite(kv, .init = begin, .fini = end, .timeout = 300);

/* --- A client --- */

static char text[VALUE_MAX + 1]; /* the last reply: its line without the end, or the value */
static size_t text_size;

static FILE *dial(unsigned port) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)port),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval patience = {.tv_sec = PATIENCE_S};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    cr_assert_eq(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)), 0);
    cr_assert_eq(connect(fd, (const struct sockaddr *)&address, sizeof(address)), 0);
    return fdopen(fd, "r");
}

static void send_bytes(FILE *link, const void *bytes, size_t size) {
    const char *at = bytes;
    while (size > 0) {
        const ssize_t sent = send(fileno(link), at, size, MSG_NOSIGNAL);
        cr_assert_gt(sent, 0);
        at += sent;
        size -= (size_t)sent;
    }
}

/* Reads one reply into `text`. False: the connection has ended. */
static bool read_reply(FILE *link) {
    text_size = 0;
    text[0] = '\0';
    if (fgets(text, sizeof(text), link) == NULL) {
        return false;
    }
    text[strcspn(text, "\r")] = '\0';
    text_size = strlen(text);
    if (text[0] == '$' && text[1] != '-') {
        char line_end[2];
        text_size = strtoul(text + 1, NULL, 10);
        cr_assert_leq(text_size, VALUE_MAX);
        cr_assert_eq(fread(text, 1, text_size, link), text_size);
        cr_assert_eq(fread(line_end, 1, 2, link), 2);
        text[text_size] = '\0';
    }
    return true;
}

static const char *reply_of(FILE *link) {
    cr_assert(read_reply(link), "no reply");
    return text;
}

/* Sends an inline command and returns its reply. */
__attribute__((format(printf, 2, 3))) static const char *ask(FILE *link, const char *format, ...) {
    char line[256];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(line, sizeof(line) - 2, format, arguments);
    va_end(arguments);
    memcpy(line + size, "\r\n", 3);
    send_bytes(link, line, (size_t)size + 2);
    cr_assert(read_reply(link), "no reply to %s", line);
    return text;
}

static void send_set(FILE *link, const void *key, size_t key_size, const void *value, size_t size) {
    char head[96];
    snprintf(head, sizeof(head), "*3\r\n$3\r\nSET\r\n$%zu\r\n", key_size);
    send_bytes(link, head, strlen(head));
    send_bytes(link, key, key_size);
    snprintf(head, sizeof(head), "\r\n$%zu\r\n", size);
    send_bytes(link, head, strlen(head));
    send_bytes(link, value, size);
    send_bytes(link, "\r\n", 2);
}

/* --- Tests --- */

Test(kv, every_process_takes_every_command) {
    enum { KEYS = 300 };
    FILE *links[PROCESSES];
    char expected[32];
    for (int i = 0; i < PROCESSES; i++) {
        links[i] = dial(ports[i]);
    }
    for (int i = 0; i < KEYS; i++) {
        cr_assert_str_eq(ask(links[i % PROCESSES], "SET key-%d value-%d", i, i), "+OK");
    }
    for (int i = 0; i < KEYS * PROCESSES; i++) {
        snprintf(expected, sizeof(expected), "value-%d", i / PROCESSES);
        cr_assert_str_eq(ask(links[i % PROCESSES], "GET key-%d", i / PROCESSES), expected);
    }
    snprintf(expected, sizeof(expected), ":%d", KEYS);
    for (int i = 0, looks = 0; i < PROCESSES; looks++) { /* the third copy may come later */
        i += strcmp(ask(links[i], "DBSIZE"), expected) == 0;
        cr_assert_lt(looks, LOOKS_MAX, "process %d has %s keys", i, text);
        usleep(20000);
    }
    cr_expect_str_eq(ask(links[0], "exists key-1 key-2 key-3 key-4 key-5 none"), ":5");
    cr_expect_str_eq(ask(links[1], "del key-1 key-2 key-3 key-4 none"), ":4");
    cr_expect_str_eq(ask(links[2], "exists key-1 key-2 key-3 key-4 key-5"), ":1");
    cr_expect_str_eq(ask(links[2], "get key-1"), "$-1");
    for (int i = 0; i < PROCESSES; i++) {
        fclose(links[i]);
    }
}

Test(kv, replies_of_a_pipeline_come_in_order) {
    enum { COMMANDS = 5000 };
    FILE *link = dial(ports[0]);
    const pid_t writer = fork(); /* so that neither side can fill the socket and wait for ever */
    if (writer == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        char line[64];
        for (int i = 0; i < COMMANDS; i++) {
            snprintf(line, sizeof(line), "set k%d %d\r\nget k%d\r\nping %d\r\n", i % 100, i,
                     i % 100, i);
            send_bytes(link, line, strlen(line));
        }
        _exit(0);
    }
    for (int i = 0; i < COMMANDS; i++) {
        char expected[16];
        snprintf(expected, sizeof(expected), "%d", i);
        cr_assert(read_reply(link));
        cr_assert_str_eq(text, "+OK");
        cr_assert(read_reply(link));
        cr_assert_str_eq(text, expected);
        cr_assert(read_reply(link));
        cr_assert_str_eq(text, expected);
    }
    waitpid(writer, NULL, 0);
    fclose(link);
}

Test(kv, keys_and_values_are_any_bytes_up_to_the_limit) {
    static char value[VALUE_MAX];
    uint32_t random = 1;
    for (size_t i = 0; i < sizeof(value); i++) {
        random = random * 1664525 + 1013904223;
        value[i] = (char)(random >> 24);
    }
    FILE *writer = dial(ports[0]);
    FILE *reader = dial(ports[1]);
    for (char i = 0; i < 8; i++) {
        const char key[6] = {'\r', '\n', '\0', i, '$', ' '};
        const size_t size = i == 0 ? 0 : sizeof(value) >> (2 * (i - 1));
        send_set(writer, key, sizeof(key), value, size);
        cr_assert(read_reply(writer));
        cr_assert_str_eq(text, "+OK");
        send_bytes(reader, "*2\r\n$3\r\nget\r\n$6\r\n", 17);
        send_bytes(reader, key, sizeof(key));
        send_bytes(reader, "\r\n", 2);
        cr_assert(read_reply(reader));
        cr_assert_eq(text_size, size, "a value of %zu bytes has %zu: %.40s", size, text_size, text);
        cr_assert(memcmp(text, value, size) == 0, "a value of %zu bytes has changed", size);
    }
    fclose(writer);
    fclose(reader);
}

Test(kv, bad_input_has_an_error_and_ends_only_its_connection) {
    static const char *const inputs[][2] = {
        {"*x\r\n", "-ERR Protocol error"},
        {"*99999999\r\n", "-ERR Protocol error: the command exceeds the limit of 262144 arguments"},
        {"*1\r\n:3\r\n", "-ERR Protocol error"},
        {"*2\r\n$3\r\nget\r\n$-5\r\n", "-ERR Protocol error"},
        {"*2\r\n$3\r\nget\r\n$16777217\r\n",
         "-ERR Protocol error: a key or value exceeds the limit of 16 MiB"}};
    for (size_t i = 0; i < sizeof(inputs) / sizeof(inputs[0]); i++) {
        FILE *link = dial(ports[0]);
        send_bytes(link, inputs[i][0], strlen(inputs[i][0]));
        cr_assert(read_reply(link));
        cr_expect_str_eq(text, inputs[i][1]);
        cr_expect_not(read_reply(link), "the connection is still open after %s", inputs[i][0]);
        fclose(link);
    }
    uint32_t random = 7;
    for (int i = 0; i < 200; i++) {
        char noise[512];
        FILE *link = dial(ports[i % PROCESSES]);
        for (size_t j = 0; j < sizeof(noise); j++) {
            random = random * 1664525 + 1013904223;
            noise[j] = "*$:+-\r\n0123 getsetdel\xff"[(random >> 16) % 23];
        }
        send_bytes(link, noise, sizeof(noise));
        fclose(link);
    }
    FILE *link = dial(ports[0]);
    cr_expect_str_eq(ask(link, "nonsense"), "-ERR unknown command 'nonsense'");
    cr_expect_str_eq(ask(link, "get"), "-ERR wrong number of arguments for 'get' command");
    cr_expect_str_eq(ask(link, "set a b c"), "-ERR syntax error: unsupported option 'c'");
    cr_expect_str_eq(ask(link, "ping"), "+PONG");
    fclose(link);
}

static size_t info_of(FILE *link, const char *name) {
    const char *field = strstr(ask(link, "info"), name);
    cr_assert(field != NULL);
    return strtoul(field + strlen(name), NULL, 10);
}

static size_t buffer_bytes_of(FILE *link) {
    return info_of(link, "buffer_bytes:");
}

/* The server is paused while the client sends, so that a single epoll event covers both the
 * commands and the end of file. */
static FILE *send_and_half_close(const char *command, int count) {
    FILE *link = dial(ports[0]);
    kill(pids[0], SIGSTOP);
    for (int i = 0; i < count; i++) {
        send_bytes(link, command, strlen(command));
    }
    cr_expect_eq(shutdown(fileno(link), SHUT_WR), 0);
    kill(pids[0], SIGCONT);
    return link;
}

Test(kv, a_client_that_half_closes_gets_its_replies_and_is_disconnected) {
    static const struct {
        const char *command, *reply;
        int count;
    } cases[] = {{"ping\r\n", "+PONG", 1},
                 {"set a b\r\n", "+OK", 1},
                 {"get a\r\n", "b", 3000}, /* more than one read, and than may wait for owners */
                 {"*2\r\n$3\r\nget", NULL, 1}, /* an incomplete command has no reply */
                 {"", NULL, 0}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        FILE *link = send_and_half_close(cases[i].command, cases[i].count);
        for (int j = 0; j < cases[i].count && cases[i].reply != NULL; j++) {
            cr_assert_str_eq(reply_of(link), cases[i].reply);
        }
        cr_assert(!read_reply(link) && feof(link), "case %zu: the connection is still open", i);
        fclose(link);
    }
    FILE *observer = dial(ports[0]);
    cr_expect_eq(info_of(observer, "connected_clients:"), 1);
    fclose(observer);
}

Test(kv, a_client_that_does_not_read_is_not_read_from) {
    enum { COMMANDS = 3000, SIZE = 64 * 1024, BUFFERED_MAX = 48 * MIB };
    static char value[SIZE];
    static const char key[] = "key";
    size_t most = 0;
    FILE *link = dial(ports[0]);
    FILE *observer = dial(ports[0]);
    send_set(link, key, strlen(key), value, sizeof(value));
    cr_assert(read_reply(link));
    for (int i = 0; i < COMMANDS; i++) {
        char line[32];
        snprintf(line, sizeof(line), "get %s\r\n", key);
        send_bytes(link, line, strlen(line));
    }
    for (int looks = 0; looks < LOOKS_MAX && most < MIB; looks++) {
        most = buffer_bytes_of(observer);
        usleep(20000);
    }
    cr_assert_geq(most, MIB, "nothing has been buffered: this test sees nothing");
    for (int looks = 0; looks < 50; looks++) {
        const size_t now = buffer_bytes_of(observer);
        most = now > most ? now : most;
        usleep(20000);
    }
    cr_expect_lt(most, BUFFERED_MAX);
    for (int i = 0; i < COMMANDS; i++) {
        cr_assert(read_reply(link));
        cr_assert_eq(text_size, SIZE);
    }
    fclose(link);
    fclose(observer);
}

Test(kv, one_process_may_fail_and_one_alone_acknowledges_nothing) {
    FILE *link = dial(ports[0]);
    cr_assert_str_eq(ask(link, "set key before"), "+OK");
    kill(pids[2], SIGKILL);
    cr_expect_str_eq(ask(link, "set key after"), "+OK");
    cr_expect_str_eq(ask(link, "get key"), "after");
    kill(pids[1], SIGKILL);
    FILE *reader = dial(ports[0]);
    send_bytes(link, "set key later\r\n", 15); /* both at once: each takes 20 s to fail */
    send_bytes(reader, "get key\r\n", 9);
    static const char rejected[] = "-NOREPLICAS too few owners answered; nothing was changed";
    static const char in_doubt[] = "-INDOUBT too few owners answered; the change may have happened";
    const char *reply = reply_of(link);
    cr_expect(strcmp(reply, rejected) == 0 || strcmp(reply, in_doubt) == 0, "%s", reply);
    cr_expect_str_eq(reply_of(reader), rejected);
    cr_expect_str_eq(ask(link, "ping"), "+PONG");
    fclose(reader);
    fclose(link);
}

/* A seed that takes datagrams and says nothing. */
static int open_silent_seed(char *seed_out, size_t room) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    cr_assert_eq(bind(fd, (const struct sockaddr *)&address, size), 0);
    cr_assert_eq(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    snprintf(seed_out, room, "127.0.0.1:%u", ntohs(address.sin_port));
    return fd;
}

static char directory[] = "/tmp/henge-kv.XXXXXX";

/* Returns its output, once it has stopped waiting for the seed. */
static FILE *start_unjoined(const char *seed, const char *members, pid_t *pid_out) {
    char line[64] = "";
    int ends[2];
    cr_assert_eq(pipe(ends), 0);
    cr_assert(mkdtemp(directory) != NULL);
    *pid_out = fork();
    if (*pid_out == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        dup2(ends[1], STDOUT_FILENO);
        setenv("HENGE_NAME", "alone", 1);
        setenv("HENGE_DATA_DIR", directory, 1);
        setenv("KV_TIMEOUT_MS", "500", 1);
        setenv("HENGE_JOIN", seed, 1);
        setenv("HENGE_INSECURE", "yes", 1);
        execl(KV_PROGRAM, KV_PROGRAM, "0", members, (char *)NULL);
        _exit(127);
    }
    close(ends[1]);
    FILE *output = fdopen(ends[0], "r");
    cr_expect(fgets(line, sizeof(line), output) != NULL, "it has given up");
    return output;
}

static void terminate(pid_t pid) {
    int status = -1;
    kill(pid, SIGTERM);
    cr_assert_eq(waitpid(pid, &status, 0), pid);
    remove_tree(directory);
    cr_expect_eq(status, 0);
}

/* It owns no keys that others would have to take over. */
Test(kv, a_process_that_cannot_join_yet_keeps_trying_until_it_is_ended) {
    char seed[32];
    pid_t pid;
    const int silent = open_silent_seed(seed, sizeof(seed));
    FILE *output = start_unjoined(seed, "3", &pid);
    terminate(pid);
    fclose(output);
    close(silent);
}

/* Even with one copy, the keys may be on the members that it has yet to find. */
Test(kv, a_process_serves_no_clients_while_its_seed_is_silent) {
    char seed[32];
    char line[64] = "";
    pid_t pid;
    const int silent = open_silent_seed(seed, sizeof(seed));
    FILE *output = start_unjoined(seed, "1", &pid);
    sleep(1);
    terminate(pid);
    cr_expect_null(fgets(line, sizeof(line), output), "it has announced its port: %s", line);
    fclose(output);
    close(silent);
}

/* An hour passes in a few seconds. */
Test(kv, deleted_keys_are_forgotten, .init = begin_hurried) {
    FILE *links[PROCESSES];
    for (int i = 0; i < PROCESSES; i++) {
        links[i] = dial(ports[i]);
    }
    cr_assert_str_eq(ask(links[0], "set kept value"), "+OK");
    const size_t least = info_of(links[0], "store_bytes:");
    for (int i = 0; i < 100; i++) {
        cr_assert_str_eq(ask(links[0], "set key-%d value", i), "+OK");
        cr_assert_str_eq(ask(links[1], "del key-%d", i), ":1");
    }
    for (int i = 0, looks = 0; i < PROCESSES; looks++) {
        i += info_of(links[i], "store_bytes:") == least;
        cr_assert_lt(looks, LOOKS_MAX, "process %d has kept something: %s", i, text);
        usleep(20000);
    }
    cr_expect_str_eq(ask(links[2], "get kept"), "value");
    for (int i = 0; i < PROCESSES; i++) {
        fclose(links[i]);
    }
}
