/* tools/sim/checkers/truth/watch.h - what all checkers know about a run: which hosts are up, which
 * have a fault and until when, the versions that each host has issued, the time bounds, and the
 * violations.
 *
 * tools/sim/checkers/checkers.c keeps it up to date from the simulator. The tests of single
 * checkers fill it in by hand; `sim` is NULL then. Times are virtual nanoseconds since the start
 * of the run; WATCH_NEVER is later than all of them. */
#ifndef TOOLS_SIM_CHECKERS_TRUTH_WATCH_H
#define TOOLS_SIM_CHECKERS_TRUTH_WATCH_H

#include "tools/sim/checkers/truth/findings.h"
#include "tools/sim/checkers/truth/incident_state.h"

#define WATCH_NEVER UINT64_MAX

enum {
    WATCH_ISSUED_MAX = 8, /* generations of one host that are remembered, newest first */
    WATCH_BOOTS_MAX = 4,  /* restarts of one host under way, the latest orders */
    WATCH_LOSS_LIGHT_PPM = 100000,
    WATCH_DRIFT_LIGHT_PPM = 10000
};
#define WATCH_DELAY_LIGHT_NS UINT64_C(100000000)
#define WATCH_DELAY_QUIET_NS UINT64_C(5000000)

/* The highest that a host said of itself under one generation. */
struct issued {
    uint64_t generation;
    uint32_t version, payload_version;
};

/* A boot that an action has ordered. */
struct ordered_boot {
    uint64_t at_ns;
    uint32_t through;    /* the host it joins through; SIM_NOBODY: none */
    bool moves, forgets; /* to another address */
};

struct host_facts {
    bool is_up;
    bool is_leaving; /* up, and LEFT by its own word */
    bool is_blank;   /* its process started without the saved state of the previous one */
    bool was_faulty; /* ever in the fault set */
    bool is_evicted; /* by an operator, in its present generation or an earlier one */
    uint8_t issued_count;
    uint32_t boots;
    struct issued issued[WATCH_ISSUED_MAX];
    uint64_t boot_generation; /* the first one of this boot; 0: it has not said yet */
    uint32_t through;         /* the host it joins through in this boot; SIM_NOBODY: none */
    uint64_t booted_ns;       /* last */
    uint64_t down_ns;         /* since when it is down */
    uint64_t joined_ns;       /* when it first knew of others in this boot; WATCH_NEVER: not yet */
    uint64_t returned_ns; /* when it last joined again after it had left, in this boot; 0: never */
    uint64_t raised_ns;   /* when its own generation last rose while up */
    uint32_t raises;      /* so often in this boot */
    uint64_t wakes_ns;    /* end of the last pause or stall, maybe yet to come; 0: none ever */
    uint64_t probes_ns;   /* likewise, of those that stop its detector */
    uint64_t fault_ns[SIM_ACTION_KINDS]; /* end of the fault of this kind; 0: none ever */
    struct ordered_boot ordered[WATCH_BOOTS_MAX];
    uint32_t ordered_next;
    uint64_t ring_version; /* that on_ring was last called for */
    uint32_t absences;
    bool claims_majority; /* at its last step */
    bool is_joining;
    uint64_t ring_state_ns; /* when is_joining last changed */
    uint64_t ring_held_ns;  /* the age of its oldest unpublished ring change, at its last step */
};

struct watch {
    struct sim *sim;
    uint32_t hosts_count;
    uint64_t mask;
    uint64_t now_ns;
    struct host_facts *hosts;

    /* The configuration, and what follows from it and the present size. */
    uint64_t period_ns;
    uint64_t skipped_periods; /* after each probe */
    uint64_t tombstone_ns;
    uint64_t dissemination_ns; /* D */
    uint64_t suspicion_min_ns, suspicion_max_ns;
    uint64_t settle_ns;  /* a fault has its effects so long after its end */
    uint64_t publish_ns; /* from a change of the records to the ring of them */
    bool is_storage;     /* ring.policy */
    bool is_strict;      /* profile henge: what it alone promises is asked for */

    /* The network as a whole. */
    uint64_t network_ns[SIM_ACTION_KINDS]; /* end of SIM_LOSS, DUPLICATE, REPLAY */
    uint64_t delayed_ns;                   /* the last SIM_LINK_DELAY ends, however slight */
    uint64_t heavy_ns;                     /* loss above 10 % ends */
    bool is_heavy_always; /* by the settings: loss above 10 %, or delays near the timeouts */
    bool is_quiet;     /* by the settings: no loss and little delay, so no probe fails by chance */
    bool had_cut;      /* some hosts were cut apart for longer than a suspicion */
    uint32_t up_count; /* up and not leaving */
    uint32_t missed;   /* crashed, and not yet judged by I12: members whom probes fail at */
    uint64_t last_boot_ns;
    uint64_t last_join_ns; /* a node that is up was told to join: it asks for a snapshot */
    uint64_t last_act_ns;  /* last action, boot or end of a node */

    /* Since when no fault is under way; WATCH_NEVER: one is. Being down is not: it is what I12
     * waits for. */
    uint64_t calm_ns;
    bool is_agreement_judged; /* by I13: since the last fault, action and boot */
    bool is_healed;
    uint64_t healed_ns;

    /* Tables by (host, subject) have a row for each host. Subjects get their columns in the order
     * in which others first hear of them. Snapshots have that order, too, so a node that merges one
     * walks along its row, and does not jump about in it. Column 0 is the host itself. */
    uint32_t *column_of; /* by subject; 0: none yet */
    struct column {
        uint64_t name_hash;
        uint32_t subject;
    } * columns;
    uint32_t columns_count; /* hosts_count + 1 at most, which is the length of a row */
    uint32_t column_last;   /* that watch_subject has found */

    /* watch_reach.c */
    uint64_t *acquainted; /* a row of bits by host */
    uint32_t words;       /* of a row */
    uint32_t *components; /* by host, at components_ns; 0: down */
    uint32_t *queue;
    uint64_t components_ns;

    struct incidents incidents;

    struct checkers_counts counts;
    struct violation kept[CHECKERS_KEPT];
    uint64_t violations_count;
    uint64_t violations_by[CHECKERS_INVARIANTS + 1];
};

bool watch_init(struct watch *watch, struct sim *sim, uint32_t hosts);
void watch_deinit(struct watch *watch);

/* Something is wrong. `format` says what; host and subject may be SIM_NOBODY. */
__attribute__((format(printf, 5, 6))) void watch_report(struct watch *watch, uint8_t invariant,
                                                        uint32_t host, uint32_t subject,
                                                        const char *format, ...);

/* The host with this name, or SIM_NOBODY. Fastest in the order of the columns. */
uint32_t watch_subject(struct watch *watch, uint64_t name_hash);
/* Gives the subject a column if it has none. */
uint32_t watch_column(struct watch *watch, uint32_t host, uint32_t subject);

/* watch_faults.c: the fault set. */
void watch_action(struct watch *watch, const struct sim_action *action);
void watch_boot(struct watch *watch, uint32_t host, bool is_end);
/* Renews calm_ns: O(hosts). */
void watch_calm(struct watch *watch);
/* A fault befalls it, or did a settle ago. */
bool watch_in_fault_set(const struct watch *watch, uint32_t host);
/* Loss of more than 10 % each way, now or a settle ago: I8 only counts. */
bool watch_is_heavy(const struct watch *watch);
/* is_quiet, and no action has added loss or delay so far. */
bool watch_is_quiet(const struct watch *watch);

/* watch_reach.c: may liveness be asked for? */
bool watch_reach_init(struct watch *watch);
void watch_reach_deinit(struct watch *watch);
void watch_acquaint(struct watch *watch, uint32_t host, uint32_t subject, bool is_known);
/* A host begins anew; has_moved: where nobody can find it; has_forgotten: whom it knew. */
void watch_begin_anew(struct watch *watch, uint32_t host, bool has_moved, bool has_forgotten);
bool watch_can_meet(struct watch *watch, uint32_t host, uint32_t other);
bool watch_can_all_meet(struct watch *watch);

/* What `host` says of itself: remembered as issued. */
void watch_issued(struct watch *watch, uint32_t host, uint64_t generation, uint32_t version,
                  uint32_t payload_version);
/* NULL: it never had this generation, or long ago. */
const struct issued *watch_find_issued(const struct watch *watch, uint32_t host,
                                       uint64_t generation);

/* Returns whether the storage policy decides the ring of this host, which is up. */
bool watch_keeps_owners(const struct watch *watch, uint32_t host);

/* The datagrams that all hosts have sent so far. */
uint64_t watch_packets_sent(const struct watch *watch);

/* "ALIVE", ...: henge_member_status_text is the runtime's, which the simulator does without. */
const char *watch_status_text(uint8_t status);

/* The bounds at the present size, from the biggest table of a node that is up. */
void watch_bounds(struct watch *watch);

#endif
