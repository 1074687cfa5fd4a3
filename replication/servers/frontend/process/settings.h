/* settings.h - the settings of kv and rocks, which henged's loader reads from a config file, the
 * environment and flags. They are loaded once, before any thread starts, and never change. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_SETTINGS_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_SETTINGS_H

#include <henge/config.h>

#define SETTING_UNSET UINT64_MAX

enum server_kind { SERVER_KV = 1, SERVER_ROCKS = 2 };
enum { MODE_AUTO, MODE_MANAGED };
enum { SIGTERM_DRAINS, SIGTERM_STOPS };
enum { CLIENTS_NEED_CREDENTIALS, CLIENTS_ARE_TRUSTED };
enum { SCRIPTS_ON, SCRIPTS_OFF };
enum { MULTI_REFUSES, MULTI_PIPELINES };

/* The table in settings_table.c describes the fields. A number that has neither a value nor a
 * default is SETTING_UNSET, and such a text is "". A choice is the index of its word. */
struct server_settings {
    uint64_t port, cluster_port;
    const char *client_bind, *announce_host;
    uint64_t announce_port, announce_cluster_port;
    const char *password_file, *tls_cert_file, *tls_key_file, *tls_client_ca_file;
    uint64_t insecure_clients;
    uint64_t mode, sigterm, exit_code_on_conflict;
    uint64_t scripts, multi_across_keys;
    uint64_t timeout_ms, delay_ms_max, stream_mb, sizes_mb;
    uint64_t tombstone_age_s;
    uint64_t map_mb;                /* kv */
    uint64_t cache_mb, memtable_mb; /* rocks */
    uint64_t shards;                /* 1 in kv */
    const char *pin;                /* "no" in kv */

    /* Not in the table: */
    struct henge_config config;
    const char *config_file;             /* or nullptr */
    const char *control, *http, *remote; /* for struct henge_admin_options */
    size_t members;                      /* the second argument, for kv's gossip mode; or 0 */
    int ready_fd;                        /* -1: none */
    bool is_standalone;                  /* see standalone.h */
    bool validates;                      /* check the settings, and call settings_validate */
};

static inline bool settings_use_slots(const struct server_settings *settings) {
    return settings->cluster_port != SETTING_UNSET;
}

/* As in struct henge_replica_options. */
static inline uint32_t settings_tombstone_age_s(const struct server_settings *settings) {
    return settings->tombstone_age_s != SETTING_UNSET ? (uint32_t)settings->tombstone_age_s : 0;
}

#endif
