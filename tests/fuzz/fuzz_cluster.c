/* Three whole nodes. The input says what their operators do, and what becomes of each packet
 * between them. */
#include "base/hash.h"
#include "core/service/node_census.h"
#include "core/service/node_topology.h"
#include "core/managed/record/topology_record.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/meddling.h"

enum { NODES = 3, ACTS_MAX = 8 };

static struct henge_reader *readers[NODES];

static void start(int host) {
    ASSERT(host_start(host) == HENGE_OK);
    ASSERT(henge_reader_create(hosts[host].node, "fuzz", &readers[host]) == HENGE_OK);
    (void)host_join(host, (host + 1) % NODES, 0);
}

static void stop(int host) {
    henge_reader_destroy(readers[host]);
    host_stop(host);
}

/* The high bits of `what` choose the epoch and the cluster. The later epochs have a delta that is
 * too large for a datagram. */
static enum henge_status adopt(int host, uint8_t what) {
    enum { FENCES = 400 };
    static struct topology_fence fences[FENCES];
    struct topology_member owner = {.name = "h1", .vnodes = 2, .weight = 1, .next_weight = 1};
    const struct topology_record record = {.cluster_id = 1U + what / 128,
                                           .epoch = 1U + what / 16 % 8,
                                           .replicas = 1,
                                           .members_count = 1,
                                           .fences_count = FENCES,
                                           .members = &owner,
                                           .fences = fences};
    for (uint64_t i = 0; i < FENCES; i++) {
        fences[i].until = i << 54 | hash64_pair(i, record.epoch > 4 && i < FENCES / 2) >> 10;
    }
    fences[FENCES - 1].until = UINT64_MAX;
    struct memory memory;
    uint8_t *bytes;
    size_t size;
    memory_init(&memory, NULL);
    ASSERT(topology_record_encode(&memory, &record, &bytes, &size) == HENGE_OK);
    const enum henge_status status = node_topology_adopt(hosts[host].node, bytes, size);
    memory_release(&memory, bytes, size, HENGE_MEMORY_RING);
    return status;
}

static enum henge_status take_census(int host) {
    const uint64_t names[NODES] = {hash64_text("h0"), hash64_text("h1"), hash64_text("h2")};
    struct node_census *census;
    struct census_answer answer;
    const enum henge_status status =
        node_census_begin(hosts[host].node, CENSUS_PROMPT, names, NODES, -1, &census);
    hosts_run(100);
    for (int answers = 1; status == HENGE_OK && node_census_next(census, &answer); answers++) {
        ASSERT(answers <= NODES && answer.index < NODES);
    }
    node_census_end(hosts[host].node, census);
    return status;
}

static enum henge_status act(int host, uint8_t what) {
    const struct henge_ring_member owner = {
        .size_bytes = sizeof(owner), .name = "h1", .vnodes = 2, .weight = 1};
    struct henge_node *node = hosts[host].node;
    struct henge_messenger *messenger;
    uint8_t key[32];
    switch (what % 16) {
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
    case 8: /* now and then under the name of another */
        stop(host);
        hosts[host].config.name[1] = (char)('0' + (host + what / 128) % NODES);
        start(host);
        return HENGE_OK;
    case 9:
        ASSERT(henge_messenger_create(node, NULL, &messenger) == HENGE_OK);
        (void)!henge_broadcast(messenger, "all", 3);
        henge_messenger_destroy(messenger);
        return HENGE_OK;
    case 10:
        return henge_node_set_weight(node, what / 16);
    case 11:
        return henge_node_set_ring_state(node,
                                         what < 128 ? HENGE_RING_DRAINING : HENGE_RING_ACTIVE);
    case 12:
        return henge_node_set_health(node, what / 16 % 3);
    case 13:
        return adopt(host, what);
    case 14:
        return take_census(host);
    default:
        return HENGE_OK;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint8_t acts[ACTS_MAX][2];
    meddling_begin(data, size, NODES, EVERY_MESSAGE);
    const uint8_t choice = script_next();
    const int count = 1 + choice % ACTS_MAX;
    for (int i = 0; i < 2 * count; i++) {
        acts[i / 2][i % 2] = script_next();
    }
    for (int host = NODES - 1; host >= 0; host--) {
        hosts[host].config.verify_members = choice >= 128;
        start(host);
    }
    for (int i = 0; i < count; i++) {
        (void)act(acts[i][0] % NODES, acts[i][1]);
        hosts_run(20 + 2u * acts[i][0]);
    }
    for (int host = 0; host < NODES; host++) {
        stop(host);
    }
    return 0;
}
