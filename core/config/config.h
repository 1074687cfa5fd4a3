/* core/config/config.h - what the node, the runtime and the simulator need beyond henge/config.h.
 * Stateless, so any thread may call these functions. */
#ifndef CORE_CONFIG_CONFIG_H
#define CORE_CONFIG_CONFIG_H

#include "henge/config.h"

/* Copies an application's config, which has passed henge_config_validate. The application may have
 * been built with a smaller or larger struct (base/caller_struct.h). Settings that its struct lacks
 * get their defaults, and own->size_bytes is the size of the part that it has. */
void config_copy(struct henge_config *own, const struct henge_config *caller);

/* Copies the reloadable settings from `wanted` to `config`, and writes no other byte. */
void config_change(struct henge_config *config, const struct henge_config *wanted);
/* Lists the other settings that differ, one per line. These need a restart. */
void config_restart_report(const struct henge_config *config, const struct henge_config *wanted,
                           char *text_out, size_t text_bytes);

/* Returns the canonical spelling of a key, as in henge_config_describe, or NULL if it is
 * unknown. */
const char *config_key_find(const char *typed);

/* Returns NULL if `join` accepts the seed, and otherwise a static description of the error. */
const char *config_seed_error(const char *seed);
bool config_is_seed(const char *seed);
/* True for "srv:NAME", "file:/PATH" and "exec:/PATH". */
bool config_is_seed_source(const char *seed);
/* Copies a seed, adding the default port if it is an address without one. */
void config_seed_canonical(const char *seed, char text_out[HENGE_ENDPOINT_BYTES]);

/* Returns the key of a setting that is not valid UTF-8, or NULL. That only causes a warning. */
const char *config_find_not_utf8(const struct henge_config *config);

enum { KEY_PATH_BYTES = 2 * HENGE_PATH_BYTES };

struct config_value {
    const char *setting;       /* the library's or the application's */
    char text[KEY_PATH_BYTES]; /* empty unless the file sets it */
};

/* Reads the values of some settings from a config file, so it may block. key_file and the
 * application's settings are paths, which may be relative to that file. Returns whether it sets key
 * or ring_salt. A file that cannot be read sets nothing. */
bool config_file_secrets(const char *path, struct config_value *values, size_t count);

#endif
