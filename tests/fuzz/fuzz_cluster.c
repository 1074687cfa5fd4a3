/* Three whole nodes, and a member's powers on the network between them: the input says what their
 * operators do, and what becomes of each datagram. It is lost, doubled, sent elsewhere, or
 * decrypted, changed and encrypted again. Changing real traffic reaches what random bytes do not:
 * the names, generations and request numbers are right. */
#include "io/seal.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/hosts.h"

enum { NODES = 3, ACTS_MAX = 8, MESSAGE_MAX = 1300 };

static struct bytes_reader script;
static struct seal_keyring keyring;
static struct henge_reader *readers[NODES];

static uint8_t next(void) {
    return bytes_get_u8(&script); /* 0 at its end */
}

static bool meddle(struct host_datagram *datagram) {
    enum { LOSE = 1, DOUBLE, MISDIRECT, SET, ADD, EXTREME, RESIZE, REPLACE, WAYS = 16 };
    static struct seal_sender sender;
    const int way = next() % WAYS;
    uint8_t *message = datagram->data + SEAL_HEADER_BYTES;
    struct seal_opened opened;
    if (way == DOUBLE) {
        hosts_deliver(datagram);
    }
    if (way <= DOUBLE || way > REPLACE ||
        !seal_open(&keyring, datagram->data, datagram->bytes, &opened)) {
        return way != LOSE;
    }
    size_t bytes = opened.payload_bytes < MESSAGE_MAX ? opened.payload_bytes : MESSAGE_MAX;
    size_t at = bytes_get_u16(&script) % bytes;
    const uint8_t value = next();
    if (way == MISDIRECT) {
        datagram->to = value % NODES;
    } else if (way == SET || way == ADD) {
        message[at] = (uint8_t)(value + (way == ADD ? message[at] : 0));
    } else if (way == EXTREME) {
        memset(message + at, value < 128 ? 0 : 0xff, 1u << value % 4);
    } else if (way == RESIZE) {
        bytes = at + value % 64;
    } else { /* another type, with the head of this one */
        message[0] = value % 40;
        opened.channel = message[0] < 32 ? 1 : 2;
        for (bytes = 18; at > 0; at--) {
            message[bytes++] = next();
        }
    }
    datagram->bytes = seal_close(&keyring, &sender, datagram->data, bytes, opened.channel,
                                 way == MISDIRECT ? 0 : opened.destination_generation);
    return true;
}

static void start(int host) {
    ASSERT(host_start(host) == HENGE_OK);
    ASSERT(henge_reader_create(hosts[host].node, "fuzz", &readers[host]) == HENGE_OK);
    (void)host_join(host, (host + 1) % NODES, 0);
}

static void stop(int host) {
    henge_reader_destroy(readers[host]);
    host_stop(host);
}

static enum henge_status act(int host, uint8_t what) {
    const struct henge_ring_member owner = {
        .size_bytes = sizeof(owner), .name = "h1", .vnodes = 2, .weight = 1};
    struct henge_node *node = hosts[host].node;
    struct henge_messenger *messenger;
    uint8_t key[32];
    switch (what % 10) {
    case 1:
        return henge_node_leave(node, 0);
    case 2:
        return host_join(host, (host + 2) % NODES, 0);
    case 3:
        return henge_node_set_metadata(node, "zone", what < 128 ? "a" : "b");
    case 4:
        return henge_node_evict(node, "h1");
    case 5:
        return henge_node_install_ring(node, what, &owner, 1, NULL, 0);
    case 6:
        hosts_key(what, key);
        return henge_keys_install(node, key, 200, NULL, 0);
    case 7:
        hosts[host].is_cut_off = !hosts[host].is_cut_off;
        return HENGE_OK;
    case 8:
        stop(host);
        start(host);
        return HENGE_OK;
    case 9:
        ASSERT(henge_messenger_create(node, NULL, &messenger) == HENGE_OK);
        (void)!henge_broadcast(messenger, "all", 3);
        henge_messenger_destroy(messenger);
        return HENGE_OK;
    default:
        return HENGE_OK;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint8_t acts[ACTS_MAX][2];
    script = bytes_reader_of(data, size);
    for (int i = 0; i < 2 * ACTS_MAX; i++) {
        acts[i / 2][i % 2] = next();
    }
    hosts_begin(1);
    hosts_tap = meddle;
    ASSERT(seal_keyring_init(&keyring, hosts[0].config.key, "") == HENGE_OK);
    for (int host = NODES - 1; host >= 0; host--) {
        ASSERT(henge_config_set(&hosts[host].config, "preset", "local", NULL, 0) == HENGE_OK);
        start(host);
    }
    for (int i = 0; i < ACTS_MAX; i++) {
        (void)act(acts[i][0] % NODES, acts[i][1]);
        hosts_run(20 + 2u * acts[i][0]);
    }
    for (int host = 0; host < NODES; host++) {
        stop(host);
    }
    return 0;
}
