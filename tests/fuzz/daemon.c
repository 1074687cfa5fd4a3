/* tests/fuzz/daemon.c - see daemon.h. It stands in for admin/support/worker.c. */
#include "tests/fuzz/daemon.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/hosts.h"
#include "admin/common/json_tools.h"
#include "admin/support/log.h"
#include "tools/henged/options.h"

static struct admin_options options;
static struct henge_admin the_daemon;
static struct worker_context context;
static json_t *later_reply;
static uint64_t later_client;
static bool is_changed;

struct seed_query;

/* A request can name a file or a program as a seed. None is looked at. */
size_t __wrap_resolve_seed(const char *seed, struct henge_address *addresses, size_t room,
                           struct seed_query *query);
size_t __wrap_resolve_seed(const char *seed, struct henge_address *addresses, size_t room,
                           struct seed_query *query) {
    return room > 0 && henge_address_parse(seed, addresses) == HENGE_OK;
}

/* The handlers wait by this clock. */
uint64_t __wrap_clock_ms(void);
uint64_t __wrap_clock_ms(void) {
    return hosts_now_ms();
}

bool worker_submit(struct worker *worker, uint64_t client, worker_function *run,
                   const json_t *request) {
    enum { WAIT_MS = 50 };
    json_t *copy = json_deep_copy(request);
    if (json_number(copy, "timeout_ms", INT64_MAX) > WAIT_MS) {
        json_put_u64(copy, "timeout_ms", WAIT_MS);
    }
    later_reply = run(&context, copy);
    later_client = client;
    is_changed |= json_flag(later_reply, "ok") || context.has_left || context.join.is_active ||
                  host_stats(0).is_joined == 0;
    json_decref(copy);
    return true;
}

void worker_maintain(struct worker *worker) {
}

static void daemon_end(struct henge_admin *daemon) {
    background_join_end(&context.join);
    remote_close(&daemon->remote);
    move_survey_close(&daemon->moves);
    admin_hooks.close(daemon);
    gossip_stop_close(&daemon->gossip_stop);
    henge_messenger_destroy(daemon->messenger);
    henge_reader_destroy(daemon->reader);
    control_server_close(daemon->server);
    hosts_end();
}

static json_t *settings_read(void *unused, const struct admin_options *in_force,
                             struct admin_options *fresh_out) {
    char reasons[HENGE_REASON_BYTES];
    return henged_options_read_again(in_force, fresh_out, reasons, sizeof(reasons))
               ? NULL
               : reload_refusal(reasons);
}

static void daemon_begin(struct henge_admin *daemon) {
    static char words[][16] = {"henged", "--insecure", "--name=h0", "--control=s"};
    char *arguments[] = {words[0], words[1], words[2], words[3], NULL};
    const struct control_handler handler = {.context = daemon, .handle = request_handle};
    struct reason reason;
    ASSERT(henged_options_parse(4, arguments, &options) == DAEMON_GO_ON);
    admin_log_change(HENGE_LOG_ERROR, false);
    hosts_begin(1);
    ASSERT(host_start(0) == HENGE_OK && host_start(1) == HENGE_OK);
    options.config = hosts[0].config;
    *daemon = (struct henge_admin){.options = &options, .node = hosts[0].node};
    ASSERT(henge_reader_create(daemon->node, "fuzz", &daemon->reader) == HENGE_OK);
    ASSERT(host_join(0, 1, 1000) == HENGE_OK);
    hosts_run(200);
    daemon->server = control_server_open("socket", &handler, &reason);
    ASSERT(daemon->server != NULL);
    messages_open(daemon);
    context = (struct worker_context){.node = daemon->node, .parts.reload = &daemon->reload};
    daemon->reload.source = settings_read;
    ASSERT(admin_hooks.open(daemon, NULL));
    background_join_init(&context.join, daemon->node, reload_init(&daemon->reload, &options));
}

struct henge_admin *daemon_get(void) {
    if (is_changed || the_daemon.remote.caller != NULL) {
        daemon_end(&the_daemon);
        the_daemon.node = NULL;
        is_changed = false;
    }
    if (the_daemon.node == NULL) {
        daemon_begin(&the_daemon);
    }
    return &the_daemon;
}

json_t *daemon_ask(uint64_t client, const json_t *request) {
    json_t *reply = NULL;
    if (request_handle(&the_daemon, client, request, &reply) == CONTROL_LATER) {
        reply = later_reply;
        later_reply = NULL;
    }
    return reply;
}

void daemon_turn(void) {
    struct pollfd fds[CONTROL_POLL_MAX];
    int timeout_ms;
    const size_t count = control_server_prepare(the_daemon.server, 0, fds, &timeout_ms);
    ASSERT(poll(fds, count, 0) >= 0);
    control_server_turn(the_daemon.server, 0, fds, count);
    if (later_reply != NULL) {
        control_server_answer(the_daemon.server, later_client, later_reply, 0);
        later_reply = NULL;
    }
}
