/* inline_lookups.c - a release's henge/inline.h, which reads the library's own structs, finds the
 * same owners as the library that it runs with. See applications.py. */
#include <henge/henge.h>
#include <henge/inline.h>
#include <stdio.h>

enum { MEMBERS = 3, RINGS = 20, KEYS = 1000, TIMEOUT_MS = 1000 };

static bool install_ring(struct henge_node *node, uint32_t version) {
    static const char *const names[MEMBERS] = {"a", "b", "c"};
    struct henge_ring_member members[MEMBERS];
    for (int i = 0; i < MEMBERS; i++) {
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = names[i],
                                                .vnodes = version,
                                                .weight = 1,
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    return henge_node_install_ring(node, version, members, MEMBERS, NULL, 0) == HENGE_OK;
}

static bool lookups_agree(struct henge_reader *reader, uint32_t version) {
    const struct henge_view *view;
    henge_inline_begin(reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    bool agree = henge_view_installed_version(view) == version;
    for (uint64_t key = 0; agree && key < KEYS; key++) {
        const uint64_t hash = henge_ring_hash(&key, sizeof(key));
        agree = henge_inline_owner_hash(ring, hash) == henge_ring_owner_hash(ring, hash);
    }
    henge_inline_end(reader);
    return agree;
}

int main(void) {
    struct henge_config config;
    struct henge_node *node;
    struct henge_reader *reader;
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    snprintf(config.name, sizeof(config.name), "a");
    snprintf(config.bind, sizeof(config.bind), "127.0.0.1:0");
    config.insecure = true;
    if (henge_open(&config, NULL, TIMEOUT_MS, &node, NULL, 0) != HENGE_OK ||
        henge_reader_create(node, "main", &reader) != HENGE_OK) {
        fprintf(stderr, "inline_lookups: cannot open a node\n");
        return 1;
    }
    for (uint32_t version = 1; version <= RINGS; version++) {
        if (!install_ring(node, version) || !lookups_agree(reader, version)) {
            fprintf(stderr, "inline_lookups: ring %u is missing, or its owners differ\n", version);
            return 1;
        }
    }
    henge_reader_destroy(reader);
    henge_close(node, TIMEOUT_MS);
    return 0;
}
