/* tests/unit/transfers/test_metadata.c - the space that transfers reserve in the metadata. */
#include "tests/unit/transfers/quorum_stores.h"
#include <stdio.h>

TestSuite(metadata, .init = init, .fini = stores_end, .timeout = STORES_LIMIT_S);

/* The documented sizes. A pair costs its key, its value and two bytes. */
enum { MARKER_BYTES = 123, FREE_BYTES = 870, FREE_PAIRS = 62, STORES_MAX = 8 };

static char reason[256];

static const char *value_of(size_t pair_bytes) {
    static char value[2 * HENGE_METADATA_BYTES];
    memset(value, 'x', sizeof(value));
    value[pair_bytes - 3] = '\0';
    return value;
}

static enum henge_status set_pair(int host, const char *key, const char *value) {
    const enum henge_status expected =
        henge_node_check_metadata(hosts[host].node, key, value, reason, sizeof(reason));
    cr_assert_eq(henge_node_set_metadata(hosts[host].node, key, value), expected);
    return expected;
}

static enum henge_status fill(int host, size_t bytes) {
    return set_pair(host, "a", value_of(bytes));
}

static bool has_reason(const char *text) {
    return strstr(reason, text) != nullptr;
}

static enum henge_status create(const char *name, struct henge_transfers **transfers_out) {
    struct henge_transfers_options options = stores_options;
    options.name = name;
    const enum henge_status status = henge_transfers_create(hosts[0].node, &options, transfers_out);
    stores_run(SECOND);
    return status;
}

Test(metadata, the_application_gets_what_the_transfers_leave) {
    form(1);
    cr_expect_eq(fill(0, FREE_BYTES), HENGE_OK);
    cr_expect_eq(fill(0, FREE_BYTES + 1), HENGE_FULL);
    cr_expect(has_reason("its limit by 1 byte, counting the 154 bytes"), "%s", reason);
    cr_expect_eq(fill(0, FREE_BYTES + 700), HENGE_FULL);
    cr_expect(has_reason("by 700 bytes"), "%s", reason);
    cr_expect_eq(set_pair(0, "b", "1"), HENGE_FULL);
    cr_expect(has_reason("by 4 bytes"), "%s", reason);
    cr_expect_eq(set_pair(0, "a", nullptr), HENGE_OK);
    for (int i = 0; i <= FREE_PAIRS; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "k%d", i);
        cr_expect_eq(set_pair(0, key, "v"), i < FREE_PAIRS ? HENGE_OK : HENGE_FULL);
    }
    cr_expect(has_reason("by 1 pair,"), "%s", reason);
}

Test(metadata, a_check_changes_nothing) {
    form(1);
    cr_expect_eq(henge_node_check_metadata(hosts[0].node, "a", "1", nullptr, 0), HENGE_OK);
    cr_expect_eq(set_pair(0, "a", nullptr), HENGE_NOT_FOUND);
}

Test(metadata, the_application_cannot_change_the_pairs_of_the_transfers) {
    form(1);
    cr_expect_eq(set_pair(0, "henge.store.00", nullptr), HENGE_INVALID);
    cr_expect_eq(set_pair(0, "henge.store.01", "0 0 1 00000000 1"), HENGE_INVALID);
    cr_expect_eq(set_pair(0, "henge.arrived", nullptr), HENGE_INVALID);
    cr_expect(has_reason("transfers maintain this key"), "%s", reason);
}

Test(metadata, transfers_are_refused_until_their_space_is_free) {
    struct henge_transfers *transfers;
    (void)snprintf(hosts[0].config.metadata, HENGE_METADATA_BYTES, "a=%.1000s",
                   value_of(FREE_BYTES + 12));
    cr_assert_eq(host_start(0), HENGE_OK);
    cr_assert_eq(create(nullptr, &transfers), HENGE_FULL);
    cr_expect(has_cause(0, "transfers_refused", "by 12 bytes"));
    cr_expect_eq(fill(0, HENGE_METADATA_BYTES), HENGE_OK, "nothing stays reserved");
    cr_assert_eq(fill(0, FREE_BYTES), HENGE_OK);
    cr_assert_eq(create(nullptr, &stores[0][0].transfers), HENGE_OK);
    cr_expect_not(has_cause(0, "transfers_refused", ""));
}

Test(metadata, each_store_has_its_space_until_it_is_destroyed) {
    struct henge_transfers *all[STORES_MAX + 1];
    stores_options.is_empty = true;
    cr_assert_eq(host_start(0), HENGE_OK);
    for (int i = 0; i <= STORES_MAX; i++) {
        cr_assert_eq(create((char[]){(char)('a' + i), '\0'}, &all[i]),
                     i < STORES_MAX ? HENGE_OK : HENGE_FULL);
    }
    for (size_t i = 0; i < STORES_MAX; i++) {
        const size_t free_bytes = FREE_BYTES - (STORES_MAX - 1 - i) * MARKER_BYTES;
        cr_expect_eq(fill(0, free_bytes), HENGE_OK);
        cr_expect_eq(fill(0, free_bytes + 1), HENGE_FULL);
        henge_transfers_destroy(all[i]);
    }
    cr_expect_eq(fill(0, FREE_BYTES + MARKER_BYTES), HENGE_OK);
    cr_expect_eq(set_pair(0, "henge.arrived", nullptr), HENGE_OK);
    cr_expect_eq(fill(0, HENGE_METADATA_BYTES), HENGE_OK);
}

/* Leaves no byte unused, whichever limit applies. */
static void fill_completely(int host) {
    size_t bytes = HENGE_METADATA_BYTES;
    while (henge_node_check_metadata(hosts[host].node, "a", value_of(bytes), nullptr, 0) !=
           HENGE_OK) {
        bytes--;
    }
    cr_assert_eq(fill(host, bytes), HENGE_OK);
    cr_assert_eq(fill(host, bytes + 1), HENGE_FULL);
}

/* The markers grow meanwhile, and a retired disk is emptied only under the rules for quorums. */
static void expect_quorum_rules_with_full_metadata(void) {
    form(MEMBERS);
    for (int i = 0; i < MEMBERS; i++) {
        fill_completely(i);
    }
    stores_stop(LAST);
    run(REMOVAL);
    cr_expect_eq(settled_share(0), 1);
    start_with_disk(LAST, 0);
    run(30 * SECOND);
    cr_expect_eq(stores[LAST][0].discards, 1);
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_COMPLETE);
}

Test(metadata, the_quorum_rules_hold_when_it_is_full) {
    expect_quorum_rules_with_full_metadata();
}

Test(metadata, a_small_datagram_has_space_for_the_marker_too) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.datagram_bytes = 576;
    }
    expect_quorum_rules_with_full_metadata();
    cr_expect(has_reason("one datagram by 1 byte"), "%s", reason);
    cr_expect_eq(set_pair(0, "role", "store"), HENGE_FULL);
    cr_expect(has_reason("one datagram by 5 bytes"), "%s", reason);
}
