/* bench/cluster/command/node_settings.c - see node_settings.h. */
#include "bench/cluster/command/node_settings.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/results/request.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The salt is fixed, so that every run has the same ring. */
static const char salt[] = "000102030405060708090a0b0c0d0e0f";

static bool refuse(const char *text) {
    return request_error("--set: invalid value '%s'; see --help", text);
}

static int format_flag(char flag[FLAG_BYTES], const char *name, const char *value) {
    const int length = snprintf(flag, FLAG_BYTES, "--%s=%s", name, value);
    for (char *at = flag; *at != '='; at++) {
        *at = *at == '.' || *at == '_' ? '-' : *at;
    }
    return length;
}

/* Keeps the setting as a flag of henged: "--probe-period-ms=200". */
static bool add_flag(const char *name, const char *value) {
    struct options *options = &cluster.options;
    if (options->flags_count == FLAGS_MAX) {
        return refuse("(too many settings)");
    }
    const int length = format_flag(options->flags[options->flags_count++], name, value);
    return length < FLAG_BYTES || refuse(value);
}

/* A preset only provides defaults, as it does for henged, so earlier settings are applied again. */
static bool config_set(const char *name, const char *value, char reason[HENGE_REASON_BYTES]) {
    static json_t *given; /* in the order of their last assignment */
    struct henge_config *config = &cluster.options.config;
    bool is_set = henge_config_set(config, name, value, reason, HENGE_REASON_BYTES) == HENGE_OK;
    const char *key;
    json_t *text;
    given = given != NULL ? given : json_object();
    if (strcmp(name, "preset") != 0) {
        json_object_del(given, name);
        json_put(given, name, json_string_nocheck(value));
        return is_set;
    }
    json_object_foreach(given, key, text) {
        is_set = is_set && henge_config_set(config, key, json_string_value(text), reason,
                                            HENGE_REASON_BYTES) == HENGE_OK;
    }
    return is_set;
}

bool node_settings_set(const char *name, const char *value) {
    char reason[HENGE_REASON_BYTES];
    if (strcmp(name, "name") == 0 || strcmp(name, "bind") == 0 || strcmp(name, "join") == 0) {
        fprintf(stderr,
                "henge bench cluster: --set: %s cannot be set, because it differs for "
                "each node\n",
                name);
        return false;
    }
    if (!config_set(name, value, reason)) {
        fprintf(stderr, "henge bench cluster: %s\n", reason);
        return false;
    }
    return add_flag(name, value);
}

bool node_settings_set_pair(const char *pair) {
    char name[64];
    const char *value = strchr(pair, '=');
    if (value == NULL || (size_t)(value - pair) >= sizeof(name)) {
        return refuse(pair);
    }
    snprintf(name, sizeof(name), "%.*s", (int)(value - pair), pair);
    return node_settings_set(name, value + 1);
}

/* With --bind, other hosts can reach the nodes, so the cluster key must be a secret. */
static bool take_random_key(void) {
    uint8_t key[sizeof(cluster.options.config.key)];
    char text[2 * sizeof(key) + 1];
    if (getentropy(key, sizeof(key)) != 0) {
        fail("cannot generate a cluster key", strerror(errno));
        return false;
    }
    for (size_t i = 0; i < sizeof(key); i++) {
        snprintf(&text[2 * i], sizeof("ff"), "%02x", key[i]);
    }
    return node_settings_set("key", text);
}

bool node_settings_init(void) {
    henge_config_init(&cluster.options.config, HENGE_PRESET_LAN);
    return take_random_key() && node_settings_set("ring_salt", salt) &&
           node_settings_set("label", "bench");
}

bool node_settings_has(const char *name) {
    char prefix[FLAG_BYTES];
    const size_t length = (size_t)format_flag(prefix, name, "");
    for (uint32_t i = 0; i < cluster.options.flags_count; i++) {
        if (strncmp(cluster.options.flags[i], prefix, length) == 0) {
            return true;
        }
    }
    return false;
}

bool node_settings_set_default(const char *name, const char *value) {
    return node_settings_has(name) || node_settings_set(name, value);
}

static bool lower_default(const char *name, uint32_t value, uint32_t limit) {
    char text[16];
    snprintf(text, sizeof(text), "%u", limit);
    return value <= limit || node_settings_set_default(name, text);
}

bool node_settings_fit_preset(void) {
    const struct henge_config *config = &cluster.options.config;
    return lower_default("probe.timeout_max_ms", config->probe_timeout_max_ms,
                         config->probe_period_ms) &&
           lower_default("probe.timeout_min_ms", config->probe_timeout_min_ms,
                         config->probe_timeout_max_ms) &&
           lower_default("publish.window_ms", config->publish_window_ms,
                         config->publish_window_max_ms);
}
