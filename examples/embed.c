/* embed.c - embeds a henge node: opens it, sets metadata, looks up key owners and closes it.
 * Build: cc embed.c $(pkg-config --cflags --libs henge)
 *
 * It runs alone, or joins a cluster that is named in the environment: HENGE_JOIN=HOST:PORT. */
#include <henge/henge.h>
#include <stdio.h>
#include <string.h>

static const char *const settings[][2] = {
    {"name", "embedded"}, {"bind", "127.0.0.1:0"}, {"zone", "here"}, {"insecure", "yes"}};
static const char *const keys[] = {"user:17", "user:4711", "cart:9"};

/* Prints the first of each key's three owners that is up. All lookups in one read-side critical
 * section see the same ring. */
static int lookup(struct henge_reader *reader) {
    const struct henge_view *view;
    struct henge_endpoint owner;
    char address[HENGE_ADDRESS_TEXT_BYTES];
    int owned = 0;
    henge_reader_begin(reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    const bool has_own_hash = henge_ring_has_own_hash(ring);
    if (has_own_hash) {
        fputs("embed: the cluster's ring places keys by another hash than henge's\n", stderr);
    }
    for (int i = 0; i < 3 && !has_own_hash; i++) {
        const uint64_t hash = henge_ring_hash(keys[i], strlen(keys[i]));
        if (henge_view_locate(view, hash, 3, &owner) == HENGE_OK) {
            printf("%-10s is owned by %s at %s\n", keys[i], henge_ring_name(ring, owner.slot),
                   henge_address_format(&owner.address, address));
            owned++;
        }
    }
    henge_reader_end(reader);
    return owned == 3 ? 0 : 1;
}

int main(void) {
    struct henge_config config;
    struct henge_node *node = NULL;
    struct henge_reader *reader = NULL;
    char reason[HENGE_REASON_BYTES] = "";
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    enum henge_status status = HENGE_OK;
    for (int i = 0; i < 4 && status == HENGE_OK; i++) {
        status = henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason));
    }
    if (status != HENGE_OK ||
        (status = henge_config_load_environment(&config, reason, sizeof(reason))) != HENGE_OK ||
        (status = henge_open(&config, NULL, 5000, &node, reason, sizeof(reason))) != HENGE_OK) {
        if (node != NULL) { /* no seed has answered */
            henge_close(node, 0);
        }
        fprintf(stderr, "embed: cannot open the node (%s): %s\n", henge_status_text(status),
                reason);
        return 1;
    }
    int code = 1;
    if (henge_node_set_metadata(node, "shard", "7") == HENGE_OK &&
        henge_reader_create(node, "main", &reader) == HENGE_OK) {
        code = lookup(reader);
        henge_reader_destroy(reader);
    }
    henge_close(node, 1000);
    return code;
}
