/* Somebody without the key, and clusters that are not this one. */
#include "tests/unit/hosts/attacker.h"
#include <criterion/criterion.h>

TestSuite(strangers, .fini = hosts_end, .timeout = 280);

Test(strangers, a_flood_of_joins_without_the_key_leaves_no_state_and_gets_no_reply) {
    enum { JOINS = 3000 };
    struct seal_keyring keyrings[3];
    struct seal_sender sender = {0};
    struct seal_opened opened;
    uint8_t other_key[32];
    attack_begin(2);
    const struct host_datagram join = attack_open(&attacker.recorded[0], &opened);
    cr_assert_eq(join.data[SEAL_HEADER_BYTES], MESSAGE_JOIN);
    hosts_key(2, other_key);
    cr_assert_eq(seal_keyring_init(&keyrings[0], NULL, ""), HENGE_OK);
    cr_assert_eq(seal_keyring_init(&keyrings[1], other_key, ""), HENGE_OK);
    keyrings[2] = keyrings[1];
    keyrings[2].keys[0].id = opened.envelope.key_id; /* that is in the clear */
    const uint64_t memory = host_memory(0);
    for (uint64_t i = 0; i < 3 * JOINS; i++) {
        struct host_datagram forged = join;
        opened.envelope.run = i + 1;
        (void)seal_close(&keyrings[i % 3], &sender, &opened.envelope, forged.data,
                         opened.payload_bytes);
        attack_send(forged, ATTACKER, 0);
    }
    const struct henge_stats stats = host_stats(0);
    cr_expect_eq(stats.packets_refused_plaintext, JOINS);
    cr_expect_eq(stats.packets_refused_key, JOINS);
    cr_expect_eq(stats.packets_refused_tag, JOINS);
    cr_expect_eq(stats.packets_forged, 3 * JOINS);
    cr_expect_eq(attacker.answers, 0);
    cr_expect_leq(host_memory(0), memory);
}

/* Types that a run with a crash, a leave, a restart and a change of keys does not send are made. */
Test(strangers, every_flipped_bit_in_every_type_of_message_is_refused) {
    uint64_t flipped = 0, types = 0;
    attack_begin(2);
    struct seal_keyring keyring;
    struct seal_sender sender = {0};
    cr_assert_eq(seal_keyring_init(&keyring, hosts[0].config.key, ""), HENGE_OK);
    for (uint8_t type = MESSAGE_JOIN; type <= MESSAGE_NOT_ME;
         type = type == MESSAGE_KEYS ? MESSAGE_PING : type + 1) {
        const struct seal_envelope envelope = {.channel = type >= MESSAGE_PING ? CHANNEL_DETECTOR
                                                                               : CHANNEL_GOSSIP,
                                               .receiver = hosts[0].node->replay_guard.run.tag,
                                               .run = 1};
        struct host_datagram datagram = {.data = {[SEAL_HEADER_BYTES] = type}};
        datagram.bytes = seal_close(&keyring, &sender, &envelope, datagram.data, 64);
        for (size_t bit = 0; bit < 8 * datagram.bytes; bit++, flipped++) {
            struct host_datagram damaged = datagram;
            damaged.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
            attack_send(damaged, ATTACKER, 0);
        }
        cr_assert_eq(attacker.answers, 0);
        types++;
    }
    cr_expect_eq(types, 19);
    cr_expect_eq(host_stats(0).packets_forged, flipped);
}

/* Hosts 0 to 2 are one cluster and 3 to 5 another, with the same key. Then 2 and 5 come back at
 * each other's address, as pods do. */
Test(strangers, two_clusters_that_exchange_addresses_stay_apart) {
    hosts_begin(1);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 6; i++) {
            const bool is_moved = i % 3 == 2 && round == 1;
            const int seed = (i < 3) != is_moved ? 0 : 3;
            if (hosts[i].node == NULL) {
                snprintf(hosts[i].config.label, sizeof(hosts[i].config.label), "of-%d", seed);
                cr_assert_eq(host_start(i), HENGE_OK);
                cr_assert(i == seed || host_join(i, seed, HOSTS_WAIT_MS) == HENGE_OK);
            }
        }
        hosts_run(round == 0 ? 5000 : 120000);
        if (round == 0) {
            host_stop(2);
            host_stop(5);
        }
    }
    for (int i = 0; i < 6; i++) {
        cr_expect_eq(host_stats(i).members_alive, 3, "host %d", i);
    }
    cr_expect_null(host_member(0, 3));
    cr_expect_null(host_member(3, 0));
    cr_expect_gt(host_stats(2).packets_refused_tag, 0);
}

Test(strangers, from_outside_of_the_networks_are_refused_even_with_the_key) {
    uint8_t byte;
    attack_begin(1);
    cr_assert_eq(henge_config_set(&hosts[1].config, "networks", "127.0.0.2", NULL, 0), HENGE_OK);
    cr_assert_eq(henge_config_set(&hosts[1].config, "advertise", "127.0.0.2:7001", NULL, 0),
                 HENGE_OK);
    cr_assert_eq(host_start(1), HENGE_OK);
    cr_expect_eq(host_join(0, 1, 3000), HENGE_TIMEOUT);
    cr_expect_gt(host_stats(1).packets_refused_network, 0);
    const int stream = hosts_connect(ATTACKER, 1);
    hosts_run(100);
    cr_expect_eq(host_read(ATTACKER, stream, &byte, 1), 0);
    cr_expect_eq(host_stats(1).packets_sent, 0);
    host_close(ATTACKER, stream);
}

/* Each sends one byte, 500 of them in a second. The two members can only ping over streams. */
Test(strangers, ten_thousand_slow_connections_keep_no_member_out) {
    enum { CONNECTIONS = 10000, AT_ONCE = 100, OPEN_MAX = 700 };
    int streams[OPEN_MAX];
    uint8_t byte = 200;
    attack_begin(2);
    attacker.is_jamming = true;
    hosts_run(3000);
    const uint64_t memory = host_memory(0), streamed = host_stats(1).probes_streamed;
    for (int i = 0; i < CONNECTIONS + OPEN_MAX; i++) {
        int *stream = &streams[i % OPEN_MAX];
        if (i >= OPEN_MAX) {
            cr_assert(i >= CONNECTIONS || host_read(ATTACKER, *stream, &byte, 1) == 0,
                      "%d is still open", i);
            host_close(ATTACKER, *stream);
        }
        if (i < CONNECTIONS) {
            *stream = hosts_connect(ATTACKER, 0);
            cr_assert_eq(host_write(ATTACKER, *stream, &byte, 1), 1);
        }
        if (i % AT_ONCE == AT_ONCE - 1) {
            hosts_run(200);
        }
    }
    cr_expect_gt(host_stats(1).probes_streamed, streamed + 5);
    cr_expect_eq(host_stats(1).accusations, 0);
    cr_expect_leq(host_memory(0), memory + 4096);
}
