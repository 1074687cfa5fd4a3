/* bench/cluster/state.c - the state that all parts share, the names and addresses of its nodes,
 * and failure reporting. See cluster.h. */
#include "bench/cluster/cluster.h"
#include <stdio.h>

enum { ADDRESSES = 200 }; /* 127.0.1.1 .. 127.0.1.200: outgoing connections take no port there */

struct cluster cluster = {.ranks = 1, .ranks_on_machine = 1};

bool complain(const char *what, uint32_t number, const char *reason) {
    fprintf(stderr, "henge bench cluster: %s %u: %s\n", what, number, reason);
    return false;
}

void fail(const char *what, const char *reason) {
    fprintf(stderr, "henge bench cluster: %s: %s\n", what, reason);
    cluster.has_failed = true;
}

void phase_skip(const char *name, const char *reason) {
    fprintf(stderr, "henge bench cluster: skipping the phase %s: %s\n", name, reason);
    if (cluster.skipped == NULL) {
        cluster.skipped = json_object();
    }
    json_object_set_new(cluster.skipped, name, json_string(reason));
}

void node_name(uint32_t slot, char name[HENGE_NAME_BYTES]) {
    snprintf(name, HENGE_NAME_BYTES, "n%u", slot);
}

const char *node_bind(uint32_t slot, char text[HENGE_ADDRESS_TEXT_BYTES]) {
    const struct henge_address *former = &cluster.nodes[slot].address;
    if (former->family != 0) {
        return henge_address_format(former, text);
    }
    if (cluster.host[0] != '\0') {
        /* While a node is down, an outgoing connection could take its port if it were ephemeral. */
        snprintf(text, HENGE_ADDRESS_TEXT_BYTES, "%s:%u", cluster.host,
                 cluster.options.port + slot);
    } else {
        snprintf(text, HENGE_ADDRESS_TEXT_BYTES, "127.0.1.%u:0", 1 + slot % ADDRESSES);
    }
    return text;
}

const char *extra_member_bind(char text[HENGE_ADDRESS_TEXT_BYTES]) {
    snprintf(text, HENGE_ADDRESS_TEXT_BYTES, "%s:0",
             cluster.host[0] != '\0' ? cluster.host : "127.0.2.1");
    return text;
}

uint32_t own_nodes(void) {
    return cluster.options.nodes - cluster.options.servers;
}

uint32_t rank_of(uint32_t slot) {
    return slot < cluster.options.nodes ? slot * cluster.ranks / cluster.options.nodes : 0;
}

uint32_t rank_first_slot(uint32_t rank) {
    return (rank * cluster.options.nodes + cluster.ranks - 1) / cluster.ranks;
}

uint32_t nodes_per_rank(void) {
    return rank_first_slot(1);
}

uint32_t runtimes_shared(void) {
    return cluster.options.runtimes - cluster.options.has_seed_runtime;
}

uint32_t runtime_of(uint32_t slot) {
    const uint32_t first = cluster.options.has_seed_runtime;
    return slot < first ? 0 : first + (slot - first) % runtimes_shared();
}
