/* Text from other programs becomes valid UTF-8 and safe to print. */
#include "admin/common/utf8.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

static void expect(char *(*change)(const char *text), const char *from, const char *to) {
    char *changed = change(from);
    cr_expect_str_eq(changed, to);
    free(changed);
}

Test(utf8, invalid_bytes_are_escaped) {
    expect(utf8_escape_invalid, "J\xf6rg", "J\\xf6rg");
    expect(utf8_escape_invalid, "J\xc3\xb6rg\n", "J\xc3\xb6rg\n");
    expect(utf8_escape_invalid, "cut \xe2\x82", "cut \\xe2\\x82");
    expect(utf8_escape_invalid, "\xc0\x80", "\\xc0\\x80");          /* overlong */
    expect(utf8_escape_invalid, "\xed\xa0\x80", "\\xed\\xa0\\x80"); /* a surrogate */
    expect(utf8_escape_invalid, "\xf0\x9f\x98\x80", "\xf0\x9f\x98\x80");
    expect(utf8_escape_invalid, "", "");
}

Test(utf8, control_characters_are_escaped) {
    expect(utf8_printable, "plain \xc3\xb6", "plain \xc3\xb6");
    expect(utf8_printable, "\x1b[2J\n\x7f", "\\x1b[2J\\x0a\\x7f");
    expect(utf8_printable,
           "\xc2\x9b"
           "2J",
           "\\x9b2J"); /* ESC [ in one character */
    expect(utf8_printable,
           "a\xe2\x80\xae"
           "b",
           "a\\u202eb"); /* writes from right to left */
    expect(utf8_printable, "\xff", "\\xff");
}

Test(utf8, all_texts_and_keys_of_a_document_are_escaped) {
    json_t *document = json_pack("{s:[s,i],s:{s:s}}", "list", "a\x1b", 7, "k\x1b", "\x01", "\x02");
    utf8_make_printable(document);
    char *text = json_dumps(document, JSON_COMPACT | JSON_SORT_KEYS);
    cr_expect_str_eq(text, "{\"k\\\\x1b\":{\"\\\\x01\":\"\\\\x02\"},\"list\":[\"a\\\\x1b\",7]}");
    free(text);
    json_decref(document);
}
