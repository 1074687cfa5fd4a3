/* behind.c - see behind.h. */
#include "replication/lib/replica/member/behind.h"
#include "base/min_max.h"
#include "core/managed/record/fault_report.h"
#include "replication/lib/replica/recovery/missed.h"

/* Every update is gossiped to all members, so only a change of the owners is sent immediately. */
#define REFRESH_NS (5 * NS_PER_S)
#define REFRESH_NS_PER_MEMBER (100 * NS_PER_MS)

static struct copy_report report_of(const struct henge_shard *shard) {
    struct copy_report report = {0};
    for (uint32_t i = 0; i < shard->replica->options.shards; i++) {
        for (uint32_t account = 0; account < MISSED_ACCOUNTS; account++) {
            const struct missed_lag lag = missed_lag_at(shard->replica->shards[i], account);
            const struct topology_member *owner =
                lag.seconds > 0 ? roster_at(shard->view, lag.slot) : NULL;
            if (owner != NULL) {
                copy_report_add(&report, (struct copy_lag){fault_peer_id(hash64_text(owner->name)),
                                                           lag.seconds, lag.keys});
            }
        }
    }
    while (report.count > 0 && report.lags[report.count - 1].seconds < COPY_BEHIND_S &&
           !MUTANT(ANY_LAG_REPORTED)) {
        report.count--;
    }
    return report;
}

static bool have_same_owners(const struct copy_report *one, const struct copy_report *other) {
    for (uint32_t i = 0; i < one->count; i++) {
        if (copy_report_find(other, one->lags[i].peer) == other->count) {
            return false;
        }
    }
    return one->count == other->count;
}

/* Advertises as many of the owners as fit in the metadata. */
static bool put_report(struct henge_node *node, struct copy_report report) {
    char text[COPY_REPORT_BYTES];
    for (; report.count > 0; report.count /= 2) {
        copy_report_write(&report, text);
        if (henge_node_set_metadata(node, COPY_REPORT_KEY, text) == HENGE_OK) {
            return true;
        }
    }
    const enum henge_status status = henge_node_set_metadata(node, COPY_REPORT_KEY, NULL);
    return status == HENGE_OK || status == HENGE_NOT_FOUND;
}

void behind_advertise(struct henge_shard *shard) {
    struct monitor *monitor = &shard->replica->member.monitor;
    const struct copy_report report = report_of(shard);
    const bool is_due = !have_same_owners(&report, &monitor->behind) ||
                        (report.count > 0 && shard->now_ns >= monitor->behind_refresh_ns);
    if (is_due && put_report(shard->replica->node, report)) {
        monitor->behind = report;
        monitor->behind_refresh_ns =
            shard->now_ns +
            max_of(REFRESH_NS, henge_members_count(shard->view) * REFRESH_NS_PER_MEMBER);
    }
}

void behind_withdraw(struct henge_replica *replica) {
    if (replica->member.monitor.behind.count > 0) {
        (void)put_report(replica->node, (struct copy_report){0});
    }
}
