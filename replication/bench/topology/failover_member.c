/* replication/bench/topology/failover_member.c - the request path of a replicated store, without
 * the data. */
#include "base/clock.h"
#include "replication/bench/topology/failover.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { TIMEOUT_MS = 20000 }; /* so long that only henge can end the wait for a silent member */

void failover_abort(const char *message) {
    fprintf(stderr, "henge bench failover: %s\n", message);
    _exit(1);
}

void member_open(struct member *member, struct henge_node *node, const char *store_path,
                 uint32_t members) {
    char reason[HENGE_REASON_BYTES];
    struct henge_topology_store store = {.size_bytes = sizeof(store)};
    const struct henge_topology_options options = {.size_bytes = sizeof(options),
                                                   .store = &store,
                                                   .init_members = members,
                                                   .has_no_data = true};
    *member = (struct member){0};
    require(henge_reader_create(node, "failover", &member->reader) == HENGE_OK &&
                henge_messenger_create(node, NULL, &member->messenger) == HENGE_OK,
            "cannot create a messenger; raise the limit of open files");
    if (store_path != NULL) {
        require(henge_file_store_open(store_path, &store, reason, sizeof(reason)) == HENGE_OK &&
                    henge_topology_create(node, &options, &member->topology, reason,
                                          sizeof(reason)) == HENGE_OK,
                reason);
    }
}

/* Returns the request's ID, or 0 if it was not sent. */
static uint64_t request(struct member *member, uint32_t slot, struct write write) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = slot,
                                          .timeout_ms = TIMEOUT_MS,
                                          .payload = &write,
                                          .payload_bytes = sizeof(write)};
    uint64_t id;
    return henge_request(member->messenger, &message, &id) == HENGE_OK ? id : 0;
}

void member_cancel_write(struct member *member) {
    if (member->write_id != 0) {
        require(henge_cancel(member->messenger, member->write_id) == HENGE_OK,
                "cannot cancel a write");
        member->write_id = 0;
    }
}

void member_write(struct member *member, uint32_t slot, uint64_t hash) {
    if (slot != member->write_slot) {
        member_cancel_write(member);
    }
    if (member->write_id == 0) {
        member->write_slot = slot;
        member->write_id = request(member, slot, (struct write){.hash = hash});
    }
}

static void answer(struct member *member, uint64_t id, bool is_ok) {
    (void)!(is_ok ? henge_reply(member->messenger, id, NULL, 0)
                  : henge_reject(member->messenger, id));
}

static void count_vote(struct member *member, uint32_t slot, bool is_ok) {
    if (member->client_id != 0 && (is_ok ? henge_quorum_add(&member->quorum, slot)
                                         : henge_quorum_fail(&member->quorum, slot))) {
        answer(member, member->client_id, is_ok);
        member->client_id = 0;
    }
}

static void replicate(struct member *member, uint64_t client_id, uint64_t hash) {
    const struct write write = {.hash = hash, .token = member->quorum.since_epoch};
    member->client_id = client_id;
    member->first_replica_id = UINT64_MAX;
    for (uint32_t i = 0; i < member->quorum.count; i++) {
        const uint64_t id = request(member, member->quorum.slots[i], write);
        if (id == 0) {
            count_vote(member, member->quorum.slots[i], false);
        } else if (id < member->first_replica_id) {
            member->first_replica_id = id;
        }
    }
}

static void serve(struct member *member, const struct henge_message_event *event) {
    const struct henge_view *view;
    struct write write;
    require(event->payload_bytes == sizeof(write), "received a malformed request");
    memcpy(&write, event->payload, sizeof(write));
    if (member->topology == NULL) {
        answer(member, event->id, true);
        return;
    }
    henge_reader_begin(member->reader, &view);
    const enum henge_status status =
        write.token == 0 ? henge_quorum_begin(view, write.hash, &member->quorum)
                         : henge_view_admit(view, write.hash, event->slot, write.token);
    henge_reader_end(member->reader);
    if (write.token == 0 && status == HENGE_OK) {
        replicate(member, event->id, write.hash);
    } else {
        answer(member, event->id, status == HENGE_OK);
    }
}

void member_poll(struct member *member) {
    struct henge_message_event event;
    struct henge_topology_event topology_event;
    uint64_t next_ns;
    if (member->topology != NULL) {
        require(henge_topology_poll(member->topology, clock_monotonic_ns(), &next_ns) == HENGE_OK,
                "henge_topology_poll failed");
        while (henge_topology_next(member->topology, &topology_event) == HENGE_OK) {
            /* There is no data to move. */
        }
    }
    require(henge_messenger_poll(member->messenger, clock_monotonic_ns(), &next_ns) == HENGE_OK,
            "henge_messenger_poll failed");
    while (henge_messenger_next(member->messenger, &event) == HENGE_OK) {
        if (event.type == HENGE_REQUEST_RECEIVED) {
            serve(member, &event);
        } else if (event.type == HENGE_REQUEST_ENDED && event.id == member->write_id) {
            member->write_id = 0;
            member->acknowledged += event.status == HENGE_OK;
        } else if (event.type == HENGE_REQUEST_ENDED && event.id >= member->first_replica_id) {
            count_vote(member, event.slot, event.status == HENGE_OK);
        }
    }
}
