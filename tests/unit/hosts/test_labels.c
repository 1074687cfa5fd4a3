/* A cluster changes its label by rolling restarts (docs/operating/daemon.md). In simulated time. */
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>

enum { COUNT = 9, WAIT_MS = HOSTS_WAIT_MS };

static char directory[] = "/dev/shm/henge-labels-XXXXXX";

static void init(void) {
    hosts_begin(1);
    cr_assert_not_null(mkdtemp(directory));
}

static int remove_entry(const char *path, const struct stat *file, int type, struct FTW *walk) {
    (void)file, (void)type, (void)walk;
    cr_expect_null(strstr(path, ".unused"), "%s", path);
    return remove(path);
}

static void end(void) {
    hosts_end();
    cr_assert_eq(nftw(directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
}

TestSuite(labels, .init = init, .timeout = 120);

static void set(int host, const char *key, const char *value) {
    cr_assert_eq(henge_config_set(&hosts[host].config, key, value, NULL, 0), HENGE_OK);
}

/* Members without a data_dir get rotated keys from their peers. */
static void begin(void) {
    for (int i = 0; i < COUNT; i++) {
        set(i, "data_dir", i % 2 == 0 ? directory : "");
        cr_assert_eq(host_start(i), HENGE_OK);
        cr_assert(i == 0 || host_join(i, 0, WAIT_MS) == HENGE_OK);
    }
    cr_assert(hosts_settle());
}

static void roll(const char *label, const char *accepted) {
    for (int i = 0; i < COUNT; i++) {
        cr_assert_eq(henge_node_leave(hosts[i].node, WAIT_MS), HENGE_OK);
        host_stop(i);
        hosts_run(100);
        set(i, "label", label);
        set(i, "accept_label", accepted);
        cr_assert_eq(host_start(i), HENGE_OK);
        cr_assert_eq(host_join(i, (i + 1) % COUNT, WAIT_MS), HENGE_OK);
        hosts_run(3000);
        for (int other = 0; other < COUNT; other++) {
            const struct henge_stats stats = host_stats(other);
            cr_assert(stats.members_alive == COUNT && stats.packets_forged == 0, "h%d after h%d",
                      other, i);
        }
    }
}

static void change_label(const char *from, const char *to) {
    roll(from, to);
    roll(to, from[0] != '\0' ? from : "none");
    roll(to, "");
}

static enum henge_status join_with(const char *label) {
    set(COUNT, "label", label);
    cr_assert_eq(host_start(COUNT), HENGE_OK);
    const enum henge_status status = host_join(COUNT, 0, 5000);
    host_stop(COUNT);
    return status;
}

Test(labels, are_adopted_and_changed_in_plaintext) {
    for (int i = 0; i <= COUNT; i++) {
        hosts[i].config.has_key = false;
        hosts[i].config.insecure = true;
    }
    begin();
    change_label("", "blue");
    change_label("blue", "green");
    cr_assert_eq(join_with("blue"), HENGE_TIMEOUT);
    end();
}

/* Without threads, members save their keys, and so confirm them, only when they are maintained. */
static bool maintain_all(void) {
    bool is_saved = true;
    for (int i = 0; i < COUNT; i++) {
        is_saved &= henge_node_maintain(hosts[i].node) == HENGE_OK;
    }
    return is_saved;
}

#define CONFIRMED(step) ((step) == HENGE_OK || (maintain_all() && (step) == HENGE_OK))

static void rotate(uint64_t from, uint64_t to) {
    uint8_t old[32], key[32];
    struct henge_node *node = hosts[0].node;
    hosts_key(from, old);
    hosts_key(to, key);
    cr_assert(CONFIRMED(henge_keys_install(node, key, 5000, NULL, 0)));
    cr_assert(CONFIRMED(henge_keys_use(node, henge_key_fingerprint(key), 5000, NULL, 0)));
    cr_assert(CONFIRMED(henge_keys_remove(node, henge_key_fingerprint(old), 5000, NULL, 0)));
    for (int i = 0; i <= COUNT; i++) {
        hosts_key(to, hosts[i].config.key);
    }
}

Test(labels, are_adopted_between_two_key_rotations) {
    begin();
    rotate(1, 2);
    change_label("", "blue");
    rotate(2, 3);
    cr_assert_eq(join_with(""), HENGE_TIMEOUT);
    cr_assert_eq(join_with("blue"), HENGE_OK);
    end();
}

Test(labels, do_not_change_during_a_key_rotation) {
    uint8_t key[32];
    hosts_key(2, key);
    set(1, "accept_label", "blue");
    begin();
    cr_assert_eq(henge_keys_install(hosts[1].node, key, WAIT_MS, NULL, 0), HENGE_REFUSED);
    cr_assert_not(CONFIRMED(henge_keys_install(hosts[0].node, key, 5000, NULL, 0)));
    host_stop(0);
    set(0, "accept_label", "blue");
    cr_assert_eq(host_start(0), HENGE_INVALID);
    end();
}
