/* core/config/typed_text.c - keys and values as people type them. See setting.h. */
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

/* Common in text copied from a web page. */
static const char no_break_space[] = "\xc2\xa0";

static size_t blank_bytes(const char *at) {
    if (*at != '\0' && strchr(" \t\r\n", *at) != NULL) {
        return 1;
    }
    return strncmp(at, no_break_space, 2) == 0 ? 2 : 0;
}

char *typed_trim(char *text) {
    while (blank_bytes(text) > 0) {
        text += blank_bytes(text);
    }
    size_t bytes = strlen(text);
    for (;;) {
        if (bytes > 0 && blank_bytes(text + bytes - 1) == 1) {
            bytes--;
        } else if (bytes > 1 && blank_bytes(text + bytes - 2) == 2) {
            bytes -= 2;
        } else {
            text[bytes] = '\0';
            return text;
        }
    }
}

/* Straight quotes, and the curved ones that word processors replace them with. */
static const struct quotes {
    const char *open, *close;
} quotes[] = {{"\"", "\""},
              {"'", "'"},
              {"\xe2\x80\x9c", "\xe2\x80\x9d"},
              {"\xe2\x80\x98", "\xe2\x80\x99"},
              {"\xe2\x80\x9e", "\xe2\x80\x9c"}};

static const struct quotes *quotes_at(const char *text) {
    for (size_t i = 0; i < sizeof(quotes) / sizeof(quotes[0]); i++) {
        if (strncmp(text, quotes[i].open, strlen(quotes[i].open)) == 0) {
            return &quotes[i];
        }
    }
    return NULL;
}

char *typed_quote_end(char *text, bool (*is_end)(const char *behind)) {
    const struct quotes *kind = quotes_at(text);
    if (kind == NULL) {
        return NULL;
    }
    char *at = strstr(text + strlen(kind->open), kind->close);
    while (at != NULL && !is_end(at + strlen(kind->close))) {
        at = strstr(at + 1, kind->close);
    }
    return at == NULL ? NULL : at + strlen(kind->close);
}

static bool is_text_end(const char *behind) {
    return *behind == '\0';
}

char *typed_unquote(char *text) {
    const struct quotes *kind = quotes_at(text);
    char *end = typed_quote_end(text, is_text_end);
    if (kind == NULL) {
        return text;
    }
    if (end == NULL) {
        return NULL;
    }
    end[-(ptrdiff_t)strlen(kind->close)] = '\0';
    return text + strlen(kind->open);
}

bool typed_needs_quotes(const char *text) {
    const size_t bytes = strlen(text);
    return quotes_at(text) != NULL || blank_bytes(text) > 0 ||
           (bytes > 0 && blank_bytes(text + bytes - 1) == 1) ||
           (bytes > 1 && blank_bytes(text + bytes - 2) == 2);
}
