/* ring.policy changes the defaults of three settings, and never an explicit value. */
#include "tests/unit/runtime/config_fixture.h"
#include <criterion/criterion.h>
#include <stdlib.h>

static void set(struct fixture *fixture, const char *key, const char *value) {
    cr_assert_eq(config_try(fixture, key, value), HENGE_OK, "%s", fixture->reason);
}

static long get(const struct fixture *fixture, const char *key) {
    char value[32];
    cr_assert_eq(henge_config_get(&fixture->config, key, value, sizeof(value)), HENGE_OK);
    return strtol(value, NULL, 10);
}

static void expect(const struct fixture *fixture, long tolerance_ms, long delay_ms, long hold_ms) {
    cr_assert_eq(get(fixture, "suspicion.tolerance_ms"), tolerance_ms);
    cr_assert_eq(get(fixture, "ring.removal_delay_ms"), delay_ms);
    cr_assert_eq(get(fixture, "ring.rejoin_hold_ms"), hold_ms);
}

Test(config_policy, changes_the_defaults_and_restores_them) {
    struct fixture fixture = config_fresh();
    expect(&fixture, 0, 0, 5000);
    set(&fixture, "ring.policy", "storage");
    expect(&fixture, 20000, 600000, 0);
    cr_assert_eq(fixture.config.ring_removal_delay_ms, 600000);
    set(&fixture, "ring.policy", "cache");
    expect(&fixture, 0, 0, 5000);
    config_expect_bad("ring.policy", "disk");
}

Test(config_policy, explicit_values_win_in_any_order) {
    struct fixture fixture = config_fresh();
    set(&fixture, "suspicion.tolerance_ms", "0");
    set(&fixture, "ring.policy", "storage");
    set(&fixture, "ring.rejoin_hold_ms", "5000");
    set(&fixture, "ring.removal_delay_ms", "10m");
    expect(&fixture, 0, 600000, 5000);
    set(&fixture, "ring.policy", "cache");
    expect(&fixture, 0, 600000, 5000);
}

Test(config_policy, combines_with_a_preset_in_any_order) {
    struct fixture fixture = config_fresh();
    set(&fixture, "ring.policy", "storage");
    set(&fixture, "ring.removal_delay_ms", "1");
    set(&fixture, "preset", "wan");
    expect(&fixture, 20000, 600000, 0);
    cr_assert_eq(fixture.config.probe_period_ms, 2000);
    fixture = config_fresh();
    set(&fixture, "preset", "wan");
    set(&fixture, "ring.policy", "storage");
    expect(&fixture, 20000, 600000, 0);
}

Test(config_policy, works_with_assigned_fields) {
    struct fixture fixture = config_fresh();
    fixture.config.ring_removal_delay_ms = 600000;
    fixture.config.suspicion_tolerance_ms = 7;
    fixture.config.ring_policy = HENGE_RING_POLICY_STORAGE;
    expect(&fixture, 7, 600000, 0);
    set(&fixture, "ring.policy", "cache");
    expect(&fixture, 7, 600000, 5000);
}
