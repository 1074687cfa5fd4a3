/* core/config/seed_list.c - see seed_list.h. */
#include "core/config/seed_list.h"
#include "core/config/config.h"
#include "core/config/host_port.h"
#include "core/config/setting.h"
#include <stdio.h>
#include <string.h>

static const char separators[] = " \t\r\n,;\"'";

static bool has_path(const char *seed) {
    return strncmp(seed, "file:/", 6) == 0 || strncmp(seed, "exec:/", 6) == 0;
}

/* True for "[a, b]" and "[[::1]]", but not for "[::1]" or "[::1], [::2]". */
static bool is_bracketed_list(const char *text) {
    struct host_port single;
    if (text[0] != '[' || host_port_parse(text, &single) == NULL) {
        return false;
    }
    int depth = 1;
    for (text++; *text != '\0' && depth > 0; text++) {
        depth += (*text == '[') - (*text == ']');
    }
    return depth == 0 && *text == '\0';
}

struct seed_list seed_list_begin(char *text) {
    text = typed_trim(text);
    if (is_bracketed_list(text)) {
        text[strlen(text) - 1] = '\0';
        text++;
    }
    return (struct seed_list){.rest = text};
}

static bool is_plain_word(const char *item) {
    return strpbrk(item, ".:") == NULL;
}

/* Returns the end of a "file:" or "exec:" seed whose first word ends at `end`. No host name has a
 * slash, so a later word with one belongs to the path, as in "file:/srv/my cluster/seeds". */
static char *path_end(char *end) {
    for (char *word = end; *word == ' ';) {
        word += strspn(word, " ");
        const size_t bytes = strcspn(word, separators);
        if (word[0] == '/' || word[0] == '-' || memchr(word, ':', bytes) != NULL) {
            break; /* an argument, which is an error, or the next seed */
        }
        end = memchr(word, '/', bytes) != NULL ? word + bytes : end;
        word += bytes;
    }
    return end;
}

const char *seed_list_next(struct seed_list *list, const char **error_out) {
    char *item = list->rest + strspn(list->rest, separators);
    char *end = item + strcspn(item, separators);
    if (item == end) {
        return NULL;
    }
    end = has_path(item) ? path_end(end) : end;
    /* The words of "a:1 ; my comment" would otherwise be looked up as host names. */
    const bool may_be_comment = list->follows_semicolon;
    const size_t blanks = strspn(end, " \t");
    list->follows_semicolon |= blanks > 0 && end[blanks] == ';';
    const bool may_continue_path = list->follows_path;
    const bool ends_in_blank = blanks > 0 && strchr(separators, end[blanks]) == NULL;
    list->rest = end + (*end != '\0');
    *end = '\0';
    list->follows_path = ends_in_blank && strstr(item, ":/") != NULL && config_is_seed_source(item);
    *error_out = may_be_comment && is_plain_word(item)
                     ? "start a comment with '#', not ';', or separate host names with commas"
                     : config_seed_error(item);
    if (*error_out != NULL && may_continue_path) {
        *error_out = "not a seed. A blank ends the path of file: or exec:, so use a path without "
                     "blanks, and a script for arguments";
    }
    return item;
}

bool config_is_seed_source(const char *seed) {
    struct host_port parsed;
    /* "file:7946" is a host named "file". */
    if (strlen(seed) >= HENGE_ENDPOINT_BYTES ||
        (host_port_parse(seed, &parsed) == NULL && parsed.port != 0)) {
        return false;
    }
    if (strncmp(seed, "srv:", 4) == 0) {
        return seed[4] != '\0' && seed[4 + strspn(seed + 4, NAME_CHARACTERS)] == '\0';
    }
    return has_path(seed);
}

const char *config_seed_error(const char *seed) {
    struct host_port parsed;
    const char *error = host_port_parse(seed, &parsed);
    if (config_is_seed_source(seed) || (error == NULL && parsed.port != 0)) {
        return NULL;
    }
    if (strncmp(seed, "file:", 5) == 0 || strncmp(seed, "exec:", 5) == 0) {
        return seed[5] == '/' ? "the path is too long" : "the path must be absolute";
    }
    if (strncmp(seed, "srv:", 4) == 0) {
        return "expected a DNS name, as in srv:_henge._udp.example.org";
    }
    return error != NULL ? error : "the port must be a number from 1 to 65535";
}

bool config_is_seed(const char *seed) {
    return config_seed_error(seed) == NULL;
}

void config_seed_canonical(const char *seed, char text_out[HENGE_ENDPOINT_BYTES]) {
    struct host_port parsed;
    if (host_port_parse(seed, &parsed) == NULL && !parsed.has_port) {
        host_port_format(&parsed, text_out);
    } else {
        snprintf(text_out, HENGE_ENDPOINT_BYTES, "%s", seed);
    }
}
