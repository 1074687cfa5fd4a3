/* uses_jemalloc.c - opens a node on a jemalloc arena, and fails unless the arena holds its memory.
 * dependents.sh builds it against an installed library. */
#include <henge/henge.h>
#include <henge/jemalloc.h>
#include <stdio.h>

int main(void) {
    struct henge_allocator allocator;
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator};
    struct henge_config config;
    struct henge_node *node;
    char reason[HENGE_REASON_BYTES] = "cannot create an arena";
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    config.insecure = 1;
    if (henge_jemalloc_create(&allocator) != HENGE_OK ||
        henge_config_set(&config, "name", "a", reason, sizeof(reason)) != HENGE_OK ||
        henge_config_set(&config, "bind", "127.0.0.1:0", reason, sizeof(reason)) != HENGE_OK ||
        henge_open(&config, &options, 0, &node, reason, sizeof(reason)) != HENGE_OK) {
        puts(reason);
        return 1;
    }

    size_t allocated_bytes = 0;
    size_t mapped_bytes = 0;
    const enum henge_status status =
        henge_jemalloc_stats(&allocator, &allocated_bytes, &mapped_bytes);
    printf("%zu bytes in the arena\n", allocated_bytes);
    henge_close(node, 0);
    henge_jemalloc_destroy(&allocator);
    return status != HENGE_OK || allocated_bytes == 0;
}
