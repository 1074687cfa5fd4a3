/* Somebody with the key lies. */
#include "base/hash.h"
#include "tests/support/tier.h"
#include "tests/unit/hosts/attacker.h"
#include <criterion/criterion.h>

TestSuite(liar, .fini = hosts_end, .timeout = 280);

static struct update about(int host, uint64_t generation, uint32_t version, uint8_t status) {
    return (struct update){.name_hash = hash64_text(hosts[host].config.name),
                           .liveness = {generation, version, .status = status}};
}

/* The record of host 1 under another name. */
static struct record_fields fields_named(const char *name) {
    struct record_fields fields;
    record_fields_of(host_member(1, 1)->record, &fields);
    fields.name = name;
    fields.name_bytes = (uint8_t)strlen(name);
    return fields;
}

static void announce(const struct record_fields *fields, int to) {
    lie_update((struct update){.liveness = {fields->generation, 0, .status = HENGE_ALIVE}}, fields,
               to);
}

Test(liar, a_member_survives_verdicts_at_the_highest_and_lowest_incarnations) {
    const uint32_t versions[] = {0, VERSION_OF_LEAVE - 1, VERSION_OF_LEAVE, VERSION_MAX,
                                 UINT32_MAX};
    attack_begin(3);
    for (size_t i = 0; i < 6 * 2 * sizeof(versions) / sizeof(versions[0]); i++) {
        const uint64_t own = member_generation(host_member(1, 1));
        const uint64_t generations[] = {
            0, 1, own, own + GENERATION_AHEAD_MAX_MS - 1000000, INT64_MAX, UINT64_MAX};
        const struct update verdict =
            about(1, generations[i % 6], versions[i / 12], i / 6 % 2 ? HENGE_DEAD : HENGE_SUSPECT);
        lie_update(verdict, NULL, 0);
        lie_update(verdict, NULL, 2);
        cr_assert(hosts_settle(), "generation %zu, version %zu", i % 6, i / 12);
    }
}

Test(liar, a_million_announced_members_leave_the_memory_flat, TIER_CI_SANITIZED_LONG) {
    enum { ANNOUNCED = 1000000, IN_ONE = 8 };
    uint64_t memory = 0;
    attack_begin(2);
    for (uint32_t i = 0; i < ANNOUNCED;) {
        struct bytes_writer writer = lie_begin(MESSAGE_GOSSIP);
        bytes_put_u16(&writer, IN_ONE);
        for (const uint32_t end = i + IN_ONE; i < end; i++) {
            char name[24];
            uint8_t encoded[RECORD_ENCODED_BYTES_MAX];
            snprintf(name, sizeof(name), "flood-%u", i);
            const struct record_fields fields = fields_named(name);
            struct bytes_writer record = bytes_writer_of(encoded, sizeof(encoded));
            record_encode(&record, &fields);
            wire_update_put(
                &writer,
                &(struct update){.liveness = {fields.generation, 0, .status = (uint8_t)(i % 3)},
                                 .encoded = encoded,
                                 .encoded_bytes = (uint16_t)bytes_written(&record)});
        }
        lie_send(&writer, 0);
        memory = i == ANNOUNCED / 10 ? host_memory(0) : memory;
        cr_assert(memory == 0 || i % 8000 != 0 || host_memory(0) <= memory, "after %u", i);
    }
    cr_expect_gt(host_stats(0).members_refused, ANNOUNCED / 2);
}

Test(liar, oversized_metadata_is_refused_whole) {
    static char value[HENGE_METADATA_BYTES];
    memset(value, 'v', sizeof(value));
    attack_begin(2);
    struct record_fields fields = fields_named("large");
    fields.metadata_count = 1;
    fields.metadata[0] = (struct record_pair){"k", value, 1, HENGE_METADATA_BYTES - 2};
    announce(&fields, 0);
    cr_expect_eq(host_stats(0).packets_malformed, 1);
    cr_expect_eq(host_stats(0).members_alive, 2);
    fields.metadata[0].value_bytes--;
    announce(&fields, 0);
    cr_expect_eq(host_stats(0).members_alive, 3, "the largest that is allowed");
}

/* Wherever a length or count stands, it gets its turn. Probes have neither, and are cut instead. */
Test(liar, extreme_values_at_every_place_of_every_message_break_nothing) {
    const uint32_t extremes[] = {0, 0x7fffffff, 0x80000000, 0xfffffffe, 0xffffffff};
    uint64_t seen = 0;
    attack_begin(4);
    cr_assert_eq(henge_node_leave(hosts[3].node, HOSTS_WAIT_MS), HENGE_OK);
    attacker.is_jamming = true;
    cr_assert_eq(henge_node_set_weight(hosts[1].node, 2), HENGE_OK);
    hosts_run(3000);
    attacker.is_jamming = false;
    hosts_run(60000);
    attacker.is_jamming = true;
    for (size_t i = 0, count = attacker.recorded_count; i < count; i++) {
        struct seal_opened opened;
        const struct host_datagram datagram = attack_open(&attacker.recorded[i], &opened);
        const uint8_t *message = datagram.data + SEAL_HEADER_BYTES;
        const size_t places = (seen >> message[0] & 1) != 0 ? 0 : opened.payload_bytes;
        seen |= UINT64_C(1) << message[0];
        for (size_t way = MESSAGE_HEADER_BYTES * 15; way < places * 15; way++) {
            struct bytes_writer writer = lie_begin(message[0]);
            const uint32_t width = 1u << way % 3, extreme = extremes[way / 3 % 5];
            const uint32_t value = extreme >> (32 - 8 * width);
            bytes_put(&writer, message + MESSAGE_HEADER_BYTES, places - MESSAGE_HEADER_BYTES);
            memcpy(writer.start + way / 15, &value, width);
            lie_send(&writer, 0);
        }
        for (size_t bytes = 1; bytes < places && message[0] >= MESSAGE_PING; bytes++) {
            const uint64_t malformed = host_stats(0).packets_malformed;
            struct bytes_writer writer = lie_begin(message[0]);
            writer.at = writer.start + bytes;
            lie_send(&writer, 0);
            cr_assert_eq(host_stats(0).packets_malformed, malformed + 1, "cut after %zu", bytes);
        }
    }
    cr_expect_geq(__builtin_popcountll(seen), 11);
    cr_expect_gt(host_stats(0).packets_malformed, 1000);
    cr_expect_eq(host_member(0, 0)->status, HENGE_ALIVE);
}

/* The record of an intruder has the address of host 1. It comes before or after that host has
 * joined, together with a NOT_ME and a verdict about host 1, in each order. */
Test(liar, taking_over_an_address_ends_the_intruder_and_not_the_member) {
    static const char *const orders[] = {"JRNV", "JRVN", "JNRV", "JNVR", "JVRN", "JVNR",
                                         "RJNV", "RJVN", "RNJV", "RNVJ", "RVJN", "RVNJ",
                                         "NJRV", "NJVR", "NRJV", "NRVJ", "NVJR", "NVRJ",
                                         "VJRN", "VJNR", "VRJN", "VRNJ", "VNJR", "VNRJ"};
    for (size_t i = 0; i < sizeof(orders) / sizeof(orders[0]); i++) {
        attack_begin(1);
        cr_assert_eq(host_start(1), HENGE_OK);
        const struct record_fields intruder = fields_named("intruder");
        for (const char *step = orders[i]; *step != '\0'; step++, hosts_run(10)) {
            if (*step == 'J') {
                cr_assert_eq(host_join(1, 0, HOSTS_WAIT_MS), HENGE_OK);
            } else if (*step == 'R') {
                announce(&intruder, 0);
            } else if (*step == 'V') {
                lie_update(about(1, intruder.generation, 0, HENGE_DEAD), NULL, 0);
            } else {
                const uint8_t status = host_member(0, 1) != NULL ? host_member(0, 1)->status : 0;
                struct bytes_writer writer = lie_begin(MESSAGE_NOT_ME);
                bytes_put_u32(&writer, 1);
                bytes_put_u64(&writer, hash64_text("h1"));
                bytes_put_u64(&writer, intruder.generation);
                lie_send(&writer, 0);
                cr_assert(host_member(0, 1) == NULL || host_member(0, 1)->status == status);
            }
        }
        cr_assert(hosts_settle(), "%s", orders[i]);
        cr_expect_eq(host_member(0, 1)->status, HENGE_ALIVE, "%s", orders[i]);
        hosts_end();
    }
}

Test(liar, the_leave_of_an_invented_generation_ends_nobody_where_verdicts_are_verified) {
    attack_begin(2);
    hosts[2].config.verify_verdicts = 1;
    attack_add_host(2);
    cr_assert(hosts_settle());
    struct record_fields fields = fields_named("h1");
    const struct update leave = {
        .liveness = {++fields.generation, VERSION_OF_LEAVE, .status = HENGE_LEFT},
        .proof = {.kind = PROOF_OWNER}};
    seal_one_way(leave.proof.bytes, fields.leave_commitment);
    lie_update(leave, &fields, 2);
    cr_expect_eq(host_member(2, 1)->status, HENGE_SUSPECT);
    lie_update(leave, &fields, 0);
    cr_expect_eq(host_member(0, 1)->status, HENGE_LEFT, "without the setting");
    cr_expect(hosts_settle());
}

/* The network of hosts.h goes by ports, so the attacker gets what is sent to this address. */
Test(liar, cannot_make_a_member_contact_an_address_outside_of_its_networks) {
    attack_begin(2);
    cr_assert_eq(henge_config_set(&hosts[2].config, "networks", "127.0.0.0/24", NULL, 0), HENGE_OK);
    attack_add_host(2);
    host_stop(0);
    struct record_fields fields = fields_named("outside");
    host_stop(1);
    fields.role = fields.region = fields.zone = "";
    fields.address = host_address(ATTACKER);
    fields.address.bytes[1] = 1;
    announce(&fields, 2);
    cr_assert_eq(host_stats(2).members_alive, 4);
    hosts_run(60000);
    cr_expect_eq(host_stats(2).members_alive, 1);
    cr_expect_gt(host_stats(2).packets_dropped_send, 0);
    cr_expect_eq(attacker.answers, 0);
}

Test(liar, a_malformed_message_about_keys_is_counted) {
    attack_begin(1);
    const struct bytes_writer writer = lie_begin(MESSAGE_KEYS);
    lie_send(&writer, 0);
    cr_expect_eq(host_stats(0).packets_malformed, 1);
}
