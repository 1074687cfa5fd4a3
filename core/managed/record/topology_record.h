/* core/managed/record/topology_record.h - one epoch of a managed topology, and its encoding.
 *
 * The same bytes are kept in the topology store, spread by gossip and saved in data_dir. A record
 * alone determines every key's owners, primary and fencing token. Any thread. */
#ifndef CORE_MANAGED_RECORD_TOPOLOGY_RECORD_H
#define CORE_MANAGED_RECORD_TOPOLOGY_RECORD_H

#include "ring/primary_lookup.h"
#include "core/managed/record/topology_member.h"

enum { TOPOLOGY_HISTORY_MAX = 64, TOPOLOGY_QUEUE_MAX = 1024, TOPOLOGY_FENCES_MAX = 16384 };
enum { TOPOLOGY_SUMMARY_BYTES = 1024 };  /* of a history entry, including the NUL */
enum { TOPOLOGY_MEMBER_BYTES_MIN = 48 }; /* the smallest encoded size of a member */

struct topology_queued {
    uint64_t batch; /* the epoch of the request */
    uint8_t kind;   /* enum henge_change_kind */
    uint16_t weight;
    const char *name, *new_name;
};

enum topology_epoch_kind {
    TOPOLOGY_EPOCH_CHANGE = 0,
    TOPOLOGY_EPOCH_CHECKPOINT, /* it only records the members' synced epochs */
    TOPOLOGY_EPOCH_RELEASE,    /* it only ends a hold */
    TOPOLOGY_EPOCH_IMPORT      /* the first epoch of a restored cluster */
};

struct topology_history {
    uint64_t epoch, time_ms;
    uint64_t proposal; /* random; lets the proposer check whether a timed-out swap succeeded */
    const char *proposer;
    const char *summary; /* for display only; the encoder writes its own unless kind is CHANGE */
    enum topology_epoch_kind kind;
    uint64_t exported_epoch; /* of an IMPORT */
};

/* The owners of each partition of one ring. All zero if that ring places keys by tokens. */
struct topology_table {
    uint16_t *ids;       /* `width` table_ids per partition, in preference order */
    uint32_t partitions; /* a power of two */
    uint32_t width;      /* the number of replicas, or of the ring's members if that is lower */
};

enum { TOPOLOGY_COPY_UNITS = 1 << 16 }; /* in one copy of all keys */

/* The totals of a change that runs in steps. The next table and change_epoch then describe only the
 * current step, and the next weights the whole change. Without such a change, only the last
 * two fields can be set. */
struct topology_steps {
    uint64_t epoch, begun_ms; /* when the change began; on the proposer's wall clock */
    uint64_t copied_bytes;    /* by earlier steps, as far as their receivers have counted */
    uint64_t copied;          /* by earlier steps, in copy units */
    uint32_t remaining;       /* after the current step, in copy units */
    bool has_joined;          /* some member's join has ended during this change */
    bool is_paused;           /* the current step is empty, and does not end */
    bool is_uneven;    /* a rebalance is due: it was requested, or a change has postponed moves */
    bool is_requested; /* that rebalance completes no other change, so it can be aborted */
};

struct topology_record {
    uint64_t cluster_id, epoch;
    uint64_t rings_epoch;  /* when either ring last changed */
    uint64_t change_epoch; /* when the next ring was published; 0 if it equals the current ring */
    uint8_t replicas;
    bool is_held;
    bool has_expiry;     /* replicas may store expiry times; it is never cleared */
    bool has_even_zones; /* ring.even_zones at initialization; it never changes */
    uint32_t members_count, fences_count, queue_count, history_count;
    struct topology_member *members;  /* in name order */
    struct topology_fence *fences;    /* ascending */
    struct topology_queued *queue;    /* oldest first */
    struct topology_history *history; /* oldest first */

    /* The next ring has partitions. So does the current one, except during a conversion. */
    bool is_partitioned;
    struct topology_table tables[2]; /* by enum henge_ring_which; the same without a change */
    uint32_t hash_id;                /* of the application's key hash; 0: henge_ring_hash */
    uint32_t partitions_max;         /* a power of two, or 0 for PARTITIONS_MAX */
    struct topology_steps steps;
};

/* Returns true if the change in progress replaces tokens with partitions. */
static inline bool topology_record_is_converting(const struct topology_record *record) {
    return record->is_partitioned && record->tables[HENGE_RING_CURRENT].partitions == 0;
}

/* Returns true if the record was created by an import, and has not been recovered yet. */
static inline bool record_is_import(const struct topology_record *record) {
    return record->history_count > 0 &&
           record->history[record->history_count - 1].kind == TOPOLOGY_EPOCH_IMPORT;
}

/* Compares identities, not contents. */
static inline bool topology_tables_are_same(const struct topology_table *one,
                                            const struct topology_table *other) {
    return one->ids == other->ids && one->partitions == other->partitions &&
           one->width == other->width;
}

/* Returns why the record is invalid, or NULL. A NULL string counts as empty, and an empty
 * token_name as the name. Decoded strings are never NULL. */
const char *topology_record_problem(const struct topology_record *record);
/* The caller owns the result (HENGE_MEMORY_RING). Returns HENGE_FULL if it would exceed
 * HENGE_TOPOLOGY_RECORD_BYTES_MAX, HENGE_INVALID if decoding would reject it, or
 * HENGE_NO_MEMORY. */
enum henge_status topology_record_encode(struct memory *memory,
                                         const struct topology_record *record, uint8_t **bytes_out,
                                         size_t *size_out);
/* Decodes untrusted bytes, into which the record's strings then point. Returns HENGE_CORRUPT,
 * HENGE_UNSUPPORTED for a later format, or HENGE_NO_MEMORY. */
enum henge_status topology_record_decode(struct memory *memory, const void *bytes, size_t size,
                                         struct topology_record *record_out);
/* Verifies the checksum and reads the identity of an encoded record, without decoding or
 * allocating. Returns HENGE_CORRUPT, or HENGE_UNSUPPORTED for a later format, in which case both
 * outputs are still set. */
enum henge_status topology_record_peek(const void *bytes, size_t size, uint64_t *cluster_id_out,
                                       uint64_t *epoch_out);
/* Writes the checksum. Tests call it after modifying encoded bytes. */
void topology_record_seal(uint8_t *bytes, size_t size);
/* Frees the arrays of a decoded record. */
void topology_record_release(struct memory *memory, struct topology_record *record);

/* Returns NULL if the roster has no such member. O(log members). */
struct topology_member *topology_record_find(const struct topology_record *record,
                                             const char *name);

/* What one member remembers of a record, to check that a later one descends from it. */
struct topology_trace {
    const char *name; /* of that member; borrowed */
    uint64_t epoch;   /* 0: there was no record */
    uint64_t proposal, rings_epoch;
    uint64_t up_epoch; /* 0 if the member was not in the roster */
};

struct topology_trace topology_record_trace(const struct topology_record *record, const char *name);
/* Returns true if the record cannot descend from the traced one. Once the history no longer spans
 * that epoch, this is noticed only until both the rings and the member's up_epoch change again. */
bool topology_record_contradicts(const struct topology_record *record,
                                 const struct topology_trace *trace);

/* Builds one of the record's rings, in which a member's slot is its index in the roster. Free it
 * with ring_destroy. Returns NULL if out of memory or if there are too many virtual nodes. */
struct henge_ring *topology_record_ring(struct memory *memory, const struct topology_record *record,
                                        const uint8_t salt[16], enum henge_ring_which which);
/* Hashes the owners that one ring's table assigns. Returns 0 if that ring uses tokens. */
uint64_t topology_record_table_hash(const struct topology_record *record,
                                    enum henge_ring_which which);
/* Translates one ring's table to slots. `slots` maps roster indexes to slots; if it is NULL, the
 * indexes themselves are used. The result is all zero if that ring uses tokens. Returns false if
 * out of memory. */
bool topology_record_partitions(struct memory *memory, const struct topology_record *record,
                                enum henge_ring_which which, const uint16_t *slots,
                                struct ring_partitions *partitions_out);
/* Returns the number of virtual nodes in the larger ring. Partitions count as none. */
uint64_t topology_record_points(const struct topology_record *record);
/* The member as it appears in one of the rings, with slot 0. Its weight is 0 if it is not in that
 * ring. */
struct ring_member topology_ring_member(const struct topology_member *member,
                                        enum henge_ring_which which);

/* Returns the index of the fence that covers the hash. O(log fences). */
uint32_t topology_record_fence_of(const struct topology_record *record, uint64_t hash);
/* Returns the roster index of the hash's primary, or HENGE_NO_SLOT, and its fencing token unless
 * since_epoch_out is NULL. `ring` is the current ring from topology_record_ring. */
uint32_t topology_record_primary(const struct topology_record *record,
                                 const struct henge_ring *ring, uint64_t hash,
                                 uint64_t *since_epoch_out);
/* Applies the rule behind topology_record_primary. `owners` are roster indexes in preference order.
 * Returns the primary's position among them, or HENGE_NO_SLOT. *since_epoch_out does not include
 * the fence. */
uint32_t topology_record_primary_among(const struct topology_record *record, const uint16_t *owners,
                                       size_t count, uint64_t *since_epoch_out);
/* Returns whether a range with these owners may be copied from fewer sources than overlap every
 * quorum. That requires an owner that was declared lost. Another owner whose disk is missing must
 * return or be declared lost too if the operator could not have considered it, because it went
 * missing afterwards, or if it may have the only copy. */
bool topology_record_accepts_loss(const struct topology_record *record, const uint16_t *owners,
                                  size_t count);

/* --- topology_tables.c: the partitions section of the encoding --- */

struct bytes_reader;
struct bytes_writer;

/* True if the record has partitions or has queued a conversion, and so needs the section. */
bool topology_tables_are_needed(const struct topology_record *record);
/* Returns why the tables are invalid, or NULL. The rest of the record is valid. */
const char *topology_tables_problem(const struct topology_record *record);
/* Writes the section of a valid record, and returns its size even if the writer has failed. */
size_t topology_tables_put(const struct topology_record *record, struct bytes_writer *writer);
/* Reads the section into a record that has its header and roster. Fails the reader if the section
 * is malformed. Returns false if out of memory. */
bool topology_tables_get(struct memory *memory, struct bytes_reader *reader,
                         struct topology_record *record);
void topology_tables_release(struct memory *memory, struct topology_record *record);

/* --- topology_steps.c: the entries of the encoded queue that describe steps --- */

uint32_t topology_steps_entries(const struct topology_record *record);
/* The first entry, whose new_name points to `text`, a buffer of HENGE_NAME_BYTES. */
struct topology_queued topology_steps_totals(const struct topology_steps *steps, char *text);
/* The entry of a member that is in transit. */
struct topology_queued topology_steps_marker(const struct topology_member *member);
/* Moves those entries out of the queue of a valid, decoded record. Returns false if out of
 * memory. */
bool topology_steps_extract(struct memory *memory, struct topology_record *record);
/* Returns why the steps are invalid, or NULL. The rest of the record is valid. */
const char *topology_steps_problem(const struct topology_record *record);

#endif
