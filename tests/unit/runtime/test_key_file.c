/* The key does not stay in freed memory, and a runtime warns of text that is not UTF-8. */
#include "henge/henge.h"
#include "tests/support/hooked_allocator.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static char warning[512];

static void keep_warning(void *context, enum henge_log_level level, const char *line) {
    (void)context;
    if (level == HENGE_LOG_WARN && strstr(line, "UTF-8") != NULL) {
        snprintf(warning, sizeof(warning), "%s", line);
    }
}

[[gnu::nonstring]] static const uint8_t secret[32] = "thirty-two bytes that nobody has";
static unsigned blocks_with_key;

static void search_for_key(const void *block, size_t bytes) {
    blocks_with_key += memmem(block, bytes, secret, sizeof(secret)) != NULL;
}

static const struct henge_allocator allocator = HOOKED_ALLOCATOR(.before_release = search_for_key);

Test(key_file, the_key_is_wiped_before_memory_is_freed) {
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator};
    struct henge_config config = nodes_config("a", 3);
    struct henge_node *node;
    config.insecure = 0;
    config.has_key = 1;
    memcpy(config.key, secret, sizeof(secret));
    cr_assert_eq(henge_open(&config, &options, 1000, &node, NULL, 0), HENGE_OK);
    henge_close(node, 1000);
    cr_expect_eq(blocks_with_key, 0, "%u have it", blocks_with_key);
}

Test(encoding, a_zone_that_is_not_utf8_is_accepted_and_logged) {
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_WARN, .write = keep_warning};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = NULL;
    cr_assert_eq(henge_config_set(&config, "zone", "z\xfcrich", NULL, 0), HENGE_OK);
    cr_assert_eq(henge_runtime_create(&config, &options, &runtime, NULL, 0), HENGE_OK);
    henge_runtime_destroy(runtime);
    cr_expect_eq(strncmp(warning, "zone: ", 6), 0, "%s", warning);
}
