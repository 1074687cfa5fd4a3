/* utf8.c - see utf8.h. */
#include "admin/common/utf8.h"
#include "base/utf8_read.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Control characters, line separators, invisible characters, and those that change the direction of
 * writing. */
static bool is_unsafe(uint32_t code) {
    static const struct {
        uint32_t first, last;
    } ranges[] = {{0x00, 0x1f},     {0x7f, 0x9f},     {0x200b, 0x200f},
                  {0x2028, 0x202e}, {0x2060, 0x2069}, {0xfeff, 0xfeff}};
    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]); i++) {
        if (code >= ranges[i].first && code <= ranges[i].last) {
            return true;
        }
    }
    return false;
}

/* In addition to the unsafe characters, those that look like a plain space or like nothing. */
static bool is_invisible(uint32_t code) {
    return is_unsafe(code) || code == 0xa0 || code == 0xad || code == 0x202f || code == 0x205f ||
           code == 0x3000 || (code >= 0x2000 && code <= 0x200a);
}

bool utf8_has_invisible(const char *text) {
    uint32_t code;
    for (size_t bytes; *text != '\0'; text += bytes > 0 ? bytes : 1) {
        bytes = utf8_read(text, SIZE_MAX, &code);
        if (bytes > 0 && is_invisible(code)) {
            return true;
        }
    }
    return false;
}

static bool is_printable(const char *text) {
    uint32_t code;
    size_t bytes;
    for (; *text != '\0'; text += bytes) {
        bytes = utf8_read(text, SIZE_MAX, &code);
        if (bytes == 0 || is_unsafe(code)) {
            return false;
        }
    }
    return true;
}

/* Escapes the invalid bytes, and the characters that `needs_escape` selects, if it is not NULL. */
static char *escape(const char *text, bool (*needs_escape)(uint32_t code)) {
    enum { ESCAPE_BYTES = 7 }; /* "\u202e" for 3 bytes, "\x1b" for one */
    char *copy = malloc(4 * strlen(text) + ESCAPE_BYTES);
    if (copy == NULL) {
        return NULL;
    }
    char *to = copy;
    while (*text != '\0') {
        uint32_t code;
        size_t bytes = utf8_read(text, SIZE_MAX, &code);
        if (bytes != 0 && (needs_escape == NULL || !needs_escape(code))) {
            memcpy(to, text, bytes);
            to += bytes;
        } else {
            if (bytes == 0) {
                code = (unsigned char)*text;
                bytes = 1;
            }
            to += snprintf(to, ESCAPE_BYTES, code <= 0xff ? "\\x%02x" : "\\u%04x", code);
        }
        text += bytes;
    }
    *to = '\0';
    return copy;
}

char *utf8_escape_invalid(const char *text) {
    return escape(text, NULL);
}

char *utf8_printable(const char *text) {
    return escape(text, is_unsafe);
}

char *utf8_reveal(const char *text) {
    return escape(text, is_invisible);
}

/* Replaces one key that is not printable. False if all keys are. */
static bool key_clean(json_t *object) {
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value) {
        char *clean = is_printable(key) ? NULL : utf8_printable(key);
        if (clean != NULL) {
            json_incref(value);
            (void)json_object_del(object, key);
            (void)json_object_set_new(object, clean, value);
            free(clean);
            return true;
        }
    }
    return false;
}

void utf8_make_printable(json_t *document) {
    size_t index;
    const char *key;
    json_t *value;
    if (json_is_string(document) && !is_printable(json_string_value(document))) {
        char *clean = utf8_printable(json_string_value(document));
        (void)json_string_set(document, clean != NULL ? clean : "?");
        free(clean);
    } else if (json_is_array(document)) {
        json_array_foreach(document, index, value) {
            utf8_make_printable(value);
        }
    } else if (json_is_object(document)) {
        while (key_clean(document)) {
        }
        json_object_foreach(document, key, value) {
            utf8_make_printable(value);
        }
    }
}
