/* Key files: their form and their mode. */
#include "tools/henge/keys/keygen.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <henge/keys.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char *generated(void) {
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    cr_assert(keygen_write(out, NULL));
    fclose(out);
    return text;
}

Test(keygen, the_bytes_are_written_as_lower_case_hex) {
    uint8_t key[KEYGEN_KEY_BYTES] = {0x00, 0xff, 0x1a};
    uint8_t salt[KEYGEN_SALT_BYTES] = {0xab};
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    cr_assert(keygen_write_bytes(out, key, salt));
    fclose(out);
    cr_expect_eq(strncmp(text, "# henge key file", 16), 0);
    char wanted[160];
    snprintf(wanted, sizeof(wanted), "\nkey = 00ff1a%058d\nring_salt = ab%030d\n", 0, 0);
    cr_expect_not_null(strstr(text, wanted));
    free(text);
}

Test(keygen, two_keys_differ_in_key_and_salt) {
    char *one = generated();
    char *two = generated();
    cr_assert_eq(strlen(one), strlen(two));
    cr_expect_neq(strncmp(strstr(one, "key = "), strstr(two, "key = "), 6 + 64), 0);
    cr_expect_str_neq(strstr(one, "ring_salt"), strstr(two, "ring_salt"));
    free(one);
    free(two);
}

Test(keygen, a_key_file_is_private_and_never_replaced) {
    char directory[] = "/tmp/henge-keygen-XXXXXX";
    char path[64];
    struct stat info;
    cr_assert_not_null(mkdtemp(directory));
    snprintf(path, sizeof(path), "%s/key", directory);
    (void)umask(0);
    cr_assert(keygen_write_file(path, NULL));
    cr_assert_eq(stat(path, &info), 0);
    cr_expect_eq(info.st_mode & 0777, 0600);
    cr_expect_gt(info.st_size, 100);
    cr_expect_not(keygen_write_file(path, NULL));
    cr_expect_eq(errno, EEXIST);
    cr_expect_eq(access(path, F_OK), 0);
    unlink(path);
    rmdir(directory);
}

/* Without the check, one key in 255 collides, so this fails with a probability above 0.9999. */
Test(keygen, a_rotated_key_keeps_the_salt_and_never_has_the_id_of_the_old_one) {
    static struct henge_config old = {.key = {1, 2, 3}, .ring_salt = {0xab}};
    static struct henge_config fresh;
    for (int round = 0; round < 3000; round++) {
        char text[512] = "";
        FILE *out = fmemopen(text, sizeof(text) - 1, "w");
        cr_assert(keygen_write(out, &old));
        fclose(out);
        cr_assert_not_null(strstr(text, "ring_salt = ab000000"));
        char *key = strstr(text, "\nkey = ") + strlen("\nkey = ");
        *strchr(key, '\n') = '\0';
        henge_config_init(&fresh, HENGE_PRESET_LAN);
        cr_assert_eq(henge_config_set(&fresh, "key", key, NULL, 0), HENGE_OK);
        cr_assert_neq(henge_key_id(fresh.key), henge_key_id(old.key));
    }
}
