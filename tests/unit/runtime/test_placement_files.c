/* What determines ownership is in data_dir without a call of henge_node_maintain or
 * henge_node_destroy, neither of which precedes a crash. */
#include "core/storage/data_file.h"
#include "core/storage/installed_file.h"
#include "core/runtime/runtime_internal.h"
#include "henge/installed_ring.h"
#include "tests/support/nodes.h"
#include "tests/unit/runtime/observe.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { VNODES = 40 };

static char directory[] = "/tmp/henge-test-XXXXXX";
static struct henge_runtime *runtime;
static struct henge_node *first, *durable;

static void begin(void) {
    cr_assert_not_null(mkdtemp(directory));
    struct henge_config config = nodes_config("a", 2);
    config.ring_token_choices = 16;
    config.vnodes = VNODES;
    runtime = nodes_runtime(&config);
    first = nodes_start(runtime, &config, "a", NULL);
    snprintf(config.data_dir, sizeof(config.data_dir), "%s", directory);
    durable = nodes_start(runtime, &config, "b", first);
}

static void end(void) {
    static const char *const suffixes[] = {"generation", "peers",     "place",
                                           "ring",       "installed", "owners"};
    char path[DATA_PATH_BYTES];
    henge_runtime_destroy(runtime);
    for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++) {
        const struct data_file file = {.directory = directory, .name = "b", .suffix = suffixes[i]};
        (void)unlink(data_file_path(&file, path));
    }
    cr_assert_eq(rmdir(directory), 0);
}

TestSuite(placement_files, .init = begin, .fini = end, .timeout = 120);

static struct tokens saved_tokens(void) {
    struct tokens tokens;
    cr_assert_eq(token_file_read(directory, "b", &tokens), HENGE_OK);
    return tokens;
}

Test(placement_files, tokens_are_saved_when_they_are_chosen_and_when_the_weight_grows) {
    AWAIT(saved_tokens().are_chosen);
    cr_assert_gt(saved_tokens().choices_bytes, 0);
    cr_assert_leq(saved_tokens().choices_bytes, VNODES / 2);
    for (unsigned weight = 2; weight <= 4; weight++) {
        cr_assert_eq(henge_node_set_weight(durable, weight), HENGE_OK);
        cr_assert_gt(saved_tokens().choices_bytes, (weight - 1) * VNODES / 2);
    }
}

static uint64_t saved_version(void) {
    struct installed_ring *ring = NULL;
    cr_assert_eq(installed_file_read(&runtime->memory, directory, "b", &ring), HENGE_OK);
    const uint64_t version = ring != NULL ? ring->id.version : 0;
    installed_ring_release(&runtime->memory, ring);
    return version;
}

Test(placement_files, a_ring_that_another_member_installs_is_saved) {
    const struct henge_ring_member member = {.size_bytes = sizeof(member),
                                             .name = "a",
                                             .vnodes = 8,
                                             .weight = 1,
                                             .ring_state = HENGE_RING_ACTIVE};
    for (uint64_t version = 1; version <= 3; version++) {
        cr_assert_eq(henge_node_install_ring(first, version, &member, 1, NULL, 0), HENGE_OK);
        AWAIT(saved_version() == version);
    }
}
