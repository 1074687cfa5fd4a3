/* core/config/metadata.c - type of the setting meta. See setting.h.
 *
 * The field holds "key=value" lines. People also write several pairs on one line, as in
 * `rack=r1, disk=ssd`, and a value may itself contain commas: henge/config.h has the rule. */
#include "core/config/setting.h"
#include "membership/state/record.h"
#include <stdio.h>
#include <string.h>

/* ---- checks ---- */

static size_t key_bytes_of(const char *pair) {
    return strcspn(pair, "=");
}

/* Checks one "key=value" of `bytes` bytes. */
static bool check_pair(const char *pair, size_t bytes, struct report *report) {
    const char *equals = memchr(pair, '=', bytes);
    if (equals == NULL || equals == pair) {
        report_add(report, "meta: each pair must have the form key=value");
        return false;
    }
    const size_t key_bytes = (size_t)(equals - pair);
    for (size_t i = 0; i < key_bytes; i++) {
        if (pair[i] <= ' ' || pair[i] > '~') {
            report_add(report, "meta: keys must be printable ASCII without spaces");
            return false;
        }
    }
    if (key_bytes > PAIR_KEY_BYTES_MAX) {
        report_add(report, "meta: a key is longer than %d bytes", PAIR_KEY_BYTES_MAX);
        return false;
    }
    if (text_has_control_bytes(equals, bytes - key_bytes)) {
        report_add(report, "meta: the value of \"%.*s\" contains control characters",
                   (int)key_bytes, pair);
        return false;
    }
    return true;
}

/* Returns whether a pair before `pair` has the same key. Those pairs are valid. */
static bool is_key_repeated(const char *metadata, const char *pair) {
    const size_t key_bytes = key_bytes_of(pair);
    for (const char *at = metadata; at < pair; at = strchr(at, '\n') + 1) {
        if (key_bytes_of(at) == key_bytes && memcmp(at, pair, key_bytes) == 0) {
            return true;
        }
    }
    return false;
}

static bool check_metadata(const struct setting *setting, const char *metadata,
                           struct report *report) {
    (void)setting;
    size_t pairs = 0, sum = 0;
    for (const char *at = metadata; *at != '\0';) {
        const size_t bytes = strcspn(at, "\n");
        if (!check_pair(at, bytes, report)) {
            return false;
        }
        if (is_key_repeated(metadata, at)) {
            report_add(report, "meta: duplicate key \"%.*s\"", (int)key_bytes_of(at), at);
            return false;
        }
        pairs++;
        sum += bytes - 1 + PAIR_OVERHEAD_BYTES; /* excluding its '=' */
        at += bytes + (at[bytes] == '\n');
    }
    if (pairs > HENGE_METADATA_PAIRS_MAX) {
        report_add(report, "meta: metadata has %zu pairs; the limit is %d", pairs,
                   HENGE_METADATA_PAIRS_MAX);
        return false;
    }
    if (sum > HENGE_METADATA_BYTES) {
        report_add(report, "meta: metadata is %zu bytes; the limit is %d", sum,
                   HENGE_METADATA_BYTES);
        return false;
    }
    return true;
}

/* ---- one more pair ---- */

static void remove_pair(char *metadata, const char *key, size_t key_bytes) {
    for (char *at = metadata; *at != '\0';) {
        const size_t bytes = strcspn(at, "\n");
        char *next = at + bytes + (at[bytes] == '\n');
        if (bytes > key_bytes && at[key_bytes] == '=' && memcmp(at, key, key_bytes) == 0) {
            memmove(at, next, strlen(next) + 1);
            return;
        }
        at = next;
    }
}

/* Adds "key=value", replacing any pair with the same key. */
static bool add_pair(struct henge_config *config, const char *pair, struct report *report) {
    const size_t bytes = strlen(pair);
    if (!check_pair(pair, bytes, report)) {
        return false;
    }
    char *metadata = config->metadata;
    remove_pair(metadata, pair, key_bytes_of(pair));
    size_t used = strlen(metadata);
    while (used > 0 && metadata[used - 1] == '\n') {
        used--;
    }
    if (used + 1 + bytes >= sizeof(config->metadata)) {
        report_add(report, "meta: metadata is %zu bytes with \"%s\"; the limit is %d",
                   used + 1 + bytes, quote(pair).text, HENGE_METADATA_BYTES);
        return false;
    }
    if (used > 0) {
        metadata[used] = '\n';
        used++;
    }
    memcpy(metadata + used, pair, bytes + 1);
    return true;
}

/* ---- pairs as people type them ---- */

static const char pair_separators[] = " \t,;";

/* Returns whether a pair starts here: a word that starts with a letter, then '='. */
static bool begins_pair(const char *at) {
    const size_t bytes = strspn(at, NAME_CHARACTERS "/");
    const bool is_word = bytes > 0 && strchr("0123456789.-/", *at) == NULL;
    return is_word && at[bytes + strspn(at + bytes, " \t")] == '=';
}

/* The separator before the next pair, or the end of the text. */
static char *pair_end(char *value) {
    char *at = value + strcspn(value, pair_separators);
    while (*at != '\0' && !begins_pair(at + strspn(at, pair_separators))) {
        at += strspn(at, pair_separators);
        at += strcspn(at, pair_separators);
    }
    return at;
}

/* A quote closes a value if the end of the text or another pair follows it. */
static bool is_pair_end(const char *behind) {
    const char *next = behind + strspn(behind, pair_separators);
    return *next == '\0' || (next > behind && begins_pair(next));
}

/* `rack=r1, disk=ssd` is two pairs. But `note=a, b, disk=ssd`, `url=x?a=1,b=2` and `cmd=run x=1`
 * could each be one pair with a long value, and they are. So a comma or semicolon
 * must follow the first value, which may contain neither of them nor a '='. */
static bool are_two_pairs(const char *value, const char *end) {
    const size_t between = strspn(end, pair_separators);
    return value + strcspn(value, ",;=") >= end && strcspn(end, ",;") < between;
}

/* Takes one pair from the front of *text. */
static bool take_pair(struct henge_config *config, char **text, struct report *report) {
    char *key = *text;
    const size_t key_bytes = strcspn(key, " \t=");
    char *value = key + key_bytes + strspn(key + key_bytes, " \t");
    if (key_bytes == 0 || *value != '=' || strchr("\"'[{", *key) != NULL) {
        report_add(report, "meta: \"%s\" does not have the form key=value", quote(key).text);
        return false;
    }
    value += 1 + strspn(value + 1, " \t");
    char *end = typed_quote_end(value, is_pair_end);
    const bool is_quoted = end != NULL;
    if (!is_quoted) {
        end = pair_end(value);
        end = are_two_pairs(value, end) ? end : value + strlen(value);
    }
    *text = end + strspn(end, pair_separators);
    *end = '\0';
    if (typed_is_pasted(value)) {
        report_add(report, "meta: the value of %.*s " TYPED_PASTED, (int)key_bytes,
                   quote(key).text);
        return false;
    }
    value = is_quoted ? typed_unquote(value) : value;
    /* Blanks and a quote may have separated the two, so move the key next to its value. */
    value[-1] = '=';
    memmove(value - 1 - key_bytes, key, key_bytes);
    return add_pair(config, value - 1 - key_bytes, report);
}

/* Removes the quotes of a line that is quoted as a whole: "rack=r1". */
static char *unquote_line(char *line) {
    const size_t bytes = strlen(line);
    const bool is_quoted = bytes > 1 && (line[0] == '"' || line[0] == '\'') &&
                           strchr(line + 1, line[0]) == line + bytes - 1;
    return is_quoted ? typed_unquote(line) : line;
}

static void cut_last_separator(char *line) {
    size_t bytes = strlen(line);
    while (bytes > 0 && strchr(pair_separators, line[bytes - 1]) != NULL) {
        line[--bytes] = '\0';
    }
}

static bool metadata_parse(struct henge_config *config, const struct setting *setting, char *text,
                           struct report *report) {
    for (char *rest = text, *line; *text != '\0' && (line = strsep(&rest, "\n")) != NULL;) {
        line = unquote_line(typed_trim(line));
        do {
            if (!take_pair(config, &line, report)) {
                return false;
            }
            cut_last_separator(line); /* of a list; the value of a single pair keeps its comma */
        } while (*line != '\0');
    }
    return check_metadata(setting, config->metadata, report);
}

/* The value gets quotes if metadata_parse would read it as something else. */
static int print_pair(const char *pair, size_t bytes, bool is_first, char *out, size_t capacity) {
    char value[HENGE_METADATA_BYTES + 1];
    const size_t key_bytes = key_bytes_of(pair);
    snprintf(value, sizeof(value), "%.*s", (int)(bytes - key_bytes - 1), pair + key_bytes + 1);
    const bool is_plain = !typed_needs_quotes(value) && *pair_end(value) == '\0';
    const char *around = is_plain ? "" : strchr(value, '"') == NULL ? "\"" : "'";
    return snprintf(out, capacity, "%s%.*s=%s%s%s", is_first ? "" : "\n", (int)key_bytes, pair,
                    around, value, around);
}

static int metadata_print(const struct henge_config *config, const struct setting *setting,
                          char *out, size_t bytes) {
    (void)setting;
    size_t used = 0;
    out[0] = '\0';
    for (const char *at = config->metadata; *at != '\0' && used < bytes;) {
        const size_t pair = strcspn(at, "\n");
        used += (size_t)print_pair(at, pair, used == 0, out + used, bytes - used);
        at += pair + (at[pair] == '\n');
    }
    return (int)used;
}

const struct setting_type type_metadata = {.parse = metadata_parse,
                                           .print = metadata_print,
                                           .check = text_check,
                                           .check_text = check_metadata,
                                           .parses_quotes = true};
