/* mode.c - decides whether a member starts in gossip mode, and with how many copies of each key.
 *
 * Gossip mode needs MEMBERS, from which the number of copies follows. Members that disagree on that
 * number have quorums that do not intersect, so each advertises it, and saves it as the name of an
 * empty subdirectory of data_dir.
 *
 * Without its volume, a member of a managed cluster looks like a new one. So a member that has a
 * topology store runs in gossip mode only if its disk has already done so. */
#include "replication/admin/replica_server/directory.h"
#include "base/min_max.h"
#include "replication/servers/kv/kv.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define COPIES_KEY "kv.copies"
#define MEMBERS_ADVICE                                                                              \
    "give the size of the cluster after the port, as in 'henge-kv 6379 3'. If the cluster has run " \
    "without that argument, it has one copy of each key, so give 1"

enum { PATH_BYTES = HENGE_PATH_BYTES + 32 };

static const char *path_of(const char *data_dir, size_t copies, char path[PATH_BYTES]) {
    snprintf(path, PATH_BYTES, "%s/copies-%zu", data_dir, copies);
    return path;
}

/* Returns 0 if none is saved. */
static size_t saved_copies(const char *data_dir) {
    char path[PATH_BYTES];
    size_t copies = COPIES_MAX;
    while (copies > 0 && access(path_of(data_dir, copies, path), F_OK) != 0) {
        copies--;
    }
    return copies;
}

static bool refuse(const char *why, char *reason) {
    snprintf(reason, HENGE_REASON_BYTES, "%s", why);
    return false;
}

bool mode_check(const struct server_settings *settings, char *reason) {
    if (settings->config.topology_store[0] != '\0') {
        return true;
    }
    if (settings->mode == MODE_MANAGED) {
        return refuse("mode = managed (KV_MODE) needs topology.store (HENGE_TOPOLOGY_STORE)",
                      reason);
    }
    /* ports_check explains that a cluster port needs a topology store. */
    return settings->members > 0 || settings_use_slots(settings) ||
           refuse("a member of a cluster needs topology.store (HENGE_TOPOLOGY_STORE), or MEMBERS. "
                  "For gossip mode, " MEMBERS_ADVICE,
                  reason);
}

static bool configure_gossip(struct cluster *cluster, struct server_settings *settings,
                             char *reason) {
    struct henge_config *config = &settings->config;
    const size_t saved = saved_copies(cluster->data_dir);
    char pair[sizeof(COPIES_KEY) + 24];
    cluster->members_wanted = settings->members;
    cluster->copies = min_of(settings->members, (size_t)COPIES_MAX);
    cluster->quorum = cluster->copies / 2 + 1;
    if (saved != 0 && saved != cluster->copies) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "the data in %.600s has %zu as its number of copies, but MEMBERS = %zu would make "
                 "that %zu. Start with the previous MEMBERS, or follow \"Raising the number of "
                 "copies\" in kv's README",
                 cluster->data_dir, saved, settings->members, cluster->copies);
        return false;
    }
    config->ring_await_data = true; /* stay JOINING until the keys have been fetched */
    snprintf(pair, sizeof(pair), COPIES_KEY "=%zu", cluster->copies);
    return henge_config_set(config, "ring.policy", "storage", reason, HENGE_REASON_BYTES) ==
               HENGE_OK &&
           henge_config_set(config, "meta", pair, reason, HENGE_REASON_BYTES) == HENGE_OK;
}

bool mode_choose(struct cluster *cluster, struct server_settings *settings, char *reason) {
    const struct henge_config *config = &settings->config;
    const struct store_state *state = &cluster->store.state;
    cluster->data_dir = config->data_dir;
    if (config->topology_store[0] == '\0') {
        return state->identity.is_managed
                   ? refuse(
                         "the data in data_dir belongs to a managed topology; set HENGE_TOPOLOGY_STORE",
                         reason)
                   : configure_gossip(cluster, settings, reason);
    }
    const bool has_gossiped =
        !state->identity.is_managed && (state->bytes != 0 || saved_copies(config->data_dir) != 0);
    if (!has_gossiped || settings->mode == MODE_MANAGED || settings_use_slots(settings) ||
        config->topology_init_members > 0) {
        return true;
    }
    return settings->members > 0
               ? configure_gossip(cluster, settings, reason)
               : refuse(
                     "the data in data_dir is from gossip mode. If the cluster has been converted "
                     "since, set mode = managed (KV_MODE). Otherwise " MEMBERS_ADVICE,
                     reason);
}

static void describe_disagreement(const struct cluster *cluster, const char *peer, size_t copies,
                                  char *reason) {
    if (cluster->copies == 0) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "%s is in gossip mode, but this member would wait for a topology. Start it with "
                 "MEMBERS and without topology.store until it has its keys, or run 'henge topology "
                 "init' first",
                 peer);
    } else {
        snprintf(reason, HENGE_REASON_BYTES,
                 "%s has %zu as its number of copies, but MEMBERS = %zu would make that %zu. Give "
                 "all members the same MEMBERS, which is 1 if the others run without it",
                 peer, copies, cluster->members_wanted, cluster->copies);
    }
}

/* Returns 0 if the member is not in gossip mode. */
static size_t copies_of(const struct henge_member *member) {
    const char *text = henge_member_metadata_get(member, COPIES_KEY);
    return text != NULL ? strtoul(text, NULL, 16) : 0;
}

bool mode_check_peers(struct cluster *cluster, char *reason) {
    const struct henge_view *view;
    struct henge_member member;
    bool agrees = true;
    /* A topology overrides the number, which a peer advertises until it has seen that. */
    if (cluster->store.state.identity.is_managed) {
        return true;
    }
    henge_reader_begin(cluster->reader, &view);
    for (size_t i = 0;
         agrees && henge_view_epoch(view) == 0 && henge_members_at(view, i, &member) == HENGE_OK;
         i++) {
        const size_t copies = copies_of(&member);
        if (member.status == HENGE_ALIVE && copies != 0 && copies != cluster->copies) {
            describe_disagreement(cluster, member.name, copies, reason);
            agrees = false;
        }
    }
    henge_reader_end(cluster->reader);
    return agrees;
}

bool mode_save(const struct cluster *cluster, char *reason) {
    char path[PATH_BYTES];
    const int fd = directory_open(path_of(cluster->data_dir, cluster->copies, path));
    if (fd < 0) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot create %.800s: %s; check the disk", path,
                 strerror(errno));
        return false;
    }
    close(fd);
    return true;
}

bool mode_end_gossip(struct cluster *cluster) {
    char path[PATH_BYTES];
    (void)rmdir(path_of(cluster->data_dir, cluster->copies, path)); /* it may not have served */
    return henge_node_set_metadata(cluster->node, COPIES_KEY, NULL) == HENGE_OK;
}
