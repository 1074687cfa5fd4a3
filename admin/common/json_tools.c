/* json_tools.c - see json_tools.h. */
#include "admin/common/json_tools.h"
#include "admin/common/clock.h"
#include "admin/common/utf8.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A JSON string of any bytes. */
static json_t *string_of(const char *text) {
    json_t *string = json_string(text);
    if (string != NULL) {
        return string;
    }
    char *escaped = utf8_escape_invalid(text);
    string = json_string(escaped); /* NULL for NULL */
    free(escaped);
    return string;
}

void json_put(json_t *object, const char *key, json_t *value) {
    if (value == NULL) {
        return;
    }
    json_t *clean_key = string_of(key);
    if (clean_key == NULL) {
        json_decref(value);
        return;
    }
    (void)json_object_set_new(object, json_string_value(clean_key), value);
    json_decref(clean_key);
}

void json_put_text(json_t *object, const char *key, const char *text) {
    json_put(object, key, string_of(text != NULL ? text : ""));
}

void json_put_u64(json_t *object, const char *key, uint64_t value) {
    json_put(object, key, json_integer((json_int_t)value));
}

void json_put_bool(json_t *object, const char *key, bool value) {
    json_put(object, key, json_boolean(value));
}

void json_put_hex(json_t *object, const char *key, uint64_t value) {
    char text[17];
    snprintf(text, sizeof(text), "%016" PRIx64, value);
    json_put(object, key, json_string(text));
}

void json_put_bytes(json_t *object, const char *key, const uint8_t *bytes, size_t count) {
    static const char digits[] = "0123456789abcdef";
    char *text = malloc(2 * count + 1);
    for (size_t i = 0; i < count && text != NULL; i++) {
        text[2 * i] = digits[bytes[i] >> 4];
        text[2 * i + 1] = digits[bytes[i] & 15];
    }
    json_put(object, key, text != NULL ? json_stringn(text, 2 * count) : NULL);
    free(text);
}

void json_put_time(json_t *object, const char *key, uint64_t time_ms) {
    char text[TIME_TEXT_BYTES];
    json_put(object, key, json_string(time_text(time_ms, text)));
}

void json_append_text(json_t *list, const char *text) {
    (void)json_array_append_new(list, string_of(text != NULL ? text : ""));
}

const char *json_text(const json_t *object, const char *key, const char *otherwise) {
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : otherwise;
}

int64_t json_number(const json_t *object, const char *key, int64_t otherwise) {
    const json_t *value = json_object_get(object, key);
    return json_is_integer(value) ? (int64_t)json_integer_value(value) : otherwise;
}

double json_fraction(const json_t *object, const char *key, double otherwise) {
    const json_t *value = json_object_get(object, key);
    return json_is_number(value) ? json_number_value(value) : otherwise;
}

bool json_flag(const json_t *object, const char *key) {
    return json_is_true(json_object_get(object, key));
}

static int digit_value(char digit) {
    return digit >= '0' && digit <= '9'   ? digit - '0'
           : digit >= 'a' && digit <= 'f' ? digit - 'a' + 10
                                          : -1;
}

uint8_t *json_bytes(const json_t *object, const char *key, size_t *count_out) {
    const char *text = json_text(object, key, "");
    const size_t count = strlen(text) / 2;
    uint8_t *bytes = count > 0 && text[2 * count] == '\0' ? malloc(count) : NULL;
    for (size_t i = 0; i < count && bytes != NULL; i++) {
        const int high = digit_value(text[2 * i]);
        const int low = digit_value(text[2 * i + 1]);
        if (high < 0 || low < 0) {
            free(bytes);
            return NULL;
        }
        bytes[i] = (uint8_t)(high << 4 | low);
    }
    *count_out = count;
    return bytes;
}

char *json_line(const json_t *document, size_t *bytes_out) {
    size_t bytes = json_dumpb(document, NULL, 0, 0);
    char *line = bytes > 0 ? malloc(bytes + 2) : NULL;
    if (line == NULL || json_dumpb(document, line, bytes, 0) != bytes) {
        free(line);
        return NULL;
    }
    line[bytes] = '\n';
    line[bytes + 1] = '\0';
    *bytes_out = bytes + 1;
    return line;
}

const json_t *json_find_named(const json_t *list, const char *name) {
    size_t index;
    const json_t *element;
    json_array_foreach(list, index, element) {
        if (strcmp(json_text(element, "name", ""), name) == 0) {
            return element;
        }
    }
    return NULL;
}
