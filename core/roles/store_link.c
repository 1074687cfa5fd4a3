/* core/roles/store_link.c - see store_link.h. */
#include "core/roles/store_link.h"
#include "base/hash.h"
#include "core/health/condition_posts.h"
#include "core/health/down_members.h"
#include "core/runtime/runtime_internal.h"
#include "core/storage/ring_tally.h"
#include "core/roles/role_loop.h"
#include "core/roles/store_departure.h"
#include "core/roles/store_give_up.h"
#include "core/roles/store_initialize.h"
#include "core/roles/store_record.h"
#include "core/roles/store_watch.h"
#include "core/events/subscriptions.h"
#include "membership/departure.h"
#include "membership/metadata_space.h"
#include "membership/wire/message.h"
#include "ring/zone_risk.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

size_t store_datagram_bytes_max(const struct henge_node *node) {
    return node->config.datagram_bytes - (size_t)SEAL_OVERHEAD_BYTES - MESSAGE_HEADER_BYTES;
}

/* --- Recording --- */

static void release_rings(struct store_link *link, uint32_t first, uint32_t count) {
    for (uint32_t i = first; i < first + count; i++) {
        shared_ring_release(link->rings[i].ring[HENGE_RING_CURRENT]);
        shared_ring_release(link->rings[i].ring[HENGE_RING_NEXT]);
    }
    link->rings_count -= count;
    memmove(&link->rings[first], &link->rings[first + count],
            (link->rings_count - first) * sizeof(link->rings[0]));
}

static void tally_rings(const struct henge_node *node, const struct store_link *link) {
    if (link->tally >= 0 && link->rings_recorded > 1) {
        ring_tally_published(link->tally, link->rings_recorded, !runtime_has_loop(node->runtime));
    }
}

/* In gossip mode, only the stores know how many replicas a key has. */
static void report_zone_risk(struct henge_node *node) {
    struct condition_inputs *inputs = &node->conditions.inputs;
    inputs->zone_risk = 0;
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (link->zone_risk > inputs->zone_risk) {
            inputs->zone_risk = link->zone_risk;
            inputs->zone_risk_replicas = link->replicas;
        }
    }
}

static void record_rings(struct henge_node *node, struct store_link *link) {
    const struct henge_view *view = view_set_current(&node->gossip->views);
    struct shared_ring *rings[2] = {view->ring, view->ring_next};
    for (size_t i = 0; i < HENGE_RING_ROLES_MAX; i++) {
        const struct role_rings *of_role = &view->role_rings[i];
        if (of_role->current != NULL && strcmp(of_role->role, link->role) == 0) {
            rings[HENGE_RING_CURRENT] = of_role->current;
            rings[HENGE_RING_NEXT] = of_role->next;
        }
    }
    if (link->rings_count == 0 || link->rings[link->rings_count - 1].ring[0] != rings[0] ||
        link->rings[link->rings_count - 1].ring[1] != rings[1]) {
        struct shared_ring *old =
            link->rings_count > 0
                ? shared_ring_retain(link->rings[link->rings_count - 1].ring[HENGE_RING_CURRENT])
                : NULL;
        /* STORE_TAKE never lends the last entry of a full queue, so it can be replaced. */
        const bool is_full = link->rings_count == STORE_RINGS_MAX;
        release_rings(link, link->rings_count - is_full, is_full);
        for (size_t i = 0; i < 2; i++) {
            link->rings[link->rings_count].ring[i] = shared_ring_retain(rings[i]);
        }
        link->rings[link->rings_count].number = ++link->rings_recorded;
        link->rings[link->rings_count++].follows_gap = is_full;
        tally_rings(node, link);
        store_link_wake(link);
        link->zone_risk = ring_zone_risk_update(old != NULL ? old->ring : NULL, link->zone_risk,
                                                rings[HENGE_RING_CURRENT]->ring, link->replicas);
        shared_ring_release(old);
        report_zone_risk(node);
    }
    /* Release: pairs with progress_is_up_to_date (services/transfers), which then sees
     * has_input. */
    atomic_store_explicit(&link->recorded_view, view->number, memory_order_release);
}

void store_links_published(struct henge_node *node) {
    store_departure_publish(node);
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        record_rings(node, link);
    }
}

/* A node that has lost its place waits for every store again, however late one is polled. */
static void follow_own_place(const struct henge_node *node, const struct member_change *change) {
    if (change->slot != 0 || change->before_record == NULL ||
        change->before_record->ring_state == HENGE_RING_JOINING ||
        !membership_is_awaiting_data(node->gossip->membership)) {
        return;
    }
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        link->awaits_data = true;
    }
}

void store_links_member_changed(void *context, const struct member_change *change) {
    struct henge_node *node = context;
    follow_own_place(node, change);
    if (node->store_links == NULL || change->is_forgotten || change->status < HENGE_DEAD) {
        return;
    }
    const struct member *member = membership_member(node->gossip->membership, change->slot);
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        store_link_record_change(node, link,
                                 change->is_evicted ? STORE_MEMBER_EVICTED : STORE_MEMBER_DOWN,
                                 member->record->name_hash, member_generation(member));
    }
}

bool store_links_evict(struct henge_node *node, const char *name) {
    const uint64_t member = hash64_text(name);
    bool was_awaited = false;
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        for (uint32_t i = 0; i < link->absent_count; i++) {
            if (link->absent[i] == member) {
                store_link_record_change(node, link, STORE_MEMBER_EVICTED, member, 0);
                was_awaited = true;
            }
        }
    }
    return was_awaited;
}

bool store_links_receive(struct henge_node *node, const uint8_t *message, size_t size,
                         const struct packet_source *source) {
    struct bytes_reader reader = bytes_reader_of(message, size);
    struct message_header header;
    if (node->store_links == NULL || !message_header_get(&reader, &header) ||
        header.type != MESSAGE_STORE) {
        return false;
    }
    const uint32_t instance = bytes_get_u32(&reader);
    /* Instances start at 1 in every process, so only the generation identifies the receiver. */
    if (reader.failed || source->stream != 0 ||
        source->destination_generation !=
            member_generation(membership_member(node->gossip->membership, 0))) {
        return true;
    }
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (instance != link->instance || link->datagrams.count == STORE_NOTES_MAX) {
            continue;
        }
        struct store_note *note =
            store_note_create(&node->runtime->memory, STORE_DATAGRAM,
                              message + MESSAGE_HEADER_BYTES, size - MESSAGE_HEADER_BYTES);
        if (note != NULL) {
            note->member = header.source_name_hash;
            note->generation = header.source_generation;
            store_notes_append(&link->datagrams, note);
            store_link_wake(link);
        }
    }
    return true;
}

/* --- Calls --- */

/* A node stays JOINING until the last of its stores has its data. No store sends it back there. */
static void await_data(const struct henge_node *node) {
    struct membership *membership = node->gossip->membership;
    const bool is_joining =
        membership_member(membership, 0)->record->ring_state == HENGE_RING_JOINING;
    bool awaits_data = false;
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        awaits_data |= link->awaits_data;
    }
    membership_await_data(membership, awaits_data && is_joining);
}

static void report_held_data(const struct henge_node *node) {
    enum held_data held = node->store_links == NULL ? HELD_DATA_UNKNOWN : HELD_DATA_NONE;
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        held = link->is_empty ? held : HELD_DATA_POSSIBLE;
    }
    gossip_node_set_held_data(node->gossip, held);
}

/* Each condition describes one of the stores for which it holds. */
static bool report_conditions(struct henge_node *node) {
    static const enum condition_id ids[STORE_CONDITIONS] = {
        [STORE_HANDOFF_STALLED] = CONDITION_HANDOFF_STALLED,
        [STORE_COPYING_PAUSED] = CONDITION_COPYING_PAUSED,
        [STORE_REPLICAS_DIFFER] = CONDITION_REPLICAS_DIFFER,
        [STORE_NOT_INITIALIZED] = CONDITION_DATA_NOT_INITIALIZED,
        [STORE_STORES_DIFFER] = CONDITION_STORES_DIFFER,
        [STORE_HOLDERS_MISSING] = CONDITION_HOLDERS_MISSING,
        [STORE_DISKS_MISSING] = CONDITION_DISKS_MISSING,
        [STORE_DISK_REFUSED] = CONDITION_DISK_REFUSED};
    bool has_memory = true;
    for (size_t i = 0; i < STORE_CONDITIONS; i++) {
        const struct store_link *link = node->store_links;
        while (link != NULL && link->conditions[i].cause[0] == '\0') {
            link = link->next;
        }
        has_memory &= condition_post(node, ids[i], link != NULL ? &link->conditions[i] : NULL);
    }
    return has_memory;
}

/* For henge_node_move_progress. */
static enum henge_status read_move(const struct henge_node *node, struct move_report *least_out) {
    enum henge_status status = HENGE_NOT_FOUND;
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        struct move_report report;
        uint64_t words[COUNTERS_OF(struct move_report)];
        counters_get(link->move, words, sizeof(words));
        memcpy(&report, words, sizeof(report));
        if (report.text[0] != '\0' && (status != HENGE_OK || report.percent < least_out->percent)) {
            *least_out = report;
            status = HENGE_OK;
        }
    }
    return status;
}

/* For the condition data_incomplete. */
static void report_progress(struct henge_node *node) {
    struct transfer_inputs *inputs = &node->conditions.inputs.transfers;
    inputs->has_own_store = node->store_links != NULL;
    inputs->own_percent = 100;
    inputs->own_blocker[0] = '\0';
    inputs->view_number = 0; /* sample again */
    for (const struct store_link *link = node->store_links; link != NULL; link = link->next) {
        inputs->own_percent =
            link->percent < inputs->own_percent ? link->percent : inputs->own_percent;
        if (link->blocker[0] != '\0') {
            memcpy(inputs->own_blocker, link->blocker, sizeof(link->blocker));
        }
    }
}

/* --- Calls --- */

static bool is_name_taken(const struct henge_node *node, const struct store_link *link) {
    for (const struct store_link *other = node->store_links; other != NULL; other = other->next) {
        if (other->role_id == link->role_id && other->name_id == link->name_id) {
            return true;
        }
    }
    return false;
}

/* The list is ordered by index, and a new link takes the lowest free one. */
static enum henge_status attach(struct henge_node *node, struct store_call *call) {
    struct store_link **place = &node->store_links;
    uint32_t index = 0;
    for (; *place != NULL && (*place)->index == index; place = &(*place)->next) {
        index++;
    }
    ASSERT(index < STORE_LINKS_MAX); /* the metadata has space for far fewer */
    if (store_record_reserve(node, index, call->refusal) != HENGE_OK) {
        return HENGE_FULL;
    }
    struct store_link *link =
        memory_alloc_zeroed(&node->runtime->memory, sizeof(*link), HENGE_MEMORY_CORE);
    if (link == NULL) {
        membership_release_marker(node->gossip->membership, index);
        return HENGE_NO_MEMORY;
    }
    link->instance = ++node->store_instances;
    link->index = index;
    link->replicas = call->replicas;
    link->tally = -1;
    link->initialized = HENGE_NOT_FOUND;
    link->events = call->events;
    link->alarms = call->alarms;
    store_watch_begin(node, link);
    link->awaits_data = call->awaits_data;
    link->is_empty = call->is_empty;
    link->role_id = store_id_of(call->role, "");
    for (link->name_id = store_id_of(call->name, STORE_DEFAULT_NAME); is_name_taken(node, link);
         link->name_id++) {
        link->has_name_clash = true;
    }
    (void)snprintf(link->role, sizeof(link->role), "%s", call->role);
    link->next = *place;
    *place = link;
    store_departure_publish(node);
    record_rings(node, link);
    report_progress(node);
    report_held_data(node);
    membership_can_refill(node->gossip->membership, node->config.ring_await_data != 0);
    membership_back_transfers(node->gossip->membership, call->is_restored);
    down_members_check_forgetting(node, &node->config);
    (void)condition_post(node, CONDITION_TRANSFERS_REFUSED, NULL);
    call->link = link;
    return HENGE_OK;
}

static void set_absent(struct henge_node *node, struct store_link *link, uint64_t *absent,
                       uint32_t count) {
    memory_release(&node->runtime->memory, link->absent, link->absent_count * sizeof(*absent),
                   HENGE_MEMORY_CORE);
    link->absent = absent;
    link->absent_count = count;
}

static void detach(struct henge_node *node, struct store_link *link) {
    struct memory *memory = &node->runtime->memory;
    struct store_link **place = &node->store_links;
    while (*place != link) {
        ASSERT(*place != NULL);
        place = &(*place)->next;
    }
    *place = link->next;
    release_rings(link, 0, link->rings_count);
    store_notes_clear(&link->changes, memory);
    store_notes_clear(&link->datagrams, memory);
    set_absent(node, link, NULL, 0);
    memory_release(memory, link, sizeof(*link), HENGE_MEMORY_CORE);
}

static void end_link(struct henge_node *node, const struct store_call *call, uint64_t now_ns) {
    if (call->marker != nullptr) {
        call->link->watch.is_stalled = false;
        /* At worst, a stale marker stays behind. */
        (void)store_record_announce(node, call->link, call->marker, now_ns);
    }
    membership_release_marker(node->gossip->membership, call->link->index);
    detach(node, call->link);
    report_conditions(node);
    report_progress(node);
    report_zone_risk(node);
    report_held_data(node);
    if (node->store_links != NULL) {
        await_data(node);
    } else {
        membership_can_refill(node->gossip->membership, false);
    }
}

void store_links_destroy(struct henge_node *node) {
    while (node->store_links != NULL) {
        detach(node, node->store_links);
    }
}

static void take(const struct henge_node *node, struct store_link *link, struct store_call *call) {
    if (call->skips_rings && link->rings_count > 2) {
        release_rings(link, 1, link->rings_count - 2);
        link->rings[1].follows_gap = true;
    }
    const bool is_full = link->rings_count == STORE_RINGS_MAX;
    call->rings_count = link->rings_count - is_full;
    for (uint32_t i = 0; i < call->rings_count; i++) {
        call->rings[i] = (struct store_rings){
            .ring = {link->rings[i].ring[0]->ring, link->rings[i].ring[1]->ring},
            .number = link->rings[i].number,
            .follows_gap = link->rings[i].follows_gap};
    }
    link->has_tentative_tokens =
        gossip_node_has_tentative_tokens(node->gossip) || (link->has_tentative_tokens && is_full);
    call->has_tentative_tokens = link->has_tentative_tokens;
    call->changes = link->changes;
    call->datagrams = link->datagrams;
    call->has_lost_changes = link->has_lost_changes;
    link->changes = link->datagrams = (struct store_notes){0};
    call->has_lost_majority = link->has_lost_majority;
    call->doubts = atomic_load_explicit(&link->alarms->doubts, memory_order_relaxed);
    call->gaps = atomic_load_explicit(&link->alarms->gaps, memory_order_relaxed);
    call->must_initialize = link->must_initialize;
    link->has_lost_changes = link->has_lost_majority = link->must_initialize = false;
    atomic_store_explicit(&link->has_input, is_full, memory_order_relaxed);
}

/* Returns false if there is no buffer. A datagram for a member that is gone is dropped. */
static bool send_datagram(const struct role_loop *loop, const struct henge_node *node,
                          const struct store_note *note) {
    const struct membership *membership = node->gossip->membership;
    const struct member *self = membership_member(membership, 0);
    const uint32_t slot = membership_find(membership, note->member);
    if (slot == UINT32_MAX || self->status == HENGE_LEFT || node->gossip->is_silent) {
        return true;
    }
    const struct packet_target target = {.address =
                                             membership_member(membership, slot)->record->address,
                                         .generation = note->generation,
                                         .channel = CHANNEL_GOSSIP};
    const struct message_header header = {.type = MESSAGE_STORE,
                                          .source_name_hash = self->record->name_hash,
                                          .source_generation = member_generation(self)};
    size_t capacity = 0;
    uint8_t *bytes = loop->outbox.begin(loop->outbox.context, &capacity);
    if (bytes == NULL) {
        return false;
    }
    struct bytes_writer writer = bytes_writer_of(bytes, capacity);
    message_header_put(&writer, &header);
    bytes_put(&writer, note->bytes, note->size);
    loop->outbox.commit(loop->outbox.context, &target, writer.failed ? 0 : bytes_written(&writer));
    return true;
}

static void give(const struct role_loop *loop, struct henge_node *node, struct store_call *call) {
    enum { DATAGRAMS_PER_CALL = 32 }; /* leaves send buffers for gossip */
    release_rings(call->link, 0, call->rings_released);
    for (uint32_t i = 0; i < DATAGRAMS_PER_CALL && call->outgoing->first != NULL &&
                         send_datagram(loop, node, call->outgoing->first);
         i++) {
        store_notes_drop_first(call->outgoing, &node->runtime->memory);
    }
    while (call->retired != NULL) {
        struct epoch_entry *entry = call->retired;
        call->retired = entry->next;
        epoch_retire(node->runtime->epochs, entry, entry->release);
    }
    if (call->has_absent) {
        set_absent(node, call->link, call->absent, call->absent_count);
    }
    /* An eviction may have come before the store was created. */
    for (uint32_t i = 0; call->has_absent && i < call->absent_count; i++) {
        const uint64_t generation =
            membership_evicted_generation(node->gossip->membership, call->absent[i]);
        if (generation != 0) {
            store_link_record_change(node, call->link, STORE_MEMBER_EVICTED, call->absent[i],
                                     generation);
        }
    }
}

enum henge_status store_link_call(struct role_loop *loop, struct henge_node *node,
                                  struct store_call *call, uint64_t now_ns) {
    enum henge_status status = HENGE_OK;
    switch (call->operation) {
    case STORE_ATTACH:
        return attach(node, call);
    case STORE_REFUSE:
        (void)condition_post(node, CONDITION_TRANSFERS_REFUSED, call->texts);
        break;
    case STORE_TAKE:
        take(node, call->link, call);
        return HENGE_OK;
    case STORE_RENEW:
        call->link->instance = ++node->store_instances;
        return HENGE_OK;
    case STORE_GIVE_UP_DISKS:
        return store_give_up_disks(node, call);
    case STORE_READ_MOVE:
        return read_move(node, call->move);
    case STORE_GIVE:
        give(loop, node, call);
        return HENGE_OK;
    case STORE_INITIALIZED:
    case STORE_INITIALIZE_BEGIN:
    case STORE_INITIALIZE_CHECK:
    case STORE_INITIALIZE_END:
        return store_initialize_call(node, call);
    case STORE_DETACH:
        end_link(node, call, now_ns);
        break;
    case STORE_ANNOUNCE:
        if (call->link->tally < 0) { /* a marker brings the descriptor, once there is one */
            call->link->tally = call->tally;
            tally_rings(node, call->link);
        }
        call->link->arrived = call->arrived;
        status = store_record_announce(node, call->link, call->marker, now_ns);
        break;
    case STORE_AWAIT_DATA:
        call->link->awaits_data = call->awaits_data;
        call->link->is_empty &= call->awaits_data;
        await_data(node);
        report_held_data(node);
        break;
    case STORE_LET_GO:
        store_departure_let_go(node, call);
        break;
    case STORE_FORCE_DRAIN:
        status = membership_force_drain(node->gossip->membership, now_ns);
        break;
    case STORE_CONDITION:
        call->link->conditions[call->condition] = *call->texts;
        status = report_conditions(node) ? HENGE_OK : HENGE_NO_MEMORY;
        break;
    case STORE_PROGRESS:
        call->link->percent = call->percent;
        (void)snprintf(call->link->blocker, sizeof(call->link->blocker), "%s", call->blocker);
        report_progress(node);
        break;
    }
    role_loop_touch(loop, node->id);
    gossip_node_publish_ordered(node->gossip, now_ns);
    return status;
}
