/* core/config/secrets.c - types of the settings key, ring_salt, key_file and topology.store. See
 * setting.h. Error messages never show what may be a secret. */
#include "core/config/setting.h"
#include <sodium/utils.h>
#include <stdio.h>
#include <string.h>

/* ---- key and ring_salt: bytes as hexadecimal digits ---- */

static bool parse_hex(const char *text, uint8_t *bytes_out, size_t bytes) {
    return strlen(text) == 2 * bytes &&
           sodium_hex2bin(bytes_out, bytes, text, 2 * bytes, NULL, NULL, NULL) == 0;
}

static bool secret_parse(struct henge_config *config, const struct setting *setting, char *text,
                         struct report *report) {
    uint8_t *field = (uint8_t *)config + setting->offset;
    if (!parse_hex(text, field, setting->bytes)) {
        report_add(report, "%s: must be %s", setting->shown.key, setting->shown.value_form);
        return false;
    }
    if (field == config->key) {
        config->has_key = 1;
        config->key_file[0] = '\0'; /* the key no longer comes from there */
    }
    return true;
}

static int secret_print(const struct henge_config *config, const struct setting *setting, char *out,
                        size_t bytes) {
    static const uint8_t zeros[sizeof(config->key)];
    const uint8_t *field = (const uint8_t *)config + setting->offset;
    const bool is_set =
        field == config->key ? config->has_key != 0 : memcmp(field, zeros, setting->bytes) != 0;
    return snprintf(out, bytes, "%s", is_set ? "set" : "unset");
}

/* Any value is valid. Whether a key is required depends on other settings: see config.c. */
static void secret_check(const struct henge_config *config, const struct setting *setting,
                         struct report *report) {
    (void)config;
    (void)setting;
    (void)report;
}

const struct setting_type type_secret = {
    .parse = secret_parse, .print = secret_print, .check = secret_check};

/* ---- key_file ---- */

/* An empty path unsets the file, along with the key that came from it. */
static bool key_file_parse(struct henge_config *config, const struct setting *setting, char *path,
                           struct report *report) {
    if (path[0] != '\0') {
        return text_parse(config, setting, path, report); /* config_set then loads the file */
    }
    if (config->key_file[0] != '\0') {
        memset(config->key, 0, sizeof(config->key));
        memset(config->ring_salt, 0, sizeof(config->ring_salt));
        config->has_key = 0;
        config->key_file[0] = '\0';
    }
    return true;
}

const struct setting_type type_key_file = {.parse = key_file_parse,
                                           .print = text_print,
                                           .check = text_check,
                                           .check_text = text_check_plain};

/* ---- topology.store ---- */

/* An accepted URL appears in logs and listings, so it must have no place for credentials.
 * henge_store_open checks the rest of the syntax. */
static bool check_store_url(const struct setting *setting, const char *url, struct report *report) {
    static const char local_file[] = "file:///";
    const char *problem = NULL;
    const size_t scheme_bytes = strspn(url, NAME_CHARACTERS "+");
    if (url[0] == '\0' || strcmp(url, "none") == 0) {
        return true;
    }
    if (strlen(url) >= setting->bytes) {
        problem = "the URL is too long";
    } else if (text_has_control_bytes(url, strlen(url))) {
        problem = "the URL contains control characters";
    } else if (strncmp(url, local_file, sizeof(local_file) - 1) != 0 && strpbrk(url, "@?#")) {
        problem = "the URL must not contain credentials or a query; put USER:PASSWORD or the token "
                  "in a file, and set topology.password_file";
    } else if (scheme_bytes == 0 || strncmp(url + scheme_bytes, "://", 3) != 0) {
        problem = "expected none or a URL, such as etcd://10.0.0.1:2379 or "
                  "file:///var/lib/henge/topology";
    }
    if (problem != NULL) {
        report_add(report, "%s: %s", setting->shown.key, problem);
    }
    return problem == NULL;
}

/* Checks first, because text_parse quotes a value that is too long. */
static bool store_url_parse(struct henge_config *config, const struct setting *setting, char *url,
                            struct report *report) {
    return check_store_url(setting, url, report) && text_parse(config, setting, url, report);
}

const struct setting_type type_store_url = {.parse = store_url_parse,
                                            .print = text_print,
                                            .check = text_check,
                                            .check_text = check_store_url};
