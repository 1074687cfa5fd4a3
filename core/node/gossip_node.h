/* core/node/gossip_node.h - the gossip half of a node: the membership, the views and events derived
 * from it, and the updates for the detector. It is a sans-I/O state machine, so the simulator runs
 * it too.
 *
 * Its rules are in objects that never see the node: those of rings/ and views/, and
 * detector_updates.h. The gossip_*.c files are drivers, which connect the objects to the membership
 * and to the hooks.
 *
 * Owned by the gossip thread. Other threads read `views.current`, the live status and the
 * counters. */
#ifndef CORE_NODE_GOSSIP_NODE_H
#define CORE_NODE_GOSSIP_NODE_H

#include "core/node/counters.h"
#include "core/node/detector_updates.h"
#include "core/node/role_message.h"
#include "core/node/views/publication.h"
#include "core/node/views/slot_quarantine.h"
#include "core/node/views/view_set.h"
#include "henge/events.h"
#include "membership/detector/slot_flags.h"
#include "membership/membership.h"

/* How many events are held back until the view that shows them is published. */
enum { GOSSIP_NODE_EVENTS_PENDING = 256 };

struct gossip_node_hooks {
    void *context;
    /* Returns false if the detector's queue is full. The message is then offered again in the next
     * step. */
    bool (*to_detector)(void *context, const struct role_message *message);
    void (*on_event)(void *context, const struct henge_event *event);
    /* May be NULL. Called synchronously for every change of the table. */
    void (*on_change)(void *context, const struct member_change *change);
    /* May be NULL. The slot is the one shown in views, or HENGE_NO_SLOT. */
    void (*on_broadcast)(void *context, const struct broadcast_message *message);
    /* May be NULL. Called when readers can see a new view. `members_ns` and `ring_ns` are when its
     * members and its ring first changed, or TIME_NEVER if they are unchanged. */
    void (*on_published)(void *context, uint64_t members_ns, uint64_t ring_ns);
    /* These three are as in membership_observer. */
    void (*on_convergence)(void *context, uint64_t apart_ns);
    void (*on_removed)(void *context, const struct missing_member *member, bool is_evicted);
    void (*on_listed)(void *context, const struct listing_change *change);
    void (*on_firm_suspicion)(void *context); /* may be NULL; live_status is already updated */
    void (*on_path_change)(void *context, uint32_t slot); /* likewise */
    /* May be NULL. The node was to choose its tokens, but keeps random ones. */
    void (*on_choice_abandoned)(void *context, const char *cause);
};

/* What the application's transfers say about its data. */
enum held_data {
    HELD_DATA_UNKNOWN, /* it has no transfers */
    HELD_DATA_NONE,    /* all of them were created empty, and still wait for their ranges */
    HELD_DATA_POSSIBLE
};

struct gossip_node_settings {
    struct membership_settings membership;
    uint32_t id;
    uint8_t ring_salt[16];
    uint64_t ring_removal_delay_ns; /* may be UNTIL_REMOVED */
    uint64_t publish_window_ns;
    uint64_t publish_window_max_ns;
    uint32_t live_views_max;
    uint32_t ring_points_max;
    uint32_t token_choices; /* ring.token_choices; 0: the default, see gossip_tokens.c */
    bool has_compact_rings;
    bool has_seeds;    /* in its config, so a join is to be expected */
    bool tracks_paths; /* probe.reachability */
    /* The node has no readers until gossip_node_read. Views and rings are not built, but their
     * numbers and fingerprints advance as if they were. Read only by gossip_node_create. */
    bool is_unread;
    /* The comma-separated roles that get separate rings. Read only by gossip_node_create; may be
     * NULL. */
    const char *ring_roles;
};

/* An event that is waiting for its view. It takes 48 bytes instead of the 168 of a struct
 * henge_event, because each node has hundreds while thousands of nodes join each other. Slots are
 * node-local. */
struct pending_event {
    struct record *record; /* the member's, retained; NULL if the event concerns none */
    uint8_t type, cause, reporters;
    bool is_partitioned;
    uint16_t slot, by;
    union {
        struct {
            uint64_t generation;
            uint32_t version;
            struct henge_address address;
        } member;
        struct {
            uint64_t version_old, version_new, fingerprint;
        } ring;
    };
};

/* What the nodes of one gossip thread share. */
struct gossip_commons {
    struct memory *memory;
    struct record_pool *record_pool;
    struct ring_cache *rings;
    struct epoch_domain *epochs;
};

/* Written by the gossip thread after each step that did any work. */
struct gossip_node_counters {
    counter view_number, ring_version, ring_fingerprint, is_ring_pending, view_fingerprint;
    counter ring_installed_version;
    counter topology_epoch; /* of the newest view; 0 in gossip mode */
    counter generation, version, is_joined, is_evicted, is_partitioned, has_name_conflict;
    counter membership[COUNTERS_OF(struct membership_counters)]; /* gossip_node_membership */
    counter absences, has_majority, has_role_majority;
    counter rings_refused, rings_put_off;
    struct view_counters views;
};

struct gossip_node {
    /* Constant, except for gossip_node_reconfigure. */
    struct gossip_node_settings settings;
    struct gossip_node_hooks hooks;
    struct memory *memory;
    struct record_pool *record_pool;
    struct ring_cache *ring_cache;
    struct membership *membership;
    struct live_status *live_status;

    /* The objects. Each is written only by its own functions. */
    struct view_set views;
    struct ring_set rings;
    struct slot_map slots;
    struct slot_quarantine quarantine;
    struct view_changes view_changes;
    struct publication publication;
    struct detector_updates detector_updates;

    /* Written by gossip_placement.c. */
    struct installed_members *installed; /* NULL: the rings follow the membership */
    struct view_topology *topology; /* the newest record, whose rings are `installed`; or NULL */

    /* Written by gossip_tokens.c. */
    struct {
        uint64_t due_ns;   /* when to check again */
        uint64_t from_ns;  /* the earliest time to choose them; 0: not joined yet */
        uint64_t until_ns; /* the latest */
        bool was_choosing; /* when the rings were last published */
        bool is_activated; /* the owner has asked for ACTIVE, so the node must not wait for peers */
        enum held_data held_data;
    } tokens;

    /* Written by gossip_events.c. */
    struct {
        struct pending_event *pending;
        uint32_t count, capacity;
        uint64_t number; /* of the last one that is no longer pending */
    } events;
    struct {
        /* The two reasons for reporting a partition. Only the first one affects the protocol. */
        bool is_isolated, lacks_majority;
        bool is_sole_member;
    } partition;

    /* Written by gossip_paths.c. */
    struct {
        struct slot_flags flags; /* enum path_flags */
        enum { PATHS_NONE, PATHS_TO_OWNERS, PATHS_ALL } tracked;
        uint64_t installed_version; /* of the ring that named the owners */
    } paths;

    /* Written by gossip_slots.c. */
    bool has_unshown; /* members with a live status that the view does not show yet */

    /* Written by gossip_node.c. */
    bool has_joined; /* has ever been in a cluster */
    bool is_silent;  /* evicted, or lost its name: the detector must be silent too */
    bool is_evicted;
    bool is_detector_behind; /* its queue was full in the last step */
    uint32_t evicted_by;     /* the member that ordered it, or HENGE_NO_SLOT if unknown */
    struct henge_address name_taken_at; /* of the process that has kept this node's name */
    uint64_t deadline_ns;               /* as last returned; used to detect pauses */

    /* The time for the membership's callbacks. Set it before any call that changes `membership`. */
    uint64_t now_ns;
    struct gossip_node_counters counters;
};

/* Running a node. */

/* On return, there is a view that contains only this node. Returns NULL if out of memory. */
struct gossip_node *gossip_node_create(const struct gossip_node_settings *settings,
                                       const struct gossip_node_hooks *hooks,
                                       struct live_status *live_status,
                                       const struct gossip_commons *commons, uint64_t now_ns);
/* Every view must have been released: view_set_is_reclaimed. */
void gossip_node_destroy(struct gossip_node *node);
/* Applies the reloadable settings. */
void gossip_node_reconfigure(struct gossip_node *node, const struct gossip_node_settings *wanted,
                             uint64_t now_ns);

/* Returns true if the node needs a step. */
bool gossip_node_receive(struct gossip_node *node, const uint8_t *message, size_t bytes,
                         const struct packet_source *source, uint64_t now_ns,
                         struct outbox *outbox);
/* Handles REPORT, STREAM_PAYLOAD_DONE and STREAM_ENDED. Returns true if the node needs a step. */
bool gossip_node_message(struct gossip_node *node, const struct role_message *message,
                         uint64_t now_ns);
/* Runs the timers, updates the detector, and publishes views and events. */
void gossip_node_step(struct gossip_node *node, uint64_t now_ns, uint64_t watermark_ns,
                      struct outbox *outbox);
uint64_t gossip_node_deadline(struct gossip_node *node);

/* Publishes the counters that other threads read. */
void gossip_node_count(struct gossip_node *node);
/* Any thread. Returns the membership's counters as of the last step. */
static inline struct membership_counters gossip_node_membership(const struct gossip_node *node) {
    struct membership_counters counters;
    counters_get(node->counters.membership, &counters, sizeof(counters));
    return counters;
}

/* These assert the node's invariants, between any two calls. Only the second takes time in
 * proportion to the number of members. */
void gossip_node_verify(const struct gossip_node *node);
void gossip_node_verify_members(const struct gossip_node *node);

/* Views. */

/* Starts building views, and publishes the first. Returns false, with no effect, if out of
 * memory. */
bool gossip_node_read(struct gossip_node *node, uint64_t now_ns);
/* Publishes any changes now. If thousands of nodes in this process are joining concurrently, the
 * ring may follow later (ring_cache.h). Returns false if out of memory, or at a limit of
 * view_set.h. */
bool gossip_node_publish(struct gossip_node *node, uint64_t now_ns);
/* Publishes a change that the application has made to this node, so that it can read its own write,
 * unless view_set.h forbids that. The ring is included only if the change affects it; ring
 * changes by other members are still batched. */
void gossip_node_publish_ordered(struct gossip_node *node, uint64_t now_ns);
/* Returns when a step will next publish, or TIME_NEVER. */
uint64_t gossip_node_publish_deadline(const struct gossip_node *node);

static inline bool gossip_node_has_readers(const struct gossip_node *node) {
    return view_set_current(&node->views) != NULL;
}

/* Returns whether the members now imply a different ring from the published one. */
static inline bool gossip_node_is_ring_pending(const struct gossip_node *node) {
    return publication_has_ring(&node->publication) || ring_set_is_refused(&node->rings);
}

/* Routes. */

/* How lookups treat the member in this node-local slot, once a view shows it. */
enum slot_state gossip_node_slot_state(const struct gossip_node *node, uint32_t slot);

/* After an outage, a member's refutation may arrive before its reply. Operators are therefore
 * warned only about broken paths that last this long. */
enum { BROKEN_PATHS_HOLD_MS = 5000 };
/* Returns whether some member answers others, but not this node. */
bool gossip_node_has_broken_paths(const struct gossip_node *node);

/* Placement. */

/* Returns what the rings would be built from now. It is valid until the node changes. */
struct ring_source gossip_node_ring_source(const struct gossip_node *node, uint64_t now_ns);
/* Returns the name of a member that could not read this ring if it were installed, or NULL. */
const char *gossip_node_find_outdated(const struct gossip_node *node, uint64_t version,
                                      const void *bytes, size_t size);
/* Installs a ring from the application or from a file, like membership_install_ring. */
enum henge_status gossip_node_install_ring(struct gossip_node *node, uint64_t version,
                                           const void *bytes, size_t size, uint64_t now_ns);
/* Starts with the owners of the previous process, and publishes their ring. The results are those
 * of membership_restore_owners. */
enum henge_status gossip_node_restore_owners(struct gossip_node *node,
                                             const struct saved_owners *saved, uint64_t now_ns);
/* Adopts a topology record from the store or from a file, with the statuses of node_topology_adopt.
 * The next step publishes it. */
enum henge_status gossip_node_adopt_topology(struct gossip_node *node, const void *bytes,
                                             size_t size, uint64_t now_ns);
/* Returns the choices to save for the next start, or false if they are not final. They are valid
 * until the record changes. */
bool gossip_node_token_selection_of(const struct gossip_node *node, const uint8_t **choices_out,
                                    uint8_t *bytes_out);
/* Returns whether the node is in the queue for its tokens. One that is waiting to learn whether it
 * has data is not, since it may never. */
bool gossip_node_is_about_to_choose(const struct gossip_node *node);
/* The next step acts on it. */
void gossip_node_set_held_data(struct gossip_node *node, enum held_data held_data);
/* Like membership_set_ring_state. A node that is about to choose its tokens becomes ACTIVE once it
 * has, and any other does immediately. */
enum henge_status gossip_node_set_ring_state(struct gossip_node *node, enum henge_ring_state state,
                                             uint64_t now_ns);
/* Returns whether the published rings may have other tokens for this node than it will choose. */
bool gossip_node_has_tentative_tokens(const struct gossip_node *node);
/* Like membership_set_payload. If the node has chosen its tokens, it also chooses those of any new
 * virtual nodes. */
enum henge_status gossip_node_set_weight(struct gossip_node *node, uint16_t weight,
                                         uint64_t now_ns);

/* Events. */

void gossip_node_event_partitioned(struct gossip_node *node, bool begins);
void gossip_node_majority_set(struct gossip_node *node, bool has_majority);
/* `is_sole`: every other member has left or was evicted. */
void gossip_node_sole_member_set(struct gossip_node *node, bool is_sole);
/* The protocol stays isolated until it receives something, but a sole member is not partitioned. */
bool gossip_node_is_isolated(const struct gossip_node *node);
/* Numbers and delivers an event that names no slot. No other event may be pending. */
void gossip_node_event_emit(struct gossip_node *node, struct henge_event *event);
/* The same for an event that names this node. */
void gossip_node_event_emit_own(struct gossip_node *node, struct henge_event *event);
/* Reports that another live process has the name of the member in `slot`. Slot 0 is this node. */
void gossip_node_event_conflict(struct gossip_node *node, uint32_t slot,
                                const struct henge_address *other, uint64_t other_generation);
void gossip_node_events_flush(struct gossip_node *node);

#endif
