/* A runtime refuses a key file that others can read, and warns of text that is not UTF-8.
 * The key does not stay in freed memory. */
#include "henge/henge.h"
#include "tests/support/hooked_allocator.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char warning[512];

static void keep_warning(void *context, enum henge_log_level level, const char *line) {
    (void)context;
    if (level == HENGE_LOG_WARN && strstr(line, "UTF-8") != NULL) {
        snprintf(warning, sizeof(warning), "%s", line);
    }
}

/* Why no runtime can be created if its key file has these permissions, or "". */
static const char *refusal_of(const char *path, mode_t mode) {
    static char reason[HENGE_REASON_BYTES];
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = NULL;
    cr_assert_eq(chmod(path, mode), 0);
    cr_assert_eq(henge_config_set(&config, "key_file", path, reason, sizeof(reason)), HENGE_OK,
                 "%s", reason);
    const enum henge_status status =
        henge_runtime_create(&config, NULL, &runtime, reason, sizeof(reason));
    if (status == HENGE_OK) {
        henge_runtime_destroy(runtime);
        return "";
    }
    cr_assert_eq(status, HENGE_INVALID, "%s", reason);
    return reason;
}

Test(key_file, a_key_file_that_everybody_can_read_is_refused) {
    static const char text[] = "key = 000102030405060708090a0b0c0d0e0f"
                               "101112131415161718191a1b1c1d1e1f\n"
                               "ring_salt = a0a1a2a3a4a5a6a7a8a9aaabacadaeaf\n";
    char path[] = "/tmp/henge-key-XXXXXX";
    const int fd = mkstemp(path);
    cr_assert_eq(write(fd, text, sizeof(text) - 1), (ssize_t)sizeof(text) - 1);
    close(fd);
    cr_expect_str_eq(refusal_of(path, 0600), "");
    cr_expect_str_eq(refusal_of(path, 0640), "", "a group may share it");
    cr_expect_not_null(strstr(refusal_of(path, 0644), "(mode 644)"));
    cr_expect_not_null(strstr(refusal_of(path, 0602), "chmod o-rw"));
    unlink(path);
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
