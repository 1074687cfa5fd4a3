/* tools/sim/checkers/rings/i18_installed.c - I18: a node never uses a lower version of an installed
 * ring after a higher one, also after a restart that has its files, and one version has one
 * fingerprint on all nodes, always. That all have the same one in the end is part of I13. */
#include "base/map.h"
#include "tools/sim/checkers/checker.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>

/* What a node has had last. */
struct used {
    uint64_t newest;      /* version, also of a list that gives the rings back to the members */
    uint64_t version;     /* of the ring; 0: it followed the members */
    uint64_t fingerprint; /* of the ring */
};

struct installed {
    struct memory memory;
    struct used *hosts;
    struct map first; /* version -> index into `versions` */
    struct used *versions;
    uint32_t versions_count, versions_capacity;
};

static bool init(struct watch *watch, void *state) {
    struct installed *own = state;
    memory_init(&own->memory, &sim_allocator);
    own->hosts = calloc(watch->hosts_count, sizeof(*own->hosts));
    return own->hosts != NULL && map_init(&own->first, &own->memory, 16, HENGE_MEMORY_MEMBER);
}

static void deinit(struct watch *watch, void *state) {
    struct installed *own = state;
    (void)watch;
    free(own->hosts);
    map_deinit(&own->first);
    memory_release(&own->memory, own->versions, own->versions_capacity * sizeof(*own->versions),
                   HENGE_MEMORY_MEMBER);
}

/* The ring that was seen first under this version; NULL: no memory. */
static const struct used *first_of(struct installed *own, const struct used *now) {
    const uint32_t *index = map_find(&own->first, now->version);
    if (index != NULL) {
        return &own->versions[*index];
    }
    if (!memory_grow_array(&own->memory, &own->versions, &own->versions_capacity,
                           own->versions_count, UINT32_MAX, sizeof(*own->versions),
                           HENGE_MEMORY_MEMBER) ||
        !map_set(&own->first, now->version, own->versions_count)) {
        return NULL;
    }
    own->versions[own->versions_count] = *now;
    return &own->versions[own->versions_count++];
}

static void check_fingerprint(struct watch *watch, struct installed *own, uint32_t host,
                              const struct used *now) {
    const struct used *first = first_of(own, now);
    if (first != NULL && first->fingerprint != now->fingerprint) {
        watch_report(watch, 18, host, SIM_NOBODY,
                     "version %llu is ring %016llx, but was %016llx earlier",
                     (unsigned long long)now->version, (unsigned long long)now->fingerprint,
                     (unsigned long long)first->fingerprint);
    }
}

static void on_step(struct watch *watch, void *state, uint32_t host) {
    struct installed *own = state;
    struct used *before = &own->hosts[host];
    const struct gossip_node *node = sim_gossip(watch->sim, host);
    const struct installed_ring *ring = membership_installed_ring(node->membership);
    const struct used now = {.newest = ring != NULL ? ring->id.version : 0,
                             .version = node->rings.installed_version,
                             .fingerprint = node->rings.fingerprint};
    if (now.newest < before->newest || (now.version != 0 && now.version < before->version)) {
        watch_report(watch, 18, host, SIM_NOBODY, "moved backwards from version %llu to %llu",
                     (unsigned long long)before->newest, (unsigned long long)now.newest);
    }
    const bool is_same = now.version == before->version && now.fingerprint == before->fingerprint;
    if (now.version != 0 && !is_same) {
        check_fingerprint(watch, own, host, &now);
    }
    *before = now;
}

/* A host that starts without its files begins anew. */
static void on_boot(struct watch *watch, void *state, uint32_t host, bool is_end) {
    struct installed *own = state;
    if (!is_end && membership_installed_ring(sim_gossip(watch->sim, host)->membership) == NULL) {
        own->hosts[host] = (struct used){.newest = 0};
    }
}

const struct checker checker_installed = {.number = 18,
                                          .state_bytes = sizeof(struct installed),
                                          .init = init,
                                          .deinit = deinit,
                                          .on_boot = on_boot,
                                          .on_step = on_step};
