/* tools/sim/checkers/rings/i30_kept_owners.c - I30: under the storage policy, no node drops an
 * owner on its own.
 *
 * An owner that was in a node's ring is in its next one too, even after a restart with the saved
 * state, unless it has left, was evicted, is JOINING, or some node has started its removal. With
 * I31, that keeps the ring of a minority from losing owners. */
#include "base/hash.h"
#include "tools/sim/checkers/checker.h"
#include "tools/sim/impact/member_set.h"
#include <stdlib.h>
#include <string.h>

struct kept_owners {
    size_t words;
    uint64_t *rings;    /* a set of owners by host, and one more for the ring that is being read */
    bool *was_released; /* by host: it has left, or was evicted or removed, at some time */
    struct ring_member *gathered;
};

static bool init(struct watch *watch, void *state) {
    struct kept_owners *own = state;
    const size_t hosts = watch->hosts_count;
    own->words = member_set_words(watch->hosts_count);
    own->rings = calloc((hosts + 1) * own->words, sizeof(*own->rings));
    own->was_released = calloc(hosts, sizeof(*own->was_released));
    own->gathered = calloc(hosts + 1, sizeof(*own->gathered));
    return own->rings != NULL && own->was_released != NULL && own->gathered != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct kept_owners *own = state;
    (void)watch;
    free(own->rings);
    free(own->was_released);
    free(own->gathered);
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct kept_owners *own = state;
    (void)watch;
    if (sight->subject != SIM_NOBODY) {
        own->was_released[sight->subject] |= sight->status == HENGE_LEFT || sight->starts_removal;
    }
}

static void on_boot(struct watch *watch, void *state, uint32_t host, bool is_end) {
    struct kept_owners *own = state;
    /* A node that has left saves no owners. */
    if (is_end ? watch->hosts[host].is_leaving : watch->hosts[host].is_blank) {
        memset(own->rings + host * own->words, 0, own->words * sizeof(*own->rings));
    }
}

static void read_owners(const struct watch *watch, struct kept_owners *own, uint32_t host,
                        uint64_t *owners_out) {
    const struct gossip_node *node = sim_gossip(watch->sim, host);
    const struct ring_source source = gossip_node_ring_source(node, node->now_ns);
    const struct ring_content content = ring_content_of(&source, HENGE_RING_CURRENT, NULL, NULL);
    const size_t count = ring_content_gather(&source, &content, own->gathered);
    memset(owners_out, 0, own->words * sizeof(*owners_out));
    for (size_t i = 0; i < count; i++) {
        const uint32_t owner =
            sim_host_of_name_hash(watch->sim, hash64_text(own->gathered[i].name));
        member_set_put(owners_out, owner, own->gathered[i].weight > 0);
    }
}

static bool may_be_dropped(const struct watch *watch, const struct kept_owners *own, uint32_t host,
                           uint32_t subject) {
    const struct member *held = sim_look(watch->sim, host, subject);
    if (held == NULL) {
        return own->was_released[subject];
    }
    return held->status == HENGE_LEFT || held->record->ring_state == HENGE_RING_JOINING ||
           (held->is_removed && own->was_released[subject]);
}

static void on_ring(struct watch *watch, void *state, uint32_t host) {
    struct kept_owners *own = state;
    uint64_t *before = own->rings + host * own->words;
    uint64_t *after = own->rings + watch->hosts_count * own->words;
    /* An installed ring may drop any owner, and so may its release. */
    if (!watch_keeps_owners(watch, host)) {
        memset(before, 0, own->words * sizeof(*before));
        return;
    }
    read_owners(watch, own, host, after);
    for (size_t word = 0; word < own->words; word++) {
        for (uint64_t lost = before[word] & ~after[word]; lost != 0;) {
            const uint32_t subject = member_set_pop(&lost, word);
            if (!may_be_dropped(watch, own, host, subject)) {
                watch_report(
                    watch, 30, host, subject,
                    "dropped from the ring, although it has neither left nor been removed");
            }
        }
        before[word] = after[word];
    }
}

const struct checker checker_kept_owners = {.number = 30,
                                            .state_bytes = sizeof(struct kept_owners),
                                            .init = init,
                                            .deinit = deinit,
                                            .on_change = on_change,
                                            .on_boot = on_boot,
                                            .on_ring = on_ring};
