/* services/sessions/owner_table.h - the members that can own sessions, by slot, as of the last scan
 * of a view. A sans-I/O state machine, owned by a struct session_table and used on its thread.
 *
 * A member is calm once it has been in the ring for some time without interruption. Members found
 * by the first scan are calm immediately. A member that appears later waits for calm_ms. The wait
 * doubles each time it returns, up to 16 times calm_ms, and is reset if a return comes more than 20
 * such waits after the previous one. */
#ifndef SERVICES_SESSIONS_OWNER_TABLE_H
#define SERVICES_SESSIONS_OWNER_TABLE_H

#include "base/memory.h"
#include "henge/members.h"

enum { OWNERS_CALM_TIMES = 16, OWNERS_CALM_FORGOTTEN = 20 };

/* One generation of a member. Slots are eventually reassigned, so a slot alone does not identify
 * it. */
struct process {
    uint32_t name;       /* a hash */
    uint32_t generation; /* the low half; it counts milliseconds, so it wraps only after weeks */
};

struct owner {
    struct process process;
    struct process left; /* the last one to leave this slot gracefully; kept after it is unlisted */
    enum henge_member_status status;
    uint32_t scan; /* the last scan that listed it */
    bool is_in_ring;
    bool is_absent;
    uint64_t entered_ns; /* when it last entered the ring */
    uint64_t calm_ns;    /* how long after that it is calm */
};

struct owner_table {
    struct memory *memory;
    struct owner *all; /* indexed by slot, and sized for all possible slots */
    uint32_t used;     /* slots from here on have not been seen */
    uint32_t scan;     /* the number of scans so far */
    uint32_t count;    /* members listed by the last scan */
    uint64_t calm_ns;  /* the wait for a member that has not returned before */
};

/* What a scan of a view observes about one member. */
struct owner_observation {
    uint32_t slot;
    struct process process;
    enum henge_member_status status;
    bool is_in_ring;
    bool is_absent; /* the ring has its name, but the view does not list it: generation unknown */
};

/* Returns false if out of memory. */
bool owner_table_init(struct owner_table *owners, struct memory *memory, uint64_t calm_ns);
void owner_table_deinit(struct owner_table *owners);

/* A scan is one call of owner_table_scan_begin, followed by owner_table_observe for each
 * member in the view. Members that it omits are no longer listed. */
void owner_table_scan_begin(struct owner_table *owners);
/* Returns true if the slot has changed since the last scan in a way that can move sessions: it has
 * another process, or its member has gone down, come back, or entered or left the ring. */
bool owner_table_observe(struct owner_table *owners, const struct owner_observation *observed,
                         uint64_t now_ns);

/* Records a graceful leave. A member can leave and be unlisted between two scans. */
void owner_table_note_leave(struct owner_table *owners, uint32_t slot, struct process process);
/* Returns true if this is the last process to have left the slot gracefully. */
bool owner_table_has_left(const struct owner_table *owners, uint32_t slot, struct process process);

/* Returns NULL if the last scan listed no member in this slot. */
const struct owner *owner_table_find(const struct owner_table *owners, uint32_t slot);
/* Returns the time at which the member in this slot became calm, or will. */
uint64_t owner_table_calm_since(const struct owner_table *owners, uint32_t slot);

static inline bool process_equals(struct process a, struct process b) {
    return a.name == b.name && a.generation == b.generation;
}

#endif
