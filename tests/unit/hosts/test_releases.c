/* Members whose release is too old to run with this one (release_check.h), in simulated time. */
#include "core/runtime/runtime_internal.h"
#include "henge/maintenance.h"
#include "membership/membership_internal.h"
#include "tests/unit/hosts/operator.h"
#include <criterion/criterion.h>
#include <stdio.h>

enum { OLD = 5, FILE_BYTES = 1 << 14 };

TestSuite(releases, .init = operator_begin, .fini = operator_end, .timeout = 60);

/* The host runs today's code, but advertises what that release does. */
static void start_release(uint8_t minor) {
    const struct henge_version old = {.minor = minor,
                                      .features = 2 * HENGE_FEATURE_OWNER_DIGEST - 1};
    configure(HOST(OLD), "data_dir", "");
    cr_assert_eq(host_start(OLD), HENGE_OK);
    struct membership *membership = hosts[OLD].node->gossip->membership;
    struct node_state *state = &membership->state;
    const struct liveness liveness = member_liveness(member_own(state));
    struct record_fields fields;
    record_fields_of(member_own(state)->record, &fields);
    boot_id_mark(fields.boot_id, &old);
    merge_self(state, &liveness, record_pool_get(state->record_pool, &fields));
}

static void start_old(void) {
    start_release(7);
}

/* As if it had come through a seed of 0.8.0. */
static void let_old_member_in(void) {
    start_old();
    join(0, OLD);
    settle();
}

static bool has(int host, const char *condition) {
    return henge_condition_is_active(hosts[host].node, condition);
}

static void read_file(int host, const char *suffix, char text_out[FILE_BYTES]) {
    FILE *file = fopen(path_of(host, suffix), "r");
    cr_assert_not_null(file, "%s", suffix);
    text_out[fread(text_out, 1, FILE_BYTES - 1, file)] = '\0';
    fclose(file);
}

/* Makes the data_dir of a stopped host one that 0.8.0 has used last. */
static void mark_previous_release(int host) {
    char text[FILE_BYTES];
    read_file(host, "generation", text);
    char *line = strstr(text, "release");
    cr_assert_not_null(line);
    *line = '\0';
    FILE *file = fopen(path_of(host, "generation"), "w");
    cr_assert(file != nullptr && fprintf(file, "%srelease 0.8\n", text) > 0 && fclose(file) == 0);
}

Test(releases, a_seed_refuses_an_older_member_however_long_it_tries) {
    form(HOSTS(0, 2));
    start_old();
    cr_assert_eq(host_join(OLD, 0, HOSTS_WAIT_MS), HENGE_REFUSED);
    cr_assert(has_logged(0, "h5 cannot join, because it runs henge 0.7.0"));
    cr_assert(has_logged(0, "upgrade to 0.8.0 first, or stop the whole cluster"));
    run(5 * MINUTE);
    cr_assert_eq(ring_on(0), HOSTS(0, 2));
    cr_assert_eq(ring_on(OLD), HOST(OLD));
    host_stop(OLD);
    start(HOST(OLD), 0);
    settle();
    cr_assert_eq(ring_on(1), running());
}

Test(releases, a_new_member_withdraws_from_a_cluster_with_an_older_one) {
    char report[HENGE_REASON_BYTES];
    use_data_dirs();
    form(HOSTS(0, 2));
    let_old_member_in();
    cr_assert_eq(host_start(3), HENGE_OK);
    cr_assert_eq(host_join(3, 1, HOSTS_WAIT_MS), HENGE_REFUSED);
    cr_assert_eq(henge_node_join_report(hosts[3].node, report, sizeof(report)), HENGE_OK);
    cr_assert_not_null(strstr(report, "h5 runs henge 0.7.0"));
    cr_assert_not_null(strstr(report, "upgrade to 0.8.0 first, or stop the whole cluster"));
    settle();
    cr_assert(has(3, "upgrade_refused"));
    cr_assert_not(has_logged(3, "name"));
    cr_assert_eq(down_on(0), HOST(3));
    cr_assert_eq(host_join(3, 1, HOSTS_WAIT_MS), HENGE_REFUSED);
}

Test(releases, a_refused_upgrade_changes_no_list_and_gives_up_no_place) {
    static char owners[2][FILE_BYTES], peers[2][FILE_BYTES];
    use_data_dirs();
    configure(~0U, "ring.policy", "storage");
    form(HOSTS(0, 2));
    crash(HOST(2));
    mark_previous_release(2);
    let_old_member_in();
    read_file(2, "owners", owners[0]);
    read_file(2, "peers", peers[0]);
    /* The second attempt has no seed, and finds the cluster through its saved peers. */
    for (int attempt = 0; attempt < 2; attempt++) {
        cr_assert_eq(host_start(2), HENGE_OK);
        cr_assert_eq(henge_node_maintain(hosts[2].node), HENGE_OK);
        cr_assert(attempt == 1 || host_join(2, 0, HOSTS_WAIT_MS) == HENGE_REFUSED);
        settle();
        cr_assert(has(2, "upgrade_refused"), "attempt %d", attempt);
        cr_assert_eq(henge_node_set_ring_state(hosts[2].node, HENGE_RING_DRAINING), HENGE_REFUSED);
        cr_assert_eq(henge_node_evict(hosts[2].node, "h5"), HENGE_REFUSED);
        (void)!henge_node_leave(hosts[2].node, 1000);
        host_stop(2);
        read_file(2, "owners", owners[1]);
        read_file(2, "peers", peers[1]);
        cr_assert_str_eq(owners[0], owners[1]);
        cr_assert_str_eq(peers[0], peers[1]);
        cr_assert_eq(ring_on(0), HOSTS(0, 2) | HOST(OLD));
    }
}

Test(releases, a_dead_older_member_stays_an_owner_and_refuses_no_upgrade) {
    use_data_dirs();
    form(HOSTS(0, 2));
    let_old_member_in();
    crash(HOST(2) | HOST(OLD));
    mark_previous_release(2);
    settle();
    restart(HOST(2), 0);
    settle();
    expect_missing(running(), HOST(OLD));
    cr_assert_not(has(2, "members_unsupported"));
}

static void restart_next_to_an_older_member(void) {
    form(HOSTS(0, 2));
    let_old_member_in();
    for (int host = 0; host <= 2; host++) {
        crash(HOST(host));
        restart(HOST(host), host == 1 ? OLD : 1);
        settle();
    }
    for (int host = 0; host <= 2; host++) {
        cr_assert(has(host, "members_unsupported"), "h%d", host);
        cr_assert_eq(ring_on(host), running());
    }
}

Test(releases, an_older_member_that_has_arrived_prevents_no_restart) {
    use_data_dirs();
    restart_next_to_an_older_member();
}

Test(releases, a_node_without_a_data_dir_never_withdraws) {
    restart_next_to_an_older_member();
}

static enum henge_stop_result check_stop(const char *name, char reason[HENGE_REASON_BYTES]) {
    const struct henge_stop_query query = {
        .size_bytes = sizeof(query), .members = &name, .members_count = 1};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    struct henge_stop_check *check;
    enum henge_status status;
    cr_assert_eq(henge_stop_check_create(hosts[0].node, &check), HENGE_OK);
    while ((status = henge_stop_check_run(check, &query, &report, reason, HENGE_REASON_BYTES)) ==
           HENGE_BUSY) {
        run(100);
    }
    henge_stop_check_destroy(check);
    cr_assert_eq(status, HENGE_OK);
    return report.result;
}

Test(releases, only_the_older_member_may_stop_until_it_is_upgraded) {
    char reason[HENGE_REASON_BYTES];
    form(HOSTS(0, 3));
    let_old_member_in();
    cr_assert_neq(check_stop("h1", reason), HENGE_STOP_SAFE);
    cr_assert_not_null(strstr(reason, "h5 runs henge 0.7.0"), "%s", reason);
    cr_assert_eq(check_stop("h5", reason), HENGE_STOP_SAFE, "%s", reason);
    crash(HOST(OLD));
    start(HOST(OLD), 0);
    settle();
    cr_assert_eq(check_stop("h1", reason), HENGE_STOP_SAFE, "%s", reason);
    cr_assert_not(has(0, "members_unsupported"));
}

/* Installs a ring in which h0 owns everything. */
static enum henge_status install(uint64_t version, bool has_own_hash,
                                 char reason[HENGE_REASON_BYTES]) {
    const struct henge_ring_member member = {.size_bytes = sizeof(member),
                                             .name = "h0",
                                             .vnodes = 1,
                                             .weight = 1,
                                             .ring_state = HENGE_RING_ACTIVE};
    const struct henge_ring_spec spec = {.size_bytes = sizeof(spec),
                                         .members = &member,
                                         .members_count = 1,
                                         .has_own_hash = has_own_hash};
    return henge_node_install_ring_spec(hosts[0].node, version, &spec, reason, HENGE_REASON_BYTES);
}

Test(releases, a_router_of_0_8_blocks_an_imported_ring_until_it_is_evicted) {
    char reason[HENGE_REASON_BYTES];
    configure(HOST(OLD), "weight", "0");
    form(HOSTS(0, 2));
    start_release(8);
    join(OLD, 0);
    settle();
    cr_assert_eq(install(1, true, reason), HENGE_UNSUPPORTED);
    cr_assert_not_null(strstr(reason, "h5 does not support"), "%s", reason);
    cr_assert_eq(install(1, false, reason), HENGE_OK);
    crash(HOST(OLD));
    run(20 * SECOND);
    cr_assert_eq(install(2, true, reason), HENGE_UNSUPPORTED);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h5"), HENGE_OK);
    cr_assert_eq(install(2, true, reason), HENGE_OK, "%s", reason);
}

Test(releases, an_imported_ring_keeps_0_8_out_or_names_it) {
    char reason[HENGE_REASON_BYTES];
    form(HOSTS(0, 2));
    cr_assert_eq(install(1, true, reason), HENGE_OK);
    settle();
    start_release(8);
    cr_assert_eq(host_join(OLD, 1, HOSTS_WAIT_MS), HENGE_REFUSED);
    cr_assert(has_logged(1, "henge 0.8.0, which cannot follow the installed ring"));
    cr_assert_not(has(0, "ring_unsupported"));
    host_stop(OLD);
    start_release(8);
    join(0, OLD);
    settle();
    cr_assert(has(1, "ring_unsupported") && has_logged(1, "h5 runs a release that ignores"));
    crash(HOST(OLD));
    settle();
    cr_assert_not(has(1, "ring_unsupported"));
    cr_assert_eq(install(2, true, reason), HENGE_OK, "a dead member blocks no repair");
}
