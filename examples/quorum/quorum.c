/* quorum.c - see quorum.h.
 *
 * Each step of an operation goes to all owners, and is done once two have replied. Any two such
 * pairs share a member, so a step sees the effect of all earlier ones. This is the register of
 * Attiya, Bar-Noy and Dolev ("Sharing Memory Robustly in Message-Passing Systems", JACM 1995), with
 * several writers:
 *
 *     write:  find the newest version, and store a higher one
 *     read:   find the newest version, and store it again unless a quorum already has it
 *
 * While a member joins or drains, every step needs a quorum in both the current and the next ring,
 * because other coordinators may already be using either. */
#include "quorum.h"

#include <err.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

enum { OPERATION_TIMEOUT_MS = 5000, RETRY_MS = 20 };

/* --- Counting replies --- */

/* An incomplete copy cannot vouch for the data, so it has no vote in the current ring. In the next
 * ring, it only has to confirm that this ring has not become current yet. */
static void add_vote(struct votes *votes, const struct henge_owners *route,
                     const struct response *response) {
    for (uint32_t i = 0; i < route->owners_count; i++) {
        if (route->owners[i].endpoint.slot == response->slot) {
            votes->current += response->reply.is_complete != 0;
            votes->next += (route->owners[i].flags & HENGE_OWNER_LEAVING) == 0;
            return;
        }
    }
    votes->next++; /* a pending owner */
}

static bool is_quorum(struct votes votes) {
    return votes.current >= QUORUM && votes.next >= QUORUM;
}

/* Keeps a copy of the newest record, and counts the owners that have it. */
static void compare_versions(struct operation *operation, const struct response *response) {
    struct slice records = response->records;
    struct record found = {0};
    record_take(&records, &found);
    if (version_is_newer(found.version, operation->newest.version)) {
        operation->space.size = 0;
        buffer_append(&operation->space, response->records);
        records = buffer_slice(&operation->space);
        record_take(&records, &operation->newest);
        operation->agreeing = (struct votes){0};
    }
    if (!version_is_newer(operation->newest.version, found.version)) {
        add_vote(&operation->agreeing, &operation->route, response);
    }
}

static void count_response(struct operation *operation, const struct response *response) {
    if (!response->has_reply) {
        return;
    }
    add_vote(&operation->replied, &operation->route, response);
    if (operation->step == READ) {
        compare_versions(operation, response);
    }
}

/* --- Rounds --- */

/* Routes the key, which is wait-free, and sends the record to its owners. This member's own copy is
 * read directly. Its vote alone is no quorum, so a step always ends in quorum_receive. */
static void ask_owners(struct operation *operation, const struct henge_view *view) {
    struct coordinator *coordinator = operation->coordinator;
    struct henge_owners *route = &operation->route;
    struct buffer *payload = &coordinator->payload;
    const uint64_t hash = record_hash(&operation->record);
    const struct request request = {.kind = operation->step,
                                    .rings = henge_view_rings_fingerprint(view, NULL),
                                    .span = {hash, hash}};
    if (henge_view_locate_all(view, hash, REPLICAS, route) != HENGE_OK) {
        return; /* the ring is empty */
    }
    const struct record key_only = {.key = operation->record.key};
    payload->size = 0;
    record_append(payload, operation->step == READ ? &key_only : &operation->record);

    for (uint32_t i = 0; i < route->owners_count + route->pending_count; i++) {
        const uint32_t slot = route->owners[i].endpoint.slot;
        if (operation->step == READ && slot == henge_view_self(view)) {
            const struct response own =
                replica_read(coordinator->replica, view, &request, buffer_slice(payload));
            count_response(operation, &own);
        } else {
            rpc_send(operation->round, slot, &request, buffer_slice(payload));
        }
    }
}

/* Members reject each other's requests until they have seen the same ring change, so a round that
 * ends without a quorum is repeated. */
static void retry_if_failed(struct operation *operation) {
    struct coordinator *coordinator = operation->coordinator;
    if (operation->round->outstanding > 0) {
        return;
    }
    rpc_close(operation->round);
    if (coordinator->retries == NULL) {
        coordinator->retry_ns = monotonic_ns() + RETRY_MS * NS_PER_MS;
    }
    operation->next_retry = coordinator->retries;
    coordinator->retries = operation;
}

/* A minority gives up immediately, because the majority may have moved its keys. */
static void start_round(struct operation *operation) {
    struct worker *worker = operation->coordinator->worker;
    const struct henge_view *view;
    if (!henge_transfers_sees_majority(worker->store->transfers) ||
        monotonic_ns() >= operation->deadline_ns) {
        operation->finish(operation->context, false);
        return;
    }
    operation->round = rpc_open(worker, operation);
    operation->replied = operation->agreeing = (struct votes){0};
    henge_reader_begin(worker->reader, &view);
    ask_owners(operation, view);
    henge_reader_end(worker->reader);
    retry_if_failed(operation);
}

/* A member that is stopping completes only the operations that need no retry. */
static void start_unless_stopping(struct operation *operation) {
    if (operation->coordinator->worker->store->is_stopping) {
        operation->finish(operation->context, false);
    } else {
        start_round(operation);
    }
}

/* --- Steps --- */

/* The clock matters only once a key's tombstone has been dropped: the key's next version must
 * still exceed that tombstone, in case some owner has kept it. */
static struct version version_after(struct version latest) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    const uint64_t now_ns = (uint64_t)now.tv_sec * 1000 * NS_PER_MS + (uint64_t)now.tv_nsec;
    struct version version = {.time_ns = now_ns > latest.time_ns ? now_ns : latest.time_ns + 1};
    if (getrandom(&version.nonce, sizeof(version.nonce), 0) < 0) {
        err(EXIT_FAILURE, "cannot get random bytes");
    }
    return version;
}

static void start_second_step(struct operation *operation) {
    if (operation->is_write) {
        operation->record.version = version_after(operation->newest.version);
    } else {
        operation->record = operation->newest;
    }
    /* Any other read needs this step, or a later one could miss the version that it returns. */
    if (!operation->is_write && is_quorum(operation->agreeing)) {
        operation->finish(operation->context, true);
        return;
    }
    operation->step = WRITE;
    start_round(operation);
}

void quorum_start(struct coordinator *coordinator, struct operation *operation) {
    operation->coordinator = coordinator;
    operation->deadline_ns = monotonic_ns() + OPERATION_TIMEOUT_MS * NS_PER_MS;
    operation->step = READ;
    operation->newest = (struct record){.key = operation->record.key, .is_tombstone = true};
    start_unless_stopping(operation);
}

void quorum_receive(const struct henge_message_event *event) {
    struct response response;
    struct operation *operation = rpc_receive(event, &response);
    if (operation == NULL) {
        return; /* its step has already had a quorum */
    }
    count_response(operation, &response);
    if (!is_quorum(operation->replied)) {
        retry_if_failed(operation);
        return;
    }
    rpc_close(operation->round);
    if (operation->step == READ) {
        start_second_step(operation);
    } else {
        operation->finish(operation->context, true);
    }
}

void quorum_retry(struct coordinator *coordinator) {
    if (coordinator->retries == NULL || monotonic_ns() < coordinator->retry_ns) {
        return;
    }
    struct operation *next = coordinator->retries;
    coordinator->retries = NULL;
    coordinator->retry_ns = NEVER;
    while (next != NULL) {
        struct operation *operation = next;
        next = operation->next_retry;
        start_unless_stopping(operation);
    }
}
