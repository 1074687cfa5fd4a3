/* Seeds that are found in DNS, in a file, or by a program. */
#include "core/discovery/seed_source.h"
#include "core/config/config.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <netinet/in.h>
#include <pthread.h>
#include <resolv.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ROOM = 8 };

static struct seed_query query; /* of the last call */

static size_t resolve(const char *seed, struct henge_address *found, size_t capacity) {
    query = (struct seed_query){.attempt = 0};
    return resolve_seed(seed, found, capacity, &query);
}

static void expect_problem(const char *wanted) {
    cr_expect_not_null(strstr(query.problem, wanted), "\"%s\" lacks \"%s\"", query.problem, wanted);
}

static void address_is(const struct henge_address *address, const char *wanted) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    cr_assert_str_eq(henge_address_format(address, text), wanted);
}

Test(seed_source, forms) {
    cr_assert(config_is_seed_source("srv:_henge._udp.example.org"));
    cr_assert(config_is_seed_source("file:/etc/henge/seeds"));
    cr_assert(config_is_seed_source("exec:/usr/local/bin/seeds"));
    cr_assert_not(config_is_seed("srv:"));
    cr_assert_not(config_is_seed("srv:two words"));
    cr_assert_not(config_is_seed("file:seeds"), "relative to what?");
    cr_assert_not(config_is_seed_source("file:7946"), "a host of that name");
    cr_assert(config_is_seed("file:7946"));
}

static void file_write(const char *path, const char *text, mode_t mode) {
    FILE *out = fopen(path, "w");
    cr_assert_not_null(out);
    fputs(text, out);
    cr_assert_eq(fclose(out), 0);
    cr_assert_eq(chmod(path, mode), 0);
}

Test(seed_source, a_file_is_read_each_time) {
    char path[] = "/tmp/henge-seeds.XXXXXX";
    char source[64];
    struct henge_address found[ROOM];
    close(mkstemp(path));
    snprintf(source, sizeof(source), "file:%s", path);
    cr_assert_eq(resolve(source, found, ROOM), 0, "it is empty");
    file_write(path, "# members\r\n10.0.0.1:7946, 10.0.0.2:7946 # two\r\n\nnon/sense [::1]:7946",
               0600);
    cr_assert_eq(resolve(source, found, ROOM), 3);
    address_is(&found[0], "10.0.0.1:7946");
    address_is(&found[1], "10.0.0.2:7946");
    address_is(&found[2], "[::1]:7946");
    cr_assert_eq(resolve(source, found, 2), 2, "no more than there is room for");
    unlink(path);
    cr_assert_eq(resolve(source, found, ROOM), 0, "it is gone");
    expect_problem("cannot open the file: No such file or directory");
    cr_assert_eq(resolve("file:/tmp", found, ROOM), 0);
    expect_problem("cannot read the file: Is a directory");
}

Test(seed_source, a_host_is_an_address_or_a_name_with_an_optional_port) {
    struct henge_address found[ROOM];
    cr_assert_eq(resolve("127.0.0.1:80", found, ROOM), 1);
    address_is(&found[0], "127.0.0.1:80");
    cr_assert_geq(resolve("localhost", found, ROOM), 1);
    cr_assert_eq(found[0].port, 7946);
    cr_assert_eq(resolve(":1", found, ROOM), 0);
}

static size_t resolve_file_with(const char *text, struct henge_address found[ROOM]) {
    char source[] = "file:/tmp/henge-seeds.XXXXXX";
    char *path = source + strlen("file:");
    close(mkstemp(path));
    file_write(path, text, 0600);
    const size_t count = resolve(source, found, ROOM);
    unlink(path);
    return count;
}

Test(seed_source, a_file_is_read_as_editors_save_it) {
    const char *files[] = {
        "\xef\xbb\xbf::1\r\n10.0.0.2\r\n", "\t[::1]:7946  # one\n\n; 10.0.0.9:7946\n10.0.0.2",
        "\"::1\", '10.0.0.2',\n",          "[\"[::1]:7946\", \"10.0.0.2\"]\n",
        "---\n- ::1\n- 10.0.0.2\n",        "::1 # caf\xe9\n\xef\xbb\xbf[::1]"};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct henge_address found[ROOM];
        cr_assert_eq(resolve_file_with(files[i], found), 2, "%zu: %s", i, query.problem);
        cr_expect_str_eq(query.problem, "", "%zu: %s", i, query.problem);
        address_is(&found[0], "[::1]:7946");
        cr_expect_eq(found[1].port, 7946);
    }
}

Test(seed_source, a_bad_line_is_named_and_the_others_are_used) {
    const char *cases[][2] = {
        {"10.0.0.1\r\n\r\n10.0.0.2:99999\r\n", "line 3: \"10.0.0.2:99999\": the port must be"},
        {"10.0.0.1\n127.1:7946\n", "line 2: \"127.1:7946\": not a valid IPv4 address"},
        {"10.0.0.1 ; old one\n", "line 1: \"old\": start a comment with '#'"},
        {"10.0.0.1\n10.0.0.2\xe2\x80\x8b\n", "line 2: \"10.0.0.2\\xe2\\x80\\x8b\""},
        {"10.0.0.1\n10.0.0\n10.0.1\n", "nor a host name (first of 2 problems)"},
        {"exec:/bin/true\n10.0.0.1\n", "line 1: \"exec:/bin/true\": srv:, file: and exec:"}};
    struct henge_address found[ROOM];
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_eq(resolve_file_with(cases[i][0], found), 1, "%zu", i);
        expect_problem(cases[i][1]);
    }
    cr_expect_eq(resolve_file_with("\xff\xfe[", found), 0);
    expect_problem("is UTF-16");
    cr_expect_eq(resolve_file_with("10.0.0.1\r10.0.0.2\r", found), 0);
    expect_problem("end in CR alone");
    cr_expect_eq(resolve_file_with("# none\n", found), 0);
    expect_problem("is empty");
}

/* Of more than 64 KiB only the beginning is read, which may end within a port. */
Test(seed_source, a_seed_that_is_cut_is_not_taken) {
    enum { READ_BYTES = 64 * 1024 - 1 };
    char path[] = "/tmp/henge-seeds.XXXXXX";
    char source[64];
    struct henge_address found[ROOM];
    close(mkstemp(path));
    snprintf(source, sizeof(source), "file:%s", path);
    FILE *out = fopen(path, "w");
    cr_assert_not_null(out);
    const int blanks = READ_BYTES - (int)strlen("10.0.0.1:7946 10.0.0.2:79");
    fprintf(out, "%*s10.0.0.1:7946 10.0.0.2:7946\n", blanks, "");
    cr_assert_eq(fclose(out), 0);
    cr_assert_eq(resolve(source, found, ROOM), 1);
    address_is(&found[0], "10.0.0.1:7946");
    unlink(path);
}

Test(seed_source, a_program_prints_them) {
    char path[] = "/tmp/henge-seeds.XXXXXX";
    char source[64];
    struct henge_address found[ROOM];
    close(mkstemp(path));
    snprintf(source, sizeof(source), "exec:%s", path);
    file_write(path, "#!/bin/sh\necho 10.0.0.1:7946\necho 10.0.0.2:7947\n", 0700);
    cr_assert_eq(resolve(source, found, ROOM), 2);
    address_is(&found[1], "10.0.0.2:7947");
    file_write(path, "#!/bin/sh\nexit 1\n", 0700);
    cr_assert_eq(resolve(source, found, ROOM), 0);
    expect_problem("the program exited with status 1");
    unlink(path);
    cr_assert_eq(resolve(source, found, ROOM), 0, "there is no such program");
    expect_problem("cannot run the program: No such file or directory");
}

/* Runs a script as a source of seeds, and returns how many it has named. */
static size_t script_run(const char *script) {
    char path[] = "/tmp/henge-seeds.XXXXXX";
    char source[64];
    struct henge_address found[ROOM];
    close(mkstemp(path));
    snprintf(source, sizeof(source), "exec:%s", path);
    file_write(path, script, 0700);
    const size_t count = resolve(source, found, ROOM);
    unlink(path);
    return count;
}

/* As in an embedding program that forks while the program runs: somebody keeps the pipe open. */
Test(seed_source, a_program_may_leave_others_behind) {
    cr_assert_eq(script_run("#!/bin/sh\necho 10.0.0.1:7946\nsleep 15 &\n"), 1);
}

Test(seed_source, a_program_that_prints_too_much_is_ended, .timeout = 60) {
    (void)signal(SIGPIPE, SIG_IGN);
    cr_assert_eq(script_run("#!/bin/sh\nwhile :; do echo 10.0.0.1:7946; done 2>/dev/null\n"), ROOM);
}

Test(seed_source, a_program_gets_no_descriptor_and_may_be_waited_for) {
    enum { OPEN_FD = 9 };
    (void)signal(SIGCHLD, SIG_IGN); /* the kernel waits for all children */
    cr_assert_eq(dup2(STDERR_FILENO, OPEN_FD), OPEN_FD);
    cr_assert_eq(script_run("#!/bin/sh\n[ -e /dev/fd/9 ] || echo 10.0.0.1:7946\n"), 1);
    close(OPEN_FD);
}

/* ---- a name server with one answer ---- */

struct server {
    int fd;
    const uint8_t *records; /* behind the question */
    size_t bytes;
};

static void *server_main(void *context) {
    const struct server *server = context;
    uint8_t packet[1024];
    struct sockaddr_in from;
    socklen_t from_bytes = sizeof(from);
    const ssize_t got = recvfrom(server->fd, packet, sizeof(packet) - server->bytes, 0,
                                 (struct sockaddr *)&from, &from_bytes);
    if (got > HFIXEDSZ) {
        size_t question = HFIXEDSZ;
        while (packet[question] != 0) { /* labels */
            question += (size_t)packet[question] + 1;
        }
        question += 1 + QFIXEDSZ;
        packet[2] |= 0x80; /* an answer */
        packet[7] = 1;     /* with one record */
        packet[11] = 0;    /* and nothing further */
        memcpy(packet + question, server->records, server->bytes);
        (void)sendto(server->fd, packet, question + server->bytes, 0,
                     (const struct sockaddr *)&from, from_bytes);
    }
    return NULL;
}

/* Asks the library for srv:_henge._udp.test while a server gives this answer. */
static size_t ask(const uint8_t *records, size_t bytes, struct henge_address found[ROOM]) {
    struct server server = {socket(AF_INET, SOCK_DGRAM, 0), records, bytes};
    struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t own_bytes = sizeof(own);
    pthread_t thread;
    cr_assert_eq(bind(server.fd, (const struct sockaddr *)&own, sizeof(own)), 0);
    cr_assert_eq(getsockname(server.fd, (struct sockaddr *)&own, &own_bytes), 0);
    cr_assert_eq(res_init(), 0);
    _res.nscount = 1;
    _res.nsaddr_list[0] = own;
    _res.options = RES_INIT | RES_RECURSE;
    cr_assert_eq(pthread_create(&thread, NULL, server_main, &server), 0);
    const size_t count = resolve("srv:_henge._udp.test", found, ROOM);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    close(server.fd);
    return count;
}

/* The name (a pointer to the question), SRV, IN, lifetime 60; priority, weight, port 7946. */
#define SRV_HEAD(data_bytes)                                                                       \
    0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 60, 0, (data_bytes), 0, 1, 0, 1, 0x1f, 0x0a

Test(seed_source, srv_records, .timeout = 60) {
    struct henge_address found[ROOM];
    static const uint8_t localhost[] = {SRV_HEAD(17), 9,   'l', 'o', 'c', 'a',
                                        'l',          'h', 'o', 's', 't', 0};
    cr_assert_geq(ask(localhost, sizeof(localhost), found), 1);
    cr_assert_eq(found[0].port, 7946);
}

Test(seed_source, broken_answers_name_nobody, .timeout = 60) {
    struct henge_address found[ROOM];
    static const uint8_t too_long[] = {SRV_HEAD(200), 9, 'l', 'o', 'c', 'a', 'l'};
    static const uint8_t no_host[] = {SRV_HEAD(6)};
    static const uint8_t in_circles[] = {SRV_HEAD(8), 0xc0, 50};
    static const uint8_t cut[] = {0xc0, 12, 0, 33};
    cr_assert_eq(ask(too_long, sizeof(too_long), found), 0);
    cr_assert_eq(ask(no_host, sizeof(no_host), found), 0);
    cr_assert_eq(ask(in_circles, sizeof(in_circles), found), 0);
    cr_assert_eq(ask(cut, sizeof(cut), found), 0);
}

Test(seed_source, one_address_family_does_not_displace_the_other) {
    char seed[] = "file:/tmp/henge-seeds-XXXXXX";
    struct henge_address found[ROOM];
    FILE *file = fdopen(mkstemp(seed + strlen("file:")), "w");
    for (unsigned i = 0; i < 4 * ROOM; i++) {
        fprintf(file, i < 2 * ROOM ? "[fd00::%u]:1\n" : "127.0.0.%u:1\n", i + 1);
    }
    cr_assert_eq(fclose(file), 0);
    cr_assert_eq(resolve(seed, found, ROOM), ROOM);
    for (uint8_t family = 4; family <= 6; family += 2) {
        query.family = family;
        cr_assert_eq(resolve_seed(seed, found, ROOM, &query), ROOM / 2);
        cr_assert(found[0].family == family && query.problems == 0);
    }
    cr_assert_eq(resolve_seed("127.0.0.1:1", found, ROOM, &query), 1);
    expect_problem("only IPv4 addresses");
    unlink(seed + strlen("file:"));
}
