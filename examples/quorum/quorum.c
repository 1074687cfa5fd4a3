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

#include "rpc.h"

#include <err.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

enum { OPERATION_TIMEOUT_MS = 5000, RETRY_MS = 20 };

/* --- Counting replies --- */

struct votes {
    unsigned current, next;
};

/* An incomplete copy cannot vouch for the data, so it has no vote in the current ring. In the next
 * ring, it only has to confirm that this ring has not become current yet. */
static void add_vote(struct votes *votes, const struct henge_owners *route, uint32_t slot,
                     bool is_complete) {
    for (uint32_t i = 0; i < route->owners_count; i++) {
        if (route->owners[i].endpoint.slot == slot) {
            votes->current += is_complete;
            votes->next += (route->owners[i].flags & HENGE_OWNER_LEAVING) == 0;
            return;
        }
    }
    votes->next++; /* a pending owner */
}

static bool is_quorum(struct votes votes) {
    return votes.current >= QUORUM && votes.next >= QUORUM;
}

/* --- Steps --- */

struct operation {
    struct worker *worker;
    uint64_t deadline_ns;
    struct record record;      /* to find or to store */
    struct buffer *space;      /* holds the record that was found */
    bool is_on_quorum;         /* the record that was found */
    struct henge_owners route; /* of the current round */
};

static struct operation start_operation(struct worker *worker, struct slice key,
                                        struct buffer *space) {
    return (struct operation){.worker = worker,
                              .deadline_ns = monotonic_ns() + OPERATION_TIMEOUT_MS * NS_PER_MS,
                              .record = {.key = key, .is_tombstone = true},
                              .space = space};
}

/* Routes the key, which is wait-free, and sends the record to its owners. */
static struct round ask_owners(struct operation *operation, enum request_kind kind,
                               const struct record *record) {
    struct worker *worker = operation->worker;
    const uint64_t hash = record_hash(record);
    const struct henge_view *view;
    henge_reader_begin(worker->reader, &view);
    const struct request request = {
        .kind = kind, .rings = henge_view_rings_fingerprint(view, NULL), .span = {hash, hash}};
    if (henge_view_locate_all(view, hash, REPLICAS, &operation->route) != HENGE_OK) {
        operation->route = (struct henge_owners){0}; /* the ring is empty */
    }
    henge_reader_end(worker->reader);

    worker->scratch.size = 0;
    record_append(&worker->scratch, record);
    return rpc_ask_owners(worker, &operation->route, &request, buffer_slice(&worker->scratch));
}

/* Copies the record, because a response does not outlive the next wait. */
static void keep_record(struct operation *operation, struct slice encoded) {
    operation->space->size = 0;
    buffer_append(operation->space, encoded);
    encoded = buffer_slice(operation->space);
    record_take(&encoded, &operation->record);
}

static bool try_to_find(struct operation *operation) {
    struct round round =
        ask_owners(operation, READ, &(struct record){.key = operation->record.key});
    struct response response;
    struct votes replied = {0}, agreeing = {0};
    while (!is_quorum(replied) && rpc_await(&round, &response)) {
        struct slice records = response.records;
        struct record found = {0};
        record_take(&records, &found);
        if (version_is_newer(found.version, operation->record.version)) {
            keep_record(operation, response.records);
            agreeing = (struct votes){0};
        }
        if (!version_is_newer(operation->record.version, found.version)) {
            add_vote(&agreeing, &operation->route, response.slot, response.reply.is_complete);
        }
        add_vote(&replied, &operation->route, response.slot, response.reply.is_complete);
    }
    operation->is_on_quorum = is_quorum(agreeing);
    return is_quorum(replied);
}

static bool try_to_store(struct operation *operation) {
    struct round round = ask_owners(operation, WRITE, &operation->record);
    struct response response;
    struct votes stored = {0};
    while (!is_quorum(stored) && rpc_await(&round, &response)) {
        add_vote(&stored, &operation->route, response.slot, response.reply.is_complete);
    }
    return is_quorum(stored);
}

/* Members reject each other's requests until they have seen the same ring change, so a step is
 * retried. A minority gives up immediately, because the majority may have moved its keys. */
static bool run_step(struct operation *operation, bool (*try_once)(struct operation *)) {
    while (monotonic_ns() < operation->deadline_ns &&
           henge_transfers_sees_majority(operation->worker->store->transfers)) {
        if (try_once(operation)) {
            return true;
        }
        if (!rpc_sleep(operation->worker, RETRY_MS)) {
            break;
        }
    }
    return false;
}

/* --- Operations --- */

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

bool quorum_read(struct worker *worker, struct record *record, struct buffer *space) {
    struct operation operation = start_operation(worker, record->key, space);
    /* Without the second step, a later read could miss a version that this one has returned. */
    const bool is_done = run_step(&operation, try_to_find) &&
                         (operation.is_on_quorum || run_step(&operation, try_to_store));
    *record = operation.record;
    return is_done;
}

bool quorum_write(struct worker *worker, struct record record) {
    struct buffer space = {0};
    struct operation operation = start_operation(worker, record.key, &space);
    const bool has_version = run_step(&operation, try_to_find);
    record.version = version_after(operation.record.version);
    operation.record = record;
    free(space.bytes);
    return has_version && run_step(&operation, try_to_store);
}
