/* bench/cluster/engine/environment.c - see environment.h. */
#include "bench/cluster/engine/environment.h"
#include "base/assert.h"
#include "bench/cluster/cluster.h"
#include "core/config/config.h"
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SETTING_PREFIX "HENGE_"

static bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Takes ownership of the entry. */
static void put(struct environment *environment, char *entry) {
    ASSERT(entry != NULL);
    const size_t name_bytes = strcspn(entry, "=") + 1;
    for (size_t i = 0; i < environment->count; i++) {
        if (strncmp(environment->entries[i], entry, name_bytes) == 0) {
            free(environment->entries[i]);
            environment->entries[i] = entry;
            return;
        }
    }
    char **entries = reallocarray(environment->entries, environment->count + 2, sizeof(*entries));
    ASSERT(entries != NULL);
    entries[environment->count++] = entry;
    entries[environment->count] = NULL;
    environment->entries = entries;
}

struct environment environment_inherit(void) {
    struct environment environment = {0};
    for (char **entry = environ; *entry != NULL; entry++) {
        if (!starts_with(*entry, SETTING_PREFIX)) {
            put(&environment, strdup(*entry));
        }
    }
    return environment;
}

void environment_free(struct environment *environment) {
    for (size_t i = 0; i < environment->count; i++) {
        free(environment->entries[i]);
    }
    free(environment->entries);
}

void environment_set(struct environment *environment, const char *name, const char *value) {
    char *entry;
    put(environment, asprintf(&entry, "%s=%s", name, value) >= 0 ? entry : NULL);
}

void environment_set_setting(struct environment *environment, const char *key, const char *value) {
    char name[FLAG_BYTES];
    snprintf(name, sizeof(name), SETTING_PREFIX "%s", key);
    for (char *at = name; *at != '\0'; at++) {
        *at = (char)(*at == '.' ? '_' : toupper((unsigned char)*at));
    }
    environment_set(environment, name, value);
}

static void set_secret(struct environment *environment, const char *key, const uint8_t *bytes,
                       size_t count) {
    char text[FLAG_BYTES] = "";
    for (size_t i = 0; i < count; i++) {
        snprintf(&text[2 * i], sizeof("ff"), "%02x", bytes[i]);
    }
    environment_set_setting(environment, key, text);
}

void environment_set_shared_settings(struct environment *environment) {
    const struct options *options = &cluster.options;
    for (uint32_t i = 0; i < options->flags_count; i++) {
        char typed[FLAG_BYTES];
        const char *flag = options->flags[i] + strlen("--"), *value = strchr(flag, '=') + 1;
        snprintf(typed, sizeof(typed), "%.*s", (int)(value - 1 - flag), flag);
        const char *key = config_key_find(typed);
        /* The threads are those of the benchmark's runtimes, and the key is passed by value. */
        if (key != NULL && strcmp(key, "threads") != 0 && strcmp(key, "key_file") != 0) {
            environment_set_setting(environment, key, value);
        }
    }
    set_secret(environment, "key", options->config.key, sizeof(options->config.key));
    set_secret(environment, "ring_salt", options->config.ring_salt,
               sizeof(options->config.ring_salt));
}
