/* lists.c - the list of unsettled keys, what stands in for a lost one, and how lists are exchanged.
 *
 * Invariant: a record that a shard stores is settled, listed or in the gap.
 *
 * --- Rule 4: A new primary collects lists ---
 *
 * The primary sends LIST, with its epoch, to each shard that shares keys with it. That shard
 * answers only if it is in the same epoch and its member is ready in it, so not during a handover
 * or a lease of an earlier epoch. Its pages have the entries of the keys whose primary is either of
 * the two shards, and the receiver lists them. Each page says whether the list is complete, which
 * that of an empty member never is. If all pages do, the link's listed epoch is set. A new epoch
 * ends a transfer in progress.
 *
 * The primary is ready for a key if it forms a quorum with the owners whose listed epoch is at
 * least the key's token. As with leases, it uses the link to the shard that stores the key, so
 * members may have different numbers of shards. Its own list need not be complete, because the gap
 * covers what it stores.
 *
 * --- Rule 6: An eviction opens a gap, and a rescan closes it ---
 *
 * Any entry may be evicted. That extends the gap to its `newest`, and makes the list incomplete. If
 * the shard is the key's primary, and `newest` is not committed here, the entry may describe
 * records that only other owners have. The shard then also raises the doubt to `newest`, clears all
 * listed epochs, and ends the transfers in progress. Other evictions leave it ready, so reads stay
 * cheap while an owner is down.
 *
 * A rescan flushes the commit queue and syncs, lists every stored record in the gap, and flushes
 * and syncs again. Then the gap is closed and the list is complete. It starts over after an
 * eviction or a failure of the storage.
 *
 * --- Rule 7: Catch up from the primaries' lists ---
 *
 * A page is authoritative if its sender's list is complete, and the sender is ready for all shared
 * keys of which it is the primary. Once a shard has had only such pages from the primaries of all
 * of its keys, its own list is complete, although its gap remains. Transfers that began before its
 * last eviction do not count. Every write that it has missed is in those lists.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"

/* The steps of a rescan. Those in between scan one key each. */
enum { FIRST_FLUSH = 0, AWAITS_FIRST_FLUSH, FIRST_KEY, LAST_FLUSH = FIRST_KEY + KEYS };

/* --- Entries --- */

void enlist(struct shard *shard, int key, int version) {
    struct entry *entry = &shard->keys[key].entry;
    if (version == 0 || member_of(shard)->is_legacy) {
        return;
    }
    entry->oldest = entry->newest == 0 ? version : min_of(entry->oldest, version);
    entry->newest = max_of(entry->newest, version);
    if (WEAKENED(FLOOR_OF_NEWEST)) {
        entry->oldest = entry->newest;
    }
    shard->keys[key].page.was_listed = true;
}

void delist(struct shard *shard, int key, int version) {
    struct entry *entry = &shard->keys[key].entry;
    if (entry->newest == 0) {
        return;
    }
    entry->oldest = max_of(entry->oldest, version + 1);
    if (entry->newest <= version || WEAKENED(SETTLED_IGNORES_VERSION)) {
        *entry = (struct entry){0};
    }
}

/* --- Rule 2: what a primary knows about a version --- */

bool is_in_gap(const struct shard *shard, int version) {
    return version != 0 && shard->floor <= version && version <= shard->gap;
}

bool is_own_version(const struct shard *shard, int key, int version) {
    return view_of(shard)->token[key] <= version / EPOCH && version / EPOCH <= shard->epoch;
}

bool is_committed_here(const struct shard *shard, int key, int version) {
    const int uncommitted = shard->keys[key].entry.uncommitted;
    return is_own_version(shard, key, version) && version > shard->doubt &&
           (uncommitted == 0 || version < uncommitted || WEAKENED(FAILED_WRITE_TRUSTED));
}

static bool has_listed(struct shard *shard, int member, int key) {
    int epoch = link_to(shard, shard_for(member, key))->listed_epoch;
    if (WEAKENED(READY_PER_MEMBER)) {
        epoch = max_of(epoch, link_to(shard, shard_for(member, 1 - key))->listed_epoch);
    }
    return epoch >= (WEAKENED(READY_OUTLIVES_TOKEN) ? 1 : view_of(shard)->token[key]);
}

static bool lacks_verified_list(struct shard *shard, int member, int key) {
    return world.has_rollbacks && !WEAKENED(UNVERIFIED_LIST_COUNTS) &&
           link_to(shard, shard_for(member, key))->verified_epoch < view_of(shard)->token[key];
}

static bool is_ready(struct shard *shard, int key) {
    unsigned listed = bit(shard->member), unverified = shard->is_unverified ? listed : 0;
    for (int m = 0; m < members_count(); m++) {
        listed |= has_listed(shard, m, key) || WEAKENED(READY_WITHOUT_LISTS) ? bit(m) : 0;
        unverified |= m != shard->member && lacks_verified_list(shard, m, key) ? bit(m) : 0;
    }
    return !member_of(shard)->is_legacy && is_quorum(view_of(shard), shard->member, listed) &&
           votes_suffice(view_of(shard), listed, unverified, majority());
}

bool is_settled(struct shard *shard, int key, int version) {
    return shard->keys[key].entry.newest == 0 && is_ready(shard, key) &&
           (!is_in_gap(shard, version) || WEAKENED(GAP_TRUSTED));
}

/* --- Rule 6: evictions and rescans --- */

void restart_rescan(struct shard *shard) {
    shard->rescan = ++world.ids;
    shard->rescan_step = WEAKENED(RESCAN_SKIPS_FIRST_FLUSH) ? FIRST_KEY : FIRST_FLUSH;
}

void open_gap(struct shard *shard, int version) {
    shard->gap = max_of(shard->gap, version);
    shard->is_complete = false;
    restart_rescan(shard);
    for (int key = 0; key < KEYS; key++) {
        shard->keys[key].has_primary_list = false;
    }
    for (int i = 0; i < SHARDS_MAX && !WEAKENED(LIST_FROM_BEFORE_EVICTION); i++) {
        shard->links[i].is_authoritative = false;
    }
}

void evict(struct shard *shard, int key) {
    const int newest = shard->keys[key].entry.newest;
    if (newest == 0) {
        return;
    }
    TRACE("%c%d evicts k%d @%d\n", NAME(shard), key, newest);
    /* The gap covers only what this shard stores, but a primary also lists what the others do. */
    if ((is_primary(shard, key) && !is_committed_here(shard, key, newest)) ||
        WEAKENED(ANY_EVICTION_RESETS)) {
        shard->doubt = WEAKENED(EVICTION_LEAVES_NO_DOUBT) ? 0 : max_of(shard->doubt, newest);
        for (int i = 0; i < SHARDS_MAX && !WEAKENED(EVICTION_KEEPS_READINESS); i++) {
            struct link *link = &shard->links[i];
            link->listed_epoch = link->verified_epoch = 0;
            link->transfer = WEAKENED(EVICTION_KEEPS_TRANSFER) ? link->transfer : 0;
        }
    }
    shard->keys[key].entry = (struct entry){0};
    if (!WEAKENED(EVICTION_LEAVES_NO_GAP)) {
        open_gap(shard, newest);
    }
}

static void close_gap(struct shard *shard) {
    TRACE("%c%d has rescanned\n", NAME(shard));
    shard->gap = 0;
    shard->is_complete = true;
}

static void flush(struct shard *shard) {
    const struct message reply = {
        .type = FLUSHED, .from = shard, .to = shard, .key = shard->index, .id = shard->rescan};
    if (storage_enqueue(shard, (struct job){.kind = FLUSH, .reply = reply})) {
        shard->rescan_step++;
    }
}

void rescan(struct shard *shard) {
    const int step = shard->rescan_step;
    if (shard->gap == 0 || member_of(shard)->is_legacy) {
        return;
    }
    if (step == LAST_FLUSH && WEAKENED(RESCAN_SKIPS_LAST_FLUSH)) {
        close_gap(shard);
    } else if (step == FIRST_FLUSH || step == LAST_FLUSH) {
        flush(shard);
    } else if (step >= FIRST_KEY && step < LAST_FLUSH) {
        const int key = step - FIRST_KEY, version = shard->storage.visible.records[key].version;
        if (is_in_gap(shard, version) && is_owner(shard)) {
            enlist(shard, key, version);
        }
        shard->rescan_step++;
    }
}

void rescan_flushed(const struct message *message) {
    struct shard *shard = message->to;
    if (message->id == shard->rescan && shard->rescan_step == AWAITS_FIRST_FLUSH) {
        shard->rescan_step = FIRST_KEY;
    } else if (message->id == shard->rescan) {
        close_gap(shard);
    }
}

/* --- Rule 5: the floor --- */

/* The model raises it as far as the rule allows. An implementation stays a few seconds behind. */
void raise_floor(struct shard *shard) {
    const struct member *member = member_of(shard);
    struct storage *storage = &shard->storage;
    if (member->is_legacy) {
        storage->visible.state.is_stamped = false; /* it saves an epoch */
        storage->is_dirty = true;
        return;
    }
    if (shard->epoch < member->born ||
        (!shard->is_serial_checked && !WEAKENED(SERIAL_ADVANCES_EARLY))) {
        return;
    }
    int floor = 0;
    for (int key = 0; key < KEYS; key++) {
        floor = max_of(floor, storage->visible.records[key].version + 1);
    }
    for (int key = 0; key < KEYS; key++) {
        const struct entry *entry = &shard->keys[key].entry;
        floor = entry->newest != 0 ? min_of(floor, entry->oldest) : floor;
    }
    if (shard->gap == 0 || WEAKENED(FLOOR_RISES_IN_GAP)) {
        shard->floor = max_of(shard->floor, floor);
    }
    shard->serial =
        max_of(shard->serial + 1, WEAKENED(SERIAL_RESTARTS_AT_ZERO) ? 0 : shard->epoch * EPOCH);
    storage_save(shard);
}

/* --- Rule 3: reports --- */

void send_reports(struct shard *shard) {
    for (int key = 0; key < KEYS && !member_of(shard)->is_legacy; key++) {
        struct entry *entry = &shard->keys[key].entry;
        struct message message = {.type = REPORT, .from = shard, .key = key};
        if (!is_owner(shard)) {
            *entry = (struct entry){0};
        } else if (shard_has(shard, key)) {
            message.record.version = entry->newest;
            broadcast(message, entry->newest != 0 ? bit(view_of(shard)->primary[key]) : 0);
            message.type = SERIAL;
            message.number = WEAKENED(SERIAL_SENT_UNSYNCED) ? shard->serial : shard->synced_serial;
            broadcast(message, all_owners(view_of(shard)) & ~bit(shard->member));
        }
    }
}

/* --- Rules 4 and 7: transferring a list, in pages of one key --- */

/* Returns KEYS if the shards share no key from `first` on. */
static int next_shared_key(const struct shard *shard, const struct shard *peer, int first) {
    while (first < KEYS && !(shard_has(shard, first) && shard_has(peer, first))) {
        first++;
    }
    return first;
}

static void request_page(struct shard *shard, struct shard *peer, int key) {
    post((struct message){.type = LIST,
                          .from = shard,
                          .to = peer,
                          .key = key,
                          .id = link_to(shard, peer)->transfer,
                          .token = shard->epoch});
}

static bool needs_list(struct shard *shard, int member, int key) {
    const bool catches_up = !shard->is_complete && !shard->keys[key].has_primary_list;
    return !shard->is_serial_checked ||
           (is_primary(shard, key) &&
            (!has_listed(shard, member, key) || lacks_verified_list(shard, member, key))) ||
           (catches_up && view_of(shard)->primary[key] == member);
}

void request_lists(struct shard *shard) {
    if (member_of(shard)->is_legacy || !is_owner(shard)) {
        return;
    }
    for (int m = 0; m < members_count(); m++) {
        const struct shard *asked = NULL;
        for (int key = 0; key < KEYS; key++) {
            struct shard *peer = shard_for(m, key);
            if (m != shard->member && has(all_owners(view_of(shard)), m) && peer != asked &&
                shard_has(shard, key) && needs_list(shard, m, key)) {
                struct link *link = link_to(shard, peer);
                link->transfer = ++world.ids;
                link->is_complete = link->is_authoritative = link->is_verified = true;
                request_page(shard, peer, next_shared_key(shard, peer, 0));
                asked = peer;
            }
        }
    }
}

void serve_list(const struct message *request) {
    struct shard *shard = request->to;
    const int key = request->key;
    /* Until the member is ready in the epoch, it may still admit writes under older tokens. */
    if (member_of(shard)->is_legacy || shard->epoch != request->token ||
        (ready_epoch(shard->member) != shard->epoch && !WEAKENED(LIST_DURING_HANDOVER))) {
        return;
    }
    struct message page = reply_to(request, LIST_PAGE);
    page.record.version = shard->keys[key].entry.newest;
    page.number = link_to(shard, request->from)->serial;
    page.is_complete = (shard->is_complete || WEAKENED(INCOMPLETE_LIST_COUNTS)) &&
                       !has(view_of(shard)->empty, shard->member);
    page.is_authoritative =
        view_of(shard)->primary[key] != shard->member ||
        (is_primary(shard, key) && is_ready(shard, key) && shard->is_complete) ||
        WEAKENED(LIST_OF_ANY_PRIMARY);
    post(page);
}

static void take_primary_list(struct shard *shard, const struct shard *peer) {
    bool has_all = true, has_any = false;
    for (int key = 0; key < KEYS; key++) {
        struct key_state *state = &shard->keys[key];
        if (shard_has(shard, key)) {
            state->has_primary_list |= shard_for(view_of(shard)->primary[key], key) == peer;
            has_all &= state->has_primary_list;
            has_any |= state->has_primary_list;
        }
    }
    if (!shard->is_complete && (WEAKENED(LIST_OF_ONE_PRIMARY) ? has_any : has_all)) {
        TRACE("%c%d has the lists of its primaries\n", NAME(shard));
        shard->is_complete = true;
        coverage.catch_ups++;
    }
}

void receive_list_page(const struct message *page) {
    struct shard *shard = page->to;
    struct link *link = link_to(shard, page->from);
    if (page->id != link->transfer) {
        return;
    }
    TRACE("%c%d gets %c%d's list: k%d @%d, complete %d\n", NAME(shard), NAME(page->from), page->key,
          page->record.version, page->is_complete);
    compare_serial(shard, page->number);
    if (!shard->is_serial_checked) {
        return;
    }
    const int primary = view_of(shard)->primary[page->key];
    if (primary == shard->member || primary == page->from->member) {
        enlist(shard, page->key, page->record.version);
    }
    link->is_complete &= page->is_complete;
    link->is_verified &= !page->is_unverified;
    link->is_authoritative &= page->is_authoritative;
    const int next = next_shared_key(shard, page->from, page->key + 1);
    if (next < KEYS) {
        request_page(shard, page->from, next);
        return;
    }
    link->transfer = 0;
    if (link->is_complete) {
        link->listed_epoch = shard->epoch;
        link->verified_epoch = link->is_verified ? shard->epoch : link->verified_epoch;
    }
    if (link->is_authoritative) {
        take_primary_list(shard, page->from);
    }
}
