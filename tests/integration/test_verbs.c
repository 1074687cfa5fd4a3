/* tests/integration/test_verbs.c - commands that change a cluster or follow it: join, leave,
 * set-meta, set-weight, set-health, drain, events --follow; and `henge cluster` from up to down. */
#include "bench/common/daemons.h"
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TWO = 2, TRIES_MAX = 3000 };

static char directory[128];
static char output[1 << 16];
static struct daemon daemons[TWO];

static void begin(void) {
    daemons_begin(directory);
    setenv("D", directory, 1);
}

static void end(void) {
    for (int index = 0; index < TWO; index++) {
        daemon_stop(&daemons[index], SIGKILL);
    }
    daemons_end(directory);
}

/* A member that is suspected for a moment is not alive, and one that was dead owns no keys. */
static const char *const patient[] = {DAEMON_PATIENT, NULL};

TestSuite(verbs, .init = begin, .timeout = 300);

/* Runs `henge -s SOCKET words` and returns its exit code. Its output is in `output`. */
static int act(const struct daemon *daemon, const char *words) {
    char line[3072];
    snprintf(line, sizeof(line), "timeout 100 $HENGE_BIN/henge -s %s/%s.sock %s 2>&1",
             daemon->directory, daemon->name, words);
    return daemon_run(line, output, sizeof(output));
}

/* Waits until `daemon` shows this value (NULL: none) for a metadata key of `who`. */
static bool wait_metadata(const struct daemon *daemon, const char *who, const char *key,
                          const char *value) {
    for (int tries = 0; tries < TRIES_MAX; tries++) {
        size_t index;
        json_t *member;
        bool is_so = false;
        json_t *members = daemon_ask(daemon, "members");
        json_array_foreach(json_object_get(members, "members"), index, member) {
            const char *held =
                json_string_value(json_object_get(json_object_get(member, "metadata"), key));
            bool is_it = strcmp(json_string_value(json_object_get(member, "name")), who) == 0;
            is_so |=
                is_it && (value != NULL ? held != NULL && strcmp(held, value) == 0 : held == NULL);
        }
        json_decref(members);
        if (is_so) {
            return true;
        }
        daemon_sleep_ms(20);
    }
    return false;
}

/* The member table shows a change slightly before the list of events does. */
static bool wait_event(const struct daemon *daemon, const char *kind, const char *who) {
    for (int tries = 0; tries < TRIES_MAX; tries++) {
        if (daemon_events_count(daemon, kind, who) > 0) {
            return true;
        }
        daemon_sleep_ms(20);
    }
    return false;
}

Test(verbs, join_leave_and_join_again) {
    char words[128];
    cr_assert(daemon_start(&daemons[0], directory, "a", patient));
    cr_assert(daemon_start(&daemons[1], directory, "b", patient));
    cr_assert_eq(daemon_info(&daemons[0], "members_alive"), 1);
    snprintf(words, sizeof(words), "join %s", daemons[1].address);
    cr_assert_eq(act(&daemons[0], words), 0, "%s", output);
    cr_assert(strstr(output, "a has joined"), "%s", output);
    cr_assert(daemon_wait_status(&daemons[1], "a", "ALIVE"));
    cr_assert(daemon_wait_status(&daemons[0], "b", "ALIVE"));
    cr_assert(daemons_wait_agreement(daemons, TWO));
    uint64_t generation = daemon_number_of(&daemons[1], "a", "generation");

    cr_assert_eq(act(&daemons[0], "leave"), 0, "%s", output);
    cr_assert(daemon_wait_status(&daemons[1], "a", "LEFT"));
    cr_assert(wait_event(&daemons[1], "member-left", "a"));
    cr_assert_not(daemon_suspected_since(&daemons[1], "member-left", "a"));
    cr_assert_str_eq(daemon_info_text(&daemons[0], "name"), "a", "the daemon runs on");
    cr_assert_eq(act(&daemons[0], "members"), 0, "%s", output);
    cr_assert(strstr(output, "henge: a has left the cluster"), "what it shows is old: %s", output);

    cr_assert_eq(act(&daemons[0], words), 0, "%s", output);
    cr_assert(daemon_wait_status(&daemons[1], "a", "ALIVE"));
    cr_assert_gt(daemon_number_of(&daemons[1], "a", "generation"), generation);
    cr_assert(daemons_wait_agreement(daemons, TWO));
    end();
}

Test(verbs, join_fails_if_nobody_answers) {
    char words[128];
    cr_assert(daemon_start(&daemons[0], directory, "a", patient));
    cr_assert(daemon_start(&daemons[1], directory, "b", patient));
    snprintf(words, sizeof(words), "join %s --timeout 1", daemons[1].address);
    cr_assert_eq(daemon_stop(&daemons[1], SIGKILL), -SIGKILL);
    cr_assert_eq(act(&daemons[0], words), 1, "%s", output);
    cr_assert(strstr(output, "henge: "), "%s", output);
    cr_assert_eq(daemon_info(&daemons[0], "members_alive"), 1);
    end();
}

/* n1 is in zone a, n2 in zone b. */
Test(verbs, members_are_selected_by_their_tags) {
    cr_assert(daemons_cluster(daemons, TWO, directory, patient));
    cr_assert_eq(act(&daemons[0], "set-meta disk=ssd"), 0, "%s", output);
    cr_assert_eq(act(&daemons[0], "members --where 'zone=a disk=ssd'"), 0, "%s", output);
    cr_expect(strstr(output, "\nn1 ") != NULL && strstr(output, "n2 ") == NULL, "%s", output);
    cr_expect(strstr(output, "\n1 alive "), "%s", output);
    cr_assert_eq(act(&daemons[0], "members --wait 1 --where disk!=ssd --json"), 0, "%s", output);
    cr_expect(strstr(output, "\"name\": \"n2\"") && !strstr(output, "\"name\": \"n1\""), "%s",
              output);
    cr_expect(strstr(output, "\"where\": \"disk!=ssd\""), "%s", output);
    cr_expect_eq(act(&daemons[0], "members --wait 2 --where zone=b --timeout 1"), 1, "%s", output);
    cr_expect(strstr(output, "1 of 2 members are alive"), "%s", output);
    cr_expect_eq(act(&daemons[0], "members --where 'zone=a b'"), 1, "%s", output);
    cr_expect(strstr(output, "henge: --where: position 8: b has no value: "), "%s", output);
    end();
}

Test(verbs, set_meta_and_set_weight_reach_the_others) {
    char words[2048] = "set-meta big=";
    cr_assert(daemons_cluster(daemons, TWO, directory, patient));
    cr_assert_eq(act(&daemons[0], "set-meta colour=red size=9"), 0, "%s", output);
    cr_assert(wait_metadata(&daemons[1], "n1", "colour", "red"));
    cr_assert(wait_metadata(&daemons[1], "n1", "size", "9"));
    cr_assert_eq(act(&daemons[0], "set-meta colour="), 0, "%s", output);
    cr_assert(wait_metadata(&daemons[1], "n1", "colour", NULL));
    cr_assert(wait_metadata(&daemons[1], "n1", "size", "9"));
    memset(words + strlen(words), 'x', 1100); /* more than 1 KiB in total */
    cr_assert_eq(act(&daemons[0], words), 1, "%s", output);
    cr_assert(strstr(output, "exceed its limit by 88 bytes") != NULL, "%s", output);
    cr_assert(wait_metadata(&daemons[1], "n1", "size", "9"), "a refused change changes nothing");

    cr_assert_eq(act(&daemons[0], "set-weight 0"), 0, "%s", output);
    bool owns = true;
    for (int tries = 0; tries < TRIES_MAX && owns; tries++) {
        json_t *ring = daemon_ask(&daemons[1], "ring");
        owns = json_array_size(json_object_get(ring, "members")) != 1;
        json_decref(ring);
        daemon_sleep_ms(10);
    }
    cr_assert_not(owns, "weight 0 owns nothing");
    cr_assert(daemon_wait_info(&daemons[1], "members_alive", 2));
    cr_assert_eq(act(&daemons[0], "set-weight 2"), 0, "%s", output);
    cr_assert(daemons_wait_agreement(daemons, TWO));
    end();
}

/* Waits until the command prints the text, and returns its exit code. */
static int wait_output(const struct daemon *daemon, const char *words, const char *text) {
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS;; daemon_sleep_ms(100)) {
        const int code = act(daemon, words);
        if (strstr(output, text) != NULL) {
            return code;
        }
        cr_assert_lt(daemon_now_ms(), until_ms, "%s: no \"%s\" in %s", words, text, output);
    }
}

Test(verbs, set_health_is_shown_and_moves_keys) {
    const char *const flags[] = {DAEMON_PATIENT, "--ring-rejoin-hold-ms", "100", NULL};
    cr_assert(daemons_cluster(daemons, TWO, directory, flags));
    cr_assert_eq(act(&daemons[0], "set-health failing"), 0, "%s", output);
    wait_output(&daemons[1], "explain n1",
                "It owns no keys in the current ring.\nIt has shed ranges because of its health");
    cr_assert_eq(wait_output(&daemons[1], "check", "it is failing: n1 [members_failing] |"), 1);
    wait_output(&daemons[1], "members", "failing");
    wait_output(&daemons[1], "events", "n1  gives up keys because it is ill");
    wait_output(&daemons[0], "config", "henge set-health");
    cr_assert_eq(daemon_run("grep -q 'member n1 says that it is failing' $D/n2.log", NULL, 0), 0);
    cr_assert_eq(act(&daemons[0], "set-health healthy"), 0, "%s", output);
    wait_output(&daemons[1], "status", "2 owners");
    end();
}

Test(verbs, set_serving_is_shown_and_changes_routes) {
    const char *const flags[] = {DAEMON_PATIENT, "--health-serving", "no", NULL};
    cr_assert(daemons_cluster(daemons, TWO, directory, flags));
    wait_output(&daemons[1], "lookup key -n 2", "up, not serving");
    cr_assert_eq(act(&daemons[1], "set-serving yes"), 0, "%s", output);
    wait_output(&daemons[0], "lookup key -n 2", "skipped, not serving");
    wait_output(&daemons[0], "events", "n2  is serving");
    wait_output(&daemons[1], "members", "not serving");
    wait_output(&daemons[1], "explain n1", "so routes skip it");
    wait_output(&daemons[1], "status", "not serving: n1 [members_not_serving]");
    cr_assert_eq(daemon_info(&daemons[1], "members_not_serving"), 1);
    cr_assert_eq(act(&daemons[1], "report-check yes"), 2, "%s", output);
    cr_assert_eq(act(&daemons[1], "report-check pass --ttl 0"), 2, "%s", output);
    cr_assert_eq(act(&daemons[1], "report-check pass --ttl 1"), 0, "%s", output);
    cr_assert(daemon_wait_info(&daemons[0], "members_not_serving", 2));
    cr_assert_eq(act(&daemons[0], "report-check pass --ttl never"), 0, "%s", output);
    cr_assert(daemon_wait_info(&daemons[1], "members_not_serving", 1));
    end();
}

/* Runs `henge ring plan` and returns the fingerprint of the ring before or after it. */
static void plan_ask(const char *changes, const char *when, char fingerprint_out[32]) {
    char words[128];
    snprintf(words, sizeof(words), "ring plan %s", changes);
    json_t *plan = daemon_ask(&daemons[0], words);
    const char *text =
        json_string_value(json_object_get(json_object_get(plan, when), "ring_fingerprint"));
    cr_assert_not_null(text);
    snprintf(fingerprint_out, 32, "%s", text);
    json_decref(plan);
}

static bool wait_fingerprint(const char *fingerprint) {
    return daemon_wait_info_text(&daemons[0], "ring_fingerprint", fingerprint);
}

/* After the change, the ring has the fingerprint of the plan. So salt, weights and names were
 * right. */
Test(verbs, ring_plan_shows_the_later_ring) {
    char before[32];
    char heavier[32];
    char alone[32];
    cr_assert(daemons_cluster(daemons, TWO, directory, patient));
    plan_ask("--weight n2=3", "before", before);
    cr_assert_str_eq(before, daemon_info_text(&daemons[0], "ring_fingerprint"));
    plan_ask("--weight n2=3", "after", heavier);
    cr_assert_str_neq(before, heavier);
    cr_assert_eq(act(&daemons[1], "set-weight 3"), 0, "%s", output);
    cr_assert(wait_fingerprint(heavier));

    plan_ask("--remove n2", "after", alone);
    cr_assert_eq(act(&daemons[1], "leave"), 0, "%s", output);
    cr_assert(wait_fingerprint(alone));
    cr_assert_eq(act(&daemons[0], "ring plan --add n3:far:2 -n 2"), 0, "%s", output);
    cr_assert(strstr(output, "far") && strstr(output, "owners per key 2, zones per key 2"), "%s",
              output);
    cr_assert_eq(act(&daemons[0], "ring plan --remove n9"), 1, "%s", output);
    cr_assert(strstr(output, "n9"), "%s", output);
    cr_assert_eq(act(&daemons[0], "ring plan --weight n1"), 2, "%s", output);
    cr_assert_eq(act(&daemons[0], "lookup some:key --explain"), 0, "%s", output);
    cr_assert(strstr(output, "owner 1"), "%s", output);
    end();
}

/* Compares the rings that were saved before and after a change. */
Test(verbs, ring_diff_compares_saved_rings) {
    char words[512];
    char path[256];
    char before[32];
    cr_assert(daemons_cluster(daemons, TWO, directory, patient));
    plan_ask("--weight n2=3", "after", before);
    snprintf(words, sizeof(words), "ring --save %s/before.ring", directory);
    cr_assert_eq(act(&daemons[0], words), 0, "%s", output);
    cr_assert(strstr(output, "balance"), "the ring is shown, too: %s", output);
    cr_assert_eq(act(&daemons[1], "set-weight 3"), 0, "%s", output);
    cr_assert(wait_fingerprint(before));
    snprintf(words, sizeof(words), "ring --save %s/after.ring", directory);
    cr_assert_eq(act(&daemons[0], words), 0, "%s", output);

    snprintf(words, sizeof(words), "ring --diff %s/before.ring %s/after.ring -n 1", directory,
             directory);
    json_t *diff = daemon_ask(&daemons[0], words);
    const json_t *to = json_object_get(diff, "to");
    cr_assert_str_eq(json_string_value(json_object_get(to, "ring_fingerprint")), before);
    size_t index;
    json_t *range;
    cr_assert_gt(json_array_size(json_object_get(diff, "ranges")), 20);
    json_array_foreach(json_object_get(diff, "ranges"), index, range) {
        const json_t *gained = json_object_get(range, "gained");
        cr_assert_str_eq(json_string_value(json_array_get(gained, 0)), "n2");
    }
    json_decref(diff);
    cr_assert_eq(act(&daemons[0], words), 0, "%s", output);
    cr_assert(strstr(output, "+n2") && strstr(output, "-n1"), "%s", output);
    snprintf(path, sizeof(path), "%s/nowhere", directory);
    snprintf(words, sizeof(words), "ring --save %s/after.ring", path);
    cr_assert_eq(act(&daemons[0], words), 1, "%s", output);
    cr_assert(strstr(output, path), "%s", output);
    snprintf(words, sizeof(words), "ring --diff %s/before.ring %s/info", directory, directory);
    cr_assert_eq(act(&daemons[0], words), 1, "%s", output);
    end();
}

Test(verbs, drain_and_activate_reach_the_others) {
    cr_assert(daemons_cluster(daemons, TWO, directory, patient));
    cr_assert_eq(act(&daemons[0], "drain"), 0, "%s", output);
    cr_assert(daemon_wait_text(&daemons[1], "n1", "ring_state", "draining"));
    cr_assert(daemons_wait_agreement(daemons, TWO));
    cr_assert_eq(act(&daemons[0], "activate"), 0, "%s", output);
    cr_assert(daemon_wait_text(&daemons[1], "n1", "ring_state", "active"));
    end();
}

static bool wait_log(const struct daemon *daemon, const char *words) {
    char command[512];
    snprintf(command, sizeof(command), "grep -qF -- '%s' '%s/%s.log'", words, directory,
             daemon->name);
    int tries = 0;
    while (tries < TRIES_MAX && daemon_run(command, NULL, 0) != 0) {
        daemon_sleep_ms(20);
        tries++;
    }
    return tries < TRIES_MAX;
}

Test(verbs, broadcast_is_logged_by_all_members) {
    cr_assert(daemons_cluster(daemons, TWO, directory, patient));
    cr_assert_eq(act(&daemons[0], "broadcast 'reload the schema'"), 0, "%s", output);
    cr_assert(strstr(output, "n1 has sent the broadcast"), "%s", output);
    cr_assert_eq(act(&daemons[1], "broadcast \"$(printf 'two\\nlines')\""), 0, "%s", output);
    for (int index = 0; index < TWO; index++) {
        cr_assert(wait_log(&daemons[index], "broadcast from n1: reload the schema"));
        cr_assert(wait_log(&daemons[index], "broadcast from n2: two\\x0alines"));
    }
    cr_assert_eq(act(&daemons[0], "broadcast \"$(printf %0600d 7)\""), 1);
    cr_assert(strstr(output, "at most 512 bytes"), "%s", output);
    end();
}

/* n2 keeps changing its metadata, so the follower may start at any time. */
Test(verbs, events_follow_prints_events_at_once) {
    char line[1024];
    cr_assert(daemons_cluster(daemons, TWO, directory, patient));
    snprintf(line, sizeof(line),
             "(n=0; while [ $n -lt 600 ]; do n=$((n+1)); sleep 0.1;"
             " $HENGE_BIN/henge -s $D/n2.sock set-meta n=$n; done >/dev/null 2>&1) & other=$!;"
             " timeout 50 $HENGE_BIN/henge -s $D/n1.sock events --follow --json | head -n 1;"
             " kill $other");
    daemon_run(line, output, sizeof(output));
    json_t *event = json_loads(output, 0, NULL);
    cr_assert(event, "not one JSON object: %s", output);
    cr_assert_str_eq(json_string_value(json_object_get(event, "event")), "member-updated");
    cr_assert_str_eq(json_string_value(json_object_get(event, "name")), "n2");
    json_decref(event);
    end();
}

/* --- henge cluster --- */

static int cluster(const char *words) {
    char line[512];
    snprintf(line, sizeof(line), "timeout 150 $HENGE_BIN/henge cluster %s --dir $D/c 2>&1", words);
    return daemon_run(line, output, sizeof(output));
}

/* Its daemons are not children of this program, so they must be stopped even if a test fails. */
static void cluster_end(void) {
    cluster("down");
}

TestSuite(local_cluster, .init = begin, .fini = cluster_end, .timeout = 300);

/* Returns a field of one daemon in `henge cluster status --json`. Free it. */
static json_t *field_of(const char *who, const char *key) {
    size_t index;
    json_t *daemon;
    json_t *found = NULL;
    cr_assert_eq(cluster("status --json"), 0, "%s", output);
    json_t *status = json_loads(output, 0, NULL);
    json_array_foreach(json_object_get(status, "daemons"), index, daemon) {
        if (strcmp(json_string_value(json_object_get(daemon, "name")), who) == 0) {
            found = json_incref(json_object_get(daemon, key));
        }
    }
    json_decref(status);
    cr_assert(found, "%s has no %s", who, key);
    return found;
}

static json_int_t number_of(const char *who, const char *key) {
    json_t *field = field_of(who, key);
    json_int_t number = json_integer_value(field);
    json_decref(field);
    return number;
}

static bool has_text(const char *who, const char *key, const char *wanted) {
    json_t *field = field_of(who, key);
    bool is_so = strcmp(json_string_value(field), wanted) == 0;
    json_decref(field);
    return is_so;
}

static void wait_number(const char *who, const char *key, json_int_t wanted) {
    json_int_t number = -1;
    for (int tries = 0; tries < TRIES_MAX && number != wanted; tries++) {
        number = number_of(who, key);
        daemon_sleep_ms(20);
    }
    cr_assert_eq(number, wanted, "%s of %s is %lld", key, who, (long long)number);
}

/* A zombie has ended, too: nobody may have waited for it. */
static bool is_running(pid_t pid) {
    char path[64];
    char state = 'Z';
    snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
    FILE *stat = fopen(path, "re");
    if (stat != NULL) {
        if (fscanf(stat, "%*d (%*[^)]) %c", &state) != 1) {
            state = 'Z';
        }
        fclose(stat);
    }
    return state != 'Z' && state != 'X';
}

Test(local_cluster, starts_runs_and_stops) {
    pid_t pids[4];
    cr_assert_eq(cluster("up -n 4 --zones x,y"), 0, "%s", output);
    cr_assert_eq(cluster("up -n 4"), 1, "there is one already: %s", output);
    cr_assert(has_text("n1", "zone", "x") && has_text("n2", "zone", "y") &&
              has_text("n3", "zone", "x"));
    for (int index = 0; index < 4; index++) {
        char name[16];
        snprintf(name, sizeof(name), "n%d", index + 1);
        wait_number(name, "members_alive", 4);
        pids[index] = (pid_t)number_of(name, "pid");
        cr_assert(is_running(pids[index]));
    }
    json_int_t generation = number_of("n2", "generation");
    cr_assert_eq(cluster("start n2"), 1, "it runs already: %s", output);
    cr_assert_eq(cluster("kill n9"), 1, "there is none: %s", output);
    cr_assert_eq(cluster("kill n2"), 0, "%s", output);
    cr_assert(has_text("n2", "state", "down"));
    wait_number("n1", "members_dead", 1);
    cr_assert_eq(cluster("kill n2"), 1, "it does not run: %s", output);
    cr_assert_eq(cluster("start n2"), 0, "%s", output);
    cr_assert_gt(number_of("n2", "generation"), generation);
    wait_number("n1", "members_alive", 4);
    pids[1] = (pid_t)number_of("n2", "pid");
    cr_assert_eq(cluster("stop n3"), 0, "%s", output);
    wait_number("n1", "members_left", 1);
    cr_assert_eq(cluster("down"), 0, "%s", output);
    for (int index = 0; index < 4; index++) {
        cr_assert_not(is_running(pids[index]), "n%d is still there", index + 1);
    }
    cr_assert_eq(daemon_run("test -e $D/c", NULL, 0), 1, "its directory is gone");
    cr_assert_eq(cluster("status"), 1);
    daemons_end(directory);
}
