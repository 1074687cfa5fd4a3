/* replication/tests/oracle/data/managed/history.c - see history.h. */
#include "replication/tests/oracle/data/managed/history.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include <inttypes.h>
#include <string.h>

struct term {
    uint64_t token;
    uint32_t primary, start;
};

static uint32_t latest[MANAGED_KEYS];
static uint64_t promises[STORES_MAX][MANAGED_KEYS];
static struct term terms[MANAGED_KEYS]; /* with the highest token */

void operations_check(uint32_t key) {
    const char *violation = operations_violation(key);
    if (violation != NULL) {
        fail(FAILURE_HISTORY, "%s", violation);
    }
}

void history_respond(struct client_operation *operation, uint32_t seen, uint32_t result) {
    operations_end(operation, HENGE_DONE, seen);
    if (values_descend(result, latest[operation->key])) {
        latest[operation->key] = result;
    }
}

uint32_t history_latest(uint32_t key) {
    return latest[key];
}

void history_audit(uint32_t key, member_set owners, member_set voters) {
    const uint32_t majority = set_count(owners) / 2 + 1;
    voters &= owners;
    for (member_set quorum = voters; quorum != 0; quorum = (quorum - 1) & voters) {
        struct copy newest = {0};
        if (set_count(quorum) != majority) {
            continue;
        }
        for (member_set rest = quorum; rest != 0; rest &= rest - 1) {
            copy_merge(&newest, model.hosts[__builtin_ctz(rest)].disk[key]);
        }
        if (!values_descend(newest.value, latest[key])) {
            fail(FAILURE_LOST, "the quorum %s has value %u of key %u, which lacks the result %u",
                 text_of_set(quorum).chars, newest.value, key, latest[key]);
        }
    }
}

void history_begin_term(const struct member *primary, uint32_t key, uint64_t token) {
    struct term *term = &terms[key];
    if (token > term->token) {
        *term = (struct term){.token = token, .primary = primary->index, .start = primary->starts};
    } else if (token == term->token &&
               (term->primary != primary->index || term->start != primary->starts)) {
        fail(FAILURE_FENCING, "%s uses token %" PRIu64 " of key %u, as another process of %s did",
             primary->name, token, key, world.members[term->primary].name);
    }
}

void history_promise(const struct member *replica, uint32_t key, uint64_t epoch) {
    uint64_t *promise = &promises[replica->index][key];
    *promise = epoch > *promise ? epoch : *promise;
}

void history_check_write(const struct member *replica, uint32_t key, uint64_t token) {
    const uint64_t promise = promises[replica->index][key];
    if (token < promise && token < epochs_token(promise, key)) {
        fail(FAILURE_FENCING,
             "%s applies a write of key %u under token %" PRIu64
             " after answering in epoch %" PRIu64,
             replica->name, key, token, promise);
    }
}

uint64_t history_promised(const struct member *replica) {
    uint64_t highest = 0;
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        highest = promises[replica->index][key] > highest ? promises[replica->index][key] : highest;
    }
    return highest;
}

void history_forget_promises(const struct member *replica) {
    memset(promises[replica->index], 0, sizeof(promises[0]));
}
