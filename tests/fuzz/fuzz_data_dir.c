/* The input as each file of a data_dir. */
#include "core/storage/installed_file.h"
#include "core/storage/keys_file.h"
#include "core/storage/owners_file.h"
#include "tests/fuzz/fuzz.h"

static void read_owners(struct memory *memory) {
    const struct data_file ring = {.directory = ".", .name = "n", .suffix = "owners"};
    const struct data_file votes = {.directory = ".", .name = "n", .suffix = "votes"};
    struct saved_owners *saved;
    bool has_votes;
    const enum henge_status status = owners_file_read(memory, &ring, &saved, &has_votes);
    ASSERT((status == HENGE_OK) == (saved != NULL));
    ASSERT(saved == NULL || has_votes || saved->size == saved->ring_size);
    if (!has_votes) {
        ASSERT(votes_file_read(memory, &votes, &saved) == status);
    }
    saved_owners_destroy(memory, saved);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const names[] = {"n.generation", "n.place",     "n.peers",
                                        "n.ring",       "n.installed", "n.keys",
                                        "n.peer_ids",   "n.owners",    "n.votes"};
    const struct seal_key configured = {0};
    struct generations generations;
    struct tokens tokens;
    struct former_peer peers[PEERS_FILE_MAX];
    struct ring_settings settings;
    struct installed_ring *installed;
    struct key_set keys;
    struct memory memory;
    uint32_t count;
    file_put("input", data, size);
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        (void)!symlink("input", names[i]); /* fails from the second input on */
    }
    if (generation_file_read(".", "n", &generations) == HENGE_OK) {
        ASSERT(generation_next(&generations, 1000) > 0);
    }
    ASSERT(token_file_read(".", "n", &tokens) != HENGE_OK ||
           tokens.choices_bytes <= HENGE_RING_CHOICES_BYTES);
    ASSERT(peers_file_read(".", "n", peers, &count) != HENGE_OK || count <= PEERS_FILE_MAX);
    ASSERT(ring_settings_file_read(".", "n", &settings) != HENGE_OK || settings.weight <= 100);
    ASSERT(keys_file_read(".", "n", &configured, &keys) != HENGE_NOT_FOUND);
    memory_init(&memory, NULL);
    (void)installed_file_read(&memory, ".", "n", &installed);
    installed_ring_release(&memory, installed);
    read_owners(&memory);
    return 0;
}
