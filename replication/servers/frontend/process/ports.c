/* ports.c - see ports.h. */
#include "replication/servers/frontend/process/ports.h"

#include "replication/servers/frontend/access/credentials.h"
#include "replication/servers/frontend/routing/endpoints.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static struct credential_files credential_files_of(const struct server_settings *settings) {
    return (struct credential_files){
        settings->password_file,
        {settings->tls_cert_file, settings->tls_key_file, settings->tls_client_ca_file}};
}

static uint16_t port_or_zero(uint64_t setting) {
    return setting != SETTING_UNSET ? (uint16_t)setting : 0;
}

static struct endpoint_options endpoint_options_of(const struct server_settings *settings) {
    return (struct endpoint_options){settings->client_bind, settings->announce_host,
                                     port_or_zero(settings->announce_port),
                                     port_or_zero(settings->announce_cluster_port)};
}

static bool is_loopback(const struct henge_address *address) {
    return address->family == 6
               ? memcmp(address->bytes, &in6addr_loopback, sizeof(in6addr_loopback)) == 0
               : address->bytes[0] == IN_LOOPBACKNET;
}

/* Other machines must authenticate, unless the operator has opted out. */
static bool check_exposure(const struct server_settings *settings, char *reason) {
    const struct endpoint_options options = endpoint_options_of(settings);
    struct henge_address address;
    if (settings->password_file[0] != '\0' || settings->tls_client_ca_file[0] != '\0' ||
        settings->insecure_clients == CLIENTS_ARE_TRUSTED || settings->config.insecure != 0) {
        return true;
    }
    if (!endpoint_resolve(&options, &settings->config, &address, reason)) {
        return false;
    }
    if (!is_loopback(&address)) {
        snprintf(
            reason, HENGE_REASON_BYTES,
            "other machines could read and delete all data through the client port, because "
            "it is not on loopback and requires no credentials. Set password_file "
            "(KV_PASSWORD_FILE) or tls_client_ca_file, or client_bind = 127.0.0.1. On a "
            "trusted network, you can set insecure_clients = yes (KV_INSECURE_CLIENTS) instead");
        return false;
    }
    return true;
}

bool ports_check(const struct server_settings *settings, char *reason) {
    const struct henge_config *config = &settings->config;
    if (settings_use_slots(settings) && config->topology_store[0] == '\0') {
        snprintf(
            reason, HENGE_REASON_BYTES,
            "cluster_port (KV_CLUSTER_PORT) needs a managed topology; set topology.store (HENGE_TOPOLOGY_STORE)");
        return false;
    }
    const struct credential_files files = credential_files_of(settings);
    const struct endpoint_options options = endpoint_options_of(settings);
    return endpoint_check(&options, reason) && credentials_check(&files, reason) &&
           check_exposure(settings, reason);
}

struct ports ports_of(const struct server_settings *settings) {
    const bool has_cluster = settings_use_slots(settings);
    return (struct ports){.plain = (uint16_t)settings->port,
                          .cluster = has_cluster ? (uint16_t)settings->cluster_port : 0,
                          .has_cluster = has_cluster};
}

bool ports_listen(struct server_settings *settings, struct ports *ports, enum listener_kind kind,
                  struct listeners *listeners_out, char *reason) {
    const struct credential_files files = credential_files_of(settings);
    const struct endpoint_options options = endpoint_options_of(settings);
    const bool is_first = kind != FURTHER_LISTENER;
    if (is_first && (!credentials_open(&files, reason) ||
                     !endpoint_resolve(&options, &settings->config, &ports->address, reason))) {
        return false;
    }
    *listeners_out = (struct listeners){.plain = listener_open(ports->address, &ports->plain, kind),
                                        .cluster = -1};
    if (listeners_out->plain < 0 ||
        (ports->has_cluster &&
         (listeners_out->cluster = listener_open(ports->address, &ports->cluster, kind)) < 0)) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot listen on %.100s, port %d: %s",
                 options.bind[0] != '\0' ? options.bind : settings->config.bind,
                 listeners_out->plain < 0 ? ports->plain : ports->cluster, strerror(errno));
        return false;
    }
    return !is_first || !ports->has_cluster ||
           endpoint_publish(&options, ports->address, ports->plain, ports->cluster,
                            &settings->config, reason);
}

void ports_announce(const struct ports *ports) {
    printf("pid %d port %u", (int)getpid(), ports->plain);
    if (ports->has_cluster) {
        printf(" cluster-port %u", ports->cluster);
    }
    putchar('\n');
    fflush(stdout);
}
