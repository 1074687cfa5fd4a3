/* core/config/config_file.c - reads a file into a fixed-size buffer and splits it into
 * `key = value` lines. See setting.h. */
#include "base/plain_text.h"
#include "core/config/setting.h"
#include <errno.h>
#include <string.h>
#include <unistd.h>

static enum henge_status read_bytes(const char *path, struct config_file *file,
                                    struct report *report) {
    const int fd = secret_file_open(path, 0, &file->exposure);
    if (fd < 0) {
        report_add(report, "cannot open \"%s\": %s", quote(path).text, strerror(errno));
        return HENGE_NOT_FOUND;
    }
    ssize_t got = 0;
    do {
        got = read(fd, file->bytes + file->size, sizeof(file->bytes) - file->size);
        file->size += got > 0 ? (size_t)got : 0;
    } while ((got > 0 && file->size < sizeof(file->bytes)) || (got < 0 && errno == EINTR));
    const int read_error = errno;
    close(fd);
    if (got < 0) {
        report_add(report, "cannot read \"%s\": %s", quote(path).text, strerror(read_error));
        return HENGE_SYSTEM;
    }
    return HENGE_OK;
}

static bool is_comment(const char *line, const char *at) {
    return *at == '#' && (at == line || at[-1] == ' ' || at[-1] == '\t');
}

/* A quote closes a value if the end of the line or a comment follows it. */
static bool is_value_end(const char *behind) {
    const char *next = behind + strspn(behind, " \t");
    return *next == '\0' || (next > behind && *next == '#');
}

/* Strips a comment: an unquoted '#' at the start of the line or after a blank. Returns the end of
 * the key, which is a '=' or a YAML-style ':', or NULL if there is none. */
static char *cut_comment(char *line) {
    char *separator = NULL;
    for (char *at = line; *at != '\0'; at++) {
        if (is_comment(line, at)) {
            *at = '\0';
            break;
        }
        if (separator == NULL && (*at == '=' || *at == ':')) {
            separator = at;
            char *end = typed_quote_end(at + 1 + strspn(at + 1, " \t"), is_value_end);
            at = end != NULL ? end - 1 : at;
        }
    }
    return separator;
}

/* Describes what is wrong with a line that has no key. The line is not quoted, as it may be a
 * secret. */
static const char *explain_line(const char *line) {
    switch (*line) {
    case '{':
    case '}':
        return "expected key = value, one per line, not JSON";
    case '[':
        return "[sections] are not supported; remove this line";
    case '-':
        return "expected key = value, not a YAML list item; write join = host1, host2";
    default:
        return "expected key = value";
    }
}

/* Returns false if the line is blank or a comment. */
static bool split_line(char *text, struct config_line *line) {
    static const char export[] = "export ";
    char *separator = cut_comment(text);
    text = typed_trim(text);
    /* ';' starts an INI comment, and "---" a YAML document. */
    if (*text == '\0' || *text == ';' || strcmp(text, "---") == 0) {
        return false;
    }
    if (!plain_text_is_utf8(text, strlen(text))) {
        line->value = "it " PLAIN_TEXT_NOT_UTF8;
        return true;
    }
    if (strncmp(text, export, sizeof(export) - 1) == 0) { /* as in a shell script */
        text += sizeof(export) - 1;
    }
    const bool is_item = text[0] == '-' && text[1] != '-';
    if (separator == NULL || separator <= text || is_item || *text == '{' || *text == '[') {
        line->value = typed_is_pasted(text) ? "it " TYPED_PASTED : explain_line(text);
        return true;
    }
    *separator = '\0';
    text = typed_trim(text);
    line->value = typed_trim(separator + 1);
    if (typed_is_pasted(text) || typed_is_pasted(line->value)) {
        line->value = "the key or value " TYPED_PASTED;
        return true;
    }
    line->key = typed_unquote(text);
    if (line->key == NULL) {
        line->value = "the key has no closing quote";
    }
    return true;
}

static bool split_lines(struct config_file *file, struct report *report) {
    unsigned number = 0;
    for (char *rest = file->bytes, *text; (text = strsep(&rest, "\n")) != NULL;) {
        number++;
        struct config_line line = {.number = number};
        if (!split_line(text, &line)) {
            continue;
        }
        if (file->count == CONFIG_FILE_LINES) {
            report_add(report, "line %u: more than %d settings", number, CONFIG_FILE_LINES);
            return false;
        }
        file->lines[file->count++] = line;
    }
    return true;
}

enum henge_status config_file_read(const char *path, struct config_file *file,
                                   struct report *report) {
    file->size = 0;
    file->count = 0;
    const enum henge_status status = read_bytes(path, file, report);
    if (status != HENGE_OK) {
        return status;
    }
    if (file->size > CONFIG_FILE_BYTES) {
        report_add(report, "\"%s\" is larger than 16 KiB", quote(path).text);
        return HENGE_INVALID;
    }
    const char *problem = plain_text_make(file->bytes, &file->size, sizeof(file->bytes));
    if (problem != NULL) {
        report_add(report, "\"%s\" %s", quote(path).text, problem);
        return HENGE_INVALID;
    }
    return split_lines(file, report) ? HENGE_OK : HENGE_INVALID;
}

bool config_file_is_private(const struct config_file *file, const char *setting, const char *path,
                            struct report *report) {
    if (file->exposure.remedy != nullptr) {
        report_add(report, "%s; %s", exposure_cause(file->exposure, setting, path).text,
                   file->exposure.remedy);
    }
    return file->exposure.remedy == nullptr;
}
