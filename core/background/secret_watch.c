/* core/background/secret_watch.c - see secret_watch.h. */
#include "core/background/secret_watch.h"
#include "base/pem.h"
#include "core/config/config.h"
#include "core/config/secret_file.h"
#include "core/diagnostics/condition_text.h"
#include "core/diagnostics/conditions_call.h"
#include "core/runtime/registry.h"
#include <fcntl.h>
#include <fnmatch.h>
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
        /* Release: pairs with the acquire in watched_at. */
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

/* A file of certificates is a secret only while it also has a private key. */
static bool holds_secret(const char *setting, const char *path) {
    return (fnmatch("*cert_file", setting, 0) != 0 && fnmatch("*[._]ca_file", setting, 0) != 0) ||
           pem_file_has_private_key(path);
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
    if (exposure.remedy == nullptr || !holds_secret(setting, path)) {
        return false;
    }
    CONDITION_CAUSE(out, "this node could not restart: %.350s",
                    exposure_cause(exposure, setting, path).text);
    out->remedy = exposure.remedy;
    return true;
}

/* The files that the library's settings name. Only a network store reads those of the topology. */
static const struct {
    const char *setting;
    size_t offset;
    bool is_of_store;
} own_files[] = {
    {"key_file", offsetof(struct henge_config, key_file), false},
    {"topology.password_file", offsetof(struct henge_config, topology_password_file), true},
    {"topology.key_file", offsetof(struct henge_config, topology_key_file), true},
    {"topology.cert_file", offsetof(struct henge_config, topology_cert_file), true},
    {"topology.ca_file", offsetof(struct henge_config, topology_ca_file), true},
};
constexpr size_t OWN_FILES = sizeof(own_files) / sizeof(own_files[0]);

static bool is_read_with(size_t index, const char *store_url) {
    return !own_files[index].is_of_store ||
           (strstr(store_url, "://") != nullptr && !starts_with(store_url, "file://"));
}

static bool find_in_own(const struct henge_config *config, struct exposed_secret *out) {
    for (size_t i = 0; i < OWN_FILES; i++) {
        if (is_read_with(i, config->topology_store) &&
            find(own_files[i].setting, (const char *)config + own_files[i].offset, out)) {
            return true;
        }
    }
    return false;
}

static const struct watched_file *watched_at(struct henge_node *node, size_t index) {
    /* Acquire: pairs with the release in add. */
    return atomic_load_explicit(&node->secrets.files[index], memory_order_acquire);
}

/* Any watched setting may name another file by now, as key_file does after a key rotation. */
static bool find_in_config(struct henge_node *node, const struct watched_file *file,
                           struct exposed_secret *out) {
    struct stat status;
    if (names_descriptor(file->path) || stat(file->path, &status) != 0 ||
        !S_ISREG(status.st_mode)) {
        return false; /* reading a pipe would block */
    }
    struct config_value values[OWN_FILES + HENGE_WATCHED_SECRETS_MAX + 1] = {};
    size_t count = 0;
    for (; count < OWN_FILES; count++) {
        values[count].setting = own_files[count].setting;
    }
    for (size_t i = 0; i < HENGE_WATCHED_SECRETS_MAX; i++) {
        const struct watched_file *watched = watched_at(node, i);
        if (watched != nullptr && !watched->is_config) {
            values[count++].setting = watched->setting;
        }
    }
    struct config_value *store = &values[count];
    store->setting = "topology.store";
    bool is_found =
        config_file_secrets(file->path, values, count + 1) && find(file->setting, file->path, out);
    const char *url = store->text[0] != '\0' ? store->text : node->config.topology_store;
    for (size_t i = 0; i < count && !is_found; i++) {
        is_found = (i >= OWN_FILES || is_read_with(i, url)) &&
                   find(values[i].setting, values[i].text, out);
    }
    return is_found;
}

static bool find_in_watched(struct henge_node *node, struct exposed_secret *out) {
    for (size_t i = 0; i < HENGE_WATCHED_SECRETS_MAX; i++) {
        const struct watched_file *file = watched_at(node, i);
        if (file != nullptr && (file->is_config ? find_in_config(node, file, out)
                                                : find(file->setting, file->path, out))) {
            return true;
        }
    }
    return false;
}

void secret_watch_run(struct henge_node *node) {
    struct exposed_secret found = {};
    const bool is_found = find_in_own(&node->config, &found) || find_in_watched(node, &found);
    if (!is_found && !node->secrets.has_reported) {
        return; /* a healthy idle node is not woken */
    }
    const struct conditions_call call = {.exposed_secret = &found};
    struct control control = {.kind = CONTROL_CONDITIONS, .conditions = &call};
    if (node_control(node, &control) == HENGE_OK) {
        node->secrets.has_reported = is_found;
    }
}
