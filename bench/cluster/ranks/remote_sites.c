/* bench/cluster/ranks/remote_sites.c - presents all ranks to a scenario as one site. See protocol.h
 * and scenario/site.h. */
#include "base/clock.h"
#include "bench/cluster/ranks/clocks.h"
#include "bench/cluster/ranks/protocol.h"
#include "bench/cluster/ranks/rpc.h"
#include "bench/cluster/scenario/site.h"
#include <string.h>

/* Each rank's observations in its own order, with times on our monotonic clock. */
static struct backlog {
    struct parcel *parcel;
    size_t taken_bytes;
} backlogs[RANKS_MAX];

static uint64_t complete_until_ns; /* every rank has reported all that it observed before this */

void site_drain_into(struct parcel *parcel) {
    enum { BATCH = 1024 };
    struct observation batch[BATCH];
    for (size_t count = BATCH; count == BATCH;) {
        count = local_site.drain(batch, BATCH);
        for (size_t i = 0; i < count; i++) {
            batch[i].at_ns += watch_begin_ns();
        }
        parcel_append(parcel, batch, count * sizeof(batch[0]));
    }
}

static void apply(const struct site_command *commands, size_t count) {
    local_site.apply(commands, count);
    rpc_broadcast(RANK_APPLY, commands, count * sizeof(*commands), NULL, NULL);
}

/* Discards what has been taken, and returns the parcel to append to. */
static struct parcel *compact(uint32_t rank) {
    struct backlog *backlog = &backlogs[rank];
    struct parcel *parcel = backlog->parcel != NULL ? backlog->parcel : parcel_create(rank, 0);
    parcel->bytes -= backlog->taken_bytes;
    memmove(parcel->data, (char *)parcel->data + backlog->taken_bytes, parcel->bytes);
    *backlog = (struct backlog){.parcel = parcel};
    return parcel;
}

static void take_observations(void *context, const struct rpc *rpc) {
    const struct parcel *reply = rpc->reply;
    struct observation *observations = reply->data;
    (void)context;
    for (size_t i = 0; i < reply->bytes / sizeof(*observations); i++) {
        observations[i].at_ns = clocks_to_local_ns(reply->rank, observations[i].at_ns);
    }
    parcel_append(compact(reply->rank), observations, reply->bytes);
}

static bool take_oldest(struct observation *oldest_out) {
    struct backlog *source = NULL;
    struct observation oldest = {.at_ns = complete_until_ns};
    for (struct backlog *backlog = backlogs; backlog < backlogs + cluster.ranks; backlog++) {
        if (backlog->parcel == NULL || backlog->taken_bytes == backlog->parcel->bytes) {
            continue;
        }
        const struct observation *next = backlog->parcel->data;
        next += backlog->taken_bytes / sizeof(*next);
        if (next->at_ns < oldest.at_ns) {
            oldest = *next;
            source = backlog;
        }
    }
    if (source == NULL) {
        return false;
    }
    source->taken_bytes += sizeof(oldest);
    oldest.at_ns = time_later(oldest.at_ns, watch_begin_ns()) - watch_begin_ns();
    *oldest_out = oldest;
    return true;
}

static size_t merge(struct observation *observations_out, size_t capacity) {
    size_t count = 0;
    while (count < capacity && take_oldest(&observations_out[count])) {
        count++;
    }
    return count;
}

static size_t drain(struct observation *observations_out, size_t capacity) {
    const size_t count = merge(observations_out, capacity);
    if (count > 0) {
        return count;
    }
    complete_until_ns = clock_monotonic_ns();
    site_drain_into(compact(0));
    rpc_broadcast(RANK_DRAIN, NULL, 0, take_observations, NULL);
    return merge(observations_out, capacity);
}

const struct sites *ranks_sites(void) {
    static const struct sites all = {.apply = apply, .drain = drain};
    return cluster.ranks > 1 ? &all : &local_site;
}
