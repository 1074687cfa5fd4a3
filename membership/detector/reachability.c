/* membership/detector/reachability.c - see reachability.h. */
#include "membership/detector/reachability.h"

#include <stddef.h>

static const enum henge_memory_tag TAG = HENGE_MEMORY_MEMBER;

/* The death count saturates here, at which point a death takes about a thousand probes. */
enum { UNANSWERED_DEATHS_MAX = UNANSWERED_DEATHS + 8 };
/* After this many tries the wait is UNREACHED_SILENT_PERIODS. */
enum { TRIES_MAX = 10 };

void unanswered_peers_deinit(struct unanswered_peers *unanswered_peers) {
    memory_release(unanswered_peers->memory, unanswered_peers->peers,
                   unanswered_peers->capacity * sizeof(*unanswered_peers->peers), TAG);
}

static struct unanswered *find(const struct unanswered_peers *unanswered_peers, uint32_t slot) {
    for (uint32_t i = 0; i < unanswered_peers->count; i++) {
        if (unanswered_peers->peers[i].slot == slot) {
            return &unanswered_peers->peers[i];
        }
    }
    return NULL;
}

/* Returns an entry for a new peer, or NULL if out of memory. In a full table it replaces the peer
 * with the fewest failures, which is usually one of many that have just crashed. */
static struct unanswered *free_entry(struct unanswered_peers *unanswered_peers) {
    if (memory_grow_array(unanswered_peers->memory, &unanswered_peers->peers,
                          &unanswered_peers->capacity, unanswered_peers->count, UNANSWERED_MAX,
                          sizeof(struct unanswered), TAG)) {
        return &unanswered_peers->peers[unanswered_peers->count++];
    }
    struct unanswered *least = unanswered_peers->peers;
    for (uint32_t i = 1; i < unanswered_peers->count; i++) {
        if (unanswered_peers->peers[i].probes < least->probes) {
            least = &unanswered_peers->peers[i];
        }
    }
    return least;
}

static bool has_lapsed(const struct unanswered *peer, uint64_t period_ns, uint64_t now_ns) {
    return now_ns - peer->last_ns > UNANSWERED_PERIODS * period_ns;
}

void unanswered_add(struct unanswered_peers *unanswered_peers, uint32_t slot, uint32_t version,
                    uint64_t period_ns, uint64_t now_ns) {
    struct unanswered *peer = find(unanswered_peers, slot);
    if (peer == NULL) {
        peer = free_entry(unanswered_peers);
        if (peer == NULL) {
            return;
        }
        *peer = (struct unanswered){.slot = (uint16_t)slot};
    }
    peer->probes = has_lapsed(peer, period_ns, now_ns) ? 0 : peer->probes;
    peer->last_ns = now_ns;
    if (peer->probes++ == 0) {
        peer->since_ns = now_ns;
        peer->version = version;
    }
}

void unanswered_died(struct unanswered_peers *unanswered_peers, uint32_t slot) {
    struct unanswered *peer = find(unanswered_peers, slot);
    if (peer != NULL) {
        peer->probes = 0;
        peer->deaths = peer->deaths < UNANSWERED_DEATHS_MAX ? peer->deaths + 1 : peer->deaths;
    }
}

void unanswered_drop(struct unanswered_peers *unanswered_peers, uint32_t slot) {
    struct unanswered *peer = find(unanswered_peers, slot);
    if (peer != NULL) {
        *peer = unanswered_peers->peers[--unanswered_peers->count];
    }
}

void unanswered_drop_all(struct unanswered_peers *unanswered_peers) {
    unanswered_peers->count = 0;
}

static uint32_t probes_needed(const struct unanswered *peer) {
    uint32_t doublings = peer->deaths > UNANSWERED_DEATHS ? peer->deaths - UNANSWERED_DEATHS : 0;
    return (uint32_t)UNANSWERED_PROBES << doublings;
}

bool unanswered_is_expected(const struct unanswered_peers *unanswered_peers, uint32_t slot) {
    const struct unanswered *peer = find(unanswered_peers, slot);
    return peer != NULL && (peer->deaths > 0 || peer->probes >= UNANSWERED_PROBES);
}

bool unanswered_is_unreachable(const struct unanswered_peers *unanswered_peers, uint32_t slot,
                               uint32_t version, uint64_t period_ns, uint64_t now_ns) {
    const struct unanswered *peer = find(unanswered_peers, slot);
    return peer != NULL && peer->probes >= probes_needed(peer) && version > peer->version &&
           now_ns - peer->since_ns >= UNANSWERED_PERIODS * period_ns &&
           !has_lapsed(peer, period_ns, now_ns);
}

bool own_reach_pinged(struct own_reach *reach) {
    bool was_unreachable = reach->is_unreachable;
    *reach = (struct own_reach){0};
    return was_unreachable;
}

bool own_reach_refuted(struct own_reach *reach, uint64_t reporter, uint64_t period_ns,
                       uint64_t now_ns) {
    if (reach->suspicions++ == 0) {
        reach->first_ns = now_ns;
    }
    reach->last_ns = now_ns;
    if (reach->is_unreachable && reach->tries < TRIES_MAX) {
        reach->tries++;
    }
    reach->has_many_reporters |=
        reporter != 0 && reach->reporter != 0 && reporter != reach->reporter;
    reach->reporter = reach->reporter != 0 ? reach->reporter : reporter;
    uint64_t periods = reach->has_many_reporters ? UNREACHED_PERIODS : UNREACHED_ALONE_PERIODS;
    if (reach->is_unreachable || reach->suspicions < UNREACHED_SUSPICIONS ||
        now_ns - reach->first_ns < periods * period_ns) {
        return false;
    }
    reach->is_unreachable = true;
    return true;
}

bool own_reach_may_announce(const struct own_reach *reach, bool is_contacted, uint64_t period_ns,
                            uint64_t now_ns) {
    uint64_t periods = (uint64_t)UNREACHED_PERIODS << reach->tries;
    if (!is_contacted || periods > UNREACHED_SILENT_PERIODS) {
        periods = UNREACHED_SILENT_PERIODS;
    }
    return reach->is_unreachable && now_ns - reach->last_ns >= periods * period_ns;
}
