/* glob.c - matches a key against a pattern, in time proportional to the product of their sizes. */
#include "servers/frontend/commands/scans.h"

/* Each of these consumes its part of the pattern, from *at. */
static bool matches_class(struct slice pattern, size_t *at, unsigned char byte) {
    const unsigned char *bytes = (const unsigned char *)pattern.bytes;
    const bool is_negated = *at < pattern.size && bytes[*at] == '^';
    bool is_member = false;
    size_t i = *at + is_negated;
    for (; i < pattern.size && bytes[i] != ']'; i++) {
        const bool is_escape = bytes[i] == '\\' && i + 1 < pattern.size;
        const bool is_range = !is_escape && i + 2 < pattern.size && bytes[i + 1] == '-';
        const unsigned char first = bytes[i + is_escape];
        i += is_range ? 2 : is_escape;
        is_member |= (first <= byte && byte <= bytes[i]) || (bytes[i] <= byte && byte <= first);
    }
    *at = i < pattern.size ? i + 1 : i; /* the end of the pattern also closes a class */
    return is_member != is_negated;
}

static bool matches_byte(struct slice pattern, size_t *at, char byte) {
    const char token = pattern.bytes[(*at)++];
    if (token == '[') {
        return matches_class(pattern, at, (unsigned char)byte);
    }
    if (token == '\\' && *at < pattern.size) {
        return pattern.bytes[(*at)++] == byte;
    }
    return token == '?' || token == byte;
}

/* After a mismatch, only the latest star has to take another byte. */
bool glob_matches(struct slice pattern, struct slice text) {
    size_t at = 0, after_star = 0, star_end = 0;
    if (text.size == 0 && pattern.size > 1) { /* as in Valkey, not even "**" matches it */
        return false;
    }
    for (size_t i = 0; i < text.size;) {
        if (at < pattern.size && pattern.bytes[at] == '*') {
            after_star = ++at;
            star_end = i;
            if (at == pattern.size) {
                return true;
            }
        } else if (at < pattern.size && matches_byte(pattern, &at, text.bytes[i])) {
            i++;
        } else if (after_star > 0) {
            at = after_star;
            i = ++star_end;
        } else {
            return false;
        }
    }
    while (at < pattern.size && pattern.bytes[at] == '*') {
        at++;
    }
    return at == pattern.size;
}
