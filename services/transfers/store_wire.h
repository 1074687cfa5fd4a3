/* services/transfers/store_wire.h - encodes and decodes the datagrams between stores. Any of them
 * may be lost, duplicated or reordered. Any thread.
 *
 * The body of a STORE message follows. It is dropped unless both generations and both instances
 * (marker.h) match.
 *
 *     u32  receiver's instance
 *     u32  sender's instance
 *     u8   kind
 *     u64  first word; see struct store_header
 *     u64  second word
 *     u16  entries; each starts with u64 first hash, u64 last hash (kinds 1 to 4, 10, 15 and 16)
 *          or u64 name hash, u64 generation (kinds 5 and 6)
 *          or u64 disk, u64 generation in which it was last trusted (kind 9)
 *          or u64 name hash, u64 disk (kinds 11 to 14)
 *
 *     1 OFFER    Fetch these ranges from the sender. Repeated with backoff until confirmed.
 *     2 RECEIPT  These ranges were fetched after the offer with this serial number; any other is
 *                ignored.
 *     3 ASK      Requests the state of these ranges.
 *     4 ANSWER   Each range, cut to the part with a uniform state, is followed by u8 flags
 *                (ANSWER_*), u8 count, and up to 4 holders: u64 generation, u8 name length, name.
 *     5 MISSING  The sender is waiting for these members; sent every second to a random store. A
 *                drained member names itself to confirm that its handoff is known.
 *     6 OUT      The reply: these members were evicted or have handed off.
 *     7, 8       Reserved, and dropped. Releases before 0.9.0 send them.
 *
 * Kinds 9 to 13 pass only between stores with has_quorum_writes (disk.h).
 *
 *     9 CHECK    What do you know about my disk? The entry may be followed by u8 1: first put it
 *                on record and retire its predecessor, since it has refilled its ranges.
 *    10 TESTIMONY  The reply. The first entry is the range that the datagram covers, and the others
 *                are the lapses in it. They may be followed by u64: the highest counter that the
 *                sender has seen on that disk; and that by u64: the disk that it has on record
 *                under the name, and u8 flags (RECORD_*).
 *    11 REFILLED  Have you done your part to refill this disk's ranges?
 *    12 FATE     What has become of this disk. It can also say yes to a REFILLED.
 *    13 COUNTER  The disk has synced this value (disk_counter.c). A witness that has seen a
 *                higher one replies with that, and with the same entry.
 *    14 GIVE_UP  An operator has given up the disk that this one replaces (takeover.c).
 *
 * Releases before 0.9.0 drop these two (successors.c):
 *
 *    15 CONFIRM  Which of these ranges do you have completely, and own in the next ring?
 *    16 CONFIRMED  The reply, unless there are none.
 *
 * These pass only between stores with is_expendable (reunion.c):
 *
 *    17 FORGOTTEN  The keys that you had in this generation, that long ago, are outdated. The entry
 *                is u64 generation, and a u64 that the sender chooses.
 *    18 VERDICT  The reply, with the same entry: those keys are gone, or you are to be emptied.
 *    19 ASK_MARKS  Whom have you forgotten, from this name hash on? It has one entry of zeros.
 *    20 MARKS    The reply, with the name hash at which to continue, or 0. Its entries are laid out
 *                like those of an ANSWER: u64 age, u64 0, u8 flags (MARK_*), and the member as
 *                the only holder. The first entry has no holder. */
#ifndef SERVICES_TRANSFERS_STORE_WIRE_H
#define SERVICES_TRANSFERS_STORE_WIRE_H

#include "base/bytes.h"
#include "services/transfers/ranges.h"
#include "henge/config.h"

enum store_message_kind {
    STORE_OFFER = 1, /* holder to owner: fetch these ranges from me */
    STORE_RECEIPT,   /* owner to holder: I have fetched them since your offer */
    STORE_ASK,       /* what do you have of these ranges? */
    STORE_ANSWER,
    STORE_MISSING, /* I am waiting for these members; have they been evicted? */
    STORE_OUT,     /* these members have been evicted or have handed off */
    STORE_CHECK = 9,
    STORE_TESTIMONY,
    STORE_REFILLED,
    STORE_FATE,
    STORE_COUNTER,
    STORE_GIVE_UP,
    STORE_CONFIRM,
    STORE_CONFIRMED,
    STORE_FORGOTTEN,
    STORE_VERDICT,
    STORE_ASK_MARKS,
    STORE_MARKS
};

/* What a witness has on record under a name. */
struct disk_record {
    uint64_t id; /* 0: nothing, or it has not said */
    bool is_holder;
    bool is_gone;    /* it has been evicted or retired */
    bool knows_loss; /* the witness itself: see struct own_disk */
};

enum { RECORD_HOLDER = 1 << 0, RECORD_KNOWS_LOSS = 1 << 1, RECORD_GONE = 1 << 2 };

enum {
    ANSWER_STORED = 1 << 0,
    ANSWER_COMPLETE = 1 << 1,
    ANSWER_OWED = 1 << 2,       /* counts as an offer */
    ANSWER_SHARED = 1 << 3,     /* the other owners have all that I have, so read any of us */
    ANSWER_EARLY = 1 << 4,      /* ask again: I may still accept writes that are not sent to you */
    ANSWER_CLAIMED = 1 << 5,    /* it was complete before my restart, which is not confirmed yet */
    ANSWER_KNOWS_LOSS = 1 << 6, /* see struct own_disk */
    ANSWER_DISK_ABSENT = 1 << 7 /* a holder does not run on the disk that I have known */
};

enum { ANSWER_HOLDERS_MAX = 4, STORE_MESSAGE_BYTES_MAX = 1500 };
enum { MARK_HAD_MAJORITY = 1 << 0, MARK_IS_QUESTION = 1 << 1 };        /* see struct forgotten */
enum { MARK_BYTES_MAX = 3 * sizeof(uint64_t) + 2 + HENGE_NAME_BYTES }; /* an entry of MARKS */

struct store_header {
    uint32_t to, from; /* instances */
    uint8_t kind;
    uint16_t count; /* of entries */
    /* Each kind names the words in the order in which they are sent. A reply repeats the round of
     * its question. The receiver ignores any other word. */
    union {
        uint64_t words[2];
        struct {
            uint64_t serial; /* the holder's, for this owner */
        } offer, receipt;
        struct {
            uint64_t unused;
            uint64_t round;
        } ask, confirm;
        struct {
            uint64_t serial; /* as in an offer */
            uint64_t round;
        } answer;
        struct {
            uint64_t lapses_from; /* the hash from which to list them */
            uint64_t round;
        } check;
        struct {
            uint64_t finding; /* enum finding */
            uint64_t round;
        } testimony;
        struct {
            uint64_t rings; /* a hash of the fingerprints of both */
            uint64_t round;
        } refilled;
        struct {
            uint64_t fate;            /* enum disk_fate */
            uint64_t confirmed_round; /* of the REFILLED to which it says yes, or 0 */
        } fate;
        struct {
            uint64_t value;
        } counter;
        struct {
            uint64_t age_ns;
            uint64_t flags; /* MARK_* */
        } forgotten;
        struct {
            uint64_t prevails;
        } verdict;
        struct {
            uint64_t from; /* a name hash */
            uint64_t round;
        } marks;
    };
};

struct store_entry {
    union {
        uint64_t words[2];
        struct range range; /* OFFER, RECEIPT, ASK, ANSWER, TESTIMONY, CONFIRM, CONFIRMED */
        struct {
            uint64_t id, generation;
        } member; /* MISSING, OUT */
        struct {
            uint64_t disk, trusted_generation;
        } check; /* CHECK */
        struct {
            uint64_t member, id;
        } disk; /* REFILLED, FATE, COUNTER, GIVE_UP */
        struct {
            uint64_t generation, lifetime;
        } notice; /* FORGOTTEN, VERDICT */
        struct {
            uint64_t age_ns;
        } mark; /* MARKS */
    };
    /* ANSWER, MARKS */
    uint8_t flags;
    uint8_t holders_count;
    struct {
        uint64_t generation;
        char name[HENGE_NAME_BYTES];
    } holders[ANSWER_HOLDERS_MAX];
};

void store_header_put(struct bytes_writer *writer, const struct store_header *header);
void store_entry_put(struct bytes_writer *writer, uint8_t kind, const struct store_entry *entry);

/* Reads the header and validates every entry. The reader is left at the first entry. */
bool store_message_check(struct bytes_reader *reader, struct store_header *header_out);
/* Returns false if the entry is malformed. */
bool store_entry_get(struct bytes_reader *reader, uint8_t kind, struct store_entry *entry_out);

/* Returns the counter that follows the entries of a TESTIMONY, or 0 if there is none. */
uint64_t store_testimony_counter(const struct store_header *header, struct bytes_reader entries);

/* Returns the record that follows the counter. */
struct disk_record store_testimony_record(const struct store_header *header,
                                          struct bytes_reader entries);

/* A name is its length as a u8 and its bytes. The state file uses these, too. */
void store_name_put(struct bytes_writer *writer, const char *name);
bool store_name_get(struct bytes_reader *reader, char name_out[HENGE_NAME_BYTES]);

#endif
