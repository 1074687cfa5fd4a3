/* salvage.c - finds the intact records in a tree whose structure is damaged.
 *
 * A cursor cannot step over a damaged page. So it seeks at doubling distances, and walks back from
 * the nearest intact record that it finds. That can miss records between two damaged pages, which
 * only widens the range that the other owners restore. */
#include "replication/servers/kv/tree.h"

/* Returns whether the cursor has arrived at an intact record at or after `first`. */
static bool probe(struct chain *chain, MDB_cursor_op how, struct position to,
                  struct position first) {
    sigjmp_buf escape;
    if (sigsetjmp(escape, false) != 0) {
        MDB_txn *snapshot = mdb_cursor_txn(chain->cursor);
        files_escape = NULL;
        mdb_txn_reset(snapshot); /* which LMDB may have marked as failed */
        files_check(mdb_txn_renew(snapshot));
        files_check(mdb_cursor_renew(snapshot, chain->cursor));
        return false;
    }
    files_escape = &escape;
    const bool is_intact = chain_probe(chain, how, to) && !is_before(chain->at, first);
    files_escape = NULL;
    return is_intact;
}

/* Moves to the first record of the intact run that the cursor is in. */
static bool walk_back(struct chain *chain, MDB_cursor_op how, struct position to,
                      struct position first) {
    size_t steps = 0;
    for (struct position last = chain->at;
         probe(chain, MDB_PREV, to, first) && is_before(chain->at, last); last = chain->at) {
        steps++;
    }
    /* The last step has failed, and a direct seek might too. */
    bool is_intact = probe(chain, how, to, first);
    for (; is_intact && steps > 0; steps--) {
        is_intact = probe(chain, MDB_PREV, to, first);
    }
    return is_intact;
}

bool salvage_next(struct chain *chain, struct position first, bool continues) {
    const uint64_t hash = be64toh(first.hash);
    /* A damaged page number can lead to an intact page that is far ahead. */
    if (probe(chain, continues ? MDB_NEXT : MDB_SET_RANGE, first, first) &&
        chain_continues_from(chain, first)) {
        return true;
    }
    struct position best = position_of(UINT64_MAX), best_to = best;
    bool has_best = false;
    for (uint64_t distance = 1; distance != 0 && distance - 1 <= UINT64_MAX - hash; distance *= 2) {
        const struct position to = position_of(hash + distance - 1);
        if (probe(chain, MDB_SET_RANGE, to, first) && (!has_best || is_before(chain->at, best))) {
            best = chain->at;
            best_to = to;
            has_best = true;
        }
    }
    const MDB_cursor_op how = has_best ? MDB_SET_RANGE : MDB_LAST;
    if (probe(chain, how, best_to, first) && walk_back(chain, how, best_to, first)) {
        return true;
    }
    chain->value = (MDB_val){0};
    return false;
}
