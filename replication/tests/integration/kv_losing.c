/* replication/tests/integration/kv_losing.c - makes replication/servers/kv lose keys: linked around
 * its store_put. All processes acknowledge writes of one key in 16, and do not store them. */
#include <stdint.h>

struct store;
struct record;
bool __real_store_put(struct store *store, uint64_t hash, const struct record *record);
bool __wrap_store_put(struct store *store, uint64_t hash, const struct record *record);

bool __wrap_store_put(struct store *store, uint64_t hash, const struct record *record) {
    return hash % 16 == 7 || __real_store_put(store, hash, record);
}
