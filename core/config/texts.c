/* core/config/texts.c - types of settings whose field is a string: names, labels, paths, and short
 * lists. See setting.h. */
#include "core/config/setting.h"
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- shared functions ---- */

const char *setting_text(const struct henge_config *config, const struct setting *setting) {
    return (const char *)config + setting->offset;
}

bool text_parse(struct henge_config *config, const struct setting *setting, char *text,
                struct report *report) {
    const size_t bytes = strlen(text);
    if (bytes >= setting->bytes) {
        report_add(report, "%s: \"%s\" is longer than %zu bytes", setting->shown.key,
                   quote(text).text, setting->bytes - 1);
        return false;
    }
    if (!setting->type->check_text(setting, text, report)) {
        return false;
    }
    char *field = (char *)config + setting->offset;
    memset(field, 0, setting->bytes);
    memcpy(field, text, bytes + 1);
    return true;
}

/* Adds quotes if `parse` would otherwise strip something. */
int text_print(const struct henge_config *config, const struct setting *setting, char *out,
               size_t bytes) {
    const char *text = setting_text(config, setting);
    const char *around = typed_needs_quotes(text) ? "\"" : "";
    return snprintf(out, bytes, "%s%.*s%s", around, (int)setting->bytes - 1, text, around);
}

void text_check(const struct henge_config *config, const struct setting *setting,
                struct report *report) {
    const char *text = setting_text(config, setting);
    if (memchr(text, '\0', setting->bytes) == NULL) {
        report_add(report, "%s: longer than %zu bytes", setting->shown.key, setting->bytes - 1);
    } else {
        (void)setting->type->check_text(setting, text, report);
    }
}

/* UTF-8 multibyte sequences are not control characters. */
bool text_has_control_bytes(const char *text, size_t bytes) {
    for (size_t i = 0; i < bytes; i++) {
        if ((unsigned char)text[i] < ' ' || text[i] == 0x7f) {
            return true;
        }
    }
    return false;
}

bool text_check_plain(const struct setting *setting, const char *text, struct report *report) {
    if (text_has_control_bytes(text, strlen(text))) {
        report_add(report, "%s: \"%s\" contains control characters", setting->shown.key,
                   quote(text).text);
        return false;
    }
    return true;
}

const struct setting_type type_label = {
    .parse = text_parse, .print = text_print, .check = text_check, .check_text = text_check_plain};
const struct setting_type type_path = {
    .parse = text_parse, .print = text_print, .check = text_check, .check_text = text_check_plain};

/* ---- name ---- */

static bool check_name(const struct setting *setting, const char *name, struct report *report) {
    if (name[0] == '\0') {
        report_add(report, "%s: required, %s", setting->shown.key, setting->shown.value_form);
        return false;
    }
    if (name[strspn(name, NAME_CHARACTERS)] != '\0') {
        report_add(report, "%s: \"%s\" may contain only A-Z a-z 0-9 . _ -", setting->shown.key,
                   quote(name).text);
        return false;
    }
    return true;
}

const struct setting_type type_name = {
    .parse = text_parse, .print = text_print, .check = text_check, .check_text = check_name};

/* ---- lists with commas ---- */

static bool list_parse(struct henge_config *config, const struct setting *setting, char *text,
                       struct report *report) {
    char *to = text;
    for (const char *from = text; *from != '\0'; from++) {
        const char *next = from + strspn(from, " \t");
        if (*next == ',') { /* blanks around a comma are not part of the items */
            from = next + strspn(next + 1, " \t");
            *to++ = ',';
        } else {
            *to++ = *from;
        }
    }
    *to = '\0';
    return text_parse(config, setting, text, report);
}

/* Returns whether an earlier role equals `role`, whose length is `bytes`. */
static bool is_repeated(const char *roles, const char *role, size_t bytes) {
    for (const char *at = roles; at < role; at += strcspn(at, ",") + 1) {
        if (strcspn(at, ",") == bytes && memcmp(at, role, bytes) == 0) {
            return true;
        }
    }
    return false;
}

static bool check_roles(const struct setting *setting, const char *roles, struct report *report) {
    const char *key = setting->shown.key;
    const char *role = roles;
    for (size_t count = 1; roles[0] != '\0'; count++) {
        const size_t bytes = strcspn(role, ",");
        if (bytes == 0 || bytes >= HENGE_LABEL_BYTES || count > HENGE_RING_ROLES_MAX) {
            report_add(report, "%s: \"%s\" must be up to %d comma-separated roles of 1..%d bytes",
                       key, quote(roles).text, HENGE_RING_ROLES_MAX, HENGE_LABEL_BYTES - 1);
            return false;
        }
        if (is_repeated(roles, role, bytes)) {
            report_add(report, "%s: \"%s\" lists a role twice", key, quote(roles).text);
            return false;
        }
        if (role[bytes] == '\0') {
            break;
        }
        role += bytes + 1;
    }
    return text_check_plain(setting, roles, report);
}

const struct setting_type type_roles = {
    .parse = list_parse, .print = text_print, .check = text_check, .check_text = check_roles};

int affinity_cpus(const char *affinity) {
    enum { CPUS_MAX = 3 };
    if (strcmp(affinity, "auto") == 0 || strcmp(affinity, "none") == 0) {
        return 0;
    }
    const char *at = affinity;
    for (int cpus = 1; cpus <= CPUS_MAX; cpus++) {
        char *end;
        if (*at < '0' || *at > '9' || strtoul(at, &end, 10) >= CPU_SETSIZE) {
            return -1;
        }
        if (*end == '\0') {
            return cpus;
        }
        if (*end != ',') {
            return -1;
        }
        at = end + 1;
    }
    return -1;
}

static bool check_affinity(const struct setting *setting, const char *affinity,
                           struct report *report) {
    if (affinity_cpus(affinity) < 0) {
        report_add(report, "%s: \"%s\" must be auto, none or 1..3 CPU numbers below %d",
                   setting->shown.key, quote(affinity).text, CPU_SETSIZE);
        return false;
    }
    return true;
}

const struct setting_type type_affinity = {
    .parse = list_parse, .print = text_print, .check = text_check, .check_text = check_affinity};
