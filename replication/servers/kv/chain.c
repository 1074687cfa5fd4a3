/* chain.c - the format of the records in kv.lmdb, and their verification.
 *
 *     LMDB key: | position |        LMDB value: | record | optional fields | trailer |
 *
 * Checksums alone do not notice a record that a damaged key or page hides. So the records also form
 * a chain, like the NSEC records of DNSSEC (RFC 4034, section 4): each trailer states where the gap
 * before its record begins. A key is absent only if an intact record says that it lies in that gap.
 * The price is that inserting or removing a record also rewrites its successor.
 *
 * There are no optional fields yet; the checksums would cover one, such as an expiry time. Earlier
 * versions of kv ignore what follows a record, and write records without a trailer.
 *
 * A damaged record can be discarded in place. If the chain is broken although no record is damaged,
 * or the size of an LMDB node is in doubt, LMDB's structure is damaged, and the file is rebuilt. */
#include "replication/servers/kv/tree.h"

#include <string.h>

enum {
    HEAD_BYTES = 1024,  /* at least; a scan verifies only the head of a large record */
    SEARCH_NODES = 1024 /* how far from a failed lookup its cause may be: several pages */
};

struct __attribute__((packed)) trailer {
    struct position gap; /* follows that of the previous record; zero in the first one */
    uint32_t head;       /* the checksum of a prefix that includes the version and the key */
    uint32_t tail;       /* that of the rest */
    uint32_t check;      /* that of the other fields, the position and the size */
};

/* --- The format --- */
static struct position after(struct position position) {
    return (struct position){position.hash, htobe32(be32toh(position.index) + 1)};
}

static uint32_t checksum(const void *bytes, size_t size) {
    return size == 0 ? 0 : (uint32_t)(henge_ring_hash(bytes, size) >> 32);
}

static size_t covered_bytes(const MDB_val *value) {
    return value->mv_size - sizeof(struct trailer);
}

static struct trailer *trailer_of(const MDB_val *value) {
    return (struct trailer *)((char *)value->mv_data + covered_bytes(value));
}

static size_t head_bytes(const MDB_val *value) {
    const struct record *record = value->mv_data;
    const uint64_t key_end = sizeof(*record) + (uint64_t)record->key_size;
    const uint64_t bytes = key_end > HEAD_BYTES ? key_end : HEAD_BYTES;
    return bytes < covered_bytes(value) ? (size_t)bytes : covered_bytes(value);
}

static uint32_t tail_of(const MDB_val *value) {
    const size_t head = head_bytes(value);
    return checksum((const char *)value->mv_data + head, covered_bytes(value) - head);
}

static uint32_t check_of(const MDB_val *value, struct position at) {
    const struct trailer *trailer = trailer_of(value);
    const uint64_t fields[] = {at.hash, trailer->gap.hash,
                               (uint64_t)at.index << 32 | trailer->gap.index,
                               (uint64_t)trailer->head << 32 | trailer->tail, value->mv_size};
    return checksum(fields, sizeof(fields));
}

static void set_gap(const MDB_val *value, struct position at, struct position gap) {
    trailer_of(value)->gap = gap;
    trailer_of(value)->check = check_of(value, at);
}

/* --- Verifying the node at the cursor --- */
static bool move(struct chain *chain, MDB_cursor_op how, struct position to) {
    MDB_val key = {sizeof(to), &to};
    /* The only shorter keys are those of tree.c, which precede all positions. */
    if (!is_found(mdb_cursor_get(chain->cursor, &key, &chain->value, how)) ||
        (key.mv_size < sizeof(to) && (how == MDB_PREV || how == MDB_LAST))) {
        chain->value = (MDB_val){0};
        return false;
    }
    if (key.mv_size != sizeof(to) || chain->value.mv_size < sizeof(struct record)) {
        files_check(MDB_CORRUPTED);
    }
    chain->is_clean = pages_check(chain->pages, &key, &chain->value);
    memcpy(&chain->at, key.mv_data, sizeof(chain->at));
    return true;
}

static bool step(struct chain *chain, MDB_cursor_op how) {
    return move(chain, how, position_of(0));
}

static bool has_trailer(const struct chain *chain) {
    return chain->state.is_linked || chain->value.mv_size != record_size(chain->value.mv_data);
}

/* Returns whether the position, the size and the trailer can be trusted. */
static bool is_placed(const struct chain *chain) {
    const MDB_val *value = &chain->value;
    return !has_trailer(chain) ||
           (value->mv_size >= sizeof(struct record) + sizeof(struct trailer) &&
            trailer_of(value)->check == check_of(value, chain->at));
}

static bool has_intact_head(const struct chain *chain) {
    const MDB_val *value = &chain->value;
    return !has_trailer(chain) ||
           trailer_of(value)->head == checksum(value->mv_data, head_bytes(value));
}

static bool has_intact_tail(const struct chain *chain) {
    return !has_trailer(chain) || trailer_of(&chain->value)->tail == tail_of(&chain->value);
}

/* Returns where the gap before the cursor begins. */
static struct position gap_of(const struct chain *chain) {
    return chain->value.mv_data == NULL ? chain->state.end
           : has_trailer(chain)         ? trailer_of(&chain->value)->gap
                                        : position_of(0);
}

static bool report_unless(bool is_intact, const struct chain *chain, struct damage *damage) {
    if (!is_intact) {
        *damage = (struct damage){true, be64toh(chain->at.hash), be64toh(chain->at.hash)};
    }
    return is_intact;
}

static bool verify_value(const struct chain *chain, struct damage *damage) {
    return report_unless(has_intact_tail(chain), chain, damage);
}

/* --- Locating damage --- */
/* Adjacent damaged nodes. The cursor is at the last one. */
struct fault {
    struct damage damage;
    struct position gap; /* where the one before them begins */
    size_t count;
};

/* Moves to the last trusted node before a hash, or else to the first node. A damaged key misleads
 * LMDB's binary search, so the seek alone may end on either side. */
static void rewind_to(struct chain *chain, uint64_t hash) {
    bool has_node = move(chain, MDB_SET_RANGE, position_of(hash)) || step(chain, MDB_LAST);
    for (size_t i = 0; has_node && !(is_placed(chain) && be64toh(chain->at.hash) < hash); i++) {
        files_check(i < SEARCH_NODES ? 0 : MDB_CORRUPTED);
        has_node = step(chain, MDB_PREV);
    }
    if (!has_node) {
        move(chain, MDB_SET_RANGE, position_of(0));
    }
}

/* Extends a fault from the cursor over the nodes whose positions cannot be trusted. */
static void measure_fault(struct chain *chain, struct fault *fault) {
    for (; chain->value.mv_data != NULL && !is_placed(chain); step(chain, MDB_NEXT)) {
        /* LMDB cannot delete a node whose size is wrong. */
        const size_t size = record_size(chain->value.mv_data) + sizeof(struct trailer);
        files_check(chain->value.mv_size == size && ++fault->count < SEARCH_NODES ? 0
                                                                                  : MDB_CORRUPTED);
    }
    const bool is_last = chain->value.mv_data == NULL;
    fault->damage = (struct damage){true, be64toh(fault->gap.hash),
                                    is_last ? UINT64_MAX : be64toh(chain->at.hash)};
    files_check(fault->damage.first <= fault->damage.last &&
                        step(chain, is_last ? MDB_LAST : MDB_PREV)
                    ? 0
                    : MDB_CORRUPTED);
}

/* Finds the cause of a lookup that has not found its link. */
static struct damage explain(struct chain *chain, uint64_t hash) {
    struct fault fault = {0};
    rewind_to(chain, hash);
    for (size_t i = 0; i < SEARCH_NODES && chain->value.mv_data != NULL; i++) {
        if (!is_placed(chain)) {
            measure_fault(chain, &fault);
            return fault.damage;
        }
        fault.gap = after(chain->at);
        step(chain, MDB_NEXT);
    }
    files_check(MDB_CORRUPTED);
    return fault.damage;
}

/* --- Reading --- */
/* Moves to the first record at or after `to`, and proves that there is none in between. */
static bool follow(struct chain *chain, MDB_cursor_op how, struct position to,
                   struct damage *damage) {
    const bool has_node = move(chain, how, to);
    if ((has_node && (!is_placed(chain) || is_before(chain->at, to))) ||
        (chain->state.is_linked && is_before(to, gap_of(chain)))) {
        *damage = explain(chain, be64toh(to.hash));
        return false;
    }
    return has_node;
}

/* Without a record, *to is where it belongs, and the cursor is at its successor. */
static const struct record *find(struct chain *chain, struct position *to, struct slice key,
                                 bool needs_value, struct damage *damage) {
    for (MDB_cursor_op how = MDB_SET_RANGE;
         follow(chain, how, *to, damage) && chain->at.hash == to->hash &&
         report_unless(has_intact_head(chain), chain, damage);
         how = MDB_NEXT) {
        if (record_has_key(chain->value.mv_data, key)) {
            *to = chain->at;
            const bool skips_value = !needs_value && record_is_large(chain->value.mv_data);
            return skips_value || verify_value(chain, damage) ? chain->value.mv_data : NULL;
        }
        *to = after(chain->at);
    }
    return NULL;
}

const struct record *chain_find(struct chain *chain, uint64_t hash, struct slice key,
                                bool needs_value, struct damage *damage) {
    struct position to = position_of(hash);
    return find(chain, &to, key, needs_value, damage);
}

const struct record *chain_step(struct chain *chain, struct tree_scan *scan,
                                struct damage *damage) {
    const struct position to = {htobe64(scan->hash), htobe32(scan->index)};
    if (!follow(chain, scan->has_cursor ? MDB_NEXT : MDB_SET_RANGE, to, damage) ||
        be64toh(chain->at.hash) > scan->last ||
        !report_unless(has_intact_head(chain), chain, damage) ||
        (scan->needs_values && !verify_value(chain, damage))) {
        return NULL;
    }
    scan->hash = be64toh(chain->at.hash);
    scan->index = be32toh(chain->at.index) + 1;
    scan->has_cursor = true;
    return chain->value.mv_data;
}

bool chain_is_intact(const struct chain *chain) {
    return is_placed(chain) && has_intact_head(chain) && has_intact_tail(chain);
}

bool chain_probe(struct chain *chain, MDB_cursor_op how, struct position to) {
    return move(chain, how, to) && chain_is_intact(chain);
}

bool chain_continues_from(const struct chain *chain, struct position gap) {
    return !is_before(gap, gap_of(chain));
}

/* --- Writing --- */
static void count(struct chain *chain, const MDB_val *value, int64_t sign) {
    const struct record *record = value->mv_data;
    store_count(chain->totals, record, sign);
    if (value->mv_size < (size_t)1 << (chain->pages->shift - 1)) {
        chain->leaf_bytes += sign * (int64_t)value->mv_size;
    }
}

static void note_write(struct chain *chain, const MDB_val *value) {
    chain->written_bytes += value->mv_size;
    if (value->mv_size > chain->largest_bytes) {
        chain->largest_bytes = value->mv_size;
    }
}

/* Changes where the gap before the cursor begins. */
static int relink(struct chain *chain, struct position gap) {
    MDB_val key = {sizeof(chain->at), &chain->at}, value = chain->value;
    if (value.mv_data == NULL) {
        chain->state.end = gap;
        return 0;
    }
    if (!has_trailer(chain)) {
        return 0;
    }
    /* At an equal size, LMDB returns either the same memory or a new page. */
    const int error = mdb_cursor_put(chain->cursor, &key, &value, MDB_CURRENT | MDB_RESERVE);
    if (error == 0 && value.mv_data != chain->value.mv_data) {
        memmove(value.mv_data, chain->value.mv_data, value.mv_size);
        note_write(chain, &value);
        chain->relinked_hash = be64toh(chain->at.hash);
        chain->relinked_bytes = value.mv_size;
    }
    if (error == 0) {
        set_gap(&value, chain->at, gap);
    }
    return error;
}

static int put(struct chain *chain, struct position at, struct position gap,
               const struct record *record, unsigned flags) {
    MDB_val key = {sizeof(at), &at}, value = {record_size(record) + sizeof(struct trailer), NULL};
    const int error = mdb_cursor_put(chain->cursor, &key, &value, flags | MDB_RESERVE);
    if (error == 0) {
        memcpy(value.mv_data, record, covered_bytes(&value));
        trailer_of(&value)->head = checksum(record, head_bytes(&value));
        trailer_of(&value)->tail = tail_of(&value);
        set_gap(&value, at, gap);
        count(chain, &value, 1);
        note_write(chain, &value);
    }
    return error;
}

/* Only the migration adds a trailer to an existing record, because it checks the space first.
 * Otherwise the rewrites that follow a failover could double the file. */
static int replace(struct chain *chain, const struct record *record) {
    if (has_trailer(chain)) {
        return put(chain, chain->at, gap_of(chain), record, MDB_CURRENT);
    }
    MDB_val key = {sizeof(chain->at), &chain->at}, value = {record_size(record), NULL};
    const int error = mdb_cursor_put(chain->cursor, &key, &value, MDB_CURRENT | MDB_RESERVE);
    if (error == 0) {
        memcpy(value.mv_data, record, value.mv_size);
        count(chain, &value, 1);
        note_write(chain, &value);
    }
    return error;
}

/* Deletes the node at the cursor. A damaged successor must keep its evidence. */
static int unlink_node(struct chain *chain, struct position gap) {
    const int error = mdb_cursor_del(chain->cursor, 0);
    return error != 0 || (step(chain, MDB_NEXT) && !is_placed(chain)) ? error : relink(chain, gap);
}

int chain_write(struct chain *chain, uint64_t hash, const struct record *record,
                struct damage *damage) {
    struct position at = position_of(hash);
    const bool exists = find(chain, &at, record_key(record), true, damage) != NULL;
    const bool removes = record_is_control(record, REMOVAL);
    if (damage->is_found) {
        return CHAIN_DAMAGED;
    }
    const struct position gap = gap_of(chain);
    chain->written_bytes += (uint64_t)chain->is_clean << chain->pages->shift;
    if (exists) {
        count(chain, &chain->value, -1);
        return removes ? unlink_node(chain, gap) : replace(chain, record);
    }
    const int error = removes ? 0 : relink(chain, after(at));
    return error != 0 || removes ? error : put(chain, at, gap, record, 0);
}

static int append_node(struct chain *chain, struct position at, MDB_val value) {
    count(chain, &value, 1);
    note_write(chain, &value);
    chain->state.end = after(at);
    return mdb_cursor_put(chain->cursor, &(MDB_val){sizeof(at), &at}, &value, MDB_APPEND);
}

int chain_append(struct chain *chain, const struct chain *from) {
    int error = 0;
    if (is_before(chain->state.end, gap_of(from))) {
        char bytes[sizeof(struct record) + sizeof(struct trailer)] = {0};
        const MDB_val marker = {sizeof(bytes), bytes};
        ((struct record *)bytes)->value_size = NO_VALUE;
        trailer_of(&marker)->check = ~check_of(&marker, chain->state.end);
        error = append_node(chain, chain->state.end, marker);
    }
    if (from->value.mv_data == NULL) {
        chain->state.end = from->state.end;
        return error;
    }
    return error != 0 ? error : append_node(chain, from->at, from->value);
}

/* --- Discarding --- */
/* Finds the first fault that lies entirely within a range. */
static bool find_fault(struct chain *chain, uint64_t first, uint64_t last, struct fault *fault) {
    struct position gap = position_of(0);
    for (rewind_to(chain, first); chain->value.mv_data != NULL && be64toh(gap.hash) <= last;
         step(chain, MDB_NEXT)) {
        *fault = (struct fault){.gap = gap};
        if (!is_placed(chain)) {
            measure_fault(chain, fault);
        } else if (has_intact_head(chain) ? verify_value(chain, &fault->damage)
                                          : report_unless(false, chain, &fault->damage)) {
            gap = after(chain->at);
        } else {
            fault->gap = gap_of(chain);
            gap = after(chain->at);
        }
        if (fault->damage.is_found && first <= fault->damage.first && fault->damage.last <= last) {
            return true;
        }
    }
    return false;
}

int chain_discard(struct chain *chain, uint64_t first, uint64_t last) {
    struct fault fault;
    int error = 0;
    while (error == 0 && find_fault(chain, first, last, &fault)) {
        /* The header may be damaged, so the totals can only estimate what it was. */
        const struct record *record = chain->value.mv_data;
        const uint64_t bytes = covered_bytes(&chain->value);
        struct store_state *totals = chain->totals;
        totals->keys -= totals->keys > 0 && __builtin_popcount(~record->value_size) > 1;
        totals->bytes -= bytes < totals->bytes ? bytes : totals->bytes;
        /* The chain stays broken until the last of the fault's nodes is gone. */
        error = fault.count > 1 ? mdb_cursor_del(chain->cursor, 0) : unlink_node(chain, fault.gap);
    }
    return error;
}

/* --- Migration --- */
/* LMDB's layout: a node has a header, a slot in its page, a key, and a value or a page number. */
enum { SLOT_BYTES = 2, NODE_BYTES = 8 + SLOT_BYTES + sizeof(struct position) };

static size_t overflow_pages(const struct pages *pages, size_t value_bytes) {
    const size_t half_leaf = (((size_t)1 << pages->shift) - PAGES_HEADER_BYTES) / 2;
    return NODE_BYTES + value_bytes <= half_leaf
               ? 0
               : 1 + ((PAGES_HEADER_BYTES + value_bytes - 1) >> pages->shift);
}

/* A trailer costs nothing if it fits into its page, and whole pages if it does not. */
struct growth chain_estimate(struct chain *chain, uint64_t limit) {
    const struct pages *pages = chain->pages;
    const size_t page_bytes = (size_t)1 << pages->shift;
    struct growth growth = {0};
    size_t leaf = 0, used = 0;
    for (move(chain, MDB_SET_RANGE, position_of(0));
         chain->value.mv_data != NULL && growth.bytes <= limit; step(chain, MDB_NEXT)) {
        MDB_val key;
        files_check(mdb_cursor_get(chain->cursor, &key, NULL, MDB_GET_CURRENT));
        const size_t page = ((uintptr_t)key.mv_data - pages->map) >> pages->shift;
        const size_t size =
            chain->value.mv_size + (has_trailer(chain) ? 0 : sizeof(struct trailer));
        const size_t run = overflow_pages(pages, size);
        /* A longer run does not fit into the one that it vacates, so all of it counts. */
        growth.bytes += run > overflow_pages(pages, chain->value.mv_size) ? run * page_bytes : 0;
        growth.largest_bytes = size > growth.largest_bytes ? size : growth.largest_bytes;
        const size_t node = NODE_BYTES + (run > 0 ? sizeof(size_t) : size + size % 2);
        used = (page == leaf ? used : PAGES_HEADER_BYTES) + node;
        leaf = page;
        if (used > page_bytes) { /* the leaf splits, and its parent gains a node */
            growth.bytes += page_bytes + 2 * (size_t)NODE_BYTES;
            used = PAGES_HEADER_BYTES + node;
        }
    }
    return growth;
}

/* A record that has a trailer keeps its checksums, so damage to it remains evident. */
static int migrate_node(struct chain *chain, const struct migration *migration,
                        struct buffer *copy) {
    const struct record *record = record_read(chain->value.mv_data, chain->value.mv_size);
    if (record == NULL || !is_placed(chain) || is_before(chain->at, migration->next) ||
        store_hash(migration->store, record_key(record)) != be64toh(chain->at.hash)) {
        return MDB_CORRUPTED;
    }
    const struct position gap = gap_of(chain);
    if (has_trailer(chain) && memcmp(&gap, &migration->next, sizeof(gap)) == 0) {
        return 0;
    }
    chain->written_bytes += (uint64_t)chain->is_clean << chain->pages->shift;
    if (has_trailer(chain)) {
        return relink(chain, migration->next);
    }
    count(chain, &chain->value, -1);
    buffer_take(copy, buffer_size(copy));
    buffer_append(copy, record, record_size(record));
    return put(chain, chain->at, migration->next, record_in_buffer(copy), MDB_CURRENT);
}

int chain_migrate(struct chain *chain, struct migration *migration, size_t bytes) {
    struct buffer copy = {0};
    int error = 0;
    for (move(chain, MDB_SET_RANGE, migration->next);
         chain->value.mv_data != NULL && chain->written_bytes < bytes &&
         (error = migrate_node(chain, migration, &copy)) == 0;
         step(chain, MDB_NEXT)) {
        migration->next = after(chain->at);
        migration->records++;
    }
    buffer_free(&copy);
    chain->state = (struct chain_state){migration->next, chain->value.mv_data == NULL};
    return error;
}
