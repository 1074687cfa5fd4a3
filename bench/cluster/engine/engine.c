/* bench/cluster/engine/engine.c - see engine.h. */
#include "bench/cluster/engine/engine.h"
#include "admin/common/json_tools.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/engine/environment.h"
#include "bench/cluster/engine/keeper.h"
#include "bench/cluster/engine/servers.h"
#include "bench/cluster/engine/workspace.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char client_name[] = "client";

static struct {
    bool has_started;
    struct keeper keeper;
    int input; /* closing it tells the client that the scenario is over */
} client;

bool engine_open(void) {
    if (cluster.options.servers == 0) {
        return true;
    }
    phase_begin("servers");
    return workspace_open() && servers_open();
}

static struct environment client_environment(void) {
    char list[SERVERS_MAX * sizeof("255.255.255.255")] = "", ip[HENGE_ADDRESS_TEXT_BYTES];
    struct environment environment = environment_inherit();
    for (uint32_t host = own_nodes(); host < cluster.options.nodes; host++) {
        const size_t used = strlen(list);
        snprintf(list + used, sizeof(list) - used, "%s%s", used > 0 ? " " : "",
                 server_ip(host, ip));
    }
    environment_set(&environment, "BENCH_IPS", list);
    return environment;
}

/* Returns 0, or an errno. */
static int client_start(void) {
    char log[WORKSPACE_PATH_BYTES];
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return errno;
    }
    struct environment environment = client_environment();
    const struct keeper_command command = {.text = cluster.options.client,
                                           .environment = environment.entries,
                                           .input = ends[0],
                                           .log = workspace_path(client_name, ".log", log)};
    const int error = keeper_start(&client.keeper, &command);
    environment_free(&environment);
    close(ends[0]);
    client.input = ends[1];
    client.has_started = error == 0;
    return error;
}

void engine_start_client(void) {
    const int error = cluster.options.client != NULL ? client_start() : 0;
    if (error != 0) {
        fail("cannot start the client", strerror(error));
    }
}

void engine_check(void) {
    servers_check();
    if (keeper_has_ended(&client.keeper) && client.keeper.exit_code != 0) {
        workspace_fail(client_name, "failed with exit code %d", client.keeper.exit_code);
    }
}

/* Lets the client make its final checks, and returns its part of the report. */
static json_t *client_finish(void) {
    const double until_s = now_s() + cluster.options.limit_s;
    close(client.input);
    if (client.keeper.pid != 0 && !cluster.has_failed) {
        phase_begin(client_name);
    }
    while (client.keeper.pid != 0 && !cluster.has_failed) {
        if (now_s() > until_s) {
            workspace_fail(client_name,
                           "still running %u s (--limit) after the scenario; it must exit when "
                           "its standard input ends",
                           cluster.options.limit_s);
        }
        watch_rest();
        engine_check();
    }
    keeper_kill(&client.keeper);
    json_t *result = json_object(), *lines = workspace_log_tail(client_name);
    json_put_u64(result, "exit_code", (uint64_t)client.keeper.exit_code);
    json_put(result, "last_line", json_incref(json_array_get(lines, json_array_size(lines) - 1)));
    json_decref(lines);
    return result;
}

void engine_close(json_t *report) {
    if (cluster.options.servers == 0) {
        return;
    }
    json_t *client_result = client.has_started ? client_finish() : NULL;
    json_t *servers = servers_close();
    workspace_close();
    if (report != NULL) {
        json_put(report, "servers", json_incref(servers));
        json_put(report, "client", json_incref(client_result));
    }
    json_decref(servers);
    json_decref(client_result);
}
