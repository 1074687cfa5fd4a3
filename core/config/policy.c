/* core/config/policy.c - the defaults that ring.policy changes. See setting.h.
 *
 * An explicit value wins whether it is set before or after the policy, so the config remembers
 * where each of these values came from, with one bit per row of the table below. */
#include "core/config/setting.h"
#include <string.h>

static const struct {
    const char *key;
    uint64_t value;
} storage_defaults[] = {
    {"suspicion.tolerance_ms", 20000},
    {"ring.removal_delay_ms", 600000},
    /* A hold would take the keys from a member that is back, and then return them. */
    {"ring.rejoin_hold_ms", 0},
};

enum { STORAGE_DEFAULTS = sizeof(storage_defaults) / sizeof(storage_defaults[0]) };

void config_override_policy(struct henge_config *config, const struct setting *setting) {
    /* A preset resets all protocol settings, including explicit ones. */
    if (setting->type == &type_preset) {
        config->ring_policy_overridden = 0;
    }
    for (unsigned row = 0; row < STORAGE_DEFAULTS; row++) {
        if (strcmp(setting->shown.key, storage_defaults[row].key) == 0) {
            config->ring_policy_overridden |= (uint16_t)(1U << row);
        }
    }
}

void config_apply_policy(struct henge_config *config) {
    const bool is_storage = config->ring_policy == HENGE_RING_POLICY_STORAGE;
    const unsigned was_applied = config->ring_policy_applied;
    config->ring_policy_applied = 0;
    for (unsigned row = 0; row < STORAGE_DEFAULTS && (is_storage || was_applied != 0); row++) {
        const struct setting *setting = setting_find(storage_defaults[row].key);
        const unsigned bit = 1U << row;
        const uint64_t of_cache = setting->numbers[HENGE_PRESET_LAN]; /* the same in all presets */
        const uint64_t of_storage = storage_defaults[row].value;
        const uint64_t value = setting_number(config, setting);
        const bool is_default = value == of_cache || ((was_applied & bit) && value == of_storage);
        if (is_default && !(config->ring_policy_overridden & bit)) {
            setting_put_number(config, setting, is_storage ? of_storage : of_cache);
            config->ring_policy_applied |= (uint16_t)(is_storage ? bit : 0);
        }
    }
}
