/* A plugin that opens a node with this seed, and closes it without waiting for the lookup. */
#include <henge/henge.h>

__attribute__((visibility("default"))) int use(const char *seed);

int use(const char *seed) {
    struct henge_config config;
    struct henge_node *node;
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    config.insecure = true;
    if (henge_config_set(&config, "name", "a", NULL, 0) != HENGE_OK ||
        henge_config_set(&config, "bind", "127.0.0.1:0", NULL, 0) != HENGE_OK ||
        henge_config_set(&config, "join", seed, NULL, 0) != HENGE_OK ||
        henge_open(&config, NULL, 0, &node, NULL, 0) != HENGE_TIMEOUT) {
        return 1;
    }
    henge_close(node, 0);
    return 0;
}
