/* core/config/load.c - loads settings from a file and from the environment. See setting.h.
 *
 * A file is read into a fixed-size buffer, split into lines, and applied. `preset` is applied
 * first, wherever it appears, because it sets the defaults that other lines override. */
#include "core/config/config.h"
#include "core/config/setting.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { VARIABLE_BYTES = 64 };

/* ---- applying the lines ---- */

/* The file being loaded, and the application's callback for any settings that it keeps there. */
struct source {
    const char *path;
    const struct config_file *file;
    henge_config_take take; /* NULL: it has none */
    void *context;
};

static bool file_exists(const char *path) {
    return access(path, F_OK) == 0;
}

/* Finds the file that `key_file = value` names in the file config_path: relative to the working
 * directory if such a file exists, and otherwise to the directory of config_path. Returns whether
 * it is the latter. A malformed value gives an empty path. */
static bool key_file_find(const char *config_path, const char *value,
                          char path_out[KEY_PATH_BYTES]) {
    char typed[HENGE_PATH_BYTES];
    const char *slash = strrchr(config_path, '/');
    const int length = snprintf(typed, sizeof(typed), "%s", value);
    const char *path = typed_unquote(typed_trim(typed));
    if (path == nullptr || length >= (int)sizeof(typed)) {
        path = "";
    }
    const bool is_sibling =
        slash != nullptr && path[0] != '/' && path[0] != '\0' && !file_exists(path);
    snprintf(path_out, KEY_PATH_BYTES, "%.*s%s", is_sibling ? (int)(slash + 1 - config_path) : 0,
             config_path, path);
    return is_sibling;
}

static bool key_file_set_from(struct henge_config *config, const char *config_path,
                              const char *value, struct report *report) {
    char path[KEY_PATH_BYTES];
    if (!key_file_find(config_path, value, path)) {
        return config_set(config, "key_file", value, report);
    }
    if (!file_exists(path)) {
        const size_t directory_bytes = (size_t)(strrchr(config_path, '/') - config_path);
        const char *name = directory_bytes < strlen(path) ? path + directory_bytes + 1 : value;
        report_add(report, "key_file: \"%s\" was not found in the working directory or in \"%.*s\"",
                   quote(name).text, (int)directory_bytes, config_path);
        return false;
    }
    return config_set(config, "key_file", path, report);
}

/* Returns whether the application claims the setting, even if its value is invalid. */
static bool is_taken(const struct source *source, const struct config_line *line,
                     struct report *report) {
    char key[CONFIG_KEY_BYTES];
    char value[CONFIG_VALUE_BYTES];
    char reason[HENGE_REASON_BYTES] = "";
    const size_t bytes = strlen(line->value);
    if (source->take == NULL || bytes >= sizeof(value)) {
        return false;
    }
    typed_key_fold(line->key, key);
    memcpy(value, line->value, bytes + 1);
    const char *plain = typed_unquote(typed_trim(value));
    const enum henge_status status = source->take(
        source->context, key, plain != NULL ? plain : line->value, reason, sizeof(reason));
    explicit_bzero(value, sizeof(value));
    if (status != HENGE_OK && status != HENGE_NOT_FOUND) {
        report_add(report, "%s", reason);
    }
    return status != HENGE_NOT_FOUND;
}

static bool is_secret(const struct setting *setting) {
    return setting != nullptr && setting->type == &type_secret;
}

static void apply_line(struct henge_config *config, const struct source *source,
                       const struct config_line *line, const struct setting *setting,
                       struct report *report) {
    if (line->key == NULL) {
        report_add(report, "%s", line->value);
    } else if (is_taken(source, line, report)) {
        return;
    } else if (setting != NULL && setting->type == &type_key_file) {
        key_file_set_from(config, source->path, line->value, report);
    } else if (!is_secret(setting) ||
               config_file_is_private(source->file, setting->shown.key, source->path, report)) {
        config_set(config, line->key, line->value, report);
    }
}

static void apply_lines(struct henge_config *config, const struct source *source, bool presets_only,
                        struct report *report) {
    for (size_t i = 0; i < source->file->count; i++) {
        const struct config_line *line = &source->file->lines[i];
        const struct setting *setting = line->key != NULL ? setting_find(line->key) : NULL;
        const bool is_preset = setting != NULL && setting->type == &type_preset;
        if (is_preset == presets_only) {
            snprintf(report->where, sizeof(report->where), "line %u: ", line->number);
            apply_line(config, source, line, setting, report);
        }
    }
    report->where[0] = '\0';
}

enum henge_status henge_config_load(struct henge_config *config, const char *path, char *reason_out,
                                    size_t reason_bytes) {
    return henge_config_load_with(config, path, NULL, NULL, reason_out, reason_bytes);
}

enum henge_status henge_config_load_with(struct henge_config *config, const char *path,
                                         henge_config_take take, void *context, char *reason_out,
                                         size_t reason_bytes) {
    struct report report;
    struct henge_config own;
    struct config_file file;
    report_init(&report, reason_out, reason_bytes);
    if (path == NULL) {
        report_add(&report, "path must not be NULL");
        return HENGE_INVALID;
    }
    if (!config_read(&own, config, &report)) {
        return HENGE_INVALID;
    }
    const struct source source = {.path = path, .file = &file, .take = take, .context = context};
    const enum henge_status status = config_file_read(path, &file, &report);
    if (status == HENGE_OK) {
        apply_lines(&own, &source, true, &report);
        apply_lines(&own, &source, false, &report);
        config_write(config, &own);
    }
    explicit_bzero(file.bytes, sizeof(file.bytes)); /* both may hold a key */
    explicit_bzero(&own, sizeof(own));
    return status == HENGE_OK && report.has_any ? HENGE_INVALID : status;
}

unsigned henge_config_find_line(const char *path, const char *key) {
    struct report unused;
    struct config_file file;
    char folded[CONFIG_KEY_BYTES];
    unsigned number = 0;
    report_init(&unused, NULL, 0);
    if (path != NULL && key != NULL && config_file_read(path, &file, &unused) == HENGE_OK) {
        for (size_t i = 0; i < file.count; i++) {
            typed_key_fold(file.lines[i].key != NULL ? file.lines[i].key : "", folded);
            number = typed_is_word(folded, key) ? file.lines[i].number : number;
        }
    }
    explicit_bzero(file.bytes, sizeof(file.bytes)); /* it may hold a key */
    return number;
}

static void value_take(const char *path, const struct config_line *line,
                       const struct setting *setting, struct config_value *value) {
    char text[CONFIG_VALUE_BYTES];
    if (setting == nullptr || setting->type == &type_key_file) {
        (void)key_file_find(path, line->value, value->text);
        return;
    }
    snprintf(text, sizeof(text), "%s", line->value);
    const char *plain = typed_unquote(text);
    snprintf(value->text, sizeof(value->text), "%.*s", (int)sizeof(value->text) - 1,
             plain != nullptr ? plain : "");
}

bool config_file_secrets(const char *path, struct config_value *values, size_t count) {
    struct report unused = {};
    struct config_file file;
    char folded[CONFIG_KEY_BYTES];
    bool has_inline = false;
    const bool is_read = config_file_read(path, &file, &unused) == HENGE_OK;
    for (size_t i = 0; is_read && i < file.count; i++) {
        const struct config_line *line = &file.lines[i];
        if (line->key == nullptr) {
            continue;
        }
        const struct setting *setting = setting_find(line->key);
        has_inline |= is_secret(setting);
        typed_key_fold(line->key, folded);
        for (size_t j = 0; j < count; j++) {
            if (typed_is_word(folded, values[j].setting)) {
                value_take(path, line, setting, &values[j]);
            }
        }
    }
    explicit_bzero(file.bytes, sizeof(file.bytes));
    return has_inline;
}

/* ---- the environment ---- */

/* "probe.period_ms" -> "HENGE_PROBE_PERIOD_MS" */
static void variable_name(const char *key, char name_out[VARIABLE_BYTES]) {
    snprintf(name_out, VARIABLE_BYTES, "HENGE_%s", key);
    for (char *at = name_out; *at != '\0'; at++) {
        if (*at == '.') {
            *at = '_';
        } else if (*at >= 'a' && *at <= 'z') {
            *at = (char)(*at - 'a' + 'A'); /* toupper depends on the locale */
        }
    }
}

enum henge_status henge_config_load_environment(struct henge_config *config, char *reason_out,
                                                size_t reason_bytes) {
    struct report report;
    struct henge_config own;
    const struct setting *setting;
    report_init(&report, reason_out, reason_bytes);
    if (!config_read(&own, config, &report)) {
        return HENGE_INVALID;
    }
    for (size_t i = 0; (setting = setting_at(i)) != NULL; i++) {
        char name[VARIABLE_BYTES];
        variable_name(setting->shown.key, name);
        const char *value = getenv(name);
        if (value != NULL) {
            snprintf(report.where, sizeof(report.where), "%s: ", name);
            config_set(&own, setting->shown.key, value, &report);
        }
    }
    config_write(config, &own);
    explicit_bzero(&own, sizeof(own));
    return report.has_any ? HENGE_INVALID : HENGE_OK;
}
