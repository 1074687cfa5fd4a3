/* services/transfers/key_hash.h - keeps a store from following a ring that places keys by another
 * hash than its data, or that has too few owners for it. The store's thread only. */
#ifndef SERVICES_TRANSFERS_KEY_HASH_H
#define SERVICES_TRANSFERS_KEY_HASH_H

#include "henge/transfers.h"

/* Compares the option with that of the previous run, and records it in data_dir. Fails with
 * HENGE_CONFLICT or HENGE_SYSTEM. */
enum henge_status key_hash_begin(struct henge_transfers *transfers,
                                 const struct henge_transfers_options *options);
/* Decides whether the store may follow the newest view, and reports when that changes. */
bool key_hash_accepts_view(struct henge_transfers *transfers);

#endif
