/* core/api/node_check.c - see node_check.h. */
#include "core/api/node_check.h"
#include "base/address.h"
#include "base/log.h"
#include "core/api/replication_check.h"
#include "core/config/config.h"
#include "core/config/host_port.h"
#include "core/node/node_halves.h"
#include "core/node/own_record.h"
#include "core/runtime/registry.h"
#include "core/discovery/seed_source.h"
#include "henge/node.h"
#include "membership/rules/limits.h"
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* Other problems, such as a read-only disk, do not prevent a start: see node_files.h. */
static bool check_directory(const char *setting, const char *directory, char *reason,
                            size_t reason_bytes) {
    struct stat info;
    const int error = stat(directory, &info) == 0 ? 0 : errno;
    if (error == ENOENT) {
        snprintf(reason, reason_bytes, "%s: '%s' does not exist: create it", setting, directory);
        return false;
    }
    if (error == ENOTDIR || (error == 0 && !S_ISDIR(info.st_mode))) {
        snprintf(reason, reason_bytes, "%s: '%s' is not a directory", setting, directory);
        return false;
    }
    return true;
}

static bool check_paths(const struct henge_config *config, char *reason, size_t reason_bytes) {
    char view_file[HENGE_PATH_BYTES];
    memcpy(view_file, config->view_file, sizeof(view_file));
    return (config->data_dir[0] == '\0' ||
            check_directory("data_dir", config->data_dir, reason, reason_bytes)) &&
           (view_file[0] == '\0' ||
            check_directory("view_file", dirname(view_file), reason, reason_bytes));
}

/* A member's record is gossiped in a single datagram. */
static bool check_record(const struct henge_config *config, const struct henge_address *address,
                         char *reason, size_t reason_bytes) {
    struct record_fields fields;
    struct gossip_node_settings settings;
    if (own_record_fields(config, &fields) != HENGE_OK) {
        snprintf(reason, reason_bytes, "meta: expected key=value lines within the size limits");
        return false;
    }
    fields.address = *address;
    node_settings_gossip(config, SEAL_OVERHEAD_BYTES, &settings);
    const size_t needed = record_encoding_bytes(&fields) + RECORD_MESSAGE_BYTES;
    const size_t available = settings.membership.payload_bytes_max;
    if (needed > available) {
        snprintf(reason, reason_bytes,
                 "meta: this node's name, labels and metadata exceed one datagram by %zu bytes; "
                 "shorten them or raise datagram_bytes",
                 needed - available);
    }
    return needed <= available;
}

/* These are warnings because a translating network can make such a configuration work. */
static void warn_of_families(const struct henge_runtime *runtime, const struct henge_config *config,
                             const struct own_addresses *own) {
    if (own->advertised.family != own->bind.family) {
        log_write(&runtime->log, HENGE_LOG_WARN,
                  "%s: bind is an IPv%u address but advertise is IPv%u, so other members cannot "
                  "reach this node; use the same address family for both",
                  config->name, own->bind.family, own->advertised.family);
    }
    for (size_t i = 0; i < config->seeds_count; i++) {
        struct host_port seed;
        if (host_port_parse(config->seeds[i], &seed) == NULL && seed.is_numeric &&
            seed.address.family != own->bind.family) {
            log_write(&runtime->log, HENGE_LOG_WARN,
                      "%s: seed %s is an IPv%u address but this node uses IPv%u; all members must "
                      "use the same address family",
                      config->name, config->seeds[i], seed.address.family, own->bind.family);
        }
    }
}

enum henge_status node_check(const struct henge_runtime *runtime, const struct henge_config *config,
                             struct own_addresses *addresses_out, char *reason,
                             size_t reason_bytes) {
    if (!replication_check(&runtime->log, config, reason, reason_bytes) ||
        !own_addresses_resolve(config, addresses_out, reason, reason_bytes) ||
        !check_record(config, &addresses_out->advertised, reason, reason_bytes) ||
        !check_paths(config, reason, reason_bytes)) {
        return HENGE_INVALID;
    }
    if (!transport_has_sockets(runtime->transport)) {
        return HENGE_OK;
    }
    if (address_is_link_local(&addresses_out->bind) && addresses_out->link == 0) {
        snprintf(reason, reason_bytes,
                 "bind: a link-local address needs its interface, as in [fe80::1%%eth0]:7946");
        return HENGE_SYSTEM; /* the status of the bind(2) that would fail */
    }
    warn_of_families(runtime, config, addresses_out);
    return HENGE_OK;
}

/* Reports what a real start would only discover when it binds or joins. */
static void warn_of_later_failures(const struct henge_runtime *runtime,
                                   const struct henge_config *config,
                                   const struct own_addresses *own) {
    if (transport_has_sockets(runtime->transport) && !own_address_is_assigned(&own->bind)) {
        log_write(&runtime->log, HENGE_LOG_WARN,
                  "%s: bind: no interface of this host has the address %s; the node will not "
                  "start until one does",
                  config->name, config->bind);
    }
    for (size_t i = 0; i < config->seeds_count; i++) {
        struct seed_query query = {.attempt = 0};
        seed_source_check(config->seeds[i], &query);
        if (query.problem[0] != '\0') {
            log_write(&runtime->log, HENGE_LOG_WARN, "%s: seed '%s': %s", config->name,
                      config->seeds[i], query.problem);
        }
    }
}

enum henge_status henge_node_check(struct henge_runtime *runtime, const struct henge_config *config,
                                   char *reason_out, size_t reason_bytes) {
    struct henge_config own;
    struct own_addresses addresses;
    reason_bytes = reason_out != NULL ? reason_bytes : 0;
    enum henge_status status = henge_config_validate(config, reason_out, reason_bytes);
    if (status != HENGE_OK) {
        return status;
    }
    if (!runtime_enter(runtime)) {
        return HENGE_STOPPED;
    }
    config_copy(&own, config);
    explicit_bzero(own.key, sizeof(own.key));
    status = node_check(runtime, &own, &addresses, reason_out, reason_bytes);
    if (status == HENGE_OK) {
        warn_of_later_failures(runtime, &own, &addresses);
    }
    runtime_exit(runtime);
    return status;
}
