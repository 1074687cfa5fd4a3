/* tests/unit/hosts/attacker.c - see attacker.h. */
#include "tests/unit/hosts/attacker.h"
#include "base/hash.h"
#include <criterion/criterion.h>

struct attacker attacker;

static struct seal_keyring stolen;
static struct host_datagram lie;

static bool listen_in(struct host_datagram *datagram) {
    if (datagram->to == ATTACKER) {
        attacker.answers++;
        attacker.last_answer = *datagram;
    } else if (attacker.recorded_count < RECORDED_MAX) {
        attacker.recorded[attacker.recorded_count++] = *datagram;
    }
    return !attacker.is_jamming;
}

void attack_add_host(int host) {
    cr_assert_eq(host_start(host), HENGE_OK);
    cr_assert(host == 0 || host_join(host, 0, HOSTS_WAIT_MS) == HENGE_OK);
}

static void begin(int count) {
    attacker.as = (struct disguise){hash64_text("liar"), 1, 1, ATTACKER};
    hosts_tap = listen_in;
    cr_assert_eq(seal_keyring_init(&stolen, hosts[0].config.key, ""), HENGE_OK);
    for (int i = 0; i < count; i++) { /* at one time, so their generations are equal */
        cr_assert_eq(host_start(i), HENGE_OK);
    }
    for (int i = 1; i < count; i++) {
        cr_assert_eq(host_join(i, 0, HOSTS_WAIT_MS), HENGE_OK);
    }
    cr_assert(hosts_settle());
}

void attack_begin(int count) {
    hosts_begin(1);
    begin(count);
}

void attack_begin_guarded(int count) {
    hosts_begin(1);
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.verify_members = 1;
        hosts[i].config.exchange_keys = 0;
    }
    begin(count);
}

void attack_send(struct host_datagram datagram, int from, int to) {
    struct henge_runtime *runtime = hosts[to].runtime;
    uint64_t next_ns;
    datagram.from = from;
    datagram.to = to;
    hosts_deliver(&datagram);
    cr_assert_eq(henge_runtime_poll(runtime, runtime_now_ns(runtime), &next_ns), HENGE_OK);
}

struct host_datagram attack_open(const struct host_datagram *datagram, struct seal_opened *out) {
    struct host_datagram copy = *datagram;
    cr_assert(seal_open(&stolen, copy.data, copy.bytes, out));
    return copy;
}

struct bytes_writer lie_begin(enum message_type type) {
    struct bytes_writer writer =
        bytes_writer_of(lie.data + SEAL_HEADER_BYTES, sizeof(lie.data) - SEAL_OVERHEAD_BYTES);
    message_header_put(&writer, &(struct message_header){(uint8_t)type, attacker.as.name_hash,
                                                         attacker.as.generation});
    return writer;
}

void lie_send(const struct bytes_writer *writer, int to) {
    const bool is_probe = writer->start[0] >= MESSAGE_PING;
    const struct seal_envelope envelope = {.channel = is_probe ? CHANNEL_DETECTOR : CHANNEL_GOSSIP,
                                           .receiver = hosts[to].node->replay_guard.run.tag,
                                           .run = attacker.as.run};
    struct host_datagram sealed = lie;
    cr_assert_not(writer->failed);
    sealed.bytes =
        seal_close(&stolen, &attacker.sender, &envelope, sealed.data, bytes_written(writer));
    attack_send(sealed, attacker.as.host, to);
}

void lie_put_update(struct bytes_writer *writer, struct update update,
                    const struct record_fields *fields) {
    uint8_t encoded[HENGE_DATAGRAM_BYTES];
    if (fields != NULL) {
        struct bytes_writer record = bytes_writer_of(encoded, sizeof(encoded));
        record_encode(&record, fields);
        update.encoded = encoded;
        update.encoded_bytes = (uint16_t)bytes_written(&record);
    }
    wire_update_put(writer, &update);
}

void lie_update(struct update update, const struct record_fields *fields, int to) {
    struct bytes_writer writer = lie_begin(MESSAGE_GOSSIP);
    bytes_put_u16(&writer, 1);
    lie_put_update(&writer, update, fields);
    lie_send(&writer, to);
}

const struct member *host_member(int at, int subject) {
    const struct membership *membership = hosts[at].node->gossip->membership;
    const uint32_t slot = membership_find(membership, hash64_text(hosts[subject].config.name));
    return slot != UINT32_MAX ? membership_member(membership, slot) : NULL;
}

uint64_t host_memory(int host) {
    const struct henge_stats stats = host_stats(host);
    uint64_t bytes = 0;
    for (size_t tag = 0; tag < sizeof(stats.memory_bytes) / sizeof(stats.memory_bytes[0]); tag++) {
        bytes += stats.memory_bytes[tag];
    }
    return bytes;
}
