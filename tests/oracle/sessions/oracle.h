/* tests/oracle/sessions/oracle.h - a randomized test of henge/sessions.h and henge/connections.h.
 *
 * A seed determines a fleet with one runtime, a schedule of membership changes, and the
 * behavior of the applications on one observer node. Time is simulated and there is one thread, so
 * a seed always replays in the same way. The checks use only the public API. */
#ifndef TESTS_ORACLE_SESSIONS_ORACLE_H
#define TESTS_ORACLE_SESSIONS_ORACLE_H

#include "base/clock.h"
#include "base/random.h"
#include "henge/connections.h"
#include "henge/henge.h"
#include "henge/sessions.h"
#include "tools/sim/fleet/fleet.h"

enum { NAMES = 7, SLOTS = 32, SESSIONS = 256 };

/* --- main.c: the state of the current seed --- */

extern uint64_t now_ns;

uint32_t draw(uint32_t below);
uint64_t draw_hash(void);
bool is_readable(int fd);
/* Prints a line if the seed is being replayed on its own. */
__attribute__((format(printf, 1, 2))) void trace(const char *format, ...);
/* Fails the seed unless the condition holds. Only the first failure is printed. */
__attribute__((format(printf, 2, 3))) void check(bool condition, const char *format, ...);

/* --- cluster.c: the members and their faults --- */

struct cluster {
    struct fleet fleet;
    struct machine machines[NAMES]; /* the first is the observer */
    struct henge_reader *reader;    /* of the observer */
    uint64_t evicted[NAMES];        /* the generation that was evicted last */
    bool has_left[NAMES];
    uint32_t weight; /* of the observer */
    uint64_t installed_version;
    bool installs_rings;
};

void cluster_create(struct cluster *cluster, uint64_t seed);
/* Returns when the runtime needs to run again. */
uint64_t cluster_run(struct cluster *cluster);
void cluster_change(struct cluster *cluster);
/* Changes the weight of the observer, or restores it. */
void cluster_raise_weight(struct cluster *cluster, bool is_raised);
/* Returns the index of a member's name in `nodes`. */
int cluster_index_of(const char *name);

/* --- model.c: what an application can conclude from the views at its polls --- */

/* One process of a member. The name is an index into cluster.nodes, or -1 for none. */
struct identity {
    int name;
    uint64_t generation; /* 0 for the observer, and for a name that only an installed ring has */
};

struct model_member {
    struct identity identity;
    enum henge_member_status status;
    bool is_listed, is_in_ring, is_evicted;
    uint64_t entered_ns; /* when it last entered the ring */
    uint64_t calm_ns;    /* how long after that it must not receive sessions from a live owner */
};

struct model {
    const struct cluster *cluster;
    enum henge_ring_which which;
    uint64_t calm_ns;
    uint64_t calm_max_ns; /* an upper bound for all members */
    uint32_t entries[NAMES];
    uint64_t view_number;
    struct model_member members[SLOTS];
    struct henge_events *leaves;
    struct identity left[SLOTS]; /* the last process that has left each slot gracefully */
};

void model_update(struct model *model, const struct henge_view *view);
/* Call it at each poll. */
void model_read_leaves(struct model *model);
/* Returns whether `owner` is the last process that has left this slot gracefully. */
bool model_has_left(const struct model *model, uint32_t slot, struct identity owner);
/* Describes the member in a slot of the view, without its history. */
struct model_member model_read(const struct model *model, const struct henge_view *view,
                               uint32_t slot);
/* Returns the cause of a move away from `owner`, given the member that has its slot now. */
enum henge_session_cause model_cause(struct identity owner, const struct model_member *member);
/* Returns whether a session at `owner` is already served by this member. */
bool model_is_served_by(struct identity owner, const struct model_member *member);

/* --- application.c: a user of sessions that may be slow, and the checks on what it sees --- */

struct tracked_session {
    bool is_open;
    bool is_polled; /* there was a poll since it was opened */
    uint64_t id, hash;
    uint32_t slot;
    struct identity owner;
    uint32_t ring_slot; /* the owner of its key at the last poll */
};

struct application {
    struct cluster *cluster;
    struct henge_sessions *sessions;
    struct henge_sessions_options options;
    struct model model;
    struct tracked_session tracked[SESSIONS];
    uint32_t open_count;
    uint32_t stall_percent; /* the chance of a stall at each membership change */
    uint64_t stalled_until_ns, next_ns, polled_ns;
    uint64_t view_number, changed_ns; /* the newest view, and when it appeared */
    uint64_t checked_ns;
    uint64_t paced_until_ns; /* when the events so far would end at exactly moves_per_second */
    uint64_t events_count;
};

void application_create(struct application *application, struct cluster *cluster,
                        enum henge_ring_which which);
void application_destroy(struct application *application);
/* Opens and closes sessions, and may start a stall. */
void application_act(struct application *application);
/* Polls if the descriptor or the timer asks for it. Returns when it needs to run again. */
uint64_t application_run(struct application *application);
/* Returns the time from which every session must be at the owner of its key. */
uint64_t application_deadline(const struct application *application);

/* --- links.c: a user of henge/connections.h, with one connection per member --- */

struct links {
    struct cluster *cluster;
    struct henge_connections *connections;
    struct link {
        bool is_attached;
        uint32_t slot, weight;
        uint64_t generation;
    } all[NAMES];
};

void links_create(struct links *links, struct cluster *cluster);
uint64_t links_members_digest(const struct links *links);
/* Attaches connections, or polls and checks the table. */
void links_act(struct links *links);

#endif
