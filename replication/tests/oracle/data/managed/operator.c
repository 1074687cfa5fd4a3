/* replication/tests/oracle/data/managed/operator.c - see operator.h. */
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"

enum { TIMEOUT_MS = 5000, ATTEMPTS = 60 };

static const char *const kind_names[] = {"init",    "join",    "drain", "weight",
                                         "out",     "replace", "abort", "hold",
                                         "release", "recover", "lost",  "partition"};
static enum henge_change_kind requested[STORES_MAX];
static uint32_t accepted; /* bit i: a request of kind i has succeeded */

member_set operator_staying(void) {
    member_set staying = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        staying |= model.hosts[i].is_leaving ? 0 : set_of(i);
    }
    return staying;
}

struct member *operator_informant(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[i];
        if (model_is_serving(member) && model_status(member).epoch == epochs_latest()) {
            return member;
        }
    }
    return NULL;
}

static struct member *pick_agent(void) {
    const uint32_t first = draw(DICE_APPLICATION, world.stores_used);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[(first + i) % world.stores_used];
        if (model_is_serving(member) && model_has_store(member) &&
            member->stalled_until_ms <= world.now_ms) {
            return member;
        }
    }
    return NULL;
}

/* An aborted or preempted change is not restarted automatically, whichever member asked for it. */
static void note_overruled(enum henge_change_kind kind, const struct member *member) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        model.hosts[i].is_overruled |= kind == HENGE_CHANGE_ABORT || member == &world.members[i];
    }
}

static void request(struct member *agent, enum henge_change_kind kind, const struct member *member,
                    const struct member *successor, uint32_t weight) {
    struct henge_change changes[STORES_MAX + 1] = {
        {.size_bytes = sizeof(changes[0]),
         .kind = kind,
         .weight = weight,
         .name = member != NULL ? member->name : NULL,
         .new_name = successor != NULL ? successor->name : NULL}};
    size_t count = 1;
    uint64_t id;
    if (agent == NULL) {
        return;
    }
    for (uint32_t i = 0; i < world.stores_used && kind == HENGE_CHANGE_RECOVER; i++) {
        const struct member *gone = &world.members[i];
        if (gone->is_retired && model_roster_entry(agent, gone).name != NULL) {
            changes[count++] = (struct henge_change){
                .size_bytes = sizeof(changes[0]), .kind = HENGE_CHANGE_LOST, .name = gone->name};
        }
    }
    member_enter(agent);
    const enum henge_status status = henge_topology_change(host_of(agent)->topology, 0, changes,
                                                           count, TIMEOUT_MS, &id, NULL, 0);
    agent->poll_due_ns = 0;
    if (status != HENGE_BUSY) {
        require(status, "henge_topology_change");
        trace(agent, "OPERATOR requests %s %s %s", kind_names[kind],
              member != NULL ? member->name : "", successor != NULL ? successor->name : "");
        requested[agent->index] = kind;
        note_overruled(kind, member);
    }
}

void operator_request(enum henge_change_kind kind, const struct member *member,
                      const struct member *successor, uint32_t weight) {
    request(pick_agent(), kind, member, successor, weight);
}

void operator_request_through(struct member *agent, enum henge_change_kind kind) {
    request(agent, kind, NULL, NULL, 0);
}

void operator_on_ended(const struct member *member, const struct henge_topology_event *event) {
    const enum henge_change_kind kind = requested[member->index];
    trace(member, "OPERATOR %s: %s %s", kind_names[kind], henge_status_text(event->status),
          event->reason != NULL ? event->reason : "");
    note_overruled(kind, NULL); /* an abort may have hit a member that was added meanwhile */
    if (event->status == HENGE_OK) {
        tally("changes accepted", kind_names[kind]);
        accepted |= 1u << kind;
    } else {
        tally("changes failed", henge_status_text(event->status));
    }
}

bool operator_insist(enum henge_change_kind kind, const struct member *member,
                     const struct member *successor) {
    accepted = 0;
    for (int attempt = 0; attempt < ATTEMPTS && (accepted & 1u << kind) == 0; attempt++) {
        operator_request(kind, member, successor, 0);
        world_run(1000);
    }
    if ((accepted & 1u << kind) == 0) {
        fail(FAILURE_STUCK, "a healthy cluster does not accept %s", kind_names[kind]);
    }
    return (accepted & 1u << kind) != 0;
}

static bool is_store_behind(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        if (model_is_serving(member) && model_status(member).store == HENGE_STORE_BEHIND) {
            return true;
        }
    }
    return false;
}

/* Without a majority of the owners, no census can confirm the store. */
static bool has_lost_majority(const struct member *informant) {
    uint32_t owners = 0, gone = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct henge_roster_member entry = model_roster_entry(informant, &world.members[i]);
        if (entry.weight > 0 && !entry.is_lost) {
            owners++;
            gone += world.members[i].is_retired;
        }
    }
    return gone > 0 && 2 * gone >= owners;
}

/* Joins and drains that no operator has overruled must complete without help. */
static void repair_member(const struct member *informant, const struct member *member) {
    const struct henge_roster_member entry = model_roster_entry(informant, member);
    const struct host *host = host_of(member);
    if (!host->is_leaving && entry.next_weight == 0 && host->is_overruled) {
        operator_request(HENGE_CHANGE_JOIN, member, NULL, 0);
    } else if (member->is_retired && entry.next_weight > 0) {
        operator_request(HENGE_CHANGE_OUT, member, NULL, 0);
    } else if (host->is_leaving && entry.next_weight > 0 &&
               (host->is_overruled || !member->should_drain)) {
        operator_request(HENGE_CHANGE_DRAIN, member, NULL, 0);
    }
}

void operator_repair(void) {
    const struct member *informant = operator_informant();
    if (is_store_behind() || (informant != NULL && has_lost_majority(informant))) {
        operator_request(HENGE_CHANGE_RECOVER, NULL, NULL, 0);
    } else if (informant != NULL && model_status(informant).is_held) {
        operator_request(HENGE_CHANGE_RELEASE, NULL, NULL, 0);
    } else if (informant != NULL && epochs_latest() > 0) {
        for (uint32_t i = 0; i < world.stores_used; i++) {
            repair_member(informant, &world.members[i]);
        }
    }
}
