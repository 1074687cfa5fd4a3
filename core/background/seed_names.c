/* core/background/seed_names.c - see seed_names.h. */
#include "core/background/seed_names.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/min_max.h"
#include "base/address.h"
#include "core/config/config.h"
#include "core/config/host_port.h"
#include "core/discovery/resolve.h"
#include "core/runtime/registry.h"
#include <stdio.h>
#include <string.h>

/* A waiting caller checks for cancellation this often. */
#define CANCEL_CHECK_NS (20 * NS_PER_MS)
/* How long to wait for the other names once there is an address to contact. */
#define OTHERS_NS (500 * NS_PER_MS)
/* A lookup that takes longer than this is logged. */
#define SLOW_NS (5 * NS_PER_S)
/* An answer that arrived after its caller gave up stays usable for this long. */
#define LATE_NS (120 * NS_PER_S)

#define REFRESH_NS (60 * NS_PER_S)
/* The refresh interval until the node has joined. It is short because the seeds that resolved may
 * be down, or may be this node itself. */
#define REFRESH_UNJOINED_NS (3 * NS_PER_S)
#define REFRESH_TIMEOUT_NS (1 * NS_PER_S)
/* In a healthy cluster, the targets of unchanged SRV records are resolved only this often. */
#define SRV_REUSE_NS (1800 * NS_PER_S)
/* A seed whose problem has changed is logged again after this long, despite its backoff. */
#define NEW_PROBLEM_NS (60 * NS_PER_S)

struct seed_names *seed_names_create(struct memory *memory) {
    struct seed_names *names = memory_alloc_zeroed(memory, sizeof(*names), HENGE_MEMORY_CORE);
    if (names != NULL) {
        pthread_mutex_init(&names->lock, NULL);
    }
    return names;
}

static void lookup_drop(struct lookup **lookup) {
    if (*lookup != NULL) {
        lookup_release(*lookup);
        *lookup = NULL;
    }
}

void seed_names_destroy(struct seed_names *names, struct memory *memory) {
    if (names == NULL) {
        return;
    }
    for (size_t i = 0; i < HENGE_SEEDS_MAX; i++) {
        lookup_drop(&names->lookups[i]);
        lookup_drop(&names->srv_results[i]);
    }
    pthread_mutex_destroy(&names->lock);
    memory_release(memory, names, sizeof(*names), HENGE_MEMORY_CORE);
}

void seed_names_set_attempt(struct seed_names *names, uint32_t attempt) {
    names->attempt = attempt;
}

static bool is_named(const char *seed) {
    struct host_port parsed;
    return host_port_parse(seed, &parsed) != NULL || !parsed.is_numeric;
}

/* One seed of an attempt. */
struct seed {
    char text[HENGE_ENDPOINT_BYTES];
    struct lookup **srv_result;     /* its entry in srv_results; NULL outside a periodic refresh */
    bool may_reuse;                 /* the addresses in that entry are still usable */
    struct henge_address address;   /* for a numeric seed */
    struct lookup *lookup;          /* for a name; NULL if no lookup could be started */
    struct seed_addresses resolved; /* the addresses to contact */
};

static const struct lookup *reusable_result(const struct seed *seed, uint64_t now_ns) {
    const struct lookup *result = seed->may_reuse ? *seed->srv_result : NULL;
    const bool is_usable = result != NULL && strcmp(result->endpoint, seed->text) == 0 &&
                           now_ns < result->resolved_ns + SRV_REUSE_NS;
    return is_usable ? result : NULL;
}

/* Only a socket that is bound to [::] reaches both families. */
static uint8_t family_of(const struct henge_node *node) {
    static const uint8_t any[sizeof(node->bound.bytes)];
    const bool has_both =
        node->bound.family == 6 && memcmp(node->bound.bytes, any, sizeof(any)) == 0;
    return has_both ? 0 : node->bound.family;
}

/* Reuses a lookup that is in progress or finished late, so a hanging resolver ties up at most
 * HENGE_SEEDS_MAX threads per node. Late answers are evicted in favor of other names. Returns NULL
 * if too many lookups are in progress, or if out of memory. */
static struct lookup *lookup_of(const struct henge_node *node, const struct seed *seed,
                                uint64_t now_ns) {
    struct seed_names *names = node->seeds;
    struct lookup **unused = NULL;
    struct lookup **answered = NULL;
    for (size_t i = 0; i < HENGE_SEEDS_MAX; i++) {
        struct lookup **entry = &names->lookups[i];
        const bool is_old =
            *entry != NULL && lookup_is_done(*entry) && now_ns > (*entry)->done_ns + LATE_NS;
        if (is_old) {
            lookup_drop(entry);
        }
        if (*entry != NULL && strcmp((*entry)->endpoint, seed->text) == 0) {
            return lookup_retain(*entry);
        }
        unused = *entry == NULL ? entry : unused;
        answered = *entry != NULL && lookup_is_done(*entry) ? entry : answered;
    }
    struct lookup **entry = unused != NULL ? unused : answered;
    if (entry == NULL) {
        return NULL;
    }
    lookup_drop(entry);
    *entry = lookup_start(seed->text, reusable_result(seed, now_ns), names->attempt,
                          family_of(node), node->runtime->config.threads > 0);
    return *entry == NULL ? NULL : lookup_retain(*entry);
}

/* The next attempt will resolve the name again. */
static void lookup_forget(struct seed_names *names, const struct lookup *lookup) {
    for (size_t i = 0; i < HENGE_SEEDS_MAX; i++) {
        if (names->lookups[i] == lookup) {
            lookup_drop(&names->lookups[i]);
        }
    }
}

static void seeds_await(const struct henge_node *node, const struct seed *seeds, size_t count,
                        uint32_t leaves, uint64_t until_ns) {
    const uint64_t enough_ns = clock_monotonic_ns() + OTHERS_NS;
    for (;;) {
        struct lookup *open = NULL;
        bool has_address = false;
        for (size_t i = 0; i < count; i++) {
            struct lookup *lookup = seeds[i].lookup;
            const bool is_open = lookup != NULL && !lookup_is_done(lookup);
            open = is_open ? lookup : open;
            has_address |=
                seeds[i].resolved.count > 0 || (lookup != NULL && !is_open && lookup->count > 0);
        }
        const uint64_t now_ns = clock_monotonic_ns();
        if (open == NULL || now_ns >= until_ns || (has_address && now_ns >= enough_ns) ||
            node_join_is_cancelled(node, leaves)) {
            return;
        }
        const uint64_t left_ns = until_ns - now_ns;
        (void)lookup_await(open, left_ns < CANCEL_CHECK_NS ? left_ns : CANCEL_CHECK_NS);
        app_loop_pause(0);
    }
}

/* Returns this name's rate limiter, or else a free one, or the one that is due first. */
static struct log_pace *pace_of(struct seed_names *names, const char *seed) {
    const uint64_t hash = hash64_text(seed) | 1;
    struct log_pace *best = &names->unresolved[0];
    for (size_t i = 0; i < SEED_NAMES_LOGGED; i++) {
        struct log_pace *pace = &names->unresolved[i];
        if (pace->text_hash == hash) {
            return pace;
        }
        best = pace->due_ns < best->due_ns ? pace : best;
    }
    return best;
}

void seed_names_log(struct henge_node *node, const char *seed, const char *why, uint64_t now_ns) {
    struct seed_names *names = node->seeds;
    struct log_pace *pace = pace_of(names, seed);
    uint64_t *logged_hash = &names->problem_hashes[pace - names->unresolved];
    uint32_t withheld = 0;
    if (*logged_hash != hash64_text(why) &&
        now_ns >= pace->due_ns - pace->wait_ns + NEW_PROBLEM_NS) {
        log_pace_end(pace);
    }
    if (log_pace_is_due(pace, seed, now_ns, &withheld)) {
        *logged_hash = hash64_text(why);
        log_write(&node->runtime->maintainer.log, HENGE_LOG_WARN, "%s: seed '%s': %s",
                  node->config.name, seed, why);
    }
    /* henge_node_join_report promises an empty text for host names that cannot be resolved. */
    if (!config_is_seed_source(seed)) {
        return;
    }
    const size_t used = strlen(names->report);
    snprintf(names->report + used, sizeof(names->report) - used, "%s%s: %s", used > 0 ? "\n" : "",
             seed, why);
}

void seed_names_report(struct henge_node *node, char *text_out, size_t text_bytes) {
    app_loop_lock(&node->seeds->lock);
    snprintf(text_out, text_bytes, "%s", node->seeds->report);
    pthread_mutex_unlock(&node->seeds->lock);
}

/* A name that resolves intermittently is not logged more often than one that never does. */
static void note_resolved(struct henge_node *node, const char *seed, uint64_t now_ns) {
    struct log_pace *pace = pace_of(node->seeds, seed);
    if (pace->text_hash == (hash64_text(seed) | 1) && now_ns >= pace->due_ns) {
        log_pace_end(pace);
    }
}

/* A seed may name the interface for link-local addresses. Returns false if this host has no such
 * interface. */
static bool link_learn(struct henge_node *node, const char *seed) {
    uint32_t link = 0;
    if (!address_link(seed, &link)) {
        return false;
    }
    if (link != 0) {
        endpoint_link_set(node->runtime->transport, node->endpoint, link);
    }
    return true;
}

/* The caller holds the lock. */
static void seed_begin(struct henge_node *node, struct seed *seed) {
    const uint64_t now_ns = clock_monotonic_ns();
    if (henge_address_parse(seed->text, &seed->address) == HENGE_OK) {
        seed->resolved = (struct seed_addresses){&seed->address, 1};
        if (!link_learn(node, seed->text)) {
            seed_names_log(node, seed->text, "this host has no such interface", now_ns);
        }
        return;
    }
    seed->lookup = lookup_of(node, seed, now_ns);
    if (seed->lookup == NULL) {
        seed_names_log(node, seed->text, "no thread or memory is available to resolve it", now_ns);
    }
}

/* The caller holds the lock. */
static void seed_finish(struct henge_node *node, struct seed *seed) {
    struct lookup *lookup = seed->lookup;
    const uint64_t now_ns = clock_monotonic_ns();
    if (lookup == NULL) {
        return;
    }
    if (!lookup_is_done(lookup)) {
        if (now_ns > lookup->started_ns + SLOW_NS) {
            seed_names_log(node, seed->text, "the lookup has not finished after 5 s", now_ns);
        }
        return;
    }
    seed->resolved = (struct seed_addresses){lookup->addresses, lookup->count};
    lookup_forget(node->seeds, lookup);
    if (seed->srv_result != NULL && lookup->query.digest != 0 && lookup->count > 0) {
        lookup_drop(seed->srv_result);
        *seed->srv_result = lookup_retain(lookup);
    }
    if (lookup->query.problems > 0) {
        seed_names_log(node, seed->text, lookup->query.problem, now_ns);
    } else {
        note_resolved(node, seed->text, now_ns);
    }
}

size_t seed_names_share(const struct seed_addresses *seeds, size_t count, uint32_t attempt,
                        struct henge_address addresses[HENGE_SEEDS_MAX]) {
    size_t shares[HENGE_SEEDS_MAX] = {0};
    size_t shared = 0;
    size_t before = SIZE_MAX;
    while (shared != before) { /* each round takes one more address from every seed */
        before = shared;
        for (size_t i = 0; i < count && shared < HENGE_SEEDS_MAX; i++) {
            const size_t more = shares[i] < seeds[i].count;
            shares[i] += more;
            shared += more;
        }
    }
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        for (size_t n = 0; n < shares[i]; n++) {
            const size_t index = ((size_t)attempt * shares[i] + n) % seeds[i].count;
            addresses[found++] = seeds[i].addresses[index];
        }
    }
    return found;
}

static size_t seeds_resolve(struct henge_node *node, struct seed *seeds, size_t count,
                            uint32_t leaves, uint64_t until_ns,
                            struct henge_address addresses[HENGE_SEEDS_MAX]) {
    struct seed_names *names = node->seeds;
    struct seed_addresses resolved[HENGE_SEEDS_MAX] = {{.count = 0}};
    app_loop_lock(&names->lock);
    names->report[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        seed_begin(node, &seeds[i]);
    }
    pthread_mutex_unlock(&names->lock);
    seeds_await(node, seeds, count, leaves, until_ns);
    app_loop_lock(&names->lock);
    for (size_t i = 0; i < count; i++) {
        seed_finish(node, &seeds[i]);
        resolved[i] = seeds[i].resolved;
    }
    const size_t found = seed_names_share(resolved, count, names->attempt++, addresses);
    pthread_mutex_unlock(&names->lock);
    for (size_t i = 0; i < count; i++) {
        if (seeds[i].lookup != NULL) {
            lookup_release(seeds[i].lookup);
        }
    }
    return found;
}

size_t seed_names_resolve(struct henge_node *node, const char *const *texts, size_t count,
                          uint32_t leaves, uint64_t until_ns,
                          struct henge_address addresses[HENGE_SEEDS_MAX]) {
    struct seed seeds[HENGE_SEEDS_MAX] = {{.lookup = NULL}};
    for (size_t i = 0; i < count; i++) {
        config_seed_canonical(texts[i], seeds[i].text);
    }
    return seeds_resolve(node, seeds, count, leaves, until_ns, addresses);
}

void seed_names_configured(struct henge_node *node, struct configured_seeds *seeds_out) {
    struct seed_names *names = node->seeds;
    app_loop_lock(&names->lock);
    seeds_out->version = names->version;
    seeds_out->count = node->config.seeds_count;
    memcpy(seeds_out->texts, node->config.seeds, sizeof(seeds_out->texts));
    pthread_mutex_unlock(&names->lock);
    for (size_t i = 0; i < seeds_out->count; i++) {
        seeds_out->seeds[i] = seeds_out->texts[i];
    }
}

/* Seed addresses are used to heal partitions, so they need to be fresh only if members are
 * missing. */
enum standing { STANDING_UNJOINED, STANDING_INCOMPLETE, STANDING_HEALTHY };

/* henge_node_destroy frees node->gossip before it waits for this call, but cannot begin while the
 * registry is locked. */
static enum standing standing_of(struct henge_node *node, uint64_t *vacated_out) {
    enum standing standing = STANDING_UNJOINED;
    registry_lock();
    if (!node_is_closing(node) && counter_get(&node->gossip->counters.is_joined) != 0) {
        const struct membership_counters members = gossip_node_membership(node->gossip);
        const bool is_healthy = counter_get(&node->gossip->counters.is_partitioned) == 0 &&
                                members.alive > 1 && members.dead == 0;
        *vacated_out = members.seeds_vacated;
        standing = is_healthy ? STANDING_HEALTHY : STANDING_INCOMPLETE;
    }
    registry_unlock();
    return standing;
}

/* An address that a member has vacated may soon belong to another cluster. DNS takes a while to
 * drop it, so the names are resolved at growing intervals from then on. */
static uint64_t refresh_interval(const struct seed_names *names, enum standing standing,
                                 uint64_t now_ns) {
    if (standing == STANDING_UNJOINED) {
        return REFRESH_UNJOINED_NS;
    }
    return names->vacated_ns != 0 ? min_of((now_ns - names->vacated_ns) / 2, REFRESH_NS)
                                  : REFRESH_NS;
}

size_t seed_names_refresh(struct henge_node *node,
                          struct henge_address addresses[HENGE_SEEDS_MAX]) {
    struct seed_names *names = node->seeds;
    struct configured_seeds configured;
    const uint64_t now_ns = clock_monotonic_ns();
    seed_names_configured(node, &configured);
    uint64_t vacated = names->vacated;
    const enum standing standing = standing_of(node, &vacated);
    if (vacated != names->vacated) {
        names->vacated = vacated;
        names->vacated_ns = names->refresh_ns = now_ns;
    }
    bool is_due = configured.version != names->version_known;
    for (size_t i = 0; i < configured.count; i++) {
        is_due |= is_named(configured.seeds[i]) && now_ns >= names->refresh_ns;
    }
    if (!is_due || configured.count == 0) {
        return 0;
    }
    const uint64_t interval_ns = refresh_interval(names, standing, now_ns);
    names->refresh_ns = now_ns + interval_ns;
    const bool may_reuse = configured.version == names->version_known &&
                           standing == STANDING_HEALTHY && interval_ns == REFRESH_NS;
    struct seed seeds[HENGE_SEEDS_MAX];
    for (size_t i = 0; i < configured.count; i++) {
        seeds[i] = (struct seed){.srv_result = &names->srv_results[i], .may_reuse = may_reuse};
        config_seed_canonical(configured.seeds[i], seeds[i].text);
    }
    const size_t found = seeds_resolve(node, seeds, configured.count,
                                       atomic_load_explicit(&node->leaves, memory_order_relaxed),
                                       now_ns + REFRESH_TIMEOUT_NS, addresses);
    if (found > 0) {
        names->version_known = configured.version;
    }
    return found;
}
