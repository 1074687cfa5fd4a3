/* lag.c - notices an owner whose link cannot keep up with this shard's writes.
 *
 * A write needs only a quorum, so clients are not slowed to the pace of the slowest owner. Its
 * connection then builds a backlog, in which the operations on its own keys wait too. Such a link
 * counts as lagging: requests take a relay, and the coordinators may set the owner aside.
 *
 * A backlog alone is not enough, because moving the primaries of an overloaded cluster spreads the
 * overload. It must consist of writes that have already committed, and be the only one, which shows
 * that the other owners have capacity to spare. */
#include "core/runtime/runtime_internal.h"
#include "services/replica/plumbing/relay.h"
#include "services/replica/requests/requests.h"

#define LAG_TICK_NS (250 * NS_PER_MS)

/* Returns whether committed writes make up most of the link's traffic. */
static bool has_surplus(const struct henge_shard *shard, const struct peer_link *link,
                        uint64_t input_bytes) {
    uint64_t surplus_bytes = link->lag.expired_bytes[true];
    uint64_t awaited_bytes = link->lag.expired_bytes[false] + input_bytes;
    const struct list_link *lists[] = {&shard->peers.calls, &link->writes};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        LIST_FOR_EACH(item, lists[i]) {
            const struct call *call = LIST_ITEM(item, struct call, link);
            if (call->target == link) {
                *(call->is_outrun ? &surplus_bytes : &awaited_bytes) += call->bytes;
            }
        }
    }
    return surplus_bytes > awaited_bytes;
}

/* There is none if the member has a fault that explains it. */
static struct backlog backlog_of(struct henge_shard *shard, const struct peer_link *link) {
    const struct peer *peer = peer_at(shard, link->slot);
    if (peer->is_hung || !henge_view_is_up(shard->view, link->slot)) {
        return (struct backlog){0};
    }
    return messenger_backlog(shard->messenger, link->slot, (uint16_t)(peer->service + link->index));
}

static bool is_another_behind(struct henge_shard *shard, uint32_t slot) {
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        const struct peer_link *link = shard->peers.links[i];
        if (link->slot != slot && roster_is_up(shard->view, link->slot) &&
            backlog_of(shard, link).wait_ns > 0) {
            return true;
        }
    }
    return false;
}

/* Operations with a short timeout fail behind a shorter backlog. */
static bool has_begun_to_lag(struct henge_shard *shard, const struct peer_link *link,
                             const struct evidence *evidence, struct backlog backlog) {
    const uint64_t timeout_ns = shard->replica->options.timeout_ms * NS_PER_MS;
    return link->lag.since_ns != 0 &&
           shard->now_ns >= link->lag.since_ns + evidence->links.failing_ns &&
           backlog.wait_ns >= time_earlier(evidence->stall_ns, timeout_ns / 2) &&
           has_surplus(shard, link, backlog.input_bytes);
}

static void link_step(struct henge_shard *shard, struct peer_link *link,
                      struct evidence *evidence) {
    struct lag *lag = &link->lag;
    const struct backlog backlog = backlog_of(shard, link);
    const bool is_behind = backlog.wait_ns >= evidence->stall_ns / 3;
    if (backlog.is_empty) {
        lag->expired_bytes[false] = lag->expired_bytes[true] = 0;
    }
    if (!is_behind || link_is_failing(shard, link->slot) || is_another_behind(shard, link->slot)) {
        lag->since_ns = 0;
    } else if (lag->since_ns == 0) {
        lag->since_ns = shard->now_ns;
    }
    if (is_behind && (lag->until_ns != 0 || has_begun_to_lag(shard, link, evidence, backlog))) {
        lag->until_ns = shard->now_ns + evidence->stall_ns;
        link_symptom_seen(&evidence->links, link->slot, SYMPTOM_BACKLOG);
    } else if (lag->until_ns != 0 && shard->now_ns >= lag->until_ns) {
        lag->until_ns = 0;
        link_symptom_gone(&evidence->links, link->slot, SYMPTOM_BACKLOG);
        link_symptom_gone(&evidence->links, link->slot, SYMPTOM_LOSSY); /* the same backlog */
    }
}

void lag_step(struct henge_shard *shard) {
    struct peers *peers = &shard->peers;
    struct evidence *evidence = &shard->replica->node->evidence;
    if (shard->now_ns < peers->lag_tick_ns || evidence->stall_ns == 0) {
        return;
    }
    peers->lag_tick_ns = shard->now_ns + LAG_TICK_NS;
    for (uint32_t i = 0; i < peers->links_count; i++) {
        const struct lag *lag = &peers->links[i]->lag;
        const bool was_outrun =
            lag->outrun_ns != 0 && shard->now_ns < lag->outrun_ns + evidence->stall_ns;
        if (was_outrun || lag->since_ns != 0 || lag->until_ns != 0) {
            link_step(shard, peers->links[i], evidence);
        }
    }
}
