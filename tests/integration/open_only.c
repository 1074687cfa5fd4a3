/* An application that calls henge_open and nothing else. Its settings are in the environment. */
#include <henge/henge.h>
#include <stdio.h>

int main(void) {
    struct henge_config config;
    struct henge_node *node = NULL;
    char reason[HENGE_REASON_BYTES] = "";
    henge_config_init(&config, HENGE_PRESET_LAN);
    enum henge_status status = henge_config_load_environment(&config, reason, sizeof(reason));
    if (status == HENGE_OK) {
        status = henge_open(&config, NULL, 0, &node, reason, sizeof(reason));
    }
    if (status != HENGE_OK && status != HENGE_TIMEOUT) {
        fprintf(stderr, "open_only: %s\n", reason);
        return 1;
    }
    puts("open");
    fflush(stdout);
    (void)getchar();
    henge_close(node, 0);
    return 0;
}
