/* replication/tests/oracle/data/managed/gray.c - see gray.h. */
#include "replication/tests/oracle/data/managed/gray.h"
#include "tests/oracle/data/faults.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"

enum { PROBE_MS = 1000, WITNESSES = 2 };

const char *const gray_names[GRAY_KINDS] = {
    "hung disk", "hung application", "TCP blocked", "only one member reachable over TCP",
    "link cut",  "link cut one way", "view pinned"};

static struct gray {
    struct henge_watchdog *watchdog;
    member_set unanswered;

    uint64_t until_ms; /* 0: there is no fault */
    enum gray_kind kind;
    const struct member *other;
    uint64_t epoch; /* when it began */
    const struct henge_view *pinned;
} grays[STORES_MAX];

static bool has(const struct member *member, enum gray_kind kind) {
    return grays[member->index].until_ms != 0 && grays[member->index].kind == kind;
}

static uint64_t epoch_of(const struct member *member) {
    const struct henge_view *view;
    henge_reader_begin(member->machine.reader, &view);
    const uint64_t epoch = henge_view_epoch(view);
    henge_reader_end(member->machine.reader);
    return epoch;
}

/* --- Faults --- */

static bool is_modeled(void) {
    return model.workload->hang == NULL;
}

static bool is_blocked_at(const struct member *member, const struct member *peer, bool is_inbound) {
    const bool is_other = grays[member->index].other == peer;
    return has(member, GRAY_TCP_BLOCKED) || (has(member, GRAY_REACHES_ONE) && !is_other) ||
           (has(member, GRAY_LINK_CUT) && is_other) ||
           (has(member, GRAY_LINK_CUT_ONE_WAY) && is_other && is_inbound);
}

static bool is_severed(const struct member *from, const struct member *to) {
    return from != to && (is_blocked_at(from, to, false) || is_blocked_at(to, from, true));
}

/* Carries out the beginning or the end of a fault, for a store whose requests are not modeled. */
static void apply(struct member *member) {
    const struct gray *gray = &grays[member->index];
    if (gray->kind <= GRAY_APPLICATION_HANGS) {
        model.workload->hang(member, gray->kind == GRAY_DISK_HANGS, gray->until_ms);
    }
    for (uint32_t from = 0; from < world.stores_used; from++) {
        world.severed[from] = 0;
        for (uint32_t to = 0; to < world.stores_used; to++) {
            const bool is_cut = is_severed(&world.members[from], &world.members[to]);
            world.severed[from] |= is_cut ? set_of(to) : 0;
        }
    }
    network_changed();
}

static void end(struct member *member) {
    struct gray *gray = &grays[member->index];
    if (gray->until_ms == 0) {
        return;
    }
    if (gray->pinned != NULL) {
        henge_view_unpin(gray->pinned);
    }
    member->stalled_until_ms = 0;
    gray->pinned = NULL;
    gray->until_ms = 0;
    if (is_modeled()) {
        henge_watchdog_sync_end(gray->watchdog);
    } else {
        apply(member);
    }
}

void gray_begin(struct member *member, enum gray_kind kind, const struct member *other,
                uint64_t until_ms) {
    struct gray *gray = &grays[member->index];
    end(member);
    tally("faults", gray_names[kind]);
    trace(member, "FAULT %s (other end: %s)", gray_names[kind], other->name);
    gray->until_ms = until_ms;
    gray->kind = kind;
    gray->other = other;
    gray->epoch = epoch_of(member);
    if (kind == GRAY_VIEW_PINNED) {
        henge_reader_begin(member->machine.reader, &gray->pinned);
        henge_view_pin(gray->pinned);
        henge_reader_end(member->machine.reader);
    }
    if (!is_modeled()) {
        apply(member);
    }
}

void gray_inject(struct member *member) {
    const struct member *other = &world.members[draw(DICE_SCHEDULE, world.stores_used)];
    if (member->is_open) {
        gray_begin(member, (enum gray_kind)draw(DICE_SCHEDULE, GRAY_KINDS), other,
                   faults_end_ms() + draw(DICE_SCHEDULE, 10000));
    }
}

void gray_end_all(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        end(&world.members[i]);
    }
}

bool gray_is_hung(const struct member *member) {
    return has(member, GRAY_APPLICATION_HANGS);
}

bool gray_connects(const struct member *from, const struct member *to) {
    return !gray_is_hung(to) && !is_severed(from, to);
}

/* --- Evidence --- */

void gray_open(struct member *member) {
    require(henge_watchdog_create(member->machine.node, &grays[member->index].watchdog),
            "henge_watchdog_create");
}

void gray_close(struct member *member) {
    end(member);
    if (is_modeled()) {
        henge_watchdog_destroy(grays[member->index].watchdog);
    }
    grays[member->index] = (struct gray){0};
}

static void report(const struct member *from, const struct member *to, bool is_answered) {
    const struct henge_view *view;
    henge_reader_begin(from->machine.reader, &view);
    henge_watchdog_request(grays[from->index].watchdog, model_slot_of(view, to), is_answered);
    henge_reader_end(from->machine.reader);
}

bool gray_request(const struct member *from, const struct member *to, bool is_write,
                  bool is_delivered) {
    is_delivered &= gray_connects(from, to);
    if (!is_delivered || !member_is_responsive(to)) {
        grays[from->index].unanswered |= set_of(to->index);
    }
    if (is_delivered && is_write && has(to, GRAY_DISK_HANGS)) {
        henge_watchdog_sync_begin(grays[to->index].watchdog);
        return false;
    }
    return is_delivered;
}

static void probe(const struct member *from, const struct member *to) {
    member_set *unanswered = &grays[from->index].unanswered;
    const bool is_answered = member_is_responsive(to) && network_connects(from, to) &&
                             gray_connects(from, to) &&
                             !draw_chance(DICE_WRITES, world.fleet.links.loss_percent);
    report(from, to, is_answered);
    *unanswered = is_answered || to->is_retired ? *unanswered & ~set_of(to->index)
                                                : *unanswered | set_of(to->index);
}

/* As henge_watchdog_request asks: the members that have not answered, and two others. */
static void probe_all(const struct member *member) {
    const member_set unanswered = grays[member->index].unanswered;
    for (uint32_t i = 1, witnesses = 0; i < world.stores_used && unanswered != 0; i++) {
        const struct member *to = &world.members[(member->index + i) % world.stores_used];
        if (set_has(unanswered, to->index) || (!to->is_retired && witnesses++ < WITNESSES)) {
            probe(member, to);
        }
    }
}

/* Any member forwards its clients' operations to the primaries. Only the fate of those requests is
 * modeled. */
static void forward(const struct member *member, uint32_t key) {
    const struct member *primary = model_primary(member, key);
    if (primary != NULL && primary != member) {
        (void)gray_request(member, primary, false, network_connects(member, primary));
    }
}

void gray_tick(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[i];
        struct gray *gray = &grays[i];
        if (gray->until_ms <= world.now_ms) {
            end(member);
        }
        if (!is_modeled() || !model_is_serving(member) || !member->is_open) {
            continue;
        }
        /* A poll blocks on a hung disk once there is an epoch to sync. */
        if (gray_is_hung(member) ||
            (has(member, GRAY_DISK_HANGS) && epoch_of(member) != gray->epoch)) {
            member->stalled_until_ms = gray->until_ms;
        }
        if (!gray_is_hung(member)) {
            forward(member, (uint32_t)(world.now_ms / TICK_MS % MANAGED_KEYS));
        }
        if (!gray_is_hung(member) && world.now_ms % PROBE_MS == 0) {
            probe_all(member);
        }
    }
}
