/* core/config/typed_text.c - keys and values as people type them. See setting.h. */
#include "base/utf8_read.h"
#include "core/config/setting.h"
#include <string.h>

/* ---- keys: probe.period_ms, --probe-period-ms and HENGE_PROBE_PERIOD_MS are the same ---- */

static char fold(char byte) {
    if (byte >= 'A' && byte <= 'Z') {
        return (char)(byte - 'A' + 'a'); /* tolower depends on the locale */
    }
    return byte == '-' || byte == '.' ? '_' : byte;
}

bool typed_is_word(const char *typed, const char *word) {
    while (*typed != '\0' && fold(*typed) == fold(*word)) {
        typed++;
        word++;
    }
    return *typed == *word;
}

void typed_key_fold(const char *key, char folded_out[CONFIG_KEY_BYTES]) {
    static const char prefix[] = "henge_";
    size_t bytes = 0;
    key += strspn(key, "-");
    for (; bytes < CONFIG_KEY_BYTES - 1 && key[bytes] != '\0'; bytes++) {
        folded_out[bytes] = fold(key[bytes]);
    }
    folded_out[bytes] = '\0';
    if (strncmp(folded_out, prefix, sizeof(prefix) - 1) == 0) {
        memmove(folded_out, folded_out + sizeof(prefix) - 1, bytes - (sizeof(prefix) - 1) + 1);
    }
}

/* ---- values: blanks and quotes around them ---- */

static const char blanks[] = " \t\r\n";

static bool is_blank(char byte) {
    return byte != '\0' && strchr(blanks, byte) != NULL;
}

static bool is_quote(char byte) {
    return byte == '"' || byte == '\'';
}

char *typed_trim(char *text) {
    text += strspn(text, blanks);
    size_t bytes = strlen(text);
    while (bytes > 0 && is_blank(text[bytes - 1])) {
        bytes--;
    }
    text[bytes] = '\0';
    return text;
}

bool typed_is_pasted(const char *text) {
    enum { NO_BREAK_SPACE = 0xa0, FIRST_QUOTE = 0x2018, LAST_QUOTE = 0x201f };
    const size_t bytes = strlen(text);
    uint32_t first = 0, last = 0;
    return (utf8_read(text, SIZE_MAX, &first) > 0 &&
            (first == NO_BREAK_SPACE || (first >= FIRST_QUOTE && first <= LAST_QUOTE))) ||
           (bytes >= 2 && utf8_read(text + bytes - 2, 2, &last) > 0 && last == NO_BREAK_SPACE);
}

char *typed_quote_end(char *text, bool (*is_end)(const char *behind)) {
    char *at = is_quote(text[0]) ? strchr(text + 1, text[0]) : NULL;
    while (at != NULL && !is_end(at + 1)) {
        at = strchr(at + 1, text[0]);
    }
    return at == NULL ? NULL : at + 1;
}

static bool is_text_end(const char *behind) {
    return *behind == '\0';
}

char *typed_unquote(char *text) {
    if (!is_quote(text[0])) {
        return text;
    }
    char *end = typed_quote_end(text, is_text_end);
    if (end == NULL) {
        return NULL;
    }
    end[-1] = '\0';
    return text + 1;
}

bool typed_needs_quotes(const char *text) {
    return is_quote(text[0]) || is_blank(text[0]) || typed_is_pasted(text) ||
           (text[0] != '\0' && is_blank(text[strlen(text) - 1]));
}
