/* core/storage/keys_file.c - see keys_file.h. */
#include "core/storage/keys_file.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "core/config/secret_file.h"
#include "core/storage/data_file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const char header[] = "# henge keys: secret\n";

struct content {
    uint8_t set[KEY_SET_BYTES];
    uint8_t configured[16];
    uint8_t hash[8];
};

enum {
    HEADER_BYTES = sizeof(header) - 1,
    TEXT_BYTES = HEADER_BYTES + 2 * sizeof(struct content) + 1
};

static struct data_file file_of(const char *directory, const char *name) {
    return (struct data_file){
        .directory = directory, .name = name, .suffix = "keys", .is_secret = true};
}

static uint64_t hash_of(const struct content *content) {
    return hash64(content, offsetof(struct content, hash));
}

static enum henge_status parse(const char *text, struct content *content,
                               const struct seal_key *configured, struct key_set *set) {
    struct bytes_reader hash = bytes_reader_of(content->hash, sizeof(content->hash));
    uint8_t present[sizeof(content->configured)];
    if (strncmp(text, header, HEADER_BYTES) != 0 ||
        !data_hex_read(text + HEADER_BYTES, sizeof(*content), (uint8_t *)content) ||
        bytes_get_u64(&hash) != hash_of(content) || !key_set_read(set, content->set)) {
        return HENGE_CORRUPT;
    }
    seal_one_way(configured->secret, present);
    return memcmp(present, content->configured, sizeof(present)) == 0 ||
                   seal_keyring_has(&set->keyring, configured)
               ? HENGE_OK
               : HENGE_STALE;
}

enum henge_status keys_file_read(const char *directory, const char *name,
                                 const struct seal_key *configured, struct key_set *set) {
    const struct data_file file = file_of(directory, name);
    struct content content = {0};
    char text[TEXT_BYTES + 1];
    enum henge_status status = data_file_read(&file, text, sizeof(text));
    status = status == HENGE_OK ? parse(text, &content, configured, set) : status;
    explicit_bzero(text, sizeof(text));
    explicit_bzero(&content, sizeof(content));
    return status;
}

enum henge_status keys_file_write(const char *directory, const char *name,
                                  const struct seal_key *configured, const struct key_set *set) {
    const struct data_file file = file_of(directory, name);
    struct content content = {0};
    struct bytes_writer hash = bytes_writer_of(content.hash, sizeof(content.hash));
    char text[TEXT_BYTES];
    key_set_write(set, content.set);
    seal_one_way(configured->secret, content.configured);
    bytes_put_u64(&hash, hash_of(&content));
    memcpy(text, header, sizeof(header));
    *data_hex_write((const uint8_t *)&content, sizeof(content), text + HEADER_BYTES) = '\n';
    const enum henge_status status = data_file_write(&file, text, sizeof(text));
    explicit_bzero(text, sizeof(text));
    explicit_bzero(&content, sizeof(content));
    return status;
}

/* Returns an error number. Some file systems ignore a new mode without reporting it. */
static int restrict_to_owner(int fd) {
    struct stat status;
    if (fchmod(fd, 0600) != 0 || fstat(fd, &status) != 0) {
        return errno;
    }
    return (status.st_mode & (S_IROTH | S_IWOTH)) == 0 ? 0 : ENOTSUP;
}

bool keys_file_protect(const struct henge_config *config, const struct henge_log *log,
                       char *reason_out, size_t reason_bytes) {
    static const char *const suffixes[] = {"keys", "keys.new", "keys.unused"};
    for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++) {
        const struct data_file file = {
            .directory = config->data_dir, .name = config->name, .suffix = suffixes[i]};
        char path[DATA_PATH_BYTES];
        struct exposure exposure;
        const int fd =
            secret_file_open(data_file_path(&file, path), O_NONBLOCK | O_NOCTTY, &exposure);
        const int error = exposure.remedy != nullptr ? restrict_to_owner(fd) : 0;
        if (fd >= 0) {
            close(fd);
        }
        if (exposure.remedy == nullptr) {
            continue;
        }
        const struct exposure_cause cause = exposure_cause(exposure, "data_dir", path);
        if (error != 0) {
            snprintf(reason_out, reason_bytes, "%s, and its mode cannot be changed: %s; %s",
                     cause.text, strerror(error), exposure.remedy);
            return false;
        }
        log_write(log, HENGE_LOG_WARN,
                  "%s: %s; changed its mode to 600. Rotate the cluster key if another user may "
                  "have read it",
                  config->name, cause.text);
    }
    return true;
}
