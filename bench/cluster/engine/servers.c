/* bench/cluster/engine/servers.c - see servers.h. */
#include "bench/cluster/engine/servers.h"
#include "admin/common/json_tools.h"
#include "base/assert.h"
#include "base/clock.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/engine/environment.h"
#include "bench/cluster/engine/keeper.h"
#include "bench/cluster/engine/workspace.h"
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static struct server {
    char name[HENGE_NAME_BYTES];
    struct keeper keeper;
    bool is_paused;
    uint32_t starts, crashes, pauses, wipes;
} servers[SERVERS_MAX];

static struct server *server_of(uint32_t host) {
    return &servers[host - own_nodes()];
}

/* The pid selects a /24 from 127.128.0.0 on, so that concurrent runs can use the same ports. */
const char *server_ip(uint32_t host, char text[sizeof("255.255.255.255")]) {
    const unsigned subnet = (unsigned)getpid() % (127 * 256);
    snprintf(text, sizeof("255.255.255.255"), "127.%u.%u.%u", 128 + subnet / 256, subnet % 256,
             (uint8_t)(1 + host - own_nodes()));
    return text;
}

static struct environment environment_of(uint32_t host, int64_t through) {
    const struct server *self = server_of(host);
    char text[HENGE_ADDRESS_TEXT_BYTES], path[WORKSPACE_PATH_BYTES];
    struct henge_config own = cluster.options.config;
    struct environment environment = environment_inherit();
    cluster.options.configure(host, &own);
    environment_set_shared_settings(&environment);
    environment_set_setting(&environment, "name", self->name);
    environment_set_setting(&environment, "bind", node_bind(host, text));
    environment_set_setting(&environment, "data_dir", workspace_path(self->name, "", path));
    environment_set_setting(&environment, "control", workspace_path(self->name, ".sock", path));
    if (own.zone[0] != '\0') {
        environment_set_setting(&environment, "zone", own.zone);
    }
    if (through >= 0 && through != host) {
        environment_set_setting(&environment, "join",
                                henge_address_format(&cluster.nodes[through].address, text));
    }
    /* Only the first start may create a store. Later, wiped servers could begin a second one. */
    if (self->starts == 0) {
        snprintf(text, sizeof(text), "%u", cluster.options.servers);
        environment_set_setting(&environment, "topology.init_members", text);
    }
    environment_set(&environment, "BENCH_IP", server_ip(host, text));
    return environment;
}

bool server_is_running(uint32_t host) {
    return host >= own_nodes() && server_of(host)->keeper.pid != 0;
}

bool server_start(uint32_t host, int64_t through) {
    struct server *self = server_of(host);
    char log[WORKSPACE_PATH_BYTES];
    struct environment environment = environment_of(host, through);
    const struct keeper_command command = {.text = cluster.options.engine,
                                           .environment = environment.entries,
                                           .input = -1,
                                           .log = workspace_path(self->name, ".log", log)};
    cluster.nodes[host].server_started_ms = clock_wall_ms();
    const int error = keeper_start(&self->keeper, &command);
    environment_free(&environment);
    if (error != 0) {
        workspace_fail(self->name, "cannot start the server: %s", strerror(error));
        return false;
    }
    self->is_paused = false;
    self->starts++;
    cluster.up++;
    return true;
}

bool server_kill(uint32_t host) {
    servers_check(); /* the kill must not hide an earlier exit */
    if (!server_is_running(host)) {
        return false;
    }
    keeper_kill(&server_of(host)->keeper);
    cluster.nodes[host].server_started_ms = 0;
    server_of(host)->crashes++;
    cluster.up--;
    return true;
}

void server_wipe(uint32_t host) {
    if (!cluster.has_failed) { /* otherwise the data may be evidence */
        server_of(host)->wipes += workspace_make_empty(server_of(host)->name);
    }
}

void server_set_paused(uint32_t host, bool is_paused) {
    struct server *self = server_of(host);
    if (server_is_running(host) && self->is_paused != is_paused) {
        keeper_signal(&self->keeper, is_paused ? SIGSTOP : SIGCONT);
        self->is_paused = is_paused;
        self->pauses += is_paused;
    }
}

void servers_check(void) {
    for (struct server *self = servers; self < servers + cluster.options.servers; self++) {
        /* A mistake in the command ends all servers, and one message about it is enough. */
        if (!cluster.has_failed && keeper_has_ended(&self->keeper)) {
            cluster.up--;
            workspace_fail(self->name, "the server has exited by itself, with code %d",
                           self->keeper.exit_code);
        }
    }
}

static bool prepare(uint32_t host) {
    char ip[HENGE_ADDRESS_TEXT_BYTES];
    struct henge_address *address = &cluster.nodes[host].address;
    char text[2 * HENGE_ADDRESS_TEXT_BYTES];
    snprintf(text, sizeof(text), "%s:%u", server_ip(host, ip), cluster.options.port + host);
    const enum henge_status status = henge_address_parse(text, address);
    ASSERT(status == HENGE_OK);
    node_name(host, server_of(host)->name);
    return workspace_make_empty(server_of(host)->name);
}

bool servers_open(void) {
    const double until_s = now_s() + cluster.options.limit_s;
    for (uint32_t host = own_nodes(); host < cluster.options.nodes; host++) {
        if (!prepare(host) || !server_start(host, 0)) {
            return false;
        }
    }
    while (!cluster.has_failed && !nodes_agree(RINGS)) {
        if (now_s() > until_s) {
            agreement_fail("starting the servers");
            workspace_fail(servers[0].name, "check that --engine takes henge's settings from the "
                                            "environment, as henge_config_load_environment does");
        }
        watch_turn();
        servers_check();
    }
    return !cluster.has_failed;
}

json_t *servers_close(void) {
    json_t *list = json_array();
    servers_check();
    for (struct server *self = servers; self < servers + cluster.options.servers; self++) {
        json_t *entry = json_object();
        json_put_text(entry, "name", self->name);
        json_put_u64(entry, "starts", self->starts);
        json_put_u64(entry, "crashes", self->crashes);
        json_put_u64(entry, "pauses", self->pauses);
        json_put_u64(entry, "wipes", self->wipes);
        keeper_kill(&self->keeper);
        json_put(entry, "cpu_s", report_round(self->keeper.cpu_s, 4));
        json_array_append_new(list, entry);
    }
    return list;
}
