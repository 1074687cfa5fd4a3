/* services/transfers/key_hash.c - see key_hash.h.
 *
 * A store that refuses a ring skips its polls. That is safe, because it is no different from an
 * application that polls late, and the operator can undo it by installing another ring.
 *
 * NAME.store-ID.own-hash exists if the application's own hash has placed the data. */
#include "services/transfers/key_hash.h"
#include "core/diagnostics/condition_text.h"
#include "henge/installed_ring.h"
#include "henge/primary.h"
#include "services/transfers/store_files.h"
#include "services/transfers/transfers_internal.h"
#include <inttypes.h>
#include <unistd.h>

static const char *hash_name(bool is_own) {
    return is_own ? "the application's own hash" : "henge's hash";
}

static bool record(const struct data_file *file, bool is_own) {
    static const char text[] = "# the application's own hash has placed this store's keys\n";
    char path[DATA_PATH_BYTES];
    return is_own ? data_file_write(file, text, sizeof(text) - 1) == HENGE_OK
                  : unlink(data_file_path(file, path)) == 0;
}

enum henge_status key_hash_begin(struct henge_transfers *transfers,
                                 const struct henge_transfers_options *options) {
    char suffix[STORE_SUFFIX_BYTES], state_suffix[STORE_SUFFIX_BYTES], path[DATA_PATH_BYTES];
    const struct data_file file = store_file_of(transfers, ".own-hash", suffix);
    const struct data_file state = store_file_of(transfers, "", state_suffix);
    const bool is_own = transfers->key_hash.is_own = options->has_own_hash;
    if (file.directory[0] == '\0' || (access(data_file_path(&file, path), F_OK) == 0) == is_own) {
        return HENGE_OK;
    }
    struct henge_condition_state refusal = {0};
    const bool has_data = !options->is_empty && (!is_own || data_file_size(&state) > 0);
    if (has_data) {
        CONDITION_CAUSE(&refusal, "its data was placed by %s, but has_own_hash is now %s",
                        hash_name(!is_own), is_own ? "set" : "not set");
        CONDITION_REMEDY(&refusal,
                         "run the application with its previous hash; if the hash is in fact the "
                         "same, %s %.120s",
                         is_own ? "create the file" : "delete", path);
    } else if (record(&file, is_own)) {
        return HENGE_OK;
    } else {
        CONDITION_CAUSE(&refusal, "%.140s cannot be changed", path);
        CONDITION_REMEDY(&refusal, "make data_dir writable");
    }
    directory_refuse(transfers, &refusal);
    return has_data ? HENGE_CONFLICT : HENGE_SYSTEM;
}

/* Returns the number of owners in the ring's table if that is too low, and otherwise 0. */
static uint32_t too_few_owners(const struct henge_ring *ring, uint32_t replicas) {
    struct henge_route route;
    return henge_ring_partitions(ring) != 0 &&
                   henge_ring_owners(ring, 0, replicas, &route) == HENGE_OK &&
                   route.owners_count < replicas
               ? route.owners_count
               : 0;
}

static void report(struct henge_transfers *transfers, uint64_t version, uint32_t owners) {
    struct henge_condition_state refusal = {0};
    const bool is_own = transfers->key_hash.is_own;
    if (owners != 0) {
        CONDITION_CAUSE(&refusal,
                        "version %" PRIu64 " of the installed ring has %u owners per partition, "
                        "but the store keeps %u replicas",
                        version, owners, transfers->replicas);
    } else {
        CONDITION_CAUSE(&refusal,
                        "version %" PRIu64 " of the installed ring places keys by %s, but the "
                        "store uses %s",
                        version, hash_name(!is_own), hash_name(is_own));
    }
    CONDITION_REMEDY(&refusal, "install a ring that fits the store with 'henge ring install'; "
                               "until then, it moves and deletes no data");
    directory_refuse(transfers, &refusal);
}

bool key_hash_accepts_view(struct henge_transfers *transfers) {
    const struct henge_view *view;
    henge_reader_begin(transfers->reader, &view);
    const struct henge_ring *ring = ring_of(transfers, view, HENGE_RING_CURRENT);
    /* Only an installed ring says by which hash it places keys. */
    const uint64_t version = henge_view_epoch(view) == 0 ? henge_view_installed_version(view) : 0;
    const uint32_t owners = version != 0 ? too_few_owners(ring, transfers->replicas) : 0;
    const bool is_refused = version != 0 && (owners != 0 || henge_ring_has_own_hash(ring) !=
                                                                transfers->key_hash.is_own);
    henge_reader_end(transfers->reader);
    if (is_refused == key_hash_refuses_ring(&transfers->key_hash)) {
        return !is_refused;
    }
    atomic_store_explicit(&transfers->key_hash.refuses_ring, is_refused, memory_order_relaxed);
    if (is_refused) {
        report(transfers, version, owners);
    } else {
        (void)store_call(transfers,
                         &(struct store_call){.operation = STORE_REFUSE}); /* withdraws */
    }
    return !is_refused;
}
