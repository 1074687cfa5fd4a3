/* core/background/secret_watch.c - see secret_watch.h. */
#include "core/background/secret_watch.h"
#include "core/config/config.h"
#include "core/config/secret_file.h"
#include "core/diagnostics/condition_text.h"
#include "core/health/conditions.h"
#include "core/runtime/registry.h"
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

struct watched_file {
    bool is_config;
    char setting[64];
    char path[PATH_MAX];
};

/* ---- the application's files ---- */

static enum henge_status add(struct henge_node *node, struct watched_file *file) {
    for (size_t i = 0; i < HENGE_WATCHED_SECRETS_MAX; i++) {
        struct watched_file *none = nullptr;
        /* Release: pairs with the acquire in find_in_watched. */
        if (atomic_compare_exchange_strong_explicit(&node->secrets.files[i], &none, file,
                                                    memory_order_release, memory_order_relaxed)) {
            return HENGE_OK;
        }
    }
    memory_release(&node->runtime->maintainer.memory, file, sizeof(*file), HENGE_MEMORY_CORE);
    return HENGE_FULL;
}

static enum henge_status watch(struct henge_node *node, const char *setting, const char *path,
                               bool is_config) {
    struct watched_file *file;
    if (setting == nullptr || path == nullptr || strlen(setting) >= sizeof(file->setting) ||
        strlen(path) >= sizeof(file->path)) {
        return HENGE_INVALID;
    }
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    enum henge_status status = HENGE_NO_MEMORY;
    file = memory_alloc(&node->runtime->maintainer.memory, sizeof(*file), HENGE_MEMORY_CORE);
    if (file != nullptr) {
        file->is_config = is_config;
        snprintf(file->setting, sizeof(file->setting), "%s", setting);
        snprintf(file->path, sizeof(file->path), "%s", path);
        status = add(node, file);
    }
    node_exit(node);
    return status;
}

enum henge_status henge_secret_watch(struct henge_node *node, const char *setting,
                                     const char *path) {
    return watch(node, setting, path, false);
}

enum henge_status henge_secret_watch_config(struct henge_node *node, const char *path) {
    return watch(node, "config file", path, true);
}

void secret_watch_free(struct henge_node *node) {
    for (size_t i = 0; i < HENGE_WATCHED_SECRETS_MAX; i++) {
        struct watched_file *file =
            atomic_load_explicit(&node->secrets.files[i], memory_order_relaxed);
        if (file != nullptr) {
            memory_release(&node->runtime->maintainer.memory, file, sizeof(*file),
                           HENGE_MEMORY_CORE);
        }
    }
}

/* ---- checking ---- */

static bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Such a descriptor may have been closed and reused, and the next start gets another anyway. */
static bool names_descriptor(const char *path) {
    return starts_with(path, "/proc/") || starts_with(path, "/dev/fd/") ||
           strcmp(path, "/dev/stdin") == 0;
}

/* Returns whether the file is exposed, and then describes it in *out. */
static bool find(const char *setting, const char *path, struct exposed_secret *out) {
    struct exposure exposure;
    if (path[0] == '\0' || names_descriptor(path)) {
        return false;
    }
    /* O_PATH does not release a process that waits to write to a named pipe. */
    const int fd = secret_file_open(path, O_PATH, &exposure);
    if (fd >= 0) {
        close(fd);
    }
    if (exposure.remedy != nullptr) {
        CONDITION_CAUSE(out, "this node could not restart: %.350s",
                        exposure_cause(exposure, setting, path).text);
        out->remedy = exposure.remedy;
    }
    return exposure.remedy != nullptr;
}

/* Only a network store reads these files. Without a key file, the key is in the certificate's. */
static bool find_in_store(const struct henge_config *config, struct exposed_secret *out) {
    const char *url = config->topology_store;
    if (strstr(url, "://") == nullptr || starts_with(url, "file://")) {
        return false;
    }
    return find("topology.password_file", config->topology_password_file, out) ||
           (config->topology_key_file[0] != '\0'
                ? find("topology.key_file", config->topology_key_file, out)
                : find("topology.cert_file", config->topology_cert_file, out));
}

/* The file may name another key_file by now, as it does after a key rotation. */
static bool find_in_config(const struct watched_file *file, struct exposed_secret *out) {
    struct stat status;
    if (names_descriptor(file->path) || stat(file->path, &status) != 0 ||
        !S_ISREG(status.st_mode)) {
        return false; /* reading a pipe would block */
    }
    const struct config_secrets secrets = config_file_secrets(file->path);
    return (secrets.has_inline && find(file->setting, file->path, out)) ||
           find("key_file", secrets.key_file, out);
}

static bool find_in_watched(struct secret_watch *secrets, struct exposed_secret *out) {
    for (size_t i = 0; i < HENGE_WATCHED_SECRETS_MAX; i++) {
        /* Acquire: pairs with the release in add. */
        const struct watched_file *file =
            atomic_load_explicit(&secrets->files[i], memory_order_acquire);
        if (file != nullptr &&
            (file->is_config ? find_in_config(file, out) : find(file->setting, file->path, out))) {
            return true;
        }
    }
    return false;
}

void secret_watch_run(struct henge_node *node) {
    struct exposed_secret found = {};
    const bool is_found = find("key_file", node->config.key_file, &found) ||
                          find_in_store(&node->config, &found) ||
                          find_in_watched(&node->secrets, &found);
    if (!is_found && !node->secrets.has_reported) {
        return; /* a healthy idle node is not woken */
    }
    const struct conditions_call call = {.exposed_secret = &found};
    struct control control = {.kind = CONTROL_CONDITIONS, .conditions = &call};
    if (node_control(node, &control) == HENGE_OK) {
        node->secrets.has_reported = is_found;
    }
}
