/* core/config/key_file.c - loads a key file. See setting.h.
 *
 * A key file contains the cluster key and the ring salt, each once, and nothing else. Error
 * messages never show what may be a secret. */
#include "core/config/setting.h"
#include <string.h>

struct key_file {
    struct quoted path; /* for error messages */
    bool has_key, has_salt;
};

static bool apply_line(struct henge_config *config, struct key_file *key_file,
                       const struct config_line *line, struct report *report) {
    const struct setting *setting = line->key != NULL ? setting_find(line->key) : NULL;
    struct report unused = {.text = NULL};
    if (setting == NULL || setting->type != &type_secret) {
        report_add(report,
                   "key_file: \"%s\" line %u: expected key or ring_salt; see 'henge keygen'",
                   key_file->path.text, line->number);
        return false;
    }
    const char *key = setting->shown.key;
    bool *is_found = strcmp(key, "key") == 0 ? &key_file->has_key : &key_file->has_salt;
    if (*is_found) {
        report_add(report, "key_file: \"%s\" line %u: duplicate %s", key_file->path.text,
                   line->number, key);
        return false;
    }
    *is_found = true;
    if (!setting_parse(config, setting, line->value, &unused)) {
        report_add(report, "key_file: \"%s\" line %u: %s must be %s", key_file->path.text,
                   line->number, key, setting->shown.value_form);
        return false;
    }
    return true;
}

static bool apply_file(struct henge_config *config, const char *path,
                       const struct config_file *file, struct report *report) {
    struct key_file key_file = {.path = quote(path)};
    bool is_good = true;
    for (size_t i = 0; i < file->count; i++) {
        is_good = apply_line(config, &key_file, &file->lines[i], report) && is_good;
    }
    if (!key_file.has_key) {
        report_add(report, "key_file: \"%s\" has no 'key = ...' line", key_file.path.text);
    }
    if (!key_file.has_salt) {
        report_add(report, "key_file: \"%s\" has no 'ring_salt = ...' line", key_file.path.text);
    }
    return is_good && key_file.has_key && key_file.has_salt;
}

bool key_file_load(struct henge_config *config, struct report *report) {
    char path[sizeof(config->key_file)];
    memcpy(path, config->key_file, sizeof(path));
    struct config_file file;
    struct report detail;
    char reason[HENGE_REASON_BYTES];
    report_init(&detail, reason, sizeof(reason));
    bool is_good = config_file_read(path, &file, &detail) == HENGE_OK;
    if (is_good) {
        is_good = apply_file(config, path, &file, report) &&
                  config_file_is_private(&file, "key_file", path, report);
    } else {
        report_add(report, "key_file: %s", reason);
    }
    memcpy(config->key_file, path, sizeof(path)); /* setting the key has cleared it */
    explicit_bzero(file.bytes, sizeof(file.bytes));
    return is_good;
}
