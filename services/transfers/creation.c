/* services/transfers/creation.c - decides to which store this member belongs: it creates one when
 * it is asked to, and otherwise adopts the best that it meets. origin.h has the rules. */
#include "base/log.h"
#include "core/events/subscriptions.h"
#include "core/diagnostics/condition_text.h"
#include "services/transfers/transfers_internal.h"
#include <inttypes.h>

#define ANSWER_CHECK_NS (10 * NS_PER_MS)

void creation_restore(struct henge_transfers *transfers, uint64_t origin) {
    transfers->creation.origin = origin;
}

/* With quorum writes, a member serves only with a majority, and a blank one has none. */
void creation_begin(struct henge_transfers *transfers,
                    const struct henge_transfers_options *options) {
    transfers->creation.is_blank = options->has_quorum_writes && !belongs_to_store(transfers) &&
                                   (options->is_empty || MUTANT(ANY_DISK_IS_BLANK));
    transfers->creation.is_restored = options->is_restored;
    transfers->creation.is_established = belongs_to_store(transfers) && !options->is_restored;
}

static void set_origin(struct henge_transfers *transfers, uint64_t origin) {
    transfers->creation.origin = origin;
    roster_origin_changed(transfers);
    schedule_add(&transfers->schedule, CHORE_REPLAN);
    schedule_save(&transfers->schedule);
    schedule_wake(&transfers->schedule);
}

/* --- Blank disks --- */

static bool is_ring_steady(const struct henge_transfers *transfers) {
    return transfers->now_ns - transfers->rings.changed_ns >= transfers->settle_ns;
}

/* Returns whether the peer's marker shows that it has no old keys, and has never had a majority. A
 * member that restarts or loses its majority is checked. */
static bool seems_blank(const struct store_peer *peer) {
    const struct marker *marker = &peer->marker;
    const bool is_unchecked = marker->is_newcomer
                                  ? marker->standing == STANDING_CHECKING
                                  : marker->standing == STANDING_TRUSTED && marker->checks == 0;
    const bool has_yet_to_serve =
        marker->missing == MARKER_NO_MAJORITY && is_unchecked && marker->digest == 0;
    return peer_is_paired(peer) && !peer->is_suspect && marker->is_covered &&
           !marker->is_restored && (marker->origin == ORIGIN_NONE || has_yet_to_serve);
}

/* A member that starts before the others owns the whole ring at first. But a blank disk has nothing
 * to hand off, so it continues as if it had started under the current rings.
 *
 * - No reader may use an earlier view, or it could find a majority later and accept a write.
 * - A crash is harmless: the file names at least what is owned, and a restarted disk is not blank.
 * - A peer's marker may be outdated, as in a partition. That peer then has its own debts, and the
 *   owners that have served with it name it as a holder, as they do to any member that starts
 *   late. */
static void forget_earlier_rings(struct henge_transfers *transfers) {
    if (!transfers->release.is_quiesced || !holdings_forget_surplus(&transfers->holdings)) {
        return;
    }
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        debts_cancel(transfers, peer);
        if (peer->holds.count > 0 && seems_blank(peer)) {
            peer_table_clear_holds(&transfers->peers, peer);
        }
    }
    peer_table_prune_holders(&transfers->peers);
    transfers->creation.has_gap = false;
}

/* It does not know what it has owned in the gap, and it records no debts for the rings that follow.
 * Both are harmless, because it stays blank until it has forgotten its earlier rings. */
void creation_skip_rings(struct henge_transfers *transfers) {
    transfers->creation.has_gap = true;
    release_outdate_views(&transfers->release);
}

/* Founders choose their tokens in turns, and enter a store only afterwards. A peer that has entered
 * one without a choice is configured to make none. */
static bool expects_token_choices(const struct henge_transfers *transfers) {
    for (uint32_t i = 0; transfers->self->has_chosen_tokens && i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (peer_is_paired(peer) && peer->state == HENGE_RING_JOINING && !peer->has_chosen_tokens &&
            peer->marker.origin == ORIGIN_NONE) {
            return true;
        }
    }
    return false;
}

/* Once a member serves, every ring change costs handoffs, and no range becomes complete before the
 * ring is steady. So a founder waits for that. Any other member is needed for writes, and waits
 * only until it has forgotten its earlier rings. */
static bool should_stay_blank(const struct henge_transfers *transfers) {
    const struct store_peer *self = transfers->self;
    if (!transfers->creation.is_blank) {
        return false;
    }
    if (transfers->creation.has_gap) {
        return true;
    }
    if (self->state == HENGE_RING_JOINING && self->is_in_ring[HENGE_RING_CURRENT]) {
        return !is_ring_steady(transfers) || transfers->roster.is_ring_pending ||
               expects_token_choices(transfers);
    }
    return !is_ring_steady(transfers) && !transfers->release.is_quiesced;
}

static void begin_serving(struct henge_transfers *transfers) {
    transfers->creation.is_blank = false;
    roster_publish_majority(transfers);
}

/* --- Creating a store --- */

static void create(struct henge_transfers *transfers) {
    const struct store_peer *self = transfers->self;
    if (transfers->disk.is_newcomer) { /* nothing precedes the first disk of a store */
        disk_take_over(&transfers->disk, 0, self->generation);
    }
    transfers->creation.has_created = true;
    set_origin(transfers, origin_of(env_wall_ms(transfers->env), self->id, self->generation));
    log_write(transfers->env->log, HENGE_LOG_INFO, "%s has initialized the store %" PRIx64,
              self->name, transfers->creation.origin);
}

static enum henge_status initialize(struct henge_transfers *transfers) {
    const enum henge_status status =
        belongs_to_store(transfers) ? HENGE_REFUSED : roster_check_no_store(transfers);
    if (status == HENGE_OK) {
        create(transfers);
    }
    return status;
}

/* The members that are up, and could found a store together. */
struct founders {
    uint32_t count;
    bool is_first;  /* this member has the lowest id, so it is the one to act */
    bool has_store; /* one of them belongs to a store, or may */
};

static struct founders founders_of(const struct henge_transfers *transfers) {
    struct founders founders = {.count = 1, .is_first = true};
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (peer != transfers->self && peer->is_up) {
            founders.count += peer_is_paired(peer);
            founders.is_first &= !peer_is_paired(peer) || peer->id > transfers->self->id;
            founders.has_store |= peer->is_in_a_store || peer->lacks_markers;
        }
    }
    return founders;
}

/* The wait for a steady ring lets members that start together see each other. */
static void create_if_configured(struct henge_transfers *transfers) {
    const struct founders founders = founders_of(transfers);
    const uint32_t wanted = transfers->env->config->topology_init_members;
    if (!founders.is_first || founders.has_store || founders.count < wanted ||
        !is_ring_steady(transfers)) {
        return;
    }
    if (!henge_node_has_majority(transfers->node) && !MUTANT(STORE_CREATES_ITSELF)) {
        return; /* for example, none of its seeds has answered */
    }
    if (is_in_memory(transfers) || MUTANT(STORE_CREATES_ITSELF)) {
        create(transfers); /* dead members have taken their data with them */
    } else if (wanted > 0) {
        (void)initialize(transfers);
    }
}

/* --- Meeting a store --- */

static struct origin_tally tally_of(const struct henge_transfers *transfers, uint64_t origin) {
    struct origin_tally tally = {.origin = origin};
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        struct marker marker = peer->marker;
        if (peer == transfers->self) { /* its marker may not have been announced yet */
            marker.origin = transfers->creation.origin;
            marker.is_established = transfers->creation.is_established;
            marker.standing = transfers->disk.standing;
        }
        if (peer->is_up) {
            origin_tally_add(&tally, &marker);
        }
    }
    return tally;
}

/* Returns a member of the store that prevails, or NULL if that is this member's own. */
static const struct store_peer *find_better(const struct henge_transfers *transfers) {
    const uint64_t own = transfers->creation.origin;
    struct origin_tally best = {.origin = own};
    const struct store_peer *found = NULL;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        const uint64_t origin = peer->marker.origin;
        if (peer == transfers->self || !peer->is_up || origin == ORIGIN_NONE || origin == own ||
            origin == best.origin) {
            continue;
        }
        best = found != NULL ? best : tally_of(transfers, own); /* only once there is a rival */
        const struct origin_tally tally = tally_of(transfers, origin);
        if (origin_prevails(&tally, &best)) {
            best = tally;
            found = peer;
        }
    }
    return found;
}

/* Nothing that it has concluded or witnessed in its own store holds in the other. */
static void yield_to(struct henge_transfers *transfers, const struct store_peer *member) {
    log_write(transfers->env->log, is_in_memory(transfers) ? HENGE_LOG_INFO : HENGE_LOG_WARN,
              "%s belongs to the store %" PRIx64 ", but has met the store %" PRIx64
              " on %s, which began separately. It joins that one: its copies are incomplete until "
              "they have been fetched, and the owners merge its keys",
              transfers->self->name, transfers->creation.origin, member->marker.origin,
              member->name);
    if (!MUTANT(STORES_MERGE_COMPLETE)) {
        schedule_add(&transfers->schedule, CHORE_DROP_COMPLETE);
    }
    if (transfers->disk.id != 0 && disk_is_admitted(&transfers->disk)) {
        disk_change_store(&transfers->disk, transfers->self->generation);
    }
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        witness_adopt(transfers, transfers->peers.all[i], 0);
    }
    transfers->creation.is_established = false;
    set_origin(transfers, member->marker.origin);
}

/* `better` is a member of the store that prevails, or NULL. */
static void meet(struct henge_transfers *transfers, const struct store_peer *better) {
    const struct own_disk *disk = &transfers->disk;
    /* A newcomer has nothing to lose, and is checked by the store that it is to enter. Any other
     * disk is checked first, since it may be refused. */
    const bool is_newcomer = disk->is_newcomer && disk_is_being_checked(disk);
    const bool has_lost = better != NULL && (is_newcomer || disk_is_admitted(disk));
    const bool must_stay =
        transfers->creation.is_established && !is_newcomer && !MUTANT(ESTABLISHED_STORE_YIELDS);
    transfers->creation.is_outranked = has_lost && must_stay;
    roster_publish_majority(transfers);
    if (has_lost && !must_stay) {
        yield_to(transfers, better);
    }
}

/* Two origins cannot both be unanimous among members that see each other, so simultaneous inits
 * converge before either is established. A restored disk that is alone may be about to join
 * another store. */
static bool is_origin_final(const struct henge_transfers *transfers) {
    bool is_unanimous = true, has_peers = false;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (peer == transfers->self || !peer->is_up || !peer_is_in_a_ring(peer)) {
            continue;
        }
        const bool agrees = peer->marker.origin == transfers->creation.origin;
        if (agrees && peer->marker.is_established) {
            return true;
        }
        is_unanimous &= agrees;
        has_peers = true;
    }
    return is_unanimous && sees_majority(transfers) &&
           (has_peers || !transfers->creation.is_restored);
}

void creation_step(struct henge_transfers *transfers, bool is_requested) {
    if (transfers->creation.is_blank) {
        forget_earlier_rings(transfers);
    }
    if (is_requested) {
        transfers->creation.answer = initialize(transfers);
        transfers->creation.must_answer = true;
    }
    /* The state file must name the store's owners, or this member could later be alone in it. */
    if (transfers->roster.is_pending) {
        return;
    }
    const struct store_peer *better = find_better(transfers);
    if (belongs_to_store(transfers)) {
        meet(transfers, better);
    } else if (better == NULL) {
        create_if_configured(transfers);
    } else if (!should_stay_blank(transfers)) { /* one marker then announces both changes */
        set_origin(transfers, better->marker.origin);
    }
    if (transfers->creation.is_blank && belongs_to_store(transfers) &&
        !should_stay_blank(transfers)) {
        begin_serving(transfers);
    }
    if (!transfers->creation.is_established && belongs_to_store(transfers) &&
        !is_in_memory(transfers)) {
        transfers->creation.is_established = is_origin_final(transfers);
    }
}

/* --- Reporting --- */

/* Such a member makes `initialize` fail. Returns NULL if there is none. */
static const struct store_peer *find_dead_member_of_store(const struct henge_transfers *transfers) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (!peer->is_up && !peer->is_out && peer->is_in_a_store) {
            return peer;
        }
    }
    return NULL;
}

static void describe_wait(const struct henge_transfers *transfers, uint32_t founders,
                          struct henge_condition_state *state) {
    const uint32_t wanted = transfers->env->config->topology_init_members;
    const struct store_peer *dead = find_dead_member_of_store(transfers);
    if (dead != NULL) {
        CONDITION_CAUSE(state,
                        "no key is available, because the members that belong to a store are "
                        "down, such as %s",
                        dead->name);
        CONDITION_REMEDY(state, "start them, or check the network; if the store has never had any "
                                "data, you can instead evict them and run 'henge init' again");
        return;
    }
    if (founders < wanted) {
        CONDITION_CAUSE(state,
                        "no key is available, because a new store needs %u members "
                        "(topology.init_members), and this one reaches %u, including itself",
                        wanted, founders);
        CONDITION_REMEDY(state, "if the cluster is new, start the other members and check their "
                                "seeds; otherwise remove that setting, and let this member reach "
                                "one that has the data");
        return;
    }
    CONDITION_CAUSE(state,
                    "no key is available, because %s has not met a member that belongs to a "
                    "store, and no new store has been initialized",
                    transfers->self->name);
    CONDITION_REMEDY(state, "if the cluster is new, run 'henge init' on one member; if it has "
                            "data, do not: check the seeds and the network, start the members "
                            "that have it, and run 'henge join HOST:PORT' here with one of them");
}

void creation_report(struct henge_transfers *transfers) {
    struct creation *creation = &transfers->creation;
    struct henge_condition_state state = {0};
    if (!belongs_to_store(transfers) && !is_in_memory(transfers)) {
        const struct founders founders = founders_of(transfers);
        if (!founders.has_store) {
            describe_wait(transfers, founders.count, &state);
        }
    }
    const uint64_t cause = state.cause[0] == '\0' ? 0 : hash64_text(state.cause);
    struct store_call post = {
        .operation = STORE_CONDITION, .condition = STORE_NOT_INITIALIZED, .texts = &state};
    if (cause != creation->cause && store_call(transfers, &post) == HENGE_OK) {
        creation->cause = cause;
    }
    struct store_call answer = {.operation = STORE_INITIALIZED, .initialized = creation->answer};
    if (creation->must_answer) {
        creation->must_answer = store_call(transfers, &answer) != HENGE_OK;
    }
}

/* --- The public functions --- */

enum henge_status henge_transfers_initialize(struct henge_transfers *transfers) {
    const enum henge_status status = initialize(transfers);
    subscription_signal(transfers->events); /* the next poll has work */
    return status;
}

static enum henge_status ask_stores(struct henge_node *node, enum store_operation operation) {
    struct store_call call = {.operation = operation};
    struct control control = {.kind = CONTROL_STORE, .store = &call};
    return node_call(node, &control);
}

enum henge_status henge_node_initialize_transfers(struct henge_node *node, unsigned timeout_ms) {
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    const uint64_t deadline_ns = env_now_ns(node_env(node)) + timeout_ms * NS_PER_MS;
    enum henge_status status = ask_stores(node, STORE_INITIALIZE_BEGIN);
    for (bool is_late = false; status == HENGE_TIMEOUT && !is_late;) {
        service_pause(ANSWER_CHECK_NS);
        is_late = env_now_ns(node_env(node)) >= deadline_ns;
        status = ask_stores(node, is_late ? STORE_INITIALIZE_END : STORE_INITIALIZE_CHECK);
    }
    node_exit(node);
    return status;
}
