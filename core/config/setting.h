/* core/config/setting.h - the settings table, private to this folder.
 *
 * One row of settings.c describes a setting: its key, type, field, limits, defaults and help.
 * Parsing, printing, validation, presets, files, environment variables and henged's flags are all
 * derived from the rows. To add a setting, add a row, and a field at the end of struct
 * henge_config.
 *
 * Each file calls only the files below it.
 *
 *     load.c          applies files and environment variables
 *     change.c        settings that change while a node runs
 *     own_addresses.c resolves bind and advertise
 *     config.c        the functions of henge/config.h, and the checks across settings
 *     key_file.c      loads a key file
 *     policy.c        the defaults that ring.policy changes
 *     suggest.c       suggests a setting for an unknown key
 *     settings.c      the table; defaults and presets
 *     numbers.c       types: numbers, times, rates, choices, yes or no
 *     addresses.c     types: bind, advertise, networks, join
 *     metadata.c      type: meta
 *     secrets.c       types: key, ring_salt, key_file, topology.store
 *     texts.c         types: names, labels, paths, lists of roles and CPUs
 *     seed_list.c     splits and validates lists of seeds
 *     host_port.c     parses and resolves HOST[:PORT]
 *     duration.c      parses durations
 *     config_file.c   splits a file into lines
 *     typed_text.c    normalizes input: key spellings, quotes, blanks
 *     report.c        collects error messages
 *
 * A value is applied to a copy of the config, which replaces the original only if the whole value
 * is valid. An invalid value therefore changes nothing. */
#ifndef CORE_CONFIG_SETTING_H
#define CORE_CONFIG_SETTING_H

#include "core/config/secret_file.h"
#include "henge/address.h"
#include "henge/config.h"

/* ---- error reports: one reason per line, truncated to the caller's buffer ---- */

enum { REPORT_WHERE_BYTES = 80, QUOTED_BYTES = 72 };

struct report {
    char *text;
    size_t bytes;
    size_t used;
    bool has_any;
    char where[REPORT_WHERE_BYTES]; /* prefix of each reason: "line 3: ", "HENGE_NAME: " or empty */
};

/* `text` may be NULL. */
void report_init(struct report *report, char *text, size_t bytes);
void report_add(struct report *report, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* A value made safe for an error message: truncated, with control characters replaced. Not for
 * secrets. */
struct quoted {
    char text[QUOTED_BYTES];
};
struct quoted quote(const char *value);

/* ---- the table ---- */

struct setting;

/* What the settings of one type have in common. */
struct setting_type {
    /* Sets the field from `text`, which it may modify. On failure, adds the reason to the
     * report. */
    bool (*parse)(struct henge_config *config, const struct setting *setting, char *text,
                  struct report *report);
    /* Prints the field in a form that `parse` accepts. Returns the length, like snprintf. */
    int (*print)(const struct henge_config *config, const struct setting *setting, char *out,
                 size_t bytes);
    /* Validates a field that the application may have set directly. */
    void (*check)(const struct henge_config *config, const struct setting *setting,
                  struct report *report);
    /* For string types: validates the content. */
    bool (*check_text)(const struct setting *setting, const char *text, struct report *report);
    bool parses_quotes; /* `parse` gets the text with its quotes, as each item may have some */
};

extern const struct setting_type type_number, type_power_of_two, type_rate, type_choice,
    type_yes_no, type_preset;
extern const struct setting_type type_name, type_label, type_path, type_roles, type_affinity;
extern const struct setting_type type_bind, type_advertise, type_networks, type_seeds;
extern const struct setting_type type_metadata;
extern const struct setting_type type_secret, type_key_file, type_store_url;

enum { PRESETS_COUNT = HENGE_PRESET_LOCAL + 1 };

struct setting {
    struct henge_config_key shown;
    const struct setting_type *type;
    size_t offset, bytes;            /* of the field in struct henge_config */
    uint64_t min, max;               /* of a number */
    uint64_t unit_ms;                /* for a time, its unit in milliseconds; otherwise 0 */
    const char *text;                /* default of a string; NULL: empty */
    uint64_t numbers[PRESETS_COUNT]; /* default of a number or choice, by preset */
    bool follows_preset;             /* setting `preset` resets it to its default */
    bool can_change;                 /* while a node runs: henge_node_reconfigure */
};

/* Returns the settings in table order, and NULL past the last. */
const struct setting *setting_at(size_t index);
/* Finds a setting by any spelling of its key. Returns NULL if there is none. */
const struct setting *setting_find(const char *typed);
/* Parses a value, with its blanks and quotes, into the field of one setting. On failure `config`
 * may be partly changed. */
bool setting_parse(struct henge_config *config, const struct setting *setting, const char *value,
                   struct report *report);

/* The field of a number or choice, which has 32 or 64 bits. */
uint64_t setting_number(const struct henge_config *config, const struct setting *setting);
void setting_put_number(struct henge_config *config, const struct setting *setting, uint64_t value);

void config_defaults(struct henge_config *config, enum henge_preset preset);
/* Resets the settings that follow the preset to their defaults. The others keep their values. */
void config_apply_preset(struct henge_config *config, enum henge_preset preset);

/* Gives the settings that follow ring.policy its defaults, unless they have explicit values. */
void config_apply_policy(struct henge_config *config);
/* Records that a setting has just been given a value, which no policy changes from then on. */
void config_override_policy(struct henge_config *config, const struct setting *setting);

/* Like config_copy, but for a config that has not been validated. Fails, with a reason, if it was
 * not initialized by henge_config_init or uses a setting from a later version. */
bool config_read(struct henge_config *own, const struct henge_config *caller,
                 struct report *report);
/* Copies our struct back to the application's. */
void config_write(struct henge_config *caller, const struct henge_config *own);

/* Like henge_config_set, but with a report. On failure, nothing is changed. */
bool config_set(struct henge_config *config, const char *key, const char *value,
                struct report *report);

/* ---- strings, for the types whose field is one ---- */

const char *setting_text(const struct henge_config *config, const struct setting *setting);
bool text_parse(struct henge_config *config, const struct setting *setting, char *text,
                struct report *report);
int text_print(const struct henge_config *config, const struct setting *setting, char *out,
               size_t bytes);
void text_check(const struct henge_config *config, const struct setting *setting,
                struct report *report);
/* Control characters are not allowed, because values appear in logs, listings and JSON. */
bool text_has_control_bytes(const char *text, size_t bytes);
bool text_check_plain(const struct setting *setting, const char *text, struct report *report);

/* The characters allowed in member and host names. */
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"

/* Checks the node's own addresses against the other settings. An address is NULL while it is a name
 * that has not been resolved yet. */
void addresses_check(const struct henge_config *config, const struct henge_address *bound,
                     const struct henge_address *advertised, struct report *report);

/* How many CPUs `affinity` names: 0 for auto and none, -1 if it is malformed. */
int affinity_cpus(const char *affinity);

/* ---- normalizing input ---- */

enum {
    CONFIG_KEY_BYTES = 48,    /* no key is longer */
    CONFIG_VALUE_BYTES = 8192 /* HENGE_SEEDS_MAX seeds, or metadata, plus quotes */
};

/* Compares while ignoring case, dots, dashes and underscores. */
bool typed_is_word(const char *typed, const char *word);
/* Converts a key to lowercase and underscores, without a "--" or "HENGE_" prefix. Truncates it if
 * it is too long. */
void typed_key_fold(const char *key, char folded_out[CONFIG_KEY_BYTES]);
/* Trims blanks at both ends, in place. */
char *typed_trim(char *text);
/* Returns the end of the quoted part at the start of `text`: just past the first closing quote for
 * which is_end is true. Returns NULL if there is no opening or no closing quote. */
char *typed_quote_end(char *text, bool (*is_end)(const char *behind));
/* Removes the quotes around the whole text, in place. Returns NULL if the quote is never closed. */
char *typed_unquote(char *text);
/* Returns whether the text starts with a curly quote, or has a no-break space at either end. These
 * look like punctuation, but would silently become part of a zone or a label. */
bool typed_is_pasted(const char *text);
#define TYPED_PASTED                                                                               \
    "has a curly quote or a no-break space at one end; retype it, or put it in straight quotes"
/* Returns whether the text would be changed or rejected without quotes. */
bool typed_needs_quotes(const char *text);

/* ---- files of `key = value` lines ---- */

enum { CONFIG_FILE_BYTES = 16384, CONFIG_FILE_LINES = 256 };

struct config_line {
    const char *key;   /* NULL: the line is invalid, and `value` is the reason */
    const char *value; /* with its blanks and quotes */
    unsigned number;
};

struct config_file {
    struct config_line lines[CONFIG_FILE_LINES]; /* without blank lines and comments */
    size_t count;
    char bytes[CONFIG_FILE_BYTES + 1];
    size_t size;
    struct exposure exposure; /* matters only if it has a secret */
};

/* Returns HENGE_NOT_FOUND, HENGE_SYSTEM or HENGE_INVALID on failure, and reports the reason. The
 * caller must wipe file->bytes, which may hold a key. */
enum henge_status config_file_read(const char *path, struct config_file *file,
                                   struct report *report);
/* Returns false, and reports why, if other users can reach the file that was read from `path`. */
bool config_file_is_private(const struct config_file *file, const char *setting, const char *path,
                            struct report *report);

/* Sets the key and the ring salt from the file that config->key_file names. On failure `config` may
 * be partly changed. */
bool key_file_load(struct henge_config *config, struct report *report);

#endif
