/* cluster.c - the backend that makes the cache a cluster, and the only file that uses henge.
 *
 * Any owner with a complete copy executes a request, and other members forward it to one. A write
 * is acknowledged once all owners have it, so a read needs only one. See docs/caches.md. */
#include "backend.h"
#include "table.h"

#include <err.h>
#include <henge/admin.h>
#include <henge/henge.h>
#include <poll.h>
#include <stdlib.h>

enum { TIMEOUT_MS = 5000, POLL_MS = 100, RESENDS_MAX = 3, SLICES_PER_TASK = 4096 };

static struct henge_node *node;
static struct henge_admin *admin;
static struct henge_transfers *transfers;
static struct henge_copier *copier;
static unsigned copies;
static struct buffer page;

static void check(enum henge_status status, const char *message) {
    if (status != HENGE_OK) {
        errx(EXIT_FAILURE, "%s", message);
    }
}

/* --- Requests --- */

struct backend {
    struct henge_reader *reader;
    struct henge_messenger *messenger;
    struct operation *unsent; /* their replies did not fit in the queue */
    bool has_finished;
};

struct operation {
    struct operation *next;
    struct command *command; /* of a client; NULL if another member has forwarded it */
    uint64_t id;             /* of that member's request */
    uint64_t hash;
    struct record *request, *result; /* the result is NULL after a failure */
    unsigned awaited, resends;
};

uint64_t backend_hash(const struct record *record) {
    return henge_ring_hash(record->bytes, record->key_size);
}

static void set_result(struct operation *operation, const struct record *result) {
    free(operation->result);
    operation->result = result != NULL ? record_copy(result) : NULL;
}

/* Sends the request to a member, or with HENGE_NO_SLOT to the first owner that accepts it. */
static void ask(struct backend *backend, struct operation *operation, uint32_t slot) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = slot == HENGE_NO_SLOT ? HENGE_TO_LIVE_OWNER
                                                                          : HENGE_TO_MEMBER,
                                          .slot = slot,
                                          .hash = operation->hash,
                                          .owners = copies,
                                          .payload = operation->request,
                                          .payload_bytes = record_size(operation->request),
                                          .timeout_ms = TIMEOUT_MS,
                                          .retries = operation->request->kind != PEEK,
                                          .context = operation};
    const enum henge_status status = henge_request(backend->messenger, &message, NULL);
    if (status == HENGE_OK) {
        operation->awaited++;
    } else if (status != HENGE_GONE) { /* an owner that is dead or has left needs no copy */
        set_result(operation, NULL);
    }
}

/* Returns false if this member has no complete copy of the key. The view is held until a write is
 * stored, so that henge cannot hand the key off in between. */
static bool execute(struct backend *backend, struct operation *operation) {
    struct record *request = operation->request;
    const uint64_t hash = operation->hash;
    const struct henge_view *view;
    struct henge_owners route;
    henge_reader_begin(backend->reader, &view);
    const bool is_complete = henge_transfers_view_has(transfers, view, hash - 1, hash) &&
                             henge_view_locate_all(view, hash, copies, &route) == HENGE_OK;
    if (is_complete) {
        operation->result = table_execute(table, hash, request);
    }
    /* While a key is moving, the others may have a newer ring, and write without this member. */
    if (is_complete && (request->kind == WRITE || (request->kind == GET && route.pending_count))) {
        request->kind = request->kind == WRITE ? COPY : PEEK;
        for (uint32_t i = 0; i < route.owners_count + route.pending_count; i++) {
            if (route.owners[i].endpoint.slot != henge_view_self(view)) {
                ask(backend, operation, route.owners[i].endpoint.slot);
            }
        }
    }
    henge_reader_end(backend->reader);
    return is_complete;
}

/* A member that does not know yet that it is an owner gets the write when it fetches the key. */
static void store_copy(struct backend *backend, const struct record *record) {
    const uint64_t hash = backend_hash(record);
    const struct henge_view *view;
    struct henge_owners route;
    henge_reader_begin(backend->reader, &view);
    const bool is_located = henge_view_locate_all(view, hash, copies, &route) == HENGE_OK;
    for (uint32_t i = 0; is_located && i < route.owners_count + route.pending_count; i++) {
        if (route.owners[i].endpoint.slot == henge_view_self(view)) {
            table_merge(table, hash, record, true);
        }
    }
    henge_reader_end(backend->reader);
}

/* An empty reply stands for a failure. */
static void finish_if_answered(struct backend *backend, struct operation *operation) {
    struct record *result = operation->result;
    if (operation->awaited > 0) {
        return;
    }
    if (operation->command != NULL) {
        command_finish(operation->command, result);
    } else if (henge_reply(backend->messenger, operation->id, result,
                           result != NULL ? record_size(result) : 0) == HENGE_FULL) {
        operation->next = backend->unsent;
        backend->unsent = operation;
        return;
    } else {
        free(result);
    }
    free(operation->request);
    free(operation);
}

void backend_submit(struct backend *backend, uint64_t hash, struct record *request,
                    struct command *command) {
    struct operation *operation = allocate(sizeof(*operation));
    *operation = (struct operation){.command = command, .hash = hash, .request = request};
    if (!execute(backend, operation)) {
        ask(backend, operation, HENGE_NO_SLOT);
    }
    finish_if_answered(backend, operation);
}

/* A rejected request has not been executed, so the sender's messenger tries another owner. */
static void take_request(struct backend *backend, uint64_t id, const struct record *request) {
    if (request->kind == COPY) {
        store_copy(backend, request);
        (void)!henge_reply(backend->messenger, id, NULL, 0);
        return;
    }
    struct operation *operation = allocate(sizeof(*operation));
    *operation = (struct operation){
        .id = id, .hash = backend_hash(request), .request = record_copy(request)};
    if (execute(backend, operation)) {
        finish_if_answered(backend, operation);
    } else {
        (void)!henge_reject(backend->messenger, id);
        free(operation->request);
        free(operation);
    }
}

/* A request whose receiver has crashed is in doubt, but only a WRITE is unsafe to repeat. */
static void take_reply(struct backend *backend, const struct henge_message_event *event,
                       const struct record *reply) {
    struct operation *operation = event->context;
    const enum request_kind kind = operation->request->kind;
    operation->awaited--;
    if (kind == PEEK) {
        if (reply != NULL && operation->result && record_is_newer(reply, operation->result)) {
            set_result(operation, reply);
        }
    } else if (event->status == HENGE_GONE && kind != WRITE && operation->resends++ < RESENDS_MAX) {
        ask(backend, operation, kind == COPY ? event->slot : HENGE_NO_SLOT);
    } else if (kind != COPY || event->status != HENGE_OK) {
        set_result(operation, reply);
    }
    finish_if_answered(backend, operation);
}

void backend_poll(struct backend *backend) {
    struct henge_message_event event;
    uint64_t next_ns;
    (void)!henge_messenger_poll(backend->messenger, read_clock_ns(CLOCK_MONOTONIC), &next_ns);
    while (henge_messenger_next(backend->messenger, &event) == HENGE_OK) {
        const struct record *record = record_at(event.payload, event.payload_bytes);
        if (event.type == HENGE_REQUEST_RECEIVED && record != NULL) {
            take_request(backend, event.id, record);
        } else if (event.type == HENGE_REQUEST_ENDED) {
            take_reply(backend, &event, record);
        }
        backend->has_finished |= event.type == HENGE_MESSENGER_FINISHED;
    }
    struct operation *unsent = backend->unsent;
    backend->unsent = NULL;
    for (struct operation *next; unsent != NULL; unsent = next) {
        next = unsent->next;
        finish_if_answered(backend, unsent);
    }
}

int backend_flush(struct backend *backend) {
    const uint64_t now_ns = read_clock_ns(CLOCK_MONOTONIC);
    uint64_t next_ns;
    check(henge_messenger_flush(backend->messenger, now_ns, &next_ns), "cannot send");
    const uint64_t wait_ms = next_ns > now_ns ? (next_ns - now_ns) / 1000000 + 1 : 0;
    return wait_ms < POLL_MS ? (int)wait_ms : POLL_MS;
}

int backend_fd(const struct backend *backend) {
    return henge_messenger_fd(backend->messenger);
}

/* The limits allow for thousands of clients that pipeline their commands. */
struct backend *backend_open(void) {
    const struct henge_messenger_options options = {
        .size_bytes = sizeof(options), .requests_max = 1 << 18, .queue_bytes_max = 64 << 20};
    struct backend *backend = allocate(sizeof(*backend));
    *backend = (struct backend){0};
    check(henge_reader_create(node, "loop", &backend->reader), "cannot create a reader");
    check(henge_messenger_create(node, &options, &backend->messenger), "cannot create a messenger");
    return backend;
}

void backend_close(struct backend *backend) {
    henge_messenger_finish(backend->messenger, TIMEOUT_MS);
    for (; !backend->has_finished; backend_poll(backend)) {
        poll(&(struct pollfd){backend_fd(backend), POLLIN, 0}, 1, backend_flush(backend));
    }
    henge_messenger_destroy(backend->messenger);
    henge_reader_destroy(backend->reader);
    free(backend);
}

/* --- Moving data --- */

static bool visit(void *context, uint64_t hash, const struct record *record) {
    const struct henge_task *task = context;
    const bool is_covered = henge_task_covers(task, hash);
    if (is_covered && task->type == HENGE_TASK_SCAN) {
        buffer_append(&page, record, record_size(record));
    }
    return !is_covered || task->type != HENGE_TASK_DROP;
}

/* A drop need not spare recent writes, because a complete copy has stored each of them first. */
static void scan_or_drop(struct henge_task *task) {
    page.size = 0;
    for (int i = 0; i < SLICES_PER_TASK && !task->is_finished && page.size <= task->page_bytes;
         i++) {
        task->is_finished = !table_scan(table, &task->cursor[0], visit, task);
    }
    task->page = page.bytes;
    task->page_bytes = page.size;
}

/* Only a complete copy may add a key. Any other may have one that has since been deleted. */
static void merge(const struct henge_task *task) {
    const char *at = task->page, *end = at + task->page_bytes;
    for (const struct record *record; (record = record_at(at, (size_t)(end - at))) != NULL;) {
        const uint64_t hash = backend_hash(record);
        table_merge(table, hash, record, henge_task_covers(task, hash));
        at += record_size(record);
    }
}

void backend_run(void) {
    struct henge_task *task;
    while (!is_stopping) {
        if (henge_copier_next(copier, POLL_MS, &task) != HENGE_OK) {
            continue;
        }
        if (task->type == HENGE_TASK_MERGE) {
            merge(task);
        } else if (task->type == HENGE_TASK_DRAINED) {
            is_stopping = true;
        } else {
            scan_or_drop(task);
        }
    }
}

/* --- Starting and stopping --- */

/* `henge reload` calls this too. */
static enum henge_status read_settings(void *context, struct henge_config *config, char *reason,
                                       size_t bytes) {
    const char *file = getenv("CACHE_CONFIG");
    (void)context;
    henge_config_init(config, HENGE_PRESET_LAN);
    config->ring_await_data = 1;
    return file == NULL || henge_config_load(config, file, reason, bytes) == HENGE_OK
               ? henge_config_load_environment(config, reason, bytes)
               : HENGE_INVALID;
}

void backend_start(void) {
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_INFO, .write = henge_log_to_stderr};
    const struct henge_runtime_options runtime = {.size_bytes = sizeof(runtime), .log = &log};
    const struct henge_admin_options operators = {
        .size_bytes = sizeof(operators), .log = &log, .reload = read_settings};
    copies = number_setting("CACHE_COPIES", 2, 2);
    const struct henge_transfers_options store = {
        .size_bytes = sizeof(store), .replicas = copies, .is_empty = true, .is_expendable = true};
    struct henge_config config;
    char reason[HENGE_REASON_BYTES];

    check(read_settings(NULL, &config, reason, sizeof(reason)), reason);
    const enum henge_status status =
        henge_open(&config, &runtime, TIMEOUT_MS, &node, reason, sizeof(reason));
    check(status == HENGE_TIMEOUT ? HENGE_OK : status, reason); /* the join goes on */
    check(henge_transfers_create(node, &store, &transfers), "cannot create the transfers");
    check(henge_copier_create(transfers, NULL, &copier), "cannot create the copier");
    check(henge_admin_open(node, &config, &operators, &admin, reason, sizeof(reason)), reason);
}

void backend_stop(void) {
    henge_admin_close(admin);
    henge_copier_destroy(copier);
    henge_transfers_destroy(transfers);
    henge_close(node, TIMEOUT_MS);
}
