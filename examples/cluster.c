/* cluster.c - forms a cluster of six nodes in one process, and looks up keys before and after one
 * of them crashes. Each node has its own threads and sockets, as it would on its own machine.
 * Build: cc cluster.c $(pkg-config --cflags --libs henge) */
#include <henge/henge.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

enum { NODES = 6, ZONES = 3, REPLICAS = 3, TIMEOUT_MS = 60000, POLL_MS = 10 };

static const char *const keys[] = {"user:17", "user:4711", "cart:9", "video:cat"};

/* Opens a node that is named after its zone: a1, b1, c1, a2 and so on. It joins `seed`, if any. */
static bool open_node(int index, struct henge_node *seed, struct henge_node **node_out) {
    struct henge_config config;
    char reason[HENGE_REASON_BYTES] = "";
    const int zone = 'a' + index % ZONES;
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    snprintf(config.zone, sizeof(config.zone), "%c", zone);
    snprintf(config.name, sizeof(config.name), "%c%d", zone, 1 + index / ZONES);
    if (seed != NULL) {
        const struct henge_address address = henge_node_address(seed);
        henge_address_format(&address, config.seeds[config.seeds_count++]);
    }
    if (henge_config_set(&config, "bind", "127.0.0.1:0", reason, sizeof(reason)) != HENGE_OK ||
        henge_config_set(&config, "insecure", "yes", reason, sizeof(reason)) != HENGE_OK ||
        henge_open(&config, NULL, TIMEOUT_MS, node_out, reason, sizeof(reason)) != HENGE_OK) {
        fprintf(stderr, "cluster: cannot open %s: %s\n", config.name, reason);
        return false;
    }
    return true;
}

static bool print_owners(const struct henge_view *view) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        const uint64_t hash = henge_ring_hash(keys[i], strlen(keys[i]));
        struct henge_owners found;
        if (henge_view_locate_all(view, hash, REPLICAS, &found) != HENGE_OK) {
            fprintf(stderr, "cluster: %s has too few owners\n", keys[i]);
            return false;
        }
        printf("%-10s is owned by", keys[i]);
        for (uint32_t rank = 0; rank < found.owners_count; rank++) {
            printf(" %s", henge_ring_name(ring, found.owners[rank].endpoint.slot));
        }
        printf("\n");
    }
    return true;
}

/* Waits for a ring of this size, and looks up the keys in it. See watch.c for how to wait for an
 * event instead of polling. */
static bool look_up_in_ring_of(size_t members, struct henge_reader *reader) {
    for (int waited_ms = 0; waited_ms < TIMEOUT_MS; waited_ms += POLL_MS) {
        const struct henge_view *view;
        henge_reader_begin(reader, &view);
        if (henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT)) == members) {
            const bool has_owners = print_owners(view);
            henge_reader_end(reader);
            return has_owners;
        }
        henge_reader_end(reader);
        poll(NULL, 0, POLL_MS);
    }
    fprintf(stderr, "cluster: timed out waiting for a ring of %zu members\n", members);
    return false;
}

static bool show_crash(struct henge_node *nodes[NODES], struct henge_reader *reader) {
    printf("Each key has one owner in each of the zones a, b and c:\n");
    if (!look_up_in_ring_of(NODES, reader)) {
        return false;
    }
    printf("b1 crashes. Once the others have detected that, b2 takes over its keys:\n");
    fflush(stdout);
    henge_close(nodes[1], 0); /* without announcing a leave */
    nodes[1] = NULL;
    return look_up_in_ring_of(NODES - 1, reader);
}

int main(void) {
    struct henge_node *nodes[NODES] = {NULL};
    struct henge_reader *reader;
    int opened = 0;
    while (opened < NODES && open_node(opened, nodes[0], &nodes[opened])) {
        opened++;
    }
    int code = 1;
    if (opened == NODES && henge_reader_create(nodes[0], "main", &reader) == HENGE_OK) {
        code = show_crash(nodes, reader) ? 0 : 1;
        henge_reader_destroy(reader);
    }
    for (int i = 0; i < NODES; i++) {
        if (nodes[i] != NULL) {
            henge_close(nodes[i], 0);
        }
    }
    return code;
}
