/* replication/tests/oracle/data/managed/epochs.c - see epochs.h. */
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/history.h"
#include "replication/tests/oracle/data/managed/store.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <inttypes.h>
#include <string.h>

enum { EPOCHS_MAX = 2048, NO_PRIMARY = STORES_MAX };

struct placement {
    uint64_t token;
    uint64_t order; /* the owners of both rings, in order */
    member_set current, next;
    uint32_t primary;
    bool is_changing; /* the rings differ in the owners or their order */
};

struct roster {
    uint64_t digest;
    uint64_t change_epoch; /* of the current step */
    member_set empty;
    member_set uncertain; /* shown as empty, but perhaps not recorded as such yet */
    uint64_t status_epochs[STORES_MAX];
};

struct epoch {
    uint64_t number;
    bool has_keys, has_roster;
    struct placement keys[MANAGED_KEYS];
    struct roster roster;
};

static struct epoch epochs[EPOCHS_MAX]; /* ascending */
static uint32_t epochs_count;
static uint64_t view_epochs[STORES_MAX], status_epochs[STORES_MAX];

/* Returns the index of the first epoch above `number`. */
static uint32_t index_above(uint64_t number) {
    uint32_t index = epochs_count;
    while (index > 0 && epochs[index - 1].number > number) {
        index--;
    }
    return index;
}

static struct epoch *find(uint64_t number) {
    const uint32_t index = index_above(number);
    return index > 0 && epochs[index - 1].number == number ? &epochs[index - 1] : NULL;
}

static struct epoch *find_or_add(uint64_t number) {
    const uint32_t index = index_above(number);
    if (find(number) != NULL) {
        return &epochs[index - 1];
    }
    require(epochs_count < EPOCHS_MAX ? HENGE_OK : HENGE_FULL, "the table of epochs");
    memmove(&epochs[index + 1], &epochs[index], (epochs_count++ - index) * sizeof(epochs[0]));
    epochs[index] = (struct epoch){.number = number};
    return &epochs[index];
}

uint64_t epochs_token(uint64_t epoch, uint32_t key) {
    const struct epoch *found = find(epoch);
    return found != NULL ? found->keys[key].token : 0;
}

uint64_t epochs_latest(void) {
    return epochs_count > 0 ? epochs[epochs_count - 1].number : 0;
}

void epochs_reset(void) {
    epochs_count = 0;
}

/* --- Views --- */

static member_set owners_in(const struct henge_view *view, enum henge_ring_which which,
                            uint32_t key, uint64_t *order) {
    const struct henge_ring *ring = henge_view_ring(view, which);
    struct henge_route route;
    member_set owners = 0;
    require(henge_ring_owners(ring, world.keys[key].hash, world.parameters.replicas, &route),
            "henge_ring_owners");
    for (uint32_t i = 0; i < route.owners_count; i++) {
        const uint32_t owner = view_index_of(henge_ring_name(ring, route.owners[i].slot));
        owners |= set_of(owner);
        *order = *order * (STORES_MAX + 1) + owner + 1;
    }
    return owners;
}

static struct placement placement_in(const struct henge_view *view, uint32_t key) {
    struct placement placement = {0};
    const uint32_t slot = henge_view_primary(view, world.keys[key].hash, &placement.token);
    placement.primary = slot != HENGE_NO_SLOT ? model_owner_at(view, slot) : NO_PRIMARY;
    uint64_t orders[2] = {0, 0};
    placement.current = owners_in(view, HENGE_RING_CURRENT, key, &orders[0]);
    placement.next = owners_in(view, HENGE_RING_NEXT, key, &orders[1]);
    placement.order = orders[0] << 32 | orders[1];
    placement.is_changing = orders[0] != orders[1];
    return placement;
}

static void check_new_owners(const struct epoch *epoch, uint32_t key) {
    const struct epoch *before = find(epoch->number - 1);
    if (before == NULL || !before->has_keys || !before->has_roster ||
        !model.workload->reports_fetches) {
        return;
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (set_has(epoch->keys[key].current & ~before->keys[key].current, i) &&
            model.hosts[i].fetched[key] < before->roster.change_epoch) {
            fail(FAILURE_MISSING,
                 "%s owns key %u in epoch %" PRIu64 " without a fetch since epoch %" PRIu64,
                 world.members[i].name, key, epoch->number, before->roster.change_epoch);
        }
    }
}

static void compare_view(const struct member *member, const struct henge_view *view,
                         struct epoch *epoch) {
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        const struct placement own = placement_in(view, key), *first = &epoch->keys[key];
        if (!epoch->has_keys) {
            epoch->keys[key] = own;
            check_new_owners(epoch, key);
        } else if (own.order != first->order || own.primary != first->primary) {
            fail(FAILURE_EPOCHS,
                 "key %u has other owners or another primary on %s in epoch %" PRIu64, key,
                 member->name, epoch->number);
        } else if (own.token != first->token) {
            fail(FAILURE_TOKENS,
                 "key %u has the tokens %" PRIu64 " and %" PRIu64 " (on %s) in epoch %" PRIu64, key,
                 first->token, own.token, member->name, epoch->number);
        }
        if (key == tracing.key) {
            trace(member, "epoch %" PRIu64 ": primary m%u, token %" PRIu64, epoch->number,
                  own.primary, own.token);
        }
    }
    epoch->has_keys = true;
}

void epochs_observe_view(const struct member *member) {
    const struct henge_view *view;
    henge_reader_begin(member->machine.reader, &view);
    const uint64_t number = henge_view_epoch(view), previous = view_epochs[member->index];
    if (number < previous) {
        fail(FAILURE_EPOCHS, "%s goes back from epoch %" PRIu64 " to %" PRIu64, member->name,
             previous, number);
    } else if (number > previous) {
        compare_view(member, view, find_or_add(number));
    }
    view_epochs[member->index] = number;
    henge_reader_end(member->machine.reader);
}

void epochs_started(const struct member *member) {
    view_epochs[member->index] = history_promised(member);
    status_epochs[member->index] = 0;
}

/* --- Rosters --- */

static struct roster roster_of(const struct member *member,
                               const struct henge_topology_status *status) {
    struct henge_roster_member entry = {.size_bytes = sizeof(entry)};
    struct roster roster = {.digest =
                                status->cluster_id + status->is_held + status->change_epoch * 2};
    for (size_t i = 0; henge_topology_member_at(host_of(member)->topology, i, &entry) == HENGE_OK;
         i++) {
        const uint32_t index = view_index_of(entry.name);
        const uint64_t fields[] = {roster.digest,
                                   index,
                                   view_index_of(entry.tokens_of),
                                   entry.weight,
                                   entry.next_weight,
                                   entry.status,
                                   entry.status_epoch,
                                   entry.is_lost};
        roster.digest = henge_ring_hash(fields, sizeof(fields));
        const bool is_uncertain = entry.is_empty && entry.presence == HENGE_PRESENCE_OTHER_DISK;
        roster.uncertain |= is_uncertain ? set_of(index) : 0;
        roster.empty |= entry.is_empty && !is_uncertain ? set_of(index) : 0;
        roster.status_epochs[index] = entry.status_epoch;
    }
    return roster;
}

static void tally_steps(const char *summary) {
    static const char *const steps[] = {"abort",   "down",    "drain", "join",   "out",
                                        "recover", "replace", "step",  "switch", "weight"};
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        if (strstr(summary, steps[i]) != NULL) {
            tally("epochs", steps[i]);
        }
    }
}

void epochs_observe_status(const struct member *member) {
    const struct henge_topology_status status = model_status(member);
    struct henge_history_entry entry = {.size_bytes = sizeof(entry)};
    if (status.epoch == status_epochs[member->index]) {
        return;
    }
    status_epochs[member->index] = status.epoch;
    require(henge_topology_history_at(host_of(member)->topology, 0, &entry),
            "henge_topology_history_at");
    const struct roster roster = roster_of(member, &status);
    struct epoch *epoch = find_or_add(status.epoch);
    trace(member, "EPOCH %" PRIu64 " by %s: %s", status.epoch, entry.proposer, entry.summary);
    if (entry.epoch != status.epoch || !store_claim(&entry)) {
        fail(FAILURE_EPOCHS, "%s is in epoch %" PRIu64 ", which the store has not committed",
             member->name, status.epoch);
    } else if (!epoch->has_roster) {
        epoch->has_roster = true;
        epoch->roster = roster;
        epoch->roster.change_epoch = store_step_epoch(status.epoch);
        tally_steps(entry.summary);
    } else if (epoch->roster.digest != roster.digest ||
               ((epoch->roster.empty ^ roster.empty) &
                ~(epoch->roster.uncertain | roster.uncertain)) != 0) {
        fail(FAILURE_EPOCHS, "%s has another roster in epoch %" PRIu64, member->name, status.epoch);
    } else {
        epoch->roster.empty |= roster.empty;
        epoch->roster.uncertain &= roster.uncertain;
    }
}

void epochs_check_quorum(uint64_t epoch, uint32_t key, member_set replied) {
    const struct epoch *found = find(epoch);
    if (found == NULL || !found->has_keys) {
        return;
    }
    const struct placement *owners = &found->keys[key];
    const member_set votes = replied & ~found->roster.empty;
    if (2 * set_count(votes & owners->current) <= set_count(owners->current) ||
        2 * set_count(votes & owners->next) <= set_count(owners->next)) {
        fail(FAILURE_FENCING, "the votes of %s count as a quorum of key %u in epoch %" PRIu64,
             text_of_set(votes).chars, key, epoch);
    }
}

/* Returns the key's owners in the latest epoch, or none if no view of it is at hand. */
static member_set latest_owners(const struct epoch *epoch, uint32_t key) {
    if (key < MANAGED_KEYS) {
        return epoch->keys[key].current;
    }
    member_set owners = 0;
    for (uint32_t i = 0; i < world.stores_used && owners == 0; i++) {
        const struct member *member = &world.members[i];
        const struct henge_view *view;
        if (model_is_serving(member)) {
            henge_reader_begin(member->machine.reader, &view);
            owners = henge_view_epoch(view) == epoch->number ? placement_in(view, key).current : 0;
            henge_reader_end(member->machine.reader);
        }
    }
    return owners;
}

void epochs_audit(uint32_t key) {
    const struct epoch *epoch = &epochs[epochs_count > 0 ? epochs_count - 1 : 0];
    if (epochs_count == 0 || !epoch->has_keys || !epoch->has_roster) {
        return;
    }
    member_set voters = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        voters |= model.hosts[i].disk_epoch <= epoch->number ? set_of(i) : 0;
    }
    /* Outdated gossip can hide that a disk is still recorded as empty. */
    const member_set was_empty = epoch > epochs ? epoch[-1].roster.empty : 0;
    voters &= ~(epoch->roster.empty | (epoch->roster.uncertain & was_empty));
    model.workload->audit(key, latest_owners(epoch, key), voters);
}

/* --- Tokens --- */

static bool must_change(const struct epoch *before, const struct epoch *after, uint32_t key) {
    const struct placement *old = &before->keys[key], *new = &after->keys[key];
    /* An uncertain member may have been recorded as empty already, on an earlier disk. */
    const member_set was_empty = before->roster.empty | before->roster.uncertain;
    const member_set emptied =
        before->has_roster && after->has_roster ? after->roster.empty & ~was_empty : 0;
    return old->order != new->order || old->primary != new->primary ||
           (emptied & (new->current | new->next)) != 0;
}

static bool may_change(const struct epoch *before, const struct epoch *after, uint32_t key) {
    const struct placement *new = &after->keys[key];
    if (after->number != before->number + 1 || !before->has_roster || !after->has_roster) {
        return true;
    }
    /* One epoch can abort a change and publish another one with the same effect on this key. */
    bool is_related = before->roster.change_epoch != after->roster.change_epoch && new->is_changing;
    for (uint32_t i = 0; i < STORES_MAX; i++) {
        is_related |= set_has(new->current | new->next, i) &&
                      before->roster.status_epochs[i] != after->roster.status_epochs[i];
    }
    return is_related;
}

static const char *broken_rule(const struct epoch *before, const struct epoch *after,
                               uint32_t key) {
    const uint64_t old = before->keys[key].token, new = after->keys[key].token;
    if (new < old || new > after->number || (new != old &&new <= before->number)) {
        return "is out of order";
    }
    if (must_change(before, after, key)) {
        return new == old ? "misses a change of its primary, its owners or their disks" : NULL;
    }
    return new != old && !may_change(before, after, key) ? "changes without a reason" : NULL;
}

void epochs_check_tokens(void) {
    const struct epoch *before = NULL;
    for (const struct epoch *after = epochs; after < epochs + epochs_count; after++) {
        for (uint32_t key = 0; key < MANAGED_KEYS && before != NULL && after->has_keys; key++) {
            const char *rule = broken_rule(before, after, key);
            if (rule != NULL) {
                fail(FAILURE_TOKENS,
                     "the token of key %u %s: %" PRIu64 " in epoch %" PRIu64 ", %" PRIu64
                     " in epoch %" PRIu64,
                     key, rule, before->keys[key].token, before->number, after->keys[key].token,
                     after->number);
            }
        }
        before = after->has_keys ? after : before;
    }
}
