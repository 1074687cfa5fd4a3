/* core/storage/node_files.c - see node_files.h. */
#include "core/storage/node_files.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "core/storage/installed_file.h"
#include "core/storage/keys_file.h"
#include "core/storage/owners_file.h"
#include "core/storage/stores_file.h"
#include "membership/rules/limits.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WRITE_PAUSE_NS (2 * NS_PER_S)
enum { CAUSE_BYTES = 128 };

/* The first file of a round that could not be written. */
struct failure {
    const char *suffix; /* NULL: none */
    int reason;         /* errno */
};

static const struct {
    const char *suffix, *risk;
} risks[] = {
    {"generation", "members may temporarily ignore this node if it restarts with its clock set "
                   "back"},
    {"place", "the node may own different keys after a restart"},
    {"placement", "a restart with another zone or vnodes may move keys"},
    {"peers", "the node can rejoin only through its seeds after a restart"},
    {"ring", "a drain or weight change will not survive a restart"},
    {"installed", "a restarted node has no installed ring until another member sends it"},
    {"owners", "keys may move, or a minority may gain a majority, if many members restart"},
    {"stores", "a restarted node may join the cluster of another store"},
    {"keys", "key rotation cannot complete"},
};

static const char *risk_of(const char *suffix) {
    size_t index = 0;
    while (strcmp(risks[index].suffix, suffix) != 0) {
        index++;
    }
    return risks[index].risk;
}

/* Formats the cause and its remedy, such as "No space left on device (free up disk space)". */
static const char *cause_text(int reason, char text_out[CAUSE_BYTES]) {
    const char *remedy = "";
    switch (reason) {
    case ENOSPC:
    case EDQUOT:
        remedy = " (free up disk space)";
        break;
    case EROFS:
        remedy = " (remount it read-write)";
        break;
    case ENOENT:
        remedy = " (recreate the directory)";
        break;
    case EACCES:
    case EPERM:
        snprintf(text_out, CAUSE_BYTES, "%s (user %u needs access)", strerror(reason),
                 (unsigned)geteuid());
        return text_out;
    default:
        break;
    }
    snprintf(text_out, CAUSE_BYTES, "%s%s", strerror(reason), remedy);
    return text_out;
}

static struct data_file file_of(const struct node_files *files, const char *suffix) {
    return (struct data_file){
        .directory = files->config->data_dir, .name = files->config->name, .suffix = suffix};
}

/* ---- reading ---- */

static void set_aside(const struct node_files *files, const char *suffix,
                      enum henge_status status) {
    char cause[CAUSE_BYTES] = "damaged";
    char path[DATA_PATH_BYTES];
    const struct data_file file = file_of(files, suffix);
    if (status == HENGE_SYSTEM) {
        (void)cause_text(errno, cause);
    } else if (status == HENGE_STALE) {
        snprintf(cause, sizeof(cause), "it was written for a different key or label");
    }
    /* The next start may be able to read the keys, and cannot work without them. */
    const bool must_stay = status == HENGE_SYSTEM && strcmp(suffix, "keys") == 0;
    const bool is_aside = !must_stay && data_file_set_aside(&file);
    log_write(files->log, HENGE_LOG_WARN, "%s: ignoring '%s': %s%s", files->config->name,
              data_file_path(&file, path), cause, is_aside ? "; renamed it to *.unused" : "");
}

/* Even a damaged file shows that the member has run before. */
static bool has_any_file(const struct node_files *files) {
    for (size_t i = 0; i < sizeof(risks) / sizeof(risks[0]); i++) {
        const struct data_file file = file_of(files, risks[i].suffix);
        if (data_file_size(&file) > 0) {
            return true;
        }
    }
    return false;
}

/* If the configured weight has changed since the file was written, it takes precedence. */
static void ring_settings_take(struct node_files *files) {
    struct ring_settings *ring = &files->ring;
    const uint32_t configured = files->config->weight;
    const char *name = files->config->name;
    *ring = files->ring_written;
    ring->has_weight = ring->has_weight && ring->weight_configured == configured;
    if (ring->has_weight) {
        log_write(files->log, HENGE_LOG_INFO,
                  "%s: starting with weight %u, which was set before the restart, instead of the "
                  "configured %u",
                  name, ring->weight, configured);
    }
    if (ring->is_draining) {
        log_write(files->log, HENGE_LOG_WARN,
                  "%s: still draining from before the restart; run 'henge activate' to cancel the "
                  "drain",
                  name);
    }
}

static void keys_take(struct node_files *files) {
    const char *directory = files->config->data_dir, *name = files->config->name;
    const struct seal_key *configured = &files->keys->configured;
    struct keys_copy copy = {0};
    const struct seal_keyring *keyring = &shared_keys_get(files->keys, &copy)->keyring;
    enum henge_status status = keys_file_read(directory, name, configured, &copy.set);
    const bool is_of_second_label = status == HENGE_STALE && keyring->has_second_label;
    if (is_of_second_label) {
        status = keys_file_read(directory, name, &keyring->second_key, &copy.set);
    }
    if (status == HENGE_OK && !key_set_relabel(&copy.set, configured)) {
        files->has_unusable_keys = true;
    } else if (status == HENGE_OK) {
        (void)shared_keys_offer(files->keys, &copy.set);
        /* A file of the other label counts as unsaved, so that it is written again. */
        atomic_store_explicit(&files->keys_digest,
                              is_of_second_label ? 0 : key_set_id_of(&copy.set).digest,
                              memory_order_relaxed);
    } else if (status != HENGE_NOT_FOUND) {
        set_aside(files, "keys", status);
    }
    explicit_bzero(&copy, sizeof(copy));
}

static void owners_take(struct node_files *files) {
    const struct data_file file = file_of(files, "owners"), votes = file_of(files, "votes");
    bool has_votes;
    enum henge_status status = owners_file_read(files->memory, &file, &files->owners, &has_votes);
    if (status != HENGE_OK) {
        set_aside(files, "owners", status);
    }
    status = has_votes ? HENGE_OK : votes_file_read(files->memory, &votes, &files->owners);
    if (status != HENGE_OK) {
        set_aside(files, "votes", status);
    }
    /* Any digest but 0 will do, so that the first write replaces or empties the file. */
    files->owners_digest = files->owners != NULL && files->owners->size > 0;
}

static void placement_take(struct node_files *files) {
    const struct data_file file = file_of(files, "placement");
    const enum henge_status status = placement_file_read(&file, &files->placement);
    if (status != HENGE_OK) {
        set_aside(files, "placement", status);
    }
}

static void stores_take(struct node_files *files) {
    const struct data_file file = file_of(files, "stores");
    const enum henge_status status = stores_file_read(&file, &files->stores);
    if (status != HENGE_OK) {
        set_aside(files, "stores", status);
    }
}

static void generation_log(const struct node_files *files, uint64_t clock_ms) {
    const uint64_t before = files->generations_written.latest;
    const struct data_file file = file_of(files, "generation");
    char path[DATA_PATH_BYTES];
    if (before <= clock_ms + GENERATION_AHEAD_MAX_MS) {
        return;
    }
    if (files->generations.latest < before) {
        log_write(
            files->log, HENGE_LOG_WARN,
            "%s: the clock was more than a year ahead when this node last started, and no member "
            "accepted that generation; starting a new generation from the current time",
            files->config->name);
        return;
    }
    log_write(
        files->log, HENGE_LOG_WARN,
        "%s: the clock is more than a year behind the time recorded in '%s'. Correct the clock. "
        "If it is already correct and no member accepts this node, stop the node, delete that "
        "file and restart it",
        files->config->name, data_file_path(&file, path));
}

/* ---- writing ---- */

static bool is_written(const char *suffix, enum henge_status status, struct failure *failure) {
    if (status != HENGE_OK && failure->suffix == NULL) {
        *failure = (struct failure){.suffix = suffix,
                                    .reason = status == HENGE_NO_MEMORY ? ENOMEM : errno};
    }
    return status == HENGE_OK;
}

/* A persistent failure is logged at growing intervals. */
static enum henge_status round_end(struct node_files *files, const struct failure *failure) {
    const char *name = files->config->name;
    char path[DATA_PATH_BYTES];
    char cause[CAUSE_BYTES];
    char text[DATA_PATH_BYTES + CAUSE_BYTES + 32];
    uint32_t withheld;
    files->write_after_ns = runtime_clock_now(files->clock) + WRITE_PAUSE_NS;
    if (failure->suffix == NULL) {
        if (files->is_failing) {
            log_write(files->log, HENGE_LOG_INFO, "%s: '%s' is writable again", name,
                      files->config->data_dir);
            log_pace_end(&files->failures);
        }
        unsaved_files_note(files->unsaved, &files->is_failing, 0);
        return HENGE_OK;
    }
    const struct data_file file = file_of(files, failure->suffix);
    snprintf(text, sizeof(text), "cannot write '%s': %s", data_file_path(&file, path),
             cause_text(failure->reason, cause));
    if (log_pace_is_due(&files->failures, text, runtime_clock_now(files->clock), &withheld)) {
        log_write(files->log, HENGE_LOG_WARN,
                  "%s: %s. The node keeps running and will retry. Until then, %s", name, text,
                  risk_of(failure->suffix));
    }
    unsaved_files_note(files->unsaved, &files->is_failing, failure->reason);
    return HENGE_SYSTEM;
}

static void generation_put(struct node_files *files, struct failure *failure) {
    const struct henge_config *config = files->config;
    const struct generations *written = &files->generations_written;
    const bool is_new = files->generations.latest != written->latest ||
                        files->generations.accepted != written->accepted ||
                        files->generations.has_release != written->has_release;
    if (is_new &&
        is_written("generation",
                   generation_file_write(config->data_dir, config->name, &files->generations),
                   failure)) {
        files->generations_written = files->generations;
    }
}

/* This precedes the lists, so that a start that may still be refused never finds them converted. */
static void release_put(struct node_files *files, const struct node_facts *facts,
                        struct failure *failure) {
    if (!facts->is_first_start && !files->generations.has_release) {
        files->generations.has_release = true;
        generation_put(files, failure);
    }
}

static void tokens_put(struct node_files *files, const struct tokens *tokens,
                       struct failure *failure) {
    const struct henge_config *config = files->config;
    const struct tokens *written = &files->tokens;
    const bool is_new = !written->are_chosen || tokens->choices_bytes != written->choices_bytes ||
                        memcmp(tokens->choices, written->choices, tokens->choices_bytes) != 0;
    if (tokens->are_chosen && is_new &&
        is_written("place", token_file_write(config->data_dir, config->name, tokens), failure)) {
        files->tokens = *tokens;
    }
}

static void placement_put(struct node_files *files, const struct saved_placement *placement,
                          struct failure *failure) {
    const struct data_file file = file_of(files, "placement");
    if (placement->exists && !saved_placements_are_equal(placement, &files->placement) &&
        is_written("placement", placement_file_write(&file, placement), failure)) {
        files->placement = *placement;
    }
}

static uint64_t hash_peers(const struct former_peer *peers, uint32_t count) {
    uint64_t sum = 0;
    for (uint32_t i = 0; i < count; i++) {
        sum += hash64_seeded(&peers[i].address, sizeof(peers[i].address), peers[i].name_hash);
    }
    return sum;
}

static void peers_put(struct node_files *files, const struct former_peer *peers, uint32_t count,
                      struct failure *failure) {
    const struct henge_config *config = files->config;
    const uint64_t hash = hash_peers(peers, count);
    if (count > 0 && hash != files->peers_hash &&
        is_written("peers", peers_file_write(config->data_dir, config->name, peers, count),
                   failure)) {
        files->peers_hash = hash;
    }
}

static void ring_put(struct node_files *files, struct failure *failure) {
    const struct henge_config *config = files->config;
    if (!ring_settings_are_equal(&files->ring, &files->ring_written) &&
        is_written("ring", ring_settings_file_write(config->data_dir, config->name, &files->ring),
                   failure)) {
        files->ring_written = files->ring;
    }
}

/* Takes the ring out of `facts` if it was written. */
static void installed_put(struct node_files *files, struct node_facts *facts,
                          struct failure *failure) {
    const struct henge_config *config = files->config;
    if (facts->installed != NULL && is_written("installed",
                                               installed_file_write(files->memory, config->data_dir,
                                                                    config->name, facts->installed),
                                               failure)) {
        installed_ring_release(files->memory, files->installed);
        files->installed = facts->installed;
        facts->installed = NULL;
    }
}

static void owners_put(struct node_files *files, const struct node_facts *facts,
                       struct failure *failure) {
    const struct data_file file = file_of(files, "owners");
    if (facts->owners != NULL &&
        is_written("owners", owners_file_write(files->memory, &file, facts->owners), failure)) {
        files->owners_digest = facts->owners_digest;
    }
}

static void stores_put(struct node_files *files, const struct store_ids *stores,
                       struct failure *failure) {
    const struct data_file file = file_of(files, "stores");
    if (!stores_files_are_equal(stores, &files->stores) &&
        is_written("stores", stores_file_write(&file, stores), failure)) {
        files->stores = *stores;
    }
}

bool node_files_lack_keys(const struct node_files *files, struct key_set_id id) {
    return files->keys != NULL && id.version > 0 &&
           id.digest != atomic_load_explicit(&files->keys_digest, memory_order_relaxed);
}

static void keys_put(struct node_files *files, struct failure *failure) {
    const struct henge_config *config = files->config;
    struct keys_copy copy = {0};
    if (files->keys == NULL) {
        return;
    }
    const struct key_set_id id = key_set_id_of(shared_keys_get(files->keys, &copy));
    if (node_files_lack_keys(files, id) &&
        is_written(
            "keys",
            keys_file_write(config->data_dir, config->name, &files->keys->configured, &copy.set),
            failure)) {
        atomic_store_explicit(&files->keys_digest, id.digest, memory_order_relaxed);
    }
    explicit_bzero(&copy, sizeof(copy));
}

/* ---- public functions ---- */

void node_files_open(struct node_files *files, uint64_t wall_ms) {
    const struct henge_config *config = files->config;
    struct failure failure = {.suffix = NULL};
    pthread_mutex_init(&files->lock, NULL);
    files->is_unused = !has_any_file(files);
    enum henge_status status =
        generation_file_read(config->data_dir, config->name, &files->generations_written);
    if (status != HENGE_OK) {
        set_aside(files, "generation", status);
    }
    status = token_file_read(config->data_dir, config->name, &files->tokens);
    if (status != HENGE_OK) {
        set_aside(files, "place", status);
    }
    status = ring_settings_file_read(config->data_dir, config->name, &files->ring_written);
    if (status != HENGE_OK) {
        set_aside(files, "ring", status);
    }
    ring_settings_take(files);
    status = installed_file_read(files->memory, config->data_dir, config->name, &files->installed);
    if (status != HENGE_OK) {
        set_aside(files, "installed", status);
    }
    placement_take(files);
    owners_take(files);
    stores_take(files);
    if (files->keys != NULL) {
        keys_take(files);
    }
    files->previous_generation = files->generations_written.latest;
    files->is_first_start = !files->generations_written.has_release;
    files->generations = files->generations_written;
    files->generations.latest = generation_next(&files->generations_written, wall_ms);
    generation_log(files, wall_ms);
    generation_put(files, &failure);
    (void)round_end(files, &failure); /* the next write retries */
}

uint32_t node_files_peers(struct node_files *files, struct former_peer peers_out[PEERS_FILE_MAX]) {
    uint32_t count = 0;
    const enum henge_status status =
        peers_file_read(files->config->data_dir, files->config->name, peers_out, &count);
    if (status != HENGE_OK) {
        set_aside(files, "peers", status);
        return 0;
    }
    /* The first write with this release converts the file, even if nothing has changed. */
    files->peers_hash = files->is_first_start ? 0 : hash_peers(peers_out, count);
    return count;
}

/* A restart must not repeat a drain or a weight of 0 that the node has withdrawn. */
static void forget_departure(struct ring_settings *ring, const struct node_facts *facts) {
    ring->is_draining &= facts->is_draining;
    if (ring->has_weight && ring->weight == 0) {
        ring->weight = facts->weight;
        ring->has_weight = ring->weight != ring->weight_configured;
    }
}

enum henge_status node_files_write(struct node_files *files, struct node_facts *facts,
                                   bool is_last) {
    struct failure failure = {.suffix = NULL};
    keys_put(files, &failure); /* immediately, because another member is waiting for it */
    const bool is_early = runtime_clock_now(files->clock) < files->write_after_ns && !is_last;
    /* After a withdrawal, an unsupported release could not read today's lists. */
    const bool keeps_lists = facts->is_first_start && !files->is_unused;
    if (facts->has_withdrawn) {
        forget_departure(&files->ring, facts);
    }
    /* State that determines ownership is not delayed either, unless the disk is failing. */
    if (!is_early || !files->is_failing) {
        tokens_put(files, &facts->tokens, &failure);
        placement_put(files, &facts->placement, &failure);
        installed_put(files, facts, &failure);
        if (!keeps_lists) {
            release_put(files, facts, &failure);
            owners_put(files, facts, &failure);
        }
        ring_put(files, &failure);
    }
    if (failure.suffix == NULL && is_early) {
        return files->is_failing ? HENGE_SYSTEM : HENGE_OK;
    }
    files->generations.latest = facts->generation;
    if (facts->is_accepted) {
        files->generations.accepted = facts->generation;
    }
    generation_put(files, &failure);
    if (!keeps_lists) {
        peers_put(files, facts->peers, facts->peers_count, &failure);
    }
    /* A copy counts as one for as long as its files may have the original's addresses. */
    facts->stores.is_copy |= files->stores.is_copy && failure.suffix != NULL;
    stores_put(files, &facts->stores, &failure);
    return round_end(files, &failure);
}

void node_files_close(struct node_files *files) {
    installed_ring_release(files->memory, files->installed);
    files->installed = NULL;
    saved_owners_destroy(files->memory, files->owners);
    files->owners = NULL;
}

enum henge_status node_files_keep_ring(struct node_files *files, const struct node_facts *facts) {
    struct failure failure = {.suffix = NULL};
    const uint32_t configured = files->config->weight;
    files->ring = (struct ring_settings){.is_draining = facts->is_draining,
                                         .has_weight = facts->weight != configured,
                                         .weight = facts->weight,
                                         .weight_configured = configured};
    /* Tokens first: after a crash in between, the old weight uses only the old tokens. */
    tokens_put(files, &facts->tokens, &failure);
    placement_put(files, &facts->placement, &failure);
    ring_put(files, &failure);
    return failure.suffix == NULL ? HENGE_OK : round_end(files, &failure);
}

enum henge_status node_files_keep_keys(struct node_files *files) {
    struct failure failure = {.suffix = NULL};
    keys_put(files, &failure);
    return failure.suffix == NULL ? HENGE_OK : round_end(files, &failure);
}
