/* stripes.c - see stripes.h. */
#include "replication/lib/replica/background/stripes.h"

enum {
    TRIP_BYTES = 64 << 10,     /* about what a stripe of small records moves per round trip */
    LISTING_BYTES = 256 << 10, /* about what it holds in keys; the pacer reserves the values */
    STRIPE_PAGES_MIN = 2
};

struct stripe {
    struct stripes *stripes;
    struct copy *copy;
    enum { STRIPE_UNUSED = 0, STRIPE_WAITING, STRIPE_RUNNING, STRIPE_FAILED } state;
};

struct stripes {
    void (*ended)(struct henge_shard *shard, void *owner, bool is_complete);
    void *owner;
    uint64_t round_trip_ns; /* the shortest so far, which includes the least queueing; 0: unknown */
    uint32_t count, running;
    bool has_unverified_source;
    struct stripe all[STRIPES_MAX];
};

/* Returns how many more stripes the shard needs to cover the bandwidth-delay product. */
static uint64_t stripes_wanted(const struct henge_shard *shard, const struct stripes *stripes) {
    const double needed =
        (double)pacer_rate(shard) * (double)stripes->round_trip_ns / NS_PER_S / TRIP_BYTES;
    const uint64_t allowed = min_of(background_bytes_max(shard) / LISTING_BYTES, STRIPES_MAX);
    const uint64_t window = needed < (double)allowed ? (uint64_t)needed : allowed;
    return window - min_of(window, shard->stripes_running);
}

static void run_waiting(struct henge_shard *shard, struct stripes *stripes) {
    for (struct stripe *stripe = stripes->all; stripe < stripes->all + STRIPES_MAX; stripe++) {
        if (stripe->state == STRIPE_WAITING &&
            (stripes->running == 0 || stripes_wanted(shard, stripes) > 0)) {
            stripe->state = STRIPE_RUNNING;
            stripes->running++;
            shard->stripes_running++;
            copy_run(shard, stripe->copy);
        }
    }
}

/* Divides the rest of the copy's range evenly. */
static void split(struct henge_shard *shard, struct stripes *stripes, struct copy *copy,
                  uint64_t parts) {
    for (struct stripe *added = stripes->all; parts > 1; added++) {
        if (added->state != STRIPE_UNUSED) {
            continue;
        }
        added->copy = copy_split(shard, copy, parts--, added);
        if (added->copy == NULL) {
            return;
        }
        added->stripes = stripes;
        added->state = STRIPE_WAITING;
        stripes->count++;
    }
}

static void stripe_advanced(struct henge_shard *shard, void *owner, uint64_t pages_left,
                            uint64_t round_trip_ns) {
    struct stripe *stripe = owner;
    struct stripes *stripes = stripe->stripes;
    if (stripes->round_trip_ns == 0 || round_trip_ns < stripes->round_trip_ns) {
        stripes->round_trip_ns = max_of(round_trip_ns, 1);
    }
    const uint64_t more = min_of(stripes_wanted(shard, stripes), STRIPES_MAX - stripes->count);
    split(shard, stripes, stripe->copy, min_of(1 + more, pages_left / STRIPE_PAGES_MIN));
    run_waiting(shard, stripes);
}

static void stripe_ended(struct henge_shard *shard, void *owner, bool is_complete) {
    struct stripe *stripe = owner;
    struct stripes *stripes = stripe->stripes;
    stripes->running--;
    shard->stripes_running--;
    stripes->has_unverified_source |= !copy_had_verified_source(stripe->copy);
    if (is_complete || (stripes->running > 0 && MUTANT(FAILED_STRIPE_DROPPED))) {
        copy_destroy(shard, stripe->copy);
        *stripe = (struct stripe){0};
        stripes->count--;
    } else {
        stripe->state = STRIPE_FAILED;
    }
    /* Each waiting stripe could take another timeout to fail, which would delay the next source. */
    if (is_complete) {
        run_waiting(shard, stripes);
    }
    if (stripes->running == 0) {
        stripes->ended(shard, stripes->owner, stripes->count == 0);
    }
}

struct stripes *stripes_create(struct henge_shard *shard, const struct copy_options *options) {
    struct stripes *stripes = blocks_alloc(&shard->blocks, sizeof(*stripes));
    if (stripes == NULL) {
        return NULL;
    }
    *stripes = (struct stripes){.ended = options->ended, .owner = options->owner, .count = 1};
    struct copy_options whole = *options;
    whole.advanced = stripe_advanced;
    whole.ended = stripe_ended;
    whole.owner = &stripes->all[0];
    stripes->all[0] = (struct stripe){stripes, copy_create(shard, &whole), STRIPE_WAITING};
    if (stripes->all[0].copy == NULL) {
        stripes_destroy(shard, stripes);
        return NULL;
    }
    return stripes;
}

void stripes_run(struct henge_shard *shard, struct stripes *stripes) {
    ASSERT(stripes->count > 0 && stripes->running == 0);
    /* Stripes take turns, so that one which keeps failing does not starve the others. */
    run_waiting(shard, stripes);
    for (uint32_t i = 0; i < STRIPES_MAX && stripes->running == 0; i++) {
        if (stripes->all[i].state == STRIPE_FAILED) {
            stripes->all[i].state = STRIPE_WAITING;
        }
    }
    run_waiting(shard, stripes);
}

bool stripes_had_verified_source(const struct stripes *stripes) {
    return !stripes->has_unverified_source;
}

void stripes_destroy(struct henge_shard *shard, struct stripes *stripes) {
    if (stripes == NULL) {
        return;
    }
    for (uint32_t i = 0; i < STRIPES_MAX; i++) {
        copy_destroy(shard, stripes->all[i].copy);
    }
    shard->stripes_running -= stripes->running;
    blocks_release(&shard->blocks, stripes, sizeof(*stripes));
}
