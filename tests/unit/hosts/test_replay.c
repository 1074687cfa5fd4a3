/* Somebody records the traffic of a cluster and sends it again. */
#include "core/roles/io_role_internal.h"
#include "tests/unit/hosts/attacker.h"
#include <criterion/criterion.h>

TestSuite(replay, .fini = hosts_end, .timeout = 280);

static uint64_t refused(int host) {
    const struct henge_stats stats = host_stats(host);
    return stats.packets_refused_replay + stats.packets_misdirected;
}

/* The first that `from` has sent to `to`, from this one on. */
static struct host_datagram recorded(enum message_type type, int from, int to, size_t first) {
    for (size_t i = first; i < attacker.recorded_count; i++) {
        struct seal_opened opened;
        const struct host_datagram copy = attack_open(&attacker.recorded[i], &opened);
        if (copy.from == from && copy.to == to && copy.data[SEAL_HEADER_BYTES] == type &&
            opened.envelope.channel != CHANNEL_CHALLENGE) {
            return attacker.recorded[i];
        }
    }
    cr_assert_fail("no message of type %d from %d to %d", type, from, to);
    return attacker.recorded[0];
}

Test(replay, of_a_whole_run_is_refused_by_every_member_without_an_answer) {
    attack_begin(6);
    hosts_run(30000);
    host_stop(5);
    cr_assert_eq(henge_node_leave(hosts[4].node, HOSTS_WAIT_MS), HENGE_OK);
    host_stop(4);
    cr_assert(hosts_settle());
    const size_t count = attacker.recorded_count;
    cr_assert(count > 300 && count < RECORDED_MAX, "%zu", count);
    hosts_run(3000); /* what was recorded last is overtaken */
    for (int to = 0; to < 4; to++) {
        const uint64_t before = refused(to), memory = host_memory(to);
        for (size_t i = 0; i < count; i++) {
            attack_send(attacker.recorded[i], ATTACKER, to);
            attack_send(attacker.recorded[i], attacker.recorded[i].from, to);
        }
        cr_expect_eq(refused(to) - before, 2 * count);
        cr_expect_leq(host_memory(to), memory);
    }
    cr_expect_eq(attacker.answers, 0);
}

Test(replay, to_a_new_process_gets_one_answer_at_most_and_no_larger_one) {
    attack_begin(3);
    hosts_run(10000);
    const size_t count = attacker.recorded_count;
    hosts_end();
    cr_assert_eq(host_start(0), HENGE_OK);
    for (size_t i = 0; i < count; i++) {
        const uint64_t before = attacker.answers;
        attack_send(attacker.recorded[i], ATTACKER, 0);
        attack_send(attacker.recorded[i], ATTACKER, 0);
        cr_assert_leq(attacker.answers, before + 1);
        cr_assert(attacker.answers == before ||
                  attacker.last_answer.bytes <= attacker.recorded[i].bytes);
    }
    hosts_run(3000);
    cr_expect_gt(host_stats(0).packets_challenged, 0);
    cr_expect_eq(host_stats(0).gossip_updates_received, 0);
    cr_expect_null(host_member(0, 1));
}

Test(replay, of_a_join_from_its_senders_address_makes_it_join_nobody) {
    attack_begin(2);
    const struct host_datagram join = recorded(MESSAGE_JOIN, 1, 0, 0);
    hosts_run(3000);
    cr_assert_eq(host_start(2), HENGE_OK);
    attack_send(join, 1, 2);
    hosts_run(3000);
    cr_expect_eq(host_stats(2).packets_challenged, 1);
    cr_expect_null(host_member(2, 1));
}

/* A NOT_ME from a member's address ends that member at once. */
Test(replay, of_a_ping_to_another_member_obtains_no_not_me) {
    attack_begin(3);
    hosts_run(5000);
    cr_assert_eq(member_generation(host_member(0, 1)), member_generation(host_member(0, 2)));
    for (int round = 0; round < 10; round++) {
        /* A new packet of 2 arrives from the address of 1, and then the pings to 1 go to 2. */
        size_t first = attacker.recorded_count;
        attacker.is_jamming = true;
        hosts_run(300);
        for (size_t i = first; i < attacker.recorded_count; i++) {
            const struct host_datagram datagram = attacker.recorded[i];
            if (datagram.from == 2 && datagram.to == 0) {
                attack_send(datagram, 1, 0);
            } else if (datagram.from == 0 && datagram.to == 1) {
                attack_send(datagram, ATTACKER, 2);
            }
        }
    }
    cr_expect_gt(host_stats(2).packets_misdirected, 0);
    cr_expect_eq(attacker.answers, 0);
}

static uint8_t request[PACKET_BYTES_MAX];
static size_t request_bytes;

static void record_request(const void *bytes, size_t count) {
    if (request_bytes == 0) {
        memcpy(request, bytes, request_bytes = count);
    }
}

Test(replay, of_a_stream_gets_no_byte) {
    attack_begin(2);
    hosts_stream_tap = record_request;
    attacker.is_jamming = true; /* so they ping over streams */
    hosts_run(3000);
    cr_assert_gt(host_stats(0).probes_streamed + host_stats(1).probes_streamed, 0);
    for (int to = 0; to < 2; to++) {
        uint8_t byte;
        const int stream = hosts_connect(ATTACKER, to);
        cr_assert_eq(host_write(ATTACKER, stream, request, request_bytes), (int)request_bytes);
        hosts_run(500);
        cr_expect_eq(host_read(ATTACKER, stream, &byte, 1), 0, "closed, without a byte");
        host_close(ATTACKER, stream);
    }
    cr_expect_eq(host_stats(0).packets_refused_replay + host_stats(1).packets_refused_replay, 1);
}

/* Seals it again without a run ID. */
static struct host_datagram unprotected(struct host_datagram datagram) {
    struct seal_opened opened;
    struct seal_keyring keyring;
    struct seal_sender sender = {0};
    cr_assert_eq(seal_keyring_init(&keyring, hosts[0].config.key, ""), HENGE_OK);
    datagram = attack_open(&datagram, &opened);
    opened.envelope.run = 0;
    (void)seal_close(&keyring, &sender, &opened.envelope, datagram.data, opened.payload_bytes);
    return datagram;
}

Test(replay, of_an_old_version_is_never_answered) {
    attack_begin(2);
    attack_add_host(2);
    attack_send(unprotected(recorded(MESSAGE_JOIN, 1, 0, 0)), ATTACKER, 2);
    cr_expect_eq(attacker.answers, 0);
    cr_expect_eq(host_stats(2).packets_refused_old_version, 1);
    cr_expect(hosts_settle());
}

Test(replay, protection_does_not_lock_out_a_machine_that_was_set_back_to_a_snapshot) {
    attack_begin(3);
    struct seal_sender *sender = &hosts[1].runtime->io->sender;
    const uint64_t received = host_stats(0).packets_received;
    sender->counter -= 3600 * NS_PER_S;
    sender->ahead_ns -= 3600 * NS_PER_S;
    sender->wall_ahead_ns -= 3600 * (int64_t)NS_PER_S;
    hosts_run(20000);
    cr_expect_gt(host_stats(0).packets_received, received);
    cr_expect_eq(host_stats(0).packets_refused_replay, 0);
    cr_expect_eq(host_member(0, 1)->status, HENGE_ALIVE);
}

/* The seed of host 1 is the address of host 5, and a router passes it on to host 0. */
static bool translate(struct host_datagram *datagram) {
    datagram->to = datagram->from == 1 && datagram->to == 5 ? 0 : datagram->to;
    datagram->from = datagram->from == 0 && datagram->to == 1 ? 5 : datagram->from;
    return true;
}

Test(replay, protection_lets_a_node_join_through_an_address_that_the_seed_does_not_know) {
    attack_begin(1);
    hosts_tap = translate;
    cr_assert_eq(host_start(1), HENGE_OK);
    cr_assert_eq(host_join(1, 5, 200), HENGE_OK, "the first JOIN, which is repeated after 250 ms");
    hosts_run(10000);
    cr_expect(hosts_settle());
    cr_expect_eq(refused(0) + refused(1), 0);
}
