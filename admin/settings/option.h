/* option.h - one setting of the operator interface or of libhenge: its row in the tables, its value
 * as text, and its source. */
#ifndef ADMIN_SETTINGS_OPTION_H
#define ADMIN_SETTINGS_OPTION_H

#include "admin/control/path.h"
#include "admin/settings/handler_options.h"

#include <henge/address.h>
#include <henge/config.h>
#include <henge/runtime.h>
#include <stdint.h>
#include <stdio.h>

enum { FLAG_NAME_BYTES = 64 };

/* Who gave a setting, as a set: `join` and `meta` may have several sources. */
enum { FROM_FILE = 1, FROM_ENVIRONMENT = 2, FROM_FLAG = 4, ORIGINS_MAX = 128 };

struct origin {
    uint8_t sources; /* 0: not set */
    uint16_t line;   /* of the file */
};

/* What other members may ask of this daemon. */
enum remote_access { REMOTE_READ = 0, REMOTE_CHANGE, REMOTE_NONE, REMOTE_ACCESS_COUNT };

struct admin_options {
    struct henge_config config;
    char control[CONTROL_PATH_BYTES]; /* path of the control socket */
    bool is_control_default;          /* its directory may then have to be created */
    enum henge_log_level log_level;
    bool log_as_json;
    enum remote_access remote;
    char http[HENGE_ADDRESS_TEXT_BYTES]; /* where the web page is served; "": nowhere */
    bool http_keys;                      /* the page may show the names of keys */
    bool http_ring;                      /* clients may download the ring */
    int ready_fd;                        /* -1: none */
    int conflict_exit_code;
    bool print_config;
    struct handler_options handlers;
    bool validate;
    bool is_embedded;                   /* they come from henge_admin_open */
    bool has_reload;                    /* if so: the application has that callback */
    const char *file;                   /* NULL: none */
    struct origin origins[ORIGINS_MAX]; /* henge_config_describe's order, then admin_own_settings */
};

/* ---- the tables ---- */

/* The settings that henge_config_describe lacks. The last row has no key. */
extern const struct henge_config_key admin_own_settings[];

/* Returns the key of admin_own_settings that was typed, or that a mistyped key most resembles, or
 * NULL if the key is more likely one of libhenge's. */
const char *admin_own_key_find(const char *typed);
bool admin_option_is_own(const char *key);

/* libhenge's settings, then admin_own_settings. NULL after the last. */
const struct henge_config_key *admin_option_describe(size_t index);
/* Whether a reload changes it. */
bool admin_option_can_change(const char *key);
bool admin_option_is_secret(const char *key);
/* An application configures its log itself. */
bool admin_option_applies(const struct admin_options *options, const char *key);

/* ---- values ---- */

/* The largest value is `join`, with all seeds. */
enum { OPTION_BYTES = HENGE_SEEDS_MAX * HENGE_ENDPOINT_BYTES + HENGE_METADATA_BYTES };

/* On HENGE_INVALID `reason_out` says what is wanted. */
enum henge_status admin_option_set(struct admin_options *options, const char *key,
                                   const char *value, char *reason_out, size_t reason_bytes);
/* As text; "set" or "unset" for a secret. */
void admin_option_get(const struct admin_options *options, const char *key,
                      char value_out[OPTION_BYTES]);

/* The library's defaults, but for a program that only answers: one thread wakes up a third as often
 * as three, and a ring without tables takes a third of the memory. */
void admin_daemon_defaults(struct henge_config *config);

/* Copies an application's config, whose struct may be of another version. */
void admin_options_take_config(struct admin_options *options, const struct henge_config *config);
/* Takes over those settings of `fresh` that change without a restart. */
void admin_options_adopt(struct admin_options *options, const struct admin_options *fresh);
/* True if the control socket is in the per-user directory in /tmp, which is created on demand. */
bool admin_options_own_control_dir(const struct admin_options *options);

/* Prints all settings as a file that --config takes; secrets as a comment. */
void admin_options_print(const struct admin_options *options, FILE *out);

/* ---- who gave a setting ---- */

enum { ORIGIN_BYTES = 512 };

/* `source` is one of FROM_FILE, FROM_ENVIRONMENT and FROM_FLAG; `typed` a key in any spelling. */
void admin_origin_note(struct admin_options *options, const char *typed, unsigned source);
/* "file", "environment", "flag" or "default". text_out says more: "henged.conf:3", "HENGE_ZONE",
 * "--zone". */
const char *admin_option_origin(const struct admin_options *options, size_t index,
                                char text_out[ORIGIN_BYTES]);

/* "probe.period_ms" -> "probe-period-ms" */
void admin_flag_name(const char *key, char name_out[FLAG_NAME_BYTES]);
/* "probe.period_ms" -> "HENGE_PROBE_PERIOD_MS" */
void admin_variable_name(const char *key, char name_out[FLAG_NAME_BYTES]);

/* Any other kind of file, such as a pipe, can be read only once. A missing file counts as regular,
 * so that its reader reports the error. */
bool admin_is_regular(const char *path);

#endif
