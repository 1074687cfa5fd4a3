/* services/transfers/forgetting.c - with is_expendable: remembers which members this store has gone
 * on without, and whether it had a majority then. reunion.c acts on that if one of them returns.
 *
 * A *mark* says that the keys which a member had at some time are outdated. Invariant: a member
 * with a mark is neither read nor answered.
 *
 * A member that joins a minority is unknown to the majority, which therefore has no mark for it. So
 * a store without a majority also marks the members that it cannot reach, as a *question*: has the
 * member gone on without this store? That can empty only the store that asks. */
#include "services/transfers/transfers_internal.h"

static bool objects(const struct store_peer *peer) {
    return peer->keeps_data && !peer->is_out &&
           (peer->is_up || peer_is_in_a_ring(peer) || peer->holds.count > 0);
}

bool forgetting_is_agreed(const struct henge_transfers *transfers) {
    bool is_agreed = transfers->is_expendable;
    for (uint32_t i = 0; is_agreed && i < transfers->peers.count; i++) {
        is_agreed = !objects(transfers->peers.all[i]);
    }
    return is_agreed;
}

/* --- Marks --- */

uint64_t forgetting_age_ns(const struct henge_transfers *transfers, const struct forgotten *mark) {
    return mark->earlier_ns + (transfers->now_ns - mark->noted_ns);
}

/* A later mark covers the keys of an earlier one. */
static bool supersedes(const struct henge_transfers *transfers, const struct forgotten *mark,
                       const struct forgotten *known) {
    if (known->generation == 0 || mark->is_question != known->is_question) {
        return known->generation == 0 || known->is_question;
    }
    return mark->generation > known->generation ||
           (mark->generation == known->generation && !mark->is_question &&
            forgetting_age_ns(transfers, mark) < forgetting_age_ns(transfers, known));
}

void forgetting_mark(struct henge_transfers *transfers, struct store_peer *peer,
                     struct forgotten mark) {
    if (supersedes(transfers, &mark, &peer->forgotten)) {
        peer->forgotten = mark;
        peer_table_touch(&transfers->peers, peer);
        schedule_add(&transfers->schedule, CHORE_REPLAN);
    }
}

void forgetting_unmark(struct henge_transfers *transfers, struct store_peer *peer) {
    peer->forgotten = (struct forgotten){};
    schedule_add(&transfers->schedule, CHORE_REPLAN);
}

/* The ring may lose a member only after a partition has begun to heal, so what counts is the
 * majority since the member was first missed. */
static void mark_now(struct henge_transfers *transfers, struct store_peer *peer) {
    const bool had_majority = peer->missed_ns > transfers->forgetting.lacked_ns;
    forgetting_mark(transfers, peer,
                    (struct forgotten){.generation = peer->generation,
                                       .noted_ns = transfers->now_ns,
                                       .had_majority = had_majority});
}

static bool is_missed(const struct store_peer *peer) {
    return !peer->is_up || peer->is_suspect;
}

void forgetting_raise_questions(struct henge_transfers *transfers) {
    const bool lacks_majority =
        transfers->forgetting.lacks_majority && !MUTANT(MINORITY_NEVER_ASKS);
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (lacks_majority && peer != transfers->self && is_missed(peer) && peer->generation != 0 &&
            !peer->is_out && !peer->keeps_data) {
            forgetting_mark(transfers, peer,
                            (struct forgotten){.generation = peer->generation,
                                               .noted_ns = transfers->now_ns,
                                               .is_question = true});
        }
    }
}

bool forgetting_has_ignored(const struct henge_transfers *transfers, const struct store_peer *peer,
                            uint64_t age_ns) {
    return transfers->now_ns - peer->accounted_ns < age_ns && forgetting_is_agreed(transfers);
}

/* A store that starts alone has not lost the members that it has yet to meet, so they get no mark.
 * Otherwise the restart of a crashed member could empty the survivors. */
enum forgetting_outcome forgetting_judge(struct henge_transfers *transfers,
                                         struct store_peer *peer) {
    if (!transfers->is_expendable) {
        return PEER_KEPT;
    }
    if (!is_missed(peer) || peer->missed_ns == 0) {
        peer->missed_ns = is_missed(peer) ? transfers->now_ns : 0;
    }
    if (peer->is_up || peer_is_in_a_ring(peer)) {
        peer->accounted_ns = peer->is_accounted_for ? peer->accounted_ns : transfers->now_ns;
        peer->is_accounted_for = true;
        return PEER_KEPT;
    }
    if ((peer->is_out && !peer->is_accounted_for) || !forgetting_is_agreed(transfers)) {
        return PEER_KEPT;
    }
    if (peer->is_accounted_for || MUTANT(STRANGERS_FORGOTTEN)) {
        peer->is_accounted_for = false;
        mark_now(transfers, peer);
    }
    return peer_is_marked(peer) && !peer->forgotten.is_question ? PEER_FORGOTTEN : PEER_DROPPED;
}

/* --- The majority --- */

/* At the first poll, the members that are out are those of the state file. */
static void restore_marks(struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        if (transfers->peers.all[i]->is_out) {
            mark_now(transfers, transfers->peers.all[i]);
        }
    }
}

void forgetting_watch(struct henge_transfers *transfers, bool has_majority,
                      bool has_lost_majority) {
    struct forgetting *forgetting = &transfers->forgetting;
    if (!transfers->is_expendable) {
        return;
    }
    /* A process knows nothing about the time before its start. */
    if (!forgetting->has_begun) {
        forgetting->has_begun = forgetting->lacks_majority = true;
        restore_marks(transfers);
    }
    const bool has_lacked = forgetting->lacks_majority || has_lost_majority;
    forgetting->lacks_majority = !has_majority;
    if (has_lacked || forgetting->lacks_majority) {
        forgetting->lacked_ns = transfers->now_ns;
        FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
            peer->forgotten.had_majority = false;
        }
    }
}

/* A process that has restarted alone is its own majority, which proves nothing. */
bool forgetting_had_majority(const struct henge_transfers *transfers, const struct store_peer *peer,
                             uint64_t generation, uint64_t age_ns) {
    return peer->forgotten.had_majority ||
           (generation == transfers->self->generation &&
            transfers->now_ns - transfers->forgetting.lacked_ns > age_ns);
}
