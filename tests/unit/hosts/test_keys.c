/* Keys that change while a cluster runs, in simulated time. */
#include "base/random.h"
#include "core/runtime/runtime_internal.h"
#include "services/messenger/messenger_internal.h"
#include "tests/support/cases.h"
#include "tests/support/hosts.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>

enum { WAIT_MS = HOSTS_WAIT_MS, TYPE_KEYS = 14 };

static char reason[HENGE_REASON_BYTES];
static struct random chance;

TestSuite(keys, .timeout = 280);

static void host_add(int host, uint64_t key) {
    hosts_key(key, hosts[host].config.key);
    cr_assert_eq(host_start(host), HENGE_OK);
    cr_assert(host == 0 || host_join(host, 0, WAIT_MS) == HENGE_OK);
}

static void begin(int count) {
    hosts_begin(1);
    chance = random_of_seed(1);
    for (int i = 0; i < count; i++) {
        host_add(i, 1);
    }
    cr_assert(hosts_settle());
}

static uint64_t fingerprint_of(uint64_t number) {
    uint8_t key[32];
    hosts_key(number, key);
    return henge_key_fingerprint(key);
}

static enum henge_status try(int host, enum key_change change, uint64_t number) {
    uint8_t key[32];
    hosts_key(number, key);
    return change == KEY_INSTALL
               ? henge_keys_install(hosts[host].node, key, WAIT_MS, reason, sizeof(reason))
               : (change == KEY_USE ? henge_keys_use : henge_keys_remove)(
                     hosts[host].node, fingerprint_of(number), WAIT_MS, reason, sizeof(reason));
}

static void step(enum key_change change, uint64_t number) {
    cr_assert_eq(try(0, change, number), HENGE_OK, "%s", reason);
}

static void expect_keys(int host, uint64_t used, uint64_t count) {
    struct henge_keys keys;
    cr_assert_eq(henge_keys_get(hosts[host].node, &keys), HENGE_OK);
    cr_assert(keys.count == count && keys.fingerprints[0] == fingerprint_of(used), "h%d, key %d",
              host, (int)used);
}

static bool expect_no_answer(struct host_datagram *datagram) {
    cr_assert_neq(datagram->to, HOSTS_MAX - 1);
    return true;
}

static void expect_locked_out(uint64_t key) {
    const uint64_t before = host_stats(0).packets_forged;
    hosts_tap = expect_no_answer;
    hosts_key(key, hosts[HOSTS_MAX - 1].config.key);
    cr_assert_eq(host_start(HOSTS_MAX - 1), HENGE_OK);
    cr_assert_eq(host_join(HOSTS_MAX - 1, 0, 10000), HENGE_TIMEOUT);
    cr_assert_gt(host_stats(0).packets_forged, before);
    cr_assert_eq(try(HOSTS_MAX - 1, KEY_INSTALL, 2), HENGE_REFUSED, "it has not joined");
}

static bool lose_three_of_ten(struct host_datagram *datagram) {
    (void)datagram;
    return random_below(&chance, 10) >= 3;
}

Test(keys, change_every_five_seconds_at_30_percent_loss_with_joins_and_crashes, TIER_CI) {
    enum { STAYING = 8, COMING = 4, ROTATIONS = 120 };
    uint64_t key = 1;
    begin(STAYING);
    hosts_tap = lose_three_of_ten;
    const uint64_t begin_ms = hosts_now_ms();
    for (uint32_t round = 1; round <= CASES(ROTATIONS); round++) {
        const int coming = STAYING + (int)(round / 6 % COMING);
        const uint64_t old = key++;
        key += seal_key_id(fingerprint_of(key)) == seal_key_id(fingerprint_of(old));
        cr_assert_eq(try((int)(round % STAYING), KEY_INSTALL, key), HENGE_OK, "%s", reason);
        if (round % 6 == 3) {
            host_stop(coming);
        }
        step(KEY_USE, key);
        if (round % 6 == 0) {
            host_add(coming, random_below(&chance, 2) == 0 ? old : key);
        }
        step(KEY_REMOVE, old);
        for (int i = 0; i < STAYING + COMING; i++) {
            if (hosts[i].node != NULL) {
                expect_keys(i, key, 1);
            }
        }
        const uint64_t due_ms = begin_ms + round * 5000;
        hosts_run(due_ms > hosts_now_ms() ? due_ms - hosts_now_ms() : 0);
    }
    cr_log_info("%d rotations in %d s", (int)CASES(ROTATIONS),
                (int)((hosts_now_ms() - begin_ms) / 1000));
    hosts_tap = NULL;
    cr_assert(hosts_settle());
    for (int i = 0; i < STAYING; i++) {
        cr_expect_eq(host_stats(i).packets_forged, 0, "h%d has lost packets to a change", i);
    }
    expect_locked_out(key - 1);
    hosts_end();
}

/* It misses two steps: from `first` on. Ten minutes are enough for both sides to forget each
 * other. */
static void away(enum key_change first, uint64_t ms) {
    begin(5);
    for (enum key_change change = KEY_INSTALL; change <= first + 1; change++) {
        hosts[4].is_cut_off = change >= first;
        step(change, change == KEY_REMOVE ? 1 : 2);
    }
    hosts_run(ms);
    expect_keys(4, 1, first == KEY_INSTALL ? 1 : 2);
    hosts[4].is_cut_off = false;
    cr_assert(hosts_settle());
    hosts_run(10000);
    expect_keys(4, 2, first == KEY_INSTALL ? 2 : 1);
    hosts_end();
}

Test(keys, a_member_that_was_away_catches_up, TIER_CI) {
    away(KEY_INSTALL, 0);
    away(KEY_USE, 0);
    away(KEY_INSTALL, 600000);
    away(KEY_USE, 600000);
}

Test(keys, steps_out_of_order_change_nothing) {
    uint64_t twin = 2;
    begin(2);
    while (seal_key_id(fingerprint_of(twin)) != seal_key_id(fingerprint_of(1))) {
        twin++;
    }
    cr_expect_eq(try(0, KEY_INSTALL, twin), HENGE_INVALID);
    cr_expect_eq(try(0, KEY_USE, 2), HENGE_NOT_FOUND);
    cr_expect_eq(try(0, KEY_REMOVE, 1), HENGE_INVALID);
    step(KEY_REMOVE, 2);
    expect_keys(1, 1, 1);
    for (uint64_t key = 1; key <= HENGE_KEYS_MAX; key++) {
        step(KEY_INSTALL, key);
    }
    cr_expect_eq(try(1, KEY_INSTALL, 9), HENGE_FULL);
    expect_keys(1, 1, HENGE_KEYS_MAX);
    hosts_end();
}

static struct seal_keyring keyring_of(uint64_t number) {
    struct seal_keyring keyring;
    uint8_t key[32];
    hosts_key(number, key);
    cr_assert_eq(seal_keyring_init(&keyring, key, ""), HENGE_OK);
    return keyring;
}

/* Reads along with the first key. h2 gets no KEYS, as if it did not know them. */
static bool listen_in(struct host_datagram *datagram) {
    const struct seal_keyring old = keyring_of(1), fresh = keyring_of(2);
    struct host_datagram copy = *datagram;
    struct seal_opened opened;
    cr_assert(seal_open(&old, copy.data, copy.bytes, &opened));
    cr_assert_null(memmem(copy.data, copy.bytes, fresh.keys[0].secret, 32));
    return datagram->to != 2 || copy.data[SEAL_HEADER_BYTES] != TYPE_KEYS;
}

Test(keys, the_old_key_does_not_reveal_the_new_one) {
    begin(2);
    hosts_tap = listen_in;
    step(KEY_INSTALL, 2);
    expect_keys(1, 1, 2);
    hosts_end();
}

Test(keys, nothing_changes_beside_a_member_that_does_not_confirm) {
    begin(3);
    hosts_tap = listen_in;
    cr_assert_eq(try(0, KEY_INSTALL, 2), HENGE_TIMEOUT);
    cr_assert_not_null(strstr(reason, "h2 has not confirmed"), "%s", reason);
    expect_keys(0, 1, 1);
    hosts_end();
}

static unsigned sets_given;

static bool count_sets(struct host_datagram *datagram) {
    const struct seal_keyring old = keyring_of(1);
    struct host_datagram copy = *datagram;
    struct seal_opened opened;
    if (seal_open(&old, copy.data, copy.bytes, &opened) &&
        copy.data[SEAL_HEADER_BYTES] == TYPE_KEYS) {
        sets_given += opened.payload_bytes > KEY_SET_BYTES;
    }
    return expect_no_answer(datagram);
}

/* From an address of no member: "I am `name`, and hold version 0". */
static void ask_for_keys(const char *name) {
    const struct seal_keyring old = keyring_of(1);
    const struct henge_address address = henge_node_address(hosts[0].node);
    const struct seal_envelope envelope = {.channel = CHANNEL_GOSSIP,
                                           .receiver = seal_address_tag(&address),
                                           .generation = host_stats(0).generation,
                                           .run = 1};
    static struct seal_sender sender; /* its counter keeps each packet from being a replay */
    struct host_datagram datagram = {.from = HOSTS_MAX - 1};
    uint8_t *message = datagram.data + SEAL_HEADER_BYTES;
    message[0] = TYPE_KEYS;
    store_u64(message + 2, henge_ring_hash(name, strlen(name)));
    message[35] = 9; /* a public key */
    datagram.bytes = seal_close(&old, &sender, &envelope, datagram.data, 67);
    hosts_deliver(&datagram);
    hosts_run(100);
}

Test(keys, go_to_the_addresses_of_members_only) {
    begin(3);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    step(KEY_INSTALL, 2);
    hosts_tap = count_sets;
    ask_for_keys("stranger");
    ask_for_keys("h2");
    cr_assert_eq(sets_given, 0);
    ask_for_keys("h1");
    cr_assert_eq(sets_given, 1);
    hosts_end();
}

static unsigned served;

/* A request from the first to the second. */
static enum henge_status echo(struct henge_messenger *messengers[2]) {
    const struct henge_message message = {
        .size_bytes = sizeof(message), .target = HENGE_TO_MEMBER, .slot = 1};
    struct henge_message_event event;
    cr_assert_eq(henge_request(messengers[0], &message, NULL), HENGE_OK);
    while (henge_messenger_next(messengers[0], &event) != HENGE_OK) { /* until its deadline */
        (void)henge_messenger_wait(messengers[0], 1);
        (void)henge_messenger_wait(messengers[1], 1);
        if (henge_messenger_next(messengers[1], &event) == HENGE_OK) {
            served++;
            cr_assert_eq(henge_reply(messengers[1], event.id, NULL, 0), HENGE_OK);
        }
    }
    return event.status;
}

Test(keys, a_connection_outlasts_a_change_but_not_with_the_old_key_alone) {
    struct henge_messenger *messengers[2];
    begin(2);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(henge_messenger_create(hosts[i].node, NULL, &messengers[i]), HENGE_OK);
    }
    cr_assert_eq(echo(messengers), HENGE_OK);
    const uint64_t streams = host_stats(1).streams_accepted;
    for (uint64_t key = 2; key <= 3; key++) {
        cr_assert_eq(echo(messengers), HENGE_OK);
        step(KEY_INSTALL, key);
        step(KEY_USE, key);
        step(KEY_REMOVE, key - 1);
    }
    cr_assert_eq(host_stats(1).streams_accepted, streams);
    messengers[0]->keys.changes = hosts[0].runtime->keys.changes; /* it stays with key 2 */
    cr_assert_eq(echo(messengers), HENGE_GONE);
    cr_assert_eq(served, 3);
    henge_messenger_destroy(messengers[0]);
    henge_messenger_destroy(messengers[1]);
    hosts_end();
}
