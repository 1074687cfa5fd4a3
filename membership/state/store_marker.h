/* membership/state/store_marker.h - the metadata pair with which a store (henge/transfers.h)
 * introduces itself and reports its progress. Any thread.
 *
 *     henge.store.NN = ROLE NAME INSTANCE DIGEST CLEAR
 *                      [REPLICAS PERCENT [BLOCKER [MISSING [DISK STATE [EXTENT]]]]]
 *                      [/ORIGIN[*] [UNAVAILABLE]]
 *
 * The fields are hexadecimal numbers, and struct marker describes them. STATE has `standing` in
 * bits 0 to 2, `is_covered` in bit 3, `is_tidy` in bit 4, ones in bits 5 to 7, `checks` in bits
 * 8 to 15, `is_restored` in bit 16, `is_newcomer` in bit 17, and `awaits_disk` in bit 18. If DISK
 * is 0, only the last two count, and bits 19 to 21 have `is_in_memory`, `is_expendable` and
 * `began_empty`. A marker without ORIGIN, as in an old saved list of owners, has
 * ORIGIN_UNNAMED. The asterisk stands for `is_established`.
 *
 * Markers pace joins, drains and restarts. They are never evidence for a DELETE, because a digest
 * recurs when a ring changes back. */
#ifndef MEMBERSHIP_STATE_STORE_MARKER_H
#define MEMBERSHIP_STATE_STORE_MARKER_H

#include "base/hash.h"
#include "membership/state/record_marks.h"

enum {
    STORE_LINKS_MAX = 32, /* markers per record */
    /* The sizes of the longest texts, with their NULs. Each store reserves them in its node's
     * metadata (metadata_space.h), so raising one takes space from applications. */
    STORE_MARKER_KEY_BYTES = 15,
    STORE_MARKER_BYTES = 108,
    STORE_ARRIVED_BYTES = 17,
    MARKER_NO_MAJORITY = UINT8_MAX /* see `missing` */
};

/* Values of `origin` (services/transfers/origin.h). */
enum { ORIGIN_NONE = 0, ORIGIN_UNNAMED = 1 /* any store that began without an identity */ };

#define STORE_MARKER_PREFIX "henge.store."
#define STORE_ARRIVED_KEY RECORD_STORE_KEY
/* The value of that pair while a store has stopped polling. It is as long as a fingerprint, so it
 * always fits, and as a hexadecimal number it is 0, which stands for no ring. */
#define STORE_STALLED_VALUE "store-is-stalled"

/* Whether a store with has_quorum_writes may use its data (services/transfers/disk.h). */
enum standing {
    STANDING_CHECKING = 0,
    STANDING_REFUSED,
    STANDING_DISCARDING,
    STANDING_CLAIMING,
    STANDING_TRUSTED
};

struct marker {
    uint32_t role_id, name_id; /* see store_id_of */
    uint32_t instance;         /* unique within the process */
    uint32_t digest; /* of its ranges in the next ring, when it last had all of them; or 0 */
    bool is_clear;   /* it will own nothing, and the owners have everything that it stores */

    uint64_t origin;     /* the store to which the member belongs */
    bool is_established; /* for good: see services/transfers/origin.h */

    uint8_t replicas; /* 0: missing or invalid, so the store counts as having no data */
    uint8_t percent;  /* how much of its share of the current ring is complete, rounded down */
    uint32_t blocker; /* the low bits of the name hash of a dead holder that it waits for, or 0 */
    /* With a blocker: its part of the keys that are unavailable for that reason, as a
     * marker_share_code. 0: it does not say. */
    uint8_t unavailable;
    /* How many holders are down and in neither ring, but count toward its majority.
     * MARKER_NO_MAJORITY: henge_transfers_sees_majority is false. */
    uint8_t missing;

    bool is_newcomer; /* its disk has yet to take over: see services/transfers/takeover.c */
    bool awaits_disk; /* and cannot, until a missing one returns or is given up */

    /* These three are false with has_quorum_writes. */
    bool is_in_memory;  /* it has no data_dir, and neither had its blocker */
    bool is_expendable; /* see services/transfers/reunion.c */
    bool began_empty;   /* with that option: this instance has no keys from an earlier one */

    uint64_t disk; /* 0: it does not have has_quorum_writes, nor the next fields */
    enum standing standing;
    bool is_covered, is_restored;
    bool is_tidy;    /* see services/transfers/tidiness.c */
    uint32_t extent; /* unless it is tidy: see marker_extent */
    uint8_t checks;  /* changes whenever it becomes TRUSTED */
};

/* The stores of one member, in the order of their keys. */
struct markers {
    struct marker all[STORE_LINKS_MAX];
    uint32_t count;
};

/* The id of a role or a name. The default maps to 0, which keeps a typical marker short. */
static inline uint32_t store_id_of(const char *text, const char *default_text) {
    return (uint32_t)(hash64_text(text) ^ hash64_text(default_text));
}

/* The digest of a set of ranges, given the sum of their terms (base/range_digest.h). Never 0. */
static inline uint32_t marker_digest_of(uint64_t sum) {
    return (uint32_t)sum | 1;
}

/* Returns the digest of the ranges in which the store has keys, or 0 if old keys may come back
 * anywhere. */
static inline uint32_t marker_extent(const struct marker *marker) {
    return !marker->is_tidy   ? marker->extent
           : marker->is_clear ? marker_digest_of(0)
                              : marker->digest;
}

/* Returns whether a store with has_quorum_writes runs on an empty disk, which has yet to take over
 * from the member's previous one (services/transfers/takeover.c). */
static inline bool marker_is_refilling(const struct marker *marker) {
    return marker->is_newcomer && marker->standing == STANDING_DISCARDING;
}

/* Returns whether a store without that option runs on a disk that has never had all of its ranges.
 * It may be the member's first. */
static inline bool marker_is_unfilled(const struct marker *marker) {
    return marker->is_newcomer && marker->disk == 0;
}

/* Convert between a share of all keys and a code from 1 to 255, which is off by at most 1/8. */
uint8_t marker_share_code(double share);
double marker_share_of(uint8_t code);

void marker_write_key(uint32_t index, char key_out[STORE_MARKER_KEY_BYTES]);
void marker_write(const struct marker *marker, char text_out[STORE_MARKER_BYTES]);
/* Returns false if the text is malformed. */
bool marker_read(const char *text, struct marker *marker_out);
/* Parses the markers of all roles. A record keeps the result, because every change of a view has
 * the markers of all members read again. */
void markers_parse(const struct record_fields *fields, struct markers *markers_out);
/* Copies the markers of all roles. */
void record_markers(const struct record *record, struct markers *markers_out);
/* Returns whether a store of the member has stopped polling, so that its markers are outdated. */
bool record_has_stalled_store(const struct record *record);
/* Returns whether the member has had a store in this generation, but shows no marker. */
bool record_lacks_markers(const struct record *record);
/* Returns whether it may be running that store all the same. Releases before 0.9.0 omit their
 * markers if the application's metadata leaves no space for them. */
bool record_may_hide_markers(const struct record *record);
bool record_is_before_0_9(const struct record *record);

#endif
