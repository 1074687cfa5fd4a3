/* tools/sim/checkers/traffic/i17_broadcasts.c - I17: no process gets the same broadcast twice,
 * whatever the network doubles, replays and reorders. */
#include "base/hash.h"
#include "base/map.h"
#include "tools/sim/checkers/checker.h"

struct broadcasts_seen {
    struct memory memory;
    struct map seen; /* by hash of process and broadcast */
};

static bool init(struct watch *watch, void *state) {
    struct broadcasts_seen *own = state;
    (void)watch;
    memory_init(&own->memory, NULL);
    return map_init(&own->seen, &own->memory, 16, HENGE_MEMORY_CORE);
}

static void deinit(struct watch *watch, void *state) {
    struct broadcasts_seen *own = state;
    (void)watch;
    map_deinit(&own->seen);
}

static void on_broadcast(struct watch *watch, void *state, uint32_t host,
                         const struct broadcast_message *message) {
    struct broadcasts_seen *own = state;
    const uint64_t process = hash64_pair(host, watch->hosts[host].boots);
    const uint64_t origin = hash64_pair(message->origin, message->generation);
    const uint64_t key = hash64_pair(process, hash64_pair(origin, message->sequence));
    if (map_find(&own->seen, key) != NULL) {
        watch_report(watch, 17, host, sim_host_of_name_hash(watch->sim, message->origin),
                     "received broadcast %llu twice", (unsigned long long)message->sequence);
    }
    (void)map_set(&own->seen, key, 1);
}

const struct checker checker_broadcasts = {.number = 17,
                                           .state_bytes = sizeof(struct broadcasts_seen),
                                           .init = init,
                                           .deinit = deinit,
                                           .on_broadcast = on_broadcast};
