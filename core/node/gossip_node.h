/* core/node/gossip_node.h - the gossip half of a node: the membership, the views and events derived
 * from it, and the updates for the detector. It is a sans-I/O state machine, so the simulator runs
 * it too.
 *
 * Owned by the gossip thread. Other threads read `view`, the live status and the counters. */
#ifndef CORE_NODE_GOSSIP_NODE_H
#define CORE_NODE_GOSSIP_NODE_H

#include "base/epoch.h"
#include "core/node/counters.h"
#include "core/node/live_status.h"
#include "core/node/publication.h"
#include "core/node/role_message.h"
#include "core/node/view.h"
#include "henge/events.h"
#include "membership/membership.h"

enum {
    GOSSIP_NODE_EVENTS_PENDING = 256, /* held back until the view that shows them is published */
    GOSSIP_NODE_VIEW_CHANGES = 16,    /* beyond that the next view compares all members */
    GOSSIP_NODE_EVENTS_KEPT = 1,      /* the idle capacity; it grows during a burst */
    GOSSIP_NODE_DIRTY_LISTED = 128,   /* beyond that, all marks are scanned */
};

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
    void (*on_convergence)(void *context, uint64_t apart_ns); /* as in membership_observer */
    void (*on_firm_suspicion)(void *context); /* may be NULL; live_status is already updated */
};

struct gossip_node_settings {
    struct membership_settings membership;
    uint32_t id;
    uint8_t ring_salt[16];
    uint64_t ring_removal_delay_ns;
    uint64_t publish_window_ns;
    uint64_t publish_window_max_ns;
    uint32_t live_views_max;
    uint32_t ring_points_max;
    uint32_t token_choices; /* candidates per virtual node; 1: always use the first */
    bool has_compact_rings;
    /* The node has no readers until gossip_node_read. Views and rings are not built, but their
     * numbers and fingerprints advance as if they were. */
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

struct ring_roles {
    char names[HENGE_RING_ROLES_MAX][HENGE_LABEL_BYTES];
    struct role_rings rings[HENGE_RING_ROLES_MAX];
    size_t count;
};

/* What the nodes of one gossip thread share. */
struct gossip_commons {
    struct memory *memory;
    struct record_store *store;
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
    counter views_published, views_reclaimed, views_delayed, rings_refused, rings_put_off;
    counter oldest_view_address, oldest_view_retired_ns; /* of retired[0]; 0 = none */
};

struct gossip_node {
    struct gossip_node_settings settings;
    struct gossip_node_hooks hooks;
    struct memory *memory;
    struct record_store *store;
    struct ring_cache *rings;
    struct epoch_domain *epochs;
    struct membership *membership;
    struct live_status *live_status;

    /* The view. */
    _Atomic(struct henge_view *) view;
    uint16_t *shown_slots; /* by local slot: the slot shown in views + 1; 0: none yet */
    uint32_t shown_slots_capacity;
    struct shared_ring *ring;      /* the current ring */
    struct shared_ring *ring_next; /* the same object while no member is joining or draining */
    struct ring_roles *roles;      /* NULL: none */
    /* The members of the installed ring, or NULL if the rings follow the membership. */
    struct installed_members *installed;
    struct view_topology *topology; /* the newest record, whose rings are `installed`; or NULL */
    /* Sums over the other live members in the current ring: see gossip_node_ring_note. */
    struct live_sums {
        uint64_t hashes, points, count;
    } live_sums;
    struct publication publication;
    uint64_t members_changed_ns;                     /* the first change since the last view */
    uint16_t view_changes[GOSSIP_NODE_VIEW_CHANGES]; /* slots that have changed since the view */
    uint32_t view_changes_count;                     /* may exceed the array: see view_build.c */
    bool has_unshown;               /* members with a live status that the view does not show yet */
    uint64_t publish_not_before_ns; /* after a failed publication */
    uint64_t ring_not_before_ns;    /* after a ring exceeded the build budget */
    uint64_t removal_ns; /* when the next DEAD member leaves the ring, TIME_NEVER = none */
    uint64_t view_number;
    uint32_t view_absences;     /* of that view, which a node without readers does not build */
    uint64_t ring_publications; /* includes rings that turned out to be unchanged */
    uint64_t ring_version;
    uint64_t ring_fingerprint;
    uint64_t ring_installed_version; /* of the current ring; 0: it follows the membership */
    bool is_ring_refused;  /* the members have too many points, so the last ring is kept */
    bool is_epoch_pending; /* no view has `topology` yet */
    bool is_ring_torn;     /* memory ran out after only some rings were rebuilt; no view has them */
    /* Some forgotten slots are not in slots_waiting, either because memory ran out, or because the
     * node has no readers and they can be freed at the end of the call. */
    bool has_forgotten;
    uint32_t retired_count, retired_capacity;
    struct henge_view **retired; /* not yet reclaimed, oldest first; view_limits.h */

    /* token_selection.c: when to check again, and the earliest and latest times to choose the
     * tokens. */
    uint64_t tokens_due_ns;
    uint64_t tokens_from_ns; /* 0: not joined yet */
    uint64_t tokens_until_ns;

    /* Forgotten slots that are waiting for the views that reference them to be reclaimed. */
    struct slot_wait {
        uint32_t slot;
        uint64_t view_number;      /* the last view that may reference it, if only in its ring */
        uint64_t ring_publication; /* the first ring that does not */
    } * slots_waiting;
    uint32_t slots_waiting_count, slots_waiting_capacity;
    struct slot_wait forgotten_last;

    /* State that the detector has yet to receive. It is offered until the queue accepts it. */
    uint8_t *peer_dirty;     /* PEER_DIRTY_*, two bits by slot; members_max */
    uint16_t *dirty_slots;   /* the list of dirty slots */
    uint32_t dirty_capacity; /* up to GOSSIP_NODE_DIRTY_LISTED */
    uint32_t dirty_count;    /* all dirty slots */
    uint32_t dirty_unlisted; /* dirty slots that are not in the list */
    bool generation_dirty;
    bool checksums_dirty; /* the ring or the cluster-wide settings have changed */
    bool is_silent;       /* evicted, or lost its name: the detector must be silent too */
    bool is_evicted;
    /* The two reasons for reporting a partition. Only the first one affects the protocol. */
    bool is_isolated, lacks_majority, is_sole_member;
    uint32_t evicted_by; /* the member that ordered it, or HENGE_NO_SLOT if unknown */
    struct henge_address name_taken_at; /* of the process that has kept this node's name */
    bool has_joined;                    /* has ever been in a cluster */
    bool is_detector_behind;            /* its queue was full */
    uint64_t fingerprint_sent;

    /* The events of this iteration. */
    struct pending_event *events;
    uint32_t events_count, events_capacity;
    uint64_t event_number; /* of the last one that is no longer pending */

    uint64_t now_ns;      /* of the call in progress, for the observer */
    uint64_t deadline_ns; /* as last returned; used to detect pauses */
    struct gossip_node_counters counters;
};

/* On return, there is a view that contains only this node. Returns NULL if out of memory. */
struct gossip_node *gossip_node_create(const struct gossip_node_settings *settings,
                                       const struct gossip_node_hooks *hooks,
                                       struct live_status *live_status,
                                       const struct gossip_commons *commons, uint64_t now_ns);
/* Starts building views, and publishes the first. Returns false, with no effect, if out of
 * memory. */
bool gossip_node_read(struct gossip_node *node, uint64_t now_ns);
/* Every retired view must have been reclaimed: gossip_node_is_reclaimed. */
void gossip_node_destroy(struct gossip_node *node);
bool gossip_node_is_reclaimed(const struct gossip_node *node);

void gossip_node_receive(struct gossip_node *node, const uint8_t *message, size_t bytes,
                         const struct packet_source *source, uint64_t now_ns,
                         struct outbox *outbox);
/* Handles REPORT, STREAM_PAYLOAD_DONE and STREAM_ENDED. Returns true if the node needs a step. */
bool gossip_node_message(struct gossip_node *node, const struct role_message *message,
                         uint64_t now_ns);
/* Runs the timers, updates the detector, and publishes views and events. */
void gossip_node_step(struct gossip_node *node, uint64_t now_ns, uint64_t watermark_ns,
                      struct outbox *outbox);
uint64_t gossip_node_deadline(struct gossip_node *node);

/* Publishes any changes now. If thousands of nodes in this process are joining concurrently, the
 * ring may follow later (ring_cache.h). Returns false if out of memory, or at a limit of
 * view_limits.h. */
bool gossip_node_publish(struct gossip_node *node, uint64_t now_ns);

/* Publishes a change that the application has made to this node, so that it can read its own write,
 * unless view_limits.h forbids that. The ring is included only if the change affects it; ring
 * changes by other members are still batched. */
void gossip_node_publish_ordered(struct gossip_node *node, uint64_t now_ns);
/* Returns whether the members now imply a different ring from the published one. */
bool gossip_node_is_ring_pending(const struct gossip_node *node);
/* Any thread. Returns the membership's counters as of the last step. */
static inline struct membership_counters gossip_node_membership(const struct gossip_node *node) {
    struct membership_counters counters;
    counters_get(node->counters.membership, &counters, sizeof(counters));
    return counters;
}

/* view_build.c: the members of a view. */
void gossip_node_view_changed(struct gossip_node *node, const struct member_change *change);
/* Builds everything except the numbers and rings. `before` is the last view, or NULL. Returns NULL
 * if out of memory. */
struct henge_view *gossip_node_view_build(struct gossip_node *node,
                                          const struct henge_view *before);
void gossip_node_view_free(struct gossip_node *node, struct henge_view *view);

/* gossip_view.c: publishes a view if one is due. */
void gossip_node_publish_due(struct gossip_node *node, uint64_t now_ns);
uint64_t gossip_node_publish_deadline(const struct gossip_node *node);
bool gossip_node_first_view(struct gossip_node *node, uint64_t now_ns);
void gossip_node_last_view(struct gossip_node *node);
/* Publishes the counters that other threads read. */
void gossip_node_count(struct gossip_node *node);
/* Returns whether the current view contains this generation of the member. */
bool gossip_node_is_shown(const struct gossip_node *node, uint32_t slot);

/* gossip_slots.c. Maps a node-local slot to the slot shown in views and events. Returns
 * HENGE_NO_SLOT while there are no readers, and until a view shows the member. */
uint32_t gossip_node_shown_slot(const struct gossip_node *node, uint32_t slot);
/* Assigns a shown slot to every member, before a view is built. Returns false if out of memory. */
bool gossip_node_slots_take(struct gossip_node *node);
/* After the last view. */
void gossip_node_slots_release(struct gossip_node *node);
void gossip_node_slot_forgotten(struct gossip_node *node, uint32_t slot);
/* Called when a ring is replaced: every view up to the current one may reference its members. */
void gossip_node_slots_ring_published(struct gossip_node *node);
/* Frees the slots that no view or ring references any more. */
void gossip_node_slots_free(struct gossip_node *node);

/* gossip_ring.c: rebuilds the rings from the current members. Returns false if out of memory. */
bool gossip_node_ring_renew(struct gossip_node *node, uint64_t now_ns);
/* Returns whether another node has already built the current ring, or the budget allows building it
 * now. If so, the caller is assumed to build it. */
bool gossip_node_ring_is_affordable(const struct gossip_node *node, uint64_t now_ns);
/* Updates only the number and the fingerprint of the current ring. */
void gossip_node_ring_renew_unread(struct gossip_node *node, uint64_t now_ns);
/* Maintains live_sums, which usually spare a node without readers a scan of its table. */
void gossip_node_ring_note(struct gossip_node *node, const struct member_change *change);
void gossip_node_rings_release(struct gossip_node *node);
void shared_ring_release(struct gossip_node *node, struct shared_ring *ring); /* NULL is ignored */
/* Returns false if out of memory. */
bool gossip_node_roles_create(struct gossip_node *node, const char *text);
void gossip_node_roles_destroy(struct gossip_node *node);
/* Writes the members of one of the two rings to an array sized for all slots, and returns their
 * number. */
size_t gossip_node_ring_gather(const struct gossip_node *node, enum henge_ring_which which,
                               uint64_t now_ns, struct ring_member *members_out);
/* Hashes all fields of a record that affect the ring. */
uint64_t gossip_node_ring_hash(struct record *record, uint32_t slot);
struct ring_member gossip_node_ring_member(const struct record *record, uint32_t slot);
struct ring_parameters gossip_node_ring_parameters(const struct gossip_node *node,
                                                   uint64_t version);

/* gossip_installed.c: the members of an installed ring, with their slots in views. A name keeps its
 * slot for as long as any view's ring contains it, whether or not such a member exists. */
struct installed_members {
    /* Holds a reference to one of these two, whose bytes contain the members' strings. */
    struct installed_ring *ring;
    struct topology_blob *blob;
    uint64_t version;
    uint32_t references; /* each node, shared_ring and view_topology */
    uint32_t count;
    struct ring_member *members; /* by name */
    /* Only for a managed topology, where a member is in each ring in which it has a weight. */
    uint16_t *next_weights;
    uint64_t rings_hash;
    struct ring_partitions partitions[2]; /* by enum henge_ring_which; a count of 0 means tokens */
};
/* Installs a ring from the application or from a file, like membership_install_ring. */
enum henge_status gossip_node_install_ring(struct gossip_node *node, uint64_t version,
                                           const void *bytes, size_t size, uint64_t now_ns);
/* A membership callback. */
enum henge_status gossip_node_on_ring(void *context, struct installed_ring *ring);
void installed_members_release(struct gossip_node *node, struct installed_members *installed);
/* Frees one that holds no slots. */
void installed_members_free(struct gossip_node *node, struct installed_members *installed);
/* Returns the member at `index` as it appears in one of the two rings of `role`, or of all roles if
 * that is NULL. Returns false if it is not in that ring. */
bool installed_members_get(const struct installed_members *installed, uint32_t index,
                           enum henge_ring_which which, const char *role,
                           struct ring_member *member_out);

/* gossip_topology.c: the records of a managed topology. Adopts one from the store or from a file,
 * with the statuses of node_topology_adopt. The next step publishes it. */
enum henge_status gossip_node_adopt_topology(struct gossip_node *node, const void *bytes,
                                             size_t size, uint64_t now_ns);
/* A membership callback. */
enum henge_status gossip_node_on_topology(void *context, struct topology_blob *blob);
/* NULL is ignored. */
void view_topology_release(struct gossip_node *node, struct view_topology *topology);

/* token_selection.c: chooses the tokens of a joining node when that is due. */
void gossip_node_token_selection(struct gossip_node *node, uint64_t now_ns);
/* Returns the choices to save for the next start, or false if they are not final. They are valid
 * until the record changes. */
bool gossip_node_token_selection_of(const struct gossip_node *node, const uint8_t **choices_out,
                                    uint8_t *bytes_out);
/* Like membership_set_payload. If the node has chosen its tokens, it also chooses those of any new
 * virtual nodes. */
enum henge_status gossip_node_set_weight(struct gossip_node *node, uint16_t weight,
                                         uint64_t now_ns);

/* detector_updates.c: sends changes of the table to the detector. */
bool gossip_node_detector_updates_create(struct gossip_node *node); /* false: out of memory */
void gossip_node_detector_updates_destroy(struct gossip_node *node);
void gossip_node_detector_updates_mark(struct gossip_node *node,
                                       const struct member_change *change);
void gossip_node_detector_updates_mark_all(struct gossip_node *node);
bool gossip_node_detector_updates(struct gossip_node *node); /* false: some updates remain */

/* gossip_events.c: converts changes to events. */
void gossip_node_event_change(struct gossip_node *node, const struct member_change *change);
void gossip_node_event_topology(struct gossip_node *node, uint64_t old_version);
void gossip_node_event_epoch(struct gossip_node *node, uint64_t old_epoch, uint64_t epoch);
void gossip_node_event_partitioned(struct gossip_node *node, bool begins);
void gossip_node_majority_set(struct gossip_node *node, bool has_majority);
/* `is_sole`: every other member has left or was evicted. */
void gossip_node_sole_member_set(struct gossip_node *node, bool is_sole);
/* The protocol stays isolated until it receives something, but a sole member is not partitioned. */
bool gossip_node_is_isolated(const struct gossip_node *node);
/* Why a member that has become DEAD is considered dead. */
enum henge_event_cause gossip_node_failure_cause(const struct member_change *change);
/* Numbers and delivers an event that names no slot. No other event may be pending. */
void gossip_node_event_emit(struct gossip_node *node, struct henge_event *event);
/* Reports that another live process has the name of the member in `slot`. Slot 0 is this node. */
void gossip_node_event_conflict(struct gossip_node *node, uint32_t slot,
                                const struct henge_address *other, uint64_t other_generation);
void gossip_node_events_flush(struct gossip_node *node);
/* Discards the pending events without delivering them. */
void gossip_node_events_drop(struct gossip_node *node);

#endif
