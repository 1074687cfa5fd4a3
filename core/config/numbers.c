/* core/config/numbers.c - types of settings whose field is a number. See setting.h. */
#include "base/assert.h"
#include "core/config/setting.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

uint64_t setting_number(const struct henge_config *config, const struct setting *setting) {
    const char *field = (const char *)config + setting->offset;
    if (setting->bytes == sizeof(uint64_t)) {
        uint64_t wide;
        memcpy(&wide, field, sizeof(wide));
        return wide;
    }
    uint32_t narrow;
    ASSERT(setting->bytes == sizeof(narrow));
    memcpy(&narrow, field, sizeof(narrow));
    return narrow;
}

void setting_put_number(struct henge_config *config, const struct setting *setting,
                        uint64_t value) {
    char *field = (char *)config + setting->offset;
    const uint32_t narrow = (uint32_t)value;
    if (setting->bytes == sizeof(value)) {
        memcpy(field, &value, sizeof(value));
    } else {
        ASSERT(setting->bytes == sizeof(narrow));
        memcpy(field, &narrow, sizeof(narrow));
    }
}

/* ---- numbers, and times with or without their unit ---- */

/* Converts to the setting's unit: "1.5 s" is 1500 for a setting in milliseconds. A bare number is
 * already in that unit. A duration that is not a whole number of units is rejected. */
static bool parse_value(const struct setting *setting, const char *text, uint64_t *value_out) {
    uint64_t ms;
    if (text[0] != '\0' && text[strspn(text, "0123456789")] == '\0') {
        errno = 0;
        *value_out = strtoull(text, NULL, 10);
        return errno == 0;
    }
    if (setting->unit_ms == 0 || henge_duration_parse(text, &ms) != HENGE_OK) {
        return false;
    }
    *value_out = ms / setting->unit_ms;
    return ms % setting->unit_ms == 0;
}

/* The unit that follows the limits in an error message. */
static const char *unit_text(const struct setting *setting) {
    switch (setting->unit_ms) {
    case 0:
        return "";
    case 1:
        return " ms";
    case 1000:
        return " s";
    default:
        return " hours";
    }
}

static bool check_value(const struct setting *setting, uint64_t value, struct report *report) {
    const bool is_power = value != 0 && (value & (value - 1)) == 0;
    if (value < setting->min || value > setting->max ||
        (setting->type == &type_power_of_two && !is_power)) {
        report_add(report, "%s: %llu is out of range; expected %s%s", setting->shown.key,
                   (unsigned long long)value, setting->shown.value_form, unit_text(setting));
        return false;
    }
    return true;
}

static bool number_parse(struct henge_config *config, const struct setting *setting, char *text,
                         struct report *report) {
    uint64_t value;
    if (!parse_value(setting, text, &value)) {
        report_add(report, "%s: \"%s\" is not a valid %s; expected %s%s", setting->shown.key,
                   quote(text).text, setting->unit_ms > 0 ? "duration" : "number",
                   setting->shown.value_form, unit_text(setting));
        return false;
    }
    if (!check_value(setting, value, report)) {
        return false;
    }
    setting_put_number(config, setting, value);
    return true;
}

static int number_print(const struct henge_config *config, const struct setting *setting, char *out,
                        size_t bytes) {
    return snprintf(out, bytes, "%llu", (unsigned long long)setting_number(config, setting));
}

static void number_check(const struct henge_config *config, const struct setting *setting,
                         struct report *report) {
    (void)check_value(setting, setting_number(config, setting), report);
}

const struct setting_type type_number = {
    .parse = number_parse, .print = number_print, .check = number_check};
const struct setting_type type_power_of_two = {
    .parse = number_parse, .print = number_print, .check = number_check};

/* ---- rates: a number, or one of two words ---- */

enum { RATE_MAX = 1000000 };

/* 0 is rejected, because it could mean either word. */
static bool rate_parse(struct henge_config *config, const struct setting *setting, char *text,
                       struct report *report) {
    uint64_t value = 0;
    if (typed_is_word(text, "paused")) {
        value = HENGE_COPYING_PAUSED;
    } else if (!typed_is_word(text, "unlimited") &&
               (!parse_value(setting, text, &value) || value == 0 || value > RATE_MAX)) {
        report_add(report, "%s: \"%s\" is invalid; expected %s", setting->shown.key,
                   quote(text).text, setting->shown.value_form);
        return false;
    }
    setting_put_number(config, setting, value);
    return true;
}

static int rate_print(const struct henge_config *config, const struct setting *setting, char *out,
                      size_t bytes) {
    const uint64_t value = setting_number(config, setting);
    if (value == 0 || value == HENGE_COPYING_PAUSED) {
        return snprintf(out, bytes, "%s", value == 0 ? "unlimited" : "paused");
    }
    return number_print(config, setting, out, bytes);
}

static void rate_check(const struct henge_config *config, const struct setting *setting,
                       struct report *report) {
    const uint64_t value = setting_number(config, setting);
    if (value > RATE_MAX && value != HENGE_COPYING_PAUSED) {
        report_add(report, "%s: must be %s", setting->shown.key, setting->shown.value_form);
    }
}

const struct setting_type type_rate = {
    .parse = rate_parse, .print = rate_print, .check = rate_check};

/* ---- choices: words for 0, 1, ... ---- */

enum { WORD_BYTES = 16 };

/* Copies the word for `value` from "lan | wan | local". Returns false if there is none. */
static bool choice_word(const struct setting *setting, uint64_t value, char word_out[WORD_BYTES]) {
    static const char between[] = " | ";
    const char *at = setting->shown.value_form;
    for (; value > 0; value--) {
        at = strstr(at, between);
        if (at == NULL) {
            return false;
        }
        at += sizeof(between) - 1;
    }
    snprintf(word_out, WORD_BYTES, "%.*s", (int)strcspn(at, " "), at);
    return true;
}

static bool choice_parse(struct henge_config *config, const struct setting *setting, char *text,
                         struct report *report) {
    char word[WORD_BYTES];
    for (uint64_t value = 0; choice_word(setting, value, word); value++) {
        if (typed_is_word(text, word)) {
            setting_put_number(config, setting, value);
            return true;
        }
    }
    report_add(report, "%s: \"%s\" is invalid; expected %s", setting->shown.key, quote(text).text,
               setting->shown.value_form);
    return false;
}

static int choice_print(const struct henge_config *config, const struct setting *setting, char *out,
                        size_t bytes) {
    char word[WORD_BYTES];
    const bool is_known = choice_word(setting, setting_number(config, setting), word);
    return snprintf(out, bytes, "%s", is_known ? word : "unknown");
}

/* A number that has no word is printed as "unknown". */
static void word_check(const struct henge_config *config, const struct setting *setting,
                       struct report *report) {
    char word[WORD_BYTES];
    setting->type->print(config, setting, word, sizeof(word));
    if (strcmp(word, "unknown") == 0) {
        report_add(report, "%s: must be %s", setting->shown.key, setting->shown.value_form);
    }
}

const struct setting_type type_choice = {
    .parse = choice_parse, .print = choice_print, .check = word_check};

/* config_set also applies the defaults of the preset. */
const struct setting_type type_preset = {
    .parse = choice_parse, .print = choice_print, .check = word_check};

/* ---- yes or no ---- */

static bool yes_no_parse(struct henge_config *config, const struct setting *setting, char *text,
                         struct report *report) {
    static const char *const words[][2] = {
        {"no", "yes"}, {"false", "true"}, {"off", "on"}, {"n", "y"}, {"0", "1"}};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        for (uint64_t value = 0; value < 2; value++) {
            if (typed_is_word(text, words[i][value])) {
                setting_put_number(config, setting, value);
                return true;
            }
        }
    }
    report_add(report, "%s: \"%s\" is invalid; expected %s", setting->shown.key, quote(text).text,
               setting->shown.value_form);
    return false;
}

static int yes_no_print(const struct henge_config *config, const struct setting *setting, char *out,
                        size_t bytes) {
    static const char *const words[] = {"no", "yes"};
    const uint64_t value = setting_number(config, setting);
    return snprintf(out, bytes, "%s", value < 2 ? words[value] : "unknown");
}

const struct setting_type type_yes_no = {
    .parse = yes_no_parse, .print = yes_no_print, .check = word_check};
