/* Which files with secrets are refused, and the condition about those that become exposed.
 * tests/integration/secret_files.py covers mounts and the programs. */
#include "henge/secrets.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEY_LINE "key = 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n"
#define SALT_LINE "ring_salt = a0a1a2a3a4a5a6a7a8a9aaabacadaeaf\n"
#define STORE_LINE "topology.store = etcds://127.0.0.1:1\n"

static char directory[] = "/tmp/henge-test-XXXXXX";
static char reason[HENGE_REASON_BYTES];
static struct henge_config config;

/* Every user can enter the working directory, but not its subdirectory "private". */
static void setup(void) {
    cr_assert_not_null(mkdtemp(directory));
    cr_assert(chmod(directory, 0755) == 0 && chdir(directory) == 0 && mkdir("private", 0750) == 0);
    config = nodes_config("a", 1);
}

static int remove_entry(const char *path, const struct stat *, int, struct FTW *) {
    return remove(path);
}

static void teardown(void) {
    cr_expect_eq(nftw(directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
}

TestSuite(secrets, .init = setup, .fini = teardown);

/* It replaces the file in one step, because the maintenance thread may be looking. */
static void save(const char *path, mode_t mode, const char *text) {
    FILE *out = fopen("new", "w");
    cr_assert(out != nullptr && fputs(text, out) >= 0 && fclose(out) == 0);
    cr_assert(chmod("new", mode) == 0 && rename("new", path) == 0);
}

static const char *refusal_of(const char *path) {
    const int fd = henge_secret_open("token", path, O_NONBLOCK, reason, sizeof(reason));
    cr_assert_geq(fd, 0, "%s", path);
    close(fd);
    return reason;
}

static bool has(const char *text, const char *words) {
    return strstr(text, words) != nullptr;
}

Test(secrets, only_access_for_every_user_is_refused) {
    save("file", 0660, "");
    cr_expect_str_eq(refusal_of("file"), "");
    save("file", 0644, "");
    cr_expect(has(refusal_of("file"), "token: \"file\"") && has(reason, "(mode 644)"));
    save("file", 0602, "");
    cr_expect(has(refusal_of("file"), "chmod o-rw"));
    cr_expect(henge_secret_open("token", "none", 0, reason, sizeof(reason)) < 0 && errno == ENOENT);
    cr_expect_str_eq(reason, "");
}

Test(secrets, any_private_directory_above_a_file_protects_it) {
    cr_assert(mkdir("private/open", 0755) == 0 && chmod("private/open", 0755) == 0);
    save("private/open/file", 0644, "");
    cr_expect_str_eq(refusal_of("private/open/file"), "");
    cr_assert_eq(chmod("private", 0711), 0);
    cr_expect_str_neq(refusal_of("private/open/file"), "", "a name can be guessed");
}

Test(secrets, links_are_judged_by_the_file_that_they_lead_to) {
    save("private/file", 0644, "");
    save("file", 0644, "");
    cr_assert(symlink("private/file", "inward") == 0 && symlink("..", "private/outward") == 0);
    cr_expect_str_eq(refusal_of("inward"), "");
    cr_expect_str_neq(refusal_of("private/outward/file"), "");
    cr_expect_str_neq(refusal_of("private/../file"), "");
    cr_assert_eq(link("private/file", "second"), 0);
    cr_expect(has(refusal_of("private/file"), "hard links"));
}

Test(secrets, pipes_and_files_without_a_name_are_accepted) {
    char path[32];
    cr_assert(mkfifo("pipe", 0600) == 0 && chmod("pipe", 0644) == 0);
    cr_expect_str_eq(refusal_of("pipe"), "");
    snprintf(path, sizeof(path), "/proc/self/fd/%d", memfd_create("key", MFD_CLOEXEC));
    cr_expect_str_eq(refusal_of(path), "");
}

Test(secrets, an_exposed_key_file_is_not_applied) {
    save("key", 0644, KEY_LINE SALT_LINE);
    cr_expect_eq(henge_config_set(&config, "key_file", "key", reason, sizeof(reason)),
                 HENGE_INVALID);
    cr_expect(has(reason, "key_file: \"key\"") && has(reason, "chmod o-rw"), "%s", reason);
    cr_expect_eq(config.has_key, 0);
}

Test(secrets, a_config_file_is_a_secret_only_if_it_has_one) {
    save("conf", 0644, "zone = a\n# " KEY_LINE);
    cr_expect_eq(henge_config_load(&config, "conf", reason, sizeof(reason)), HENGE_OK);
    save("conf", 0644, "zone = a\nexport HENGE_" KEY_LINE SALT_LINE);
    cr_expect_eq(henge_config_load(&config, "conf", reason, sizeof(reason)), HENGE_INVALID);
    cr_expect(has(reason, "line 2: key: \"conf\"") && has(reason, "line 3: ring_salt: "), "%s",
              reason);
    cr_expect_eq(config.has_key, 0);
    save("conf", 0640, KEY_LINE SALT_LINE);
    cr_expect_eq(henge_config_load(&config, "conf", reason, sizeof(reason)), HENGE_OK);
}

/* Returns the cause of secret_exposed, or "". */
static const char *cause_of(struct henge_node *node) {
    static struct henge_condition_state states[HENGE_CONDITIONS_MAX] = {
        {.size_bytes = sizeof(*states)}};
    size_t count;
    cr_assert_eq(henge_node_maintain(node), HENGE_OK);
    cr_assert_eq(henge_conditions_get(node, states, HENGE_CONDITIONS_MAX, &count), HENGE_OK);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(states[i].name, "secret_exposed") == 0) {
            return states[i].cause;
        }
    }
    return "";
}

Test(secrets, a_condition_is_raised_while_a_file_is_exposed) {
    struct henge_node *node;
    save("key", 0600, KEY_LINE SALT_LINE);
    config.insecure = 0;
    cr_assert_eq(henge_config_set(&config, "key_file", "key", nullptr, 0), HENGE_OK);
    cr_assert_eq(henge_open(&config, nullptr, NODES_WAIT_MS, &node, nullptr, 0), HENGE_OK);
    cr_assert_eq(henge_secret_watch_config(node, "conf"), HENGE_OK);
    for (size_t i = 1; i < HENGE_WATCHED_SECRETS_MAX; i++) {
        cr_assert_eq(henge_secret_watch(node, "token", "token"), HENGE_OK);
    }
    cr_expect_eq(henge_secret_watch(node, "token", "token"), HENGE_FULL);
    save("conf", 0644, "zone = a\n");
    cr_expect_str_eq(cause_of(node), "");

    save("token", 0644, "");
    cr_expect(has(cause_of(node), "token: \"token\""));
    save("conf", 0644, KEY_LINE);
    cr_expect(has(cause_of(node), "config file: \"conf\""));
    save("next", 0644, KEY_LINE SALT_LINE);
    save("conf", 0644, "key_file = 'next'\n");
    cr_expect(has(cause_of(node), "key_file: \"next\""));
    cr_assert_eq(chmod("key", 0604), 0);
    cr_expect(has(cause_of(node), "key_file: \"key\""));
    cr_assert_eq(chmod(".", 0700), 0);
    cr_expect_str_eq(cause_of(node), "");
    henge_close(node, 0);
}

static struct henge_node *open_watching(const char *config_file, const char *setting) {
    struct henge_node *node;
    cr_assert_eq(henge_open(&config, nullptr, NODES_WAIT_MS, &node, nullptr, 0), HENGE_OK);
    cr_assert_eq(henge_secret_watch_config(node, config_file), HENGE_OK);
    cr_assert_eq(henge_secret_watch(node, setting, ""), HENGE_OK);
    return node;
}

Test(secrets, every_watched_setting_is_followed_in_the_config_file) {
    cr_assert(mkdir("etc", 0755) == 0 && chmod("etc", 0755) == 0);
    struct henge_node *node = open_watching("etc/conf", "password_file");
    save("etc/next", 0644, "");
    save("etc/conf", 0644, "Password-File = 'next'\n");
    cr_expect(has(cause_of(node), "password_file: \"etc/next\""));
    save("etc/conf", 0644, "other_file = next\ntopology.key_file = etc/next\n");
    cr_expect_str_eq(cause_of(node), "", "no store would read it");
    save("etc/conf", 0644, STORE_LINE "topology.key_file = etc/next\n");
    cr_expect(has(cause_of(node), "topology.key_file: \"etc/next\""));
    save("etc/conf", 0644, STORE_LINE "topology.password_file = 'etc/next'\n");
    cr_expect(has(cause_of(node), "topology.password_file: \"etc/next\""));
    henge_close(node, 0);
}

Test(secrets, a_certificate_file_is_a_secret_only_if_it_has_a_key) {
    static const char *const settings[] = {"tls_cert_file", "topology.cert_file",
                                           "topology.ca_file"};
    struct henge_node *node = open_watching("conf", settings[0]);
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        char text[128];
        snprintf(text, sizeof(text), STORE_LINE "%s = pem\n", settings[i]);
        save("conf", 0644, text);
        save("pem", 0644, "-----BEGIN CERTIFICATE-----\n");
        cr_expect_str_eq(cause_of(node), "");
        save("pem", 0644, "-----END CERTIFICATE-----\n-----BEGIN EC PRIVATE KEY-----\n");
        cr_expect(has(cause_of(node), settings[i]));
    }
    henge_close(node, 0);
}
