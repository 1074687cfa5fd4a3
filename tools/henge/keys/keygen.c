/* keygen.c - `henge keygen`, and the key files of `henge cluster`; see keygen.h. */
#include "tools/henge/keys/keygen.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

#include <errno.h>
#include <fcntl.h>
#include <henge/keys.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DRAWS_MAX = 16 };

static bool random_fill(uint8_t *bytes, size_t count) {
    while (count > 0) {
        ssize_t got = getrandom(bytes, count, 0);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got <= 0) {
            return false;
        }
        bytes += got;
        count -= (size_t)got;
    }
    return true;
}

static void hex_line(FILE *out, const char *name, const uint8_t *bytes, size_t count) {
    fprintf(out, "%s = ", name);
    for (size_t i = 0; i < count; i++) {
        fprintf(out, "%02x", bytes[i]);
    }
    fputc('\n', out);
}

bool keygen_write_bytes(FILE *out, const uint8_t key[KEYGEN_KEY_BYTES],
                        const uint8_t salt[KEYGEN_SALT_BYTES]) {
    fputs("# henge key file: one per cluster, the same on every node; keep it secret (mode 600)\n",
          out);
    hex_line(out, "key", key, KEYGEN_KEY_BYTES);
    hex_line(out, "ring_salt", salt, KEYGEN_SALT_BYTES);
    return fflush(out) == 0 && !ferror(out);
}

/* Two keys with the same ID cannot be installed together. One draw in 255 has that problem. */
static bool secret_draw(uint8_t *secret, size_t bytes, const struct henge_config *old) {
    for (int draw = 0; draw < DRAWS_MAX; draw++) {
        if (!random_fill(secret, bytes)) {
            return false;
        }
        if (old == NULL || henge_key_id(secret) != henge_key_id(old->key)) {
            return true;
        }
    }
    errno = EIO;
    return false;
}

bool keygen_write(FILE *out, const struct henge_config *old) {
    uint8_t secret[KEYGEN_KEY_BYTES + KEYGEN_SALT_BYTES];
    bool is_written =
        secret_draw(secret, sizeof(secret), old) &&
        keygen_write_bytes(out, secret, old != NULL ? old->ring_salt : secret + KEYGEN_KEY_BYTES);
    explicit_bzero(secret, sizeof(secret));
    return is_written;
}

bool keygen_write_file(const char *path, const struct henge_config *old) {
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return false;
    }
    FILE *out = fdopen(fd, "w");
    bool is_written = out != NULL && keygen_write(out, old);
    int error = errno;
    if ((out != NULL ? fclose(out) : close(fd)) != 0 && is_written) {
        is_written = false;
        error = errno;
    }
    if (!is_written) {
        (void)unlink(path);
        errno = error;
    }
    return is_written;
}

bool keygen_read(const char *path, struct henge_config *config_out) {
    char reason[HENGE_REASON_BYTES] = "the key file path is empty";
    henge_config_init(config_out, HENGE_PRESET_LAN);
    if (path[0] == '\0' ||
        henge_config_set(config_out, "key_file", path, reason, sizeof(reason)) != HENGE_OK ||
        !config_out->has_key) {
        (void)command_fail("%s", reason);
        return false;
    }
    return true;
}

struct old_key {
    struct henge_config *config;
    unsigned keys, salts;
};

/* henge_config_take. The library does not check a file's mode for lines that its caller takes. */
static enum henge_status old_key_take(void *context, const char *key, const char *value,
                                      char *reason_out, size_t reason_bytes) {
    struct old_key *old = context;
    const char *known = henge_config_suggest(key, nullptr);
    const bool is_key = known != nullptr && strcmp(known, "key") == 0;
    const bool is_salt = known != nullptr && strcmp(known, "ring_salt") == 0;
    if (!is_key && !is_salt) {
        snprintf(reason_out, reason_bytes, "expected key or ring_salt; see 'henge keygen'");
        return HENGE_INVALID;
    }
    old->keys += is_key;
    old->salts += is_salt;
    return henge_config_set(old->config, key, value, reason_out, reason_bytes);
}

bool keygen_read_old(const char *path, struct henge_config *config_out) {
    char reason[HENGE_REASON_BYTES];
    struct henge_config unused;
    struct old_key old = {.config = config_out};
    henge_config_init(config_out, HENGE_PRESET_LAN);
    henge_config_init(&unused, HENGE_PRESET_LAN);
    if (henge_config_load_with(&unused, path, old_key_take, &old, reason, sizeof(reason)) !=
        HENGE_OK) {
        (void)command_fail("key file %s: %s", path, reason);
        return false;
    }
    if (old.keys != 1 || old.salts != 1) {
        (void)command_fail("key file %s: it must set key and ring_salt, once each", path);
        return false;
    }
    return true;
}

struct keygen_input {
    const char *path, *like;
};

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t keygen_parse(int key, char *argument, struct argp_state *state) {
    struct keygen_input *input = state->input;
    if (key == 'l') {
        input->like = argument;
    } else if (key == ARGP_KEY_ARG && input->path == NULL) {
        input->path = argument;
    } else {
        return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

/* A shell's redirection normally creates a file that every user can read. */
static bool restrict_output(void) {
    struct stat file;
    return fstat(STDOUT_FILENO, &file) == 0 &&
           (!S_ISREG(file.st_mode) || (file.st_mode & S_IRWXO) == 0 ||
            fchmod(STDOUT_FILENO, file.st_mode & S_IRWXU) == 0);
}

int verb_keygen(int argc, char **argv) {
    static const struct argp_option options[] = {
        {"like", 'l', "OLD", 0, "Reuse the ring salt of key file OLD, as key rotation requires", 0},
        {0}};
    static const struct argp argp = {
        .options = options,
        .parser = keygen_parse,
        .args_doc = "[FILE]",
        .doc =
            "Generates a key file for 'henged --key-file', containing a cluster key and a "
            "ring salt. Generate one file per cluster and copy it to every node. FILE must "
            "not exist, and is created with mode 600. Without FILE, the contents go to "
            "standard output, which is likewise restricted if it is a file that all users can read.",
        .children = common_options_child};
    struct keygen_input input = {0};
    struct henge_config old;
    command_parse(&argp, argc, argv, &input);
    if (input.like != NULL && !keygen_read_old(input.like, &old)) {
        return COMMAND_FAILURE;
    }
    const struct henge_config *like = input.like != NULL ? &old : NULL;
    const char *path = input.path;
    if (common_options.as_json) {
        (void)command_fail("keygen does not support --json");
        return COMMAND_USAGE;
    }
    if (path == NULL) {
        return restrict_output() && keygen_write(stdout, like)
                   ? COMMAND_OK
                   : command_fail("cannot write the key: %s", strerror(errno));
    }
    if (keygen_write_file(path, like)) {
        return COMMAND_OK;
    }
    return errno == EEXIST
               ? command_fail("%s already exists; keygen never overwrites a key file", path)
               : command_fail("cannot write %s: %s", path, strerror(errno));
}
