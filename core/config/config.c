/* core/config/config.c - the functions of henge/config.h, and the checks across settings. Checks of
 * a single setting belong to its row and its type: see setting.h. */
#include "base/caller_struct.h"
#include "base/plain_text.h"
#include "core/config/config.h"
#include "core/config/host_port.h"
#include "core/config/setting.h"
#include "henge/address.h"
#include <string.h>

/* ---- the application's struct, which may be smaller or larger than ours ---- */

enum { CONFIG_FIRST_BYTES = CALLER_STRUCT_FIRST_BYTES(struct henge_config, publish_window_max_ms) };

void henge_config_init_sized(struct henge_config *config, size_t size_bytes,
                             enum henge_preset preset) {
    struct henge_config defaults;
    memset(config, 0, size_bytes);
    if (size_bytes < CONFIG_FIRST_BYTES) {
        return; /* no release has a smaller struct; all other functions reject a zeroed config */
    }
    config->size_bytes = size_bytes;
    config_defaults(&defaults, preset);
    caller_struct_write(config, CONFIG_FIRST_BYTES, &defaults, sizeof(defaults));
}

/* The function behind the macro, which is not told the size of the caller's struct. */
void(henge_config_init)(struct henge_config *config, enum henge_preset preset) {
    henge_config_init_sized(config, CONFIG_FIRST_BYTES, preset);
}

void config_copy(struct henge_config *own, const struct henge_config *caller) {
    config_defaults(own, caller->preset);
    (void)caller_struct_read(own, sizeof(*own), CONFIG_FIRST_BYTES, caller); /* see config_read */
    own->size_bytes = caller->size_bytes < sizeof(*own) ? caller->size_bytes : sizeof(*own);
    config_apply_policy(own); /* the application may have assigned the field itself */
}

bool config_read(struct henge_config *own, const struct henge_config *caller,
                 struct report *report) {
    if (caller == NULL || !caller_struct_has_size(caller, CONFIG_FIRST_BYTES)) {
        report_add(report,
                   "size_bytes: the config is not initialized; call henge_config_init first");
        return false;
    }
    /* Such a struct can select a managed topology, but not control how it moves data. */
    if (caller->size_bytes > CONFIG_FIRST_BYTES &&
        caller->size_bytes <= offsetof(struct henge_config, topology_steps)) {
        report_add(report, "size_bytes: the application was built against a libhenge that is too "
                           "old; rebuild it with the headers of this one");
        return false;
    }
    if (!caller_struct_is_known(caller, sizeof(*own))) {
        report_add(report, "size_bytes: the application uses a setting that this libhenge does not "
                           "support; install the version that it was built against");
        return false;
    }
    config_copy(own, caller);
    return true;
}

void config_write(struct henge_config *caller, const struct henge_config *own) {
    caller_struct_write(caller, CONFIG_FIRST_BYTES, own, sizeof(*own));
}

/* ---- one setting ---- */

const struct henge_config_key *henge_config_describe(size_t index) {
    const struct setting *setting = setting_at(index);
    return setting == NULL ? NULL : &setting->shown;
}

const char *config_key_find(const char *typed) {
    const struct setting *setting = setting_find(typed);
    return setting == NULL ? NULL : setting->shown.key;
}

static void report_unknown(const char *key, struct report *report) {
    const char *nearest = henge_config_suggest(key, NULL);
    if (nearest == NULL) {
        report_add(report, "%s: unknown setting", quote(key).text);
    } else {
        report_add(report, "%s: unknown setting; did you mean '%s'?", quote(key).text, nearest);
    }
}

/* `preset`, `ring.policy` and `key_file` also determine the values of other settings. */
static bool apply_dependents(struct henge_config *config, const struct setting *setting,
                             struct report *report) {
    if (setting->type == &type_preset) {
        config_apply_preset(config, config->preset);
    } else if (setting->type == &type_key_file && config->key_file[0] != '\0') {
        return key_file_load(config, report);
    }
    config_override_policy(config, setting);
    config_apply_policy(config);
    return true;
}

bool config_set(struct henge_config *config, const char *key, const char *value,
                struct report *report) {
    const struct setting *setting = setting_find(key);
    if (setting == NULL) {
        report_unknown(key, report);
        return false;
    }
    struct henge_config draft = *config;
    const bool is_good =
        setting_parse(&draft, setting, value, report) && apply_dependents(&draft, setting, report);
    if (is_good) {
        *config = draft;
    }
    explicit_bzero(&draft, sizeof(draft)); /* it has a copy of the key */
    return is_good;
}

enum henge_status henge_config_set(struct henge_config *config, const char *key, const char *value,
                                   char *reason_out, size_t reason_bytes) {
    struct report report;
    report_init(&report, reason_out, reason_bytes);
    if (config == NULL || key == NULL || value == NULL) {
        report_add(&report, "config, key and value must not be NULL");
        return HENGE_INVALID;
    }
    struct henge_config own;
    if (config_read(&own, config, &report) && config_set(&own, key, value, &report)) {
        config_write(config, &own);
    }
    explicit_bzero(&own, sizeof(own));
    return report.has_any ? HENGE_INVALID : HENGE_OK;
}

enum henge_status henge_config_get(const struct henge_config *config, const char *key,
                                   char *value_out, size_t value_bytes) {
    if (config == NULL || key == NULL || value_out == NULL || value_bytes == 0) {
        return HENGE_INVALID;
    }
    const struct setting *setting = setting_find(key);
    if (setting == NULL) {
        return HENGE_NOT_FOUND;
    }
    struct henge_config own;
    config_copy(&own, config);
    const int length = setting->type->print(&own, setting, value_out, value_bytes);
    explicit_bzero(&own, sizeof(own));
    return length >= 0 && (size_t)length < value_bytes ? HENGE_OK : HENGE_FULL;
}

/* ---- all settings ---- */

static void check_secrecy(const struct henge_config *config, struct report *report) {
    if (config->has_key > 1) {
        report_add(report, "key: has_key must be 0 or 1");
    } else if (config->key_file[0] != '\0' && !config->has_key) {
        report_add(report, "key_file: the file has not been read; set it with henge_config_set");
    } else if (config->transport == HENGE_TRANSPORT_MEMORY) {
        return; /* nothing leaves the process */
    } else if (config->has_key && config->insecure) {
        report_add(report, "insecure: cannot be combined with a cluster key; remove one of them");
    } else if (!config->has_key && !config->insecure) {
        report_add(
            report,
            "key: missing; create one with 'henge keygen' and set key_file, or set insecure = yes");
    }
}

/* Checks settings against each other, once each is valid by itself. */
static void check_relations(const struct henge_config *config, struct report *report) {
    struct host_port bound, advertised;
    (void)host_port_parse(config->bind, &bound);
    (void)host_port_parse(config->advertise[0] != '\0' ? config->advertise : config->bind,
                          &advertised);
    addresses_check(config, bound.is_numeric ? &bound.address : NULL,
                    advertised.is_numeric ? &advertised.address : NULL, report);
    if (config->probe_timeout_min_ms > config->probe_timeout_max_ms) {
        report_add(report, "probe.timeout_min_ms: %u must not exceed probe.timeout_max_ms = %u",
                   config->probe_timeout_min_ms, config->probe_timeout_max_ms);
    }
    if (config->probe_timeout_max_ms > config->probe_period_ms) {
        report_add(report, "probe.timeout_max_ms: %u must not exceed probe.period_ms = %u",
                   config->probe_timeout_max_ms, config->probe_period_ms);
    }
    if (config->publish_window_ms > config->publish_window_max_ms) {
        report_add(report, "publish.window_ms: %u must not exceed publish.window_max_ms = %u",
                   config->publish_window_ms, config->publish_window_max_ms);
    }
    const int cpus = affinity_cpus(config->affinity);
    if (cpus > 0 && (uint32_t)cpus != config->threads) {
        report_add(report, "affinity: lists %d CPUs but threads = %u; list one per thread", cpus,
                   config->threads);
    }
}

static void check_all(const struct henge_config *config, struct report *report) {
    const struct setting *setting;
    for (size_t i = 0; (setting = setting_at(i)) != NULL; i++) {
        setting->type->check(config, setting, report);
    }
    check_secrecy(config, report);
    if (!report->has_any) {
        check_relations(config, report);
    }
}

enum henge_status henge_config_validate(const struct henge_config *config, char *reason_out,
                                        size_t reason_bytes) {
    struct report report;
    report_init(&report, reason_out, reason_bytes);
    struct henge_config own;
    if (config_read(&own, config, &report)) {
        check_all(&own, &report);
        explicit_bzero(&own, sizeof(own)); /* it has a copy of the key */
    }
    return report.has_any ? HENGE_INVALID : HENGE_OK;
}

const char *config_find_not_utf8(const struct henge_config *config) {
    const struct setting *setting;
    for (size_t i = 0; (setting = setting_at(i)) != NULL; i++) {
        if (setting->type == &type_label || setting->type == &type_metadata) {
            const char *text = setting_text(config, setting);
            if (!plain_text_is_utf8(text, strlen(text))) {
                return setting->shown.key;
            }
        }
    }
    return NULL;
}
