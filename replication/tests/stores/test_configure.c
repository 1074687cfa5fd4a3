/* Tests henge_topology_configure. */
#include <criterion/criterion.h>
#include <henge/topology.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct henge_config config;
static struct henge_topology_options options;
static struct henge_topology_store store;
static char reason[HENGE_REASON_BYTES];

static enum henge_status configure(const char *url, uint32_t out_after_s) {
    henge_config_init(&config, HENGE_PRESET_LAN);
    snprintf(config.topology_store, sizeof(config.topology_store), "%s", url);
    config.topology_out_after_s = out_after_s;
    config.topology_replicas = 5;
    config.topology_init_members = 7;
    options = (struct henge_topology_options){.size_bytes = sizeof(options), .fetches_max = 9};
    return henge_topology_configure(&config, &options, &store, reason, sizeof(reason));
}

Test(configure, applies_the_settings_and_keeps_other_options) {
    cr_assert(configure("none", 30) == HENGE_OK);
    cr_expect(options.store == NULL && options.out_after_ms == 30000 && options.replicas == 5);
    cr_expect(options.init_members == 7 && options.fetches_max == 9);
    cr_assert(configure("", 0) == HENGE_OK);
    cr_expect(options.store == NULL && options.out_after_ms == UINT32_MAX);
}

Test(configure, opens_the_store) {
    char directory[] = "/tmp/henge-configure.XXXXXX";
    char url[sizeof(directory) + 32];
    cr_assert(mkdtemp(directory) != NULL);
    snprintf(url, sizeof(url), "file://%s/topology", directory);
    cr_assert(configure(url, 30) == HENGE_OK, "%s", reason);
    cr_assert(options.store == &store && store.begin != NULL);
    store.close(store.context);
    snprintf(url, sizeof(url), "%s/topology.lock", directory);
    unlink(url);
    cr_expect(rmdir(directory) == 0);
}

Test(configure, validation_needs_no_store) {
    cr_assert(configure("none", 30) == HENGE_OK);
    cr_expect(henge_store_validate(&config, NULL, 0) == HENGE_OK);
    cr_assert(configure("unknown://store", 30) == HENGE_INVALID);
    cr_expect(henge_store_validate(&config, NULL, 0) == HENGE_INVALID);
    cr_expect(henge_store_validate(NULL, NULL, 0) == HENGE_INVALID);
}

Test(configure, changes_nothing_on_failure) {
    cr_expect(configure("unknown://store", 30) == HENGE_INVALID);
    cr_expect(reason[0] != '\0' && options.store == NULL && options.replicas == 0);
    cr_expect(henge_topology_configure(NULL, &options, &store, NULL, 0) == HENGE_INVALID);
    cr_assert(configure("none", 30) == HENGE_OK);
    options.size_bytes = 0;
    cr_expect(henge_topology_configure(&config, &options, &store, NULL, 0) == HENGE_INVALID);
}
