/* Configuration files as editors save them and people type them: each is read like a plain one, or
 * refused with the cause. */
#include "henge/config.h"
#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char directory[] = "/tmp/henge-files-XXXXXX";
static char path[64];
static struct henge_config config;
static char reason[HENGE_REASON_BYTES];

static void setup(void) {
    cr_assert_not_null(mkdtemp(directory));
    snprintf(path, sizeof(path), "%s/node.conf", directory);
    henge_config_init(&config, HENGE_PRESET_LAN);
}

static void teardown(void) {
    unlink(path);
    rmdir(directory);
}

TestSuite(config_files, .init = setup, .fini = teardown);

static void file_write(const char *at, const char *bytes, size_t size) {
    FILE *out = fopen(at, "w");
    cr_assert_not_null(out);
    cr_assert_eq(fwrite(bytes, 1, size, out), size);
    cr_assert_eq(fclose(out), 0);
}

static enum henge_status load(const char *bytes, size_t size) {
    henge_config_init(&config, HENGE_PRESET_LAN);
    file_write(path, bytes, size);
    return henge_config_load(&config, path, reason, sizeof(reason));
}

Test(config_files, encodings_line_ends_and_quotes_do_not_matter) {
    static const char *const files[] = {
        "name = n1\nbind = 127.0.0.1:7001\nzone = east\nlabel = prod\n",
        "\xef\xbb\xbfname = n1\r\nbind = 127.0.0.1:7001\r\nzone = east\r\nlabel = prod\r\n",
        "name = n1\nbind = 127.0.0.1:7001\n\xef\xbb\xbf# appended\n\xef\xbb\xbfzone = east\nlabel = prod\n",
        "name = n1\r\r\nbind = 127.0.0.1:7001\r \nzone = east\nlabel = prod\r",
        "name = n1\r\nbind = 127.0.0.1:7001\nzone = east\r\nlabel = prod\n\n \n",
        "name = \"n1\"\nbind = '127.0.0.1:7001'\nzone = \"east\" # the \"first\"\nlabel = \"prod\"\n",
        "HENGE_NAME=n1\nHENGE_BIND=127.0.0.1:7001\nHENGE_ZONE=east\nexport HENGE_LABEL=prod\n",
        "Name = n1\nBIND = 127.0.0.1:7001\nZone = east\nLABEL = prod\n",
        "--name=n1\n--bind=127.0.0.1:7001\n--zone = east\n--label=prod\n",
        "---\nname: n1\nbind: 127.0.0.1:7001\nzone: 'east'\n\"label\": prod\n",
        "; caf\xe9\nname = n1\nbind = 127.0.0.1:7001\nzone = east # \xfc\nlabel = prod # a:b=c\n",
    };
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        cr_assert_eq(load(files[i], strlen(files[i])), HENGE_OK, "%zu: %s", i, reason);
        cr_expect_str_eq(config.name, "n1", "%zu", i);
        cr_expect_str_eq(config.bind, "127.0.0.1:7001", "%zu", i);
        cr_expect_str_eq(config.zone, "east", "%zu", i);
        cr_expect_str_eq(config.label, "prod", "%zu", i);
    }
}

Test(config_files, utf16_with_a_mark_is_read) {
    static const char little[] = "\xff\xfez\0o\0n\0e\0=\0\xe9\0\r\0\n\0";
    static const char big[] = "\xfe\xff\0z\0o\0n\0e\0=\xd8\x3d\xde\0";
    cr_assert_eq(load(little, sizeof(little) - 1), HENGE_OK, "%s", reason);
    cr_expect_str_eq(config.zone, "\xc3\xa9");
    cr_assert_eq(load(big, sizeof(big) - 1), HENGE_OK, "%s", reason);
    cr_expect_str_eq(config.zone, "\xf0\x9f\x98\x80");
}

Test(config_files, a_file_in_another_format_is_refused_with_the_cause) {
    static const struct {
        const char *bytes;
        size_t size;
        const char *reason;
    } cases[] = {
        {"\xff\xfez\0=\0\xe9", 7, "is UTF-16, but is damaged"},
        {"z\0=\0a\0", 6, "has a NUL byte"},
        {"# ours\rzone=a\r", 14, "has lines that end in CR alone"},
        {"\nzone=z\xfcrich", 12, "line 2: it is not UTF-8"},
        {"zone\xc2\xa0= a", 9, "line 1: the key or value has a curly quote or a no-break space"},
        {"zone=\xe2\x80\x9cx\xe2\x80\x9d", 12, "line 1: the key or value has a curly quote"},
        {"{\n\"zone\": \"a\"\n}\n", 16, "line 1: expected key = value, one per line, not JSON"},
        {"[node]\nzone=a\n", 14, "line 1: [sections] are not supported; remove this line"},
        {"join:\n  - a:1\n", 14, "line 2: expected key = value, not a YAML list item"},
        {"zone = \"a\n", 10, "line 1: zone: the value has no closing quote"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_assert_eq(load(cases[i].bytes, cases[i].size), HENGE_INVALID, "%zu", i);
        cr_expect_not_null(strstr(reason, cases[i].reason), "%s, not: %s", reason, cases[i].reason);
    }
}

Test(config_files, a_hash_sign_in_quotes_is_part_of_the_value) {
    static const char text[] = "zone = \"a # b\" # c\nrole = 'd' # it's\nmeta = \"k=v # w\"\n";
    cr_assert_eq(load(text, strlen(text)), HENGE_OK, "%s", reason);
    cr_expect_str_eq(config.zone, "a # b");
    cr_expect_str_eq(config.role, "d");
    cr_expect_str_eq(config.metadata, "k=v # w");
}

static enum henge_status take(void *context, const char *key, const char *value, char *reason_out,
                              size_t reason_bytes) {
    char *taken = context;
    if (strcmp(key, "cache_size") != 0) {
        return HENGE_NOT_FOUND;
    }
    snprintf(taken, 16, "%s", value);
    if (strcmp(value, "huge") == 0) {
        snprintf(reason_out, reason_bytes, "cache_size: \"huge\" is no size");
        return HENGE_INVALID;
    }
    return HENGE_OK;
}

Test(config_files, a_program_may_keep_its_own_settings_in_the_file) {
    char taken[16] = "";
    static const char good[] = "zone = a\nCache-Size = \"4 GB\" # ours\n";
    file_write(path, good, strlen(good));
    cr_assert_eq(henge_config_load_with(&config, path, take, taken, reason, sizeof(reason)),
                 HENGE_OK, "%s", reason);
    cr_expect_str_eq(config.zone, "a");
    cr_expect_str_eq(taken, "4 GB");
    static const char bad[] = "zone = b\ncache_size = huge\nvnodes = 0\n";
    file_write(path, bad, strlen(bad));
    cr_assert_eq(henge_config_load_with(&config, path, take, taken, reason, sizeof(reason)),
                 HENGE_INVALID);
    cr_expect_str_eq(reason, "line 2: cache_size: \"huge\" is no size\n"
                             "line 3: vnodes: 0 is out of range; expected 1..1000");
    cr_expect_str_eq(config.zone, "b");
}

#define KEY_FILE(byte)                                                                             \
    "key = " byte "00102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n"              \
    "ring_salt = a0a1a2a3a4a5a6a7a8a9aaabacadaeaf\n"

Test(config_files, a_key_file_is_found_beside_the_file_that_names_it) {
    static const char text[] = "key_file = 'cluster.key'\n";
    char beside[64], elsewhere[] = "/tmp/henge-work-XXXXXX";
    snprintf(beside, sizeof(beside), "%s/cluster.key", directory);
    cr_assert_not_null(mkdtemp(elsewhere));
    cr_assert_eq(chdir(elsewhere), 0);
    cr_assert_eq(load(text, strlen(text)), HENGE_INVALID);
    cr_expect_not_null(strstr(reason, "\"cluster.key\" was not found"), "%s", reason);
    cr_expect_not_null(strstr(reason, directory), "%s", reason);
    file_write(beside, KEY_FILE("1"), strlen(KEY_FILE("1")));
    cr_assert_eq(load(text, strlen(text)), HENGE_OK, "%s", reason);
    cr_expect_eq(config.key[0], 0x10);
    cr_expect_str_eq(config.key_file, beside);
    /* A file in the working directory is preferred. */
    file_write("cluster.key", KEY_FILE("2"), strlen(KEY_FILE("2")));
    cr_assert_eq(load(text, strlen(text)), HENGE_OK, "%s", reason);
    cr_expect_eq(config.key[0], 0x20);
    unlink("cluster.key");
    unlink(beside);
    rmdir(elsewhere);
}
