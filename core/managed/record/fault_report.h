/* core/managed/record/fault_report.h - what a member of a managed topology has observed on its data
 * path.
 *
 *     henge.faults = FLAGS [PEER]... [sSILENT]
 *
 * The fields are hexadecimal numbers. The metadata pair exists only while there is a fault, so a
 * healthy cluster gossips nothing. Any thread. */
#ifndef CORE_MANAGED_RECORD_FAULT_REPORT_H
#define CORE_MANAGED_RECORD_FAULT_REPORT_H

#include <stdint.h>

#define FAULT_REPORT_KEY "henge.faults"
enum { FAULT_PEERS_MAX = 8, FAULT_REPORT_BYTES = 9 * (1 + FAULT_PEERS_MAX) };

enum fault_flag {
    FAULT_STALLED = 1 << 0, /* a thread of the application makes no progress */
    FAULT_DISK_HUNG = 1 << 1,
    FAULT_VIEW_PINNED = 1 << 2, /* a pinned old view blocks the current epoch */
    FAULT_DISK_SLOW = 1 << 3,
    /* These flags describe the links to `peers`. */
    FAULT_NO_CONTACT = 1 << 4, /* no other member has answered since then */
    FAULT_MANY_LINKS = 1 << 5, /* several links failed recently; the fault may be local */
    FAULT_STORAGE_FULL = 1 << 6,
    FAULT_STORAGE_ERROR = 1 << 7,
    FAULT_BLACK_HOLE = 1 << 8,     /* a link to `peers` drops large packets, and so large replies */
    FAULT_LOSSY_LINKS = 1 << 9,    /* connections keep stalling; `peers` does not list those */
    FAULT_NO_CONNECTS = 1 << 10,   /* new connections fail, to other members as well as `peers` */
    FAULT_RELAYED = 1 << 11,       /* every request that needed those links has got through */
    FAULT_LAGGING = 1 << 12,       /* `peers` answer, but much later than other owners */
    FAULT_NO_DATA_DIR = 1 << 13,   /* the reporter owns keys in a durable cluster without one */
    FAULT_OPERATIONS = 1 << 14,    /* the operations of its replica keep failing, for any reason */
    FAULT_DAMAGED = 1 << 15,       /* its storage has damaged ranges that are not restored yet */
    FAULT_WAS_DAMAGED = 1 << 16,   /* its storage has recently reported damage */
    FAULT_UNRECOVERABLE = 1 << 17, /* no owner has an intact copy of some of those ranges */
    /* The levels of replication/lib/replica/space/space.h. Each implies those before it. */
    FAULT_SPACE_LOW = 1 << 18,
    FAULT_SPACE_SHORT = 1 << 19,
    FAULT_SPACE_FULL = 1 << 20,
    FAULT_FEW_DESCRIPTORS = 1 << 24, /* its process is close to its limit on open files */
    FAULT_CLOCK_SKEW = 1 << 25,      /* its wall clock disagrees with those of its co-owners */
    FAULT_DELETIONS_LOST = 1 << 26,  /* it has served from a rolled-back disk without an owner */
    FAULT_UNSAVED_FILES = 1 << 27,   /* it cannot save a file in its data_dir */

    FAULTS_STORAGE = FAULT_STORAGE_FULL | FAULT_STORAGE_ERROR,
    FAULTS_BROKEN_STORAGE = FAULT_STORAGE_ERROR | FAULT_DISK_HUNG,
    FAULTS_DAMAGE = FAULT_DAMAGED | FAULT_WAS_DAMAGED,
    FAULTS_HUNG = FAULT_STALLED | FAULT_DISK_HUNG,
    FAULTS_NOT_SERVING = FAULTS_HUNG | FAULT_VIEW_PINNED
};

struct fault_report {
    uint32_t flags;
    uint32_t peers_count;
    uint32_t peers[FAULT_PEERS_MAX]; /* unresponsive members, by fault_peer_id */
    /* A member whose traffic has stopped and that has failed a probe, by fault_peer_id; 0: none. */
    uint32_t silent_peer;
};

/* `name_hash` is the hash64 of the member's name. */
static inline uint32_t fault_peer_id(uint64_t name_hash) {
    return (uint32_t)name_hash;
}

/* Returns true if several members do not answer the reporter, and no other member does. */
static inline bool fault_report_is_isolated(const struct fault_report *report) {
    return report->peers_count > 1 && (report->flags & FAULT_NO_CONTACT) != 0;
}

bool fault_report_names(const struct fault_report *report, uint32_t peer_id);
/* The text is empty if there is nothing to report. */
void fault_report_write(const struct fault_report *report, char text_out[FAULT_REPORT_BYTES]);
/* Reads as many fields as are well-formed. NULL is an empty report. */
struct fault_report fault_report_read(const char *text);
/* Reads one hexadecimal field and the space after it. */
bool report_field_read(const char **text, uint32_t *value_out);

#endif
