/* loader.c - see loader.h. */
#include "tools/daemon/loader.h"
#include "admin/common/utf8.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- the program's own settings ---- */

void program_variable_name(const struct program *program, const char *key,
                           char name_out[FLAG_NAME_BYTES]) {
    char name[FLAG_NAME_BYTES];
    admin_variable_name(key, name);
    snprintf(name_out, FLAG_NAME_BYTES, "%s%s", program->prefix, name + strlen("HENGE_"));
}

const char *program_key_suggest(const struct program *program, const char *typed,
                                const char *extra) {
    const char *keys[PROGRAM_SETTINGS_MAX + ORIGINS_MAX] = {NULL};
    size_t count = 0;
    for (const struct henge_config_key *row = admin_own_settings; row->key != NULL; row++) {
        keys[count++] = row->key;
    }
    for (size_t i = 0; i < program->settings_count; i++) {
        keys[count++] = program->settings[i].key;
    }
    keys[count] = extra;
    return henge_config_suggest(typed, keys);
}

int program_setting_find(const struct program *program, const char *key) {
    for (size_t i = 0; i < program->settings_count; i++) {
        if (strcmp(program->settings[i].key, key) == 0) {
            return (int)i;
        }
    }
    return -1;
}

static void value_keep(struct loader *loader, size_t index, const char *origin, const char *text) {
    struct program_value *value = &loader->values[index];
    snprintf(value->origin, sizeof(value->origin), "%s", origin);
    value->is_from_file = false;
    if (snprintf(value->text, sizeof(value->text), "%s", text) >= (int)sizeof(value->text)) {
        loader_complain(loader, origin, "the value is too long");
    }
}

/* ---- the sources ---- */

/* Reports each line of `reasons` separately. */
void loader_complain(struct loader *loader, const char *where, const char *reasons) {
    char text[HENGE_REASON_BYTES + 256];
    const bool is_start = loader->before == NULL; /* a reload reports to a client */
    char *rest = text;
    char *line;
    snprintf(text, sizeof(text), "%s", reasons[0] != '\0' ? reasons : "invalid value");
    while ((line = strsep(&rest, "\n")) != NULL) {
        if (line[0] != '\0') {
            char *shown = utf8_reveal(line);
            fprintf(loader->complaints, "%s%s%s%s%s\n", is_start ? loader->program->name : "",
                    is_start ? ": " : "", where, where[0] != '\0' ? ": " : "",
                    shown != NULL ? shown : line);
            free(shown);
        }
    }
    loader->errors++;
}

static const char not_readable_again[] =
    "not a regular file, so it cannot be read again; restart henged instead";

/* In a reload a pipe would give nothing, or block. */
static bool is_readable_again(const struct loader *loader, const char *path) {
    return loader->before == NULL || admin_is_regular(path);
}

/* Sets a setting of the library or of the operator interface. `where` says in messages who gave it:
 * a flag or a variable. */
static void set(struct loader *loader, const char *where, const char *key, const char *value) {
    struct admin_options *options = loader->options;
    char reason[HENGE_REASON_BYTES] = "";
    if (strcmp(key, "key_file") == 0 && !is_readable_again(loader, value)) {
        loader_complain(loader, where, not_readable_again);
        return;
    }
    admin_origin_note(options, key, strncmp(where, "--", 2) == 0 ? FROM_FLAG : FROM_ENVIRONMENT);
    if (admin_option_set(options, key, value, reason, sizeof(reason)) != HENGE_OK) {
        /* The reason begins with the key, and a flag says the same. */
        const size_t key_bytes = strlen(key);
        const bool has_key = strncmp(where, "--", 2) == 0 && strncmp(reason, key, key_bytes) == 0 &&
                             strncmp(reason + key_bytes, ": ", 2) == 0;
        loader_complain(loader, where, has_key ? reason + key_bytes + 2 : reason);
    }
}

static bool is_preset(const struct daemon_flag *flag) {
    return strcmp(flag->key, "preset") == 0;
}

static void preset_apply(struct loader *loader, const struct daemon_flags *flags) {
    if (loader->preset != NULL) {
        set(loader, "HENGE_PRESET", "preset", loader->preset);
        loader->library_errors = loader->errors;
        loader->has_preset = true;
    }
    for (size_t i = 0; i < flags->count; i++) {
        if (is_preset(&flags->flags[i])) {
            set(loader, "--preset", "preset", flags->flags[i].value);
            loader->has_preset = true;
        }
    }
}

/* The library also looks for a key file in the directory of the file that names it. */
static bool is_key_file_readable_again(const struct loader *loader, const char *path) {
    const char *file = loader->options->file;
    const char *slash = strrchr(file, '/');
    char sibling[PATH_MAX];
    snprintf(sibling, sizeof(sibling), "%.*s%s", slash != NULL ? (int)(slash + 1 - file) : 0, file,
             path);
    return is_readable_again(loader, access(path, F_OK) == 0 || path[0] == '/' ? path : sibling);
}

/* henge_config_take: takes out of the file the settings that libhenge lacks, and a preset that the
 * environment or a flag overrides. */
static enum henge_status file_take(void *context, const char *key, const char *value, char *reason,
                                   size_t reason_bytes) {
    struct loader *loader = context;
    const char *own = program_key_suggest(loader->program, key, NULL);
    const int index = program_setting_find(loader->program, key);
    if (index >= 0) {
        char origin[ORIGIN_BYTES];
        snprintf(origin, sizeof(origin), "%.400s: %s", loader->options->file, key);
        value_keep(loader, (size_t)index, origin, value);
        loader->values[index].is_from_file = true;
        return HENGE_OK;
    }
    if (own != NULL && !admin_option_is_own(own) &&
        program_setting_find(loader->program, own) < 0) {
        own = NULL; /* the library reports its own misspellings */
    }
    if (strcmp(key, "key_file") == 0 && !is_key_file_readable_again(loader, value)) {
        snprintf(reason, reason_bytes, "key_file: %s", not_readable_again);
        return HENGE_INVALID;
    }
    if (strcmp(key, "preset") != 0 || !loader->has_preset) {
        admin_origin_note(loader->options, key, FROM_FILE);
    }
    if (own != NULL && strcmp(own, key) == 0) {
        return admin_option_set(loader->options, key, value, reason, reason_bytes);
    }
    if (own != NULL) {
        snprintf(reason, reason_bytes, "%s: unknown setting; did you mean '%s'?", key, own);
        return HENGE_INVALID;
    }
    if (strcmp(key, "preset") == 0 && loader->has_preset) {
        struct henge_config unused = loader->options->config;
        return henge_config_set(&unused, key, value, reason, reason_bytes);
    }
    return HENGE_NOT_FOUND;
}

static void file_load(struct loader *loader, const char *path) {
    char reason[HENGE_REASON_BYTES] = "";
    if (!is_readable_again(loader, path)) {
        loader_complain(loader, path, not_readable_again);
        return;
    }
    if (henge_config_load_with(&loader->options->config, path, file_take, loader, reason,
                               sizeof(reason)) != HENGE_OK) {
        /* What is wrong with the file itself names it already. */
        loader_complain(loader, strncmp(reason, "line ", 5) == 0 ? path : "", reason);
    }
}

/* See program.embeds_admin. lint_environment reports an invalid value. */
static bool is_variable_ignored(const struct loader *loader, const char *key, const char *value) {
    struct admin_options unused = {0};
    char reason[HENGE_REASON_BYTES];
    return loader->program->embeds_admin &&
           (value[0] == '\0' ||
            (!loader->flags.validate &&
             admin_option_set(&unused, key, value, reason, sizeof(reason)) != HENGE_OK));
}

static void environment_load(struct loader *loader) {
    char reason[HENGE_REASON_BYTES] = "";
    char name[FLAG_NAME_BYTES];
    const struct henge_config_key *row;
    const char *key_file = getenv("HENGE_KEY_FILE");
    if (key_file != NULL && !is_readable_again(loader, key_file)) {
        loader_complain(loader, "HENGE_KEY_FILE", not_readable_again);
        return;
    }
    for (size_t i = 0; (row = admin_option_describe(i)) != NULL; i++) {
        admin_variable_name(row->key, name);
        const char *value = getenv(name);
        if (value != NULL && !admin_option_is_own(row->key)) {
            admin_origin_note(loader->options, row->key, FROM_ENVIRONMENT);
        } else if (value != NULL && !is_variable_ignored(loader, row->key, value)) {
            set(loader, name, row->key, value);
        }
    }
    if (henge_config_load_environment(&loader->options->config, reason, sizeof(reason)) !=
        HENGE_OK) {
        loader_complain(loader, "environment", reason);
        loader->library_errors++;
    }
}

static void program_environment_load(struct loader *loader) {
    const struct program *program = loader->program;
    for (size_t i = 0; i < program->settings_count; i++) {
        char name[FLAG_NAME_BYTES];
        program_variable_name(program, program->settings[i].key, name);
        const char *value = getenv(name);
        /* Kubernetes sets KV_PORT to a URL if there is a Service named kv. */
        if (value != NULL && value[0] != '\0' && strncmp(value, "tcp://", strlen("tcp://")) != 0) {
            value_keep(loader, i, name, value);
        }
    }
}

/* The flag was wiped at the start. Nothing overrides a flag, so its value is in force. */
static void secret_keep(struct henge_config *config, const struct henge_config *before,
                        const char *key) {
    if (strcmp(key, "key") == 0) {
        memcpy(config->key, before->key, sizeof(config->key));
        config->has_key = before->has_key;
        memcpy(config->key_file, before->key_file, sizeof(config->key_file)); /* a key empties it */
    } else {
        memcpy(config->ring_salt, before->ring_salt, sizeof(config->ring_salt));
    }
}

static void flags_apply(struct loader *loader, const struct daemon_flags *flags) {
    for (size_t i = 0; i < flags->count; i++) {
        const struct daemon_flag *flag = &flags->flags[i];
        char where[FLAG_NAME_BYTES + 2] = "--";
        admin_flag_name(flag->key, where + 2);
        const int index = program_setting_find(loader->program, flag->key);
        if (index >= 0) {
            value_keep(loader, (size_t)index, where, flag->value);
        } else if (admin_option_is_secret(flag->key) && loader->before != NULL) {
            secret_keep(&loader->options->config, &loader->before->config, flag->key);
            admin_origin_note(loader->options, flag->key, FROM_FLAG);
        } else if (!is_preset(flag)) {
            set(loader, where, flag->key, flag->value);
        }
        if (admin_option_is_secret(
                flag->key)) { /* every user of this machine may read the arguments */
            explicit_bzero(flag->value, strlen(flag->value));
        }
    }
}

static void name_fill(struct loader *loader) {
    struct henge_config *config = &loader->options->config;
    char name[HENGE_NAME_BYTES];
    char reason[HENGE_REASON_BYTES] = "";
    host_name_get(name, sizeof(name));
    if (config->name[0] == '\0' &&
        henge_config_set(config, "name", name, reason, sizeof(reason)) != HENGE_OK) {
        loader_complain(loader, "the host name is not a valid node name (set --name)", reason);
        loader->library_errors++;
    }
}

void loader_open(struct loader *loader, int argc, char **argv) {
    const char *preset = getenv("HENGE_PRESET");
    daemon_flags_parse(loader->program, argc, argv, &loader->flags);
    free(loader->preset);
    loader->preset = preset != NULL ? strdup(preset) : NULL;
    /* Or henge_config_load_environment would lay its defaults over the file's settings. */
    (void)unsetenv("HENGE_PRESET");
}

void loader_read(struct loader *loader, struct admin_options *options,
                 const struct admin_options *before, FILE *complaints) {
    const struct daemon_flags *flags = &loader->flags;
    loader->options = options;
    loader->before = before;
    loader->complaints = complaints;
    loader->has_preset = false;
    loader->errors = loader->library_errors = 0;
    options->ready_fd = flags->ready_fd;
    options->conflict_exit_code = flags->conflict_exit_code;
    options->print_config = flags->print_config;
    options->validate = flags->validate;
    preset_apply(loader, flags);
    options->file =
        flags->config_path != NULL ? flags->config_path : getenv(loader->program->config_variable);
    if (options->file != NULL) {
        file_load(loader, options->file);
    }
    environment_load(loader);
    program_environment_load(loader);
    flags_apply(loader, flags);
    name_fill(loader);
}
