/* option_origin.c - see option.h. */
#include "admin/settings/option.h"

#include <ctype.h>
#include <string.h>
#include <sys/stat.h>

/* Keys in any spelling: the library gives those of a file in small letters and underscores. */
static bool is_key(const char *typed, const char *key) {
    for (; *typed != '\0' && *key != '\0'; typed++, key++) {
        if (*typed != *key && (*typed != '_' || *key != '.')) {
            return false;
        }
    }
    return *typed == *key;
}

bool admin_is_regular(const char *path) {
    struct stat info;
    return stat(path, &info) != 0 || S_ISREG(info.st_mode);
}

void admin_origin_note(struct admin_options *options, const char *typed, unsigned source) {
    const struct henge_config_key *row;
    for (size_t i = 0; i < ORIGINS_MAX && (row = admin_option_describe(i)) != NULL; i++) {
        if (is_key(typed, row->key)) {
            struct origin *origin = &options->origins[i];
            const bool adds = strcmp(row->key, "join") == 0 || strcmp(row->key, "meta") == 0;
            origin->sources = (uint8_t)((adds ? origin->sources : 0u) | source);
            if (source == FROM_FILE && admin_is_regular(options->file)) { /* a pipe is read once */
                origin->line = (uint16_t)henge_config_find_line(options->file, row->key);
            }
        }
    }
}

void admin_flag_name(const char *key, char name_out[FLAG_NAME_BYTES]) {
    snprintf(name_out, FLAG_NAME_BYTES, "%s", key);
    for (char *at = name_out; *at != '\0'; at++) {
        *at = *at == '.' || *at == '_' ? '-' : *at;
    }
}

void admin_variable_name(const char *key, char name_out[FLAG_NAME_BYTES]) {
    snprintf(name_out, FLAG_NAME_BYTES, "HENGE_%s", key);
    for (char *at = name_out; *at != '\0'; at++) {
        *at = *at == '.' ? '_' : (char)toupper((unsigned char)*at);
    }
}

static void origin_add(char text[ORIGIN_BYTES], const char *prefix, const char *name) {
    const size_t used = strlen(text);
    snprintf(text + used, ORIGIN_BYTES - used, "%s%s%s", used > 0 ? ", " : "", prefix, name);
}

/* A key file gives key and ring_salt. */
static size_t index_of_giver(const struct admin_options *options, size_t index) {
    const struct henge_config_key *row;
    if (options->origins[index].sources != 0 ||
        !admin_option_is_secret(admin_option_describe(index)->key)) {
        return index;
    }
    for (size_t i = 0; (row = admin_option_describe(i)) != NULL; i++) {
        if (strcmp(row->key, "key_file") == 0) {
            return i;
        }
    }
    return index;
}

const char *admin_option_origin(const struct admin_options *options, size_t index,
                                char text_out[ORIGIN_BYTES]) {
    index = index_of_giver(options, index);
    const struct origin *origin = &options->origins[index];
    const char *key = admin_option_describe(index)->key;
    char name[FLAG_NAME_BYTES];
    text_out[0] = '\0';
    if ((origin->sources & FROM_FILE) != 0) {
        snprintf(text_out, ORIGIN_BYTES, origin->line > 0 ? "%.400s:%u" : "%.400s", options->file,
                 origin->line);
    }
    if ((origin->sources & FROM_ENVIRONMENT) != 0) {
        admin_variable_name(key, name);
        origin_add(text_out, "", name);
    }
    if ((origin->sources & FROM_FLAG) != 0) {
        admin_flag_name(key, name);
        origin_add(text_out, "--", name);
    }
    return (origin->sources & FROM_FLAG) != 0          ? "flag"
           : (origin->sources & FROM_ENVIRONMENT) != 0 ? "environment"
           : (origin->sources & FROM_FILE) != 0        ? "file"
                                                       : "default";
}
