/* tree.h - the parts of tree.c that detect damage. LMDB has no checksums, so nothing that it
 * returns is used until it has been verified. */
#ifndef REPLICATION_SERVERS_KV_TREE_H
#define REPLICATION_SERVERS_KV_TREE_H

#include "replication/servers/kv/disk.h"

#include <endian.h>
#include <lmdb.h>
#include <setjmp.h>
#include <signal.h>

#define TRUNCATED "kv.lmdb is truncated or unreadable"

/* --- files.c --- */
/* While this is set, a crash of the thread is attributed to kv.lmdb. */
extern thread_local volatile sig_atomic_t files_are_in_use;
/* While this is set, damage jumps there instead of ending the process. That is safe only in a read,
 * in which LMDB changes no memory but its cursor. */
extern thread_local sigjmp_buf *volatile files_escape;

bool files_are_damaged(int error);

static inline bool is_found(int error) {
    if (error != 0 && error != MDB_NOTFOUND) {
        files_check(error);
    }
    return error == 0;
}

/* --- pages.c: the free pages of a snapshot --- */
enum { PAGES_HEADER_BYTES = 16 }; /* of each page of LMDB */

struct pages {
    uintptr_t map;  /* the address of page 0, or 0 if it is unknown */
    unsigned shift; /* log2 of the page size */
    size_t count, free_count;
    uint8_t *is_free; /* a bitmap */
};

void pages_load(struct pages *pages, MDB_txn *snapshot, MDB_cursor *cursor);
size_t pages_count_runs(const struct pages *pages, size_t length); /* of adjacent free pages */
/* Fails like files_check unless this key and value are in pages that are in use. Returns false if
 * the transaction is known to have copied the key's page already. */
bool pages_check(const struct pages *pages, const MDB_val *key, const MDB_val *value);

/* --- chain.c: verified access to the records, through a cursor --- */
/* LMDB limits keys to 511 bytes, and transfers need hash order. So the LMDB key is the hash, plus
 * an index that separates colliding keys, both big-endian. */
struct __attribute__((packed)) position {
    uint64_t hash;
    uint32_t index;
};

static inline struct position position_of(uint64_t hash) {
    return (struct position){.hash = htobe64(hash)};
}

static inline bool is_before(struct position a, struct position b) {
    return a.hash != b.hash ? be64toh(a.hash) < be64toh(b.hash)
                            : be32toh(a.index) < be32toh(b.index);
}

/* Committed with each change of the records. */
struct __attribute__((packed)) chain_state {
    struct position end; /* follows that of the last record */
    uint32_t is_linked;  /* every record has a trailer, and its link is current */
};

struct chain {
    MDB_cursor *cursor;
    const struct pages *pages;
    struct chain_state state;
    struct position at; /* of the cursor */
    MDB_val value;      /* at the cursor; mv_data is NULL beyond the last record */
    bool is_clean;      /* a write at the cursor would copy its page */
    /* What writes have changed: */
    struct store_state *totals;
    uint64_t written_bytes, largest_bytes;  /* in total, and of one value */
    uint64_t relinked_hash, relinked_bytes; /* of the last record that was copied for its link */
    int64_t leaf_bytes; /* the growth of the values that are stored in leaf pages */
};

enum { CHAIN_DAMAGED = MDB_KEYEXIST - 1 }; /* an error number that LMDB does not use */

/* These return NULL if there is no such record, or if they set *damage. */
const struct record *chain_find(struct chain *chain, uint64_t hash, struct slice key,
                                bool needs_value, struct damage *damage);
const struct record *chain_step(struct chain *chain, struct tree_scan *scan, struct damage *damage);

/* Stores a record or executes a REMOVAL. Returns CHAIN_DAMAGED rather than overwrite damage. */
int chain_write(struct chain *chain, uint64_t hash, const struct record *record,
                struct damage *damage);
int chain_discard(struct chain *chain, uint64_t first, uint64_t last);

bool chain_is_intact(const struct chain *chain); /* the record in `at` and `value`, by itself */
/* Moves the cursor, and returns whether it is at a record that is intact by itself. */
bool chain_probe(struct chain *chain, MDB_cursor_op how, struct position to);
bool chain_continues_from(const struct chain *chain, struct position gap); /* at the cursor */
/* Appends the record at the cursor of `from`, or without one, ends the chain as `from` ends. Where
 * records are missing, it leaves a damaged one, so that their range is reported. */
int chain_append(struct chain *chain, const struct chain *from);

/* The progress of adding trailers and links to a tree that an earlier version has written. */
struct migration {
    const struct store *store; /* for its hash function */
    struct position next;
    uint64_t records;
};

struct growth {
    uint64_t bytes;         /* of the pages that the rest of the migration adds */
    uint64_t largest_bytes; /* of one value */
};

/* Only reads, and stops early once the estimate exceeds `limit`. */
struct growth chain_estimate(struct chain *chain, uint64_t limit);
/* Continues until it has written about `bytes`, or has set state.is_linked. */
int chain_migrate(struct chain *chain, struct migration *migration, size_t bytes);

/* --- salvage.c: finds the intact records in a tree whose structure is damaged --- */
/* Moves to the next one that it can reach at or after `first`. `continues`: the cursor is at the
 * previous one. Returns false at the end. */
bool salvage_next(struct chain *chain, struct position first, bool continues);

/* --- tree.c --- */
/* Sets the results only if the value is an intact summary. */
void tree_decode_summary(MDB_val value, uint64_t *transaction_out, uint64_t *log_seed_out);
#endif
