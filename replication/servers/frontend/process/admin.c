/* admin.c - see admin.h. `henge leave` stops like SIGINT, but always leaves the cluster. `henge
 * drain` hands off the keys. */
#include "replication/servers/frontend/process/admin.h"

#include "replication/admin/replica_server/ring_state.h"
#include "replication/servers/frontend/access/credentials.h"
#include "replication/servers/frontend/process/dismissal.h"
#include "replication/servers/frontend/process/health.h"
#include "replication/servers/frontend/support/log.h"

#include <henge/henge.h>
#include <stdio.h>

static enum henge_status refuse(const char *why, char *reason_out, size_t reason_bytes) {
    snprintf(reason_out, reason_bytes, "%s", why);
    return HENGE_REFUSED;
}

static enum henge_status check_serving(void *context, char *reason_out, size_t reason_bytes) {
    const struct server_admin *admin = context;
    const char *why =
        admin->replica != NULL
            ? "it does not accept clients until the cluster has formed; without data, it also waits for a topology"
            : "it does not accept clients until the cluster has formed";
    return admin->is_serving ? HENGE_OK : refuse(why, reason_out, reason_bytes);
}

static void add_credential_metrics(struct henge_admin_metrics *out) {
    const struct credentials_status status = credentials_status();
    henge_admin_gauge(out, "kv_credentials_reload_failed",
                      "1 if the password file or the TLS files have changed, but cannot be used.",
                      NULL, status.has_reload_failed);
    henge_admin_counter(out, "kv_auth_failures_total", "Wrong passwords from clients.", NULL,
                        (double)status.failed_logins);
    if (credentials_require_tls()) {
        henge_admin_counter(out, "kv_tls_handshake_failures_total",
                            "Failed TLS handshakes with clients.", NULL,
                            (double)status.failed_handshakes);
        henge_admin_gauge(out, "kv_tls_certificate_expiry_timestamp_seconds",
                          "The earliest expiry in the certificate chain of the client ports.", NULL,
                          (double)tls_files_expiry_s(status.validity));
    }
}

static void add_replica_metrics(const struct henge_replica *replica,
                                struct henge_admin_metrics *out) {
    struct henge_replica_stats stats = {.size_bytes = sizeof(stats)};
    henge_replica_stats(replica, &stats);
    const struct {
        const char *name;
        uint64_t count;
    } outcomes[] = {{"done", stats.operations_done},
                    {"not_executed", stats.operations_not_executed},
                    {"in_doubt", stats.operations_in_doubt}};
    for (size_t i = 0; i < sizeof(outcomes) / sizeof(outcomes[0]); i++) {
        const char *const labels[] = {"outcome", outcomes[i].name, NULL};
        henge_admin_counter(out, "kv_operations_total", "Operations of this member's clients.",
                            labels, (double)outcomes[i].count);
    }
    henge_admin_counter(out, "kv_syncs_total", "Syncs of the storage engine.", NULL,
                        (double)stats.syncs);
    henge_admin_counter(out, "kv_sync_seconds_total", "Time taken by those syncs.", NULL,
                        (double)stats.sync_ns / 1e9);
    henge_admin_counter(out, "kv_storage_errors_total", "Failed calls of the storage engine.", NULL,
                        (double)stats.storage_errors);
    henge_admin_counter(out, "kv_stream_received_bytes_total",
                        "Data received for moving ranges, catching up and repair.", NULL,
                        (double)stats.stream_bytes_received);
    henge_admin_gauge(out, "kv_replica_memory_bytes", "Memory held by operations in flight.", NULL,
                      (double)stats.memory_bytes);
}

static enum henge_status add_metrics(void *context, struct henge_admin_metrics *out,
                                     /* NOLINTNEXTLINE(readability-non-const-parameter) */
                                     char *reason_out, size_t reason_bytes) {
    const struct server_admin *admin = context;
    (void)reason_out;
    (void)reason_bytes;
    if (admin->replica != NULL) {
        add_replica_metrics(admin->replica, out);
    }
    if (credentials_require_password() || credentials_require_tls()) {
        add_credential_metrics(out);
    }
    return HENGE_OK;
}

static enum henge_status leave(void *context, char *reason_out, size_t reason_bytes) {
    struct server_admin *admin = context;
    if (atomic_exchange(&admin->is_leaving, true)) {
        return refuse("this member is already stopping", reason_out, reason_bytes);
    }
    dismissal_wake_workers();
    return HENGE_OK;
}

/* In gossip mode, the operator interface has checked the number of owners. */
static enum henge_status change_state(const struct server_admin *admin, enum henge_ring_state state,
                                      char *reason_out, size_t reason_bytes) {
    const uint32_t replicas = admin->replicas;
    return ring_state_change(admin->node, state, replicas != 0 ? replicas : 1, reason_out,
                             reason_bytes);
}

/* The process exits once the drain is complete. */
static enum henge_status drain(void *context, char *reason_out, size_t reason_bytes) {
    const enum henge_status status = check_serving(context, reason_out, reason_bytes);
    return status != HENGE_OK
               ? status
               : change_state(context, HENGE_RING_DRAINING, reason_out, reason_bytes);
}

static enum henge_status activate(void *context, char *reason_out, size_t reason_bytes) {
    return change_state(context, HENGE_RING_ACTIVE, reason_out, reason_bytes);
}

void admin_open(struct server_admin *admin, struct henge_node *node,
                const struct server_settings *settings, struct henge_replica *replica) {
    const struct henge_admin_options options = {
        .size_bytes = sizeof(options),
        .control = settings->control,
        .http = settings->http,
        .remote = settings->remote,
        .topology = replica != NULL ? henge_replica_topology(replica) : NULL,
        .log = server_log_for_henge(),
        .context = admin,
        .metrics = add_metrics,
        .ready = check_serving,
        .leave = leave,
        .drain = drain,
        .activate = activate};
    char reason[HENGE_REASON_BYTES];
    admin->node = node;
    admin->replica = replica;
    health_open(node, settings);
    if (henge_admin_open(node, &settings->config, &options, &admin->handle, reason,
                         sizeof(reason)) != HENGE_OK) {
        server_log(HENGE_LOG_WARN, "running without a control socket and a status page: %s",
                   reason);
    }
}

void admin_note_serving(struct server_admin *admin) {
    admin->is_serving = true;
    if (henge_admin_url(admin->handle)[0] != '\0') {
        printf("page %s\n", henge_admin_url(admin->handle));
        fflush(stdout);
    }
}

void admin_note_topology(struct server_admin *admin) {
    if (atomic_load_explicit(&admin->replicas, memory_order_relaxed) == 0) {
        struct henge_topology_status status = {.size_bytes = sizeof(status)};
        henge_topology_status(henge_replica_topology(admin->replica), &status);
        admin->replicas = status.replicas;
    }
}
