/* The directory of a local cluster, and when its daemons agree. */
#include "admin/common/clock.h"
#include "tools/henge/cluster/cluster.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static char dir[64];
static struct cluster *cluster;
static struct reason reason;

static void setup(void) {
    snprintf(dir, sizeof(dir), "%s", "/tmp/henge-cluster-XXXXXX");
    cr_assert_not_null(mkdtemp(dir));
    cluster = cluster_create(dir);
    cluster->count = 2;
    for (size_t i = 0; i < 2; i++) {
        snprintf(cluster->daemons[i].name, HENGE_NAME_BYTES, "n%zu", i + 1);
        snprintf(cluster->daemons[i].zone, HENGE_LABEL_BYTES, "zone %zu", i + 1);
        cluster->daemons[i].ready_fd = -1;
    }
    snprintf(cluster->henged, sizeof(cluster->henged), "%s", "/bin/sleep");
    (void)json_array_append_new(cluster->flags, json_string("--preset"));
    (void)json_array_append_new(cluster->flags, json_string("local"));
}

static void teardown(void) {
    cluster_destroy(cluster);
    rmdir(dir);
}

TestSuite(cluster_files, .init = setup, .fini = teardown);

Test(cluster_files, a_saved_cluster_is_loaded_again) {
    cr_assert(cluster_save(cluster, &reason));
    struct cluster *again = cluster_create(dir);
    cr_assert(cluster_load(again, &reason), "%s", reason.text);
    cr_expect_eq(again->count, 2);
    cr_expect_str_eq(again->daemons[1].name, "n2");
    cr_expect_str_eq(again->daemons[1].zone, "zone 2");
    cr_expect_str_eq(again->henged, "/bin/sleep");
    cr_expect(json_equal(again->flags, cluster->flags));
    cluster_destroy(again);
    cluster_remove(cluster);
    cr_expect_neq(access(dir, F_OK), 0, "the empty directory goes too");
}

Test(cluster_files, a_missing_cluster_is_no_error_but_an_invalid_file_is) {
    char path[CLUSTER_FILE_BYTES];
    cr_expect_not(cluster_load(cluster, &reason));
    cr_expect_str_eq(reason.text, "");
    snprintf(path, sizeof(path), "%s/cluster.json", dir);
    int fd = open(path, O_CREAT | O_WRONLY, 0600);
    cr_assert_eq(write(fd, "{}", 2), 2);
    close(fd);
    cr_expect_not(cluster_load(cluster, &reason));
    cr_expect_not_null(strstr(reason.text, "cluster.json"));
    unlink(path);
}

Test(cluster_files, a_second_lock_of_the_directory_is_refused) {
    struct cluster *other = cluster_create(dir);
    cr_assert(cluster_lock(cluster, &reason));
    cr_expect_not(cluster_lock(other, &reason));
    cr_expect_not_null(strstr(reason.text, "command is running in"));
    cluster_destroy(other);
}

Test(cluster_files, a_process_is_known_by_pid_and_start_time) {
    /* cluster_spawn starts the program that `henged` names. */
    cr_assert(cluster_save(cluster, &reason));
    snprintf(cluster->henged, sizeof(cluster->henged), "%s",
             "/bin/cat"); /* does not know the flags, so it ends without "ready" */
    struct cluster_daemon *daemon = &cluster->daemons[0];
    cr_assert(cluster_spawn(cluster, daemon, "", &reason), "%s", reason.text);
    cr_expect_gt(daemon->start_ticks, 0);
    cr_expect_not(cluster_wait_ready(cluster, clock_ms() + 20000, &reason));
    cr_expect_not_null(strstr(reason.text, "n1 did not start"), "%s", reason.text);
    cr_expect(cluster_wait_gone(daemon, clock_ms() + 20000));

    daemon->pid = fork();
    if (daemon->pid == 0) {
        pause();
        _exit(0);
    }
    daemon->start_ticks += 12345; /* another process that has got the daemon's old pid */
    cr_expect_not(cluster_is_running(daemon));
    kill(daemon->pid, SIGKILL);
    waitpid(daemon->pid, NULL, 0);
    cluster_remove(cluster);
}

static void file_write(const char *name, const char *text) {
    char path[CLUSTER_FILE_BYTES];
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *out = fopen(path, "we");
    cr_assert_not_null(out);
    fputs(text, out);
    fclose(out);
}

Test(cluster_files, a_pid_file_holds_one_number) {
    char path[CLUSTER_FILE_BYTES];
    char text[64] = "";
    char wanted[64];
    struct cluster_daemon *daemon = &cluster->daemons[0];
    snprintf(cluster->henged, sizeof(cluster->henged), "%s", "/bin/cat");
    cr_assert(cluster_save(cluster, &reason));
    cr_assert(cluster_spawn(cluster, daemon, "", &reason), "%s", reason.text);
    FILE *in = fopen(cluster_file(cluster, "n1", "pid", path), "re");
    cr_assert_not_null(in);
    cr_assert_not_null(fgets(text, sizeof(text), in));
    fclose(in);
    snprintf(wanted, sizeof(wanted), "%jd\n", (intmax_t)daemon->pid);
    cr_expect_str_eq(text, wanted);
    struct cluster *again = cluster_create(dir);
    cr_assert(cluster_load(again, &reason), "%s", reason.text);
    cr_expect_eq(again->daemons[0].pid, daemon->pid);
    cr_expect_eq(again->daemons[0].start_ticks, daemon->start_ticks);
    cluster_destroy(again);
    cr_expect(cluster_wait_gone(daemon, clock_ms() + 20000));
    cluster_remove(cluster);
}

Test(cluster_files, a_cluster_of_version_0_1_0_is_found) {
    file_write("cluster.json", "{\"henged\": \"henged\", \"flags\": [],"
                               " \"daemons\": [{\"name\": \"n1\", \"zone\": \"a\"}]}");
    file_write("n1.pid", "4711 163885\n");
    cr_assert(cluster_load(cluster, &reason), "%s", reason.text);
    cr_expect_eq(cluster->count, 1);
    cr_expect_eq(cluster->daemons[0].pid, 4711);
    cr_expect_eq(cluster->daemons[0].start_ticks, 163885);
    cluster_remove(cluster);
}

Test(cluster_files, files_of_others_are_not_removed) {
    char path[CLUSTER_FILE_BYTES];
    char other[CLUSTER_FILE_BYTES];
    cr_assert(cluster_save(cluster, &reason));
    close(open(cluster_file(cluster, "n1", "log", path), O_CREAT | O_WRONLY, 0600));
    cluster_file(cluster, "n1", "data", path);
    cr_assert_eq(mkdir(path, 0700), 0);
    size_t used = strlen(path);
    snprintf(path + used, sizeof(path) - used, "/generation");
    close(open(path, O_CREAT | O_WRONLY, 0600));
    snprintf(other, sizeof(other), "%s/precious", dir);
    close(open(other, O_CREAT | O_WRONLY, 0600));
    cluster_remove(cluster);
    cr_expect_eq(access(other, F_OK), 0);
    cr_expect_neq(access(path, F_OK), 0);
    unlink(other);
    cr_expect_eq(rmdir(dir), 0, "nothing else was left");
}

Test(cluster_files, a_directory_that_others_may_enter_is_refused) {
    cr_assert_eq(chmod(dir, 0755), 0);
    cr_expect_not(private_dir_ensure(dir, &reason));
    cr_expect_not_null(strstr(reason.text, "755"));
    cr_assert_eq(chmod(dir, 0700), 0);
    cr_expect(private_dir_ensure(dir, &reason));
    char link_path[96];
    snprintf(link_path, sizeof(link_path), "%s.link", dir);
    cr_assert_eq(symlink(dir, link_path), 0);
    cr_expect_not(private_dir_ensure(link_path, &reason), "a symbolic link is refused");
    unlink(link_path);
}

/* One that runs and answers. */
static json_t *row(int alive, const char *fingerprint) {
    return json_pack("{s:s, s:i, s:i, s:s, s:s}", "state", "up", "members_alive", alive,
                     "members_suspect", 0, "ring_fingerprint", fingerprint, "view_fingerprint",
                     fingerprint);
}

/* Do two daemons agree, of which the second is row(alive, "aa") with another value of `key`? */
static bool agree(int first_alive, int alive, const char *key, json_t *value) {
    json_t *rows = json_pack("[o, o]", row(first_alive, "aa"), row(alive, "aa"));
    json_object_set_new(json_array_get(rows, 1), key, value);
    const bool is_agreed = cluster_is_agreed(rows);
    json_decref(rows);
    return is_agreed;
}

Test(cluster_files, daemons_agree_if_all_that_run_see_the_same) {
    cr_expect(agree(2, 2, "state", json_string("up")));
    cr_expect_not(agree(2, 2, "ring_fingerprint", json_string("bb")),
                  "the same members, another ring");
    cr_expect_not(agree(2, 2, "view_fingerprint", json_string("bb")),
                  "the same ring, other members");
    cr_expect_not(agree(2, 1, "state", json_string("up")), "one sees fewer");
    cr_expect_not(agree(2, 2, "members_suspect", json_integer(1)), "one suspects");
    cr_expect_not(agree(2, 2, "ring_pending", json_true()), "the ring is about to follow");
    cr_expect_not(agree(2, 2, "state", json_string("mute")), "one does not answer");
    cr_expect_not(agree(2, 2, "state", json_string("down")),
                  "one has ended but is still ALIVE to the other");
    cr_expect(agree(1, 2, "state", json_string("down")), "a stopped daemon does not count");
    json_t *nobody = json_array();
    cr_expect_not(cluster_is_agreed(nobody), "without daemons there is no agreement");
    json_decref(nobody);
}

/* Without an answer every key is there, too. */
Test(cluster_files, a_stopped_daemon_has_a_row) {
    json_t *shown = cluster_json(cluster, cluster_rows(cluster));
    const json_t *first = json_array_get(json_object_get(shown, "daemons"), 0);
    cr_expect_str_eq(json_string_value(json_object_get(first, "name")), "n1");
    cr_expect_str_eq(json_string_value(json_object_get(first, "state")), "down");
    cr_expect_str_eq(json_string_value(json_object_get(first, "address")), "");
    cr_expect(json_is_null(json_object_get(first, "pid")));
    cr_expect(json_is_real(json_object_get(first, "agreement")));
    cr_expect_eq(json_object_size(first), 18);
    json_decref(shown);
}
