/* install_ring - leaves an installed ring of n1, n2 and n3 in HENGE_DATA_DIR. No command installs a
 * ring, so write.py compiles this against each release. Tier: long. */
#include <err.h>
#include <henge/henge.h>
#include <henge/installed_ring.h>
#include <unistd.h>

enum { VERSION = 7, VNODES = 8, OPEN_MS = 60000, TICKS = 20, TICK_US = 100000 };

static struct henge_ring_member member(const char *name, const char *zone, uint16_t weight) {
    return (struct henge_ring_member){.size_bytes = sizeof(struct henge_ring_member),
                                      .name = name,
                                      .zone = zone,
                                      .vnodes = VNODES,
                                      .weight = weight,
                                      .ring_state = HENGE_RING_ACTIVE};
}

int main(void) {
    const struct henge_ring_member members[] = {member("n1", "a", 1), member("n2", "b", 3),
                                                member("n3", "b", 2)};
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_config config;
    struct henge_node *node;
    henge_config_init(&config, HENGE_PRESET_LAN);
    if (henge_config_load_environment(&config, reason, sizeof(reason)) != HENGE_OK ||
        henge_open(&config, NULL, OPEN_MS, &node, reason, sizeof(reason)) != HENGE_OK ||
        henge_node_install_ring(node, VERSION, members, sizeof(members) / sizeof(members[0]),
                                reason, sizeof(reason)) != HENGE_OK) {
        errx(1, "%s", reason);
    }
    for (int tick = 0; tick < TICKS && henge_node_maintain(node) == HENGE_OK; tick++) {
        usleep(TICK_US);
    }
    henge_close(node, OPEN_MS);
    return 0;
}
