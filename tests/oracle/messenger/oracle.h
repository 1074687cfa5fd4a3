/* tests/oracle/messenger/oracle.h - a black-box check of the guarantees in docs/messaging.md.
 *
 * Each seed runs real nodes in a fleet with one runtime (tools/sim/fleet), and uses only the
 * public API. Every payload carries its index in a ledger, so that each event
 * can be compared with what the applications did.
 *
 *   main.c          command line and summary
 *   schedule.c      draws a scenario from the seed and plays it
 *   cluster.c       members, the clock and the event loop
 *   application.c   the application on each member: sends, replies, stalls
 *   ledger.c        the history of every message, and the checks on it */
#ifndef TESTS_ORACLE_MESSENGER_ORACLE_H
#define TESTS_ORACLE_MESSENGER_ORACLE_H

#include "base/random.h"
#include "tools/sim/fleet/fleet.h"

enum {
    MEMBERS_MAX = 24,
    ENTRIES_MAX = 16384,
    HELD_MAX = 32,
    PAYLOAD_BYTES_MIN = 8, /* the ledger index */
    PAYLOAD_BYTES_MAX = 200000,
    PATIENT_MS = 600000, /* a timeout that is longer than any stall */
    /* Blocking calls advance the runtime's clock slightly beyond the oracle's. */
    CLOCK_SLACK_MS = 20,
    LEAVE_GRACE_MS = 5000,
    VIEW_LAG_MS = 200, /* a member's status is visible before the view that the messenger follows */
    NO_MEMBER = -1
};

enum guarantee {
    AT_MOST_ONCE = 0,
    INTEGRITY,
    COMPLETION,
    IN_DOUBT,
    UNIQUE_IDS,
    ORDER,
    MEMBER_GONE,
    OWNERSHIP,
    LIMITS,
    BACKPRESSURE,
    DELIVERY,
    BROADCASTS,
    WAKE_UP,
    IDLE_MEMORY,
    GUARANTEES_COUNT
};

enum entry_kind { ENTRY_MESSAGE = 0, ENTRY_REQUEST, ENTRY_BROADCAST };

/* The history of one accepted message. */
struct entry {
    enum entry_kind kind;
    int sender, target;
    uint32_t sender_instance; /* member.instance at the time of the call */
    uint64_t target_generation;
    bool is_routed, may_redirect, retries;
    uint32_t owners;
    uint64_t hash;
    uint32_t bytes, reply_bytes;
    uint64_t id, deadline_ms;
    uint64_t gone_ms;   /* when the sender first saw that the target is gone; 0 = never */
    uint32_t receivers; /* one bit per member that got it */
    bool is_answered, is_rejected, is_cancelled;
    bool is_completed, is_safe_to_retry;
};

/* A request whose reply the application has postponed. */
struct held_request {
    uint64_t id;
    uint32_t entry;
};

struct member {
    struct machine machine;
    struct henge_messenger *messenger;
    struct henge_messenger_options options; /* no field is left at 0, except broadcasts_max */
    uint32_t instance;                      /* counts the messengers it has had */
    bool is_disturbed;                      /* it has crashed, left or replaced its messenger */

    uint64_t stalled_until_ms; /* the application makes no calls */
    uint64_t deaf_until_ms;    /* it polls, but takes no events */
    uint64_t next_ns;          /* when its messenger is due */
    struct held_request held[HELD_MAX];
    uint32_t held_count;

    uint32_t open[ENTRIES_MAX]; /* its requests that have neither completed nor been cancelled */
    uint32_t open_count;
    uint32_t awaits_room;                 /* one bit per member for which it got HENGE_FULL */
    uint32_t last_delivered[MEMBERS_MAX]; /* by receiver: ledger index + 1 */
    uint64_t broadcasts_accounted;        /* received, or reported as missed */
};

struct oracle {
    struct random random;
    uint64_t now_ms;
    struct fleet fleet;
    struct member members[MEMBERS_MAX];
    int members_count;

    /* Features of the scenario that excuse some failures. */
    bool has_ring_changes, has_few_connections, has_unequal_sizes;
    bool is_settling; /* applications reply immediately */

    struct entry entries[ENTRIES_MAX];
    uint32_t entries_count;
    uint64_t broadcasts_sent;

    uint32_t violated; /* one bit per enum guarantee */
    char first_violation[200];
    uint64_t trace; /* hash of all events */
};

extern struct oracle oracle;

static inline uint32_t draw(uint32_t below) {
    return (uint32_t)(random_u64(&oracle.random) % below);
}
static inline bool one_in(uint32_t count) {
    return draw(count) == 0;
}
static inline int number_of(const struct member *member) {
    return (int)(member - oracle.members);
}

/* schedule.c */
void schedule_play(uint64_t seed);

/* cluster.c */
/* Exits if a call that the scenario relies on has failed. */
void require(enum henge_status status, const char *what);
void cluster_create(uint64_t seed);
/* Runs the event loop for this long. */
void cluster_run(uint64_t ms);
void member_start(struct member *member);
/* The other members see a crash, unless it has left. */
void member_stop(struct member *member);
void member_replace_messenger(struct member *member);
/* Looks another member up in this one's view. False: it is not listed. Only numeric fields of the
 * result are valid. */
bool member_find(const struct member *viewer, int number, struct henge_member *found_out);
/* NO_MEMBER: the slot is not in use. */
int member_in_slot(const struct member *viewer, uint32_t slot);
/* The member that is the given owner of a hash, or NO_MEMBER. */
int member_owner(const struct member *viewer, enum henge_ring_which ring, uint64_t hash,
                 uint32_t owner);

/* application.c */
/* Sends the message that `plan` describes and records it if it is accepted. */
enum henge_status application_send(struct member *member, struct entry plan, uint32_t owner,
                                   uint32_t timeout_ms);
void application_broadcast(struct member *member);
void application_cancel(struct member *member, uint32_t entry);
/* Replies to the postponed requests. */
void application_release(struct member *member);
/* One iteration of its loop. Returns the number of events. */
uint32_t application_turn(struct member *member);

/* ledger.c */
__attribute__((format(printf, 3, 4))) void expect(bool holds, enum guarantee guarantee,
                                                  const char *format, ...);
const char *guarantee_name(enum guarantee guarantee);
/* The payload of a message or of its reply. Valid until the next call. */
const void *ledger_payload(uint32_t entry, uint32_t bytes);
void ledger_accept(struct member *sender, const struct entry *entry);
void ledger_forget_request(struct member *sender, uint32_t entry);
/* A message, request or broadcast has arrived. Returns its entry, or NULL if it is corrupt. */
struct entry *ledger_check_arrival(struct member *receiver,
                                   const struct henge_message_event *event);
void ledger_check_completion(struct member *sender, const struct henge_message_event *event);
/* After the application has polled and taken all events. */
void ledger_check_open_requests(const struct member *sender);
/* Before the clock advances: reading the input that precedes a timeout may take several polls. */
void ledger_check_deadlines(const struct member *sender);
/* After the faults have stopped and the cluster has settled. */
void ledger_check_final(void);

#endif
