/* services/sessions/sessions.c - the functions of henge/sessions.h: a session table that reads the
 * views of a node as an application does. */
#include "base/caller_struct.h"
#include "core/api/members.h"
#include "core/node/views/view.h"
#include "core/service/service.h"
#include "services/sessions/session_table.h"
#include "henge/events.h"
#include "henge/primary.h"
#include <string.h>

enum { EVENTS_CAPACITY = 64, EVENTS_READ_MAX = 2 * EVENTS_CAPACITY };

/* The events that report a change of an owner or of the current ring. */
#define EVENTS_MASK                                                                                \
    (1u << HENGE_RING_CHANGED | 1u << HENGE_MEMBER_JOINED | 1u << HENGE_MEMBER_UPDATED |           \
     1u << HENGE_MEMBER_LEFT | 1u << HENGE_MEMBER_FAILED | 1u << HENGE_MEMBER_EVICTED)

/* Not every new view is followed by an event. A change of the next ring alone has none, and events
 * overtake their view while the memory for views is used up. So the view is also checked on a
 * timer, and more often while a new ring is pending. */
#define RECHECK_NS (1 * NS_PER_S)
#define RECHECK_PENDING_NS (50 * NS_PER_MS)

struct henge_sessions {
    struct memory memory;
    struct henge_reader *reader;
    struct henge_events *events;
    enum henge_ring_which which;
    bool follows_primary;
    uint64_t view_number; /* the view that the table has seen */
    uint64_t placement;   /* and its placement_of */
    bool needs_sweep;     /* a session was opened at an owner that the table has not seen */
    struct session_table table;
};

const char *henge_session_cause_text(enum henge_session_cause cause) {
    static const char *const texts[] = {"rebalanced", "failed", "left", "restarted", "unowned"};
    return (unsigned)cause < sizeof(texts) / sizeof(texts[0]) ? texts[cause] : "unknown";
}

static uint32_t or_default(uint32_t value, uint32_t default_value) {
    return value == 0 ? default_value : value;
}

static bool options_read(const struct henge_sessions_options *given,
                         struct henge_sessions_options *options) {
    *options = (struct henge_sessions_options){.size_bytes = sizeof(*options)};
    if (!caller_struct_read(options, sizeof(*options),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_sessions_options, ring),
                            given)) {
        return false;
    }
    options->name = options->name == NULL ? "sessions" : options->name;
    options->sessions_max = or_default(options->sessions_max, 65536);
    options->moves_per_second = or_default(options->moves_per_second, 1000);
    options->calm_ms = or_default(options->calm_ms, 30000);
    return options->sessions_max <= SESSIONS_MAX && options->moves_per_second <= 1000000 &&
           options->calm_ms <= 600000 &&
           (unsigned)options->ring <=
               (options->follows_primary ? HENGE_RING_CURRENT : HENGE_RING_NEXT);
}

static uint32_t hash_of_name(const char *name) {
    return (uint32_t)henge_ring_hash(name, strlen(name));
}

static bool uses_primaries(const struct henge_sessions *sessions, const struct henge_view *view) {
    return sessions->follows_primary && henge_view_epoch(view) != 0;
}

/* Returns a value that changes whenever a key may have a different owner. */
static uint64_t placement_of(const struct henge_sessions *sessions, const struct henge_view *view) {
    return uses_primaries(sessions, view)
               ? henge_view_epoch(view)
               : henge_ring_fingerprint(henge_view_ring(view, sessions->which));
}

static bool is_marked_down(const struct henge_view *view, uint32_t slot) {
    const uint32_t index = view_topology_index(view->topology, slot);
    return index != HENGE_NO_SLOT && view->topology->record.members[index].status == TOPOLOGY_DOWN;
}

/* This process serves its own sessions for as long as it runs, whatever its node's generation. An
 * evicted member is listed as LEFT, but counts as failed because it did not leave voluntarily. */
static struct owner_observation observe(const struct henge_view *view,
                                        const struct henge_ring *ring,
                                        const struct henge_member *member) {
    const uint32_t generation = member->is_self ? 0 : (uint32_t)member->generation;
    return (struct owner_observation){
        .slot = member->slot,
        .process = {.name = hash_of_name(member->name), .generation = generation},
        .status = member_is_evicted(view, member->slot) ? HENGE_DEAD : member->status,
        .is_in_ring = henge_ring_name(ring, member->slot) != NULL};
}

/* A ring can name a member that the view does not list: an installed ring, for example. */
static struct owner_observation observe_absent(const struct henge_ring *ring, uint32_t slot) {
    return (struct owner_observation){.slot = slot,
                                      .process.name = hash_of_name(henge_ring_name(ring, slot)),
                                      .status = HENGE_DEAD,
                                      .is_in_ring = true,
                                      .is_absent = true};
}

/* Updates the owners from the view, and starts a sweep if any session may have to move. */
static void scan_view(struct henge_sessions *sessions, const struct henge_view *view,
                      uint64_t now_ns) {
    const struct henge_ring *ring = henge_view_ring(view, sessions->which);
    struct owner_table *owners = &sessions->table.owners;
    const uint32_t count_before = owners->count;
    size_t unseen = henge_ring_members_count(ring);
    struct henge_member member;
    bool has_changed = sessions->needs_sweep || placement_of(sessions, view) != sessions->placement;
    owner_table_scan_begin(owners);
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        struct owner_observation observed = observe(view, ring, &member);
        if (uses_primaries(sessions, view) && observed.status != HENGE_LEFT &&
            is_marked_down(view, member.slot)) {
            observed.status = HENGE_DEAD;
        }
        has_changed |= owner_table_observe(owners, &observed, now_ns);
        unseen -= observed.is_in_ring;
    }
    for (uint32_t slot = 0; unseen > 0 && slot < HENGE_NO_SLOT; slot++) {
        if (henge_ring_name(ring, slot) != NULL && owner_table_find(owners, slot) == NULL) {
            const struct owner_observation observed = observe_absent(ring, slot);
            has_changed |= owner_table_observe(owners, &observed, now_ns);
            unseen--;
        }
    }
    if (has_changed || owners->count != count_before) {
        session_table_sweep(&sessions->table);
    }
    sessions->needs_sweep = false;
    sessions->placement = placement_of(sessions, view);
}

static void sessions_free(struct henge_sessions *sessions) {
    if (sessions->events != NULL) {
        henge_events_unsubscribe(sessions->events);
    }
    if (sessions->reader != NULL) {
        henge_reader_destroy(sessions->reader);
    }
    session_table_deinit(&sessions->table);
    struct memory last;
    memory_init(&last, &sessions->memory.allocator);
    memory_release(&last, sessions, sizeof(*sessions), HENGE_MEMORY_CORE);
}

enum henge_status henge_sessions_create(struct henge_node *node,
                                        const struct henge_sessions_options *given,
                                        struct henge_sessions **sessions_out) {
    struct henge_sessions_options options;
    if (!options_read(given, &options)) {
        return HENGE_INVALID;
    }
    struct henge_reader *reader;
    enum henge_status status = henge_reader_create(node, options.name, &reader);
    if (status != HENGE_OK) {
        return status;
    }
    struct memory first;
    memory_init(&first, &node_env(node)->memory->allocator);
    struct henge_sessions *sessions =
        memory_alloc_zeroed(&first, sizeof(*sessions), HENGE_MEMORY_CORE);
    if (sessions == NULL) {
        henge_reader_destroy(reader);
        return HENGE_NO_MEMORY;
    }
    sessions->reader = reader;
    sessions->which = options.ring;
    sessions->follows_primary = options.follows_primary;
    const uint32_t mask = EVENTS_MASK | (options.follows_primary ? 1u << HENGE_EPOCH_CHANGED : 0);
    memory_init(&sessions->memory, &first.allocator);
    status = session_table_init(&sessions->table, &sessions->memory, &options)
                 ? henge_events_subscribe(node, mask, EVENTS_CAPACITY, &sessions->events)
                 : HENGE_NO_MEMORY;
    if (status != HENGE_OK) {
        sessions_free(sessions);
        return status;
    }
    /* Only the members that are in the ring by now are exempt from calm_ms. */
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    scan_view(sessions, view, 0);
    henge_reader_end(reader);
    *sessions_out = sessions;
    return HENGE_OK;
}

void henge_sessions_destroy(struct henge_sessions *sessions) {
    sessions_free(sessions);
}

int henge_sessions_fd(const struct henge_sessions *sessions) {
    return henge_events_fd(sessions->events);
}

enum henge_status henge_sessions_open(struct henge_sessions *sessions, uint64_t hash, void *context,
                                      uint64_t *id_out) {
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(sessions->reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, sessions->which);
    struct owner_observation owner = {.slot = uses_primaries(sessions, view)
                                                  ? henge_view_primary(view, hash, NULL)
                                                  : henge_ring_owner_hash(ring, hash)};
    if (henge_members_by_slot(view, owner.slot, &member) == HENGE_OK) {
        owner = observe(view, ring, &member);
    } else if (owner.slot != HENGE_NO_SLOT) {
        owner = observe_absent(ring, owner.slot);
    }
    /* This view may be newer than the last poll's, and the change may be undone before the next
     * poll, which would then see no difference. */
    const struct owner *seen = owner_table_find(&sessions->table.owners, owner.slot);
    sessions->needs_sweep |= placement_of(sessions, view) != sessions->placement ||
                             (seen != NULL ? !process_equals(seen->process, owner.process)
                                           : owner.slot != HENGE_NO_SLOT);
    henge_reader_end(sessions->reader);
    return session_table_open(&sessions->table, hash, context, &owner, id_out);
}

enum henge_status henge_sessions_close(struct henge_sessions *sessions, uint64_t id) {
    struct session *session = session_table_find(&sessions->table, id);
    if (session == NULL) {
        return HENGE_NOT_FOUND;
    }
    session_table_close(&sessions->table, session);
    return HENGE_OK;
}

uint32_t henge_sessions_owner(const struct henge_sessions *sessions, uint64_t id) {
    const struct session *session = session_table_find(&sessions->table, id);
    return session == NULL ? (uint32_t)HENGE_NO_SLOT : session->owner;
}

/* The view has everything that the events report, except the leave of a member that it no longer
 * lists. */
static enum henge_status read_events(struct henge_sessions *sessions) {
    struct henge_event event;
    enum henge_status status = HENGE_OK;
    for (int i = 0; i < EVENTS_READ_MAX && status == HENGE_OK; i++) {
        status = henge_events_next(sessions->events, &event);
        if (status == HENGE_OK && event.type == HENGE_MEMBER_LEFT && event.slot < HENGE_NO_SLOT) {
            const struct process process = {.name = hash_of_name(event.name),
                                            .generation = (uint32_t)event.generation};
            owner_table_note_leave(&sessions->table.owners, event.slot, process);
        }
    }
    return status == HENGE_STOPPED ? HENGE_STOPPED : HENGE_OK;
}

enum henge_status henge_sessions_poll(struct henge_sessions *sessions, uint64_t now_ns,
                                      uint64_t *next_ns_out) {
    const struct henge_view *view;
    if (read_events(sessions) == HENGE_STOPPED) {
        return HENGE_STOPPED;
    }
    henge_reader_begin(sessions->reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, sessions->which);
    if (henge_view_number(view) != sessions->view_number) {
        sessions->view_number = henge_view_number(view);
        scan_view(sessions, view, now_ns);
    }
    const bool awaits_ring = sessions->which == HENGE_RING_NEXT && henge_view_is_ring_pending(view);
    const uint64_t recheck_ns = now_ns + (awaits_ring ? RECHECK_PENDING_NS : RECHECK_NS);
    sessions->table.primaries = uses_primaries(sessions, view) ? view : NULL;
    const uint64_t poll_ns = session_table_poll(&sessions->table, ring, now_ns);
    sessions->table.primaries = NULL;
    *next_ns_out = poll_ns < recheck_ns ? poll_ns : recheck_ns;
    henge_reader_end(sessions->reader);
    return HENGE_OK;
}

enum henge_status henge_sessions_next(struct henge_sessions *sessions,
                                      struct henge_session_event *event_out) {
    return session_table_next(&sessions->table, event_out);
}
