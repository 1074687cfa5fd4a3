/* core/config/change.c - settings that change while a node runs, and those that need a restart. See
 * setting.h. */
#include "core/config/config.h"
#include "core/config/setting.h"
#include <string.h>

bool henge_config_can_change(const char *key) {
    const struct setting *setting = setting_find(key);
    return setting != NULL && setting->can_change;
}

void config_change(struct henge_config *config, const struct henge_config *wanted) {
    const struct setting *setting;
    for (size_t i = 0; (setting = setting_at(i)) != NULL; i++) {
        if (setting->can_change) {
            memcpy((char *)config + setting->offset, (const char *)wanted + setting->offset,
                   setting->bytes);
        }
    }
    config->seeds_count = wanted->seeds_count; /* the second field of `join` */
    config->ring_policy_overridden = wanted->ring_policy_overridden;
    config->ring_policy_applied = wanted->ring_policy_applied;
}

static void report_secret(const struct henge_config *config, const struct henge_config *wanted,
                          const struct setting *setting, struct report *report) {
    if (memcmp((const char *)config + setting->offset, (const char *)wanted + setting->offset,
               setting->bytes) != 0) {
        report_add(report, "%s: changing it needs a restart", setting->shown.key);
    }
}

static void report_value(const struct henge_config *config, const struct henge_config *wanted,
                         const struct setting *setting, struct report *report) {
    char before[CONFIG_VALUE_BYTES];
    char after[CONFIG_VALUE_BYTES];
    (void)setting->type->print(config, setting, before, sizeof(before));
    (void)setting->type->print(wanted, setting, after, sizeof(after));
    if (strcmp(before, after) != 0) {
        report_add(report, "%s: %s -> %s needs a restart", setting->shown.key,
                   before[0] != '\0' ? quote(before).text : "(empty)",
                   after[0] != '\0' ? quote(after).text : "(empty)");
    }
}

void config_restart_report(const struct henge_config *config, const struct henge_config *wanted,
                           char *text_out, size_t text_bytes) {
    const struct setting *setting;
    struct report report;
    report_init(&report, text_out, text_bytes);
    for (size_t i = 0; (setting = setting_at(i)) != NULL; i++) {
        if (setting->can_change) {
            continue;
        }
        if (setting->type == &type_secret) {
            report_secret(config, wanted, setting, &report);
        } else {
            report_value(config, wanted, setting, &report);
        }
    }
}
