/* core/node/gossip_node.h - the gossip half of a node: the membership, the views and events that
 * are made of it, and the updates for the detector. No thread, no clock, no socket: the simulator
 * runs it too.
 *
 * Owned by the gossip thread. Others read `view`, the live status and the counters. */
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
    GOSSIP_NODE_VIEW_CHANGES = 16,    /* beyond that the next view is built from scratch */
    GOSSIP_NODE_EVENTS_KEPT = 1,      /* room for so many is kept, more is borrowed */
    GOSSIP_NODE_DIRTY_LISTED = 128,   /* beyond that the marks themselves are walked */
};

struct gossip_node_hooks {
    void *context;
    /* False when the detector's queue is full: offered again at the next step. */
    bool (*to_detector)(void *context, const struct role_message *message);
    void (*on_event)(void *context, const struct henge_event *event);
    /* May be NULL: every change of the table, as it happens. */
    void (*on_change)(void *context, const struct member_change *change);
    /* May be NULL. The slot is that which views show, or HENGE_NO_SLOT. */
    void (*on_broadcast)(void *context, const struct broadcast_message *message);
    /* May be NULL. Readers see a new view. Its members have changed at `members_ns` first, its ring
     * at `ring_ns`. TIME_NEVER: they are those of the view before. */
    void (*on_published)(void *context, uint64_t members_ns, uint64_t ring_ns);
    void (*on_convergence)(void *context, uint64_t apart_ns); /* as membership_observer has it */
    void (*on_firm_suspicion)(void *context); /* may be NULL; live_status shows it already */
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
    uint32_t token_choices; /* candidates for each virtual node; 1: each has its first */
    bool has_compact_rings;
    /* Nobody reads, until gossip_node_read: numbers and fingerprints are kept as if views and rings
     * had been built. */
    bool is_unread;
    /* Comma separated, each has a ring of its own. Read by gossip_node_create only; may be NULL. */
    const char *ring_roles;
};

/* An event that waits for its view. It has 48 of the 168 bytes of a struct henge_event: while
 * thousands of nodes join each other, each has some hundred. Slots are the node's own. */
struct pending_event {
    struct record *record; /* of the member, retained; NULL: it is about none */
    uint8_t type, cause, accusers;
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

/* Written by the gossip thread once per step that did something. */
struct gossip_node_counters {
    counter view_number, ring_version, ring_fingerprint, is_ring_pending, view_fingerprint;
    counter ring_installed_version;
    counter topology_epoch; /* of the newest view; 0 in gossip mode */
    counter generation, version, is_joined, is_evicted, is_partitioned, has_name_conflict;
    counter membership[COUNTERS_OF(struct membership_counters)]; /* gossip_node_membership */
    counter views_published, views_reclaimed, views_delayed, rings_refused, rings_put_off;
    counter oldest_view_number, oldest_view_retired_ns; /* retired, not yet reclaimed; 0 = none */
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
    uint16_t *shown_slots; /* by slot: the one that views show + 1; 0: none yet */
    uint32_t shown_slots_capacity;
    struct shared_ring *ring;      /* the present one */
    struct shared_ring *ring_next; /* the same object while nobody joins or drains */
    struct ring_roles *roles;      /* NULL: none */
    /* Of the ring that a program has installed; NULL: the rings follow the members. */
    struct installed_members *installed;
    struct view_topology *topology; /* the newest record, whose rings are `installed`; or NULL */
    /* Of the other live members in the current ring: see gossip_node_ring_note. */
    struct live_sums {
        uint64_t hashes, points, count;
    } live_sums;
    struct publication publication;
    uint64_t members_changed_ns;                     /* for the first time since the last view */
    uint16_t view_changes[GOSSIP_NODE_VIEW_CHANGES]; /* slots that have changed since the view */
    uint32_t view_changes_count;    /* beyond that number: the next view is built from scratch */
    bool has_unshown;               /* members with a live status that the view does not show yet */
    uint64_t publish_not_before_ns; /* after a publication that failed */
    uint64_t ring_not_before_ns;    /* after a ring that there was no budget for */
    uint64_t removal_ns; /* when the next DEAD member leaves the ring, TIME_NEVER = none */
    uint64_t view_number;
    uint64_t ring_publications; /* also of rings that were the same again */
    uint64_t ring_version;
    uint64_t ring_fingerprint;
    uint64_t ring_installed_version; /* of the present ring; 0: it follows the members */
    bool is_ring_refused;  /* the members have too many points for a ring: the last one stays */
    bool is_epoch_pending; /* no view has `topology` yet */
    bool is_ring_torn;     /* there was memory for some of the rings only: no view of them yet */
    /* There are forgotten slots that are not in slots_waiting: there was no memory for that, or the
     * node has no readers, so they wait only for the end of the call. */
    bool has_forgotten;
    uint32_t retired_count;
    struct henge_view **retired; /* not yet reclaimed, oldest first; live_views_max */

    /* token_selection.c: when to look again, and when the tokens may be, and have to be, chosen. */
    uint64_t tokens_due_ns;
    uint64_t tokens_from_ns;
    uint64_t tokens_until_ns; /* TIME_NEVER: not joined yet */

    /* Slots that were forgotten and wait for the views that name them. */
    struct slot_wait {
        uint32_t slot;
        uint64_t view_number;      /* the last view that may name it, in its ring at least */
        uint64_t ring_publication; /* the first ring that does not */
    } * slots_waiting;
    uint32_t slots_waiting_count, slots_waiting_capacity;
    struct slot_wait forgotten_last;

    /* What the detector has still to hear: state, offered until taken. */
    uint8_t *peer_dirty;     /* PEER_DIRTY_*, two bits by slot; members_max */
    uint16_t *dirty_slots;   /* those with a mark, ... */
    uint32_t dirty_capacity; /* up to GOSSIP_NODE_DIRTY_LISTED */
    uint32_t dirty_count;    /* all of them; */
    uint32_t dirty_unlisted; /* ... but for so many */
    bool generation_dirty;
    bool checksums_dirty; /* the ring or the cluster-wide settings have changed */
    bool is_silent;       /* evicted, or without its name: the detector is to be silent too */
    bool is_evicted;
    /* The two reasons for reporting a partition. Only the first one affects the protocol. */
    bool is_isolated, lacks_majority, is_sole_member;
    uint32_t evicted_by; /* the member on which it was ordered; HENGE_NO_SLOT: not known */
    struct henge_address name_taken_at; /* of the process that has kept this node's name */
    bool has_joined;                    /* has been in a cluster, once */
    bool is_detector_behind;            /* its queue was full */
    uint64_t fingerprint_told;

    /* Events of this turn. */
    struct pending_event *events;
    uint32_t events_count, events_capacity;
    uint64_t event_number; /* of the last one that is no longer pending */

    uint64_t now_ns;      /* of the call under way: for the observer */
    uint64_t deadline_ns; /* as told last, for the pause guard */
    struct gossip_node_counters counters;
};

/* The self-only view is there when this returns. NULL: no memory. */
struct gossip_node *gossip_node_create(const struct gossip_node_settings *settings,
                                       const struct gossip_node_hooks *hooks,
                                       struct live_status *live_status,
                                       const struct gossip_commons *commons, uint64_t now_ns);
/* From now on views are built; the present one is there when this returns. False: no memory, and
 * nothing has changed. */
bool gossip_node_read(struct gossip_node *node, uint64_t now_ns);
/* Every retired view must have been reclaimed: gossip_node_is_reclaimed. */
void gossip_node_destroy(struct gossip_node *node);
bool gossip_node_is_reclaimed(const struct gossip_node *node);

void gossip_node_receive(struct gossip_node *node, const uint8_t *message, size_t bytes,
                         const struct packet_source *source, uint64_t now_ns,
                         struct outbox *outbox);
/* REPORT, STREAM_PAYLOAD_DONE, STREAM_ENDED. True: the node is to be stepped. */
bool gossip_node_message(struct gossip_node *node, const struct role_message *message,
                         uint64_t now_ns);
/* Timers, feed of the detector, publication, events. */
void gossip_node_step(struct gossip_node *node, uint64_t now_ns, uint64_t watermark_ns,
                      struct outbox *outbox);
uint64_t gossip_node_deadline(struct gossip_node *node);

/* Publishes now what has changed, if anything; where thousands of nodes in this process join at
 * once, the ring may follow later (ring_cache.h). False: no memory, or live_views_max are alive. */
bool gossip_node_publish(struct gossip_node *node, uint64_t now_ns);

/* The application has changed this node, and wants to read what it has written: publishes that now,
 * with the ring if the change is in it, unless live_views_max are alive. Changes of the ring by
 * other members go on being gathered. */
void gossip_node_publish_ordered(struct gossip_node *node, uint64_t now_ns);
/* Do the members make another ring than the one that is published? */
bool gossip_node_is_ring_pending(const struct gossip_node *node);
/* Any thread. The counters of the membership after the last step. */
static inline struct membership_counters gossip_node_membership(const struct gossip_node *node) {
    struct membership_counters counters;
    counters_get(node->counters.membership, &counters, sizeof(counters));
    return counters;
}

/* view_build.c: the members of a view. */
void gossip_node_view_changed(struct gossip_node *node, const struct member_change *change);
/* All but numbers and rings. `before`: the last view, or NULL. NULL: no memory. */
struct henge_view *gossip_node_view_build(struct gossip_node *node,
                                          const struct henge_view *before);
void gossip_node_view_free(struct gossip_node *node, struct henge_view *view);

/* gossip_view.c: publication if it is due. */
void gossip_node_publish_due(struct gossip_node *node, uint64_t now_ns);
uint64_t gossip_node_publish_deadline(const struct gossip_node *node);
bool gossip_node_first_view(struct gossip_node *node, uint64_t now_ns);
void gossip_node_last_view(struct gossip_node *node);
/* Publishes the counters that other threads read. */
void gossip_node_count(struct gossip_node *node);
/* Does the present view hold this generation of the member? */
bool gossip_node_is_shown(const struct gossip_node *node, uint32_t slot);

/* gossip_slots.c. The slot that views and events show for one of the node's own; HENGE_NO_SLOT
 * while nobody reads, and before the first view that shows the member. */
uint32_t gossip_node_shown_slot(const struct gossip_node *node, uint32_t slot);
/* Before a view: gives every member a slot to be shown. False: no memory. */
bool gossip_node_slots_take(struct gossip_node *node);
/* After the last view. */
void gossip_node_slots_release(struct gossip_node *node);
void gossip_node_slot_forgotten(struct gossip_node *node, uint32_t slot);
/* A ring was replaced: every view up to the present one may name the members that it had. */
void gossip_node_slots_ring_published(struct gossip_node *node);
/* Gives slots that no view and no ring names any more to new members. */
void gossip_node_slots_free(struct gossip_node *node);

/* gossip_ring.c: the rings of the members that are in them now. False: no memory. */
bool gossip_node_ring_renew(struct gossip_node *node, uint64_t now_ns);
/* Is the present one there, for another node made it, or may it be made now? Takes it as made. */
bool gossip_node_ring_is_affordable(const struct gossip_node *node, uint64_t now_ns);
/* The number and fingerprint of the present one only. */
void gossip_node_ring_renew_unread(struct gossip_node *node, uint64_t now_ns);
/* Keeps live_sums. With them a node that nobody reads mostly needs no pass over its table. */
void gossip_node_ring_note(struct gossip_node *node, const struct member_change *change);
void gossip_node_rings_release(struct gossip_node *node);
void shared_ring_release(struct gossip_node *node, struct shared_ring *ring); /* NULL is ignored */
bool gossip_node_roles_create(struct gossip_node *node, const char *text);    /* false: no memory */
void gossip_node_roles_destroy(struct gossip_node *node);
/* The members of one of the two rings, into an array with room for all slots; how many. */
size_t gossip_node_ring_gather(const struct gossip_node *node, enum henge_ring_which which,
                               uint64_t now_ns, struct ring_member *members_out);
/* Of all that a ring takes from a record. */
uint64_t gossip_node_ring_hash(struct record *record, uint32_t slot);
struct ring_member gossip_node_ring_member(const struct record *record, uint32_t slot);
struct ring_parameters gossip_node_ring_parameters(const struct gossip_node *node,
                                                   uint64_t version);

/* gossip_installed.c: rings that a program has installed. The members of one, with their slots in
 * views. A name keeps its slot as long as a ring of any view has it, whether or not there is such a
 * member. */
struct installed_members {
    /* One reference to one of these two: the strings of the members are in its bytes. */
    struct installed_ring *ring;
    struct topology_blob *blob;
    uint64_t version;
    uint32_t references; /* each node, shared_ring and view_topology */
    uint32_t count;
    struct ring_member *members; /* by name */
    /* Of a managed topology only, where a member is in each ring in which it has a weight. */
    uint16_t *next_weights;
    uint64_t rings_hash;
    struct ring_partitions partitions[2]; /* by enum henge_ring_which; a count of 0 means tokens */
};
/* From an application or a file. As membership_install_ring. */
enum henge_status gossip_node_install_ring(struct gossip_node *node, uint64_t version,
                                           const void *bytes, size_t size, uint64_t now_ns);
/* Hook of the membership. */
enum henge_status gossip_node_on_ring(void *context, struct installed_ring *ring);
void installed_members_release(struct gossip_node *node, struct installed_members *installed);
/* Frees one that holds no slots. */
void installed_members_free(struct gossip_node *node, struct installed_members *installed);
/* The index-th member as it is in one of the two rings, of a role (NULL: of all). False: it is not
 * in that ring. */
bool installed_members_get(const struct installed_members *installed, uint32_t index,
                           enum henge_ring_which which, const char *role,
                           struct ring_member *member_out);

/* gossip_topology.c: the records of a managed topology. Adopts one from the store or from a file,
 * with the statuses of node_topology_adopt. The next step publishes it. */
enum henge_status gossip_node_adopt_topology(struct gossip_node *node, const void *bytes,
                                             size_t size, uint64_t now_ns);
/* Hook of the membership. */
enum henge_status gossip_node_on_topology(void *context, struct topology_blob *blob);
/* NULL is ignored. */
void view_topology_release(struct gossip_node *node, struct view_topology *topology);

/* token_selection.c: a node that joins chooses its tokens, when its time has come. */
void gossip_node_token_selection(struct gossip_node *node, uint64_t now_ns);
/* The choices, to be kept for the next start; false: they are not final. Lent until the record
 * changes. */
bool gossip_node_token_selection_of(const struct gossip_node *node, const uint8_t **choices_out,
                                    uint8_t *bytes_out);
/* With choices for virtual nodes that are new, if it has chosen at all. As membership_set_payload.
 */
enum henge_status gossip_node_set_weight(struct gossip_node *node, uint16_t weight,
                                         uint64_t now_ns);

/* detector_updates.c: what the detector has to know of the table. */
bool gossip_node_detector_updates_create(struct gossip_node *node); /* false: no memory */
void gossip_node_detector_updates_destroy(struct gossip_node *node);
void gossip_node_detector_updates_mark(struct gossip_node *node,
                                       const struct member_change *change);
void gossip_node_detector_updates_mark_all(struct gossip_node *node);
bool gossip_node_detector_updates(struct gossip_node *node); /* false: something is left */

/* gossip_events.c: changes to events. */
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
/* Another live process bears the name of the member in `slot`; slot 0: this node's. */
void gossip_node_event_conflict(struct gossip_node *node, uint32_t slot,
                                const struct henge_address *other, uint64_t other_generation);
void gossip_node_events_flush(struct gossip_node *node);
/* Forgets the pending events without telling them. */
void gossip_node_events_drop(struct gossip_node *node);

#endif
