/* core/background/seed_names.h - resolves seeds, which are "host:port" strings, to at most
 * HENGE_SEEDS_MAX addresses. Called by application threads.
 *
 * One name, such as a headless service, may have more addresses than that. Each attempt therefore
 * takes some from every seed and continues where the last one stopped, until all have been
 * tried. */
#ifndef CORE_BACKGROUND_SEED_NAMES_H
#define CORE_BACKGROUND_SEED_NAMES_H

#include "core/runtime/runtime_internal.h"

struct lookup;

/* The configured seeds, plus as many again for a join's explicit seeds. */
enum { SEED_NAMES_LOGGED = 2 * HENGE_SEEDS_MAX, SEED_REPORT_BYTES = 512 };

struct seed_names {
    pthread_mutex_t lock; /* protects all but the last four fields, and the configured seeds */
    struct lookup
        *lookups[HENGE_SEEDS_MAX]; /* in progress, or finished after their caller gave up */
    uint32_t attempt;              /* attempts so far */
    struct log_pace unresolved[SEED_NAMES_LOGGED]; /* one per name */
    uint64_t problem_hashes[SEED_NAMES_LOGGED];    /* of the problem last logged for each */
    char report[SEED_REPORT_BYTES]; /* the problems of the last attempt, one per line */
    struct lookup *srv_results[HENGE_SEEDS_MAX]; /* of the last refresh, by configured seed */
    uint32_t version;                            /* incremented when the configured seeds change */
    /* For seed_names_refresh, which one thread at a time may call. */
    uint32_t version_known; /* the version that the gossip thread has */
    uint64_t refresh_ns;
    uint64_t vacated;    /* the last reading of the counter seeds_vacated */
    uint64_t vacated_ns; /* when it had changed; 0: never */
};

/* Returns NULL if out of memory. */
struct seed_names *seed_names_create(struct memory *memory);
void seed_names_destroy(struct seed_names *names, struct memory *memory);
/* Selects the addresses with which the first attempt starts. */
void seed_names_set_attempt(struct seed_names *names, uint32_t attempt);

/* Returns the addresses to contact in this attempt. It waits for the resolver until `until_ns` at
 * most, and for no more than half a second once it has an address. It returns early if the node is
 * destroyed, its runtime stops, or node->leaves no longer equals `leaves`. Late answers are used by
 * the next attempt. A name that cannot be resolved is logged at growing intervals. */
size_t seed_names_resolve(struct henge_node *node, const char *const *seeds, size_t count,
                          uint32_t leaves, uint64_t until_ns,
                          struct henge_address addresses[HENGE_SEEDS_MAX]);
/* A copy of the configured seeds, which henge_node_reconfigure may change at any time. */
struct configured_seeds {
    char texts[HENGE_SEEDS_MAX][HENGE_ENDPOINT_BYTES];
    const char *seeds[HENGE_SEEDS_MAX]; /* point to `texts` */
    size_t count;
    uint32_t version;
};
void seed_names_configured(struct henge_node *node, struct configured_seeds *seeds_out);
/* Resolves the configured seeds if they have changed, or if one of them is a name that is due for a
 * refresh. Otherwise returns 0. In a healthy cluster, an unchanged SRV seed costs one query. */
size_t seed_names_refresh(struct henge_node *node, struct henge_address addresses[HENGE_SEEDS_MAX]);

/* Copies the last attempt's problems with srv:, file: and exec: seeds, one per line. */
void seed_names_report(struct henge_node *node, char *text_out, size_t text_bytes);
/* Records a seed's problem and logs it, with exponential backoff. The caller holds the lock. */
void seed_names_log(struct henge_node *node, const char *seed, const char *why, uint64_t now_ns);

struct seed_addresses {
    const struct henge_address *addresses;
    size_t count;
};
/* Takes up to HENGE_SEEDS_MAX addresses, evenly from all seeds. */
size_t seed_names_share(const struct seed_addresses *seeds, size_t count, uint32_t attempt,
                        struct henge_address addresses_out[HENGE_SEEDS_MAX]);

#endif
