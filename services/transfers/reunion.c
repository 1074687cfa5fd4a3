/* services/transfers/reunion.c - with is_expendable: decides who is emptied when a store meets a
 * member that it has forgotten (forgetting.c).
 *
 * The store sends a notice, and ignores the member until it has the verdict:
 *
 *     the member no longer has those keys                    nothing happens
 *     it has had a majority throughout, and the store not    the store is emptied
 *     otherwise                                              the member is emptied
 *
 * A question empties the store in the second case, if the member has run without it, and otherwise
 * has no effect. So it takes two running processes to empty one, which a crash does not leave. An
 * emptied store continues under a new instance, so that all others treat it like one that has
 * restarted empty.
 *
 * A store that starts, or has been emptied, copies another's marks before it fetches. A side thus
 * keeps them when its members are replaced. A store that was absent makes the same request, which a
 * store that has forgotten it answers with a notice. */
#include "base/log.h"
#include "base/min_max.h"
#include "services/transfers/outgoing.h"

constexpr uint64_t ASK_NS = 250 * NS_PER_MS;
constexpr uint64_t NOTICE_NS = 1 * NS_PER_S;

static bool can_talk_to(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer != transfers->self && peer_is_paired(peer) && peer->marker.is_expendable &&
           !peer->is_foreign;
}

static uint8_t flags_of(const struct forgotten *mark) {
    return (mark->had_majority ? MARK_HAD_MAJORITY : 0) |
           (mark->is_question ? MARK_IS_QUESTION : 0);
}

/* --- Asking for the marks --- */

static void begin_asking(struct henge_transfers *transfers) {
    transfers->reunion.round = clock_advance(transfers);
    transfers->reunion.ask_ns = 0;
    schedule_wake(&transfers->schedule);
}

static void stop_asking(struct henge_transfers *transfers) {
    struct reunion *reunion = &transfers->reunion;
    reunion->round = reunion->from = reunion->informant = 0;
    reunion->is_inheriting = reunion->is_checking = false;
}

void reunion_begin(struct henge_transfers *transfers, bool is_empty, uint64_t generation) {
    if (transfers->is_expendable) {
        transfers->reunion = (struct reunion){.empty_generation = is_empty ? generation : 0,
                                              .is_inheriting = true,
                                              .is_checking = !is_empty,
                                              .is_suspended = !is_empty};
        begin_asking(transfers);
    }
}

void reunion_doubt(struct henge_transfers *transfers) {
    if (transfers->is_expendable) {
        transfers->reunion.is_checking = true;
        begin_asking(transfers);
    }
}

/* The store that has prevailed knows best, and then any that has had its ranges in this run. */
static const struct store_peer *choose_informant(const struct henge_transfers *transfers) {
    const struct peer_table *peers = &transfers->peers;
    const uint64_t start = hash64_pair(transfers->self->id, transfers->now_ns) % peers->count;
    const struct store_peer *chosen = nullptr;
    for (uint32_t i = 0; i < peers->count; i++) {
        const struct store_peer *peer = peers->all[(start + i) % peers->count];
        if (!can_talk_to(transfers, peer) || peer->is_stalled || peer_is_marked(peer)) {
            continue;
        }
        if (peer->id == transfers->reunion.informant) {
            return peer;
        }
        if (chosen == nullptr || (chosen->marker.digest == 0 && peer->marker.digest != 0)) {
            chosen = peer;
        }
    }
    return chosen;
}

static void ask(struct henge_transfers *transfers) {
    struct reunion *reunion = &transfers->reunion;
    const struct store_peer *informant = choose_informant(transfers);
    if (informant == nullptr) {
        stop_asking(transfers);
        return;
    }
    struct message message;
    message_start(&message, transfers, informant, STORE_ASK_MARKS);
    message.header.marks.from = reunion->from;
    message.header.marks.round = reunion->round;
    message_add(&message, &(struct store_entry){});
    message_flush(&message);
    reunion->ask_ns = transfers->now_ns + ASK_NS;
}

/* Returns the forgotten peer with the lowest id from there on, or nullptr. */
static const struct store_peer *find_marked(const struct henge_transfers *transfers,
                                            uint64_t from) {
    const struct store_peer *found = nullptr;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer_is_marked(peer) && peer->id >= from &&
            (found == nullptr || peer->id < found->id)) {
            found = peer;
        }
    }
    return found;
}

static void send_marks(struct henge_transfers *transfers, const struct store_peer *asker,
                       const struct store_header *request) {
    struct message message;
    message_start(&message, transfers, asker, STORE_MARKS);
    message.header.marks.round = request->marks.round;
    message_add(&message, &(struct store_entry){});
    const size_t capacity = store_datagram_bytes_max(transfers->node);
    const struct store_peer *peer = find_marked(transfers, request->marks.from);
    while (peer != nullptr && bytes_written(&message.writer) + MARK_BYTES_MAX <= capacity) {
        struct store_entry entry = {.mark.age_ns = forgetting_age_ns(transfers, &peer->forgotten),
                                    .flags = flags_of(&peer->forgotten),
                                    .holders_count = 1,
                                    .holders[0].generation = peer->forgotten.generation};
        memcpy(entry.holders[0].name, peer->name, sizeof(peer->name));
        message_add(&message, &entry);
        peer = peer->id == UINT64_MAX ? nullptr : find_marked(transfers, peer->id + 1);
    }
    message.header.marks.from = peer != nullptr ? peer->id : 0;
    message_flush(&message);
}

/* Returns false if out of memory. */
static bool inherit(struct henge_transfers *transfers, const struct store_entry *entry) {
    struct store_peer *peer = peer_table_get(&transfers->peers, entry->holders[0].name);
    if (peer != nullptr && peer != transfers->self) {
        roster_take_holder(transfers, peer, entry->holders[0].generation);
        forgetting_mark(transfers, peer,
                        (struct forgotten){.generation = entry->holders[0].generation,
                                           .noted_ns = transfers->now_ns,
                                           .earlier_ns = entry->mark.age_ns,
                                           .had_majority = (entry->flags & MARK_HAD_MAJORITY) != 0,
                                           .is_question = (entry->flags & MARK_IS_QUESTION) != 0});
    }
    return peer != nullptr;
}

static void take_marks(struct henge_transfers *transfers, const struct store_header *header,
                       struct bytes_reader *reader) {
    struct reunion *reunion = &transfers->reunion;
    struct store_entry entry;
    if (reunion->round == 0 || header->marks.round != reunion->round) {
        return;
    }
    for (uint32_t i = 0; reunion->is_inheriting && i < header->count; i++) {
        (void)store_entry_get(reader, header->kind, &entry);
        if (entry.holders_count > 0 && !MUTANT(MARKS_NOT_INHERITED) &&
            !inherit(transfers, &entry)) {
            return; /* the request is repeated */
        }
    }
    if (reunion->is_inheriting && header->marks.from != 0) {
        reunion->from = header->marks.from;
        begin_asking(transfers);
    } else {
        stop_asking(transfers);
    }
}

/* --- Emptying --- */

/* `winner` is the member that has prevailed with a majority, or nullptr. */
static void empty(struct henge_transfers *transfers, const struct store_peer *winner) {
    (void)store_call(transfers, &(struct store_call){.operation = STORE_RENEW});
    transfers->reunion = (struct reunion){.empty_generation = transfers->self->generation,
                                          .informant = winner != nullptr ? winner->id : 0,
                                          .is_inheriting = true,
                                          .must_empty = true,
                                          .is_suspended = true};
    begin_asking(transfers);
    holdings_miss_writes(&transfers->holdings);
    holdings_discard(&transfers->holdings);
    fetches_cancel_all(transfers);
    leftovers_clear(transfers);
    successors_end_round(transfers);
    release_disturb(&transfers->release);
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        debts_cancel(transfers, peer);
        source_interrupt(&peer->source, &transfers->memory);
        /* Its marks give way to the majority's. Without one, the other side must be emptied too. */
        if (winner != nullptr) {
            forgetting_unmark(transfers, peer);
        }
    }
    schedule_scan(&transfers->schedule);
}

static void lose_to(struct henge_transfers *transfers, const struct store_peer *peer,
                    bool had_majority) {
    log_write(transfers->env->log, HENGE_LOG_WARN,
              "%s deletes all of its keys, which may be outdated, because %s has run without it",
              transfers->self->name, peer->name);
    empty(transfers, had_majority ? peer : nullptr);
}

bool reunion_take_deletion(struct henge_transfers *transfers) {
    struct reunion *reunion = &transfers->reunion;
    if (!reunion->must_empty) {
        return false;
    }
    reunion->must_empty = false;
    reunion->has_emptied = true;
    reunion->emptied_ns = transfers->now_ns;
    leftovers_clear(transfers);
    return true;
}

/* --- Notices and verdicts --- */

static void send_notice(struct henge_transfers *transfers, struct store_peer *peer) {
    struct message message;
    message_start(&message, transfers, peer, STORE_FORGOTTEN);
    message.header.forgotten.age_ns = forgetting_age_ns(transfers, &peer->forgotten);
    message.header.forgotten.flags = flags_of(&peer->forgotten);
    message_add(&message,
                &(struct store_entry){.notice = {peer->forgotten.generation, peer->lifetime}});
    message_flush(&message);
    peer->notice.lifetime = peer->lifetime;
    peer->notice.due_ns = transfers->now_ns + NOTICE_NS;
}

/* Returns whether this store may have keys from that generation and time. The notice's time in
 * transit only makes that more likely. */
static bool has_keys_of(const struct henge_transfers *transfers, uint64_t generation,
                        uint64_t age_ns) {
    const struct reunion *reunion = &transfers->reunion;
    return generation >= reunion->empty_generation &&
           (!reunion->has_emptied || transfers->now_ns - reunion->emptied_ns > age_ns);
}

static void take_notice(struct henge_transfers *transfers, const struct store_peer *peer,
                        const struct store_header *header, const struct store_entry *entry) {
    const uint64_t age_ns = header->forgotten.age_ns;
    const uint64_t generation = entry->notice.generation;
    const bool had_majority = (header->forgotten.flags & MARK_HAD_MAJORITY) != 0;
    bool prevails = !had_majority && forgetting_had_majority(transfers, peer, generation, age_ns) &&
                    !MUTANT(MINORITY_EMPTIES_MAJORITY);
    if ((header->forgotten.flags & MARK_IS_QUESTION) != 0) {
        prevails = prevails && forgetting_has_ignored(transfers, peer, age_ns);
    } else if (!has_keys_of(transfers, generation, age_ns) || MUTANT(FORGOTTEN_KEYS_KEPT)) {
        prevails = false;
    } else if (!prevails) {
        lose_to(transfers, peer, had_majority); /* the next notice gets the verdict */
        return;
    }
    struct message message;
    message_start(&message, transfers, peer, STORE_VERDICT);
    message.header.verdict.prevails = prevails;
    message_add(&message, entry);
    message_flush(&message);
}

static void take_verdict(struct henge_transfers *transfers, struct store_peer *peer,
                         const struct store_header *header, const struct store_entry *entry) {
    if (!peer_is_marked(peer) || entry->notice.generation != peer->forgotten.generation ||
        entry->notice.lifetime != peer->lifetime) {
        return;
    }
    if (header->verdict.prevails != 0) {
        lose_to(transfers, peer, true);
    } else {
        forgetting_unmark(transfers, peer);
    }
}

bool reunion_receive(struct henge_transfers *transfers, struct store_peer *peer,
                     const struct store_header *header, struct bytes_reader *reader) {
    struct store_entry entry;
    if (!transfers->is_expendable) {
        return header->kind >= STORE_FORGOTTEN;
    }
    if (transfers->reunion.must_empty || header->count == 0) {
        return true;
    }
    if (header->kind == STORE_FORGOTTEN || header->kind == STORE_VERDICT) {
        (void)store_entry_get(reader, header->kind, &entry);
        if (header->kind == STORE_FORGOTTEN) {
            take_notice(transfers, peer, header, &entry);
        } else {
            take_verdict(transfers, peer, header, &entry);
        }
    } else if (peer_is_marked(peer)) {
        peer->notice.due_ns = 0;
    } else if (header->kind == STORE_ASK_MARKS) {
        send_marks(transfers, peer, header);
    } else if (header->kind == STORE_MARKS) {
        take_marks(transfers, header, reader);
    } else {
        return transfers->reunion.is_suspended || transfers->leftovers.doomed.count > 0;
    }
    return true;
}

/* --- Steps --- */

/* Such a process has not crashed, so either it or this store is about to be emptied. */
static bool may_prevail(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer_is_marked(peer) && !peer->forgotten.had_majority &&
           peer->generation == peer->forgotten.generation && can_talk_to(transfers, peer) &&
           !peer->is_suspect && !peer->is_stalled;
}

void reunion_review(struct henge_transfers *transfers) {
    struct reunion *reunion = &transfers->reunion;
    if (!transfers->is_expendable) {
        return;
    }
    if (transfers->leftovers.has_overflowed) {
        empty(transfers, nullptr);
    }
    if (transfers->leftovers.doomed.count > 0) {
        fetches_cancel_all(transfers);
    }
    forgetting_raise_questions(transfers);
    bool is_suspended = reunion->must_empty || reunion->is_checking;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer_is_marked(peer) && peer_is_paired(peer) && !peer->marker.is_expendable) {
            forgetting_unmark(transfers, peer); /* its keys are merged, as after an eviction */
        }
        is_suspended |= may_prevail(transfers, peer);
    }
    if (is_suspended != reunion->is_suspended) {
        reunion->is_suspended = is_suspended;
        schedule_add(&transfers->schedule, CHORE_PUBLISH | CHORE_REPLAN);
    }
}

uint64_t reunion_step(struct henge_transfers *transfers) {
    const struct reunion *reunion = &transfers->reunion;
    uint64_t next_ns = TIME_NEVER;
    if (!transfers->is_expendable) {
        return next_ns;
    }
    const bool may_ask =
        belongs_to_store(transfers) && !transfers->roster.is_pending && !reunion->must_empty;
    if (reunion->round != 0 && may_ask && reunion->ask_ns <= transfers->now_ns) {
        ask(transfers);
    }
    reunion_review(transfers);
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (!peer_is_marked(peer) || !can_talk_to(transfers, peer)) {
            continue;
        }
        if ((peer->notice.due_ns <= transfers->now_ns || peer->notice.lifetime != peer->lifetime) &&
            transfers->outgoing.count < OUTGOING_MAX) {
            send_notice(transfers, peer);
        }
        next_ns = time_earlier(next_ns, max_of(peer->notice.due_ns, transfers->now_ns + NS_PER_MS));
    }
    return reunion->round != 0 && may_ask ? time_earlier(next_ns, reunion->ask_ns) : next_ns;
}
