/* options.c - see options.h. */
#include "tools/henged/options.h"
#include "admin/common/utf8.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Of the setting `threads`, until all sources have been read; and with a CPU for each of them. */
enum { THREADS_NOT_GIVEN = 0xffff, THREADS_ALL = 3 };

/* What was given at the start, and counts again in a reload. */
static struct {
    struct henged_flags flags; /* without the values of secrets */
    char *preset;              /* HENGE_PRESET; NULL: none */
} given;

struct assembly {
    struct admin_options *options;
    const struct admin_options *before; /* in a reload: those in force; else NULL */
    FILE *complaints;
    uint32_t threads; /* unless somebody names them */
    bool has_preset;  /* from the environment or a flag: that of the file does not count */
    unsigned errors;
};

/* Reports each line of `reasons` separately. */
static void complain(struct assembly *assembly, const char *where, const char *reasons) {
    char text[HENGE_REASON_BYTES + 256];
    char *rest = text;
    char *line;
    snprintf(text, sizeof(text), "%s", reasons[0] != '\0' ? reasons : "invalid value");
    while ((line = strsep(&rest, "\n")) != NULL) {
        if (line[0] != '\0') {
            char *shown = utf8_reveal(line);
            fprintf(assembly->complaints, "%s%s%s%s\n", assembly->before == NULL ? "henged: " : "",
                    where, where[0] != '\0' ? ": " : "", shown != NULL ? shown : line);
            free(shown);
        }
    }
    assembly->errors++;
}

static const char not_readable_again[] =
    "not a regular file, so it cannot be read again; restart henged instead";

/* In a reload a pipe would give nothing, or block. */
static bool is_readable_again(const struct assembly *assembly, const char *path) {
    return assembly->before == NULL || admin_is_regular(path);
}

/* Sets a setting of the library or of henged. `where` says in messages who gave it: a flag or a
 * variable. */
static void set(struct assembly *assembly, const char *where, const char *key, const char *value) {
    struct admin_options *options = assembly->options;
    char reason[HENGE_REASON_BYTES] = "";
    if (strcmp(key, "key_file") == 0 && !is_readable_again(assembly, value)) {
        complain(assembly, where, not_readable_again);
        return;
    }
    admin_origin_note(options, key, strncmp(where, "--", 2) == 0 ? FROM_FLAG : FROM_ENVIRONMENT);
    if (admin_option_set(options, key, value, reason, sizeof(reason)) != HENGE_OK) {
        /* The reason begins with the key, and a flag says the same. */
        const size_t key_bytes = strlen(key);
        const bool has_key = strncmp(where, "--", 2) == 0 && strncmp(reason, key, key_bytes) == 0 &&
                             strncmp(reason + key_bytes, ": ", 2) == 0;
        complain(assembly, where, has_key ? reason + key_bytes + 2 : reason);
    }
}

static bool is_preset(const struct henged_flag *flag) {
    return strcmp(flag->key, "preset") == 0;
}

static void preset_apply(struct assembly *assembly, const struct henged_flags *flags) {
    if (given.preset != NULL) {
        set(assembly, "HENGE_PRESET", "preset", given.preset);
        assembly->has_preset = true;
    }
    for (size_t i = 0; i < flags->count; i++) {
        if (is_preset(&flags->flags[i])) {
            set(assembly, "--preset", "preset", flags->flags[i].value);
            assembly->has_preset = true;
        }
    }
}

/* The library also looks for a key file in the directory of the file that names it. */
static bool is_key_file_readable_again(const struct assembly *assembly, const char *path) {
    const char *file = assembly->options->file;
    const char *slash = strrchr(file, '/');
    char sibling[PATH_MAX];
    snprintf(sibling, sizeof(sibling), "%.*s%s", slash != NULL ? (int)(slash + 1 - file) : 0, file,
             path);
    return is_readable_again(assembly, access(path, F_OK) == 0 || path[0] == '/' ? path : sibling);
}

/* henge_config_take: takes henged's own settings out of the file, and a preset that the environment
 * or a flag overrides. */
static enum henge_status file_take(void *context, const char *key, const char *value, char *reason,
                                   size_t reason_bytes) {
    const struct assembly *assembly = context;
    const char *own = admin_own_key_find(key);
    if (strcmp(key, "key_file") == 0 && !is_key_file_readable_again(assembly, value)) {
        snprintf(reason, reason_bytes, "key_file: %s", not_readable_again);
        return HENGE_INVALID;
    }
    if (strcmp(key, "preset") != 0 || !assembly->has_preset) {
        admin_origin_note(assembly->options, key, FROM_FILE);
    }
    if (own != NULL && strcmp(own, key) == 0) {
        return admin_option_set(assembly->options, key, value, reason, reason_bytes);
    }
    if (own != NULL) {
        snprintf(reason, reason_bytes, "%s: unknown setting; did you mean '%s'?", key, own);
        return HENGE_INVALID;
    }
    if (strcmp(key, "preset") == 0 && assembly->has_preset) {
        struct henge_config unused = assembly->options->config;
        return henge_config_set(&unused, key, value, reason, reason_bytes);
    }
    return HENGE_NOT_FOUND;
}

static void file_load(struct assembly *assembly, const char *path) {
    char reason[HENGE_REASON_BYTES] = "";
    if (!is_readable_again(assembly, path)) {
        complain(assembly, path, not_readable_again);
        return;
    }
    if (henge_config_load_with(&assembly->options->config, path, file_take, assembly, reason,
                               sizeof(reason)) != HENGE_OK) {
        /* What is wrong with the file itself names it already. */
        complain(assembly, strncmp(reason, "line ", 5) == 0 ? path : "", reason);
    }
}

static void environment_load(struct assembly *assembly) {
    char reason[HENGE_REASON_BYTES] = "";
    char name[FLAG_NAME_BYTES];
    const struct henge_config_key *row;
    const char *key_file = getenv("HENGE_KEY_FILE");
    if (key_file != NULL && !is_readable_again(assembly, key_file)) {
        complain(assembly, "HENGE_KEY_FILE", not_readable_again);
        return;
    }
    for (size_t i = 0; (row = admin_option_describe(i)) != NULL; i++) {
        admin_variable_name(row->key, name);
        const char *value = getenv(name);
        if (value != NULL && admin_option_is_own(row->key)) {
            set(assembly, name, row->key, value);
        } else if (value != NULL) {
            admin_origin_note(assembly->options, row->key, FROM_ENVIRONMENT);
        }
    }
    if (henge_config_load_environment(&assembly->options->config, reason, sizeof(reason)) !=
        HENGE_OK) {
        complain(assembly, "environment", reason);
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

static void flags_apply(struct assembly *assembly, const struct henged_flags *flags) {
    for (size_t i = 0; i < flags->count; i++) {
        const struct henged_flag *flag = &flags->flags[i];
        char where[FLAG_NAME_BYTES + 2] = "--";
        admin_flag_name(flag->key, where + 2);
        if (admin_option_is_secret(flag->key) && assembly->before != NULL) {
            secret_keep(&assembly->options->config, &assembly->before->config, flag->key);
            admin_origin_note(assembly->options, flag->key, FROM_FLAG);
        } else if (!is_preset(flag)) {
            set(assembly, where, flag->key, flag->value);
        }
        if (admin_option_is_secret(
                flag->key)) { /* every user of this machine may read the arguments */
            explicit_bzero(flag->value, strlen(flag->value));
        }
    }
}

/* Fills in the defaults of unset values: the threads, the host's name, and the control socket,
 * which is derived from the name. */
static void defaults_fill(struct assembly *assembly) {
    struct admin_options *options = assembly->options;
    if (options->config.threads == THREADS_NOT_GIVEN) {
        const bool has_cpus = isdigit((unsigned char)options->config.affinity[0]) != 0;
        options->config.threads = has_cpus ? THREADS_ALL : assembly->threads;
    }
    if (options->config.name[0] == '\0') {
        char name[HENGE_NAME_BYTES];
        host_name_get(name, sizeof(name));
        char reason[HENGE_REASON_BYTES] = "";
        if (henge_config_set(&options->config, "name", name, reason, sizeof(reason)) != HENGE_OK) {
            complain(assembly, "the host name is not a valid node name (set --name)", reason);
        }
    }
    if (options->control[0] == '\0') {
        options->is_control_default = true;
        if (!control_path_default(options->config.name, options->control)) {
            complain(assembly, "", "control: the default path is too long; set --control");
        }
    }
}

/* From all sources. False: each mistake has been named. */
static bool assemble(struct assembly *assembly) {
    struct admin_options *options = assembly->options;
    const struct henged_flags *flags = &given.flags;
    *options = (struct admin_options){.log_level = HENGE_LOG_INFO,
                                      .ready_fd = flags->ready_fd,
                                      .conflict_exit_code = flags->conflict_exit_code,
                                      .print_config = flags->print_config,
                                      .validate = flags->validate};
    admin_daemon_defaults(&options->config);
    assembly->threads = options->config.threads;
    options->config.threads = THREADS_NOT_GIVEN;
    preset_apply(assembly, flags);
    options->file = flags->config_path != NULL ? flags->config_path : getenv("HENGE_CONFIG");
    if (options->file != NULL) {
        file_load(assembly, options->file);
    }
    environment_load(assembly);
    flags_apply(assembly, flags);
    defaults_fill(assembly);
    char reason[HENGE_REASON_BYTES] = "";
    if (assembly->errors == 0 && (options->validate || !options->print_config) &&
        henge_config_validate(&options->config, reason, sizeof(reason)) != HENGE_OK) {
        complain(assembly, "", reason);
    }
    if (options->config.threads == 0) {
        complain(
            assembly, "",
            "threads: 0 is only for applications with their own event loop; henged needs 1..3");
    }
    return assembly->errors == 0;
}

int henged_options_parse(int argc, char **argv, struct admin_options *options_out) {
    struct assembly assembly = {.options = options_out, .complaints = stderr};
    const char *preset = getenv("HENGE_PRESET");
    henged_flags_parse(argc, argv, admin_own_settings, &given.flags);
    free(given.preset);
    given.preset = preset != NULL ? strdup(preset) : NULL;
    /* Or henge_config_load_environment would lay its defaults over the file's settings. */
    (void)unsetenv("HENGE_PRESET");
    return assemble(&assembly) ? HENGED_GO_ON : HENGED_EXIT_USAGE;
}

bool henged_options_read_again(const struct admin_options *before,
                               struct admin_options *options_out, char *reasons_out,
                               size_t reasons_bytes) {
    struct assembly assembly = {.options = options_out, .before = before};
    reasons_out[0] = '\0';
    assembly.complaints = fmemopen(reasons_out, reasons_bytes, "w");
    if (assembly.complaints == NULL) {
        snprintf(reasons_out, reasons_bytes, "out of memory\n");
        return false;
    }
    const bool is_good = assemble(&assembly);
    (void)fclose(assembly.complaints);
    reasons_out[reasons_bytes - 1] = '\0';
    return is_good;
}
