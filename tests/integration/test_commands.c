/* tests/integration/test_commands.c - what scripts rely on: exit codes, error messages, --help, the
 * order of settings, and the JSON of henge and henged. tests/unit/tools has the unit tests of the
 * parts. */
#include "bench/common/daemons.h"
#include <criterion/criterion.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static char directory[128];
static char output[1 << 16];

static void begin(void) {
    daemons_begin(directory);
    setenv("D", directory, 1);
}

TestSuite(commands, .init = begin, .timeout = 300);

/* Runs a shell command. $HENGE_BIN has the programs, $D is the scratch directory. */
__attribute__((format(printf, 1, 2))) static int run(const char *format, ...) {
    char line[2048];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    return daemon_run(line, output, sizeof(output));
}

struct complaint {
    const char *line; /* the arguments, beginning with henge or henged */
    int code;
    const char *said; /* the output must contain it */
};

static void expect_all(const struct complaint *complaints, size_t count) {
    for (size_t index = 0; index < count; index++) {
        const struct complaint *it = &complaints[index];
        /* If a daemon wrongly accepts the arguments, the time limit ends it with 124, and the test
         * fails. */
        int code = run("timeout 100 $HENGE_BIN/%s 2>&1", it->line);
        cr_assert_eq(code, it->code, "%s: exit code %d, not %d: %s", it->line, code, it->code,
                     output);
        cr_assert(strstr(output, it->said), "%s does not say \"%s\": %s", it->line, it->said,
                  output);
    }
}

Test(commands, a_preview_refuses_lists) {
    static const struct complaint complaints[] = {
        {"henge ring plan --add n7:a,n8", 2, "repeat the option for each member"},
        {"henge ring plan --zone s1=a,s2=b", 2, "repeat the option for each member"},
    };
    expect_all(complaints, sizeof(complaints) / sizeof(complaints[0]));
    daemons_end(directory);
}

#if BUILT_WITH_REPLICATION
Test(commands, run_the_benchmarks_of_a_managed_topology) {
    static const struct complaint complaints[] = {
        {"henge bench topology --nodes 4 --epochs 1 --json", 0, "\"epoch to 99%\""},
        {"henge bench failover --case 2 --rounds 1 --json", 0, "crash: first write"},
    };
    expect_all(complaints, sizeof(complaints) / sizeof(complaints[0]));
    daemons_end(directory);
}
#endif

Test(commands, of_henge_report_what_is_wrong) {
    static const struct complaint complaints[] = {
        {"henge", 2, "missing command; see 'henge --help'"},
        {"henge bogus", 2, "bogus"},
        {"henge --bogus members", 2, "--bogus"},
        {"henge members extra", 2, "extra"},
        {"henge lookup", 2, "missing key: henge lookup KEY"},
        {"henge lookup k -n 99", 2, "99"},
        {"henge lookup \"$(printf '\\377')\"", 2, "UTF-8"},
        {"henge set-weight 101", 2, "101"},
        {"henge set-serving maybe", 2, "must be yes or no"},
        {"henge set-health ill", 2, "must be healthy, slow or failing"},
        {"henge set-weight", 2, "missing weight: henge set-weight N"},
        {"henge set-meta pair", 2, "pair"},
        {"henge evict", 2, "missing member: henge evict NAME"},
        {"henge evict a --dead", 2, "either names or --dead"},
        {"henge join 10.0.0", 2, "10.0.0"},
        {"henge leave --timeout 1m1s", 2, "1 to 60 whole seconds"},
        {"henge leave --timeout 0", 2, "--timeout"},
        {"henge bench", 2, "missing command; see 'henge bench --help'"},
        {"henge bench bogus", 2, "bogus"},
        {"henge bench --help", 0, "henge bench NAME"},
        {"henge bench lookup --rounds 0", 2, "--rounds: '0'"},
        {"henge bench route --members 10 --down 3 --rounds 1 --json", 0, "locate_many, cold"},
        {"henge bench swap --rounds 1 --json", 0, "\"bench\""},
        {"henge bench ring_change --rounds 1 --json", 0, "\"bench\""},
        {"henge bench cluster --nodes 1", 2, "'1'"},
        {"henge bench cluster --phases bogus", 2, "bogus"},
        {"henge bench cluster --nodes 3 --idle 1 --phases idle --json", 0, "\"bench\""},
        {"henge bench cluster --processes --runtimes 2", 2, "--runtimes is not allowed"},
        {"henge bench cluster --processes --no-readers", 2, "--no-readers is not allowed"},
        {"henge bench cluster --processes --nodes 1001", 2, "1000"},
        {"henge bench cluster --processes --nodes 3 --idle 1 --phases idle,update,crash"
         " --updates 1 --crashes 1 --set preset=local --json",
         0, "crash: all have it DEAD"},
        {"henge cluster", 2, "missing command; see 'henge cluster --help'"},
        {"henge cluster bogus", 2, "bogus"},
        {"henge cluster up -n 0 --dir $D/c", 2, "\"0\""},
        {"henge cluster kill --dir $D/c", 2, "missing daemon name"},
        {"henge -s $D/none.sock members", 1, "/none.sock"},
        {"henge -s $D/none.sock events --follow", 1, "/none.sock"},
        {"henge cluster status --dir $D/c", 1, "/c"},
        {"henge cluster kill n1 --dir $D/c", 1, "/c"},
        {"henge cluster down --dir $D/c", 0, "no cluster"},
        {"henge cluster down --dir $D/c --json", 0, "\"cluster\": false"},
        {"henge cluster status --watch --json --dir $D/c", 2, "--watch"},
        {"henge keygen --json", 2, "does not support --json"},
        {"henge --json bench lookup", 2, "henge bench lookup --json"},
        {"henge sim --bogus", 2, "henge sim --help"},
        {"henge --version", 0, "henge "},
        {"henge version", 0, "henge "},
        {"henge membres", 2, "did you mean 'members'?"},
        {"henge stat-meta a=b", 2, "did you mean 'set-meta'?"},
        {"henge nodes", 2, "did you mean 'members'?"},
        {"henge frobnicate", 2, "see 'henge --help'"},
        {"henge cluster statsu", 2, "did you mean 'status'?"},
        {"henge bench lokup", 2, "did you mean 'lookup'?"},
        {"henge -h", 0, "Usage: henge"},
        {"henge help", 0, "Usage: henge"},
        {"henge members -h", 0, "Usage: henge members"},
        {"henge help members", 0, "Usage: henge members"},
        {"henge help cluster up", 0, "Usage: henge cluster up"},
        {"henge help membres", 2, "did you mean 'members'?"},
        {"henge bench lookup -h", 0, "usage: henge bench lookup"},
    };
    expect_all(complaints, sizeof(complaints) / sizeof(complaints[0]));
    daemons_end(directory);
}

Test(commands, bench_route_reports_a_library_that_it_cannot_use) {
    static const struct complaint complaints[] = {
        {"henge bench route --library", 2, "takes a path"},
        {"henge bench route --members 3 --library $D/missing.so", 1, "takes a libhenge.so"},
    };
    expect_all(complaints, sizeof(complaints) / sizeof(complaints[0]));
    daemons_end(directory);
}

/* argp wraps a long summary to column 0, which breaks the table. */
Test(commands, the_command_list_is_not_wrapped) {
    const int code = run("$HENGE_BIN/henge --help | sed -n '/commands:$/,/^$/p'"
                         " | grep -vE '^(  [a-z].*)?$'");
    cr_assert_eq(code, 0);
    cr_assert_str_eq(output, "Inspection commands:\nMembership commands:\n"
                             "Configuration commands:\nTesting commands:\n");
    daemons_end(directory);
}

#define PLAIN "henged --insecure --name n --bind 127.0.0.1:0 --control $D/n.sock "

Test(commands, fail_if_their_output_cannot_be_written) {
    int code = run("$HENGE_BIN/henge cluster down --dir $D/c 2>&1 >/dev/full");
    cr_assert_eq(code, 1, "%d: %s", code, output);
    cr_assert(strstr(output, "cannot write"), "%s", output);
    daemons_end(directory);
}

Test(commands, of_henged_report_what_is_wrong) {
    static const struct complaint complaints[] = {
        {"henged --bogus", 2, "--bogus"},
        {PLAIN "extra", 2, "extra"},
        {PLAIN "--weight 500", 2, "--weight"},
        {PLAIN "--name 'a b'", 2, "--name"},
        {PLAIN "--bind 1.2.3", 2, "--bind"},
        {PLAIN "--transport carrier", 2, "carrier"},
        {PLAIN "--threads 4", 2, "--threads"},
        {PLAIN "--affinity 0,x", 2, "--affinity"},
        {PLAIN "--join no/where", 2, "--join"},
        {PLAIN "--meta pair", 2, "--meta"},
        {PLAIN "--preset moon", 2, "moon"},
        {PLAIN "--log-level loud", 2, "loud"},
        {PLAIN "--ready-fd 77", 2, "not an open descriptor"},
        {PLAIN "--probe-period-ms 5", 2, "probe-period-ms"},
        {PLAIN "--weight 500 --threads 9", 2, "--threads"}, /* all mistakes, not only the first */
        {PLAIN "--config $D/none.conf", 2, "none.conf"},
        {"henged --name n --control $D/n.sock --key-file $D/none.key", 2, "none.key"},
        {"henged --name n --control $D/n.sock --key-file $D/short.key", 2, "short.key"},
        {"henged --name n --control $D/n.sock", 2, "key"}, /* neither a key nor --insecure */
        {PLAIN "--config $D/bad.conf", 2, "bad.conf: line 3: colour"},
        {PLAIN "--control $D/key", 1, "/key"}, /* a file that is not a socket is not replaced */
    };
    cr_assert_eq(run("echo 'key = 1234' > $D/short.key"), 0);
    cr_assert_eq(run("printf '# c\\nzone = a\\ncolour = red\\n' > $D/bad.conf"), 0);
    expect_all(complaints, sizeof(complaints) / sizeof(complaints[0]));
    cr_assert_eq(run("HENGE_WEIGHT=500 timeout 100 $HENGE_BIN/" PLAIN "2>&1"), 2);
    cr_assert(strstr(output, "HENGE_WEIGHT"), "%s", output);
    cr_assert_eq(run("head -n 1 $D/key"), 0);
    cr_assert(strstr(output, "henge key file"), "the key file still is one: %s", output);
    daemons_end(directory);
}

#define UNTIL_IT_ANSWERS                                                                           \
    "for i in $(seq 600); do $HENGE_BIN/henge -s $D/n.sock info >$D/info 2>&1 && break;"           \
    " sleep 0.1; done; "

Test(commands, henged_runs_with_96_file_descriptors) {
    const int code =
        run("ulimit -n 96; $HENGE_BIN/" PLAIN "2>&1 & P=$!; " UNTIL_IT_ANSWERS "kill $P; wait $P");
    cr_assert_eq(code, 0, "%d: %s", code, output);
}

Test(commands, report_too_few_file_descriptors) {
    int code = run("ulimit -n 12; timeout 100 $HENGE_BIN/" PLAIN "2>&1");
    cr_assert_eq(code, 1, "%d: %s", code, output);
    cr_assert(strstr(output, "RLIMIT_NOFILE") && strstr(output, "12"), "%s", output);
    code =
        run("ulimit -Sn 12; $HENGE_BIN/" PLAIN "2>&1 & P=$!; " UNTIL_IT_ANSWERS "kill $P; wait $P");
    cr_assert_eq(code, 0, "the soft limit is henged's to raise: %s", output);
    daemons_end(directory);
}

/* Like `nohup henged &` when the terminal is closed. */
Test(commands, continue_after_a_signal_that_the_parent_ignores) {
    int code = run("trap '' HUP; $HENGE_BIN/" PLAIN "2>$D/log & P=$!; " UNTIL_IT_ANSWERS
                   "kill -HUP $P; sleep 0.5; $HENGE_BIN/henge -s $D/n.sock info; E=$?;"
                   " kill $P; wait $P || E=9; exit $E");
    cr_assert_eq(code, 0, "%d: %s", code, output);
    daemons_end(directory);
}

/* Like `henged 2>&1 | head -1`. Only the further output is lost. */
Test(commands, continue_when_the_reader_of_the_log_is_gone) {
    int code = run("{ $HENGE_BIN/" PLAIN "2>&1 & echo $! >$D/pid; wait $!; echo $? >$D/code; } |"
                   " head -n 1 & " UNTIL_IT_ANSWERS
                   "sleep 0.5; kill $(cat $D/pid); wait; exit $(cat $D/code)");
    cr_assert_eq(code, 0, "%d: %s", code, output);
    daemons_end(directory);
}

/* For example a terminal that was stopped with Ctrl-S. */
Test(commands, continue_when_the_reader_of_the_log_is_stopped) {
    int code = run("mkfifo $D/pipe; sleep 600 <$D/pipe & S=$!;"
                   " { head -c 65536 /dev/zero; exec $HENGE_BIN/" PLAIN
                   "; } >$D/pipe 2>&1 & P=$!; " UNTIL_IT_ANSWERS
                   "$HENGE_BIN/henge -s $D/n.sock info; E=$?;"
                   " kill $P; wait $P || E=9; kill $S; exit $E");
    cr_assert_eq(code, 0, "%d: %s", code, output);
    daemons_end(directory);
}

Test(commands, report_an_address_in_use) {
    struct daemon daemon;
    char line[256];
    cr_assert(daemon_start(&daemon, directory, "first", NULL));
    snprintf(line, sizeof(line),
             "henged --insecure --name n --control $D/n.sock --bind %s --log-format json",
             daemon.address);
    const struct complaint complaints[] = {
        {line, 1, daemon.address},
        {"henged --insecure --name n --control $D/first.sock", 1, "/first.sock"},
    };
    expect_all(complaints, 2);
    cr_assert_str_eq(daemon_info_text(&daemon, "name"), "first");
    daemon_stop(&daemon, SIGKILL);
    daemons_end(directory);
}

Test(commands, all_have_help) {
    static const char *const verbs[] = {
        "members",      "info",          "lookup",       "ring",           "events",
        "join",         "leave",         "set-meta",     "set-weight",     "keygen",
        "cluster",      "cluster up",    "cluster down", "cluster status", "cluster kill",
        "cluster stop", "cluster start", "drain",        "activate",       "evict",
        "broadcast",    "status",        "check",        "wait",           "explain",
        "completion",   "top",           "set-health",   "set-serving",    "report-check",
    };
    static char all[1 << 16];
    char usage[64];
    cr_assert_eq(run("$HENGE_BIN/henge --help; $HENGE_BIN/henge cluster --help"), 0);
    memcpy(all, output, sizeof(all));
    for (size_t index = 0; index < sizeof(verbs) / sizeof(verbs[0]); index++) {
        const char *last = strrchr(verbs[index], ' ');
        cr_assert(strstr(all, last ? last + 1 : verbs[index]), "%s is not listed", verbs[index]);
        cr_assert_eq(run("$HENGE_BIN/henge %s --help", verbs[index]), 0);
        snprintf(usage, sizeof(usage), "Usage: henge %s", verbs[index]);
        cr_assert_eq(strncmp(output, usage, strlen(usage)), 0, "%s", output);
    }
    cr_assert_eq(run("$HENGE_BIN/henged --help"), 0);
    cr_assert(strstr(output, "--key-file"));
    daemons_end(directory);
}

static void environment_set(void) {
    setenv("HENGE_ZONE", "environment", 1);
    setenv("HENGE_ROLE", "environment", 1);
}

Test(commands, read_settings_from_file_then_environment_then_flags) {
    struct daemon daemon;
    char path[160];
    snprintf(path, sizeof(path), "%s/henged.conf", directory);
    const char *flags[] = {"--config", path, "--role", "flag", NULL};
    cr_assert_eq(
        run("printf 'region = file\\nzone = file\\nrole = file\\nmeta = a=b\\n' > %s", path), 0);
    daemon_spawn(&daemon, directory, "n", flags, environment_set);
    cr_assert(daemon_wait_up(&daemon));
    cr_assert_str_eq(daemon_info_text(&daemon, "region"), "file");
    cr_assert_str_eq(daemon_info_text(&daemon, "zone"), "environment");
    cr_assert_str_eq(daemon_info_text(&daemon, "role"), "flag");
    json_t *info = daemon_ask(&daemon, "info");
    json_t *metadata = json_object_get(info, "metadata");
    cr_assert_str_eq(json_string_value(json_object_get(metadata, "a")), "b");
    json_decref(info);
    daemon_stop(&daemon, SIGKILL);
    daemons_end(directory);
}

/* Checks that an object has exactly these keys, given as "a b c". */
static void expect_keys(json_t *object, const char *keys) {
    char wanted[512];
    char *rest = wanted;
    size_t count = 0;
    snprintf(wanted, sizeof(wanted), "%s", keys);
    for (char *key; (key = strsep(&rest, " ")) != NULL; count++) {
        cr_assert(json_object_get(object, key), "%s is missing", key);
    }
    cr_assert_eq(json_object_size(object), count, "other keys than %s", keys);
}

static void expect_hexadecimal(json_t *object, const char *key) {
    const char *text = json_string_value(json_object_get(object, key));
    cr_assert(text && strlen(text) == 16 && strspn(text, "0123456789abcdef") == 16, "%s: %s", key,
              text ? text : "no text");
}

/* Members that are suspected for a moment, or were dead, would be shown as such. */
static const char *const patient[] = {DAEMON_PATIENT, NULL};

Test(commands, print_the_documented_json) {
    static const char *const numbers[] = {
        "view", "ring_version", "members_alive", "members_suspect", "members_dead", "health"};
    struct daemon daemons[2];
    cr_assert(daemons_cluster(daemons, 2, directory, patient));
    json_t *answer = daemon_ask(&daemons[0], "members");
    json_t *first = json_array_get(json_object_get(answer, "members"), 0);
    expect_keys(answer, "members view self features ring_pending former");
    expect_keys(first, "name address status ring_state zone region role weight vnodes choices "
                       "generation version rtt_us last_seen_ms metadata health_state is_reduced "
                       "is_found_slow is_serving henge_version features problems attention");
    cr_assert_str_eq(json_string_value(json_object_get(answer, "self")), "n1");
    cr_assert_str_eq(json_string_value(json_object_get(first, "status")), "ALIVE");
    json_decref(answer);

    answer = daemon_ask(&daemons[0], "lookup user:17 -n 2");
    json_t *owners = json_object_get(answer, "owners");
    expect_keys(answer, "key hash ring_version ring_fingerprint ring_pending owners pending");
    expect_hexadecimal(answer, "hash");
    expect_hexadecimal(answer, "ring_fingerprint");
    cr_assert_eq(json_array_size(owners), 2);
    expect_keys(json_array_get(owners, 0), "name address zone up leaving");
    cr_assert(json_is_true(json_object_get(json_array_get(owners, 0), "up")));
    json_decref(answer);

    answer = daemon_ask(&daemons[0], "info");
    for (size_t index = 0; index < sizeof(numbers) / sizeof(numbers[0]); index++) {
        cr_assert(json_is_integer(json_object_get(answer, numbers[index])), "%s", numbers[index]);
    }
    expect_hexadecimal(answer, "ring_fingerprint");
    cr_assert(json_is_number(json_object_get(answer, "agreement")));
    cr_assert_str_eq(json_string_value(json_object_get(answer, "address")), daemons[0].address);
    cr_assert(json_is_string(json_object_get(answer, "transport")));
    json_decref(answer);
    for (int index = 0; index < 2; index++) {
        daemon_stop(&daemons[index], SIGKILL);
    }
    daemons_end(directory);
}

Test(commands, print_ring_shares_and_ranges_that_cover_the_circle) {
    struct daemon daemons[2];
    double sum = 0;
    size_t index;
    json_t *member;
    cr_assert(daemons_cluster(daemons, 2, directory, patient));
    json_t *ring = daemon_ask(&daemons[0], "ring --ranges");
    json_array_foreach(json_object_get(ring, "members"), index, member) {
        sum += json_real_value(json_object_get(member, "share"));
    }
    cr_assert_float_eq(sum, 1.0, 1e-9);
    json_int_t points = json_integer_value(json_object_get(ring, "points"));
    cr_assert_eq(points, 200); /* two members with 100 virtual nodes each */
    cr_assert_eq(json_array_size(json_object_get(ring, "ranges")), (size_t)points);
    json_decref(ring);
    for (index = 0; index < 2; index++) {
        daemon_stop(&daemons[index], SIGKILL);
    }
    daemons_end(directory);
}
