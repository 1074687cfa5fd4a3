/* replication/tests/unit/coordinator/invariants.c - what must hold between any two consecutive
 * epochs. It looks up the owners of individual hashes, and shares no logic with the coordinator's
 * range merging. */
#include "replication/tests/unit/coordinator/world.h"

enum { RINGS = 4, OLD_CURRENT = 0, OLD_NEXT, NEW_CURRENT, NEW_NEXT };

struct step {
    const struct topology_record *before, *after;
    struct henge_ring *rings[RINGS];
    bool is_recovery;
};

/* The owners' letters, in preference order. */
struct owner_letters {
    char letters[HENGE_ROUTE_OWNERS_MAX + 1];
};

static struct owner_letters owners_of(const struct step *step, int ring, uint64_t hash) {
    struct owner_letters owners = {{0}};
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    const size_t count = henge_ring_walk(step->rings[ring], hash, step->after->replicas, slots);
    for (size_t i = 0; i < count; i++) {
        owners.letters[i] = henge_ring_name(step->rings[ring], slots[i])[0];
    }
    return owners;
}

/* Criterion's assertions are too slow for the inner loop when they pass. */
static void require(bool condition, const struct step *step, const char *rule) {
    if (!condition) {
        const struct topology_record *after = step->after;
        cr_assert_fail("\"%s\" breaks a rule: %s", after->history[after->history_count - 1].summary,
                       rule);
    }
}

static bool has_new_disk(const struct step *step, const struct owner_letters *owners) {
    for (const char *letter = owners->letters; *letter != '\0'; letter++) {
        const char *name = node_of(*letter)->name;
        const struct topology_member *was = topology_record_find(step->before, name);
        const struct topology_member *is = topology_record_find(step->after, name);
        if (was != NULL && was->disk_id != 0 && was->disk_id != is->disk_id) {
            const char *summary = step->after->history[step->after->history_count - 1].summary;
            require(member_is_empty(is) || is->disk_id == was->former_disk_id ||
                        strstr(summary, "last copy") != NULL,
                    step, "a new disk is recorded as empty");
            return true;
        }
    }
    return false;
}

static void check_token(const struct step *step, uint64_t hash) {
    const struct topology_record *before = step->before, *after = step->after;
    uint64_t old_token = 0, new_token = 0;
    const uint32_t was =
        topology_record_primary(before, step->rings[OLD_CURRENT], hash, &old_token);
    const uint32_t is = topology_record_primary(after, step->rings[NEW_CURRENT], hash, &new_token);
    require(new_token >= old_token, step, "a token never decreases");
    if (is != HENGE_NO_SLOT &&
        (was == HENGE_NO_SLOT || before->members[was].run != after->members[is].run)) {
        require(new_token == after->epoch, step, "a new or restarted primary has a new token");
    }
}

static void check_hash(const struct step *step, uint64_t hash) {
    const struct topology_record *before = step->before, *after = step->after;
    struct owner_letters owners[RINGS];
    for (int ring = 0; ring < RINGS; ring++) {
        owners[ring] = owners_of(step, ring, hash);
    }
    const char *old = owners[OLD_CURRENT].letters, *now = owners[NEW_CURRENT].letters;
    const bool was_moving = strcmp(old, owners[OLD_NEXT].letters) != 0;
    const bool is_moving = strcmp(now, owners[NEW_NEXT].letters) != 0;
    const bool is_affected =
        step->is_recovery || has_new_disk(step, &owners[NEW_CURRENT]) ||
        has_new_disk(step, &owners[NEW_NEXT]) ||
        (before->change_epoch != after->change_epoch && (was_moving || is_moving));
    require(after->fences[topology_record_fence_of(after, hash)].epoch ==
                (is_affected ? after->epoch
                             : before->fences[topology_record_fence_of(before, hash)].epoch),
            step, "exactly the affected ranges are fenced");
    require(strlen(now) >= strlen(old), step, "a key never has fewer owners");
    require(strcmp(old, now) == 0 || strcmp(now, owners[OLD_NEXT].letters) == 0, step,
            "owners change only to those of the published ring");
    require(before->change_epoch != after->change_epoch ||
                strcmp(owners[OLD_NEXT].letters, owners[NEW_NEXT].letters) == 0,
            step, "the next ring changes only with change_epoch");
    for (const char *letter = now; *letter != '\0'; letter++) {
        require(strchr(old, *letter) != NULL ||
                    node_of(*letter)->arrived_ever == before->change_epoch,
                step, "a new owner has fetched the range");
    }
    check_token(step, hash);
}

void invariants_check(const struct topology_record *before, const struct topology_record *after) {
    if (before == NULL) {
        return;
    }
    const char *summary = after->history[after->history_count - 1].summary;
    struct step step = {
        .before = before, .after = after, .is_recovery = strstr(summary, "recover") != NULL};
    require(after->cluster_id == before->cluster_id, &step, "the cluster ID never changes");
    require(step.is_recovery ? after->epoch > before->epoch + 1000
                             : after->epoch == before->epoch + 1,
            &step, "epochs are never reused");
    struct memory memory;
    memory_init(&memory, NULL);
    const uint8_t salt[16] = {0};
    for (int ring = 0; ring < RINGS; ring++) {
        step.rings[ring] =
            topology_record_ring(&memory, ring < NEW_CURRENT ? before : after, salt,
                                 ring % 2 == 0 ? HENGE_RING_CURRENT : HENGE_RING_NEXT);
    }
    check_hash(&step, 0);
    check_hash(&step, UINT64_MAX);
    for (int ring = 0; ring < RINGS; ring++) {
        struct henge_ring_range range;
        for (size_t i = 0; henge_ring_range_at(step.rings[ring], i, &range) == HENGE_OK; i++) {
            check_hash(&step, range.until);
            check_hash(&step, range.until + 1);
        }
    }
    for (int ring = 0; ring < RINGS; ring++) {
        ring_destroy(&memory, step.rings[ring]);
    }
}
