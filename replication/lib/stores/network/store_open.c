/* henge_store_open: chooses a backend by the URL's scheme. A build that does not define
 * HENGE_NETWORK_STORES needs only this file. Reasons never quote a URL that has not been validated,
 * because it may contain a password. */
#include "base/caller_struct.h"
#include "replication/lib/stores/network/network_store.h"

#include <henge/topology.h>
#include <string.h>

#ifdef HENGE_NETWORK_STORES
#define PROTOCOL(name) (&name##_protocol)
#else
#define PROTOCOL(name) NULL
#endif

static const struct store_scheme schemes[] = {
    {"etcd://", ":2379", .protocol = PROTOCOL(etcd)},
    {"etcds://", ":2379", .uses_tls = true, .protocol = PROTOCOL(etcd)},
    {"http://", ":80", .names_plain_text = true, .protocol = PROTOCOL(etcd)},
    {"https://", ":443", .uses_tls = true, .protocol = PROTOCOL(etcd)},
    {"kubernetes://", ":443", .uses_tls = true, .protocol = PROTOCOL(kubernetes)}};

static bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static enum henge_status open_url(const char *url,
                                  const struct henge_store_credentials *credentials, bool is_strict,
                                  struct henge_topology_store *store_out, char *reason_out,
                                  size_t reason_bytes) {
    if (url == NULL || store_out == NULL) {
        return store_explain(HENGE_INVALID, reason_out, reason_bytes,
                             "the store URL and store_out must not be NULL");
    }
    if (starts_with(url, "file:///")) {
        return henge_file_store_open(url + strlen("file://"), store_out, reason_out, reason_bytes);
    }
    for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
        if (starts_with(url, schemes[i].prefix)) {
#ifdef HENGE_NETWORK_STORES
            if (!caller_struct_is_known(credentials, sizeof(*credentials))) {
                return store_explain(HENGE_INVALID, reason_out, reason_bytes,
                                     CALLER_STRUCT_UNKNOWN("henge_store_credentials"));
            }
            return network_store_open(&schemes[i], url, credentials, is_strict, store_out,
                                      reason_out, reason_bytes);
#else
            (void)credentials, (void)is_strict;
            return store_explain(HENGE_UNSUPPORTED, reason_out, reason_bytes,
                                 "this build supports only file:// stores; %s needs a dynamically "
                                 "linked build with libcurl and jansson",
                                 schemes[i].prefix);
#endif
        }
    }
    return store_explain(HENGE_INVALID, reason_out, reason_bytes,
                         "the store URL must be file:///ABSOLUTE/PATH, etcd://HOST:PORT, "
                         "etcds://HOST:PORT or kubernetes:///NAME");
}

enum henge_status henge_store_open(const char *url,
                                   const struct henge_store_credentials *credentials,
                                   struct henge_topology_store *store_out, char *reason_out,
                                   size_t reason_bytes) {
    return open_url(url, credentials, false, store_out, reason_out, reason_bytes);
}

/* If no store is configured, the functions in *store_out are NULL. */
static enum henge_status open_configured(const struct henge_config *config, bool is_strict,
                                         struct henge_topology_store *store_out, char *reason_out,
                                         size_t reason_bytes) {
    if (!caller_struct_is_known(config, sizeof(*config))) {
        return store_explain(HENGE_INVALID, reason_out, reason_bytes,
                             CALLER_STRUCT_UNKNOWN("henge_config"));
    }
    const struct henge_store_credentials credentials = {.size_bytes = sizeof(credentials),
                                                        .ca_file = config->topology_ca_file,
                                                        .cert_file = config->topology_cert_file,
                                                        .key_file = config->topology_key_file,
                                                        .password_file =
                                                            config->topology_password_file};
    const char *url = config->topology_store;
    *store_out = (struct henge_topology_store){.size_bytes = sizeof(*store_out)};
    return url[0] == '\0' || strcmp(url, "none") == 0
               ? HENGE_OK
               : open_url(url, &credentials, is_strict, store_out, reason_out, reason_bytes);
}

enum henge_status henge_store_validate(const struct henge_config *config, char *reason_out,
                                       size_t reason_bytes) {
    if (config == NULL || config->size_bytes < offsetof(struct henge_config, topology_reserved)) {
        return store_explain(HENGE_INVALID, reason_out, reason_bytes,
                             "config must not be NULL, and size_bytes must be set");
    }
    struct henge_topology_store store = {};
    const enum henge_status status =
        open_configured(config, true, &store, reason_out, reason_bytes);
    if (status == HENGE_OK && store.close != NULL) {
        store.close(store.context);
    }
    return status;
}

void henge_store_expiry(const struct henge_config *config, uint64_t *cert_s_out,
                        uint64_t *ca_s_out) {
    *cert_s_out = *ca_s_out = 0;
    if (config->size_bytes < offsetof(struct henge_config, topology_reserved)) {
        return;
    }
#ifdef HENGE_NETWORK_STORES
    *cert_s_out = tls_file_expiry(TLS_CERT, config->topology_cert_file);
    *ca_s_out = tls_file_expiry(TLS_CA, config->topology_ca_file);
#endif
}

enum henge_status henge_topology_configure(const struct henge_config *config,
                                           struct henge_topology_options *options,
                                           struct henge_topology_store *store_out, char *reason_out,
                                           size_t reason_bytes) {
    if (config == NULL || options == NULL || store_out == NULL ||
        config->size_bytes <= offsetof(struct henge_config, topology_placement) ||
        options->size_bytes <= offsetof(struct henge_topology_options, placement)) {
        return store_explain(
            HENGE_INVALID, reason_out, reason_bytes,
            "config, options and store_out must not be NULL, and size_bytes must "
            "be set; recompile the application if its headers are older than 0.3.0");
    }
    const enum henge_status status =
        open_configured(config, false, store_out, reason_out, reason_bytes);
    if (status == HENGE_OK) {
        options->store = store_out->begin != NULL ? store_out : NULL;
        options->init_members = config->topology_init_members;
        options->replicas = config->topology_replicas;
        options->placement = config->topology_placement;
        /* "Never" is 0 in the setting, but 0 in the option selects the default. */
        options->out_after_ms =
            config->topology_out_after_s == 0 ? UINT32_MAX : config->topology_out_after_s * 1000;
    }
    return status;
}
