/* catch_up.c - a returning member takes the lists of its keys' primaries (rule 7).
 *
 * A write that it has missed cannot have been settled. So a primary that is ready, and whose own
 * list is complete, lists every such key, and copy.c need not compare the others. Once all of its
 * primaries have sent such a list, the shard's own is complete too, even before its rescan ends. */
#include "base/min_max.h"
#include "replication/lib/replica/recovery/recovery.h"

enum { RANGES_PER_STEP = 4096 };
#define RETRY_NS_MIN (5 * NS_PER_MS)
#define RETRY_NS_MAX (8 * NS_PER_S)

static bool is_catching_up(const struct henge_shard *shard) {
    const struct topology_member *self = roster_at(shard->view, shard->self);
    return self != NULL && self->status == TOPOLOGY_CATCHING_UP && !member_is_empty(self) &&
           fence_start_epoch(shard) != 0 && shard->epoch >= fence_start_epoch(shard);
}

/* Returns whether this shard still has the list of each of the primary's shards that shares keys
 * with it, as of this epoch. If `asks`, it requests the missing ones. */
static bool has_lists(struct henge_shard *shard, uint32_t primary, bool asks) {
    const uint32_t shards = peer_at(shard, primary)->shards;
    if (shards == 0 || primary == shard->self) {
        return false;
    }
    bool has_all = true;
    const struct shard_span span = lane_span(shard_lane(shard), shards);
    for (uint32_t i = span.first; i <= span.last; i++) {
        struct peer_link *link = link_at(shard, primary, i);
        const bool has_list =
            link != NULL && link->lists.authoritative_epoch == shard->epoch &&
            (!gap_has_grown(&shard->gap, link->floor.mark) || MUTANT(LIST_FROM_BEFORE_EVICTION));
        if (!has_list && asks && link != NULL && link->lists.transfer == NULL) {
            link->lists.authoritative_epoch = 0;
            link->floor.mark = gap_mark(&shard->gap);
            collect_from(shard, link, true);
        }
        has_all &= has_list;
    }
    return has_all;
}

bool catch_up_covers(struct henge_shard *shard, uint64_t first, uint64_t *last) {
    if (!continuity_may_skip_comparison(&shard->continuity) || !is_catching_up(shard)) {
        return false;
    }
    uint64_t next = first;
    for (uint32_t i = 0; i < RANGES_PER_STEP; i++) {
        const uint32_t primary = henge_view_primary(shard->view, next, NULL);
        if (primary == shard->self ? shard->readiness.epoch != shard->epoch
                                   : !has_lists(shard, primary, false)) {
            break;
        }
        const uint64_t piece_last = pieces_last(joint_pieces(shard->view), next);
        if (piece_last >= *last) {
            return true;
        }
        next = piece_last + 1;
    }
    *last = next != first ? next - 1 : *last;
    return next != first;
}

static void walk(struct henge_shard *shard, struct task *task) {
    struct catch_up *catch_up = (struct catch_up *)task;
    if (catch_up->epoch != shard->epoch) {
        return;
    }
    if (catch_up->cursor == 0) {
        catch_up->has_all = true;
        catch_up->has_any = false;
        catch_up->mark = gap_mark(&shard->gap);
    }
    for (uint32_t i = 0; i < RANGES_PER_STEP; i++) {
        const uint64_t first =
            pieces_skip_others(joint_pieces(shard->view), shard->self, catch_up->cursor);
        const struct owner_slots owners = all_owners(shard->view, first);
        if (owner_slots_have(&owners, shard->self)) {
            /* A co-owner that is heard late counts as absent (announcements.c), so ask them all. */
            (void)witnesses_hear(shard, first);
            const bool has = has_lists(shard, henge_view_primary(shard->view, first, NULL), true);
            catch_up->has_all &= has;
            catch_up->has_any |= has;
        }
        catch_up->cursor = pieces_last(joint_pieces(shard->view), first) + 1;
        if (catch_up->cursor == 0) {
            if (MUTANT(LIST_OF_ONE_PRIMARY) ? catch_up->has_any : catch_up->has_all) {
                gap_lists_arrived(&shard->gap, catch_up->mark);
            }
            return;
        }
    }
    task_schedule(shard, task, 0);
}

void catch_up_init(struct henge_shard *shard) {
    task_init(&shard->catch_up.task, walk);
}

void catch_up_step(struct henge_shard *shard) {
    struct catch_up *catch_up = &shard->catch_up;
    if (!is_catching_up(shard)) {
        return;
    }
    const bool is_new_epoch = catch_up->epoch != shard->epoch;
    if (is_new_epoch) {
        catch_up->epoch = shard->epoch;
        catch_up->began_ns = shard->now_ns;
        catch_up->cursor = 0;
    }
    if (is_new_epoch || catch_up->lists_seen != shard->collection.authoritative_lists) {
        catch_up->lists_seen = shard->collection.authoritative_lists;
        task_schedule(shard, &catch_up->task, 0);
    } else if (!task_is_scheduled(&catch_up->task) &&
               (!catch_up->has_all || gap_has_grown(&shard->gap, catch_up->mark))) {
        const uint64_t pause_ns = RETRY_NS_MIN + (shard->now_ns - catch_up->began_ns) / 4;
        task_schedule(shard, &catch_up->task, shard->now_ns + min_of(pause_ns, RETRY_NS_MAX));
    }
}
