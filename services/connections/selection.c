/* services/connections/selection.c - parses selections such as `role=storage rack!=7`, and finds
 * the matching members.
 *
 *     selection = [condition {separator condition}]      separators: blanks and commas
 *     condition = word ("=" | "!=") word                 with blanks around the operator
 *     word      = characters but " ' = , blank | "text" | 'text'
 *
 * A key cannot contain '!' outside of quotes. */
#include "services/connections/selection.h"
#include "core/node/views/view.h"
#include "core/api/members.h"
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define BLANKS " \t\r\n"
#define SEPARATORS BLANKS ","
#define WORD_ENDS SEPARATORS "\"'="

struct parser {
    const char *text;
    const char *at;
    struct henge_selection selection;
    size_t texts_bytes;
    char *reason;
    size_t reason_bytes;
};

/* Writes an error message with the 1-based position of `at`. */
__attribute__((format(printf, 3, 4))) static bool refuse(struct parser *parser, const char *at,
                                                         const char *format, ...) {
    const int prefix_bytes = snprintf(parser->reason, parser->reason_bytes,
                                      "position %zu: ", (size_t)(at - parser->text) + 1);
    if ((size_t)prefix_bytes < parser->reason_bytes) {
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(parser->reason + prefix_bytes, parser->reason_bytes - (size_t)prefix_bytes,
                  format, arguments);
        va_end(arguments);
    }
    return false;
}

static void skip(struct parser *parser, const char *characters) {
    parser->at += strspn(parser->at, characters);
}

/* Copies a word, which may be empty, to `texts`. It always fits with its NUL, because each word is
 * followed by a character that is not copied, or by the end of the text. */
static bool take_word(struct parser *parser, const char *ends, uint16_t *place_out) {
    const char *word = parser->at;
    size_t bytes = strcspn(word, ends);
    parser->at += bytes;
    if (*word == '"' || *word == '\'') {
        const char *close = strchr(word + 1, *word);
        if (close == NULL) {
            return refuse(parser, word, "unterminated quote: add a closing %c", *word);
        }
        parser->at = close + 1;
        bytes = (size_t)(close - ++word);
    }
    *place_out = (uint16_t)parser->texts_bytes;
    memcpy(parser->selection.texts + parser->texts_bytes, word, bytes);
    parser->texts_bytes += bytes + 1; /* the buffer is zeroed, so the word is terminated */
    return true;
}

static bool take_condition(struct parser *parser) {
    struct henge_selection *selection = &parser->selection;
    struct henge_condition *condition = &selection->conditions[selection->conditions_count];
    const char *key = parser->at;
    if (selection->conditions_count == HENGE_SELECTION_CONDITIONS_MAX) {
        return refuse(parser, key, "more than %d conditions", HENGE_SELECTION_CONDITIONS_MAX);
    }
    if (!take_word(parser, WORD_ENDS "!", &condition->key)) {
        return false;
    }
    if (selection->texts[condition->key] == '\0') {
        return refuse(parser, key, "a key is missing: write KEY=VALUE or KEY!=VALUE");
    }
    const int key_bytes = (int)(parser->at - key);
    skip(parser, BLANKS);
    condition->is_not = *parser->at == '!';
    parser->at += condition->is_not;
    if (*parser->at != '=') {
        return refuse(parser, key,
                      "%.*s has no value: write KEY=VALUE or KEY!=VALUE, and quote values that "
                      "contain spaces or commas",
                      key_bytes, key);
    }
    parser->at++;
    skip(parser, BLANKS);
    const char *value = parser->at;
    if (!take_word(parser, WORD_ENDS, &condition->value)) {
        return false;
    }
    if (parser->at == value && *value != '=') {
        return refuse(parser, value, "a value is missing: write \"\" for an empty one");
    }
    if (*parser->at != '\0' && strchr(SEPARATORS, *parser->at) == NULL) {
        return refuse(parser, parser->at, "unexpected %c: put quotes around the whole value",
                      *parser->at);
    }
    selection->conditions_count++;
    return true;
}

enum henge_status henge_selection_parse(const char *text, struct henge_selection *selection_out,
                                        /* `parser` writes to it. */
                                        /* NOLINTNEXTLINE(readability-non-const-parameter) */
                                        char *reason_out, size_t reason_bytes) {
    struct parser parser = {.text = text,
                            .at = text,
                            .reason = reason_out,
                            .reason_bytes = reason_out != NULL ? reason_bytes : 0};
    if (strlen(text) >= HENGE_SELECTION_BYTES) {
        (void)refuse(&parser, text + HENGE_SELECTION_BYTES - 1,
                     "the selection is longer than %d bytes", HENGE_SELECTION_BYTES - 1);
        return HENGE_INVALID;
    }
    for (skip(&parser, SEPARATORS); *parser.at != '\0'; skip(&parser, SEPARATORS)) {
        if (!take_condition(&parser)) {
            return HENGE_INVALID;
        }
    }
    *selection_out = parser.selection;
    return HENGE_OK;
}

bool selection_matches(const struct henge_selection *selection, const struct record *record) {
    for (uint32_t i = 0; i < selection->conditions_count; i++) {
        const struct henge_condition *condition = &selection->conditions[i];
        const char *value = member_value(record, selection->texts + condition->key);
        const bool is_equal =
            strcmp(value != NULL ? value : "", selection->texts + condition->value) == 0;
        if (is_equal == (condition->is_not != 0)) {
            return false;
        }
    }
    return true;
}

bool henge_selection_matches(const struct henge_selection *selection,
                             const struct henge_member *member) {
    return member->record != NULL && selection_matches(selection, member->record);
}

enum henge_status henge_members_select(const struct henge_view *view,
                                       const struct henge_selection *selection, size_t *index,
                                       struct henge_member *member_out) {
    while (*index < view->count) {
        const size_t at = (*index)++;
        if (selection_matches(selection, view_member_at(view, at)->record)) {
            return henge_members_at(view, at, member_out);
        }
    }
    return HENGE_NOT_FOUND;
}
