/* standalone.c - see standalone.h. The topology is kept in the subdirectory `standalone-kv` or
 * `standalone-rocks`, which also marks the data directory as that of such a server. */
#include "replication/servers/frontend/process/standalone.h"

#include "replication/admin/replica_server/directory.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

static const char markers[][sizeof("standalone-rocks")] = {
    [SERVER_KV] = "standalone-kv", [SERVER_ROCKS] = "standalone-rocks"};

/* --- Whether it applies --- */
static bool is_harmless(const char *key, size_t size) {
    static const char *const keys[] = {"port",
                                       "scripts",
                                       "multi_across_keys",
                                       "password_file",
                                       "tls_cert_file",
                                       "tls_key_file",
                                       "tls_client_ca_file",
                                       "timeout_ms",
                                       "delay_ms_max",
                                       "sizes_mb",
                                       "tombstone_age_s",
                                       "map_mb",
                                       "cache_mb",
                                       "memtable_mb",
                                       "shards",
                                       "pin",
                                       "log_level",
                                       "log_format",
                                       "control",
                                       "http",
                                       "transport"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (strlen(keys[i]) == size && strncasecmp(key, keys[i], size) == 0) {
            return true;
        }
    }
    return false;
}

/* These two are not allowed as variables, because a service's unit often has them, and the
 * cluster's settings in a separate file. */
bool standalone_allows_flag(const char *key) {
    return is_harmless(key, strlen(key)) || strcmp(key, "data_dir") == 0 ||
           strcmp(key, "client_bind") == 0;
}

bool standalone_allows_environment(void) {
    for (char **entry = environ; *entry != NULL; entry++) {
        if (strncmp(*entry, "HENGE_", strlen("HENGE_")) == 0 ||
            strncmp(*entry, "KV_", strlen("KV_")) == 0) {
            const char *key = strchr(*entry, '_') + 1;
            if (!is_harmless(key, strcspn(key, "="))) {
                return false;
            }
        }
    }
    return true;
}

/* --- Starting --- */
/* A cluster member that has lost its other settings must not serve its clients from a new default
 * directory. If the command line names the directory, holds_other_data recognizes the member. */
static bool check_client_bind(const struct server_settings *settings, char *reason) {
    if (settings->client_bind[0] != '\0' &&
        (settings->password_file[0] == '\0' || settings->config.data_dir[0] == '\0')) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "with --client-bind, a single member needs both --password-file and --data-dir. "
                 "If this is a member of a cluster, give its settings with --config FILE");
        return false;
    }
    return true;
}

static bool holds_other_data(const char *path, enum server_kind kind) {
    DIR *directory = opendir(path);
    bool has_files = false, has_marker = false;
    for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
        has_files |= entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0;
        has_marker |= strcmp(entry->d_name, markers[kind]) == 0;
    }
    if (directory != NULL) {
        closedir(directory);
    }
    return has_files && !has_marker;
}

static bool create_directory(const char *path, char *reason) {
    const int fd = directory_open(path);
    if (fd < 0) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "cannot create or open %.800s: %s; choose another place with --data-dir", path,
                 strerror(errno));
        return false;
    }
    close(fd);
    return true;
}

static bool set(struct henge_config *config, const char *key, const char *value, char *reason) {
    return henge_config_set(config, key, value, reason, HENGE_REASON_BYTES) == HENGE_OK;
}

/* Sets data_dir to its absolute path. */
static bool prepare_directory(struct henge_config *config, enum server_kind kind, char *reason) {
    char path[PATH_MAX], marker[PATH_MAX + sizeof(markers[0]) + 1], store[sizeof(marker) + 32];
    if (holds_other_data(config->data_dir, kind)) {
        snprintf(
            reason, HENGE_REASON_BYTES,
            "%.700s has files that this program did not create as a standalone server. If they belong to a member of a "
            "cluster, give its settings with --config FILE; otherwise choose an empty --data-dir",
            config->data_dir);
        return false;
    }
    if (!create_directory(config->data_dir, reason)) {
        return false;
    }
    if (realpath(config->data_dir, path) == NULL) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot resolve %.800s: %s", config->data_dir,
                 strerror(errno));
        return false;
    }
    snprintf(marker, sizeof(marker), "%s/%s", path, markers[kind]);
    snprintf(store, sizeof(store), "file://%s/topology", marker);
    return create_directory(marker, reason) && set(config, "data_dir", path, reason) &&
           set(config, "topology.store", store, reason);
}

bool standalone_prepare(struct server_settings *settings, enum server_kind kind, char *reason) {
    struct henge_config *config = &settings->config;
    if (!check_client_bind(settings, reason)) {
        return false;
    }
    /* Nobody else gets the cluster key, so no other process can join. */
    if (getrandom(config->key, sizeof(config->key), 0) != (ssize_t)sizeof(config->key)) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot generate a cluster key: %s", strerror(errno));
        return false;
    }
    config->has_key = true;
    settings->mode = MODE_MANAGED;
    return prepare_directory(config, kind, reason) && set(config, "name", "standalone", reason) &&
           set(config, "topology.replicas", "1", reason) &&
           set(config, "topology.init_members", "1", reason);
}

void standalone_announce(const struct server_settings *settings, uint16_t port) {
    const char *host = settings->client_bind[0] != '\0' ? settings->client_bind : "127.0.0.1";
    const bool needs_brackets = strchr(host, ':') != NULL && host[0] != '[';
    printf(
        "Serving on %s%s%s:%u as a single member, without replicas. The data is in %s.\n"
        "To try a cluster, run henge-kv-run --managed. To deploy one, see man henge-kv, and start each member with --config FILE.\n",
        needs_brackets ? "[" : "", host, needs_brackets ? "]" : "", port,
        settings->config.data_dir);
    fflush(stdout);
}
