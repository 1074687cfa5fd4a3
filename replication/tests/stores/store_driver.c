/* Exposes the store interface to the tests in this directory. Fields are separated by tabs, records
 * are hexadecimal, and each command has one line of output.
 *
 *   open N URL CA CERT KEY PASSWORD          STATUS NAME-OR-REASON
 *   begin N TIMEOUT_MS REVISION [RECORD]     an empty line; with a record, it begins a swap
 *   take N                                   STATUS REVISION RECORD REASON
 *   close N                                  an empty line
 *
 * The URL `memory` opens the simulation kit's store, which is made of application callbacks. */
#include "replication/lib/simulation/store.h"
#include <henge/topology_store.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STORES_MAX = 64, FIELDS_MAX = 7, RECORD_BYTES = 2 * HENGE_TOPOLOGY_RECORD_BYTES_MAX };

static struct slot {
    struct henge_topology_store store;
    unsigned char *record;
} slots[STORES_MAX];

static struct simstore memory;

static void require(bool condition, const char *problem) {
    if (!condition) {
        fprintf(stderr, "store_driver: %s\n", problem);
        exit(1);
    }
}

static void open_store(struct slot *slot, char *const *fields) {
    const struct henge_store_credentials credentials = {sizeof(credentials), fields[3], fields[4],
                                                        fields[5], fields[6]};
    char reason[HENGE_REASON_BYTES] = "";
    enum henge_status status = HENGE_OK;
    if (strcmp(fields[2], "memory") == 0) {
        slot->store = simstore_connect(&memory, (uint32_t)(slot - slots));
    } else {
        status = henge_store_open(fields[2], &credentials, &slot->store, reason, sizeof(reason));
    }
    slot->record = status == HENGE_OK ? malloc(RECORD_BYTES) : NULL;
    printf("%d\t%s", (int)status, status == HENGE_OK ? slot->store.name : reason);
}

static void begin(struct slot *slot, char *const *fields) {
    struct henge_store_request request = {.is_swap = fields[4] != NULL,
                                          .revision = fields[3],
                                          .record = slot->record,
                                          .timeout_ms = (uint32_t)strtoul(fields[2], NULL, 10)};
    request.record_bytes = fields[4] != NULL ? strlen(fields[4]) / 2 : 0;
    require(request.record_bytes <= RECORD_BYTES, "the record is too large for the driver");
    for (size_t i = 0; i < request.record_bytes; i++) {
        const char digits[] = {fields[4][2 * i], fields[4][2 * i + 1], '\0'};
        slot->record[i] = (unsigned char)strtoul(digits, NULL, 16);
    }
    slot->store.begin(slot->store.context, &request);
}

static void take(struct slot *slot) {
    struct pollfd waiting = {.fd = slot->store.fd, .events = POLLIN};
    struct henge_store_result result;
    require(waiting.fd < 0 || poll(&waiting, 1, 120000) == 1, "the descriptor is never readable");
    require(slot->store.take_result(slot->store.context, &result), "readable without a result");
    require(poll(&waiting, 1, 0) == 0, "the descriptor stays readable");
    printf("%d\t%s\t", (int)result.status, result.revision);
    for (size_t i = 0; i < result.record_bytes; i++) {
        printf("%02x", ((const unsigned char *)result.record)[i]);
    }
    printf("\t%s", result.reason);
}

static void close_store(struct slot *slot) {
    if (slot->store.close != NULL) {
        slot->store.close(slot->store.context);
    }
    free(slot->record);
    *slot = (struct slot){0};
}

int main(void) {
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, stdin) > 0) {
        char *fields[FIELDS_MAX];
        char *rest = line;
        for (size_t i = 0; i < FIELDS_MAX; i++) {
            fields[i] = strsep(&rest, "\t\n");
            rest = rest != NULL && *rest == '\0' ? NULL : rest;
        }
        struct slot *slot = &slots[strtoul(fields[1], NULL, 10) % STORES_MAX];
        if (strcmp(fields[0], "open") == 0) {
            open_store(slot, fields);
        } else if (strcmp(fields[0], "begin") == 0) {
            begin(slot, fields);
        } else if (strcmp(fields[0], "take") == 0) {
            take(slot);
        } else {
            close_store(slot);
        }
        printf("\n");
        fflush(stdout);
    }
    for (size_t i = 0; i < STORES_MAX; i++) {
        close_store(&slots[i]);
    }
    simstore_clear(&memory);
    free(line);
    return 0;
}
