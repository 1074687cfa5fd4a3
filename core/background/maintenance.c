/* core/background/maintenance.c - see maintenance.h. */
#include "core/background/maintenance.h"
#include "base/clock.h"
#include "base/log.h"
#include "core/background/kept_placement.h"
#include "membership/departure.h"
#include "core/runtime/registry.h"
#include "core/background/seed_names.h"
#include <string.h>

static bool has_files(const struct henge_node *node) {
    return node->config.data_dir[0] != '\0';
}

void maintenance_open(struct henge_node *node) {
    struct node_files *files = &node->files;
    const uint64_t wall_ms = runtime_wall_ms(node->runtime);
    node->first_generation = wall_ms;
    if (!has_files(node)) {
        return;
    }
    files->config = &node->config;
    files->clock = &node->runtime->loop.clock;
    files->keys = node->runtime->keys.configured.id != 0 ? &node->runtime->keys : NULL;
    files->log = &node->runtime->maintainer.log;
    files->memory = &node->runtime->maintainer.memory;
    files->unsaved = &node->services.unsaved;
    node_files_open(files, wall_ms);
    node->first_generation = files->generations.latest;
}

uint32_t maintenance_peers(struct henge_node *node, struct former_peer peers_out[PEERS_FILE_MAX]) {
    return has_files(node) ? node_files_peers(&node->files, peers_out) : 0;
}

static struct tokens tokens_of(const struct gossip_node *gossip) {
    struct tokens tokens = {.are_chosen = false};
    const uint8_t *choices;
    tokens.are_chosen = gossip_node_token_selection_of(gossip, &choices, &tokens.choices_bytes);
    memcpy(tokens.choices, choices, tokens.choices_bytes);
    return tokens;
}

static void restore_installed(struct henge_node *node, uint64_t now_ns) {
    const struct installed_ring *ring = node->files.installed;
    if (ring == NULL) {
        return;
    }
    const enum henge_status status =
        gossip_node_install_ring(node->gossip, ring->id.version, ring->bytes, ring->size, now_ns);
    if (status != HENGE_OK) {
        log_write(&node->runtime->log, HENGE_LOG_WARN,
                  "%s: ignoring the installed ring in data_dir: %s", node->config.name,
                  henge_status_text(status));
    }
}

static void restore_owners(struct henge_node *node, uint64_t now_ns) {
    struct node_files *files = &node->files;
    if (files->owners == NULL) {
        return;
    }
    const enum henge_status status =
        gossip_node_restore_owners(node->gossip, files->owners, now_ns);
    if (status != HENGE_OK) {
        log_write(&node->runtime->log, HENGE_LOG_WARN,
                  "%s: cannot restore the owners from data_dir, because %s; this node "
                  "gets them from its peers when it has joined",
                  node->config.name,
                  status == HENGE_CONFLICT  ? "they are those of another cluster"
                  : status == HENGE_CORRUPT ? "the file is damaged"
                                            : "they exceed members_max or the available memory");
    }
    saved_owners_destroy(files->memory, files->owners);
    files->owners = NULL;
}

void maintenance_install(struct henge_node *node, uint64_t now_ns) {
    restore_installed(node, now_ns);
    restore_owners(node, now_ns);
}

static struct installed_ring *installed_copy(struct henge_node *node,
                                             const struct ring_id *written) {
    const struct installed_ring *ring = membership_installed_ring(node->gossip->membership);
    return ring == NULL || written == NULL || ring_id_is_equal(&ring->id, written)
               ? NULL
               : installed_ring_create(node->files.memory, ring->id.version, ring->bytes,
                                       ring->size);
}

void maintenance_collect(struct henge_node *node, struct node_facts *facts) {
    struct gossip_node *gossip = node->gossip;
    const struct member *self = membership_member(gossip->membership, 0);
    struct record_fields own;
    membership_own_fields(gossip->membership, &own);
    facts->generation = member_generation(self);
    facts->is_accepted = counter_get(&gossip->counters.is_joined) != 0;
    facts->is_first_start = membership_is_first_start(gossip->membership);
    facts->weight = own.weight;
    facts->is_draining = membership_departure(gossip->membership).is_draining;
    facts->has_withdrawn = membership_departure(gossip->membership).has_withdrawn;
    facts->tokens = tokens_of(gossip);
    facts->stores = *membership_stores(gossip->membership);
    kept_placement_collect(node, &facts->placement);
    facts->peers_count =
        membership_former_addresses(gossip->membership, facts->peers, PEERS_FILE_MAX);
    facts->installed = installed_copy(node, facts->installed_written);
    facts->owners_digest = membership_owners_digest(gossip->membership);
    if (facts->owners_written != NULL && *facts->owners_written != facts->owners_digest) {
        facts->owners = membership_save_owners(gossip->membership, node->files.memory);
    }
}

/* Passes the resolved seeds to the gossip thread, and collects the state to save. */
static enum henge_status ask(struct henge_node *node, const struct henge_address *seeds,
                             size_t seeds_count, struct node_facts *facts_out) {
    struct control control = {
        .kind = CONTROL_MAINTAIN,
        .maintain = {.seeds = seeds, .seeds_count = seeds_count, .facts_out = facts_out}};
    return node_control(node, &control);
}

/* Do not call this after the runtime has stopped: in a forked child, a lock held by one of the
 * parent's threads is never released. */
static enum henge_status maintain(struct henge_node *node, bool is_last) {
    struct node_files *files = &node->files;
    struct henge_address seeds[HENGE_SEEDS_MAX];
    struct node_facts facts = {.peers_count = 0};
    const size_t seeds_count = is_last ? 0 : seed_names_refresh(node, seeds);
    if (!has_files(node)) {
        return seeds_count == 0 ? HENGE_OK : ask(node, seeds, seeds_count, &facts);
    }
    app_loop_lock(&files->lock);
    const struct ring_id written =
        files->installed != NULL ? files->installed->id : (struct ring_id){0};
    facts.installed_written = &written;
    facts.owners_written = &files->owners_digest;
    enum henge_status status = ask(node, seeds, seeds_count, &facts);
    if (status == HENGE_OK) {
        status = node_files_write(files, &facts, is_last);
    }
    installed_ring_release(files->memory, facts.installed);
    saved_owners_destroy(files->memory, facts.owners);
    pthread_mutex_unlock(&files->lock);
    return status;
}

enum henge_status maintenance_keep_ring_settings(struct henge_node *node) {
    struct node_files *files = &node->files;
    struct node_facts facts = {.peers_count = 0};
    if (!has_files(node)) {
        return HENGE_OK;
    }
    if (!control_is_open(&node->runtime->controls)) {
        return HENGE_STOPPED;
    }
    app_loop_lock(&files->lock);
    enum henge_status status = ask(node, NULL, 0, &facts);
    if (status == HENGE_OK) {
        status = node_files_keep_ring(files, &facts);
    }
    pthread_mutex_unlock(&files->lock);
    return status;
}

enum henge_status maintenance_run(struct henge_node *node) {
    return maintain(node, false);
}

enum henge_status maintenance_write(struct henge_node *node) {
    return has_files(node) && control_is_open(&node->runtime->controls) ? maintain(node, true)
                                                                        : HENGE_OK;
}

enum henge_status maintenance_keep_keys(struct henge_node *node) {
    if (!has_files(node)) {
        return HENGE_OK;
    }
    app_loop_lock(&node->files.lock);
    const enum henge_status status = node_files_keep_keys(&node->files);
    pthread_mutex_unlock(&node->files.lock);
    return status;
}

void maintenance_finish(struct henge_node *node) {
    (void)maintenance_write(node); /* write failures are logged */
}
