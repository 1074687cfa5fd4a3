/* services/transfers/progress.c - henge_transfers_poll: processes what has changed, announces this
 * store's progress, and decides when the member may become ACTIVE, leave, or delete.
 *
 *     a JOINING member   becomes ACTIVE when all joining members have their ranges
 *     a DRAINING member  may leave when the owners have taken over all its ranges (successors.c)
 *     an ACTIVE member   deletes a range that it does not own keep_ms after they have fetched it
 *
 * Neither of the last two happens if the next ring cannot spare the member (departure.c). */
#include "services/transfers/key_hash.h"
#include "services/transfers/transfers_internal.h"

/* An event can come before the view that shows the change. */
#define RECHECK_SOON_NS (20 * NS_PER_MS)
#define RECHECK_NS (1 * NS_PER_S)

/* --- Input --- */

bool progress_is_up_to_date(struct henge_transfers *transfers) {
    const struct henge_view *view;
    henge_reader_begin(transfers->reader, &view);
    const uint64_t number = henge_view_number(view);
    henge_reader_end(transfers->reader);
    /* Acquire: pairs with record_rings (core/roles/store_link.c). */
    return atomic_load_explicit(&transfers->link->recorded_view, memory_order_acquire) >= number &&
           !atomic_load_explicit(&transfers->link->has_input, memory_order_relaxed) &&
           number == transfers->schedule.scanned_view;
}

static bool take_rings(struct henge_transfers *transfers, const struct store_call *input,
                       uint32_t *released_out) {
    for (uint32_t i = 0; i < input->rings_count; i++) {
        /* The first pair is the one in use, except at the start. */
        if (!ownership_take(transfers, &input->rings[i],
                            i > 0 || !ownership_has_begun(transfers))) {
            return false;
        }
        *released_out = i;
    }
    return true;
}

static bool take_members(struct henge_transfers *transfers, const struct store_call *input) {
    const struct henge_view *view;
    for (const struct store_note *note = input->changes.first; note != NULL; note = note->next) {
        roster_note(transfers, note);
    }
    for (uint32_t i = 0; input->has_lost_changes && i < transfers->peers.count; i++) {
        const struct store_note down = {.kind = STORE_MEMBER_DOWN,
                                        .member = transfers->peers.all[i]->id};
        roster_note(transfers, &down);
    }
    henge_reader_begin(transfers->reader, &view);
    const bool has_memory =
        henge_view_number(view) == transfers->schedule.scanned_view || roster_scan(transfers, view);
    henge_reader_end(transfers->reader);
    return has_memory;
}

static void react(struct henge_transfers *transfers) {
    struct schedule *schedule = &transfers->schedule;
    if (schedule_has(schedule, CHORE_DOUBT_DISK)) {
        admission_doubt(transfers);
        reunion_doubt(transfers);
    }
    if (schedule_has(schedule, CHORE_DROP_COMPLETE)) {
        disk_drop_claim(&transfers->disk);
    }
    if (schedule_has(schedule, CHORE_DOUBT_DISK | CHORE_DROP_COMPLETE)) {
        schedule_add(schedule, CHORE_DROP_COMPLETE); /* which cancels the fills */
        holdings_miss_writes(&transfers->holdings);
        leftovers_add_all(transfers);
    }
    reunion_review(transfers);
    if (schedule_has(schedule, CHORE_ASK_NEWCOMER)) {
        schedule_add(schedule, CHORE_REPLAN);
    }
    if (schedule_has(schedule, CHORE_REPLAN)) {
        fetches_check_sources(transfers);
    }
    schedule_done(schedule, CHORE_DOUBT_DISK | CHORE_DROP_COMPLETE | CHORE_ASK_NEWCOMER);
}

static void check_readers(struct henge_transfers *transfers) {
    struct release *release = &transfers->release;
    if (!release->is_quiesced && release->view != 0 &&
        henge_node_await_readers(transfers->node, release->view, 0) == HENGE_OK) {
        release_quiesce(release);
    }
}

static bool may_fetch(const struct henge_transfers *transfers) {
    return belongs_to_store(transfers) && !transfers->creation.is_blank &&
           !transfers->roster.is_pending && !disk_is_in_doubt(&transfers->disk) &&
           !transfers->disk.must_delete && !admission_awaits_founders(transfers) &&
           !reunion_holds_up_transfers(transfers) &&
           roster_find_other_replicas(transfers) == nullptr &&
           transfers->now_ns - transfers->rings.changed_ns >= transfers->settle_ns;
}

static enum henge_status take_input(struct henge_transfers *transfers,
                                    struct store_call *input_out) {
    *input_out = (struct store_call){.operation = STORE_TAKE,
                                     .skips_rings = transfers->standby.is_on,
                                     .doubts = transfers->progress.doubts,
                                     .gaps = transfers->progress.gaps};
    if (!atomic_load_explicit(&transfers->link->has_input, memory_order_relaxed) &&
        !transfers->progress.must_retake && !transfers->roster.has_tentative_tokens &&
        !transfers->standby.is_on) {
        return HENGE_OK;
    }
    return store_call(transfers, input_out);
}

/* Process changes before datagrams, so that a receipt never cancels a debt that arose after it. */
static enum henge_status apply_input(struct henge_transfers *transfers, struct store_call *input,
                                     uint32_t *released_out) {
    struct memory *memory = transfers->env->memory;
    forgetting_watch(transfers, roster_reaches_owners(transfers), input->has_lost_majority);
    leftovers_prune(transfers);
    bool has_memory = take_rings(transfers, input, released_out);
    has_memory &= take_members(transfers, input);
    roster_update_pending(transfers, input->has_tentative_tokens);
    check_readers(transfers);
    if (has_memory) {
        creation_step(transfers, input->must_initialize);
    }
    /* The notice of an absence can come after the majority is back, which would be too late. A
     * blank disk is no different from a new one, which is not checked either. */
    if (input->has_lost_majority && transfers->disk.is_covered && !transfers->creation.is_blank) {
        schedule_add(&transfers->schedule, CHORE_DOUBT_DISK);
    }
    /* After a pause, it may have been forgotten. A minority that keeps running goes on serving. */
    if (transfers->is_expendable && input->has_lost_majority &&
        input->gaps != transfers->progress.gaps) {
        schedule_add(&transfers->schedule, CHORE_DOUBT_DISK);
    }
    /* Only the time during which the store has watched the others counts as calm. */
    if (input->gaps != transfers->progress.gaps && !MUTANT(UNWATCHED_TIME_IS_CALM)) {
        settled_withdraw(transfers);
    }
    transfers->progress.doubts = input->doubts;
    transfers->progress.gaps = input->gaps;
    react(transfers);
    has_memory = has_memory && debts_step(transfers);
    transfers->progress.may_fetch =
        has_memory && may_fetch(transfers); /* the answers depend on it */
    for (const struct store_note *note = input->datagrams.first; has_memory && note != NULL;
         note = note->next) {
        exchange_receive(transfers, note);
    }
    store_notes_clear(&input->changes, memory);
    store_notes_clear(&input->datagrams, memory);
    transfers->progress.must_retake = !has_memory;
    return has_memory ? HENGE_OK : HENGE_NO_MEMORY;
}

/* --- Output --- */

/* The gossip thread answers henge_node_evict, so it needs to know which members the store is
 * waiting for. */
static void list_missing(struct henge_transfers *transfers, struct store_call *output) {
    const struct peer_table *peers = &transfers->peers;
    uint32_t count = 0;
    for (uint32_t i = 0; i < peers->count; i++) {
        count += peer_is_missing(peers->all[i]);
    }
    output->absent = count == 0 ? NULL
                                : memory_alloc_array(transfers->env->memory, count,
                                                     sizeof(uint64_t), HENGE_MEMORY_CORE);
    for (uint32_t i = 0; output->absent != NULL && i < peers->count; i++) {
        if (peer_is_missing(peers->all[i])) {
            output->absent[output->absent_count++] = peers->all[i]->id;
        }
    }
    output->has_absent = output->absent_count == count;
    if (output->has_absent) {
        schedule_done(&transfers->schedule, CHORE_LIST_MISSING);
    }
}

static void give_output(struct henge_transfers *transfers, uint32_t rings_released) {
    struct store_call output = {.operation = STORE_GIVE,
                                .rings_released = rings_released,
                                .outgoing = &transfers->outgoing,
                                .retired = transfers->published.retired};
    if (schedule_has(&transfers->schedule, CHORE_LIST_MISSING)) {
        list_missing(transfers, &output);
    }
    if (rings_released == 0 && transfers->outgoing.count == 0 && output.retired == NULL &&
        !output.has_absent) {
        return;
    }
    if (store_call(transfers, &output) != HENGE_OK) {
        memory_release(transfers->env->memory, output.absent,
                       output.absent_count * sizeof(uint64_t), HENGE_MEMORY_CORE);
    }
    complete_hand_over(transfers, output.retired);
}

/* --- Progress --- */

/* Once all owners have been complete for keep_ms, the former owners that are up have handed off. */
static void forget_former_owners(struct henge_transfers *transfers) {
    for (struct store_peer *peer = transfers->peers.holders; peer != NULL;
         peer = peer->next_holder) {
        if (peer->is_up && peer->holds.count > 0 && peer->source.wanted.count == 0) {
            peer_table_clear_holds(&transfers->peers, peer);
            schedule_scan(&transfers->schedule);
            schedule_save_soon(&transfers->schedule, transfers->now_ns);
        }
    }
}

static void decide(struct henge_transfers *transfers, const struct outlook *outlook) {
    const struct store_peer *self = transfers->self;
    const bool is_steady = outlook->is_steady && !transfers->roster.is_pending;
    /* While the application holds too many views, a restart of an owner goes unnoticed. */
    const uint64_t views_delayed = counter_get(transfers->env->gossip.views_delayed);
    const struct release_facts facts = {
        .is_informed = self->is_up && !disk_is_in_doubt(&transfers->disk) &&
                       views_delayed == transfers->progress.views_delayed,
        .is_calm = self->state == HENGE_RING_ACTIVE && is_steady && outlook->has_next &&
                   !outlook->is_waiting,
        .lacks_successors = departure_lacks_successors(transfers),
        .has_released = self->state == HENGE_RING_ACTIVE && !transfers->roster.is_pending &&
                        transfers->successors.released.count > 0,
        .is_draining = self->state == HENGE_RING_DRAINING,
        .has_handed_off = transfers->successors.has_handed_off && self->marker.is_clear &&
                          outlook->has_next && transfers->progress.may_fetch};
    transfers->progress.views_delayed = views_delayed;
    /* For the conversion to a managed topology (core/roles/topology_link.h). */
    atomic_store_explicit(&transfers->link->is_settled,
                          is_steady && !outlook->is_waiting &&
                              holdings_have_next(&transfers->holdings),
                          memory_order_relaxed);
    if (release_decide(&transfers->release, &facts, transfers->now_ns)) {
        forget_former_owners(transfers);
    }
    holdings_expire_deleted(&transfers->holdings, transfers->now_ns);
}

/* Returns the earliest future deadline. */
static uint64_t next_time(const struct henge_transfers *transfers, bool is_soon) {
    const uint64_t now_ns = transfers->now_ns;
    const uint64_t times[] = {transfers->rings.changed_ns + transfers->settle_ns,
                              transfers->rings.changed_ns + own_marker_delay_ns(transfers),
                              transfers->rings.fingerprint_ns + own_marker_delay_ns(transfers),
                              transfers->release.clear_ns + CLEAR_SPREADS_NS,
                              transfers->inquiries.retry_ns,
                              own_marker_digest_ns(transfers),
                              transfers->release.calm_ns == TIME_NEVER
                                  ? TIME_NEVER
                                  : transfers->release.calm_ns + transfers->release.keep_ns};
    is_soon |= transfers->roster.is_pending || !transfers->release.is_quiesced ||
               schedule_has(&transfers->schedule, CHORE_PUBLISH_SOON) ||
               transfers->schedule.scanned_view == 0 || transfers->retirement.unnotified > 0;
    uint64_t next_ns = now_ns + (is_soon ? RECHECK_SOON_NS : RECHECK_NS);
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
        next_ns = times[i] > now_ns ? time_earlier(next_ns, times[i]) : next_ns;
    }
    return next_ns;
}

/* The events only indicate that the view has changed, or is about to. */
static enum henge_status read_events(struct henge_transfers *transfers, bool *had_any_out) {
    struct henge_event event;
    enum henge_status status;
    *had_any_out = false;
    while ((status = henge_events_next(transfers->events, &event)) == HENGE_OK) {
        *had_any_out = true;
        if (event.type == HENGE_MEMBER_SUSPECTED || event.type == HENGE_MEMBER_RECOVERED ||
            event.type == HENGE_RESYNC) {
            schedule_scan(
                &transfers->schedule); /* a suspicion changes the view without a new number */
        }
    }
    return status;
}

/* The rules of has_quorum_writes. Returns when they next have work. */
static uint64_t disks_step(struct henge_transfers *transfers) {
    witness_step(transfers);
    const uint64_t next_ns = admission_step(transfers);
    disk_counter_step(transfers);
    database_step(transfers);
    retirement_step(transfers);
    settled_step(transfers);
    return schedule_has(&transfers->schedule, CHORE_DOUBT_DISK) || transfers->disk.must_delete
               ? transfers->now_ns + RECHECK_SOON_NS
               : next_ns;
}

static uint64_t step(struct henge_transfers *transfers, bool is_soon) {
    struct outlook outlook;
    takeover_step(transfers);
    const uint64_t disk_ns =
        transfers->disk.id != 0 ? disks_step(transfers) : reunion_step(transfers);
    /* The other members rely on the marker, so it must not get ahead of the file. */
    if (transfers->disk.id != 0 ||
        transfers->self->marker.is_newcomer != transfers->disk.is_newcomer) {
        state_file_step(transfers);
    }
    transfers->progress.may_fetch = may_fetch(transfers);
    if (schedule_has(&transfers->schedule, CHORE_REPLAN)) {
        fetches_check_sources(transfers); /* a datagram has reported an eviction */
    }
    inquiries_step(transfers);
    schedule_done(&transfers->schedule, CHORE_REPLAN);
    schedule_add(&transfers->schedule, CHORE_FIND_FETCH);
    complete_publish(transfers);
    const uint64_t review_ns = successors_step(transfers);
    const uint64_t exchange_ns = time_earlier(review_ns, exchange_step(transfers));
    is_soon |= own_marker_step(transfers, &outlook);
    decide(transfers, &outlook);
    departure_step(transfers);
    report_step(transfers);
    move_report_step(transfers);
    quiet_step(transfers);
    is_soon |= transfers->progress.may_fetch && !transfers->inquiries.is_planned &&
               transfers->inquiries.can_open;
    return time_earlier(time_earlier(exchange_ns, disk_ns), next_time(transfers, is_soon));
}

static bool has_changes(struct henge_transfers *transfers, bool had_events) {
    if (transfers->standby.is_on) {
        return atomic_load_explicit(&transfers->link->has_input, memory_order_relaxed);
    }
    return had_events || !progress_is_up_to_date(transfers) ||
           !own_marker_shows_majority(transfers);
}

enum henge_status henge_transfers_poll(struct henge_transfers *transfers, uint64_t now_ns,
                                       uint64_t *next_ns_out) {
    bool had_events;
    uint32_t rings_released = 0;
    if (read_events(transfers, &had_events) == HENGE_STOPPED) {
        return HENGE_STOPPED;
    }
    if (!key_hash_accepts_view(transfers)) {
        transfers->progress.may_fetch = false;
        release_stop_deleting(&transfers->release);
        roster_publish_majority(transfers);
        *next_ns_out = now_ns + RECHECK_NS;
        return HENGE_OK;
    }
    atomic_store_explicit(&transfers->link->has_polled, true, memory_order_relaxed);
    transfers->now_ns = now_ns > transfers->now_ns ? now_ns : transfers->now_ns;
    roster_publish_majority(transfers);
    transfers->progress.was_idle =
        now_ns < transfers->schedule.idle_until_ns && !has_changes(transfers, had_events);
    if (transfers->progress.was_idle) {
        *next_ns_out = transfers->schedule.idle_until_ns;
        return HENGE_OK;
    }
    transfers->progress.may_fetch = false;
    release_stop_deleting(&transfers->release);
    struct store_call input;
    enum henge_status status = take_input(transfers, &input);
    if (status == HENGE_OK && standby_decide(transfers, &input)) {
        store_notes_clear(&input.datagrams, transfers->env->memory); /* their senders retry */
        *next_ns_out = now_ns + RECHECK_NS;
        schedule_sleep(&transfers->schedule, *next_ns_out);
        return HENGE_OK;
    }
    status = status == HENGE_OK ? apply_input(transfers, &input, &rings_released) : status;
    if (status == HENGE_OK) {
        *next_ns_out = step(transfers, had_events);
    } else {
        settled_withdraw(transfers);
        complete_publish(transfers);
        *next_ns_out = now_ns + RECHECK_NS;
    }
    roster_publish_majority(transfers); /* it may have been lost since the poll began */
    complete_confirm(transfers);
    state_file_step(transfers);
    creation_report(transfers);
    give_output(transfers, rings_released);
    transfers->progress.polled_clock = transfers->clock;
    transfers->progress.has_backlog = transfers->outgoing.count > 0;
    if (transfers->progress.has_backlog) {
        *next_ns_out = time_earlier(*next_ns_out, now_ns + NS_PER_MS);
    }
    schedule_sleep(&transfers->schedule, status == HENGE_OK ? *next_ns_out : 0);
    return status;
}

void progress_end(struct henge_transfers *transfers) {
    uint32_t rings_released = 0;
    struct store_call input;
    if (transfers->env->config->data_dir[0] != '\0' && take_input(transfers, &input) == HENGE_OK) {
        (void)apply_input(transfers, &input, &rings_released);
    }
    if (transfers->schedule.save_ns != TIME_NEVER) {
        schedule_save(&transfers->schedule);
    }
    state_file_step(transfers);
}
