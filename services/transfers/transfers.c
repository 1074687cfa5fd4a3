/* services/transfers/transfers.c - the functions of henge/transfers.h, except for the poll.
 *
 * Limits:
 *
 * - A member cannot know about holders that neither it nor any reachable member remembers.
 * - A member that crashes after a ring change, but before the poll that saves it, hands off every
 *   range at its next start. If the crash also prevents the record of that change (state_file.c),
 *   or data_dir could not be written at all, the writes accepted for new ranges stay on that member
 *   until it owns them again or drains.
 * - A changed zone, or a weight or health that leaves the member some keys, takes effect in the
 *   current ring immediately, so the affected ranges have fewer complete replicas until they are
 *   fetched. With one replica they are incomplete meanwhile.
 * - If a holder is down and no owner is complete, for example because the last complete one has
 *   just lost the range, the surviving data is copied, but the range stays incomplete until that
 *   holder returns or is evicted.
 * - Before a fill, a member asks at most 16 others. If no copy is complete and there are more
 *   holders than that, the range can become complete before the remaining ones have handed off.
 * - If a store may hold any key, every owner fetches all of its ranges from it once. Besides a
 *   start without saved state, this happens when a member drains after a restart, unless witnesses
 *   have vouched for its disk, and to one that could accept writes while it owned the whole ring.
 * - An eviction works even after the member has dropped out of the member list, on any node whose
 *   store is waiting for it. It spreads asynchronously, so it must be repeated if that node crashes
 *   right after the call. */
#include "base/caller_struct.h"
#include "base/hash.h"
#include "base/log.h"
#include "core/events/subscriptions.h"
#include "services/transfers/key_hash.h"
#include "services/transfers/transfers_internal.h"
#include "henge/events.h"
#include <stdlib.h>
#include <string.h>

enum { EVENTS_CAPACITY = 16 };
/* How long a member with a saved refusal waits for its join, and how often it checks. */
#define PLACE_WAIT_NS (5 * NS_PER_S)
#define PLACE_CHECK_NS (20 * NS_PER_MS)

/* Every view change that can affect a transfer is accompanied by one of these events. */
static const uint32_t events_mask = 1u << HENGE_RING_CHANGED | 1u << HENGE_MEMBER_JOINED |
                                    1u << HENGE_MEMBER_UPDATED | 1u << HENGE_MEMBER_LEFT |
                                    1u << HENGE_MEMBER_FAILED | 1u << HENGE_MEMBER_EVICTED |
                                    1u << HENGE_MEMBER_SUSPECTED | 1u << HENGE_MEMBER_RECOVERED;

static uint32_t or_default(uint32_t value, uint32_t default_value) {
    return value == 0 ? default_value : value;
}

static bool options_read(const struct henge_transfers_options *given,
                         struct henge_transfers_options *options) {
    *options = (struct henge_transfers_options){.size_bytes = sizeof(*options)};
    if (!caller_struct_read(options, sizeof(*options),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_transfers_options, role),
                            given)) {
        return false;
    }
    options->name = options->name == NULL ? STORE_DEFAULT_NAME : options->name;
    options->role = options->role == NULL ? "" : options->role;
    options->replicas = or_default(options->replicas, 3);
    options->fetches_max = or_default(options->fetches_max, 8);
    options->settle_ms = or_default(options->settle_ms, 1000);
    options->keep_ms = or_default(options->keep_ms, 60000);
    return options->replicas <= HENGE_ROUTE_OWNERS_MAX && options->fetches_max <= 1024 &&
           options->settle_ms <= 600000 && options->keep_ms <= 86400000 &&
           strlen(options->role) < HENGE_LABEL_BYTES;
}

/* Returns whether the node builds the rings that the options name. */
static bool has_rings(const struct henge_transfers *transfers) {
    const struct henge_view *view;
    henge_reader_begin(transfers->reader, &view);
    const bool has_ring = ring_of(transfers, view, HENGE_RING_CURRENT) != NULL;
    henge_reader_end(transfers->reader);
    return has_ring;
}

static enum henge_status attach(struct henge_transfers *transfers,
                                const struct henge_transfers_options *options) {
    struct henge_condition_state refusal = {};
    struct store_call call = {.operation = STORE_ATTACH,
                              .refusal = &refusal,
                              .replicas = transfers->replicas,
                              .role = transfers->role,
                              .name = options->name,
                              .events = transfers->events,
                              .alarms = &transfers->alarms,
                              .is_empty = options->is_empty,
                              .is_restored = options->is_restored,
                              .awaits_data = transfers->env->config->ring_await_data != 0};
    const enum henge_status status = store_call(transfers, &call);
    transfers->link = call.link;
    if (refusal.cause[0] != '\0') {
        directory_refuse(transfers, &refusal);
    }
    if (status == HENGE_OK && call.link->has_name_clash) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: two transfers are both named '%s', so every member must create them in the "
                  "same order. Give each a distinct name",
                  transfers->env->config->name, options->name);
    }
    return status;
}

/* Returns whether this member may be one that the cluster has kept in its ring. */
static bool may_have_place(const struct henge_transfers *transfers) {
    const struct henge_view *view;
    if (!henge_node_has_majority(transfers->node)) {
        return true;
    }
    henge_reader_begin(transfers->reader, &view);
    const struct henge_ring *ring = ring_of(transfers, view, HENGE_RING_CURRENT);
    const bool is_owner = henge_ring_name(ring, henge_view_self(view)) != NULL;
    const bool is_pending = henge_view_is_ring_pending(view);
    henge_reader_end(transfers->reader);
    return is_owner || is_pending;
}

/* Returns whether a member whose disk is refused must leave (see withdraw in admission.c). It must
 * not if another disk has a place under its name. Only the cluster's ring shows that, and the join
 * that delivers it may still be in progress. */
static bool must_withdraw(const struct henge_transfers *transfers) {
    if (!disk_is_withdrawing(&transfers->disk) && !transfers->directory.is_foreign) {
        return false;
    }
    const uint64_t deadline_ns = env_now_ns(transfers->env) + PLACE_WAIT_NS;
    while (may_have_place(transfers)) {
        if (env_now_ns(transfers->env) >= deadline_ns) {
            return false;
        }
        service_pause(PLACE_CHECK_NS);
    }
    return true;
}

static uint64_t own_generation(const struct henge_transfers *transfers) {
    const struct henge_view *view;
    struct henge_member self = {0};
    henge_reader_begin(transfers->reader, &view);
    const enum henge_status status = henge_members_by_slot(view, henge_view_self(view), &self);
    henge_reader_end(transfers->reader);
    return status == HENGE_OK ? self.generation : 0;
}

static enum henge_status state_create(struct henge_transfers *transfers,
                                      const struct henge_transfers_options *options) {
    transfers->self = peer_table_get(&transfers->peers, transfers->env->config->name);
    if (transfers->self == NULL || !fetches_init(transfers) || !ownership_init(transfers)) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = state_file_load(transfers, options, own_generation(transfers));
    if (status == HENGE_CONFLICT) {
        report_refusal(transfers);
    } else if (status == HENGE_OK) {
        status = disk_counter_load(transfers, options);
    }
    creation_begin(transfers, options);
    reunion_begin(transfers, options->is_empty, own_generation(transfers));
    leftovers_begin(transfers);
    complete_begin(transfers);
    return status;
}

static enum henge_status open(struct henge_transfers *transfers,
                              const struct henge_transfers_options *options) {
    enum henge_status status =
        henge_reader_create(transfers->node, options->name, &transfers->reader);
    if (status == HENGE_OK && !has_rings(transfers)) {
        status = HENGE_INVALID;
    }
    if (status == HENGE_OK) {
        status = directory_claim(transfers, options);
    }
    if (status == HENGE_OK) {
        status = henge_events_subscribe(transfers->node, events_mask, EVENTS_CAPACITY,
                                        &transfers->events);
    }
    if (status == HENGE_OK) {
        status = attach(transfers, options);
    }
    if (status == HENGE_OK) {
        status = key_hash_begin(transfers, options);
    }
    if (status == HENGE_OK) {
        status = database_check(transfers, options);
    }
    if (status == HENGE_OK) {
        status = state_create(transfers, options);
    }
    return status == HENGE_OK ? own_marker_begin(transfers) : status;
}

enum henge_status henge_transfers_create(struct henge_node *node,
                                         const struct henge_transfers_options *given,
                                         struct henge_transfers **transfers_out) {
    struct henge_transfers_options options;
    struct memory first;
    if (!options_read(given, &options)) {
        return HENGE_INVALID;
    }
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    memory_init(&first, &node_env(node)->memory->allocator);
    struct henge_transfers *transfers =
        memory_alloc_zeroed(&first, sizeof(*transfers), HENGE_MEMORY_CORE);
    enum henge_status status = HENGE_NO_MEMORY;
    if (transfers != NULL) {
        memory_init(&transfers->memory, &first.allocator);
        transfers->node = node;
        transfers->env = node_env(node);
        transfers->peers = peer_table_of(&transfers->memory);
        transfers->replicas = options.replicas;
        transfers->sources_needed =
            options.has_quorum_writes && options.replicas > 4 ? (options.replicas + 1) / 2 : 2;
        transfers->fetches_max = options.fetches_max;
        transfers->has_quorum_writes = options.has_quorum_writes;
        transfers->is_expendable = options.is_expendable;
        transfers->maintains_arrived = options.maintains_arrived;
        transfers->has_storage_policy =
            transfers->env->config->ring_policy == HENGE_RING_POLICY_STORAGE;
        transfers->settle_ns = options.settle_ms * NS_PER_MS;
        transfers->holdings = holdings_of(&transfers->memory, &transfers->schedule);
        transfers->disk = disk_of(&transfers->memory, &transfers->schedule);
        transfers->release = release_of(options.keep_ms * NS_PER_MS);
        settled_withdraw(transfers);
        state_file_init(transfers);
        directory_init(transfers);
        memcpy(transfers->role, options.role, strlen(options.role) + 1);
        status = open(transfers, &options);
    }
    node_exit(node);
    if (status == HENGE_CONFLICT && must_withdraw(transfers)) {
        (void)!henge_node_leave(node, WITHDRAWAL_MS);
    } else if (status == HENGE_CONFLICT) {
        (void)!henge_node_prepare_restart(node, 0); /* so that henge_close does not leave */
    }
    if (status == HENGE_OK) {
        transfers->is_open = true;
        *transfers_out = transfers;
    } else if (transfers != NULL) {
        henge_transfers_destroy(transfers);
    }
    return status;
}

/* Returns whether the node, and with it the link, still exists in this process. */
static bool is_attached(const struct henge_transfers *transfers) {
    /* Relaxed: the application orders henge_node_destroy and this call. */
    return transfers->link != NULL && transfers->events->forks == registry_forks() &&
           !atomic_load_explicit(&transfers->events->has_ended, memory_order_relaxed);
}

static void detach(struct henge_transfers *transfers) {
    /* A member that has handed off everything must still advertise that when it leaves. */
    const bool is_clear = transfers->is_open && transfers->self->marker.is_clear;
    char closed[STORE_MARKER_BYTES] = "";
    if (belongs_to_store(transfers) && !is_in_memory(transfers)) {
        marker_write_closed(transfers->link, closed);
    }
    struct store_call call = {.operation = STORE_DETACH, .marker = is_clear ? nullptr : closed};
    if (transfers->is_open) {
        progress_end(transfers);
    }
    disk_counter_end(transfers);
    state_file_detach(transfers);
    store_notes_clear(&transfers->outgoing, transfers->env->memory);
    (void)store_call(transfers, &call);
}

void henge_transfers_destroy(struct henge_transfers *transfers) {
    struct memory *memory = &transfers->memory;
    struct memory last;
    if (is_attached(transfers)) {
        detach(transfers);
    }
    if (transfers->events != NULL) {
        henge_events_unsubscribe(transfers->events);
    }
    if (transfers->reader != NULL) {
        henge_reader_destroy(transfers->reader);
    }
    holdings_deinit(&transfers->holdings);
    disk_deinit(&transfers->disk);
    successors_deinit(transfers);
    debts_deinit(transfers);
    inquiries_deinit(transfers);
    takeover_deinit(transfers);
    leftovers_clear(transfers);
    settled_withdraw(transfers);
    state_file_deinit(transfers);
    directory_release(transfers);
    complete_destroy(transfers);
    last_scan_clear(&transfers->last_scan, memory);
    peer_table_deinit(&transfers->peers);
    ownership_deinit(transfers);
    fetches_deinit(transfers);
    memory_init(&last, &memory->allocator);
    store_notes_clear(&transfers->outgoing, &last);
    memory_release(&last, transfers, sizeof(*transfers), HENGE_MEMORY_CORE);
}

int henge_transfers_fd(const struct henge_transfers *transfers) {
    return henge_events_fd(transfers->events);
}

/* Evaluates a ring that no poll has seen yet, using henge.arrived. */
static bool lacks_fingerprint(const struct henge_view *view, uint32_t slot, uint64_t fingerprint) {
    struct henge_member member;
    struct henge_member self;
    if (henge_members_by_slot(view, slot, &member) != HENGE_OK ||
        henge_members_by_slot(view, henge_view_self(view), &self) != HENGE_OK) {
        return true;
    }
    const char *arrived = henge_member_metadata_get(&member, STORE_ARRIVED_KEY);
    return (self.ring_state != HENGE_RING_JOINING || member.ring_state == HENGE_RING_JOINING) &&
           (arrived == NULL || strtoull(arrived, NULL, 16) != fingerprint);
}

size_t henge_transfers_waits_for(struct henge_transfers *transfers, uint16_t *slots_out,
                                 size_t capacity) {
    const struct henge_view *view;
    size_t count = 0;
    henge_reader_begin(transfers->reader, &view);
    const struct henge_ring *next = ring_of(transfers, view, HENGE_RING_NEXT);
    const uint64_t fingerprint = henge_ring_fingerprint(next);
    const bool is_polled =
        ownership_has_begun(transfers) &&
        fingerprint == henge_ring_fingerprint(transfers->rings.of[HENGE_RING_NEXT]);
    size_t left = henge_ring_members_count(next);
    for (uint32_t slot = 0; left > 0 && slot < HENGE_NO_SLOT; slot++) {
        const char *name = henge_ring_name(next, slot);
        if (name == NULL) {
            continue;
        }
        left--;
        if (is_polled
                ? delays_member(transfers, peer_table_find(&transfers->peers, hash64_text(name)))
                : lacks_fingerprint(view, slot, fingerprint)) {
            if (count < capacity) {
                slots_out[count] = (uint16_t)slot;
            }
            count++;
        }
    }
    henge_reader_end(transfers->reader);
    return count;
}

/* --- Events --- */

static struct henge_transfer_event delete_event_of(struct range range) {
    return (struct henge_transfer_event){
        .type = HENGE_TRANSFER_DELETE, .after = range.first - 1, .until = range.last};
}

static bool next_delete(struct henge_transfers *transfers, struct henge_transfer_event *event) {
    struct range range;
    if (!successors_take_deletion(transfers, &range)) {
        release_stop_deleting(&transfers->release);
        return false;
    }
    *event = delete_event_of(range);
    return true;
}

/* With is_expendable: the deletions that need no handoff. The store waits until they are taken. */
static bool next_discard(struct henge_transfers *transfers, struct henge_transfer_event *event) {
    struct range range = RANGE_ALL;
    if (!reunion_take_deletion(transfers) && !leftovers_take_deletion(transfers, &range)) {
        return false;
    }
    *event = delete_event_of(range);
    schedule_wake(&transfers->schedule);
    subscription_signal(transfers->events);
    return true;
}

static bool has_questions(const struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < INQUIRIES_MAX; i++) {
        if (transfers->inquiries.all[i].state == INQUIRY_OPEN &&
            transfers->inquiries.all[i].round > transfers->progress.polled_clock) {
            return true;
        }
    }
    return false;
}

enum henge_status henge_transfers_next(struct henge_transfers *transfers,
                                       struct henge_transfer_event *event_out) {
    if (fetches_next_cancelled(transfers, event_out) || next_discard(transfers, event_out)) {
        return HENGE_OK;
    }
    /* A crash must find the decision on disk, or the remaining keys would be read again. */
    if (transfers->disk.must_delete && transfers->schedule.save_ns != 0 &&
        !transfers->saving.has_failed) {
        disk_deletion_issued(&transfers->disk);
        *event_out = delete_event_of(RANGE_ALL);
        return HENGE_OK;
    }
    const bool gives_up_data =
        transfers->release.may_delete || transfers->release.drain == DRAIN_DONE;
    const bool is_safe =
        gives_up_data && !transfers->progress.must_retake && progress_is_up_to_date(transfers);
    if (is_safe && transfers->release.may_delete && next_delete(transfers, event_out)) {
        return HENGE_OK;
    }
    if (is_safe && transfers->release.drain == DRAIN_DONE) {
        release_report_drained(&transfers->release);
        *event_out = (struct henge_transfer_event){.type = HENGE_TRANSFER_DRAINED};
        return HENGE_OK;
    }
    if (transfers->progress.may_fetch && schedule_has(&transfers->schedule, CHORE_FIND_FETCH)) {
        if (fetches_next(transfers, event_out)) {
            return HENGE_OK;
        }
        schedule_done(&transfers->schedule, CHORE_FIND_FETCH);
    }
    if ((gives_up_data && !is_safe) || has_questions(transfers)) {
        subscription_signal(transfers->events); /* the next poll has work */
    }
    return HENGE_EMPTY;
}

enum henge_status henge_transfers_find(struct henge_transfers *transfers, uint64_t id,
                                       struct henge_transfer_event *event_out) {
    struct fetch *fetch = fetches_find(transfers, id);
    if (fetch == NULL) {
        return HENGE_NOT_FOUND;
    }
    fetch_describe(transfers, fetch, event_out);
    return HENGE_OK;
}

enum henge_status henge_transfers_arrived(struct henge_transfers *transfers, uint64_t id) {
    struct fetch *fetch = fetches_find(transfers, id);
    if (fetch == NULL) {
        return HENGE_NOT_FOUND;
    }
    schedule_add(&transfers->schedule, CHORE_FIND_FETCH);
    if (!fetch_arrived(transfers, fetch)) {
        return HENGE_NO_MEMORY;
    }
    admission_arrived(transfers);
    return HENGE_OK;
}
