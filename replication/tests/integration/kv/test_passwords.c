/* replication/tests/integration/kv/test_passwords.c - password files, as editors and shells save
 * them. */
#include "replication/servers/frontend/access/passwords.h"

#include <criterion/criterion.h>
#include <henge/config.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define BOM "\xef\xbb\xbf"
#define NO_BREAK_SPACE "\xc2\xa0"
#define LOAD(text) load(text, sizeof(text) - 1)

static struct passwords passwords;
static char reason[HENGE_REASON_BYTES];

static bool load(const char *text, size_t size) {
    char path[64];
    const int fd = memfd_create("passwords", MFD_CLOEXEC);
    cr_assert_eq(write(fd, text, size), (ssize_t)size);
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    const bool is_loaded = passwords_load(path, REFUSE_IF_EXPOSED, &passwords, reason);
    close(fd);
    return is_loaded;
}

static bool accepts_user(const char *user, const char *password) {
    unsigned char digest[PASSWORD_DIGEST_BYTES];
    cr_assert(passwords_digest((struct slice){user, strlen(user)},
                               (struct slice){password, strlen(password)}, digest));
    return passwords_contain(&passwords, digest);
}

static bool accepts(const char *password) {
    return accepts_user("default", password);
}

Test(passwords, what_looks_blank_or_like_a_comment_is_no_password) {
    static const char *const lines[] = {BOM,
                                        BOM "# clients",
                                        BOM BOM,
                                        NO_BREAK_SPACE,
                                        NO_BREAK_SPACE "# clients",
                                        "\xe2\x80\x8b",
                                        "\x1a",
                                        BOM "  # user: name"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        char text[128];
        const int size = snprintf(text, sizeof(text), "%s\r\nsecret\r\n%s\r\n", lines[i], lines[i]);
        cr_assert(load(text, (size_t)size), "line %zu: %s", i, reason);
        cr_expect(accepts("secret") && passwords.digests_count == 1, "line %zu", i);
        cr_expect_not(load(lines[i], strlen(lines[i])), "line %zu", i);
    }
}

Test(passwords, invisible_characters_are_optional_in_a_login) {
    cr_assert(LOAD(BOM "first\n" BOM "app:second" NO_BREAK_SPACE "\n"));
    cr_expect(accepts("first") && accepts(BOM "first"));
    cr_expect(accepts_user("app", "second") && accepts_user(BOM "app", "second" NO_BREAK_SPACE));
    cr_expect_eq(passwords.digests_count, 4u);
}

Test(passwords, utf16_is_converted_and_other_forms_are_named) {
    cr_assert(LOAD("\xff\xfe#\0\r\0\n\0p\0w\0\r\0\n\0"), "%s", reason);
    cr_expect(accepts("pw") && passwords.digests_count == 1 && passwords.ends_with_newline);
    cr_assert(LOAD("\xff\xfe\xc6\x5b\x01\x78\xc6\x5b\x01\x78\xc6\x5b\n\0"), "%s", reason);
    cr_expect(accepts("\xe5\xaf\x86\xe7\xa0\x81\xe5\xaf\x86\xe7\xa0\x81\xe5\xaf\x86")); /* longer */
    cr_assert(LOAD("first\r"), "%s", reason);
    cr_expect(accepts("first"));
    cr_expect_not(LOAD("first\rsecond\r"));
    cr_expect(strstr(reason, "end in CR alone") != NULL, "%s", reason);
    cr_expect_not(LOAD("p\0w\0"));
    cr_expect(strstr(reason, "iconv -f UTF-16LE") != NULL, "%s", reason);
    cr_expect_not(LOAD("\xff\xfe"));
    cr_expect_not(LOAD("\0\0\0\0\0\0\0\0"));
}

Test(passwords, a_password_may_contain_any_character) {
    static const char *const lines[] = {"a#b", "a b", "YWJjZA==", "it's", "\xff\xfe\x01\xe9", "-x"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        cr_assert(load(lines[i], strlen(lines[i])), "line %zu: %s", i, reason);
        cr_expect(accepts(lines[i]) && passwords.doubts_count == 0, "line %zu", i);
    }
}

Test(passwords, markup_is_refused_unless_it_is_given_as_a_password) {
    static const char *const lines[] = {"---", "[users]",        "; clients", "// clients",
                                        "{",   "password = abc", "- abc",     "PASSWORD=x"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        char text[128];
        int size = snprintf(text, sizeof(text), "secret\n%s\n", lines[i]);
        cr_expect(!load(text, (size_t)size) && strstr(reason, "line 2") != NULL, "line %zu", i);
        size = snprintf(text, sizeof(text), "default:%s\n", lines[i]);
        cr_expect(load(text, (size_t)size) && accepts(lines[i]), "line %zu: %s", i, reason);
    }
}

Test(passwords, doubtful_lines_work_but_are_reported) {
    static const char *const lines[] = {"\"abc\"", "abc # mine", "a\rb"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        char text[128];
        const int size = snprintf(text, sizeof(text), "# clients\n%s\nsecret\n", lines[i]);
        cr_assert(load(text, (size_t)size), "line %zu: %s", i, reason);
        cr_expect(accepts(lines[i]) && passwords.digests_count == 2, "line %zu", i);
        cr_expect(passwords.doubts_count == 1 && passwords.doubts[0].line == 2, "line %zu", i);
    }
}

Test(passwords, the_limit_counts_lines) {
    static char text[(PASSWORDS_MAX + 1) * 16];
    size_t size = 0;
    for (int i = 0; i < PASSWORDS_MAX; i++) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, BOM "'%d'\n", i);
    }
    cr_assert(load(text, size), "%s", reason);
    cr_expect(accepts("'255'") && passwords.doubts_count == PASSWORDS_MAX);
    text[size++] = 'x';
    cr_expect_not(load(text, size));
}
