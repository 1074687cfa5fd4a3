/* glob.c - see glob.h. */
#include "replication/servers/frontend/commands/glob.h"

#include "replication/servers/frontend/commands/script_store.h"

#include <stdlib.h>

/* A step is about one byte of the pattern. A page may take this many, and as many more as a simple
 * pattern needs for its keys, however large they are. */
enum { STEPS_MAX = 32 * 1000 * 1000, STEPS_PER_KEY_BYTE = 24 };

/* The work on one page. */
struct glob {
    struct slice pattern;
    size_t steps, key_bytes;
};

static bool glob_is_exhausted(const struct glob *glob) {
    return glob->steps > STEPS_MAX + STEPS_PER_KEY_BYTE * glob->key_bytes;
}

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

static bool is_special(char token) {
    return token == '*' || token == '?' || token == '[' || token == '\\';
}

/* The state of one match. After a mismatch, only the latest star has to take more of the text. */
struct attempt {
    struct slice text;
    size_t at, in_text;
    struct slice
        literal;     /* that follows the latest star; its bytes are NULL before the first one */
    size_t star_end; /* the earliest position at which that star may still end */
};

/* Consumes a star, and notes the ordinary bytes after it, as far as the text could match them. */
static void take_star(struct glob *glob, struct attempt *attempt) {
    const struct slice pattern = glob->pattern;
    struct slice literal = {pattern.bytes + ++attempt->at, 0};
    while (attempt->at + literal.size < pattern.size && !is_special(literal.bytes[literal.size]) &&
           literal.size <= attempt->text.size - attempt->in_text) {
        literal.size++;
    }
    glob->steps += literal.size;
    attempt->literal = literal;
    attempt->star_end = attempt->in_text;
}

/* Continues after the next occurrence of the literal. Returns false if there is none. */
static bool extend_star(struct glob *glob, struct attempt *attempt) {
    const struct slice text = attempt->text, literal = attempt->literal;
    if (literal.bytes == NULL || attempt->star_end + literal.size > text.size) {
        return false;
    }
    attempt->at = (size_t)(literal.bytes - glob->pattern.bytes) + literal.size;
    if (attempt->at == glob->pattern.size) { /* it has to end the text */
        attempt->star_end = text.size - literal.size;
    }
    const char *from = text.bytes + attempt->star_end;
    const size_t rest = text.size - attempt->star_end;
    /* Sanitizers make every search check all the rest, which would take quadratic time here. */
    const char *found = literal.size == 0 ? from : memmem(from, rest, literal.bytes, literal.size);
    if (found == NULL) {
        return false;
    }
    glob->steps += literal.size + 4; /* what it has skipped is never searched again */
    attempt->star_end = (size_t)(found - text.bytes) + 1;
    attempt->in_text = (size_t)(found - text.bytes) + literal.size;
    return true;
}

static bool take_byte(struct glob *glob, struct attempt *attempt) {
    const size_t from = attempt->at;
    const bool matches =
        from < glob->pattern.size && attempt->in_text < attempt->text.size &&
        matches_byte(glob->pattern, &attempt->at, attempt->text.bytes[attempt->in_text++]);
    glob->steps += attempt->at - from;
    return matches;
}

/* The result means nothing once the limit is exhausted. */
static bool glob_selects(struct glob *glob, struct slice key) {
    const struct slice pattern = glob->pattern;
    struct attempt attempt = {.text = {key.size > 0 ? key.bytes : "", key.size}};
    glob->key_bytes += key.size;
    /* As in Valkey, not even "**" matches the empty key. */
    bool may_match = !is_script_key(key) && (key.size > 0 || pattern.size <= 1);
    while (may_match && !glob_is_exhausted(glob)) {
        if (attempt.at == pattern.size && attempt.in_text == key.size) {
            return true;
        }
        if (attempt.at < pattern.size && pattern.bytes[attempt.at] == '*') {
            take_star(glob, &attempt);
            may_match = extend_star(glob, &attempt);
        } else {
            may_match = take_byte(glob, &attempt) || extend_star(glob, &attempt);
        }
    }
    return false;
}

bool glob_match_page(struct slice pattern, const struct henge_page *page,
                     struct matched_page *matched_out) {
    struct glob glob = {.pattern = pattern};
    struct matched_page matched = {
        .entries = page->entries,
        .is_selected = page->count > 0 ? allocate(page->count * sizeof(bool)) : NULL,
        .count = page->count,
        .is_last = page->next == NULL,
        .next_hash = page->next != NULL ? page->next->hash : 0};
    size_t group = 0; /* the first entry with the current hash */
    for (size_t i = 0; i < page->count; i++) {
        const struct henge_entry *entry = &page->entries[i];
        group = entry->hash == page->entries[group].hash ? group : i;
        matched.is_selected[i] = glob_selects(&glob, (struct slice){entry->key, entry->key_bytes});
        if (glob_is_exhausted(&glob)) {
            matched.count = group;
            matched.is_last = false;
            matched.next_hash = entry->hash;
            break;
        }
    }
    if (matched.count == 0 && page->count > 0) {
        matched_page_free(&matched);
        return false;
    }
    *matched_out = matched;
    return true;
}

void matched_page_free(struct matched_page *matched) {
    free(matched->is_selected);
}
