/* config_request.c - the request `config`: the settings in force, and who gave each. */
#include "admin/common/json_tools.h"
#include "admin/requests/state.h"

#include <string.h>

/* A setting that a command changes too, and its value in this node's record. */
struct commanded {
    const char *key;
    const char *command; /* NULL: there is none */
    char value[HENGE_METADATA_BYTES + HENGE_METADATA_PAIRS_MAX];
};

static bool is_line_of(const char *lines, const char *line, size_t bytes) {
    for (const char *at = lines; *at != '\0'; at += strspn(at, "\n")) {
        const size_t length = strcspn(at, "\n");
        if (length == bytes && memcmp(at, line, bytes) == 0) {
            return true;
        }
        at += length;
    }
    return false;
}

/* The pairs as lines. False: they are those of the configuration, which has them in any order. */
static bool is_metadata_other(const struct henge_member *self, const struct henge_config *config,
                              char *text, size_t bytes) {
    size_t used = 0, configured = 0;
    bool is_other = false;
    const char *key, *value;
    text[0] = '\0';
    for (uint32_t i = 0; henge_member_metadata(self, i, &key, &value) == HENGE_OK; i++) {
        const size_t begin = used + (used > 0);
        snprintf(text + used, bytes - used, "%s%s=%s", used > 0 ? "\n" : "", key, value);
        used = strlen(text);
        is_other |= !is_line_of(config->metadata, text + begin, used - begin);
    }
    for (const char *at = config->metadata; *at != '\0'; at += strspn(at, "\n")) {
        at += strcspn(at, "\n");
        configured++;
    }
    return is_other || configured != self->metadata_count;
}

/* Whether a command has given the setting another value. */
static bool is_commanded(const struct henge_member *self, const struct henge_config *config,
                         struct commanded *out) {
    const struct {
        const char *key, *now, *configured;
    } labels[] = {{"role", self->role, config->role},
                  {"region", self->region, config->region},
                  {"zone", self->zone, config->zone}};
    if (strcmp(out->key, "weight") == 0) {
        const bool is_unhealthy = self->weight == 0 && henge_member_is_reduced(self);
        const bool is_drained = self->weight == 0 && self->ring_state == HENGE_RING_DRAINING;
        out->command = is_unhealthy ? "henge set-health"
                       : is_drained ? "henge drain"
                                    : "henge set-weight";
        snprintf(out->value, sizeof(out->value), "%u", (unsigned)self->weight);
        return self->weight != config->weight;
    }
    if (strcmp(out->key, "meta") == 0) {
        out->command = "henge set-meta";
        return is_metadata_other(self, config, out->value, sizeof(out->value));
    }
    for (size_t i = 0; i < sizeof(labels) / sizeof(labels[0]); i++) {
        if (strcmp(out->key, labels[i].key) == 0) {
            out->command = "henge set-meta";
            snprintf(out->value, sizeof(out->value), "%s", labels[i].now);
            return strcmp(labels[i].now, labels[i].configured) != 0;
        }
    }
    return false;
}

/* What the settings would be if only a preset were given. */
static void defaults_of(enum henge_preset preset, const struct admin_options *options,
                        struct admin_options *out) {
    char name[OPTION_BYTES];
    char unused[HENGE_REASON_BYTES];
    *out = (struct admin_options){.log_level = HENGE_LOG_INFO};
    if (options->is_embedded) {
        henge_config_init(&out->config, HENGE_PRESET_LAN);
    } else {
        admin_daemon_defaults(&out->config);
    }
    if (preset != HENGE_PRESET_LAN) {
        admin_option_get(options, "preset", name);
        const enum henge_status status =
            henge_config_set(&out->config, "preset", name, unused, sizeof(unused));
        (void)status; /* it is in force */
    }
}

static bool is_default_of_policy(const struct admin_options *options, const char *key,
                                 const char *value) {
    struct admin_options defaults;
    char of_policy[OPTION_BYTES];
    defaults_of(options->config.preset, options, &defaults);
    defaults.config.ring_policy = options->config.ring_policy;
    admin_option_get(&defaults, key, of_policy);
    return strcmp(value, of_policy) == 0;
}

static bool can_reload(const struct admin_options *options, const char *key) {
    return options->is_embedded ? options->has_reload && henge_config_can_change(key)
                                : admin_option_can_change(key);
}

static json_t *setting_json(const struct admin_options *options, size_t index,
                            const struct henge_member *self) {
    struct admin_options defaults, preset;
    const char *key = admin_option_describe(index)->key;
    char value[OPTION_BYTES], of_default[OPTION_BYTES], of_preset[OPTION_BYTES], from[ORIGIN_BYTES];
    struct commanded commanded = {.key = key};
    json_t *object = json_object();
    defaults_of(HENGE_PRESET_LAN, options, &defaults);
    defaults_of(options->config.preset, options, &preset);
    admin_option_get(options, key, value);
    admin_option_get(&defaults, key, of_default);
    admin_option_get(&preset, key, of_preset);
    const char *source = admin_option_origin(options, index, from);
    if (self != NULL && is_commanded(self, &options->config, &commanded)) {
        source = "command";
        snprintf(from, sizeof(from), "%s", commanded.command);
        snprintf(value, sizeof(value), "%s", commanded.value);
    } else if (strcmp(source, "default") == 0 && strcmp(value, of_default) != 0 &&
               strcmp(value, of_preset) == 0) {
        source = "preset";
        admin_option_get(options, "preset", of_default);
        snprintf(from, sizeof(from), "preset = %.16s", of_default);
    } else if (strcmp(source, "default") == 0 && strcmp(value, of_default) != 0 &&
               is_default_of_policy(options, key, value)) {
        source = "preset";
        snprintf(from, sizeof(from), "ring.policy = storage");
    } else if (strcmp(source, "default") == 0 && options->is_embedded &&
               strcmp(value, of_default) != 0) {
        source = "application";
    }
    json_put_text(object, "key", key);
    json_put_text(object, "value", value);
    json_put_text(object, "source", source);
    json_put_text(object, "from", from);
    json_put_text(object, "changes_by",
                  can_reload(options, key)    ? "reload"
                  : commanded.command != NULL ? "command"
                                              : "restart");
    return object;
}

json_t *config_request(struct henge_admin *admin, const struct henge_view *view,
                       const json_t *request) {
    json_t *document = json_object();
    json_t *list = json_array();
    struct henge_member self;
    (void)request;
    const bool has_self = henge_members_by_slot(view, henge_view_self(view), &self) == HENGE_OK;
    for (size_t i = 0; admin_option_describe(i) != NULL; i++) {
        if (admin_option_applies(admin->options, admin_option_describe(i)->key)) {
            (void)json_array_append_new(list,
                                        setting_json(admin->options, i, has_self ? &self : NULL));
        }
    }
    json_put_text(document, "name", henge_node_name(admin->node));
    json_put(document, "settings", list);
    return document;
}
